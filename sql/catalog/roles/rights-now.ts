/**
 * Descriptors of an old snapshot, as a role that is no superuser gets them. Owners, privileges and policies are always
 * today's: otherwise a revoked privilege would last as long as old rows are kept.
 *
 * Today's privileges were granted on today's definitions, so they must not open a wider definition of the past:
 * - AS OF SYSTEM TIME gets today's views and functions, and no columns that were dropped since. The owner gets the old ones.
 * - An ordinary transaction whose snapshot is older than a schema change keeps the old definition, as serializability
 *   requires. It may read what has changed only if it could do so both then and now.
 */
import type {
  ColumnDescriptor,
  Descriptor,
  Ownable,
  RelationDescriptor,
  TableDescriptor,
  ViewDescriptor,
} from '../descriptors.ts';
import { isOwnable } from '../descriptors.ts';
import type { Member } from '../family-tree.ts';
import { membersOf } from '../family-tree.ts';
import { needsColumn } from '../index-parts.ts';
import { kindOf } from '../table-kinds.ts';
import type { Acl } from './acl.ts';
import { common } from './acl.ts';
import { permissionDenied } from './denials.ts';
import type { Owned, Rights } from './rights.ts';
import { aclOf } from './rights.ts';
import type { SqlType } from '../../types/sql-type.ts';

export interface SnapshotReader {
  /** The role that the client acts as. A view or a SECURITY DEFINER function does not change it. */
  readonly rights: Rights;
  /** The snapshot is one of AS OF SYSTEM TIME. */
  readonly isPast: boolean;
}

/** Partitions and children of the past that have left their parent since, and that the reader does not own. */
const departed = new WeakSet<Descriptor>();
/** Objects of the past that were dropped since, and that the reader did not own. */
const dropped = new WeakSet<Descriptor>();

/** `then`: the object at the snapshot. `now`: the same object today, or undefined if it was dropped. */
export function asReadableNow(
  then: Descriptor | undefined,
  now: Descriptor | undefined,
  reader: SnapshotReader,
): Descriptor | undefined {
  // Today's policy or view may call a function that did not exist yet.
  if (then === undefined) return now?.kind === 'routine' ? now : undefined;
  if (!isOwnable(then)) return then;
  const today = now !== undefined && isOwnable(now) ? now : undefined;
  const owned: Owned = { owner: (today ?? then).owner, acl: today?.acl };
  const isLimited = reader.isPast && !reader.rights.owns(owned);
  const readable = withRightsOf(then, today, { ...reader, owned, isLimited });
  if (isLimited && today === undefined) dropped.add(readable);
  if (isLimited && hasLeftParent(then, today)) departed.add(readable);
  return readable;
}

interface Reading extends SnapshotReader {
  /** The owner and ACL of today. */
  readonly owned: Owned;
  /** The reader must not get the old definition. */
  readonly isLimited: boolean;
}

function withRightsOf(then: Ownable, now: Ownable | undefined, reading: Reading): Descriptor {
  const { owned, isLimited, rights } = reading;
  switch (then.kind) {
    case 'table':
      if (now?.kind === 'table') return tableOf(then, now, reading);
      return { ...then, ...owned, columns: withoutGrants(then.columns) };
    case 'view':
      if (now?.kind !== 'view') return { ...then, ...owned, columns: withoutGrants(then.columns) };
      // The version is what the fence at the snapshot expects.
      return isLimited ? { ...now, version: then.version } : viewOf(then, now, reading);
    case 'routine':
      if (!isLimited) return now === undefined ? then : { ...then, ...owned };
      // An empty ACL, because a missing one lets everybody execute the function.
      return now !== undefined && isInUsableSchema(then, now, rights)
        ? now
        : { ...then, ...owned, acl: [] };
    default:
      return { ...then, ...owned };
  }
}

/** Throws 42501 if a name of the past leads to an object that has moved to a schema that the role may not use. */
export function mustReachByName(
  then: Descriptor,
  now: Descriptor | undefined,
  rights: Rights,
): void {
  if (now !== undefined && !isInUsableSchema(then, now, rights)) {
    throw permissionDenied('schema', now.schema);
  }
}

/**
 * Throws 42501 for a relation of the past that no privilege of today covers, whichever view or function reads it: one
 * that was dropped, or a parent whose `tree` has lost a member.
 */
export function mustStillExist(relation: RelationDescriptor, tree: Member | undefined): void {
  if (dropped.has(relation)) throw permissionDenied(kindOf(relation), relation.name);
  const gone = tree && membersOf(tree).find((each) => each !== tree && departed.has(each.table));
  if (gone === undefined) return;
  throw permissionDenied('table', gone.table.name).with({
    detail: `It was part of "${relation.name}" at the time that is read, and is not any more.`,
  });
}

/** False if the object has moved to a schema that the role may not use. */
function isInUsableSchema(then: Descriptor, now: Descriptor, rights: Rights): boolean {
  return now.schema === then.schema || rights.canUse(now.schema);
}

function hasLeftParent(then: Descriptor, now: Descriptor | undefined): boolean {
  const parentsOf = (each: Descriptor | undefined): readonly number[] =>
    each?.kind === 'table' ? (each.family?.parentIds ?? []) : [];
  return parentsOf(then).some((id) => !parentsOf(now).includes(id));
}

function tableOf(
  then: TableDescriptor,
  now: TableDescriptor,
  { owned, isLimited, isPast }: Reading,
): TableDescriptor {
  const columnNow = (id: number): ColumnDescriptor | undefined =>
    now.columns.find((column) => column.id === id);
  const columns = then.columns.map((column) => ({ ...column, acl: columnNow(column.id)?.acl }));
  const table = { ...then, ...owned, columns, rowSecurity: now.rowSecurity };
  const removed = columns.filter(({ id, isHidden, type }) => {
    const today = columnNow(id);
    return !isHidden && (today === undefined || hasLostField(type, today.type));
  });
  if (removed.length === 0) return table;
  if (isLimited) return withoutColumns(table, removed);
  return isPast ? table : { ...table, acl: grantedAtBothTimes(then, now) };
}

/** Whether a composite type within the type had a field that was dropped since. */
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
  // The rows of the past cannot be decoded without their key.
  if (removed.some((column) => needsColumn(table.primary, column))) {
    throw permissionDenied('table', table.name).with({
      detail: 'A column of its primary key was dropped after the time that is read.',
    });
  }
  return {
    ...table,
    columns: table.columns.filter((column) => !removed.includes(column)),
    indexes: table.indexes.filter((index) => !removed.some((each) => needsColumn(index, each))),
    // Reads need no constraints, and these may name the columns.
    checks: [],
    foreignKeys: [],
  };
}

function viewOf(
  then: ViewDescriptor,
  now: ViewDescriptor,
  { isPast }: SnapshotReader,
): ViewDescriptor {
  const view = { ...then, owner: now.owner, options: now.options };
  const textOf = ({ sql, uses = [] }: ViewDescriptor): string =>
    `${sql} ${uses.map(({ relationId }) => relationId).join()}`;
  if (!isPast && textOf(then) !== textOf(now)) {
    return { ...view, acl: grantedAtBothTimes(then, now), columns: withoutGrants(then.columns) };
  }
  const columns = then.columns.map((column) => {
    return { ...column, acl: now.columns.find(({ name }) => name === column.name)?.acl };
  });
  return { ...view, acl: now.acl, columns };
}

function withoutGrants<T extends Pick<Owned, 'acl'>>(columns: readonly T[]): T[] {
  return columns.map((column) => ({ ...column, acl: undefined }));
}

function grantedAtBothTimes(then: Owned, now: Owned): Acl {
  const before = aclOf('r', then);
  return aclOf('r', now).map((item) => {
    const had = before.filter(({ grantee }) => grantee === item.grantee);
    const privileges = common(item.privileges, had.map((each) => each.privileges).join(''));
    return { ...item, privileges };
  });
}
