/**
 * Foreign keys that reference partitioned tables. A referenced key is looked up in the partition that it belongs to, in
 * that partition's part of the unique index. Changes to the rows of a partition are reported to its ancestors, as if
 * they had happened there.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type {
  ForeignKeyDescriptor,
  IndexColumn,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import {
  columnIdIn,
  isPartitioned,
  membersOf,
  readDescendants,
  treeOf,
} from '../../catalog/partitions/inheritance-tree.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { noRowKey } from '../tables/partition-routes.ts';
import type { RelatedTables } from './referential-ports.ts';
import { INT2, INT4, INT8 } from '../../types/sql-type.ts';
import { codecOf, columnById } from '../tables/table-codec.ts';
import { boundText, confirms, topmostBound } from '../../catalog/partitions/partition-groups.ts';
import type { Bound } from '../../catalog/partitions/inheritance.ts';

const INTEGER_OIDS: readonly number[] = [INT2.oid, INT4.oid, INT8.oid];

/** Whether a foreign key references a partitioned ancestor of this table. */
export function hasReferencedAncestor({ family }: TableDescriptor): boolean {
  return family?.places?.some(({ referrers }) => referrers !== undefined) === true;
}

const loadedTrees = new WeakMap<
  TableDescriptor,
  { readonly stamp: object; readonly tree: Member }
>();

/** Loads the partition tree of a table for which the plan has none. It may be out of date until it is confirmed. */
export function* loadPartitionTree(root: TableDescriptor, tables: RelatedTables): Steps<Member> {
  const stamp = tables.stampFor(root);
  const known = loadedTrees.get(root);
  if (known !== undefined && known.stamp === stamp) return known.tree;
  const below = yield* readDescendants(root, (id) => tables.byId(id));
  try {
    const tree = treeOf(root, (id) => below.get(id));
    if (stamp !== undefined) loadedTrees.set(root, { stamp, tree });
    return tree;
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    for (const id of below.keys()) tables.forget(id);
    throw new SchemaMismatch(root.id, root.version);
  }
}

/** Reads the schema fence of each partitioned table in the tree, so that the transaction notices an outdated tree. */
export function* confirmPartitionTree(tree: Member, txn: KvTxn): Steps<void> {
  for (const { table } of membersOf(tree)) {
    if (isPartitioned(table)) yield* wait(txn.get(noRowKey(table), codecOf(table).fence));
  }
}

export function* currentPartitionTree(
  root: TableDescriptor,
  tables: RelatedTables,
  txn: KvTxn,
): Steps<Member> {
  const tree = yield* loadPartitionTree(root, tables);
  yield* confirmPartitionTree(tree, txn);
  return tree;
}

/** Returns true if a foreign key of the partition `from` maps its partition key to that of `to`, column by column. */
export function keepsPartitionKey(
  from: TableDescriptor,
  { columnIds, referencedColumnIds }: ForeignKeyDescriptor,
  to: TableDescriptor,
): boolean {
  const own = from.family?.places?.at(-1)?.key.columns ?? [];
  const theirs = to.family?.key?.columns ?? [];
  const isMapped = ({ columnId }: IndexColumn, i: number): boolean => {
    const id = referencedColumnIds[columnIds.indexOf(columnId)];
    if (id === undefined || id !== theirs[i]?.columnId) return false;
    // Integers of different widths have the same hashes and stored bounds. Other types may not.
    const oids = [columnById(from, columnId), columnById(to, id)].map(({ type }) => type.oid);
    return oids[0] === oids[1] || oids.every((oid) => INTEGER_OIDS.includes(oid));
  };
  return own.length > 0 && own.length === theirs.length && own.every(isMapped);
}

const counterparts = new WeakMap<
  ForeignKeyDescriptor,
  Readonly<Record<'from' | 'to' | 'partition', TableDescriptor>>
>();

/**
 * Returns the cached partition of `to` in which the rows of the partition `from` find their referenced rows: the one
 * with the same bound. No other partition can have them.
 */
export function referencedPartition(
  from: TableDescriptor,
  key: ForeignKeyDescriptor,
  to: TableDescriptor,
  tables: RelatedTables,
): TableDescriptor | undefined {
  const known = counterparts.get(key);
  if (
    known?.from === from &&
    known.to === to &&
    tables.cached(known.partition.id) === known.partition
  )
    return known.partition;
  const own = keepsPartitionKey(from, key, to) ? topmostBound(from) : undefined;
  // Two default partitions may have different siblings.
  if (own === undefined || own.kind === 'default') return undefined;
  const text = boundText(own);
  const hasBound = (each: { readonly bound?: Bound | undefined } | undefined): boolean =>
    each?.bound !== undefined && boundText(each.bound) === text;
  const child = to.family?.children.find(hasBound);
  const partition = child && tables.cached(child.tableId);
  if (partition === undefined || isPartitioned(partition) || !confirms(partition, to))
    return undefined;
  const [place] = partition.family?.places ?? [];
  const hasSameIds = key.referencedColumnIds.every((id) => columnIdIn(partition, to, id) === id);
  if (place?.parentId !== to.id || !hasBound(place) || !hasSameIds) return undefined;
  counterparts.set(key, { from, to, partition });
  return partition;
}

/**
 * Returns the ancestors of a partition that foreign keys reference. Throws `SchemaMismatch` if the partition's
 * descriptor and the ancestor's disagree about those foreign keys.
 */
export function* referencedAncestors(
  { id, family }: TableDescriptor,
  tables: RelatedTables,
): Steps<readonly TableDescriptor[]> {
  const found: TableDescriptor[] = [];
  for (const { parentId, referrers } of family?.places ?? []) {
    if (referrers === undefined) continue;
    const parent = yield* tables.byId(parentId);
    if (parent === undefined || !hasReferrers(parent, referrers)) {
      tables.forget(id);
      throw new SchemaMismatch(parentId, parent?.version ?? 0);
    }
    found.push(parent);
  }
  return found;
}

type Referrers = NonNullable<TableDescriptor['referencedBy']>;

/** The parent's list that a partition's copy was last found equal to. It has an item for each referencing partition. */
const originals = new WeakMap<Referrers, Referrers>();

function hasReferrers({ referencedBy }: TableDescriptor, copy: Referrers): boolean {
  if (referencedBy === undefined) return false;
  if (originals.get(copy) === referencedBy) return true;
  if (JSON.stringify(referencedBy) !== JSON.stringify(copy)) return false;
  originals.set(copy, referencedBy);
  return true;
}
