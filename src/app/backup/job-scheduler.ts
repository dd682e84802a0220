/**
 * Decides which jobs this node runs. While a job is active, every node reads the job rows once a second. The runner
 * advances a heartbeat in the row, and a node that sees it stand still claims the job, if it can see the location and
 * has the key. Without active jobs, a node does nothing until another one announces a change.
 */
import { randomName } from '../../../storage/backup/archive.ts';
import { jobMarkerName } from '../../../storage/backup/names.ts';
import type { Timer } from '../../../base/env/env.ts';
import type { NodeId } from '../../../base/ids.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp, addMs } from '../../../base/timestamp.ts';
import type { BackupHost } from './backup-host.ts';
import { Wakeup, archiveAt, messageOf, protectionOwner, sleep } from './backup-host.ts';
import { runContinuous } from './continuous-job.ts';
import type { Job, JobRows } from './job-rows.ts';
import { JobRun, checkAccess, checkChainKey } from './job-run.ts';
import { runOneOff } from './one-off-job.ts';
import type { Activity } from './questions.ts';
import { BACKUP_QUESTIONS } from './questions.ts';

const TICK_MS = 1000;
/** The interval instead of `TICK_MS` while the node of a runner is down, or the rows of active jobs cannot be read. */
const URGENT_TICK_MS = 200;
/** A job is taken over when its heartbeat has stood still this long and its node is down. */
const DOWN_MS = 1500;
/** A job is taken over after this much silence even if its node seems to be up. */
const SILENT_MS = 10_000;
/** A node waits this long before it tries a job again that it could not run. */
const BACKOFF_MS = 2500;
/** A running job or restore is announced at this interval, in case a node has missed the first announcement. */
const ANNOUNCE_MS = 3000;
/** How long a statement or a shutdown waits for an aborted run to remove its files. */
const STOP_WAIT_MS = 3000;

interface Running {
  readonly run: JobRun;
  readonly ended: Promise<void>;
}

/** What this node knows about an active job that it does not run. */
interface Watched {
  readonly heartbeat: string;
  /** The monotonic time at which the heartbeat was first seen. */
  readonly sinceMs: number;
}

export class JobScheduler {
  /** Notified when a job's row has probably changed. */
  readonly changes: Wakeup;
  /** The open snapshots of this node. */
  readonly restores = new Set<Activity>();
  /** Called with the job rows after each read. */
  onRead: ((jobs: readonly Job[]) => void) | undefined;
  readonly #host: BackupHost;
  readonly #rows: JobRows;
  readonly #abort = new AbortController();
  readonly #running = new Map<string, Running>();
  readonly #claiming = new Set<string>();
  #watched = new Map<string, Watched>();
  readonly #unable = new Map<string, { readonly untilMs: number; readonly error: string }>();
  #timer: Timer | undefined;
  #tick: 'idle' | 'running' | 'again' = 'idle';
  #announcedMs = -Infinity;
  #busyUntil = TS_ZERO;

  constructor(host: BackupHost, rows: JobRows) {
    this.#host = host;
    this.#rows = rows;
    this.changes = new Wakeup(host.env);
    host.kv.peers.onQuestion(BACKUP_QUESTIONS.changed, () => (this.#onChanged(), true));
    host.kv.peers.onQuestion(BACKUP_QUESTIONS.activity, () => this.activity());
  }

  /** As far as this node knows, no job was active or changed, and no restore ran, after this time. */
  get busyUntil(): Timestamp {
    return this.#busyUntil;
  }

  /** Reads the job rows, and keeps watching them if a job is active. */
  refresh(): void {
    if (this.#abort.signal.aborted) return;
    if (this.#tick !== 'idle') this.#tick = 'again';
    else void this.#runTicks();
  }

  /** Tells all nodes, including this one, that something has changed. */
  async announce(): Promise<void> {
    this.#onChanged();
    this.#announcedMs = this.#host.env.clock.monotonicMs();
    await this.#host.kv.peers.askPeers(BACKUP_QUESTIONS.changed, {});
  }

  /** Aborts this node's runs. Other nodes take them over when this one is gone. */
  async stop(): Promise<void> {
    this.#abort.abort();
    this.#timer?.cancel();
    await Promise.all([...this.#running.keys()].map((location) => this.stopRun(location)));
  }

  /** Aborts this node's run at the location, if it belongs to the job `id`, and waits briefly for its end. */
  async stopRun(location: string, id?: string): Promise<void> {
    const running = this.#running.get(location);
    if (running === undefined || (id !== undefined && running.run.job.id !== id)) return;
    running.run.abort();
    await this.whenEnded(location);
  }

  async whenEnded(location: string): Promise<void> {
    const running = this.#running.get(location);
    if (running !== undefined) await this.atMostBriefly(running.ended);
  }

  /** Waits for a clean-up, but not for long, because the store may not be answering. */
  async atMostBriefly(cleanUp: Promise<unknown>, waitMs = STOP_WAIT_MS): Promise<void> {
    const timeout = new AbortController();
    await Promise.race([cleanUp, sleep(this.#host.env, waitMs, timeout.signal)]);
    timeout.abort();
  }

  activity(): Activity[] {
    const { nodeId } = this.#host.kv;
    const idle = { nodeId, resolved: undefined, doneBytes: 0, totalBytes: 0 };
    const unable = [...this.#unable].map(([location, { error }]): Activity => {
      return { ...idle, role: 'unable', location, error: `node ${nodeId}: ${error}` };
    });
    const runs = [...this.#running].map(([location, { run }]): Activity => {
      const { segments, progress } = run;
      const error = segments?.isStalled === true ? STALLED : undefined;
      return { role: 'runner', location, nodeId, resolved: segments?.resolved, ...progress, error };
    });
    const { retries } = this.#host.ports;
    return [...runs, ...unable, ...this.restores].map((each) => ({
      ...each,
      error: each.error ?? retries?.reasonAt(each.location),
    }));
  }

  #onChanged(): void {
    this.#noteBusy();
    this.changes.notify();
    this.refresh();
  }

  #noteBusy(): void {
    this.#busyUntil = addMs(this.#host.kv.now(), 2 * ANNOUNCE_MS);
  }

  async #runTicks(): Promise<void> {
    this.#timer?.cancel();
    let pauseMs: number | undefined;
    do {
      this.#tick = 'running';
      pauseMs = await this.#lookAtJobs().catch(() =>
        this.#watched.size > 0 ? URGENT_TICK_MS : TICK_MS,
      );
    } while (this.#isTickRequested());
    this.#tick = 'idle';
    if (pauseMs !== undefined && !this.#abort.signal.aborted)
      this.#timer = this.#host.env.scheduler.after(pauseMs, () => this.refresh());
  }

  #isTickRequested(): boolean {
    return this.#tick === 'again' && !this.#abort.signal.aborted;
  }

  /** Returns the time until the next look, or undefined if there is nothing to watch. */
  async #lookAtJobs(): Promise<number | undefined> {
    const { env, kv } = this.#host;
    const { jobs } = await this.#rows.list(this.#abort.signal);
    this.onRead?.(jobs);
    const active = jobs.filter(({ state }) => state === 'active');
    const nowMs = env.clock.monotonicMs();
    const watched = new Map<string, Watched>();
    for (const job of active) {
      const heartbeat = `${job.runner?.token} ${job.heartbeat}`;
      const before = this.#watched.get(job.location);
      const seen = before?.heartbeat === heartbeat ? before : { heartbeat, sinceMs: nowMs };
      watched.set(job.location, seen);
      if (this.#isVacant(job, nowMs - seen.sinceMs)) void this.#claim(job);
      else if (job.runner?.nodeId !== kv.nodeId) this.#unable.delete(job.location);
    }
    this.#watched = watched;
    for (const location of this.#unable.keys())
      if (!watched.has(location)) this.#unable.delete(location);
    for (const { run } of this.#running.values()) {
      const job = jobs.find(({ location }) => location === run.job.location);
      // The update makes the run see the changed row, and aborts it if the job is no longer its own.
      if (JSON.stringify(job) !== JSON.stringify(run.job))
        void run.update((row) => row).catch(() => undefined);
    }
    const hasWork = this.#running.size + this.restores.size > 0;
    if (hasWork && nowMs - this.#announcedMs >= ANNOUNCE_MS) void this.announce();
    if (!hasWork && active.length === 0) return undefined;
    this.#noteBusy();
    const isUrgent = active.some(
      ({ runner }) => runner !== undefined && !this.#isUp(runner.nodeId),
    );
    return isUrgent ? URGENT_TICK_MS : TICK_MS;
  }

  #isVacant({ location, runner, heartbeat }: Job, silentMs: number): boolean {
    const { kv } = this.#host;
    if (this.#running.has(location)) return false;
    if (runner === undefined || runner.nodeId === kv.nodeId) return true;
    if (this.#isUp(runner.nodeId)) return silentMs >= SILENT_MS;
    // The timestamp also counts the time in which this node could not read the row, as during an election.
    return silentMs >= DOWN_MS || addMs(heartbeat, DOWN_MS) <= kv.now();
  }

  #isUp(id: NodeId): boolean {
    return this.#host.kv.nodes().some(({ nodeId, isUp }) => nodeId === id && isUp);
  }

  #nextHeartbeat({ heartbeat }: Job): Timestamp {
    return maxTimestamp((heartbeat + 1) as Timestamp, this.#host.kv.now());
  }

  /** Lets this node try a job at once, although it has failed to run an earlier one at the location. */
  forgetFailure(location: string): void {
    this.#unable.delete(location);
  }

  async #claim(seen: Job): Promise<void> {
    const { kv, env } = this.#host;
    const { location } = seen;
    const { signal } = this.#abort;
    const isBackingOff =
      env.clock.monotonicMs() < (this.#unable.get(location)?.untilMs ?? -Infinity);
    if (this.#claiming.has(location) || isBackingOff) return;
    this.#claiming.add(location);
    try {
      const archive = archiveAt(this.#host, location, signal, () => seen.heartbeat === 0);
      const key = await checkAccess(archive, seen);
      await checkChainKey(archive, seen);
      const runner = { nodeId: kv.nodeId, token: randomName(archive) };
      const job = await this.#rows.update(location, signal, (row) => {
        const isSame = row?.id === seen.id && row.runner?.token === seen.runner?.token;
        if (!isSame || row.state !== 'active' || row.heartbeat !== seen.heartbeat) return row;
        return { ...row, runner, heartbeat: this.#nextHeartbeat(row) };
      });
      if (job?.runner?.token !== runner.token || signal.aborted) return;
      this.#unable.delete(location);
      const run = new JobRun(this.#host, this.#rows, { job, key }, () => this.changes.notify());
      this.#running.set(location, { run, ended: this.#execute(run, seen.heartbeat > 0) });
    } catch (error) {
      this.#backOff(location, error);
      if (seen.heartbeat === 0 && seen.runner?.nodeId === kv.nodeId && error instanceof BackupError)
        await this.#failUnclaimed(seen, error).catch(ignore);
    } finally {
      this.#claiming.delete(location);
      this.changes.notify();
    }
  }

  /** Reports the error to the statement that has just created the job at this node. */
  async #failUnclaimed(seen: Job, { code, message, hint }: BackupError): Promise<void> {
    const state = seen.kind === 'continuous' ? 'active' : 'failed';
    await this.#rows.update(seen.location, this.#abort.signal, (row, ts) =>
      row?.id === seen.id && row.heartbeat === 0
        ? { ...row, state, runner: undefined, error: { code, message, hint, ts } }
        : row,
    );
  }

  #backOff(location: string, error: unknown): void {
    const untilMs = this.#host.env.clock.monotonicMs() + BACKOFF_MS;
    this.#unable.set(location, { untilMs, error: messageOf(error) });
  }

  async #execute(run: JobRun, isTakeover: boolean): Promise<void> {
    const { location, kind } = run.job;
    this.#host.env.log.info({ location, kind }, 'backup: running a job');
    if (isTakeover) reached('backup: a job was taken over');
    void this.#sendHeartbeats(run);
    try {
      await (kind === 'continuous' ? runContinuous(run) : runOneOff(run, isTakeover));
    } catch (error) {
      if (!run.signal.aborted) {
        const failure = run.errorOf(error);
        this.#host.env.log.warn({ location, error: failure.message }, 'backup: retrying');
        this.#backOff(location, error);
        await run.update((job) => ({ ...job, error: failure, runner: undefined })).catch(ignore);
      }
    }
    run.abort();
    await this.#cleanUpAfter(run.job).catch(ignore);
    this.#running.delete(location);
    this.changes.notify();
    this.refresh();
  }

  async #sendHeartbeats(run: JobRun): Promise<void> {
    while (!run.signal.aborted) {
      await sleep(this.#host.env, TICK_MS, run.signal).catch(ignore);
      if (run.job.state !== 'active') return;
      await run.update((job) => ({ ...job, heartbeat: this.#nextHeartbeat(job) })).catch(ignore);
    }
  }

  /** Removes what a job that has ended no longer needs. A run may have created a protection after its cancellation. */
  async #cleanUpAfter({ location, id }: Job): Promise<void> {
    const { signal } = this.#abort;
    const job = await this.#rows.get(location, signal);
    if (job === undefined)
      await this.#host.kv.protections.release(protectionOwner(location), signal);
    if (job?.id === id && job.state !== 'active')
      await this.#host.ports.open(location).remove(jobMarkerName(id), signal);
  }
}

const STALLED =
  'the change feed is waiting for a range that is unavailable or applying a large commit';

function ignore(): void {}
