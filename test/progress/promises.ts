/**
 * Judges a history by the six promises of progress. It uses only what clients can observe, and knows no mechanism.
 * Every exception here must be one that the manual states.
 */
import type { Application } from './application.ts';
import { TRIES_MAX } from './client.ts';
import type { Attempt, History, Interval, Request, Transaction } from './history.ts';
import { NO_REPLY, SLOW_MS, failureOf, lengthOf, longestGapMs, overlaps } from './history.ts';
import { turnSharersOf } from './hot-spans.ts';

export type Promised =
  | 'a statement finishes'
  | 'a COMMIT succeeds'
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
/** A statement with slow work may run this often without counting as waiting. */
const USUAL_RUNS = 3;
/** From this run on, a transaction reserves all rows that it scans. */
const WIDE_RUN = 4;
/** Transactions that begin within this time may get their ages in either order. */
const SAME_AGE_MS = 10;

export class Judge {
  readonly #history: History;
  readonly #mode: Application['mode'];
  readonly #bulk: Application['bulk'];
  #secondIndexMs: number | undefined;

  constructor(history: History, { mode, bulk }: Application) {
    this.#bulk = bulk;
    this.#history = history;
    this.#mode = mode;
  }

  *violations(): Iterable<Violation> {
    for (const attempt of this.#history.attempts) {
      const found = [...this.#checkFailure(attempt)];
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
    const isInSession = ({ pid }: Attempt): boolean => pid === attempt.pid;
    if (code === NO_REPLY || code === '55P03')
      yield { promise: 'every wait ends', problem: 'only a timeout ended a wait' };
    else if (code !== '40001' && code !== '40P01')
      yield { promise: 'the results are right', problem: `unexpected error: ${message}` };
    else if (request.text === 'COMMIT' && !this.#isFault(attempt))
      yield { promise: 'a COMMIT succeeds', problem: `COMMIT got ${code}` };
    else if (attempt.earlier.length + 1 === TRIES_MAX && attempt.earlier.every(isInSession))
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
    else if (this.#sessionTries(attempt).length > 1 && !this.#mayFailAgain(attempt))
      yield {
        promise: 'a statement finishes',
        problem: 'a repeated block got 40001, although no older transaction used its rows',
      };
  }

  /** Only an older transaction or a schema change can abort a block that its session repeats. */
  #mayFailAgain(attempt: Attempt): boolean {
    const ageOf = (each: Attempt): number => (this.#sessionTries(each)[0] ?? each).startMs;
    return this.#rivalsOf(attempt).some(
      (each) =>
        each.transaction.locksTable === true ||
        (each.transaction.changesView === true && attempt.transaction.locksTable === true) ||
        ageOf(each) < ageOf(attempt) + SAME_AGE_MS,
    );
  }

  /** Returns the attempt after the failed blocks that precede it in its session. The server counts them as its tries. */
  #sessionTries(attempt: Attempt): Attempt[] {
    const before = this.#history.attempts.findLast(
      ({ pid, startMs, transaction }) =>
        pid === attempt.pid && startMs < attempt.startMs && transaction.isBlock,
    );
    const isRepeated = before !== undefined && failureOf(before) !== undefined;
    return isRepeated ? [...this.#sessionTries(before), attempt] : [attempt];
  }

  /** At every moment of a wait, a transaction that justifies it must be open. */
  *#checkCause(attempt: Attempt, request: Request): Iterable<Violation> {
    const rivals = this.#rivalsOf(attempt);
    const waitsBeyond = (causes: readonly Interval[]): boolean =>
      longestGapMs(request, [...causes, ...this.#rangeChangesFor(request)]) > ownMs(attempt);
    const waited = `waited for ${Math.round(lengthOf(request))} ms`;
    if (waitsBeyond([...rivals, ...this.#takingTurnsWith(attempt)]))
      yield { promise: 'only conflicts wait', problem: `a request ${waited} without a conflict` };
    if (this.#mode !== 'optimistic' && this.#mode !== 'locking') return;
    // A repeated block protects its reads in every mode, and a read after a write can wait for that write's lock.
    const soFar = attempt.requests.slice(0, attempt.requests.indexOf(request) + 1);
    if (this.#sessionTries(attempt).length > 1 || !soFar.every(isPlainRead)) return;
    if (waitsBeyond(rivals.filter(({ transaction }) => transaction.locksTable === true)))
      yield { promise: 'a set mode holds', problem: `a plain read ${waited}` };
  }

  /** A split's statement can end before its new range has a leader. A request that began earlier waits for that too. */
  #rangeChangesFor({ startMs, sightings }: Request): Interval[] {
    const leaderlessMs = sightings.findLast(({ wait }) => wait === 'leader')?.atMs ?? 0;
    return this.#history.rangeChanges.map((change) =>
      change.startMs <= startMs && startMs <= change.endMs
        ? { startMs: change.startMs, endMs: Math.max(change.endMs, leaderlessMs) }
        : change,
    );
  }

  /** Blocks take turns for the hot spans that the earlier failures may have caused. */
  #takingTurnsWith(attempt: Attempt): Attempt[] {
    if (this.#mode !== 'auto' || !attempt.transaction.isBlock) return [];
    const blocks = this.#history.attempts.filter((each) => each.transaction.isBlock);
    const failed = blocks.filter(
      (each) => failureOf(each) !== undefined && each.startMs < attempt.endMs,
    );
    const sharesTurns = turnSharersOf(
      attempt.transaction,
      failed.map(({ transaction }) => transaction),
    );
    return blocks.filter((each) => each !== attempt && sharesTurns(each.transaction));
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
    const meet = (one: Attempt, other: Attempt): boolean =>
      mayWaitFor(one, other, this.#runsOf) ||
      this.#scanTogether(one, other) ||
      this.#mayCommitInParts(one, other);
    const own = this.#reservedTries(attempt);
    return this.#history.attempts.filter(
      (other) =>
        other.pid !== attempt.pid &&
        overlaps(other, attempt) &&
        (this.#mode === 'serial' ||
          this.#reservedTries(other).some((theirs) => own.some((ours) => meet(ours, theirs)))),
    );
  }

  /** After two failed blocks, a session's next one reserves their rows too, even if it is another transaction. */
  #reservedTries(attempt: Attempt): Attempt[] {
    const tries = attempt.transaction.isBlock ? this.#sessionTries(attempt) : [];
    return tries.length > 2 ? tries : [attempt];
  }

  /** A scan that reserves exclusively and another scan of its table wait for each other, whatever their columns. */
  #scanTogether({ transaction: a }: Attempt, { transaction: b }: Attempt): boolean {
    if (this.#mode !== 'reserving' && this.#mode !== 'auto') return false;
    const meets = (one: Transaction, other: Transaction): boolean =>
      one.scans !== undefined && [other.scans, ...other.uses].includes(one.scans);
    return meets(a, b) || meets(b, a);
  }

  /** Under small bulk sizes, a second index makes even a transfer a large commit, which covers the rows between its own. */
  #mayCommitInParts(a: Attempt, b: Attempt): boolean {
    if (this.#bulk === 'default') return false;
    const usesAccounts = ({ transaction: { uses, scans } }: Attempt): boolean =>
      scans === 'account' || uses.some((used) => isShared(used, 'account'));
    if (!usesAccounts(a) || !usesAccounts(b)) return false;
    this.#secondIndexMs ??=
      this.#history.attempts
        .flatMap(({ requests }) => requests)
        .filter(({ text }) => text.startsWith('CREATE INDEX'))[1]?.startMs ?? Infinity;
    return this.#secondIndexMs < a.endMs;
  }

  /** The block that follows a failed large one in its session is a large rerun, whatever its own statements are. */
  readonly #runsOf = (attempt: Attempt): number => {
    const tries = attempt.transaction.isBlock ? this.#sessionTries(attempt) : [attempt];
    const followsLarge = tries.slice(0, -1).some(({ transaction }) => transaction.isLarge === true);
    return followsLarge ? WIDE_RUN : tries.length + attempt.reruns;
  };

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
    if (isLeaderChange(attempt)) return this.#isFault(attempt);
    return [attempt, ...this.#rivalsOf(attempt)].some(
      (each) => longestGapMs(each, each.requests) >= IDLE_MS,
    );
  }

  #isFault(attempt: Attempt): boolean {
    return (
      isLeaderChange(attempt) &&
      this.#history.rangeChanges.some((change) => overlaps(change, attempt))
    );
  }
}

function isLeaderChange(attempt: Attempt): boolean {
  return failureOf(attempt)?.error?.message.endsWith('a leader change or timeout') === true;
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
  const { workMs } = transaction;
  return workMs === undefined ? SLOW_MS : USUAL_RUNS * (SLOW_MS + workMs);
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
  const usedBy = (attempt: Attempt): readonly string[] => {
    const { uses, scans } = attempt.transaction;
    const isWide = hasTableLock || reservesSpans(attempt, runsOf(attempt)) || queuesWhole(attempt);
    return scans !== undefined && isWide ? [...uses, scans] : uses;
  };
  return usedBy(waiter).some((a) => usedBy(holder).some((b) => isShared(a, b)));
}

/** A copy or a large rerun reserves all rows that it scans, and so does any run after the third. */
function reservesSpans(attempt: Attempt, runs: number): boolean {
  const { reservesFromRun, isLarge = false } = attempt.transaction;
  return runs >= (reservesFromRun ?? (isLarge ? 2 : WIDE_RUN));
}

/** While a large commit waits for a reservation, later reservations in its index queue behind it. */
function queuesWhole({ transaction, requests }: Attempt): boolean {
  const sightings = requests.at(-1)?.sightings ?? [];
  return transaction.isLarge === true && sightings.some(({ wait }) => wait === 'reservation');
}

function isShared(a: string, b: string): boolean {
  return a === b || a.startsWith(`${b}:`) || b.startsWith(`${a}:`);
}
