/**
 * The calls through which a transaction avoids conflicts. None of them affects isolation, because the commit validates
 * every read (TXN-22). `PLAIN` does nothing, and so gives the plain protocol. txn-reservations.ts has the other
 * implementation.
 *
 * A method that returns a promise may wait for other transactions, and may move the snapshot. The read must therefore
 * join the read set only afterwards.
 */
import type { LockOptions, TableFence, TxnStatement } from '../../../base/kv/kv-txn.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { ReservationReason } from '../../../base/kv/reservations.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { ScanReach } from '../../protocol/reservations.ts';

type Table = TableFence | undefined;

/** Fetches rows at the snapshot, and adds nothing to the read set. A reservation can share its round trip. */
export type Fetch = () => MaybePromise<unknown>;

export interface ScannedPart {
  readonly span: Span;
  readonly table: Table;
  readonly filter: ReadFilter | undefined;
}

export interface ConflictAvoidance {
  /** Whether every read reserves. The transaction then takes no risk in order to save a round trip. */
  readonly reservesAll: boolean;
  /** Why it has requested reservations. */
  readonly reasons: readonly string[];
  beginStatement(statement: TxnStatement): void;
  beforeGet(keys: readonly Key[], table: Table, filter?: ReadFilter): Promise<void> | undefined;
  /** Called when a lookup has found no row. After a promise, the key must be read again. */
  afterMiss(key: Key, table: Table, filter?: ReadFilter): Promise<void> | undefined;
  /** Called once, before the first batch of a scan. */
  beforeScan(scan: ScannedPart): Promise<void> | undefined;
  /** Called before each batch of a scan, with the span that remains. Returns why it must call `reserveScan`. */
  beforeBatch(scan: ScannedPart): ReservationReason | undefined;
  /** With `reach`, it reserves only as much of the span as a batch of that size covers. */
  reserveScan(scan: ScannedPart, reach?: ScanReach, fetch?: Fetch): Promise<void> | undefined;
  afterBatch(span: Span, table: Table): void;
  beforeLock(keys: readonly Key[], table: Table, options: LockOptions): Promise<void> | undefined;
  /** Whether other writers of these rows already wait for the transaction, so that its locks can be optimistic (TXN-34). */
  excludesWriters(keys: readonly Key[]): boolean;
  noteWrite(key: Key, table: TableFence): void;
  noteFailure(error: unknown): void;
  /** Records that a one-phase commit has released the reservations in its range. */
  noteReleased(rangeId: number): void;
}

const nothing = (): undefined => undefined;

export const PLAIN: ConflictAvoidance = {
  reservesAll: false,
  reasons: [],
  beginStatement: nothing,
  beforeGet: nothing,
  afterMiss: nothing,
  beforeScan: nothing,
  beforeBatch: nothing,
  reserveScan: nothing,
  afterBatch: nothing,
  beforeLock: nothing,
  excludesWriters: () => false,
  noteWrite: nothing,
  noteFailure: nothing,
  noteReleased: nothing,
};
