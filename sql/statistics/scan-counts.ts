/**
 * Counts the scans of tables and indexes that run on this node. As in PostgreSQL, a sequential scan is counted under
 * the OID of its table, and any other under that of its index. The counts are kept in memory.
 */
import { isTemporaryId } from '../catalog/temporary/temporary-ids.ts';

/** At this many tables and indexes, which includes dropped ones, all counts start over. */
const COUNTED_MAX = 200_000;

export interface ScanCount {
  readonly oid: number;
  scans: number;
  /** The start of the last statement that scanned it, in Unix milliseconds. */
  lastMs: number;
}

export interface NodeScanCounts {
  /** When counting began, in Unix milliseconds. */
  readonly sinceMs: number;
  /** The OID, the number of scans and the time of the last scan, for each table and index in turn. */
  readonly counts: readonly number[];
}

export class TableScanCounts {
  readonly #clock: { wallMs(): number };
  readonly #counts = new Map<number, ScanCount>();
  #sinceMs: number;

  constructor(clock: { wallMs(): number }) {
    this.#clock = clock;
    this.#sinceMs = clock.wallMs();
  }

  add(oid: number, scans: number, lastMs = this.#clock.wallMs()): void {
    const known = this.#counts.get(oid);
    if (known !== undefined) {
      known.scans += scans;
      known.lastMs = Math.max(known.lastMs, lastMs);
      return;
    }
    // The ids of temporary objects are unique only within their session.
    if (isTemporaryId(oid)) return;
    if (this.#counts.size >= COUNTED_MAX) {
      this.#counts.clear();
      this.#sinceMs = lastMs;
    }
    this.#counts.set(oid, { oid, scans, lastMs });
  }

  all(): NodeScanCounts {
    const counts: number[] = [];
    for (const { oid, scans, lastMs } of this.#counts.values()) counts.push(oid, scans, lastMs);
    return { sinceMs: this.#sinceMs, counts };
  }
}
