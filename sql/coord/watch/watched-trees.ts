/** The watched tables at one timestamp, each with the partitions and children that store its rows. */
import { must } from '../../../base/assert.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { childIdsOf, ordinalsIn, rowAt } from '../../catalog/partitions/inheritance-tree.ts';
import { DatabaseKeys } from '../../catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../../catalog/store/descriptor-codec.ts';
import type { Row } from '../../types/datum.ts';

/** Reads the past of one database. */
export interface PastReads {
  readonly kv: Pick<KvClient, 'begin'>;
  readonly database: number;
  readonly signal: AbortSignal;
}

export interface TreeMember {
  readonly table: TableDescriptor;
  /** Converts a row of this table to the columns of the watched table. */
  readonly toRoot: (row: Row) => Row;
}

export interface WatchedTree {
  readonly root: TableDescriptor;
  /** The root and its descendants, by id. */
  readonly members: ReadonlyMap<number, TreeMember>;
}

/** The trees by the id of their root. A table that does not exist has none. */
export type WatchedTrees = ReadonlyMap<number, WatchedTree>;

export function readTrees(
  past: PastReads,
  rootIds: readonly number[],
  ts: Timestamp,
): Promise<WatchedTrees> {
  return readingAt(past, ts, async (txn) => {
    const keys = new DatabaseKeys(past.database);
    const tables = new Map<number, TableDescriptor>();
    for (let ids = rootIds; ids.length > 0;) {
      const values = await txn.getMany(
        ids.map((id) => keys.descriptor(id)),
        undefined,
      );
      const level = values
        .map((value) => value && decodeDescriptor(value))
        .filter((found) => found?.kind === 'table');
      for (const table of level) tables.set(table.id, table);
      ids = [...new Set(level.flatMap(childIdsOf))].filter((id) => !tables.has(id));
    }
    const roots = rootIds.flatMap((id) => tables.get(id) ?? []);
    return new Map(roots.map((root) => [root.id, treeUnder(root, tables)]));
  });
}

function treeUnder(
  root: TableDescriptor,
  tables: ReadonlyMap<number, TableDescriptor>,
): WatchedTree {
  const members = new Map<number, TreeMember>([[root.id, { table: root, toRoot: (row) => row }]]);
  // The map grows while the loop iterates over it.
  for (const parent of members.values()) {
    for (const id of childIdsOf(parent.table)) {
      const table = must(tables.get(id), 'a child table has no descriptor');
      const ordinals = ordinalsIn(table, root);
      members.set(id, { table, toRoot: (row) => rowAt(row, ordinals) });
    }
  }
  return { root, members };
}

export function memberIdsOf(trees: WatchedTrees): readonly number[] {
  const ids = [...trees.values()].flatMap(({ members }) => [...members.keys()]);
  return [...new Set(ids)].sort((a, b) => a - b);
}

export async function readingAt<T>(
  { kv, signal }: PastReads,
  asOf: Timestamp,
  read: (txn: SessionTxn) => Promise<T>,
): Promise<T> {
  const txn = kv.begin({ txnMaxBytes: 0, signal, asOf });
  try {
    return await read(txn);
  } finally {
    txn.rollback();
  }
}
