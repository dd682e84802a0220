/**
 * Foreign keys that reference partitioned tables. A referenced key is looked up in the partition that it belongs to, in
 * that partition's part of the unique index. Changes to the rows of a partition are reported to its ancestors, as if
 * they had happened there.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvTxn } from '../../../base/kv/kv-client.ts';
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import {
  isPartitioned,
  membersOf,
  readDescendants,
  treeOf,
} from '../../catalog/partitions/inheritance-tree.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { noRowKey } from '../tables/partition-routes.ts';
import type { RelatedTables } from './referential-ports.ts';
import { codecOf } from '../tables/table-codec.ts';

/** Whether a foreign key references a partitioned ancestor of this table. */
export function hasReferencedAncestor({ family }: TableDescriptor): boolean {
  return family?.places?.some(({ referrers }) => referrers !== undefined) === true;
}

/**
 * Loads the partition tree of a table for which the plan has none. Reads the schema fence of each partitioned table in
 * the tree, so that the transaction notices if the tree is out of date.
 */
export function* currentPartitionTree(
  root: TableDescriptor,
  tables: RelatedTables,
  txn: KvTxn,
): Steps<Member> {
  const below = yield* readDescendants(root, (id) => tables.byId(id));
  let tree: Member;
  try {
    tree = treeOf(root, (id) => below.get(id));
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    for (const id of below.keys()) tables.forget(id);
    throw new SchemaMismatch(root.id, root.version);
  }
  for (const { table } of membersOf(tree)) {
    if (isPartitioned(table)) yield* wait(txn.get(noRowKey(table), codecOf(table).fence));
  }
  return tree;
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
    if (JSON.stringify(parent?.referencedBy) !== JSON.stringify(referrers)) {
      tables.forget(id);
      throw new SchemaMismatch(parentId, parent?.version ?? 0);
    }
    found.push(must(parent));
  }
  return found;
}
