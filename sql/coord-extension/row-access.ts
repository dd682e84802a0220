/**
 * The checks that a native function makes in place of the planner, because it reads and writes the extension's tables
 * directly: the transaction's access mode, and row security. Table privileges do not apply to these functions.
 */
import { assert, must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import type { Command } from '../binder/access/access-log.ts';
import type { Variables } from '../binder/variables.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { denied } from '../catalog/roles/denials.ts';
import { privilegesOfRole } from '../catalog/roles/role-privileges.ts';
import { isFilteredByRowSecurity } from '../catalog/tables/row-security.ts';
import { COORD } from '../coord/coord-schema.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { parseStatements } from '../parser/parse.ts';
import type { CachedBinding, HostPlan, StatementText, NestedStatement } from '../routines/host.ts';
import { outcomeOf } from '../routines/statement.ts';
import type { Row } from '../types/datum.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import type { TransactionBlock } from '../session/transaction/transaction-block.ts';

/** Returns the session's block. Fails with 25006 if it is read-only or historical. `name` is that of the function. */
export function writableBlock(
  ctx: Pick<SessionContext, 'ensureBlock'>,
  name: string,
): TransactionBlock {
  const block = ctx.ensureBlock();
  if (!block.isReadOnly && block.asOf === undefined) return block;
  const message = `cannot execute ${COORD}.${name}() in a read-only transaction`;
  throw new SqlError(SQLSTATE.READ_ONLY_SQL_TRANSACTION, message);
}

/**
 * Returns whether the current user's policies allow `command` on `row`, which has all columns of the table. As with
 * RETURNING, the SELECT policies always apply too. The result is true if row security does not apply to the user.
 *
 * `table` may be a stale descriptor, so the caller must also read or write the table with that descriptor's fence.
 */
export function* isRowAllowed(
  ctx: SessionContext,
  table: TableDescriptor,
  command: Command,
  row: Row,
): Steps<boolean> {
  const { config } = ctx.settings;
  if (table.rowSecurity?.isEnabled !== true || config.user.isSuperuser) return true;
  const privileges = privilegesOfRole(yield* ctx.ensureBlock().catalog.roles(), config.user.oid);
  if (!isFilteredByRowSecurity(table, privileges, config)) return true;
  const probe = probeOf(table, command);
  const statement: NestedStatement = {
    text: probe.text,
    parsed: probe.parsed,
    variables: () => probe.variables,
    parameters: row,
    plan: (mustRebind) => planOf(ctx, probe, mustRebind),
    isInterleaved: false,
  };
  const query = { text: probe.text, open: () => ctx.routines.execute(statement) };
  return (yield* outcomeOf(query, 1)).count > 0;
}

/** Fails with 42501 unless `isRowAllowed`. `object` names the row in the message, such as `counter "a"`. */
export function* requireRowAllowed(
  ctx: SessionContext,
  table: TableDescriptor,
  command: Command,
  row: Row,
  object: string,
): Steps<void> {
  if (yield* isRowAllowed(ctx, table, command, row)) return;
  throw denied(`permission denied for ${object}`).with({
    detail: `The row security policies of table ${COORD}.${table.name} do not allow access to its row.`,
  });
}

interface Probe extends StatementText {
  readonly variables: Variables;
  /** The plans by search path. Sessions share that array only if they have the same privileges. */
  readonly plans: WeakMap<readonly string[], CachedBinding<HostPlan>>;
}

const PROBES = new WeakMap<TableDescriptor, Partial<Record<Command, Probe>>>();

function probeOf(table: TableDescriptor, command: Command): Probe {
  let probes = PROBES.get(table);
  if (probes === undefined) PROBES.set(table, (probes = {}));
  return (probes[command] ??= newProbe(table, command));
}

function newProbe({ name, columns }: TableDescriptor, probedCommand: Command): Probe {
  const text = `SELECT true FROM ${COORD}.${name}`;
  const parsed = must(parseStatements(text)[0]);
  const { statement: query } = parsed;
  assert(query.kind === 'query' && query.body.kind === 'select', 'a SELECT');
  const from = query.body.from.map((item) => ({ ...item, probedCommand }));
  const types = columns.map(({ type }) => type);
  return {
    text,
    parsed: { ...parsed, statement: { ...query, body: { ...query.body, from } } },
    variables: { types, conflict: 'use_column', named: () => undefined },
    plans: new WeakMap(),
  };
}

function* planOf(
  { routines, settings }: SessionContext,
  probe: Probe,
  mustRebind: boolean,
): Steps<HostPlan> {
  const { searchPath } = settings.config;
  const known = probe.plans.get(searchPath);
  if (!mustRebind && known !== undefined && routines.isValid(known)) return known.value;
  const planned = yield* routines.plan(probe, probe.variables);
  probe.plans.set(searchPath, planned);
  return planned.value;
}
