/**
 * Descriptor fields for partitioning and table inheritance. Each partition or child is a separate table with its own
 * rows, indexes and schema fence. A parent lists its children and their bounds, and a partition stores all bounds that
 * its rows must satisfy. A statement that depends on the whole set of partitions checks the parent's fence. One that
 * uses only some partitions checks only theirs (partition-groups.ts).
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
  /** Set only for a partitioned table, and only if it was last changed under cluster version 5 or later. */
  readonly definition?: DefinitionVersion | undefined;
}

/** The version of a partitioned table, not counting changes to its set of partitions or its statistics. */
export interface DefinitionVersion {
  readonly version: number;
  /** The version of the last change that did more than add to the table, and so invalidated earlier reads. */
  readonly readableFrom: number;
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
  /** A copy of the parent's `definition`. */
  readonly definition?: DefinitionVersion | undefined;
}
