/**
 * Descriptor fields for partitioning and table inheritance. Each partition or child is a separate table with its own
 * rows, indexes and schema fence. A parent lists its children and their bounds, and a partition stores all bounds that
 * its rows must satisfy. A statement that goes through the parent therefore depends on the parent's fence, and a direct
 * write to a partition depends only on the partition's fence.
 */
import type { IndexColumn, Referrer } from '../descriptors.ts';

export interface Inheritance {
  /** The partition key. Set only for a partitioned table, which has no rows of its own. */
  readonly key?: PartitionKey | undefined;
  readonly parentIds: readonly number[];
  /**
   * The direct children. Partitions are sorted by bound, with the default partition last. Other children are in the
   * order in which they were added.
   */
  readonly children: readonly Child[];
  /** For a partition, its placement in its parent, followed by the parent's placement in the grandparent, and so on. */
  readonly places?: readonly PartitionPlacement[] | undefined;
}

export interface PartitionKey {
  readonly strategy: 'range' | 'list' | 'hash';
  /** The key columns, always in ascending order with NULLs last. */
  readonly columns: readonly IndexColumn[];
}

export interface Child {
  readonly tableId: number;
  /** The partition bound. Absent for a child by plain inheritance. */
  readonly bound?: Bound | undefined;
}

/** A partition bound. Each value is stored as an encoded one-column row in base64. */
export type Bound =
  | { readonly kind: 'default' }
  | { readonly kind: 'list'; readonly values: readonly string[] }
  | { readonly kind: 'range'; readonly from: readonly RangeEnd[]; readonly to: readonly RangeEnd[] }
  | { readonly kind: 'hash'; readonly modulus: number; readonly remainder: number };

export type RangeEnd = 'minvalue' | 'maxvalue' | { readonly value: string };

export interface PartitionPlacement {
  readonly parentId: number;
  /** The parent's partition key, expressed in the column ids of the table whose descriptor holds this placement. */
  readonly key: PartitionKey;
  readonly bound: Bound;
  /** For a default partition, the bounds of its siblings. */
  readonly beside?: readonly Bound[] | undefined;
  /**
   * A copy of the parent's `referencedBy`: the tables whose foreign keys reference the parent. Absent if there are
   * none.
   */
  readonly referrers?: readonly Referrer[] | undefined;
}
