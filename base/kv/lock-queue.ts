/**
 * Types for lock monitoring, such as `pg_locks`. They are computed on demand from the existing lock state, with no
 * extra bookkeeping.
 */
import type { Key } from '../span.ts';
import type { LockStrength } from './lock-strength.ts';

/** A holder of a lock, or a waiter for it. `id` identifies a transaction or another kind of lock owner. */
export interface LockParty {
  readonly id: string;
  readonly strength: LockStrength;
}

/** A lock that has at least one waiter. */
export interface LockQueue {
  readonly key: Key;
  /** True for a table lock, false for a row lock. */
  readonly isOfTable: boolean;
  readonly holders: readonly LockParty[];
  /** The waiters, in queue order. */
  readonly waiting: readonly LockParty[];
}

/** The strongest kind of access that a transaction has made to a table so far. */
export interface TableUse {
  readonly tableId: number;
  readonly how: 'read' | 'locked rows' | 'written' | 'schema changed';
}
