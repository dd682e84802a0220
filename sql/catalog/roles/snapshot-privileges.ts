/**
 * Applies current privileges to the descriptors of an old snapshot, for roles other than superusers. Owners, privileges
 * and policies always come from the current catalog. Otherwise a revoked privilege would last as long as old row
 * versions are kept. The reader also needs the privileges of the snapshot's time (past-privileges.ts).
 *
 * Current privileges were granted on current definitions, so they must not expose more through an old definition:
 * - AS OF SYSTEM TIME sees the current views and functions, and no columns that have been dropped since. Only the owner
 *   sees the old definitions.
 * - An ordinary transaction whose snapshot predates a schema change keeps the old definition, as serializability
 *   requires. It aborts if the table's row security has changed: the old policies could expose rows, and the new ones
 *   are not in its snapshot.
 */
import type {
  ColumnDescriptor,
  Descriptor,
  Ownable,
  RelationDescriptor,
  TableDescriptor,
  ViewDescriptor,
} from '../descriptors.ts';
import { isOwnable, storageIdOf } from '../descriptors.ts';
import type { Member } from '../partitions/inheritance-tree.ts';
import { membersOf } from '../partitions/inheritance-tree.ts';
import { needsColumn } from '../tables/index-parts.ts';
import { kindOf } from '../tables/table-kinds.ts';
import { hasOption } from '../tables/view-options.ts';
import type { RoutineDescriptor } from '../routines/routines.ts';
import type { PastRoles } from './past-privileges.ts';
import { notePast, noteRedefined } from './past-privileges.ts';
import { permissionDenied } from './denials.ts';
import type { Owned, RolePrivileges } from './role-privileges.ts';
import { tablePrefix } from '../../../base/kv/keyspace.ts';
import { ReadConflict } from '../../../base/kv/kv-errors.ts';
import type { SqlType } from '../../types/sql-type.ts';

export interface SnapshotReader {
  /**
   * The privileges of the role that the client acts as. Views and SECURITY DEFINER functions do not change this role.
   */
  readonly privileges: RolePrivileges;
  readonly past: PastRoles;
}

/**
 * Historical descriptors of partitions and children that have since been detached from their parent, and that the
 * reader does not own.
 */
const detached = new WeakSet<Descriptor>();
/** Historical descriptors of objects that have since been dropped, and that the reader did not own. */
const dropped = new WeakSet<Descriptor>();

/**
 * Returns the descriptor that the reader may use at its snapshot. `then` is the object at the snapshot. `now` is the
 * current version, or undefined if the object was dropped.
 */
export function withCurrentPrivileges(
  then: Descriptor | undefined,
  now: Descriptor | undefined,
  reader: SnapshotReader,
): Descriptor | undefined {
  // A current policy or view may call a function that did not exist at the snapshot.
  if (then === undefined) return now?.kind === 'routine' ? now : undefined;
  if (!isOwnable(then)) return then;
  const today = now !== undefined && isOwnable(now) ? now : undefined;
  const owned: Owned = { owner: (today ?? then).owner, acl: today?.acl };
  const isLimited = reader.past.isHistorical && !reader.privileges.owns(owned);
  const readable = withPrivilegesOf(then, today, { ...reader, owned, isLimited });
  if (isLimited && today === undefined) dropped.add(readable);
  if (isLimited && hasLeftParent(then, today)) detached.add(readable);
  if (mayShowMore(then, today, isLimited)) noteRedefined(readable);
  if (then.kind === 'table' || then.kind === 'view')
    notePast(readable, { ...reader.past, relation: then });
  return readable;
}

interface Reading extends SnapshotReader {
  /** The object's current owner and ACL. */
  readonly owned: Owned;
  /** True if the reader must not see the old definition. */
  readonly isLimited: boolean;
}

function withPrivilegesOf(then: Ownable, now: Ownable | undefined, reading: Reading): Descriptor {
  const { owned, isLimited, privileges } = reading;
  switch (then.kind) {
    case 'table':
      if (now?.kind === 'table') return tableOf(then, now, reading);
      return { ...then, ...owned, columns: withoutGrants(then.columns) };
    case 'view':
      if (now?.kind !== 'view') return { ...then, ...owned, columns: withoutGrants(then.columns) };
      // Use the current definition with the old version number, which the schema fence expects at the snapshot.
      return isLimited ? { ...now, version: then.version } : viewOf(then, now);
    case 'routine':
      if (!isLimited) return now === undefined ? then : { ...then, ...owned };
      // The fallback uses an empty ACL, because an absent ACL would let PUBLIC execute the function.
      return now !== undefined && isInUsableSchema(then, now, privileges)
        ? { ...now }
        : { ...then, ...owned, acl: [] };
    default:
      return { ...then, ...owned };
  }
}

/**
 * Fails with 42501 if an object that was found by its historical name has since moved to a schema that the role may not
 * use.
 */
export function requireCurrentSchemaUsage(
  then: Descriptor,
  now: Descriptor | undefined,
  privileges: RolePrivileges,
): void {
  if (now !== undefined && !isInUsableSchema(then, now, privileges)) {
    throw permissionDenied('schema', now.schema);
  }
}

/**
 * Fails with 42501 for a historical relation that no current privilege covers: one that was dropped, or a parent whose
 * `tree` has since lost a member. This applies even if a view or function reads the relation.
 */
export function requireStillExists(relation: RelationDescriptor, tree: Member | undefined): void {
  if (dropped.has(relation)) throw permissionDenied(kindOf(relation), relation.name);
  const gone = tree && membersOf(tree).find((each) => each !== tree && detached.has(each.table));
  if (gone === undefined) return;
  throw permissionDenied('table', gone.table.name).with({
    detail: `The table was a partition or child of "${relation.name}" at the requested time, but no longer is.`,
  });
}

/** Returns false if the object has moved to a schema that the role may not use. */
function isInUsableSchema(then: Descriptor, now: Descriptor, privileges: RolePrivileges): boolean {
  return now.schema === then.schema || privileges.canUse(now.schema);
}

function hasLeftParent(then: Descriptor, now: Descriptor | undefined): boolean {
  const parentsOf = (each: Descriptor | undefined): readonly number[] =>
    each?.kind === 'table' ? (each.family?.parentIds ?? []) : [];
  return parentsOf(then).some((id) => !parentsOf(now).includes(id));
}

function tableOf(
  then: TableDescriptor,
  now: TableDescriptor,
  { owned, isLimited, past }: Reading,
): TableDescriptor {
  if (!past.isHistorical) requireSameRowSecurity(then, now);
  const columnNow = (id: number): ColumnDescriptor | undefined =>
    now.columns.find((column) => column.id === id);
  const columns = then.columns.map((column) => ({ ...column, acl: columnNow(column.id)?.acl }));
  const table = { ...then, ...owned, columns, rowSecurity: now.rowSecurity };
  const removed = columns.filter(({ id, isHidden, type }) => {
    const today = columnNow(id);
    return !isHidden && (today === undefined || hasLostField(type, today.type));
  });
  return isLimited && removed.length > 0 ? withoutColumns(table, removed) : table;
}

function requireSameRowSecurity(then: TableDescriptor, now: TableDescriptor): void {
  const [before, after] = [then, now].map(({ rowSecurity }) =>
    rowSecurity?.isEnabled === true ? JSON.stringify(rowSecurity) : undefined,
  );
  if (before !== after) throw new ReadConflict(tablePrefix(storageIdOf(now)));
}

/** Checks whether a composite type nested in `then` had a field that has since been dropped. */
function hasLostField(then: SqlType, now: SqlType): boolean {
  if (then.domain !== undefined) return hasLostField(then.domain.base, now);
  if (now.domain !== undefined) return hasLostField(then, now.domain.base);
  if (then.element !== undefined) return hasLostField(then.element, now.element ?? now);
  return (then.fields ?? []).some(({ id, type }) => {
    const today = now.fields?.find((field) => field.id === id);
    return today === undefined || hasLostField(type, today.type);
  });
}

function withoutColumns(
  table: TableDescriptor,
  removed: readonly ColumnDescriptor[],
): TableDescriptor {
  // Historical rows cannot be decoded without their primary key columns.
  if (removed.some((column) => needsColumn(table.primary, column))) {
    throw permissionDenied('table', table.name).with({
      detail: 'A primary key column of the table was dropped after the requested time.',
    });
  }
  return {
    ...table,
    columns: table.columns.filter((column) => !removed.includes(column)),
    indexes: table.indexes.filter((index) => !removed.some((each) => needsColumn(index, each))),
    // Reads do not need constraints, and the constraints may name the removed columns.
    checks: [],
    foreignKeys: [],
  };
}

function viewOf(then: ViewDescriptor, now: ViewDescriptor): ViewDescriptor {
  const columns = then.columns.map((column) => {
    return { ...column, acl: now.columns.find(({ name }) => name === column.name)?.acl };
  });
  return { ...then, owner: now.owner, options: now.options, acl: now.acl, columns };
}

/** Returns whether the reader gets a definition that may show more than the one at its snapshot did. */
function mayShowMore(then: Ownable, now: Ownable | undefined, isLimited: boolean): boolean {
  if (then.kind === 'routine') return now?.kind === 'routine' && !isSameRoutine(then, now);
  // The relations of an invoker's view are checked against the reader's own privileges.
  if (then.kind !== 'view' || now?.kind !== 'view' || hasOption(now, 'security_invoker'))
    return false;
  const textOf = ({ sql, uses = [] }: ViewDescriptor): string =>
    `${sql} ${uses.map(({ relationId }) => relationId).join()}`;
  if (then.owner !== now.owner || hasOption(then, 'security_invoker')) return true;
  if (hasOption(then, 'security_barrier') && !hasOption(now, 'security_barrier')) return true;
  return isLimited && textOf(then) !== textOf(now);
}

/** Returns whether two versions of a routine run the same code with the same rights. */
export function isSameRoutine(then: RoutineDescriptor, now: RoutineDescriptor): boolean {
  const textOf = ({ body, settings, isSecurityDefiner, owner }: RoutineDescriptor): string =>
    JSON.stringify([body, settings, isSecurityDefiner && [owner]]);
  return textOf(then) === textOf(now);
}

function withoutGrants<T extends Pick<Owned, 'acl'>>(columns: readonly T[]): T[] {
  return columns.map((column) => ({ ...column, acl: undefined }));
}
