/**
 * Lets the first execution of a read site (learned-reads.ts) finish before other sessions of the node run that site.
 * Nothing is known about a new statement, so a burst of clients would all read before any of them writes, and all but
 * one would abort. After the wait, the others know whether they need a reservation.
 *
 * This happens once for each site, and the wait is bounded and never ends with an error.
 */
import { LruCache } from '../lru-cache.ts';
import type { SessionEnv, SessionTimer } from '../session-env.ts';

const SITES_MAX = 16_384;
/** The wait ends if the first session is idle or blocked for this part of the timeout. */
const IDLE_SHARE = 0.5;
/** Otherwise it ends after this many times the timeout. */
const WAIT_FACTOR = 5;

/** The parts of a session that matter here. */
export interface Runner {
  readonly time: { readonly statementMs: number };
  readonly signal: AbortSignal;
}

interface Run {
  readonly runner: Runner;
  readonly waiters: Set<() => void>;
  /** The shortest timeout among the waiters so far. It applies to all, so that no session prolongs another's wait. */
  timeoutMs: number;
  deadlineMs: number;
  timer: SessionTimer | undefined;
}

export class FirstRuns {
  readonly #env: Pick<SessionEnv, 'clock' | 'scheduler'>;
  readonly #sites = new LruCache<string, Run | 'done'>(SITES_MAX);

  constructor(env: Pick<SessionEnv, 'clock' | 'scheduler'>) {
    this.#env = env;
  }

  /** Returns a promise if another session is running the site for the first time. It resolves on cancellation too. */
  enter(site: string, runner: Runner, timeoutMs: number): Promise<void> | undefined {
    const run = this.#sites.get(site);
    if (run === undefined) {
      const limits = { timeoutMs: Infinity, deadlineMs: Infinity, timer: undefined };
      this.#sites.set(site, { runner, waiters: new Set(), ...limits });
    }
    if (run === undefined || run === 'done' || run.runner === runner) return undefined;
    if (timeoutMs < run.timeoutMs) {
      const deadlineMs = this.#env.clock.monotonicMs() + timeoutMs * WAIT_FACTOR;
      run.timeoutMs = timeoutMs;
      run.deadlineMs = Math.min(run.deadlineMs, deadlineMs);
      run.timer?.cancel();
      if (!this.#keepWaiting(site, run)) return undefined;
    }
    const { signal } = runner;
    if (signal.aborted) return undefined;
    return new Promise((resolve) => {
      const wake = (): void => {
        run.waiters.delete(wake);
        signal.removeEventListener('abort', wake);
        resolve();
      };
      run.waiters.add(wake);
      signal.addEventListener('abort', wake);
    });
  }

  /** Called when a transaction that has entered the site ends. */
  leave(site: string, runner: Runner): void {
    const run = this.#sites.get(site);
    if (run !== undefined && run !== 'done' && run.runner === runner) this.#finish(site, run);
  }

  /** Schedules the next check, or ends the wait and returns false. */
  #keepWaiting(site: string, run: Run): boolean {
    const { clock, scheduler } = this.#env;
    const idleMs = clock.wallMs() - run.runner.time.statementMs;
    const leftMs = Math.min(
      run.timeoutMs * IDLE_SHARE - idleMs,
      run.deadlineMs - clock.monotonicMs(),
    );
    if (leftMs < 1) {
      this.#finish(site, run);
      return false;
    }
    run.timer = scheduler.after(leftMs, () => this.#keepWaiting(site, run));
    return true;
  }

  #finish(site: string, run: Run): void {
    this.#sites.set(site, 'done');
    run.timer?.cancel();
    for (const wake of run.waiters) wake();
  }
}
