/**
 * What a session tells its transaction so that reads can take reservations (TXN-22, TXN-43). The transaction decides
 * which of them do (cluster/gateway/reservations/policy.ts).
 */
import type { Key, Span } from '../span.ts';
import type { ReservedRows } from './read-filter.ts';

/** Shared reservations delay only writers. An exclusive one also delays other reservations. */
export type ReservationMode = 'shared' | 'exclusive';

/** `pg_stat_activity` and traces show these names. */
export type ReservationReason = 'rerun' | 'only run' | 'mode' | 'written' | 'conflicted' | 'new';

/** Describes a data statement of a block that may write. */
export interface StatementFacts {
  /** Equal for statements with the same words, after the same two statements. */
  readonly identity: string;
  /** True if the statement writes or has a locking clause, so that row locks make its executions queue. */
  readonly isLocking: boolean;
  /** True if its message also commits, so that the client cannot act on its result in this block. */
  readonly endsBlock: boolean;
  /** True if the session could now stop the statement and replay the block, without an error for the client. */
  readonly mayReplay: boolean;
  /** True if its reads must not reserve because of its table's mode or its earlier runs. */
  isExempt: boolean;
  /** The transaction adds the table of each reservation for which the statement has waited. */
  waitedTableIds: number[] | undefined;
}

export interface ReservationRight {
  /** Set if row security hides rows. Only a read that applies this role's policy may then reserve. */
  readonly policyRole: number | undefined;
}

/** The settings and privileges of the session. */
export interface ReservingSession {
  /** How long the transaction may be idle while others wait for it. */
  readonly reservationTimeoutMs: number;
  readonly lockTimeoutMs: number;
  /** Whether its blocks queue for hot spans. */
  readonly takesTurns: boolean;
  /** Returns undefined if the running statement must not reserve rows of the table. */
  rightOf(tableId: number, reservesAll: boolean): ReservationRight | undefined;
}

export interface ReservedRead extends Span {
  readonly rows: ReservedRows | undefined;
}

/** What the failed runs of a statement or a block have used. It can outlast their transactions. */
export interface FailedRuns {
  /** The id of the last one's transaction, which has the age of the first. */
  readonly txnId: string;
  readonly reads: readonly ReservedRead[];
  /** The tables in which they have locked or written rows. */
  readonly writtenIds: readonly number[];
  /** True if they read, locked or wrote so many rows that validation cannot rely on filters. */
  readonly isLarge: boolean;
}

/** Lets a session make its transaction reserve every read. The promises may be undefined if there is nothing to wait for. */
export interface KvReservations {
  /** See `FailedRuns.isLarge`. */
  readonly isLarge: boolean;
  /** Returns what this run and the earlier ones have used. It may be called after the transaction has ended. */
  failed(): FailedRuns;
  /** Reserves what the failed runs have read, and every later read. The caller moves an earlier snapshot. */
  beginRerun(failed: FailedRuns, failures: number): Promise<unknown> | undefined;
  /** Reserves the reads so far, and every later read. Resolves to true if an earlier read may have changed. */
  beginOnlyRun(): Promise<boolean> | undefined;
  /** Records that a scan has found a row, at `key`, that is newer than a value which the block has drawn (TXN-27). */
  noteOutdatedDraws(key: Key | undefined): void;
  /** Whether blocks keep failing in that way in the table, so that a change must first take a turn (TXN-44). */
  needsTableTurn(tableId: number): boolean;
  takeTableTurns(tableIds: readonly number[]): Promise<void> | undefined;
}

/** What a node has learned about one statement's reads in one table, as plain data. */
export interface SiteEvidence {
  readonly runs: number;
  /** The share of its recent blocks that wrote what it read, in any order. */
  readonly written: number;
  /** The share in which it only read, and a later statement wrote. */
  readonly followed: number;
  /** The share that wrote any row. */
  readonly writing: number;
  /** How many more runs without a conflict it takes until its last conflict is forgotten. */
  readonly conflictRuns: number;
}

export type LearnedReads = readonly (readonly [site: string, evidence: SiteEvidence])[];
