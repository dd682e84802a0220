/** Decides what a session may watch, and when. */
import type { RelationDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { relationPrivileges, requirePrivilege } from '../../catalog/roles/relation-privileges.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { isLargeObjectTable } from '../../catalog/tables/large-object-tables.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { isSubjectToPolicies } from '../../catalog/tables/row-security.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { insideTransactionBlock } from '../../session/statements/block-checks.ts';
import type { TransactionBlock } from '../../session/transaction/transaction-block.ts';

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
