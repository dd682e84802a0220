/**
 * Tables that are partitions or children of others. Each is a table of its own, with its own rows, indexes and fence. A
 * parent knows its children and their bounds; a partition knows all that its rows have to fulfil. So whoever goes through a
 * parent rests on the parent's fence, and whoever writes to a partition on that of the partition alone.
 */
import type { IndexColumn, Referrer } from './descriptors.ts';

export interface Family {
  /** Of a partitioned table, which has no rows of its own. */
  readonly key?: PartitionKey | undefined;
  readonly parentIds: readonly number[];
  /** Partitions in the order of their bounds, the default last; others as they came. */
  readonly children: readonly Child[];
  /** Of a partition: where it is in its parent, where that is in its own, and so on. */
  readonly places?: readonly Place[] | undefined;
}

export interface PartitionKey {
  readonly strategy: 'range' | 'list' | 'hash';
  /** Ascending, NULL last. */
  readonly columns: readonly IndexColumn[];
}

export interface Child {
  readonly tableId: number;
  /** Of a partition. */
  readonly bound?: Bound | undefined;
}

/** Values are rows of one column, in base64. */
export type Bound =
  | { readonly kind: 'default' }
  | { readonly kind: 'list'; readonly values: readonly string[] }
  | { readonly kind: 'range'; readonly from: readonly RangeEnd[]; readonly to: readonly RangeEnd[] }
  | { readonly kind: 'hash'; readonly modulus: number; readonly remainder: number };

export type RangeEnd = 'minvalue' | 'maxvalue' | { readonly value: string };

export interface Place {
  readonly parentId: number;
  /** The parent's, over the columns of the table that has the place. */
  readonly key: PartitionKey;
  readonly bound: Bound;
  /** Of a default partition: the bounds of the others. */
  readonly beside?: readonly Bound[] | undefined;
  /** Tables with foreign keys to the parent, itself among them; missing: none. */
  readonly referrers?: readonly Referrer[] | undefined;
}
