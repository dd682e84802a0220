/**
 * Foreign keys to partitioned tables. A row is referred to in the partition that its key belongs to, by that one's part of
 * the unique index. What happens to the rows of a partition is told to the tables above it, as if it had happened there.
 */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvTxn } from '../../src/kv/kv-client.ts';
import { SchemaMismatch } from '../../src/kv/kv-errors.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { Member } from '../catalog/family-tree.ts';
import { isPartitioned, membersOf } from '../catalog/family-tree.ts';
import { tablesBelow, treeOf } from '../catalog/family-tree.ts';
import { SqlError } from '../errors/sql-error.ts';
import { noRowKey } from './partition-routes.ts';
import type { RelatedTables } from './referential-work.ts';
import { codecOf } from './table-codec.ts';

/** Whether a foreign key refers to a table that it is a partition of. */
export function isReferredToAbove({ family }: TableDescriptor): boolean {
  return family?.places?.some(({ referrers }) => referrers !== undefined) === true;
}

/** Of a partitioned table that no plan has brought along. The fences of those in it that have partitions are asked. */
export function* treeInForce(
  root: TableDescriptor,
  tables: RelatedTables,
  txn: KvTxn,
): Steps<Member> {
  const below = yield* tablesBelow(root, (id) => tables.byId(id));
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

/** Those above a partition that foreign keys refer to, as its own descriptor knows them. */
export function* referredToAbove(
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
