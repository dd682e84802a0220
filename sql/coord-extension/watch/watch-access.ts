/** Decides what a session may watch, and when. */
import type { RelationDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import {
  hasPrivilege,
  relationPrivileges,
  requirePrivilege,
} from '../../catalog/roles/relation-privileges.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { isLargeObjectTable } from '../../catalog/tables/large-object-tables.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { isSubjectToPolicies } from '../../catalog/tables/row-security.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { insideTransactionBlock } from '../../session/statements/block-checks.ts';
import type { TransactionBlock } from '../../session/transaction/transaction-block.ts';
import { must } from '../../../base/assert.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { rolesIn } from '../../catalog/roles/databases.ts';
import { wasAdmitted } from '../../catalog/roles/past-privileges.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import type { WatchEvent } from '../../coord/watch/watch-event.ts';
import type { SessionContext } from '../../session/state/session-context.ts';
import type { TableOutput } from './watch-rows.ts';
import { LIST_AGAIN } from '../../coord/watch/watch-errors.ts';

/** Refuses a wait in a transaction that has run other statements, or that would keep locks or writes meanwhile. */
export function requireOwnTransaction({ isExplicit, isFresh, txn }: TransactionBlock): void {
  const isBusy = txn.hasWrites || txn.tableUses().some(({ how }) => how !== 'read');
  if (!isExplicit && isFresh && !isBusy) return;
  throw insideTransactionBlock('coord.watch()').with({
    hint: 'Send the watch as a statement of its own, in autocommit mode.',
  });
}

/** Returns the relation if it is a permanent table, all of whose rows and columns the user may read. */
export function requireWatchable(
  privileges: RolePrivileges,
  relation: RelationDescriptor,
): TableDescriptor {
  if (isSystemRelation(relation) || isLargeObjectTable(relation))
    throw cannotWatch('system relation', relation);
  if (relation.kind !== 'table') throw cannotWatch(relation.kind, relation);
  if (isTemporary(relation)) throw cannotWatch('temporary table', relation);
  // A table that is given by its OID has not passed the check of a name lookup.
  if (!privileges.canUse(relation.schema)) throw permissionDenied('schema', relation.schema);
  const names = relation.columns.flatMap(({ name, isHidden }) => (isHidden ? [] : name));
  requirePrivilege(privileges, relation, 'r', names);
  if (!isSubjectToPolicies(relation, privileges)) return relation;
  const message = `cannot watch table "${relation.name}", because row-level security applies to it`;
  throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message, {
    hint: 'Watch the table as a role that is exempt from its policies.',
  });
}

/** ACCESS-2: fails unless the role could read each event's table both before and after its commit. */
export function* requireWatchableThen(
  ctx: SessionContext,
  { oid }: RolePrivileges,
  events: readonly WatchEvent[],
  outputs: ReadonlyMap<number, TableOutput>,
): Steps<void> {
  const { nodeRoles, catalogCache } = ctx.shared;
  let checked:
    | { readonly roles: RolesDescriptor; readonly tables: Set<TableDescriptor> }
    | undefined;
  const check = function* (ts: Timestamp, table: TableDescriptor): Steps<void> {
    const stored = yield* wait(nodeRoles.at(ts, ctx.signal));
    if (checked?.roles.version !== stored.version)
      checked = { roles: rolesIn(stored, catalogCache.database), tables: new Set() };
    const { roles, tables } = checked;
    if (tables.has(table)) return;
    tables.add(table);
    const { readable } = must(outputs.get(table.id));
    const shown = table.columns.filter(
      ({ id, isHidden }) => !isHidden && readable?.has(id) !== false,
    );
    const then = privilegesOfRole(roles, oid);
    const mayRead =
      wasAdmitted(roles, ctx.roles, ctx.settings.config) &&
      then.canUse(table.schema) &&
      hasPrivilege(
        then,
        table,
        'r',
        shown.map(({ name }) => name),
      );
    if (mayRead && !isSubjectToPolicies(table, then)) return;
    throw permissionDenied('table', table.name).with({
      detail: `The role could not read the table at revision ${ts}.`,
      hint: LIST_AGAIN,
    });
  };
  let previous: WatchEvent | undefined;
  for (const event of events) {
    const { ts, table, oldTable } = event;
    if (ts === previous?.ts && table === previous.table) continue;
    previous = event;
    yield* check((ts - 1) as Timestamp, oldTable);
    yield* check(ts, table);
  }
}

/**
 * Returns the ids of the columns that the user may read, or undefined for all that the table ever had. Privileges on
 * single columns do not cover a column that has been dropped, which older events still contain.
 */
export function readableColumns(
  privileges: RolePrivileges,
  table: TableDescriptor,
): ReadonlySet<number> | undefined {
  if (relationPrivileges(privileges, table).includes('r')) return undefined;
  return new Set(table.columns.map(({ id }) => id));
}

function cannotWatch(what: string, { name }: RelationDescriptor): SqlError {
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `cannot watch ${what} "${name}"`, {
    hint: 'Only permanent tables can be watched.',
  });
}
