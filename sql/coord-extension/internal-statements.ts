/** Runs the extension's own SQL within a session's transaction. */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import type { Variables } from '../binder/variables.ts';
import { BOOTSTRAP, NO_ROLE } from '../catalog/roles/roles-descriptor.ts';
import { plannedOf } from '../parser/planned-statement.ts';
import type { Plan } from '../plan/statement-planner.ts';
import { listArray } from '../types/arrays/array.ts';
import type { Datum, Row } from '../types/datum.ts';
import { sequenceNames } from '../session/catalog/sequence-names.ts';
import { PlannedRunner } from '../session/run/planned-runner.ts';
import type { SessionContext } from '../session/state/session-context.ts';

const NO_VARIABLES: Variables = { types: [], conflict: 'use_column', named: () => undefined };
const SYSTEM_PATH = [['search_path', 'pg_catalog, pg_temp']] as const;
const DELETE_LEASES = 'DELETE FROM coord.leases WHERE id = ANY ($1::bigint[])';

/**
 * Runs one query or change, and returns its rows. Privileges are checked for the bootstrap superuser, but functions and
 * triggers run as the current user. The text must cast each parameter to its type.
 */
export function* runInternal(
  ctx: SessionContext,
  text: string,
  parameters: readonly Datum[],
): Steps<Row[]> {
  const parsed = must(ctx.shared.statements.parse(text)[0]);
  const found = yield* ctx.routines.execute({
    text,
    parsed,
    parameters,
    variables: () => NO_VARIABLES,
    plan: () => planAsSuperuser(ctx, text),
    isInterleaved: false,
  });
  try {
    const rows: Row[] = [];
    for (let row = yield* found.next(); row; row = yield* found.next()) rows.push([...row]);
    return rows;
  } finally {
    found.close();
  }
}

function* planAsSuperuser(ctx: SessionContext, text: string): Steps<Plan> {
  const statement = must(plannedOf(must(ctx.shared.statements.parse(text)[0]).statement));
  const leave = ctx.settings.enter(SYSTEM_PATH, SYSTEM_PATH, BOOTSTRAP);
  try {
    return yield* new PlannedRunner(ctx).plan({ text, declaredTypes: [] }, statement);
  } finally {
    leave();
  }
}

/** Prepares a session without a client for the extension's statements. Its current user then has no privileges. */
export function* dropPrivileges(ctx: SessionContext, lockTimeoutMs: number): Steps<void> {
  const block = ctx.ensureBlock();
  // A trigger could replace a fresh block with SET TRANSACTION, and so discard its writes.
  block.isFresh = false;
  yield* block.catalog.roles();
  const settings = [...SYSTEM_PATH, ['lock_timeout', String(lockTimeoutMs)] as const];
  ctx.settings.enter(settings, settings, NO_ROLE);
}

/** Deletes leases with everything that refers to them. Each trigger runs as the owner of its table. */
export function* deleteLeases(ctx: SessionContext, ids: readonly bigint[]): Steps<void> {
  ctx.sequences.begin(sequenceNames(ctx));
  yield* ctx.triggers.asTableOwners(runInternal(ctx, DELETE_LEASES, [listArray(ids)]));
  if (ctx.sequences.isInUse) yield* ctx.sequences.end();
}
