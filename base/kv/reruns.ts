/** The interface between a session, which runs work again after a conflict, and the transaction that protects it (TXN-43). */
import type { Span } from '../span.ts';
import type { ReservedRows } from './read-filter.ts';

/** In a cycle of waits, a `second` run loses its firm reservations. A `third` run keeps them, and so does any later one. */
export type Rerun = 'second' | 'third';

export interface FailedRead extends Span {
  readonly rows: ReservedRows | undefined;
}

/** What the failed runs of a statement or a block have used. It refers to no transaction, and can outlast theirs. */
export interface FailedRuns {
  readonly reads: readonly FailedRead[];
  /** The tables that they have read, if `reads` may be incomplete. */
  readonly readIds?: readonly number[];
  /** The tables in which they have locked or written rows. */
  readonly writtenIds: readonly number[];
  /** True if they read, locked or wrote so many rows that validation cannot rely on filters. */
  readonly isLarge: boolean;
  /** True if a third run may rely on filters, because the last of them was a short second run. */
  readonly allowsFilters?: boolean;
}

export interface RerunSession {
  readonly reservationTimeoutMs: number;
  readonly lockTimeoutMs: number;
  /** Whether the last failed run has read the clock. */
  readonly hasUsedTime: boolean;
  /** Returns undefined if the running statement must not reserve rows of the table. */
  rightOf(tableId: number): { readonly policyRole: number | undefined } | undefined;
}

export interface TxnReruns {
  /** See `FailedRuns.isLarge`. */
  readonly isLarge: boolean;
  /** Returns what this run and the earlier ones have used. It may be called after the transaction has ended. */
  failed(): FailedRuns;
  /**
   * Reserves what the failed runs have read, and from now on every further read. The caller moves an earlier snapshot.
   */
  protect(failed: FailedRuns, rerun: Rerun, session: RerunSession): Promise<void>;
  /**
   * Protects a run that cannot be repeated, unless it is protected already. Without `readsOtherRows`, further reads are
   * reserved only from the first scan on. Resolves to true if an earlier read may have changed.
   */
  protectOnlyRun(session: RerunSession, readsOtherRows: boolean): Promise<boolean> | undefined;
  /** Reserves the transaction's reads so far, and from now on every further read, as widely as validation checks them. */
  protectCopy(session: RerunSession): Promise<unknown> | undefined;
}
