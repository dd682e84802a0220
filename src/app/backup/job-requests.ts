/**
 * Carries out BACKUP and CANCEL BACKUP at the node that received the statement. It changes the job's row, and waits for
 * the runner, which may be on any node, to record a durable backup there.
 */
import type { Archive } from '../../../storage/backup/archive.ts';
import { exists, randomName, uninterruptible } from '../../../storage/backup/archive.ts';
import { sha256 } from '../../../storage/backup/encryption.ts';
import { jobMarkerName } from '../../../storage/backup/names.ts';
import type { Retention } from '../../../storage/backup/retention.ts';
import { applyRetention } from '../../../storage/backup/retention.ts';
import type { BackupRequest, BackupResult } from '../../../base/kv/backups.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../../base/timestamp.ts';
import type { BackupHost } from './backup-host.ts';
import { isStoreFull, protectionOwner, retentionClock } from './backup-host.ts';
import { checkChain, withDamage } from './job-checks.ts';
import type { Job, JobRows, JobSettings, Written } from './job-rows.ts';
import { currentDamage, restorablePoint } from './job-rows.ts';
import { checkAccess, checkChainKey } from './job-run.ts';
import type { JobScheduler } from './job-scheduler.ts';
import { settingsFor } from './job-settings.ts';

const ACTIVE_JOBS_MAX = 8;
/** Beyond this many rows, the oldest finished jobs are forgotten and their protections are released. */
const JOB_ROWS_MAX = 64;
const POLL_MS = 200;
/** A statement fails, and leaves its job running, if it cannot read the job's row for this long. */
const UNAVAILABLE_MS = 30_000;
/** How long a restore waits for a continuous job to write the requested time. */
const CATCH_UP_MS = 20_000;
/** How long CANCEL BACKUP waits for the store, which may be the reason for the cancellation. */
const MARKER_WAIT_MS = 500;

export class JobRequests {
  /** Set when the node is shutting down. A statement that ends then leaves its job to the other nodes. */
  isLeaving = false;
  readonly #host: BackupHost;
  readonly #rows: JobRows;
  readonly #scheduler: JobScheduler;

  constructor(host: BackupHost, rows: JobRows, scheduler: JobScheduler) {
    this.#host = host;
    this.#rows = rows;
    this.#scheduler = scheduler;
  }

  async backUp(archive: Archive, asked: BackupRequest): Promise<BackupResult> {
    const { store, signal } = archive;
    const { jobs } = await this.#rows.list(signal);
    const before = jobs.find(({ location }) => location === store.location);
    const isActive = before?.state === 'active';
    if (isActive && (before.kind !== 'continuous' || before.pending !== undefined))
      throw inUse(before);
    const source = before?.source ?? (await this.#rows.source(signal, undefined));
    const { settings, notices, warnings } = await this.#host.memory.during(archive, (each) =>
      settingsFor(each, asked, before, source),
    );
    if (before !== undefined) await checkChainKey(archive, { ...before, key: settings.key });
    if (isActive) {
      const isSame =
        settings.key === before.key && (await exists(archive, jobMarkerName(before.id)));
      if (isSame) return this.#join(archive, before, settings);
      if (settings.kind !== 'continuous') {
        await checkAccess(archive, before);
        throw inUse(before);
      }
    } else if (jobs.filter(({ state }) => state === 'active').length >= ACTIVE_JOBS_MAX) {
      const message = `cannot run more than ${ACTIVE_JOBS_MAX} backup jobs at once`;
      throw new BackupError('in_use', message, 'Wait for a job to end, or use CANCEL BACKUP.');
    }
    const ended = await this.#start(archive, settings, before).catch(async (error: unknown) => {
      if (!isStoreFull(error)) throw error;
      await this.#makeRoom(archive, error, {
        source,
        current: before?.chain?.name,
        keepMs: settings.keepMs,
      });
      return this.#start(archive, settings, before);
    });
    await this.#forgetOldest(jobs, store.location, signal);
    if (ended.restart !== undefined) notices.push(`took a full backup, because ${ended.restart}`);
    return resultOf(ended, ended.newest, notices, warnings);
  }

  /** Removes the expired backups that an intact one has replaced. Throws `full` if there are none. */
  async #makeRoom(
    archive: Archive,
    full: BackupError,
    {
      source,
      current,
      keepMs,
    }: Pick<Retention, 'current' | 'keepMs'> & { source: string | undefined },
  ): Promise<void> {
    if (source === undefined || keepMs === undefined) throw full;
    const clock = retentionClock(this.#host, keepMs);
    const hasExpired = await this.#host.memory
      .during(archive, (each) => applyRetention(each, { source, current, ...clock, keepMs }))
      .catch((error: unknown) => {
        if (!(error instanceof BackupError)) throw error;
        const hint = `Expired backups could not be removed: ${error.message}. ${full.hint}`;
        throw new BackupError(full.code, full.message, hint);
      });
    if (!hasExpired) throw full;
  }

  /** Returns false if the location has no job. */
  async cancel(location: string, signal: AbortSignal): Promise<boolean> {
    let removed: Job | undefined;
    await this.#rows.update(location, signal, (job) => void (removed = job ?? removed));
    await this.#scheduler.stopRun(location);
    await this.#host.kv.protections.release(protectionOwner(location), signal);
    await this.#scheduler.announce();
    const removals = [removed, removed?.pending?.previous].map((job) => this.#removeMarker(job));
    await this.#scheduler.atMostBriefly(Promise.all(removals), MARKER_WAIT_MS);
    return removed !== undefined;
  }

  /**
   * Waits briefly until the location's continuous job, if it has one, has written `asOf` or else the present. Returns
   * the job's row.
   */
  async catchUp(
    location: string,
    asOf: Timestamp | undefined,
    signal: AbortSignal,
  ): Promise<Job | undefined> {
    let wantedTs: Timestamp | undefined;
    const job = await this.#rows.update(location, signal, (row, now) => {
      wantedTs = undefined;
      if (row?.state !== 'active' || row.kind !== 'continuous' || row.chain === undefined)
        return row;
      const ts = asOf ?? now;
      if (ts <= (row.newest?.ts ?? TS_ZERO) || ts > this.#host.kv.now()) return row;
      wantedTs = ts;
      return { ...row, wantedTs: maxTimestamp(row.wantedTs, ts) };
    });
    const ts = wantedTs;
    if (ts === undefined) return job;
    void this.#scheduler.announce();
    const { clock } = this.#host.env;
    const untilMs = clock.monotonicMs() + CATCH_UP_MS;
    return this.#waitFor(location, signal, (row) => {
      if (row?.state !== 'active' || clock.monotonicMs() >= untilMs) return true;
      return (restorablePoint(row)?.ts ?? TS_ZERO) >= ts || row.error !== undefined;
    });
  }

  /** Creates a job, and returns its row once its first backup is durable. */
  async #start(archive: Archive, request: JobSettings, before: Job | undefined): Promise<Job> {
    const { store, signal } = archive;
    const { location } = store;
    const source = await this.#rows.source(signal, this.#newSource(archive));
    const id = randomName(archive);
    let isKept = false;
    try {
      await store.create(jobMarkerName(id), [], signal);
      const job = await this.#rows.update(location, signal, (row, now): Job => {
        if (row?.id === id) return row;
        if (row?.state === 'active' && row.id !== before?.id) throw inUse(row);
        const previous = row && { ...row, runner: undefined, pending: undefined };
        const { chain, newest, damage } = row ?? {};
        const first = {
          state: 'active',
          heartbeat: TS_ZERO,
          wantedTs: now,
          pending: { previous },
        } as const;
        // Naming this node as the runner keeps the others from claiming the job first.
        const runner = { nodeId: this.#host.kv.nodeId, token: id };
        return { ...request, ...first, location, id, source, runner, chain, newest, damage };
      });
      isKept = request.kind === 'continuous';
      await this.#scheduler.stopRun(location, before?.id ?? '');
      this.#scheduler.forgetFailure(location);
      void this.#scheduler.announce();
      const ended = await this.#waitForFirst(job, signal);
      if (ended.kind !== 'continuous') await this.#scheduler.whenEnded(location);
      if (before?.state === 'active') await this.#removeMarker(before);
      return ended;
    } catch (error) {
      const isLeft = signal.aborted && (isKept || this.isLeaving);
      if (!isLeft) await this.#withdraw(uninterruptible(archive), id).catch(() => undefined);
      throw error;
    }
  }

  #newSource(archive: Archive): string {
    const { clusterId, kv } = this.#host;
    const seed = Buffer.from(`${clusterId} ${kv.now()} ${randomName(archive)}`);
    return sha256(seed).toString('hex', 0, 8);
  }

  /** Waits for the first backup of a new job, and throws the job's error if it has one. */
  async #waitForFirst({ location, id, kind }: Job, signal: AbortSignal): Promise<Job> {
    const own = (row: Job | undefined): Job | undefined =>
      [row, row?.pending?.previous].find((each) => each?.id === id);
    const isOver = (job: Job): boolean =>
      kind === 'continuous' ? job.pending === undefined : job.state === 'done';
    const hasFailed = (job: Job): boolean =>
      kind === 'continuous' ? job.error !== undefined : job.state === 'failed';
    const isSettled = (job: Job | undefined): boolean =>
      job === undefined || isOver(job) || hasFailed(job);
    const job = own(await this.#waitFor(location, signal, (row) => isSettled(own(row))));
    if (job !== undefined && isOver(job)) return job;
    throw failureOf(job);
  }

  /** Lets a continuous job serve the statement: it takes the new options, or writes a segment or a full backup now. */
  async #join(archive: Archive, before: Job, request: JobSettings): Promise<BackupResult> {
    const { store, signal } = archive;
    const { location } = store;
    const isFull = request.kind === 'full' || request.kind === 'standalone';
    const check =
      isFull || before.chain === undefined
        ? undefined
        : await checkChain(this.#host, archive, before.chain);
    const job = await this.#rows.update(location, signal, (row, now): Job => {
      if (row?.id !== before.id) throw failureOf(undefined);
      const checked = check === undefined ? row : withDamage(row, check);
      const changed = {
        ...checked,
        wantedTs: now,
        wantedFullTs: isFull ? now : checked.wantedFullTs,
      };
      return request.kind === 'continuous' ? { ...changed, ...request } : changed;
    });
    this.#scheduler.forgetFailure(location);
    void this.#scheduler.announce();
    const writtenBy = (row: Job | undefined): Written | undefined => {
      const written = isFull ? row?.chain?.lastFull : restorablePoint(row);
      return written !== undefined && written.ts >= job.wantedTs ? written : undefined;
    };
    const { clock } = this.#host.env;
    const untilMs = clock.monotonicMs() + CATCH_UP_MS;
    const hasFailed = ({ error, runner }: Job): boolean =>
      error !== undefined &&
      (error.ts >= job.wantedTs || (runner === undefined && clock.monotonicMs() >= untilMs));
    const row = await this.#waitFor(
      location,
      signal,
      (each) => each?.id !== job.id || writtenBy(each) !== undefined || hasFailed(each),
    );
    const written = writtenBy(row);
    if (row === undefined || written === undefined) throw failureOf(row);
    const notices: string[] = [];
    if (request.kind !== 'continuous')
      notices.push(
        `the continuous backup to "${location}" took this backup, and keeps its own options`,
      );
    const damage = isFull ? undefined : currentDamage(job);
    if (damage !== undefined) notices.push(`took a full backup, because ${damage.message}`);
    return resultOf(row, written, notices, []);
  }

  async #waitFor(
    location: string,
    signal: AbortSignal,
    isSettled: (job: Job | undefined) => boolean,
  ): Promise<Job | undefined> {
    const { changes } = this.#scheduler;
    const { clock } = this.#host.env;
    for (let readMs = clock.monotonicMs(); ;) {
      const seen = changes.count;
      try {
        const job = await this.#rows.get(location, signal);
        if (isSettled(job)) return job;
        readMs = clock.monotonicMs();
      } catch (error) {
        const isPassing = error instanceof KvError && error.code === 'unavailable';
        if (!isPassing || clock.monotonicMs() - readMs >= UNAVAILABLE_MS) throw error;
      }
      await changes.wait(POLL_MS, signal, seen);
    }
  }

  /** Undoes the creation of a job that has not completed a backup. */
  async #withdraw({ store, signal }: Archive, id: string): Promise<void> {
    const { location } = store;
    const job = await this.#rows.update(location, signal, (row) =>
      row?.id === id && row.pending !== undefined ? previousOf(row) : row,
    );
    if (job?.id === id) return;
    await this.#scheduler.stopRun(location, id);
    if (job?.chain === undefined && job?.state !== 'active')
      await this.#host.kv.protections.release(protectionOwner(location), signal);
    void this.#scheduler.announce();
    await this.#scheduler.atMostBriefly(this.#removeMarker({ location, id }));
  }

  async #removeMarker(job: Pick<Job, 'location' | 'id'> | undefined): Promise<void> {
    if (job === undefined) return;
    try {
      const store = this.#host.ports.open(job.location);
      await store.remove(jobMarkerName(job.id), new AbortController().signal);
    } catch (error) {
      // A marker is empty, and one without a job has no effect.
      if (!(error instanceof BackupError)) throw error;
    }
  }

  async #forgetOldest(jobs: readonly Job[], except: string, signal: AbortSignal): Promise<void> {
    const others = jobs.filter(({ location }) => location !== except);
    const oldest = others
      .filter(({ state }) => state !== 'active')
      .sort((a, b) => a.wantedTs - b.wantedTs)
      .slice(0, Math.max(0, others.length + 1 - JOB_ROWS_MAX));
    for (const { location, id } of oldest) {
      const left = await this.#rows.update(location, signal, (row) =>
        row?.id === id ? undefined : row,
      );
      if (left === undefined)
        await this.#host.kv.protections.release(protectionOwner(location), signal);
    }
  }
}

/** Returns the row that a pending job has replaced, with the damage that the job has found since. */
function previousOf({ pending, damage }: Job): Job | undefined {
  return pending?.previous && { ...pending.previous, damage };
}

function resultOf(
  job: Job,
  written: Written | undefined,
  notices: readonly string[],
  warnings: readonly string[],
): BackupResult {
  if (written === undefined) throw failureOf(job);
  const { location, retentionError } = job;
  const { kind, ts, sizeBytes } = written;
  const all = retentionError === undefined ? warnings : [...warnings, retentionError];
  return { location, kind, restorableTo: ts, sizeBytes, notices, warnings: all };
}

function failureOf(job: Job | undefined): Error {
  if (job?.error === undefined) return new KvError('cancelled', 'the backup job was cancelled');
  return new BackupError(job.error.code, job.error.message, job.error.hint);
}

function inUse({ location, kind, pending }: Job): BackupError {
  const isRunning = kind === 'continuous' && pending === undefined;
  return new BackupError(
    'in_use',
    isRunning
      ? `a continuous backup with another key is writing to "${location}"`
      : `another backup to "${location}" is in progress`,
    isRunning
      ? 'Omit the options "key" and "unencrypted", or use another location.'
      : 'Wait until SHOW BACKUP JOBS shows that it is done, or end it with CANCEL BACKUP.',
  );
}
