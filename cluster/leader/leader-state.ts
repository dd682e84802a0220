/**
 * What the leader of a range keeps in memory for its term. The replica makes a `LeaderState` when its Raft node becomes
 * leader and closes it when it stops being one; closing wakes everyone who waits, who then find the term over and answer
 * `notLeader` (or `lost`, for what they had proposed).
 *
 * Invariants:
 * - LEASE-1: `isServing` only after the no-op of this term was applied, its floor is published, and a gather that
 *   began in this term has completed (RANGE-1); never while the range is frozen for a merge (RANGE-3).
 * - RANGE-1: from the hand-over's proposal on, `isHandingOver`: nothing is served or proposed any more.
 * - Proposals are applied in the order proposed, or, when the term ends first, not known to be.
 */
import { ChurnMap } from '../../src/base/churn-map.ts';
import { assert, must } from '../../src/base/assert.ts';
import type { AttemptId, TxnId } from '../../src/base/ids.ts';
import type { Key } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { LockTable } from './lock-table.ts';
import { LeaderWatch } from '../placement/leader-watch.ts';
import type { Command } from '../replica/command.ts';
import { PendingWrites } from './pending-writes.ts';
import type { Holder } from './pending-writes.ts';
import { LatestReadGuard } from './latest-read-guard.ts';

export interface Proposal {
  readonly index: number;
  readonly command: Command;
  readonly holder: Holder | undefined;
  /** True once applied; false when the term ended before. */
  readonly done: (isApplied: boolean) => void;
}

export class LeaderState {
  readonly term: number;
  readonly pending = new PendingWrites();
  readonly locks: LockTable;
  readonly guard = new LatestReadGuard();
  /** Requests for locks that are waiting, the newest of each transaction. */
  readonly lockJobs = new ChurnMap<TxnId, Promise<unknown>>();
  /** Row programs that wait here to be run: what they lock is theirs no longer than that. */
  readonly passing = new ChurnMap<TxnId, true>();
  /** The row in whose queue a transaction's programs stand, or have their turn (commit-programs.ts). */
  readonly turns = new ChurnMap<TxnId, Key>();
  /** Attempts whose decision is proposed and not yet applied. */
  readonly deciding = new Set<AttemptId>();
  /** Attempts that have begun to validate their reads on disk, and have not voted yet. */
  readonly validating = new Set<AttemptId>();
  /** LEASE-1 and RANGE-1: the conditions of `isServing`. */
  hasAppliedNoop = false;
  hasPublishedFloor = false;
  hasGathered = false;
  isServing = false;
  isHandingOver = false;
  /** A split or a merge is in flight: everything waits for it. */
  isSplitting = false;
  /** This leader is moving the range's replicas, or merging it. */
  change: 'move' | 'merge' | undefined;
  isClosed = false;
  /** Ticks since transactions were last asked about, and the last lock epoch that had begun then. */
  censusTicks = 0;
  censusEpoch = 0;
  /** The ceiling that is on its way, at or above the applied one; 0 when none is. */
  ceilingInFlight = 0 as Timestamp;
  /** Monotonic time of the last snapshot read: the ceiling is kept ahead only while there are any. */
  lastSnapshotReadMs = Number.NEGATIVE_INFINITY;
  readonly watch = new LeaderWatch();

  /** In log order; `#head` is the first not yet applied, and nothing below it is held on to. */
  #proposals: (Proposal | undefined)[] = [];
  #head = 0;
  #changed: (() => void)[] = [];

  constructor(term: number, rangeId: number) {
    this.term = term;
    this.locks = new LockTable(term, rangeId);
  }

  /** What has waited here may go on: no hand-over, split or merge has been proposed since. */
  get isOpen(): boolean {
    return this.isServing && !this.isHandingOver && !this.isSplitting;
  }

  /** Is the row locked only because it is the turn of some programs? */
  isTurnAt(key: Key): boolean {
    const owner = this.locks.ownerOf(key);
    return owner !== undefined && this.turns.get(owner) === key;
  }

  addProposal(proposal: Proposal): void {
    const last = this.#proposals[this.#proposals.length - 1];
    assert(last === undefined || last.index < proposal.index, 'proposal order');
    this.#proposals.push(proposal);
    if (proposal.holder !== undefined) this.pending.add(proposal.holder);
  }

  /** The proposal at this index, if it was made in this term. */
  proposalAt(index: number): Proposal | undefined {
    const proposal = this.#proposals[this.#head];
    return proposal?.index === index ? proposal : undefined;
  }

  /** Whether such a command is in flight. */
  hasProposed(kind: Command['kind']): boolean {
    return this.#proposals.some((proposal) => proposal?.command.kind === kind);
  }

  /** The first proposal was applied: takes it off. */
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

  /** Resolves at the next change of `isServing`, `isSplitting` or the ceiling, or at the close. */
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
    const lost = this.#proposals.slice(this.#head);
    this.#proposals = [];
    this.#head = 0;
    this.pending.clear();
    this.locks.clear();
    this.guard.clear();
    this.noteChange();
    for (const proposal of lost) proposal?.done(false);
  }
}

/** Waits for a holder to let go. */
export function whenReleased(holder: Holder): Promise<void> {
  return new Promise((resolve) => holder.waiters.push(resolve));
}
