/**
 * Keeps the state of the cluster's backup jobs in memory, so that a status request never waits for a range, a node or a
 * store. The rows are those that the scheduler has read last. The monitor asks the nodes for their progress only while
 * a job or a restore is active. The node samples its own status regularly, which also starts the checks of idle jobs.
 */
import { formatTime } from '../../../storage/backup/archive.ts';
import type { BackupJobStatus } from '../../../base/kv/backups.ts';
import type { BackupHost } from './backup-host.ts';
import { sleep } from './backup-host.ts';
import type { JobChecks } from './job-checks.ts';
import type { Job } from './job-rows.ts';
import type { JobScheduler } from './job-scheduler.ts';
import { jobStatuses } from './job-status.ts';
import type { Activity } from './questions.ts';
import { BACKUP_QUESTIONS } from './questions.ts';

const POLL_MS = 1000;
/** A request rereads rows that are this old, in case the node has missed the announcement of a change. */
const REREAD_MS = 60_000;

export interface MonitoredJob extends Omit<BackupJobStatus, 'restorableTo' | 'resolved'> {
  readonly restorableTo: string | undefined;
  readonly restorableAgeMs: number | undefined;
  readonly feedLagMs: number | undefined;
}

export class JobMonitor {
  readonly #host: BackupHost;
  readonly #scheduler: JobScheduler;
  readonly #checks: JobChecks;
  readonly #abort = new AbortController();
  #rows: readonly Job[] | undefined;
  #readAtMs = 0;
  #activity: readonly Activity[] = [];
  #activityAtMs = 0;
  #isPolling = false;

  constructor(host: BackupHost, scheduler: JobScheduler, checks: JobChecks) {
    this.#host = host;
    this.#scheduler = scheduler;
    this.#checks = checks;
    host.kv.peers.onQuestion(BACKUP_QUESTIONS.check, ({ location }) =>
      checks.checkNow(location, this.#abort.signal).then(() => true as const),
    );
    scheduler.onRead = (rows) => {
      this.#rows = rows;
      this.#readAtMs = host.env.clock.monotonicMs();
      if (!this.#isPolling && (this.#hasActiveJob() || scheduler.busyUntil > host.kv.now())) {
        this.#poll().catch(() => undefined);
      }
    };
  }

  /** Returns the jobs and the running restores, or undefined if the node has not read the rows yet. */
  jobs(): readonly MonitoredJob[] | undefined {
    const { kv, env } = this.#host;
    const rows = this.#rows;
    if (rows === undefined) return undefined;
    if (rows.length > 0 && env.clock.monotonicMs() - this.#readAtMs > REREAD_MS) {
      this.#scheduler.refresh();
    }
    this.#checks.checkIdle(rows, this.#abort.signal);
    const history = kv.clockHistory();
    const activityAgeMs = Math.round(env.clock.monotonicMs() - this.#activityAtMs);
    return jobStatuses(rows, this.#activity).map(({ restorableTo, resolved, ...job }) => ({
      ...job,
      restorableTo: restorableTo === undefined ? undefined : formatTime(restorableTo),
      restorableAgeMs: restorableTo === undefined ? undefined : history.ageMsOf(restorableTo),
      feedLagMs:
        resolved === undefined ? undefined : Math.max(0, history.ageMsOf(resolved) - activityAgeMs),
    }));
  }

  stop(): void {
    this.#abort.abort();
  }

  #hasActiveJob(): boolean {
    return this.#rows?.some(({ state }) => state === 'active') === true;
  }

  async #poll(): Promise<void> {
    const { kv, env } = this.#host;
    this.#isPolling = true;
    try {
      do {
        this.#abort.signal.throwIfAborted();
        const ofPeers = await kv.peers.askPeers(BACKUP_QUESTIONS.activity, {});
        this.#activity = [...this.#scheduler.activity(), ...ofPeers.flat()];
        this.#activityAtMs = env.clock.monotonicMs();
        await sleep(env, POLL_MS, this.#abort.signal);
      } while (this.#activity.length > 0 || this.#hasActiveJob());
    } finally {
      this.#isPolling = false;
    }
  }
}
