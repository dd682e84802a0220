/** What foreign keys, deferrable constraints and triggers need from their statement and session. */
import type { Steps } from '../../../base/steps.ts';
import type { KvReads, KvTxn, LockOptions } from '../../../base/kv/kv-txn.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { ColumnDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { DeferredConstraints } from './deferred-constraints.ts';
import type { ExclusionEncoder } from './exclusion-reads.ts';
import type { ForeignKeyLink } from './foreign-key-link.ts';
import type { ExecPorts } from '../operator.ts';
import type { LockGuard } from '../tables/lock-guard.ts';
import type { CompiledCheck } from '../tables/row-entries.ts';
import type { TriggerHost } from '../triggers/trigger-host.ts';
import type { RowRead, RowWrite } from '../scan-tally.ts';
import type { KeyChanges } from '../tables/key-changes.ts';
import type { TransientRows } from '../tables/table-writer.ts';

/** Access to tables that a statement does not name, but reaches through foreign keys or triggers. */
export interface RelatedTables {
  /** Returns the table's descriptor as the transaction sees it. */
  byId(id: number): Steps<TableDescriptor | undefined>;
  /**
   * Returns the same object for as long as `byId` finds the same descriptors for the relatives of `table`, or undefined
   * if that is not known. It saves a lookup for each partition in each statement.
   */
  stampFor(table: TableDescriptor): object | undefined;
  /** Returns the newest descriptor of the table that this node has cached. */
  cached(id: number): TableDescriptor | undefined;
  /** Returns the number of rows that the last analysis found, or undefined if there are no statistics. */
  estimatedRows(table: TableDescriptor): number | undefined;
  /** Drops the cached descriptor of a table, because it may be outdated. */
  forget(id: number): void;
  /** Reports that `rows` rows of the table have been written. */
  countChanges(id: number, kind: RowWrite, rows: number): void;
  countReads(id: number, how: RowRead, rows: number): void;
  /** Reports scans of the index with this OID, or sequential scans of the table with it. */
  readonly countScans: (table: TableDescriptor, oid: number, scans: number) => void;
  /** Returns the read filter of a search for the rows that reference one of `referenced`. */
  referrerFilter(
    link: ForeignKeyLink,
    referenced: readonly Row[],
    ctx: EvalContext,
  ): ReadFilter | undefined;
  readonly exclusionFilter: ExclusionEncoder;
  checksOf(table: TableDescriptor, ctx: EvalContext): readonly CompiledCheck[];
  defaultOf(column: ColumnDescriptor, ctx: EvalContext): Datum;
  readonly triggers: TriggerHost;
  /** Absent without a session. */
  readonly lockGuard?: LockGuard;
  /** Absent without a session. */
  readonly keyChanges?: KeyChanges;
  /** Absent without a session. */
  readonly transientRows?: TransientRows;
  /** The deferred constraint checks of the transaction. */
  readonly deferred: DeferredConstraints;
}

export interface ReferentialPorts extends ExecPorts {
  readonly txn: KvTxn;
  readonly lock: LockOptions;
  readonly isInBlock: boolean;
  readonly ctx: EvalContext;
  readonly tables: RelatedTables;
  /** Reads the tables as they were before the statement. Used by trigger functions that are not volatile. */
  readonly reads?: KvReads | undefined;
  /** Whether the statement has several data-modifying parts, through WITH or MERGE. */
  readonly hasSeveralChanges?: boolean;
  readonly newRowId: () => bigint;
}
