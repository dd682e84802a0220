/**
 * A gateway's opening rounds (opening-round.ts). All transactions that begin in one event-loop iteration share a round.
 * A transaction never joins a round that has been sent, because that gather could miss a commit (TXN-1). It does not
 * wait for earlier rounds either.
 */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import { EarlyRequests } from './early-requests.ts';
import type { LeaderForecast } from './leader-forecast.ts';
import { LeaderForecasts } from './leader-forecast.ts';
import type { RoundPorts } from './opening-round.ts';
import { OpeningRound } from './opening-round.ts';
import { ReplyTimes } from './reply-times.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import type { Trace } from '../../../base/trace.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * The most ranges that a round closes in advance. A node with more replicas than this names those that it has read most
 * recently.
 */
const LIKELY_RANGES_MAX = threshold('gateway-rounds.LIKELY_RANGES_MAX', 64, 1);
/** A range that its leader has refused to close is read at the leader for this long. A round would only add a delay. */
const REFUSED_MS = 1000;
const REFUSED_RANGES_MAX = threshold('gateway-rounds.REFUSED_RANGES_MAX', 1024, 1);
/** How long a cluster with one range uses rounds after a read has left that range open. */
const LEFT_OPEN_MS = 2000;

export class OpeningRounds {
  readonly forecasts = new LeaderForecasts();
  readonly times = new ReplyTimes();
  readonly early = new EarlyRequests();
  readonly #ports: RoundPorts;
  /** The most recently read ranges. Only a node with many replicas keeps this. */
  readonly #recent = new LruCache<RangeId, RangeId>(LIKELY_RANGES_MAX.value);
  /** The monotonic time of each range's last refusal. */
  readonly #refusedMs = new Map<RangeId, number>();
  #next: OpeningRound | undefined;
  #leftOpenMs = Number.NEGATIVE_INFINITY;

  constructor(ports: RoundPorts) {
    this.#ports = ports;
  }

  get isEnabled(): boolean {
    return this.#ports.shortcuts['opening-round'];
  }

  /** Returns the leader of the range, or undefined if a round cannot make the local replica serve its reads. */
  closerOf(range: RangeId): NodeId | undefined {
    const { closer, env } = this.#ports;
    const refusedMs = this.#refusedMs.get(range);
    if (refusedMs !== undefined && env.clock.monotonicMs() < refusedMs + REFUSED_MS)
      return undefined;
    return closer.closerOf(range);
  }

  /** Records that a leader has answered a snapshot read without closing its range, as it does under write load. */
  noteLeftOpen(): void {
    this.#leftOpenMs = this.#ports.env.clock.monotonicMs();
  }

  get areRangesLeftOpen(): boolean {
    return this.isEnabled && this.#ports.env.clock.monotonicMs() < this.#leftOpenMs + LEFT_OPEN_MS;
  }

  hasReplica(range: RangeId): boolean {
    return this.#ports.closer.closerOf(range) !== undefined;
  }

  /** Counts a new transaction that reads `firstRange` first, and returns the leaders that it may need. */
  forecastFor(firstRange: RangeId | undefined): LeaderForecast {
    return this.forecasts.begin(firstRange, this.#mayGuess);
  }

  expectsRemoteReads(firstRange: RangeId | undefined): boolean {
    return this.forecasts.expectsRemoteReads(firstRange, this.#mayGuess);
  }

  /** Asking every leader on a guess saves a round trip at best, which a busy gateway would pay for in messages. */
  get #mayGuess(): boolean {
    return !this.#hasManyRanges && !this.#ports.clock.isBusy;
  }

  /** Returns the next round. It will also ask the leaders that `forecast` expects. */
  join(forecast: LeaderForecast | undefined, trace?: Trace): OpeningRound {
    this.#next ??= new OpeningRound(this.#ports, this);
    if (forecast !== undefined) this.#next.expect(forecast);
    if (trace !== undefined) this.#next.reportTo(trace);
    return this.#next;
  }

  /** Lets no more transactions join the next round. Returns the ranges that are worth closing. */
  seal(): Iterable<RangeId> {
    this.#next = undefined;
    const { localRanges } = this.#ports.closer;
    return this.#hasManyRanges ? this.#recent.values() : localRanges.map(({ rangeId }) => rangeId);
  }

  /** Records that a leader has replied without closing a range that a transaction was about to read. */
  noteRefused(range: RangeId): void {
    if (this.#refusedMs.size >= REFUSED_RANGES_MAX.value) this.#refusedMs.clear();
    this.#refusedMs.set(range, this.#ports.env.clock.monotonicMs());
  }

  noteRead(range: RangeId): void {
    if (this.#hasManyRanges) this.#recent.set(range, range);
  }

  get #hasManyRanges(): boolean {
    return this.#ports.closer.localRanges.length > LIKELY_RANGES_MAX.value;
  }
}
