/**
 * What the SQL clients of a node have experienced since it started: response times and errors. Error messages are not
 * kept, because they can contain row data.
 */
import { SQLSTATE } from '../../../sql/errors/sqlstate.ts';
import { DurationHistogram } from '../../../base/duration-histogram.ts';
import type { Env } from '../../../base/env/env.ts';
import type { ErrorClass } from '../../../base/error-classes.ts';
import { errorClassOf } from '../../../base/error-classes.ts';

/** A session's role and database. Before the login, the names in the startup packet, or empty strings. */
export interface ClientNames {
  readonly user: string;
  readonly database: string;
}

/** Errors with the same SQLSTATE, user and database, within one minute of the first. */
export interface RecentError extends ClientNames {
  readonly sqlState: string;
  /** True if the errors ended a login. The names are then only what the client claimed. */
  readonly isLogin: boolean;
  readonly count: number;
  /** Time since the last of these errors. */
  readonly ageMs: number;
}

interface Entry extends Omit<RecentError, 'count' | 'ageMs'> {
  readonly firstMs: number;
  lastMs: number;
  count: number;
}

const SLOW_ANSWER_MS = 100;
const RECENT_ERRORS_MAX = 500;
const COMBINE_MS = 60_000;
const NAME_LENGTH_MAX = 63;

export class ClientStatistics {
  readonly #env: Pick<Env, 'clock' | 'counters'>;
  readonly responseTimes = new DurationHistogram();
  readonly errorCounts: Partial<Record<ErrorClass, number>> = {};
  /** Ordered by `firstMs`. */
  readonly #entries: Entry[] = [];

  constructor(env: Pick<Env, 'clock' | 'counters'>) {
    this.#env = env;
  }

  countResponse(ms: number): void {
    const { counters } = this.#env;
    counters.sqlAnswers++;
    counters.sqlAnswerMs += ms;
    if (ms > SLOW_ANSWER_MS) counters.sqlAnswersSlow++;
    this.responseTimes.add(ms);
  }

  countError(sqlState: string, names: ClientNames, isLogin: boolean): void {
    const name = errorClassOf(sqlState);
    this.errorCounts[name] = (this.errorCounts[name] ?? 0) + 1;
    if (isLogin) this.#env.counters.sqlLoginsFailed++;
    if (sqlState === SQLSTATE.SYSTEM_ERROR) this.#env.counters.sqlUnavailable++;
    const nowMs = this.#env.clock.monotonicMs();
    const user = names.user.slice(0, NAME_LENGTH_MAX);
    const database = names.database.slice(0, NAME_LENGTH_MAX);
    const last = this.#entries.findLast(
      (each) =>
        each.sqlState === sqlState &&
        each.user === user &&
        each.database === database &&
        each.isLogin === isLogin,
    );
    if (last !== undefined && nowMs - last.firstMs < COMBINE_MS) {
      last.count++;
      last.lastMs = nowMs;
      return;
    }
    if (this.#entries.length >= RECENT_ERRORS_MAX) this.#evict();
    this.#entries.push({
      sqlState,
      user,
      database,
      isLogin,
      firstMs: nowMs,
      lastMs: nowMs,
      count: 1,
    });
  }

  /** Returns the recent errors of all users, newest first. The caller must filter them by the viewer's privileges. */
  recentErrors(): RecentError[] {
    const nowMs = this.#env.clock.monotonicMs();
    return this.#entries
      .map(({ sqlState, user, database, isLogin, count, lastMs }) => {
        return { sqlState, user, database, isLogin, count, ageMs: Math.round(nowMs - lastMs) };
      })
      .sort((a, b) => a.ageMs - b.ageMs);
  }

  /** Failed logins need no credentials, so they cannot displace other errors from more than half of the list. */
  #evict(): void {
    const logins = this.#entries.filter(({ isLogin }) => isLogin);
    const oldest = logins.length * 2 >= RECENT_ERRORS_MAX ? logins[0] : undefined;
    this.#entries.splice(oldest === undefined ? 0 : this.#entries.indexOf(oldest), 1);
  }
}
