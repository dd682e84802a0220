/**
 * The interface between a transaction, which takes reservations (TXN-22), and the SQL layer, which learns where they
 * pay off. The transaction asks before each read and reports what became of it.
 */
import type { ReadConflict } from './kv-errors.ts';

/** `exclusive` is for a read that is usually followed by a write, and `shared` for one that other writers invalidate. */
export type ReservationMode = 'shared' | 'exclusive';

/** A `trial` is for a read about which nothing is known yet. It delays only the same read of the same rows. */
export type AdvisedMode = ReservationMode | 'trial';

export interface ReservationAdvice {
  readonly mode: AdvisedMode;
  /** True if only the table's other reads suggest the reservation. That does not justify one of a long scan. */
  readonly isGuess: boolean;
  /** Takes the reservation at once, in spite of other holders. */
  readonly isNoWait: boolean;
  /** How long the holder of a reservation may be idle while other transactions wait for it. */
  readonly timeoutMs: number;
  /** Set if row security hides rows from the client's role. Only a read that applies that role's policy may reserve. */
  readonly policyRole?: number | undefined;
}

/**
 * Why a read has caused a serialization conflict. With `writer`, its transaction wrote to what it had read, and with
 * `reader` it did not.
 */
export type ConflictRole = 'writer' | 'reader';

/** How a transaction has ended for one read: it wrote to what was read, wrote only other keys, or wrote nothing. */
export type ReadOutcome = 'written' | 'unwritten' | 'read only';

/** Advises on the reads of one statement. Each call concerns the statement's reads of one table. */
export interface ReadAdvisor {
  /** Returns the advice for a trial, if no transaction with this read has ended yet. */
  adviceForTrial(tableId: number): ReservationAdvice | undefined;
  /** Returns whether another open block is known to have reached a new read of this one. */
  hasRival(): boolean;
  /** Returns the advice for the common key of the table's hot rows, which lies in the table `queueId`. */
  adviceForQueue(tableId: number, queueId: number): ReservationAdvice | undefined;
  /** Returns whether the statement may have a learned wait in the table. */
  mayQueue(tableId: number): boolean;
  /** Returns whether transactions with this read have ended, and none of them has written. */
  isReadOnly(tableId: number): boolean;
  /** False once a writer outside that queue, such as a statement in autocommit mode, has invalidated the read. */
  trustsQueue(tableId: number): boolean;
  noteOutsider(tableId: number): void;
  /** Returns whether the session may make rows of the table hot. */
  mayHeat(tableId: number): boolean;
  /** Called when a transaction that has read a hot row ends. `isCyclic` is true if it could have been in a cycle. */
  noteHotEnd(tableId: number, isCyclic: boolean): void;
  adviceFor(tableId: number): ReservationAdvice | undefined;
  /** Returns the advice for a lookup of one key that has found no row. */
  adviceForMiss(tableId: number): ReservationAdvice | undefined;
  /** Called when the transaction of such a lookup ends. `isWritten` is true if a later statement wrote the key. */
  noteMissEnd(tableId: number, isWritten: boolean): void;
  /** Called as soon as a later statement locks or writes a key that this statement has only read. */
  noteWrite(tableId: number): void;
  noteConflict(tableId: number, role: ConflictRole): void;
  /**
   * Called when a reserved read cannot advance the snapshot, because an earlier read has changed. Returns true if the
   * caller should throw the conflict. The session then runs the statement again, and never reports that conflict.
   */
  offerReplay(conflict: ReadConflict): boolean;
  noteWait(tableId: number): void;
  /** `outcome` is undefined if the transaction has aborted before it could show one. */
  noteEnd(tableId: number, outcome: ReadOutcome | undefined): void;
}
