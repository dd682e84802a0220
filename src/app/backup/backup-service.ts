/** A node's implementation of `Backups`. Reads of a location run on the node that is asked, and writes run as jobs. */
import type { Archive } from '../../../storage/backup/archive.ts';
import { DamagedFile, exists } from '../../../storage/backup/archive.ts';
import type { Chain } from '../../../storage/backup/chains.ts';
import { listChains } from '../../../storage/backup/chains.ts';
import { listIntervals } from '../../../storage/backup/listing.ts';
import { manifestOf, sourceOfChain } from '../../../storage/backup/names.ts';
import type { RestorePoint } from '../../../storage/backup/restore-point.ts';
import { chooseRestorePoint } from '../../../storage/backup/restore-point.ts';
import { Snapshot } from '../../../storage/backup/snapshot.ts';
import { checkPlaintext } from '../../../storage/backup/stored-settings.ts';
import { verifyArchive } from '../../../storage/backup/verify.ts';
import { isSameLocation, parseBackupLocation } from '../../../base/kv/backup-location.ts';
import type {
  BackupClock,
  BackupJobStatus,
  BackupListing,
  BackupRequest,
  BackupResult,
  BackupSnapshot,
  Backups,
  OpenOptions,
  ReserveMemory,
  VerifyOptions,
  VerifyResult,
} from '../../../base/kv/backups.ts';
import { BackupError, CLOCK_AHEAD_MAX_MS } from '../../../base/kv/backups.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { addMs, maxTimestamp } from '../../../base/timestamp.ts';
import type { BackupHost } from './backup-host.ts';
import { archiveAt, cancellable } from './backup-host.ts';
import { droppedIndexOf } from './full-scan.ts';
import { JobChecks } from './job-checks.ts';
import { JobMonitor } from './job-monitor.ts';
import { JobRequests } from './job-requests.ts';
import type { Job } from './job-rows.ts';
import { JobRows, chainKeysOf } from './job-rows.ts';
import { JobScheduler } from './job-scheduler.ts';
import { jobStatuses } from './job-status.ts';
import { OpenSnapshot } from './open-snapshot.ts';
import { BACKUP_QUESTIONS } from './questions.ts';
import { readBackupClock } from './backup-clock.ts';

export class BackupService implements Backups {
  readonly monitor: JobMonitor;
  readonly #host: BackupHost;
  readonly #rows: JobRows;
  readonly #scheduler: JobScheduler;
  readonly #requests: JobRequests;
  readonly #checks: JobChecks;

  constructor(host: BackupHost) {
    this.#host = host;
    this.#rows = new JobRows(host.kv);
    this.#scheduler = new JobScheduler(host, this.#rows);
    this.#requests = new JobRequests(host, this.#rows, this.#scheduler);
    this.#checks = new JobChecks(host, this.#rows, () => this.#scheduler.announce());
    this.monitor = new JobMonitor(host, this.#scheduler, this.#checks);
    host.ports.retries?.listen((location, error) =>
      host.env.log.warn({ location, error }, 'backup: waiting for the store'),
    );
  }

  onRetry(location: string, listener: (reason: string) => void): () => void {
    const stop = this.#host.ports.retries?.listen((failing, reason) => {
      if (isSameLocation(location, failing)) listener(reason);
    });
    return () => stop?.();
  }

  /** Looks for jobs to resume. Call it once the node can read. */
  start(): void {
    this.#scheduler.refresh();
  }

  /** From now on, the end of a session does not cancel the backup that it is waiting for. */
  drain(): void {
    this.#requests.isLeaving = true;
  }

  stop(): Promise<void> {
    this.drain();
    this.monitor.stop();
    return this.#scheduler.stop();
  }

  backUp(location: string, request: BackupRequest, signal: AbortSignal): Promise<BackupResult> {
    return this.#at(location, { signal }, (archive) => this.#requests.backUp(archive, request));
  }

  cancel(location: string, signal: AbortSignal): Promise<boolean> {
    return this.#requests.cancel(parseBackupLocation(location).canonical, signal);
  }

  /** While nothing is going on, it reads at the closed timestamp, which sends no message and wakes no range. */
  async jobs(signal: AbortSignal): Promise<readonly BackupJobStatus[]> {
    const { kv } = this.#host;
    const closedTs = kv.closedTime();
    if (closedTs > this.#scheduler.busyUntil) {
      const old = await this.#rows.list(signal, closedTs).catch((error: unknown) => {
        if (error instanceof KvError && error.code === 'too_old') return undefined;
        throw error;
      });
      if (old?.jobs.every(({ state }) => state !== 'active') === true)
        return jobStatuses(old.jobs, []);
      if (old !== undefined) this.#scheduler.refresh();
    }
    const [{ jobs }, ofPeers] = await Promise.all([
      this.#rows.list(signal),
      kv.peers.askPeers(BACKUP_QUESTIONS.activity, {}),
    ]);
    return jobStatuses(jobs, [...this.#scheduler.activity(), ...ofPeers.flat()]);
  }

  clockOf(
    location: string,
    near: Timestamp,
    options: Omit<OpenOptions, 'asOf'>,
  ): Promise<BackupClock | undefined> {
    return this.#at(location, options, async (archive) =>
      readBackupClock(archive, near, await this.#rows.source(options.signal, undefined), options),
    );
  }

  open(location: string, options: OpenOptions): Promise<BackupSnapshot> {
    const { asOf, key, onWarning, refusesPlaintext, signal, reserve } = options;
    return this.#at(location, { signal, reserve }, async (archive) => {
      const job = await this.#requests.catchUp(archive.store.location, asOf, signal);
      const source = job?.source ?? (await this.#rows.source(signal, undefined));
      const chains = await listChains(archive);
      if (job?.newest !== undefined && (asOf === undefined || asOf <= job.newest.ts)) {
        const newestTs = Math.max(...ownChains(chains, job).map((chain) => chain.newestTs));
        const lost =
          (asOf ?? job.newest.ts) > newestTs ? await lostNewest(archive, chains, job) : undefined;
        if (lost !== undefined) throw lost;
      }
      const point = chooseRestorePoint(archive, chains, asOf, source);
      const clusterVersion = this.#host.kv.clusterVersion();
      const snapshot = await Snapshot.open({ ...archive, clusterVersion }, point, key);
      if (snapshot.full.key === undefined) {
        const own = chainKeysOf(job);
        await checkPlaintext(archive, chains, [point], { own, onWarning, refusesPlaintext });
      }
      const endTs = endOfHistory(chains, point, this.#host.kv.now());
      const place = { location: archive.store.location, nodeId: this.#host.kv.nodeId };
      return new OpenSnapshot(snapshot, this.#scheduler, { ...place, ts: point.ts, endTs, signal });
    });
  }

  list(location: string, signal: AbortSignal, reserve?: ReserveMemory): Promise<BackupListing> {
    return this.#at(location, { signal, reserve }, async (archive) => {
      const { damage } = (await this.#rows.get(archive.store.location, signal)) ?? {};
      const known = new Map<string, BackupError>();
      if (damage !== undefined)
        known.set(damage.manifest, new BackupError('damaged', damage.message, ''));
      return listIntervals(archive, known);
    });
  }

  /** The outcome also goes into the job's row, so that no status shows a damaged backup as restorable. */
  verify(location: string, options: VerifyOptions): Promise<VerifyResult> {
    return this.#at(location, options, async (archive) => {
      const job = await this.#rows.get(archive.store.location, options.signal);
      const damaged = new Map<string, DamagedFile>();
      const onDamage = (error: DamagedFile): void => {
        damaged.set(manifestOf(error.file), error);
        options.onDamage(error);
      };
      const onFailure = async (error: unknown): Promise<never> => {
        if (job !== undefined && error instanceof BackupError)
          await this.#checks.checkAtRunner(job, options.signal);
        throw error;
      };
      const chains = await listChains(archive).catch(onFailure);
      const own = chainKeysOf(job);
      const result = await verifyArchive(archive, chains, {
        ...options,
        own,
        onDamage,
        droppedIndexOf,
      }).catch(onFailure);
      if (job === undefined) return result;
      if (ownChains(chains, job).length === 0)
        await this.#checks.checkAtRunner(job, options.signal);
      const lost = await lostNewest(archive, chains, job);
      if (lost !== undefined && !damaged.has(lost.file)) {
        // If the job has written more meanwhile, the manifest may have expired. The listing shows any gap that it
        // leaves.
        const latest = await this.#rows.get(archive.store.location, options.signal);
        if (latest?.newest?.manifest === lost.file) onDamage(lost);
      }
      await this.#checks.recordVerification(archive, job, damaged);
      return result;
    });
  }

  #at<T>(
    location: string,
    { signal, reserve }: Pick<OpenOptions, 'signal' | 'reserve'>,
    work: (archive: Archive) => Promise<T>,
  ): Promise<T> {
    return cancellable(signal, () => work({ ...archiveAt(this.#host, location, signal), reserve }));
  }
}

/** See `BackupSnapshot.endTs`. */
function endOfHistory(chains: readonly Chain[], point: RestorePoint, now: Timestamp): Timestamp {
  const source = sourceOfChain(point.chain.name);
  return chains
    .filter(({ name, isEstablished }) => isEstablished && sourceOfChain(name) === source)
    .map(({ newestTs }) => newestTs)
    .filter((ts) => ts <= addMs(now, CLOCK_AHEAD_MAX_MS))
    .reduce(maxTimestamp, point.ts);
}

function ownChains(chains: readonly Chain[], { source }: Job): Chain[] {
  return chains.filter(({ name }) => sourceOfChain(name) === source);
}

/** A listing cannot show that the last segments of a continuous backup are gone, but the job's row can. */
async function lostNewest(
  archive: Archive,
  chains: readonly Chain[],
  job: Job,
): Promise<DamagedFile | undefined> {
  const manifest = job.newest?.manifest;
  if (manifest === undefined || ownChains(chains, job).length === 0) return undefined;
  return (await exists(archive, manifest))
    ? undefined
    : new DamagedFile(archive, manifest, 'is missing');
}
