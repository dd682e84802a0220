/**
 * The in-memory state of a range's leader for one term. The replica creates a `LeaderState` when its Raft node becomes
 * leader, and closes it when leadership ends. Closing wakes all waiting requests. They reply `notLeader`, or `lost` if
 * they had already proposed an entry.
 *
 * Invariants:
 * - LEASE-1: `isServing` is true only after this term's no-op entry has been applied, its timestamp floor is published,
 *   and a gather that began in this term has completed (RANGE-1). It is false while the range is frozen for a merge
 *   (RANGE-3).
 * - RANGE-1: once a leadership transfer is proposed, `isTransferring` is true and nothing more is served or proposed.
 * - Proposals are applied in the order in which they were made. If the term ends first, their outcome is unknown.
 */
import { ChurnMap } from '../../base/collections/churn-map.ts';
import { assert, must } from '../../base/assert.ts';
import type { AttemptId, NodeId, TxnId } from '../../base/ids.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import { LruCache } from '../../base/lru-cache.ts';
import type { Key } from '../../base/span.ts';
import { spanContains } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_MAX, TS_ZERO } from '../../base/timestamp.ts';
import type { RecentReleases } from './locks/recent-releases.ts';
import type { ClaimMemory } from './reservations/granted-claims.ts';
import { LockTable } from './locks/lock-table.ts';
import { LeaderStats } from '../placement/leader-stats.ts';
import type { Command } from '../replica/command.ts';
import { EarlyReplies } from './commit/early-replies.ts';
import { PendingWrites } from './commit/pending-writes.ts';
import type { PendingCommit } from './commit/pending-writes.ts';
import { LatestReadGuard } from './reads/latest-read-guard.ts';
import type { ReservationEnv } from './reservations/reservation-table.ts';
import { ReservationTable } from './reservations/reservation-table.ts';
import { DelayedProposals } from './delayed-proposals.ts';
import { ReadLeaseTable } from './reads/read-lease-table.ts';
import { KeyLeases } from './reads/key-leases.ts';
import { SparseReads } from './reads/sparse-reads.ts';
import type { LeaderWait } from './leader-waits.ts';
import { hasHolderBeside } from './locks/lock-reports.ts';
import { threshold } from '../../base/thresholds.ts';
import { RecentBlockers } from './recent-blockers.ts';
import { SealTable } from './seals/seal-table.ts';

/** How many transactions a leader remembers in order to ignore their late lock requests. The census finds the rest. */
const LATE_LOCKERS_MAX = threshold('leader-state.LATE_LOCKERS_MAX', 256, 1);

export interface Proposal {
  readonly index: number;
  readonly command: Command;
  readonly holder: PendingCommit | undefined;
  /**
   * Called with true when the entry has been applied. Called with false if the term ends first, in which case the entry
   * may still commit.
   */
  readonly done: (isApplied: boolean) => void;
}

interface LeaderHost {
  readonly env: ReservationEnv;
  readonly claimMemory: ClaimMemory;
  readonly releases: RecentReleases;
}

export class LeaderState {
  readonly term: number;
  readonly pending = new PendingWrites();
  readonly locks: LockTable;
  readonly reservations: ReservationTable;
  readonly seals: SealTable;
  readonly recentBlockers: RecentBlockers;
  readonly releases: RecentReleases;
  /** Locks that were released before this timestamp may have had another leader, so `releases` lacks them. */
  locksKnownTs = TS_MAX;
  readonly readLeases = new ReadLeaseTable();
  readonly guard = new LatestReadGuard();
  readonly keyLeases: KeyLeases;
  readonly earlyReplies: EarlyReplies;
  /** The lock requests that are currently waiting, at most one (the newest) per transaction. */
  readonly lockJobs = new ChurnMap<TxnId, Promise<unknown>>();
  /**
   * The autocommit row programs that are waiting here. Their locks end with the request, and are never transferred to
   * another leader.
   */
  readonly passing = new ChurnMap<TxnId, true>();
  /**
   * For each commit with row programs, the row whose lock it is queued for or has just been granted
   * (commit-programs.ts).
   */
  readonly turns = new ChurnMap<TxnId, Key>();
  readonly delayed = new DelayedProposals();
  /** The attempts whose resolve entry is delayed or proposed, but not yet applied. */
  readonly deciding = new Set<AttemptId>();
  /** Attempts that have begun to validate their reads on disk, and have not voted yet. */
  readonly validating = new Set<AttemptId>();
  /** The three conditions for `isServing` (LEASE-1, RANGE-1). */
  hasAppliedNoop = false;
  hasPublishedFloor = false;
  hasGathered = false;
  isServing = false;
  isTransferring = false;
  /** True while a split or merge entry is in flight. All requests wait until it is applied. */
  isSplitting = false;
  /** True while an automatic split waits for the staged parts to go. No other attempt may start to stage meanwhile. */
  isSplitDue = false;
  /** The replica move or merge that this leader is carrying out, if any. */
  change: 'move' | 'merge' | undefined;
  isClosed = false;
  /** The ticks since the last lock census (lock-census.ts), and the number of the newest lock epoch at that time. */
  censusTicks = 0;
  censusEpoch = 0;
  /**
   * The read ceiling that has been proposed but not yet applied, or 0 if there is none. It is at or above the applied
   * ceiling.
   */
  ceilingInFlight = 0 as Timestamp;
  /** Every later leader starts above this timestamp, so snapshots up to it need no read ceiling (TXN-29). */
  confirmedTs = 0 as Timestamp;
  /**
   * The monotonic time of the last snapshot read. The read ceiling is raised in advance only while such reads keep
   * arriving.
   */
  lastSnapshotReadMs = Number.NEGATIVE_INFINITY;
  readonly sparseReads = new SparseReads();
  /** No transaction that has held locks in the range has committed above this timestamp (TXN-31). */
  lastCommitTs = TS_ZERO;
  readonly watch = new LeaderStats();

  /**
   * This term's proposals in log order. `#head` is the index of the first unapplied one. Earlier slots are cleared to
   * free memory.
   */
  #proposals: (Proposal | undefined)[] = [];
  #head = 0;
  #changed: (() => void)[] = [];
  #lateLockers: LruCache<TxnId, true> | undefined;
  openWaits: Set<LeaderWait> | undefined;

  constructor(term: number, rangeId: number, { env, claimMemory, releases }: LeaderHost) {
    this.term = term;
    this.releases = releases;
    this.keyLeases = new KeyLeases(env);
    this.recentBlockers = new RecentBlockers(env.clock);
    this.locks = new LockTable(term, rangeId);
    this.seals = new SealTable(env, this.locks, claimMemory);
    this.reservations = new ReservationTable(env, this.locks, claimMemory, this.seals);
    this.earlyReplies = new EarlyReplies(this.pending, this.locks);
  }

  /** Releases the row locks, the seals and the reservations of a transaction that has ended. */
  release(txnId: TxnId, commitTs = TS_ZERO): void {
    if (commitTs > this.lastCommitTs) this.lastCommitTs = commitTs;
    const { txns, spans } = this.locks.state;
    const keys = txns.get(txnId)?.keys;
    if (keys !== undefined) this.releases.add(keys, commitTs);
    if (keys !== undefined && spans.count > 0 && spans.of(txnId).length > 0)
      this.releases.addUnknown();
    this.locks.release(txnId);
    this.seals.release(txnId);
    this.reservations.release(txnId);
    this.recentBlockers.forget(txnId);
  }

  /** Releases the keys and the row locks of a one-phase commit. */
  releaseCommit(holder: PendingCommit): void {
    this.pending.remove(holder);
    if (holder.txnId !== undefined) this.release(holder.txnId, holder.ts);
  }

  /** From now on, the optimistic locks that the transaction has sent earlier must not be granted (TXN-34). */
  closeToLateLocks(txnId: TxnId): void {
    (this.#lateLockers ??= new LruCache(LATE_LOCKERS_MAX.value)).set(txnId, true);
  }

  isClosedToLateLocks(txnId: TxnId): boolean {
    return this.#lateLockers?.get(txnId) === true;
  }

  /**
   * Returns whether a transaction of another gateway seems to hold row locks in a table, and has not begun to commit.
   */
  hasWritersBeside(gateway: NodeId): boolean {
    return hasHolderBeside(this.locks.state, gateway, this.#isUnwrittenRow);
  }

  readonly #isUnwrittenRow = (key: Key): boolean =>
    spanContains(TABLES_SPAN, key) && this.pending.writerOfKey(key, TS_MAX) === undefined;

  /**
   * Whether a request that has waited may resume: the leader is serving, and no leadership transfer, split or merge is
   * in progress.
   */
  get isOpen(): boolean {
    return this.isServing && !this.isTransferring && !this.isSplitting;
  }

  /** Returns whether the row is locked only because a waiting row program was granted its turn to run. */
  isLockedForQueuedProgram(key: Key): boolean {
    const owner = this.locks.ownerOf(key);
    return owner !== undefined && this.turns.get(owner) === key;
  }

  /** The log index of the newest unapplied proposal. There must be one. */
  get lastProposedIndex(): number {
    return must(this.#proposals.at(-1)).index;
  }

  addProposal(proposal: Proposal): void {
    const last = this.#proposals[this.#proposals.length - 1];
    assert(last === undefined || last.index < proposal.index, 'proposals are out of log order');
    this.#proposals.push(proposal);
    if (proposal.holder !== undefined) this.pending.add(proposal.holder);
  }

  /** Returns the oldest unapplied proposal of this term if it has this log index, and otherwise undefined. */
  proposalAt(index: number): Proposal | undefined {
    const proposal = this.#proposals[this.#head];
    return proposal?.index === index ? proposal : undefined;
  }

  /** Returns the log index of a command that has been proposed and not yet applied. */
  indexOf(command: object): number | undefined {
    return this.#proposals.find((proposal) => proposal?.command === command)?.index;
  }

  /** Returns whether a command of this kind has been proposed and not yet applied. */
  hasProposed(kind: Command['kind']): boolean {
    return this.#proposals.some((proposal) => proposal?.command.kind === kind);
  }

  /** Removes and returns the oldest proposal, after it has been applied. */
  shiftProposal(): Proposal {
    const proposal = must(this.#proposals[this.#head]);
    this.#proposals[this.#head++] = undefined;
    if (this.#head === this.#proposals.length) {
      this.#proposals.length = 0;
      this.#head = 0;
    } else if (this.#head > 1024 && this.#head * 2 > this.#proposals.length) {
      this.#proposals = this.#proposals.slice(this.#head);
      this.#head = 0;
    }
    return proposal;
  }

  /** Resolves at the next change of `isServing`, `isSplitting` or the read ceiling, or when leadership ends. */
  whenChanged(): Promise<void> {
    return new Promise((resolve) => this.#changed.push(resolve));
  }

  noteChange(): void {
    const waiters = this.#changed;
    this.#changed = [];
    for (const wake of waiters) wake();
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.isServing = false;
    const lost = [...this.#proposals.slice(this.#head), ...this.delayed.take()];
    this.#proposals = [];
    this.#head = 0;
    this.pending.clear();
    this.locks.clear();
    this.seals.clear();
    this.reservations.clear();
    this.guard.clear();
    this.noteChange();
    for (const proposal of lost) proposal?.done(false);
  }
}

/** Resolves when the pending commit releases its keys, or when leadership ends. */
export function whenReleased(holder: PendingCommit): Promise<void> {
  return new Promise((resolve) => holder.waiters.push(resolve));
}
