/**
 * The opening rounds of one transaction. Usually there is one, which takes the snapshot. A read joins a further round
 * if its range is not closed at the snapshot: the leader was not expected, its clock was behind, or the snapshot came
 * from a lock or has moved. That costs as much as a read at the leader, but closes the leader's other ranges too.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { NodeId, RangeId } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import type { ClosedRange } from '../../protocol/bodies/opening-rounds.ts';
import type { LeaderForecast } from './leader-forecast.ts';
import type { OpeningRound } from './opening-round.ts';
import type { OpeningRounds } from './gateway-rounds.ts';

/** The most further rounds for one snapshot. Other ranges are then read at their leaders. */
const FURTHER_ROUNDS_MAX = 8;

export class TxnRounds {
  readonly forecast: LeaderForecast;
  readonly #all: OpeningRounds;
  readonly #self: NodeId;
  /** The rounds that were joined for the snapshot `#ts`, newest first. */
  #rounds: OpeningRound[] = [];
  #ts = TS_ZERO;
  /** The ranges for which a further round was joined. */
  #missed: RangeId[] = [];

  constructor(all: OpeningRounds, self: NodeId, firstRange: RangeId | undefined) {
    this.#all = all;
    this.#self = self;
    this.forecast = all.forecastFor(firstRange);
  }

  /** Takes the snapshot (TXN-31), and waits until the leader of `needed` has replied as well. */
  async open(
    needed: RangeId | undefined,
    cancellation: Cancellation | undefined,
  ): Promise<Timestamp> {
    const round = this.#all.join(this.forecast);
    this.#rounds = [round];
    const answered = needed === undefined ? undefined : round.awaitRange(needed);
    await round.gather();
    if (answered !== undefined) await untilCancelled(answered, cancellation);
    return (this.#ts = round.snapshot);
  }

  /** Records for later transactions that this one reads the range. */
  noteRead(range: RangeId): void {
    const leader = this.#all.closerOf(range);
    if (leader === undefined) return;
    if (leader !== this.#self) this.forecast.noteNeeded(leader);
    this.#all.noteRead(range);
  }

  closedAt(range: RangeId, ts: Timestamp): ClosedRange | undefined {
    for (const round of this.#rounds) {
      const closed = round.closedAt(range, ts);
      if (closed !== undefined) return closed;
    }
    return undefined;
  }

  /** Returns whether the reply of the range's leader is on its way. */
  isClosing(range: RangeId, ts: Timestamp): boolean {
    return ts <= this.#ts && this.#rounds.some((round) => round.isOutstanding(range));
  }

  /**
   * Waits for a reply that may close the range at `ts`, which must not be above this node's clock. Returns undefined if
   * the read should go to the leader instead.
   */
  awaitClosing(
    range: RangeId,
    ts: Timestamp,
    mayJoin: boolean,
    cancellation: Cancellation | undefined,
  ): Promise<void> | undefined {
    const leader = this.#all.closerOf(range);
    if (leader === undefined || leader === this.#self || cancellation?.isCancelled === true)
      return undefined;
    const isNewSnapshot = ts > this.#ts;
    if (isNewSnapshot) {
      this.#ts = ts;
      this.#rounds = [];
      this.#missed = [];
    }
    for (const round of this.#rounds) {
      const answered = round.awaitRange(range);
      if (answered !== undefined) return untilCancelled(answered, cancellation);
      if (round.wasRefused(range)) return undefined;
    }
    if (!mayJoin || this.#missed.includes(range) || this.#missed.length >= FURTHER_ROUNDS_MAX)
      return undefined;
    reached('opening round: a read needed a further round');
    this.#missed.push(range);
    const round = this.#all.join(isNewSnapshot ? this.forecast : undefined);
    this.#rounds.unshift(round);
    const answered = round.awaitRange(range);
    return answered && untilCancelled(answered, cancellation);
  }
}

/** Resolves with `work`, or earlier if the call is cancelled. The request to the leader then reports that. */
function untilCancelled(
  work: Promise<void>,
  cancellation: Cancellation | undefined,
): Promise<void> {
  if (cancellation === undefined) return work;
  return new Promise((resolve, reject) => {
    if (cancellation.isCancelled) resolve();
    else cancellation.onCancel(resolve);
    work.then(() => {
      cancellation.offCancel(resolve);
      resolve();
    }, reject);
  });
}
