/**
 * The opening rounds of one transaction. Usually there is one, which takes the snapshot. A read joins a further round
 * if its range is not closed at the snapshot: the leader was not expected, its clock was behind, or the snapshot came
 * from a lock or has moved. That costs as much as a read at the leader, but closes the leader's other ranges too.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Cancellation } from '../../../base/cancellation.ts';
import type { RangeId } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import type { ClosedRange } from '../../protocol/bodies/opening-rounds.ts';
import type { LeaderForecast } from './leader-forecast.ts';
import type { OpeningRound } from './opening-round.ts';
import type { OpeningRounds } from './gateway-rounds.ts';
import type { TxnContext } from '../txn.ts';
import { threshold } from '../../../base/thresholds.ts';

type Txn = TxnContext<'self' | 'openingRounds'>;

/** The most further rounds for one snapshot. Other ranges are then read at their leaders. */
const FURTHER_ROUNDS_MAX = threshold('txn-rounds.FURTHER_ROUNDS_MAX', 8, 0);

export class TxnRounds {
  readonly forecast: LeaderForecast;
  readonly #all: OpeningRounds;
  readonly #txn: Txn;
  /** The rounds that were joined for the snapshot `#ts`, newest first. */
  #rounds: OpeningRound[] = [];
  #ts = TS_ZERO;
  /** The ranges for which a further round was joined. */
  #missed: RangeId[] = [];
  #isTraining = true;

  constructor(txn: Txn, firstRange: RangeId | undefined) {
    this.#txn = txn;
    this.#all = txn.services.openingRounds;
    this.forecast = this.#all.forecastFor(firstRange);
  }

  /** Takes the snapshot (TXN-31), and waits until the leader of `needed` has replied as well. */
  open(needed?: RangeId): Promise<Timestamp> {
    const opening = this.#open(needed);
    return this.#txn.cancellation.meter?.roundTrip(opening) ?? opening;
  }

  async #open(needed: RangeId | undefined): Promise<Timestamp> {
    const { cancellation } = this.#txn;
    const round = this.#all.join(this.forecast, cancellation.meter?.trace);
    this.#rounds = [round];
    const answered = needed === undefined ? undefined : round.awaitRange(needed);
    await round.gather();
    if (answered !== undefined) await untilCancelled(answered, cancellation);
    return (this.#ts = round.snapshot);
  }

  /** Records for later transactions that this one reads the range. */
  noteRead(range: RangeId): void {
    const leader = this.#all.closerOf(range);
    if (leader === undefined || !this.#isTraining) return;
    if (leader !== this.#txn.services.self) this.forecast.noteNeeded(leader);
    this.#all.noteRead(range);
  }

  /** Runs a read that later transactions will probably not need, so that it causes no opening rounds for them. */
  async withoutTraining<T>(read: () => MaybePromise<T>): Promise<T> {
    this.#isTraining = false;
    try {
      return await read();
    } finally {
      this.#isTraining = true;
    }
  }

  closedAt(range: RangeId, ts: Timestamp): ClosedRange | undefined {
    for (let i = 0; i < this.#rounds.length; i++) {
      const round = this.#rounds[i] as OpeningRound;
      const closed = round.closedAt(range, ts);
      if (closed !== undefined) return closed;
    }
    return undefined;
  }

  /** Returns whether the reply of the range's leader is on its way. */
  isClosing(range: RangeId, ts: Timestamp): boolean {
    if (ts <= this.#ts)
      for (const round of this.#rounds) if (round.isOutstanding(range)) return true;
    return false;
  }

  /**
   * Waits for a reply that may close the range at `ts`, which must not be above this node's clock. Returns undefined if
   * the read should go to the leader instead.
   */
  awaitClosing(range: RangeId, ts: Timestamp): Promise<void> | undefined {
    const { cancellation } = this.#txn;
    if (cancellation.isCancelled) return undefined;
    const answered = this.#replyFor(range, ts);
    const closing = answered && untilCancelled(answered, cancellation);
    return closing && (cancellation.meter?.roundTrip(closing) ?? closing);
  }

  #replyFor(range: RangeId, ts: Timestamp): Promise<void> | undefined {
    const isNewSnapshot = ts > this.#ts;
    if (isNewSnapshot) {
      this.#ts = ts;
      this.#rounds = [];
      this.#missed = [];
    }
    for (const round of this.#rounds) {
      const answered = round.awaitRange(range);
      if (answered !== undefined || round.wasRefused(range)) return answered;
    }
    if (this.#missed.includes(range) || this.#missed.length >= FURTHER_ROUNDS_MAX.value)
      return undefined;
    reached('opening round: a read needed a further round');
    this.#missed.push(range);
    const round = this.#all.join(
      isNewSnapshot ? this.forecast : undefined,
      this.#txn.cancellation.meter?.trace,
    );
    this.#rounds.unshift(round);
    return round.awaitRange(range);
  }
}

/** Resolves with `work`, or earlier if the call is cancelled. The request to the leader then reports that. */
function untilCancelled(work: Promise<void>, cancellation: Cancellation): Promise<void> {
  return new Promise((resolve, reject) => {
    if (cancellation.isCancelled) resolve();
    else cancellation.onCancel(resolve);
    work.then(() => {
      cancellation.offCancel(resolve);
      resolve();
    }, reject);
  });
}
