/**
 * The Raft election timer. It keeps two tick counts:
 *
 * - `#ticksSinceLeader` counts from when the node last heard from a leader, stepped down, or started. For one election
 *   timeout after that, the node does not vote or campaign. The leader's lease depends on the first part of that time,
 *   the *promise*.
 * - `#waitedTicks` restarts at the same events, and also when the node campaigns or grants a vote. It determines when
 *   to campaign next, and never exceeds `#ticksSinceLeader`.
 *
 * The first tick can come immediately after an event, so a full election timeout takes `electionTicks + 1` ticks.
 *
 * The rest of the timeout only spares a leader that is slow. A node that has lost its connection to the leader
 * therefore waits for no more than its promise. It never waits for less, because a firewall can reset the connections
 * of a leader that still serves reads (LEASE-8).
 *
 * One replica of a range can be the preferred leader. It uses the minimum timeout, and the other replicas wait longer
 * for their first election. When many ranges start together, this spreads their leaders over the nodes and avoids split
 * votes.
 */
import type { Random } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';

/**
 * Extra ticks that non-preferred replicas wait before the first election, because processes do not start at exactly the
 * same time.
 */
const HEAD_START_TICKS = 3;
/** After a split vote, each candidate waits for a random number of ticks up to this. */
const RETRY_TICKS_MAX = 3;
/** A lost connection hastens elections for this many timeouts. After that, the range probably lacks a majority. */
const HASTENED_TIMEOUTS = 3;

/** Returns the full ticks for which a follower that has heard from its leader never votes. */
export function promiseTicksOf(electionTicks: number): number {
  return Math.ceil((electionTicks * 7) / 10);
}

export interface ElectionStart {
  /** Whether this replica is the preferred leader. Undefined if the range has no preferred leader. */
  readonly isPreferred?: boolean;
  /**
   * Ticks since this process started. An earlier process cannot have supported a leader's lease more recently than
   * that.
   */
  readonly quietTicks?: number;
}

export class ElectionClock {
  readonly #electionTicks: number;
  readonly #random: Random;
  readonly #isPreferred: boolean;
  #isFirstElection = true;
  #ticksSinceLeader: number;
  #waitedTicks: number;
  #timeoutTicks: number;
  #lostLeader: NodeId | undefined;
  /** The value of `#ticksSinceLeader` at which to campaign before the timeout. */
  #earlyTicks = Infinity;

  constructor(electionTicks: number, random: Random, start: ElectionStart = {}) {
    const { isPreferred, quietTicks = 0 } = start;
    this.#electionTicks = electionTicks;
    this.#random = random;
    this.#isPreferred = isPreferred === true;
    this.#ticksSinceLeader = quietTicks;
    this.#waitedTicks = this.#isPreferred ? quietTicks : 0;
    this.#timeoutTicks = this.#randomTimeout() + (isPreferred === false ? HEAD_START_TICKS : 0);
  }

  /** True until this node has heard from a leader for the first time. */
  get isFirstElection(): boolean {
    return this.#isFirstElection;
  }

  /** The last leader, if this node has recently lost its connection to it and has heard from no leader since. */
  get lostLeader(): NodeId | undefined {
    const isRecent = this.#ticksSinceLeader <= HASTENED_TIMEOUTS * this.#electionTicks;
    return isRecent ? this.#lostLeader : undefined;
  }

  /** True while this node must not vote or campaign. */
  get isWithinLease(): boolean {
    const ticks = this.#lostLeader === undefined ? this.#electionTicks : this.#promiseTicks;
    return this.#ticksSinceLeader <= ticks;
  }

  get #promiseTicks(): number {
    return isBroken('LEASE-8') ? 0 : promiseTicksOf(this.#electionTicks);
  }

  /** Ticks since the election timeout expired. Negative if it has not expired yet. */
  get overdueTicks(): number {
    return Math.max(
      this.#waitedTicks - this.#timeoutTicks,
      this.#ticksSinceLeader - this.#earlyTicks,
    );
  }

  /** Advances the timer, and returns true if it is time to campaign. */
  tick(): boolean {
    this.#ticksSinceLeader++;
    this.#waitedTicks++;
    return this.overdueTicks >= 0;
  }

  onLeaderHeard(): void {
    this.#isFirstElection = false;
    this.#ticksSinceLeader = 0;
    this.#waitedTicks = 0;
    this.#lostLeader = undefined;
    this.#earlyTicks = Infinity;
  }

  onLeaderLost(leader: NodeId): void {
    this.#lostLeader = leader;
    this.#earlyTicks = this.#promiseTicks + 1;
  }

  /** Schedules another campaign after one that can no longer be won. */
  onSplitVote(): void {
    this.#earlyTicks = this.#ticksSinceLeader + this.#random.int(1, RETRY_TICKS_MAX);
  }

  /** Restarts the election timeout with a new random length. */
  restart(): void {
    this.#waitedTicks = 0;
    this.#earlyTicks = Infinity;
    this.#timeoutTicks = this.#randomTimeout();
  }

  #randomTimeout(): number {
    const spread = this.#isPreferred ? 0 : Math.ceil(this.#electionTicks / 2);
    return this.#electionTicks + 1 + this.#random.int(0, spread);
  }
}
