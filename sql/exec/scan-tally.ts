/**
 * Counts the table rows that a statement reads, for the statement statistics. Once a statement has read many rows, the
 * counts are also kept for each scan, so that an index can be suggested for a scan that discards most of its rows.
 */
import type { SuggestedIndex } from '../catalog/tables/suggested-index.ts';
import { threshold } from '../../base/thresholds.ts';

export const ROW_WRITES = ['insert', 'update', 'delete'] as const;
export type RowWrite = (typeof ROW_WRITES)[number];
/** A row is read by a sequential scan, or fetched through an index. */
export type RowRead = 'scan' | 'fetch';

/** What one execution of a statement has measured at one scan. */
export interface ScanCounts {
  /** Number of times that the scan was started. */
  runs: number;
  read: number;
  /** Rows that passed the scan's conditions. */
  passed: number;
  /** Keys for which a join or a correlated subquery searched the scanned rows, plus the rows that it found. */
  joined: number;
  /** Number of runs with a join's runtime filter, which makes `passed` too low. */
  sieved: number;
}

export interface IndexAdvice {
  readonly indexes: readonly SuggestedIndex[];
  /** Estimated number of rows that the scan would have read with these indexes. */
  readonly rowsNeeded: number;
}

/** A place in a plan, or a foreign key, that reads a table. */
export interface ScanSite {
  /** Returns the indexes with which the scan would have read far fewer rows, if there are any. */
  advise(counts: ScanCounts): IndexAdvice | undefined;
}

/** A scan that reads fewer rows than this in one run is fast enough without an index. */
export const SCAN_ROWS_MIN = 1000;
/** An index is suggested only if it avoids reading at least this fraction of the rows. */
export const SAVED_SHARE_MIN = 0.8;
/** Counting by scan starts after this many rows, so that short statements allocate nothing. */
const UNASSIGNED_ROWS = threshold('scan-tally.UNASSIGNED_ROWS', 100, 1);

export class ScanTally {
  rows = 0;
  sites: Map<ScanSite, ScanCounts> | undefined;

  reset(): void {
    this.rows = 0;
    this.sites = undefined;
  }

  /** Counts a batch of rows. `runs` is 1 for the first batch of a run, and otherwise 0. */
  add(site: ScanSite, runs: number, read: number, passed: number): void {
    this.rows += read;
    if (this.rows < UNASSIGNED_ROWS.value) return;
    const counts = this.of(site);
    counts.runs += runs;
    counts.read += read;
    counts.passed += passed;
  }

  of(site: ScanSite): ScanCounts {
    this.sites ??= new Map();
    let counts = this.sites.get(site);
    if (counts === undefined) {
      counts = { runs: 0, read: 0, passed: 0, joined: 0, sieved: 0 };
      this.sites.set(site, counts);
    }
    return counts;
  }
}
