/**
 * Predicts whether a transaction will read or lock more rows after its first lock request, by that request's table. If
 * not, an opening round beside the request gains nothing, and makes both the leader and the gateway read the rows. A
 * wrong prediction costs round trips, and never changes a result.
 */
import { LruCache } from '../../../base/lru-cache.ts';

/** Further reads are expected until this many transactions in a row have made none. */
const UNNEEDED_MAX = 16;
const TABLES_MAX = 4096;

export class FirstLockForecast {
  readonly #tables = new LruCache<number, { unneeded: number }>(TABLES_MAX);

  expectsFurtherReads(tableId: number): boolean {
    return (this.#tables.get(tableId)?.unneeded ?? 0) < UNNEEDED_MAX;
  }

  noteTransaction(tableId: number, hasFurtherReads: boolean): void {
    let record = this.#tables.get(tableId);
    if (record === undefined) this.#tables.set(tableId, (record = { unneeded: 0 }));
    record.unneeded = hasFurtherReads ? 0 : record.unneeded + 1;
  }
}
