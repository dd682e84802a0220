/** A table with all below it, as one statement sees them: who they are, and where each has the columns of the first. */
import type { Steps } from '../../src/base/steps.ts';
import { serializationFailure } from '../errors/sql-error.ts';
import type { Datum, Row } from '../types/datum.ts';
import { sameType } from '../types/sql-type.ts';
import type { Descriptor, TableDescriptor } from './descriptors.ts';
import { must } from '../../src/base/assert.ts';
import type { Place } from './family.ts';

export interface Member {
  readonly table: TableDescriptor;
  /** For each of its columns where the root has it; -1: nowhere. */
  readonly ordinals: readonly number[];
  /** Of a partitioned table in the order of `Family.children`. Who inherits twice is there once. */
  readonly children: readonly Member[];
}

export function isPartitioned({ family }: TableDescriptor): boolean {
  return family?.key !== undefined;
}

export function isPartition({ family }: TableDescriptor): boolean {
  return family?.places !== undefined;
}

/** Whether its name stands for other rows than its own. */
export function isParent({ family }: TableDescriptor): boolean {
  return family !== undefined && (family.key !== undefined || family.children.length > 0);
}

export function childIdsOf({ family }: TableDescriptor): readonly number[] {
  return family?.children.map(({ tableId }) => tableId) ?? [];
}

const trees = new WeakMap<TableDescriptor, Member>();

/** The same object for the same descriptors. 40001 where they were not in force together. */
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
      throw serializationFailure(`The tables below "${table.name}" have changed.`);
    });
    return { table, ordinals: ordinalsIn(root, table), children };
  };
  const tree = memberOf(root);
  trees.set(root, tree);
  return tree;
}

/** Where a partition is, and what lies beside it, is the same to it as to its parent. */
function isInPlace({ id, family }: TableDescriptor, parent: TableDescriptor): boolean {
  if (!isPartitioned(parent)) return true;
  const textOf = (places: readonly Place[] = []): string =>
    JSON.stringify(places.map(({ parentId, bound, beside }) => [parentId, bound, beside]));
  return textOf(family?.places) === textOf([placeIn(parent, id), ...(parent.family?.places ?? [])]);
}

/** What the descriptor of a partitioned table says of one of its partitions. */
export function placeIn({ id, family, referencedBy }: TableDescriptor, childId: number): Place {
  const { key, children } = must(family);
  const bound = must(children.find(({ tableId }) => tableId === childId)?.bound);
  const others =
    bound.kind === 'default' ? children.filter(({ tableId }) => tableId !== childId) : undefined;
  const beside = others?.map((child) => must(child.bound));
  return { parentId: id, key: must(key), bound, beside, referrers: referencedBy };
}

function fits(child: TableDescriptor, parent: TableDescriptor): boolean {
  const ordinals = ordinalsIn(child, parent);
  const hasColumns = parent.columns.every(({ isHidden, type }, i) => {
    const column = child.columns[ordinals[i] ?? -1];
    return isHidden || (column !== undefined && sameType(column.type, type));
  });
  return (
    hasColumns && child.family?.parentIds.includes(parent.id) === true && isInPlace(child, parent)
  );
}

/** All tables below one, by their ids, each behind a parent of it. Those that are gone are left out. */
export function* tablesBelow(
  root: TableDescriptor,
  byId: (id: number) => Steps<Descriptor | undefined>,
): Steps<ReadonlyMap<number, TableDescriptor>> {
  const found = new Map<number, TableDescriptor>();
  // NB: grows on the way.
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
  const below = yield* tablesBelow(root, byId);
  return treeOf(root, (id) => below.get(id));
}

const flattened = new WeakMap<Member, ReadonlyMap<number, Member>>();

/** It, and all below it, by the ids of their tables. */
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

export function membersOf(root: Member): readonly Member[] {
  return [...membersById(root).values()];
}

/** The tables that a name stands for. */
export function tablesOf(named: {
  readonly table: TableDescriptor;
  readonly tree?: Member | undefined;
}): readonly TableDescriptor[] {
  return named.tree === undefined ? [named.table] : membersOf(named.tree).map(({ table }) => table);
}

/** For each column of `of` where `table` has it: by name, and a hidden row id as the other; -1: nowhere. */
export function ordinalsIn(table: TableDescriptor, of: TableDescriptor): readonly number[] {
  const places = new Map(table.columns.map(({ name, isHidden }, i) => [isHidden ? '' : name, i]));
  return of.columns.map(({ name, isHidden }) => places.get(isHidden ? '' : name) ?? -1);
}

/** The values at these ordinals; NULL for -1. */
export function rowAt(row: Row, ordinals: readonly number[]): Datum[] {
  return ordinals.map((ordinal) => (ordinal < 0 ? null : (row[ordinal] ?? null)));
}

/** The id that a column of `from` has in a relative. */
export function columnIdIn(
  to: Pick<TableDescriptor, 'columns'>,
  from: TableDescriptor,
  columnId: number,
): number {
  const name = from.columns.find(({ id }) => id === columnId)?.name;
  return to.columns.find((column) => column.name === name && !column.isHidden)?.id ?? 0;
}
