/** The environment of one execution of a plan: its transaction, parameters and limits. */
import type { Memo } from '../compile/frame.ts';
import type { RowLocker } from '../exec/operators/lock-operators.ts';
import type { FilteredScan } from './filters/scan-filter.ts';
import type { Frame } from './frame.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvReads, KvTxn, LockOptions } from '../../base/kv/kv-txn.ts';
import type { RowKeySet } from '../exec/spill/row-key-set.ts';
import type { StatementMemory } from '../exec/node-memory.ts';
import type { RowSource } from '../exec/operators/scan-operators.ts';
import type { SpeculativePorts } from '../exec/speculation.ts';
import type { ReferentialWork } from '../exec/constraints/referential-work.ts';
import type { RelatedTables } from '../exec/constraints/referential-ports.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { RowWriter } from '../exec/tables/table-writer.ts';

export interface HistoricalSource {
  readonly reads: KvReads;
  readonly openSystemRows: (reads: RowSource | undefined) => RowSource;
}

/**
 * State shared by the changes of a statement that has several, as with data-modifying CTEs. Each change reads the
 * tables as they were before the first one ran.
 */
export interface SharedChangeState {
  /** Keys of the rows written so far. The statement does not change a row twice. */
  readonly written: RowKeySet;
  /** Foreign key work that is postponed until all changes are done. */
  references: ReferentialWork | undefined;
}

export type DistributionMode = 'never' | 'where it pays' | 'always';

export interface Execution extends SpeculativePorts {
  /** Set in a runahead task, which may use the finished results in the memo of the real execution. */
  readonly realMemo?: Pick<Memo, 'get' | 'has'>;
  readonly kv: Pick<
    KvClient,
    'latestGet' | 'latestScan' | 'largeValues' | 'keepVersions' | 'uniqueInt'
  >;
  /**
   * Undefined if the statement is to be answered by a single latest read (`Plan.isLatestRead`), and in a runahead task.
   */
  txn: KvTxn | undefined;
  /** Takes the place of `txn` for the row locks of a rehearsal. */
  readonly locker?: RowLocker | undefined;
  /** Called whenever a scan of current rows is opened. `describe` is the same function for each execution. */
  onScan?: ((describe: () => FilteredScan, frame: Frame) => void) | undefined;
  /** The view that scans read (statement-view.ts). If absent, they see the transaction's current state. */
  reads?: KvReads | undefined;
  /**
   * True if other code may write rows or change settings while the plan is open: a routine, a trigger, `set_config`,
   * or a later statement. `reads` is then set, and is valid for all tables.
   */
  isInterleaved?: boolean;
  /** Whether scans run at the leaders of their ranges (see fragments/distribute-scan.ts). The default is 'never'. */
  readonly spreading?: DistributionMode;
  /** Set in a rerun of an ordinary role. Its filters then say whether they have only exposed rows (exposure.ts). */
  exposedTo?: { readonly role: number; readonly isInDefiner: boolean } | undefined;
  /**
   * True if the transaction may write. Only point lookups are then batched, because the frames of a batch share one
   * read filter and may read too far. Both would add conflicts.
   */
  needsExactReads?: boolean | undefined;
  together?: SharedChangeState | undefined;
  /** `TriggerHost.writeCount` before the statement fired its first trigger. */
  firstWriteCount?: number | undefined;
  /** The source to read from for each `AS OF SYSTEM TIME` clause, by clause index. */
  past?: readonly HistoricalSource[] | undefined;
  /**
   * The current state of the database, which policies read in a historical transaction. Absent in other transactions.
   */
  readonly present?: (() => HistoricalSource) | undefined;
  /** The statement's memory account. The caller that opens the plan must end it. */
  memory?: StatementMemory | undefined;
  /** Opens the rows of the system tables as of this statement. */
  readonly openSystemRows: (reads: RowSource | undefined) => RowSource;
  readonly parameters: readonly Datum[];
  readonly evalContext: EvalContext;
  readonly lock: LockOptions;
  /**
   * True in an explicit transaction block, where more statements or client delays may come before the commit. False if
   * `isOneOfMany` is set.
   */
  readonly isInBlock: boolean;
  /** True if the client has asked for SERIALIZABLE. `SKIP LOCKED` then validates all that it has seen (TXN-23). */
  readonly hasStrictClaims?: boolean;
  /**
   * True for one of many INSERTs run by a routine or a bulk load. As in a multi-row INSERT, the inserted rows are not
   * locked.
   */
  readonly isOneOfMany: boolean;
  /** Buffers the inserted rows to write them later. Set only for a plan with `isBareInsert`. */
  hold?: ((writer: RowWriter, rows: readonly Row[]) => void) | undefined;
  readonly related: RelatedTables;
}

/** Returns the view that the statement's non-volatile routines read, if it may run any. */
export function routineReadsOf({ isInterleaved, reads }: Execution): KvReads | undefined {
  return isInterleaved === true ? reads : undefined;
}

/** For an execution that reads no tables. */
export function keepNoVersions(): { close(): void } {
  return { close: () => undefined };
}
