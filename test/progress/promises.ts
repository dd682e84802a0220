/**
 * Judges a history by the five promises of progress. It uses only what clients can observe, and knows no mechanism.
 * Every exception here must be one that the manual states.
 */
import type { Application } from './application.ts';
import { TRIES_MAX } from './client.ts';
import type { Attempt, History, Interval, Request } from './history.ts';
import {
  NO_REPLY,
  RUNS_MAX,
  SLOW_MS,
  failureOf,
  isRerun,
  lengthOf,
  longestGapMs,
  overlaps,
} from './history.ts';

export type Promised =
  | 'a statement finishes'
  | 'only conflicts wait'
  | 'every wait ends'
  | 'every wait is visible'
  | 'a set mode holds'
  | 'the results are right';

export interface Violation {
  readonly promise: Promised;
  readonly problem: string;
  readonly attempt?: Attempt;
}

/** The default of `reservation_timeout`. */
const IDLE_MS = 1000;
const CYCLE_MS = 1000;
/** How long a commit in several ranges may wait for reservations. */
const PREPARED_MS = 400;
/** How long the rows of a cycle stay hot. */
const HOT_MS = 5000;
/** A remedy for a whole table may last this long after most of its transactions have conflicted. */
const REMEDY_SECONDS = 3;
/** For this long after a failure, blocks that begin alike count as its repetitions, except in a set mode. */
const ALIKE_MS = 1000;
/** The messages between a failure and the first statement of its repetition take less than this. */
const ROUND_TRIPS_MS = 10;
/** Schema changes and deadlocks of row locks can cause any number of runs. */
const UNCOUNTED_CAUSES = /^another transaction changed the schema|^40P01/;

export class Judge {
  readonly #history: History;
  readonly #mode: Application['mode'];
  readonly #failures = new Map<Attempt, number>();

  constructor(history: History, mode: Application['mode']) {
    this.#history = history;
    this.#mode = mode;
  }

  *violations(): Iterable<Violation> {
    for (const attempt of this.#history.attempts) {
      const found = [...this.#checkFailure(attempt), ...this.#checkRuns(attempt)];
      for (const request of attempt.requests.filter((each) => lengthOf(each) > ownMs(attempt))) {
        found.push(
          ...this.#checkCause(attempt, request),
          ...this.#checkCycles(attempt, request),
          ...checkVisibility(attempt, request, (pid) => this.#mayBlock(pid, attempt, request)),
        );
      }
      for (const violation of found) yield { ...violation, attempt };
    }
  }

  *#checkFailure(attempt: Attempt): Iterable<Violation> {
    const request = failureOf(attempt);
    if (request?.error === undefined) return;
    const { code, message } = request.error;
    const tries = [...attempt.earlier, attempt];
    if (code === NO_REPLY || code === '55P03')
      yield { promise: 'every wait ends', problem: 'only a timeout ended a wait' };
    else if (code !== '40001' && code !== '40P01')
      yield { promise: 'the results are right', problem: `unexpected error: ${message}` };
    else if (tries.length === TRIES_MAX)
      yield { promise: 'a statement finishes', problem: 'the retry loop gave up' };
    else if (this.#isExcused(attempt)) return;
    else if (this.#rivalsOf(attempt).length === 0)
      yield { promise: 'only conflicts wait', problem: `${code} without a conflict` };
    else if (code === '40P01') {
      if (!this.#mayDeadlock(attempt))
        yield {
          promise: 'every wait ends',
          problem: '40P01 although all locks are taken in order',
        };
    } else if (request === firstStatementOf(attempt))
      yield { promise: 'a statement finishes', problem: 'a first statement got 40001' };
    else if (this.#countConflicts(tries) === RUNS_MAX)
      yield { promise: 'a statement finishes', problem: `a block got 40001 in ${RUNS_MAX} tries` };
  }

  /** A displaced try begins the count again. */
  #countConflicts(tries: readonly Attempt[]): number {
    const first = tries.findLastIndex((each, i) => i === 0 || this.#wasDisplaced(each));
    return tries
      .slice(first)
      .filter((each) => failureOf(each)?.error?.code === '40001' && !this.#isExcused(each)).length;
  }

  *#checkRuns(attempt: Attempt): Iterable<Violation> {
    const untilMs = (firstStatementOf(attempt)?.endMs ?? 0) - attempt.startMs;
    const reruns =
      attempt.trace?.filter(
        (event) =>
          isRerun(event) && event.startMs < untilMs && !UNCOUNTED_CAUSES.test(event.detail),
      ) ?? [];
    if (reruns.length >= RUNS_MAX && !this.#isExcused(attempt))
      yield {
        promise: 'a statement finishes',
        problem: `a statement ran ${reruns.length + 1} times`,
      };
  }

  /** At every moment of a wait, a transaction that justifies it must be open. */
  *#checkCause(attempt: Attempt, request: Request): Iterable<Violation> {
    const rivals = this.#rivalsOf(attempt);
    const waitsBeyond = (causes: readonly Interval[]): boolean =>
      longestGapMs(request, [...causes, ...this.#history.rangeChanges]) > ownMs(attempt);
    const waited = `waited for ${Math.round(lengthOf(request))} ms`;
    const causes = [
      ...rivals,
      ...this.#inHotQueueWith(attempt),
      ...this.#commitsScannedBy(attempt, request),
    ];
    if (waitsBeyond(causes) && !(usesAccounts(attempt) && this.#mayCoverTable(request)))
      yield { promise: 'only conflicts wait', problem: `a request ${waited} without a conflict` };
    if (this.#mode !== 'optimistic' && this.#mode !== 'locking') return;
    // A repeated block protects its reads in every mode, and a read after a write can wait for that write's lock.
    const soFar = attempt.requests.slice(0, attempt.requests.indexOf(request) + 1);
    if (this.#failuresBefore(attempt) > 0 || !soFar.every(isPlainRead)) return;
    if (waitsBeyond(rivals.filter(({ transaction }) => transaction.locksTable === true)))
      yield { promise: 'a set mode holds', problem: `a plain read ${waited}` };
  }

  /** The blocks on a table's hot rows share a queue. A row can be hot if a block on it has recently failed. */
  #inHotQueueWith(attempt: Attempt): Attempt[] {
    if (this.#mode !== 'auto' || !attempt.transaction.isBlock) return [];
    const blocks = this.#history.attempts.filter(
      (each) => each !== attempt && each.transaction.isBlock,
    );
    const recent = { startMs: attempt.startMs - HOT_MS, endMs: attempt.endMs };
    const hot = new Set(
      blocks
        .filter((each) => failureOf(each) !== undefined && overlaps(each, recent))
        .flatMap(({ transaction }) => transaction.uses.filter((used) => used.includes(':'))),
    );
    const hotTablesOf = ({ transaction }: Attempt): string[] =>
      transaction.uses.filter((used) => hot.has(used)).map(tableOf);
    const own = hotTablesOf(attempt);
    return blocks.filter((each) => hotTablesOf(each).some((table) => own.includes(table)));
  }

  /** A scan waits for the outcome of a commit in its span, whichever columns it uses. */
  #commitsScannedBy(attempt: Attempt, request: Request): Interval[] {
    if (attempt.transaction.scans !== 'account') return [];
    return this.#history.attempts
      .filter((each) => each !== attempt && usesAccounts(each))
      .flatMap(({ requests }) => requests.filter(({ text }) => text === 'COMMIT'))
      .map(({ startMs, endMs }) => ({
        startMs,
        endMs: Math.min(endMs, Math.max(startMs, request.startMs) + PREPARED_MS),
      }));
  }

  *#checkCycles({ pid }: Attempt, request: Request): Iterable<Violation> {
    for (const { atMs: fromMs } of request.sightings) {
      const toMs = request.sightings.find(({ atMs }) => atMs > fromMs + CYCLE_MS)?.atMs;
      if (toMs === undefined) return;
      const reached = new Set(this.#steadyBlockers(pid, fromMs, toMs));
      for (const other of reached)
        for (const next of this.#steadyBlockers(other, fromMs, toMs)) reached.add(next);
      if (!reached.has(pid)) continue;
      yield {
        promise: 'every wait ends',
        problem: 'a cycle of waits lasted for more than a second',
      };
      return;
    }
  }

  /** Returns the sessions that blocked one request of a session during the whole time. */
  #steadyBlockers(pid: number, fromMs: number, toMs: number): number[] {
    const request = this.#history.attempts
      .flatMap((attempt) => (attempt.pid === pid ? attempt.requests : []))
      .find(({ startMs, endMs }) => startMs < fromMs && endMs > toMs);
    const seen = request?.sightings.filter(({ atMs }) => atMs >= fromMs && atMs <= toMs) ?? [];
    return (
      seen[0]?.blockers.filter((other) => seen.every(({ blockers }) => blockers.includes(other))) ??
      []
    );
  }

  /** Returns the concurrent attempts for which this one may wait. */
  #rivalsOf(attempt: Attempt): Attempt[] {
    return this.#history.attempts.filter(
      (other) =>
        other.pid !== attempt.pid &&
        overlaps(other, attempt) &&
        (this.#mode === 'serial' || mayWaitFor(attempt, other, this.#runsOf)),
    );
  }

  readonly #runsOf = (attempt: Attempt): number =>
    1 + this.#failuresBefore(attempt) + attempt.reruns;

  /** A server cannot tell a repetition from the connection's next block, or from one that begins alike. */
  #failuresBefore(attempt: Attempt): number {
    let count = this.#failures.get(attempt);
    if (count !== undefined) return count;
    const blocks = this.#history.attempts.filter(
      (each) =>
        attempt.transaction.isBlock && each.transaction.isBlock && each.startMs < attempt.startMs,
    );
    const alike = blocks.filter((each) => openingOf(each) === openingOf(attempt));
    const recent = alike.filter(({ endMs }) => {
      if (endMs > attempt.startMs + SLOW_MS) return false;
      // Until a repetition has committed, another block can be the first to send the statement that conflicted.
      const isNext = !alike.some(
        (each) =>
          each.startMs >= endMs && each.endMs < attempt.startMs && failureOf(each) === undefined,
      );
      return isNext || (this.#mode === 'auto' && attempt.startMs - endMs < ALIKE_MS);
    });
    count = attempt.earlier.length;
    for (const each of [...recent, blocks.findLast(({ pid }) => pid === attempt.pid)])
      if (each !== undefined && failureOf(each) !== undefined)
        count = Math.max(count, 1 + this.#failuresBefore(each));
    this.#failures.set(attempt, count);
    return count;
  }

  /** In a set mode, a new block that begins alike can take the place of a repetition on another connection. */
  #wasDisplaced(attempt: Attempt): boolean {
    const failed = attempt.earlier.at(-1);
    if (this.#mode === 'auto' || failed === undefined || failed.pid === attempt.pid) return false;
    return this.#history.attempts.some(
      (each) =>
        each !== attempt &&
        each.transaction.isBlock &&
        Math.abs(each.startMs - attempt.startMs) < ROUND_TRIPS_MS &&
        openingOf(each) === openingOf(attempt),
    );
  }

  #mayDeadlock(attempt: Attempt): boolean {
    return this.#history.attempts.some((each) => {
      const { isUnordered = false, locksTable = false } = each.transaction;
      return (isUnordered || locksTable) && overlaps(each, attempt);
    });
  }

  #mayBlock(pid: number, waiter: Attempt, request: Request): boolean {
    const { attempts, rangeChanges } = this.#history;
    const own = attempts.filter((each) => each.pid === pid && each !== waiter);
    return [...own, ...rangeChanges].some((each) => overlaps(each, request));
  }

  /** A leader change can abort a transaction, and so can a client that idles beyond its timeout. */
  #isExcused(attempt: Attempt): boolean {
    if (failureOf(attempt)?.error?.message.endsWith('a leader change or timeout') === true)
      return this.#history.rangeChanges.some((change) => overlaps(change, attempt));
    return [attempt, ...this.#rivalsOf(attempt)].some(
      (each) => longestGapMs(each, each.requests) >= IDLE_MS,
    );
  }

  /** Returns whether most transactions on the accounts had a conflict, in one of the seconds before a request. */
  #mayCoverTable({ startMs }: Request): boolean {
    if (this.#mode !== 'auto') return false;
    return Array.from({ length: REMEDY_SECONDS }, (_, i) => startMs - 1000 * i).some((endMs) => {
      const all = this.#history.attempts.filter(
        (each) => overlaps(each, { startMs: endMs - 1000, endMs }) && usesAccounts(each),
      );
      return all.filter((each) => this.#rivalsOf(each).length > 0).length > all.length / 2;
    });
  }
}

function* checkVisibility(
  attempt: Attempt,
  request: Request,
  mayBlock: (pid: number) => boolean,
): Iterable<Violation> {
  const promise = 'every wait is visible';
  // One sighting can fall between two waits of a request, so only a series of them counts.
  let unseenFromMs = Infinity;
  for (const { atMs, wait, blockers } of request.sightings) {
    unseenFromMs =
      wait === undefined || (!blockers.some(mayBlock) && wait !== 'leader')
        ? Math.min(unseenFromMs, atMs)
        : Infinity;
    if (atMs - unseenFromMs <= ownMs(attempt)) continue;
    yield {
      promise,
      problem:
        wait === undefined
          ? 'pg_stat_activity shows no wait'
          : 'pg_blocking_pids() names no open transaction',
    };
    break;
  }
  const traced = attempt.trace
    ?.filter(({ name }) => name.endsWith(' wait'))
    .map(({ startMs, durationMs }) => ({
      startMs: attempt.startMs + startMs,
      endMs: attempt.startMs + startMs + durationMs,
    }));
  if (traced !== undefined && longestGapMs(request, traced) > ownMs(attempt) + SLOW_MS)
    yield { promise, problem: 'the trace omits a wait' };
}

/** The longest time that a request can take without waiting. */
function ownMs({ transaction }: Attempt): number {
  return SLOW_MS + RUNS_MAX * (transaction.workMs ?? 0);
}

function firstStatementOf({ transaction, requests }: Attempt): Request | undefined {
  return requests[transaction.isBlock ? 1 : 0];
}

function isPlainRead({ text }: Request): boolean {
  return text === 'BEGIN' || (/^SELECT .* FROM /.test(text) && !text.includes(' FOR '));
}

function mayWaitFor(
  waiter: Attempt,
  holder: Attempt,
  runsOf: (attempt: Attempt) => number,
): boolean {
  const both = [waiter, holder];
  // As in PostgreSQL, a table lock and any reader of its table may wait for each other.
  const hasTableLock = both.some(({ transaction }) => transaction.locksTable === true);
  const areThirdRuns = both.every((each) => runsOf(each) >= RUNS_MAX);
  const usedBy = (attempt: Attempt): readonly string[] => {
    const { uses, scans } = attempt.transaction;
    const all =
      scans !== undefined && (hasTableLock || reservesSpans(attempt, runsOf(attempt)))
        ? [...uses, scans]
        : uses;
    // The third runs of a table take turns.
    return areThirdRuns ? all.map(tableOf) : all;
  };
  return usedBy(waiter).some((a) => usedBy(holder).some((b) => isShared(a, b)));
}

/** A copy or a large rerun reserves all rows that it scans, and so does any run after the third. */
function reservesSpans(attempt: Attempt, runs: number): boolean {
  const { reservesFromRun, isLarge = false } = attempt.transaction;
  return runs >= (reservesFromRun ?? (isLarge ? 2 : RUNS_MAX + 1));
}

function usesAccounts({ transaction: { uses, scans } }: Attempt): boolean {
  return scans === 'account' || uses.some((used) => isShared(used, 'account'));
}

/** Returns the first statement that can read or lock. */
function openingOf({ requests }: Attempt): string | undefined {
  return requests.find(({ text }) => !/^(BEGIN|SAVEPOINT)/.test(text))?.text;
}

function tableOf(resource: string): string {
  return resource.replace(/:.*/, '');
}

function isShared(a: string, b: string): boolean {
  return a === b || a.startsWith(`${b}:`) || b.startsWith(`${a}:`);
}
