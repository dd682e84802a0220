/**
 * Finds the tables whose reservations do not prevent failures (TXN-22). If transactions read some hot rows and then
 * write others at random, their reservations keep forming cycles and are dropped. They then wait and still fail.
 *
 * A node counts how the writing transactions that read a contended table end, in windows. After several bad windows in
 * a row it starts a trial, in which all nodes suspend the table's reservations. A node alone would lose every conflict
 * to the others. A suspension is short, and the node renews it unless failures have become much more frequent. After
 * such a failed trial, the next one needs twice as many bad windows.
 */
const WINDOW_RUNS = 32;
/** A window is bad if at least this many of its transactions abort. */
const BAD_WINDOW_ABORTS = 5;
/** The failures of a cold start fall into one or two windows, and must not start a trial. */
const BAD_WINDOWS = 3;
/** Reservations are worth their waits if they divide the share of aborts by more than this. */
const BENEFIT_MIN = 3;
/** A trial ends after this many windows, because the workload may have changed. */
const TRIAL_WINDOWS_MAX = 1000;
/** Beyond this many tables, the oldest record is dropped. */
const TABLES_MAX = 1024;

interface Tally {
  runs: number;
  aborts: number;
}

interface TableRecord {
  window: Tally;
  /** The consecutive bad windows, or all windows of the current trial. */
  total: Tally;
  badWindowsNeeded: number;
  /** The share of aborts before this node's trial, or undefined if it runs none. */
  reservedShare: number | undefined;
}

export class ReservationBenefit {
  readonly #tables = new Map<number, TableRecord>();

  /** Counts a transaction, and returns true if the table's suspension should start or be renewed. */
  noteTransaction(table: number, isAborted: boolean, isSuspended: boolean): boolean {
    const record = this.#recordOf(table);
    // Either another node runs the trial, or this node's suspension has expired.
    if (isSuspended !== (record.reservedShare !== undefined)) return restart(record, undefined);
    const { window, total, reservedShare } = record;
    if (isAborted) window.aborts++;
    if (++window.runs < WINDOW_RUNS) return false;
    record.window = emptyTally();
    total.runs += window.runs;
    total.aborts += window.aborts;
    const share = total.aborts / total.runs;
    const windows = total.runs / WINDOW_RUNS;
    if (reservedShare === undefined) {
      if (window.aborts < BAD_WINDOW_ABORTS) return restart(record, undefined);
      return windows >= record.badWindowsNeeded && restart(record, share);
    }
    const hasFailed = share > BENEFIT_MIN * reservedShare;
    if (hasFailed) record.badWindowsNeeded *= 2;
    return hasFailed || windows >= TRIAL_WINDOWS_MAX ? restart(record, undefined) : true;
  }

  #recordOf(table: number): TableRecord {
    let record = this.#tables.get(table);
    if (record !== undefined) return record;
    const [oldest] = this.#tables.keys();
    if (oldest !== undefined && this.#tables.size >= TABLES_MAX) this.#tables.delete(oldest);
    record = {
      window: emptyTally(),
      total: emptyTally(),
      badWindowsNeeded: BAD_WINDOWS,
      reservedShare: undefined,
    };
    this.#tables.set(table, record);
    return record;
  }
}

/** Starts counting again, and returns whether that is for a trial. */
function restart(record: TableRecord, reservedShare: number | undefined): boolean {
  record.window = emptyTally();
  record.total = emptyTally();
  record.reservedShare = reservedShare;
  return reservedShare !== undefined;
}

function emptyTally(): Tally {
  return { runs: 0, aborts: 0 };
}
