/** The interface through which DDL statements use the executor. */
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Datum } from '../../types/datum.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  ForeignKeyDescriptor,
  IndexDescriptor,
  TableDescriptor,
  VectorTraining,
} from '../../catalog/descriptors.ts';
import type { TableStatistics } from '../../catalog/tables/statistics.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';

export interface ForeignKeyCheck {
  readonly table: TableDescriptor;
  readonly key: ForeignKeyDescriptor;
  readonly referenced: TableDescriptor;
  /** The partitions of `referenced`, if it has any. */
  readonly tree: Member | undefined;
  /** True if the key was enforced before the statement, and the statement keeps the values of its columns. */
  readonly isImplied?: boolean | undefined;
}

/**
 * Operations on a table's rows that a schema change needs, such as index backfills, table rewrites and constraint
 * validation.
 */
export interface SchemaRows {
  /** Backfills a new index. Fails with 23505 if the index is unique and the rows contain duplicates. */
  fillIndex(table: TableDescriptor, index: IndexDescriptor): Steps<void>;
  /**
   * Rewrites a table: passes every row of `from` through `change`, and writes the result to the primary and secondary
   * indexes of `to`.
   */
  rewrite(
    from: TableDescriptor,
    to: TableDescriptor,
    change: (row: readonly Datum[]) => Datum[],
    /** False if `change` leaves every column value unchanged. */
    isConverting: boolean,
  ): Steps<void>;
  /** Copies the rows and index entries of a table unchanged to the unused storage id `tableId`. */
  copyRows(table: TableDescriptor, tableId: number): Steps<void>;
  /** Fails with 23502 if the column is NULL in any row. */
  verifyNotNull(table: TableDescriptor, column: ColumnDescriptor): Steps<void>;
  verifyCheck(table: TableDescriptor, check: CheckDescriptor): Steps<void>;
  /** Calls `verify` with each value of the column. */
  verifyColumn(
    table: TableDescriptor,
    ordinal: number,
    verify: (value: Datum) => void,
  ): Steps<void>;
  /** Fails with 23503 if a row has no matching row in `referenced`. */
  verifyForeignKey(check: ForeignKeyCheck): Steps<void>;
  allRowsSatisfy(table: TableDescriptor, holds: (row: readonly Datum[]) => boolean): Steps<boolean>;
  /** Computes centroids for a vector index. Without `lock`, it reads in a transaction that blocks no writer. */
  train(
    table: TableDescriptor,
    index: IndexDescriptor,
    lock: LockOptions | undefined,
  ): Steps<VectorTraining | undefined>;
  isEmpty(table: TableDescriptor): Steps<boolean>;
  /** Returns whether the table has so many rows that writers should not be blocked while it is scanned. */
  isLarge(table: TableDescriptor): Steps<boolean>;
  /** Computes planner statistics from a sample of the table. Returns undefined if the table is empty. */
  statistics(table: TableDescriptor): Steps<TableStatistics | undefined>;
}
