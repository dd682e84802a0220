/** What a transaction has read, locked and written. Every `at` is a tick of one counter for the whole cluster. */
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import type { RowMatcher } from '../../../base/kv/read-filter.ts';
import type { Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableDescriptor } from '../../../sql/catalog/descriptors.ts';
import type { FormatContext } from '../../../sql/types/format-context.ts';
import type { PlanFacts } from './plan-facts.ts';

/** One run of a query or a change, sent by the client or by a routine. PostgreSQL takes a snapshot for each. */
export interface Step {
  readonly at: number;
  readonly text: string;
  /** Equal for texts that differ only in their constants. */
  readonly shape: string;
  readonly facts: PlanFacts;
  readonly format: FormatContext;
  /** The rows and index entries that it has written, or has failed to lock for a write. */
  readonly keys: Set<Key>;
}

export interface Read {
  readonly step: Step;
  readonly table: TableDescriptor;
  /** `target` finds the rows of an UPDATE, DELETE or MERGE, and `locking` those of FOR UPDATE and the like. */
  readonly kind: 'plain' | 'locking' | 'skipping' | 'target';
  /** True if FOR KEY SHARE is its only lock. */
  readonly isKeyShare: boolean;
  /** The names of the columns that the statement uses. */
  readonly columns: ReadonlySet<string>;
  /** Returns undefined if the read depends on all rows and columns. Call it only after the statement has ended. */
  readonly matcher: () => RowMatcher | undefined;
}

/** `before` and `after` are both undefined if the write failed while it locked the row. */
export interface Write {
  readonly step: Step;
  readonly at: number;
  readonly table: TableDescriptor;
  readonly key: Key;
  readonly before: Uint8Array | undefined;
  readonly after: Uint8Array | undefined;
}

/** The modes of table locks that are recorded. Every change of rows holds the first one. */
const TABLE_MODES = [
  'RowExclusiveLock',
  'ShareUpdateExclusiveLock',
  'ShareLock',
  'ShareRowExclusiveLock',
  'ExclusiveLock',
  'AccessExclusiveLock',
] as const;
type TableMode = (typeof TABLE_MODES)[number];

export function isTableMode(mode: string): mode is TableMode {
  return TABLE_MODES.some((each) => each === mode);
}

export function tableLockName(tableId: number): string {
  return `table ${tableId}`;
}

/** A row lock, table lock or advisory lock that PostgreSQL would hold too. */
export interface Lock {
  readonly at: number;
  readonly name: string;
  readonly strength: LockStrength | TableMode;
}

export interface History {
  readonly beganAt: number;
  /** Infinity while the transaction is open. */
  endedAt: number;
  isCommitted: boolean;
  /** Set when it ends. `commitTs` is set only if it has committed writes. */
  snapshotTs?: Timestamp | undefined;
  commitTs?: Timestamp | undefined;
  isBlock: boolean;
  isReadOnly: boolean;
  /** The level that the client has asked for, if any. */
  isolation: string | undefined;
  steps: Step[];
  reads: Read[];
  writes: Write[];
  locks: Lock[];
}
