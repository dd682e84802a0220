/**
 * Lets the first execution of a read site (contention-tracker.ts) finish before other sessions run that site.
 * Nothing is known about a new statement, so a burst of clients would all read before any of them writes, and all but
 * one would abort. After the wait, the others know whether they need a reservation.
 *
 * A node tells its peers when such an execution begins and ends, but does not wait for them. Executions that begin on
 * two nodes within one message delay therefore both run.
 *
 * This happens once for each site, and the wait is bounded and never ends with an error.
 */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import type { SessionEnv, SessionTimer } from '../../exec/session-env.ts';
import { QUESTIONS } from '../questions.ts';

const SITES_MAX = 16_384;
/** The wait ends if the first session is idle or blocked for this part of the timeout. */
const IDLE_SHARE = 0.5;
/** Otherwise it ends after this many times the timeout. */
const WAIT_FACTOR = 5;

/** The parts of a session that matter here. */
export interface RunningSession {
  readonly time: { readonly statementMs: number };
  readonly signal: AbortSignal;
}

/** The sites whose first execution has begun or ended on the sending node. */
export interface FirstRunsQuestion {
  readonly begun: string[];
  readonly ended: string[];
}

interface Run {
  /** Undefined if the execution is on another node. */
  readonly runner: RunningSession | undefined;
  readonly waiters: Set<() => void>;
  /** The shortest timeout among the waiters so far. It applies to all, so that no session prolongs another's wait. */
  timeoutMs: number;
  deadlineMs: number;
  timer: SessionTimer | undefined;
}

export class FirstRuns {
  readonly #kv: Pick<KvClient, 'peers' | 'contention'>;
  readonly #env: Pick<SessionEnv, 'clock' | 'scheduler'>;
  readonly #sites = new LruCache<string, Run | 'done'>(SITES_MAX);
  #unsent: FirstRunsQuestion | undefined;
  /** The Unix time in milliseconds at which another node last began a first execution. */
  #remoteBeganMs = 0;

  constructor(
    kv: Pick<KvClient, 'peers' | 'contention'>,
    env: Pick<SessionEnv, 'clock' | 'scheduler'>,
  ) {
    this.#kv = kv;
    this.#env = env;
  }

  /**
   * Returns a promise if another session is running the site for the first time. It resolves on cancellation too.
   * `mayBeFirst` says whether others may wait for this session.
   */
  enter(
    site: string,
    runner: RunningSession,
    timeoutMs: number,
    mayBeFirst: () => boolean,
  ): Promise<void> | undefined {
    if (this.#kv.contention.isOff('first-run')) return undefined;
    const run = this.#sites.get(site);
    if (run === undefined && mayBeFirst()) {
      this.#begin(site, runner);
      this.#nextMessage().begun.push(site);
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
  leave(site: string, runner: RunningSession): void {
    const run = this.#sites.get(site);
    if (run === undefined || run === 'done' || run.runner !== runner) return;
    this.#finish(site, run);
    this.#nextMessage().ended.push(site);
  }

  /** Records the first executions of another node. */
  merge({ begun, ended }: FirstRunsQuestion): void {
    if (begun.length > 0) this.#remoteBeganMs = this.#env.clock.wallMs();
    for (const site of begun) if (this.#sites.get(site) === undefined) this.#begin(site, undefined);
    for (const site of ended) {
      const run = this.#sites.get(site);
      if (typeof run === 'object') this.#finish(site, run);
    }
  }

  #begin(site: string, runner: RunningSession | undefined): void {
    const limits = { timeoutMs: Infinity, deadlineMs: Infinity, timer: undefined };
    this.#sites.set(site, { runner, waiters: new Set(), ...limits });
  }

  /** Returns the message that is sent after this event-loop iteration, and so after what the execution has learned. */
  #nextMessage(): FirstRunsQuestion {
    if (this.#unsent !== undefined) return this.#unsent;
    const question: FirstRunsQuestion = { begun: [], ended: [] };
    this.#env.scheduler.defer(() => {
      this.#unsent = undefined;
      void this.#kv.peers.askPeers(QUESTIONS.firstRuns, question);
    });
    return (this.#unsent = question);
  }

  /** Schedules the next check, or ends the wait and returns false. */
  #keepWaiting(site: string, run: Run): boolean {
    const { clock, scheduler } = this.#env;
    // A session on another node shows progress only when it reaches further new sites, so it gets the whole timeout.
    const untilMs =
      run.runner === undefined
        ? this.#remoteBeganMs + run.timeoutMs
        : run.runner.time.statementMs + run.timeoutMs * IDLE_SHARE;
    const leftMs = Math.min(untilMs - clock.wallMs(), run.deadlineMs - clock.monotonicMs());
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
