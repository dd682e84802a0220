/**
 * Finds the tables whose reservations do not prevent aborts (TXN-22). If transactions read some hot rows and then write
 * others at random, their reservations keep forming cycles and are dropped. The transactions then wait and still abort.
 *
 * A node counts how the writing transactions that read a contended table end, in windows. After several bad windows in
 * a row it starts a trial, in which all nodes suspend the table's reservations. If only one node did, its transactions
 * would abort in every conflict with the others. A suspension is short. The node renews it until aborts become much
 * more frequent, or until the trial's time limit. After a failed trial, the next one needs twice as many bad windows.
 */

/** A window needs this many transactions and this much time. So one burst of aborts cannot fill several windows. */
const WINDOW_RUNS = 32;
const WINDOW_MS = 1000;
const BAD_WINDOW_SHARE = 0.15;
const BAD_WINDOWS_MIN = 3;
const BAD_WINDOWS_MAX = 96;
/** A trial fails if the aborts per commit rise by more than this factor. */
const BENEFIT_MIN = 4;
/** A trial ends after this time, because reservations may have become useful. */
const TRIAL_MS = 10 * 60_000;
/** Beyond this many tables, the oldest record is dropped. */
const TABLES_MAX = 1024;

interface Tally {
  commits: number;
  aborts: number;
}

interface Trial {
  readonly untilMs: number;
  /** The bad windows that led to the trial. */
  readonly reserved: Tally;
}

/** The counts of one table. */
class TableBenefit {
  #window = emptyTally();
  #windowStartMs = 0;
  /** The sum of the consecutive bad windows. In a trial, each window counts twice as much as the one before it. */
  #total = emptyTally();
  #badWindows = 0;
  #badWindowsNeeded = BAD_WINDOWS_MIN;
  #trial: Trial | undefined;

  note(isAborted: boolean, isSuspended: boolean, nowMs: number): boolean {
    // The suspension has expired, because too few transactions have ended to renew it.
    if (this.#trial !== undefined && !isSuspended) this.#failTrial();
    if (this.#trial === undefined && isSuspended) {
      this.#restart(undefined);
      return false;
    }
    const window = this.#window;
    if (runsOf(window) === 0) this.#windowStartMs = nowMs;
    window[isAborted ? 'aborts' : 'commits']++;
    if (runsOf(window) < WINDOW_RUNS || nowMs - this.#windowStartMs < WINDOW_MS) return false;
    this.#window = emptyTally();
    if (this.#trial === undefined) this.#judgeReservations(window, nowMs);
    else this.#judgeTrial(this.#trial, window, nowMs);
    return this.#trial !== undefined;
  }

  #judgeReservations(window: Tally, nowMs: number): void {
    this.#total = sumOf(this.#total, 1, window);
    if (window.aborts < BAD_WINDOW_SHARE * runsOf(window)) this.#restart(undefined);
    else if (++this.#badWindows >= this.#badWindowsNeeded) {
      this.#restart({ untilMs: nowMs + TRIAL_MS, reserved: this.#total });
    }
  }

  #judgeTrial({ reserved, untilMs }: Trial, window: Tally, nowMs: number): void {
    this.#total = sumOf(this.#total, 0.5, window);
    const { aborts, commits } = this.#total;
    if (aborts * reserved.commits > BENEFIT_MIN * reserved.aborts * commits) this.#failTrial();
    else if (nowMs >= untilMs) {
      this.#badWindowsNeeded = BAD_WINDOWS_MIN;
      this.#restart(undefined);
    }
  }

  #failTrial(): void {
    this.#badWindowsNeeded = Math.min(2 * this.#badWindowsNeeded, BAD_WINDOWS_MAX);
    this.#restart(undefined);
  }

  #restart(trial: Trial | undefined): void {
    this.#window = emptyTally();
    this.#total = emptyTally();
    this.#badWindows = 0;
    this.#trial = trial;
  }
}

export class ReservationBenefit {
  readonly #tables = new Map<number, TableBenefit>();

  /** Counts a transaction, and returns true if the table's suspension should start or be renewed. */
  noteTransaction(table: number, isAborted: boolean, isSuspended: boolean, nowMs: number): boolean {
    let benefit = this.#tables.get(table);
    if (benefit === undefined) {
      const [oldest] = this.#tables.keys();
      if (oldest !== undefined && this.#tables.size >= TABLES_MAX) this.#tables.delete(oldest);
      this.#tables.set(table, (benefit = new TableBenefit()));
    }
    return benefit.note(isAborted, isSuspended, nowMs);
  }
}

function emptyTally(): Tally {
  return { commits: 0, aborts: 0 };
}

function runsOf({ commits, aborts }: Tally): number {
  return commits + aborts;
}

function sumOf(earlier: Tally, weight: number, window: Tally): Tally {
  return {
    commits: weight * earlier.commits + window.commits,
    aborts: weight * earlier.aborts + window.aborts,
  };
}
