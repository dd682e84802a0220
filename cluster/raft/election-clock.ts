/**
 * The Raft election timer. It keeps two tick counts:
 *
 * - `#ticksSinceLeader` counts from when the node last heard from a leader, stepped down, or started. For one election
 *   timeout after that, the node must not vote or campaign. The leader's lease depends on this.
 * - `#waitedTicks` restarts at the same events, and also when the node campaigns or grants a vote. It determines when
 *   to campaign next, and never exceeds `#ticksSinceLeader`.
 *
 * The first tick can come immediately after an event, so a full election timeout takes `electionTicks + 1` ticks.
 *
 * One replica of a range can be the preferred leader. It uses the minimum timeout, and the other replicas wait longer
 * for their first election. When many ranges start together, this spreads their leaders over the nodes and avoids split
 * votes.
 */
import type { Random } from '../../base/env/env.ts';

/**
 * Extra ticks that non-preferred replicas wait before the first election, because processes do not start at exactly the
 * same time.
 */
const HEAD_START_TICKS = 3;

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

  /** True while a leader's lease may depend on this node not voting or campaigning. */
  get isWithinLease(): boolean {
    return this.#ticksSinceLeader <= this.#electionTicks;
  }

  /** Ticks since the election timeout expired. Negative if it has not expired yet. */
  get overdueTicks(): number {
    return this.#waitedTicks - this.#timeoutTicks;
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
  }

  /** Restarts the election timeout with a new random length. */
  restart(): void {
    this.#waitedTicks = 0;
    this.#timeoutTicks = this.#randomTimeout();
  }

  #randomTimeout(): number {
    const spread = this.#isPreferred ? 0 : Math.ceil(this.#electionTicks / 2);
    return this.#electionTicks + 1 + this.#random.int(0, spread);
  }
}
