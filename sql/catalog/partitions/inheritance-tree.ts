/**
 * An inheritance or partition tree as one statement sees it: a root table, its descendants, and the mapping of their
 * columns to the root's.
 */
import type { Steps } from '../../../base/steps.ts';
import { serializationFailure } from '../../errors/sql-error.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { sameType } from '../../types/sql-type.ts';
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import { storageIdOf } from '../descriptors.ts';
import { must } from '../../../base/assert.ts';
import type { PartitionPlacement } from './inheritance.ts';

export interface Member {
  readonly table: TableDescriptor;
  /** For each column of this table, its ordinal in the root table, or -1 if the root does not have it. */
  readonly ordinals: readonly number[];
  /**
   * The direct children. Partitions are in the order of `Family.children`. A table with several parents appears only
   * once in the tree.
   */
  readonly children: readonly Member[];
}

export function isPartitioned({ family }: TableDescriptor): boolean {
  return family?.key !== undefined;
}

export function isPartition({ family }: TableDescriptor): boolean {
  return family?.places !== undefined;
}

/** Checks whether the table is partitioned or has children, so that its name also covers the rows of other tables. */
export function isParent({ family }: TableDescriptor): boolean {
  return family !== undefined && (family.key !== undefined || family.children.length > 0);
}

export function childIdsOf({ family }: TableDescriptor): readonly number[] {
  return family?.children.map(({ tableId }) => tableId) ?? [];
}

const trees = new WeakMap<TableDescriptor, Member>();

/**
 * Builds the inheritance tree under `root`. The result is cached as long as the descriptors are the same. Fails with
 * 40001 if the descriptors are from inconsistent schema versions.
 */
export function treeOf(
  root: TableDescriptor,
  byId: (id: number) => Descriptor | undefined,
): Member {
  const known = trees.get(root);
  const isSame = ({ table }: Member): boolean => table === root || byId(table.id) === table;
  if (known !== undefined && membersOf(known).every(isSame)) return known;
  const seen = new Set<number>();
  const memberOf = (table: TableDescriptor): Member => {
    const ids = childIdsOf(table).filter((id) => !seen.has(id));
    for (const id of ids) seen.add(id);
    const children = ids.map((id) => {
      const child = byId(id);
      if (child?.kind === 'table' && fits(child, table)) return memberOf(child);
      throw serializationFailure(
        `The partitions or children of table "${table.name}" were changed concurrently.`,
      );
    });
    return { table, ordinals: ordinalsIn(root, table), children };
  };
  const tree = memberOf(root);
  trees.set(root, tree);
  return tree;
}

/**
 * Checks that a partition and its parent agree on the partition's bounds and, for a default partition, on those of its
 * siblings.
 */
function hasMatchingBounds({ id, family }: TableDescriptor, parent: TableDescriptor): boolean {
  if (!isPartitioned(parent)) return true;
  const textOf = (places: readonly PartitionPlacement[] = []): string =>
    JSON.stringify(places.map(({ parentId, bound, beside }) => [parentId, bound, beside]));
  return (
    textOf(family?.places) === textOf([placementIn(parent, id), ...(parent.family?.places ?? [])])
  );
}

/** Returns the placement of a partition according to its parent's descriptor. */
export function placementIn(
  { id, family, referencedBy }: TableDescriptor,
  childId: number,
): PartitionPlacement {
  const { key, children, definition } = must(family);
  const bound = must(children.find(({ tableId }) => tableId === childId)?.bound);
  const others =
    bound.kind === 'default' ? children.filter(({ tableId }) => tableId !== childId) : undefined;
  const beside = others?.map((child) => must(child.bound));
  return { parentId: id, key: must(key), bound, beside, referrers: referencedBy, definition };
}

function fits(child: TableDescriptor, parent: TableDescriptor): boolean {
  const ordinals = ordinalsIn(child, parent);
  const hasColumns = parent.columns.every(({ isHidden, type }, i) => {
    const column = child.columns[ordinals[i] ?? -1];
    return isHidden || (column !== undefined && sameType(column.type, type));
  });
  return (
    hasColumns &&
    child.family?.parentIds.includes(parent.id) === true &&
    hasMatchingBounds(child, parent)
  );
}

/** Reads all descendants of a table, keyed by id. Each comes after one of its parents. Dropped tables are omitted. */
export function* readDescendants(
  root: TableDescriptor,
  byId: (id: number) => Steps<Descriptor | undefined>,
): Steps<ReadonlyMap<number, TableDescriptor>> {
  const found = new Map<number, TableDescriptor>();
  // The set grows while the loop iterates over it.
  const ids = new Set(childIdsOf(root));
  for (const id of ids) {
    const table = yield* byId(id);
    if (table?.kind !== 'table') continue;
    found.set(id, table);
    for (const below of childIdsOf(table)) ids.add(below);
  }
  return found;
}

export function* readTree(
  root: TableDescriptor,
  byId: (id: number) => Steps<Descriptor | undefined>,
): Steps<Member> {
  const below = yield* readDescendants(root, byId);
  return treeOf(root, (id) => below.get(id));
}

const flattened = new WeakMap<Member, ReadonlyMap<number, Member>>();

/** Returns the root and all of its descendants, keyed by table id. */
export function membersById(root: Member): ReadonlyMap<number, Member> {
  let known = flattened.get(root);
  if (known === undefined) {
    const all = [root];
    for (const { children } of all) for (const child of children) all.push(child);
    known = new Map(all.map((member) => [member.table.id, member]));
    flattened.set(root, known);
  }
  return known;
}

const byStorageId = new WeakMap<Member, ReadonlyMap<number, Member>>();

export function membersByStorageId(root: Member): ReadonlyMap<number, Member> {
  let known = byStorageId.get(root);
  if (known === undefined) {
    known = new Map(membersOf(root).map((member) => [storageIdOf(member.table), member]));
    byStorageId.set(root, known);
  }
  return known;
}

export function membersOf(root: Member): readonly Member[] {
  return [...membersById(root).values()];
}

/** Returns the tables that a table reference covers: the table itself and, if there is a `tree`, its descendants. */
export function tablesOf(named: {
  readonly table: TableDescriptor;
  readonly tree?: Member | undefined;
}): readonly TableDescriptor[] {
  return named.tree === undefined ? [named.table] : membersOf(named.tree).map(({ table }) => table);
}

/**
 * For each column of `of`, returns its ordinal in `table`, or -1 if there is none. Columns are matched by name, and
 * hidden row ids match each other.
 */
export function ordinalsIn(table: TableDescriptor, of: TableDescriptor): readonly number[] {
  const places = new Map(table.columns.map(({ name, isHidden }, i) => [isHidden ? '' : name, i]));
  return of.columns.map(({ name, isHidden }) => places.get(isHidden ? '' : name) ?? -1);
}

/** Returns the row's values at the given ordinals, with NULL for -1. */
export function rowAt(row: Row, ordinals: readonly number[]): Datum[] {
  const values = new Array<Datum>(ordinals.length);
  let at = 0;
  for (const ordinal of ordinals) values[at++] = ordinal < 0 ? null : (row[ordinal] ?? null);
  return values;
}

/** Translates a column id of `from` to the id of the column with the same name in `to`. Returns 0 if there is none. */
export function columnIdIn(
  to: Pick<TableDescriptor, 'columns'>,
  from: TableDescriptor,
  columnId: number,
): number {
  const name = from.columns.find(({ id }) => id === columnId)?.name;
  return to.columns.find((column) => column.name === name && !column.isHidden)?.id ?? 0;
}
