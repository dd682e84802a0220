/** SQL functions that describe how tables and indexes are partitioned, such as `pg_partition_tree`. */
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue } from '../../types/datum.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { BOOL, INT4, OID, REGCLASS, TEXT, recordOf } from '../../types/sql-type.ts';
import type { FunctionEntry, SetEntry } from '../function-entry.ts';
import { entry, setEntry } from '../function-entry.ts';

/** A node of a partition tree: a partitioned table or index, or a partition. */
export interface PartitionNode {
  readonly parent: number | undefined;
  readonly children: readonly number[];
  readonly isLeaf: boolean;
}

/** Catalog lookups by relation OID. Each returns null or undefined if it does not apply to the relation. */
export interface PartitionHooks {
  key(table: number): string | null;
  bound(table: number, format: FormatContext): string | null;
  constraint(table: number, format: FormatContext): string | null;
  node(relation: number): PartitionNode | undefined;
}

/** Yields the relation itself, then its parent, and so on up to the root. */
function* ancestors(hooks: PartitionHooks, relation: number): Iterable<number> {
  let oid: number | undefined = relation;
  while (oid !== undefined) {
    const node = hooks.node(oid);
    if (node !== undefined) yield oid;
    oid = node?.parent;
  }
}

/** Yields the rows of `pg_partition_tree` in breadth-first order. */
function* tree(hooks: PartitionHooks, root: number): Iterable<ArrayValue> {
  // The map is also the work queue: the loop visits the entries that it adds.
  const levels = new Map([[root, 0]]);
  for (const [oid, level] of levels) {
    const node = hooks.node(oid);
    if (node === undefined) continue;
    yield listArray([oid, node.parent ?? null, node.isLeaf, level]);
    for (const child of node.children.toSorted((a, b) => a - b)) levels.set(child, level + 1);
  }
}

const OF_CATALOG = { volatility: 'stable', asksForNames: true } as const;

export const PARTITION_FUNCTIONS: readonly FunctionEntry[] = [
  entry(
    'pg_get_partkeydef',
    [OID],
    TEXT,
    (oid, ctx) => ctx.objectNames.partitions.key(oid),
    OF_CATALOG,
  ),
  entry(
    'pg_get_partition_constraintdef',
    [OID],
    TEXT,
    (oid, ctx) => ctx.objectNames.partitions.constraint(oid, ctx),
    OF_CATALOG,
  ),
  entry(
    'pg_partition_root',
    [REGCLASS],
    REGCLASS,
    (oid, ctx) => [...ancestors(ctx.objectNames.partitions, oid)].at(-1) ?? null,
    OF_CATALOG,
  ),
];

export const PARTITION_SETS: readonly SetEntry[] = [
  setEntry(
    'pg_partition_ancestors',
    [REGCLASS],
    REGCLASS,
    (oid, ctx) => [...ancestors(ctx.objectNames.partitions, oid)],
    { volatility: 'stable', columnName: 'relid' },
  ),
  setEntry(
    'pg_partition_tree',
    [REGCLASS],
    recordOf([
      { name: 'relid', type: REGCLASS },
      { name: 'parentrelid', type: REGCLASS },
      { name: 'isleaf', type: BOOL },
      { name: 'level', type: INT4 },
    ]),
    (oid, ctx) => [...tree(ctx.objectNames.partitions, oid)],
    { volatility: 'stable' },
  ),
];
