/**
 * Predicts which leaders a transaction will read from, by the range that it reads first. An opening round asks only
 * these. For example, a transaction that stays within one tenant's range sends nothing to the leaders of other tenants.
 * A wrong prediction costs one more round, or two messages that were not needed.
 *
 * A second forecast says whether a transaction reads more rows after its first lock request, by that request's table. If
 * not, an opening round beside the request gains nothing, and makes both the leader and the gateway read the rows.
 */
import type { NodeId } from '../../../base/ids.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A leader or a further read is expected until this many transactions in a row have not needed it. */
const UNNEEDED_MAX = threshold('leader-forecast.UNNEEDED_MAX', 16, 1);
/** The most first ranges, and the most tables, that are tracked. */
const FORECASTS_MAX = threshold('leader-forecast.FORECASTS_MAX', 4096, 1);

/** The history of the transactions that began with one range. They are numbered from 1. */
export class LeaderForecast {
  #count = 0;
  readonly #lastNeeded = new Map<NodeId, number>();
  #lastNeededAny = -UNNEEDED_MAX.value;
  /** Stands in for a leader that has never been needed. */
  #never = 0;

  noteTransaction(mayGuess: boolean): void {
    this.#count++;
    if (!mayGuess) this.#never = -UNNEEDED_MAX.value;
  }

  noteNeeded(leader: NodeId): void {
    this.#lastNeeded.set(leader, this.#count);
    this.#lastNeededAny = this.#count;
  }

  isLikely(leader: NodeId): boolean {
    return this.#count - (this.#lastNeeded.get(leader) ?? this.#never) <= UNNEEDED_MAX.value;
  }

  /** Returns what `isAnyLikely` will be after `noteTransaction`. */
  isAnyLikelyNext(mayGuess: boolean): boolean {
    const never = mayGuess ? this.#never : -UNNEEDED_MAX.value;
    return this.#count + 1 - Math.max(this.#lastNeededAny, never) <= UNNEEDED_MAX.value;
  }

  get isAnyLikely(): boolean {
    return this.#count - Math.max(this.#lastNeededAny, this.#never) <= UNNEEDED_MAX.value;
  }
}

export class LeaderForecasts {
  readonly #byFirstRange = new LruCache<number | undefined, LeaderForecast>(FORECASTS_MAX.value);
  readonly #byLockedTable = new LruCache<number, { unneeded: number }>(FORECASTS_MAX.value);

  /**
   * Counts a new transaction, and returns its forecast. `firstRange` is undefined if it takes its snapshot without a
   * read. A new forecast expects every leader to be needed, as long as it `mayGuess`.
   */
  begin(firstRange: number | undefined, mayGuess: boolean): LeaderForecast {
    let forecast = this.#byFirstRange.get(firstRange);
    if (forecast === undefined)
      this.#byFirstRange.set(firstRange, (forecast = new LeaderForecast()));
    forecast.noteTransaction(mayGuess);
    return forecast;
  }

  /** Returns whether the forecast of `begin` would expect any leader, and counts nothing. */
  expectsRemoteReads(firstRange: number | undefined, mayGuess: boolean): boolean {
    return this.#byFirstRange.get(firstRange)?.isAnyLikelyNext(mayGuess) ?? mayGuess;
  }

  expectsReadsAfterLock(tableId: number): boolean {
    return (this.#byLockedTable.get(tableId)?.unneeded ?? 0) < UNNEEDED_MAX.value;
  }

  noteFirstLock(tableId: number, hasFurtherReads: boolean): void {
    let record = this.#byLockedTable.get(tableId);
    if (record === undefined) this.#byLockedTable.set(tableId, (record = { unneeded: 0 }));
    record.unneeded = hasFurtherReads ? 0 : record.unneeded + 1;
  }
}
