/**
 * Decides when the stored files of a job are checked and how much a check may read, and records damage in the job's
 * row. A row with damage shows no restorable point until a newer full backup exists.
 */
import type { Archive } from '../../../storage/backup/archive.ts';
import { DamagedFile } from '../../../storage/backup/archive.ts';
import { manifestOf, parseManifestName } from '../../../storage/backup/names.ts';
import type {
  ExpectedPoint,
  PointCheck,
  ScrubPosition,
} from '../../../storage/backup/point-check.ts';
import { checkPoint } from '../../../storage/backup/point-check.ts';
import { must } from '../../../base/assert.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../../base/timestamp.ts';
import type { BackupEnv, BackupHost } from './backup-host.ts';
import { archiveAt, messageOf } from './backup-host.ts';
import type { Job, JobChain, JobRows } from './job-rows.ts';
import { restorablePoint } from './job-rows.ts';
import { BACKUP_QUESTIONS } from './questions.ts';
import { threshold } from '../../../base/thresholds.ts';

/** An incremental backup scrubs this much of its chain. A continuous one does so in each `PAUSE_MAX_MS`. */
const SCRUB_BYTES = threshold('job-checks.SCRUB_BYTES', 256 << 20, 1024);
const PAUSE_MIN_MS = 30_000;
const PAUSE_MAX_MS = 3_600_000;
/** The pause between checks grows with the chain, which limits the average rate of requests. */
const PAUSE_PER_MANIFEST_MS = 500;

function pointOfChain({ name, lastFull, end }: JobChain): ExpectedPoint {
  return { chain: name, fullTs: lastFull.ts, end };
}

/** The newest backup is not in the job's chain if it is a standalone one. */
function newestPointOf({ newest, chain }: Job): ExpectedPoint | undefined {
  if (newest === undefined) return undefined;
  const name = must(parseManifestName(newest.manifest)).chain;
  if (name === chain?.name) return pointOfChain(chain);
  return newest.kind === 'full' ? { chain: name, fullTs: newest.ts, end: undefined } : undefined;
}

/** Checks a chain before a statement adds to it. */
export function checkChain(
  { memory }: BackupHost,
  archive: Archive,
  chain: JobChain,
): Promise<PointCheck> {
  const options = { budgetBytes: SCRUB_BYTES.value, scrubFrom: chain.scrubFrom };
  return memory.during(archive, (each) => checkPoint(each, pointOfChain(chain), options));
}

/** Records the damage that a check has found, if any, and asks a continuous job for a newer full backup. */
export function withDamage(
  job: Job,
  { damage, untilTs }: Pick<PointCheck, 'damage' | 'untilTs'>,
): Job {
  if (damage === undefined || (job.damage?.untilTs ?? -1) >= untilTs) return job;
  return {
    ...job,
    damage: { manifest: manifestOf(damage.file), message: damage.message, untilTs },
    wantedFullTs: maxTimestamp(job.wantedFullTs ?? TS_ZERO, (untilTs + 1) as Timestamp),
  };
}

/** Paces the repeated checks of one location. Only those of a running job scrub data files. */
export class CheckSchedule {
  readonly #clock: BackupEnv['clock'];
  readonly #memory: BackupHost['memory'];
  readonly #isRunning: boolean;
  #lastMs: number;
  #pauseMs = PAUSE_MIN_MS;
  /** Negative after a scrub has ended with a file that was larger than its budget. */
  #budgetBytes = 0;
  #scrubFrom: ScrubPosition | undefined;

  constructor(
    { env: { clock }, memory }: BackupHost,
    { isRunning }: { readonly isRunning: boolean },
  ) {
    this.#clock = clock;
    this.#memory = memory;
    this.#isRunning = isRunning;
    this.#lastMs = clock.monotonicMs();
  }

  get isDue(): boolean {
    return this.#clock.monotonicMs() >= this.#lastMs + this.#pauseMs;
  }

  async run(archive: Archive, point: ExpectedPoint): Promise<PointCheck> {
    const earnedBytes = this.#isRunning ? (SCRUB_BYTES.value * this.#pauseMs) / PAUSE_MAX_MS : 0;
    const budgetBytes = Math.min(SCRUB_BYTES.value, this.#budgetBytes + earnedBytes);
    try {
      const options = { budgetBytes, scrubFrom: this.#scrubFrom };
      const check = await this.#memory.during(archive, (each) => checkPoint(each, point, options));
      this.#budgetBytes = budgetBytes - check.scrubbedBytes;
      this.#scrubFrom = check.scrubFrom;
      // A store that keeps losing files must not cause one full backup after another. Idle locations back off too.
      const leastMs =
        check.damage === undefined && this.#isRunning ? PAUSE_MIN_MS : 2 * this.#pauseMs;
      const pauseMs = Math.max(leastMs, check.manifestCount * PAUSE_PER_MANIFEST_MS);
      this.#pauseMs = Math.min(pauseMs, PAUSE_MAX_MS);
      return check;
    } catch (error) {
      if (!this.#isRunning) this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MAX_MS);
      throw error;
    } finally {
      this.#lastMs = this.#clock.monotonicMs();
    }
  }
}

/** The checks that do not belong to a running job. */
export class JobChecks {
  readonly #host: BackupHost;
  readonly #rows: JobRows;
  readonly #announce: () => Promise<void>;
  /** By the id of the job. */
  #schedules = new Map<string, CheckSchedule>();
  #isChecking = false;

  constructor(host: BackupHost, rows: JobRows, announce: () => Promise<void>) {
    this.#host = host;
    this.#rows = rows;
    this.#announce = announce;
  }

  /**
   * Starts a check of one job that no node is running, if one is due. Only the node that ran a finished job checks it,
   * because the directory of a one-off backup need not be visible to the others.
   */
  checkIdle(jobs: readonly Job[], signal: AbortSignal): void {
    const { kv } = this.#host;
    if (this.#isChecking) return;
    const isOwn = ({ state, runner }: Job): boolean =>
      state === 'active' ? runner === undefined : runner?.nodeId === kv.nodeId;
    const own = jobs.filter(
      (job) => isOwn(job) && restorablePoint(job) !== undefined && newestPointOf(job) !== undefined,
    );
    const before = this.#schedules;
    this.#schedules = new Map(
      own.map(({ id }) => [
        id,
        before.get(id) ?? new CheckSchedule(this.#host, { isRunning: false }),
      ]),
    );
    const job = own.find(({ id }) => this.#schedules.get(id)?.isDue === true);
    if (job === undefined) return;
    this.#isChecking = true;
    void this.#check(job, must(this.#schedules.get(job.id)), signal)
      .catch((error: unknown) => this.#logFailure(job.location, error, signal))
      .finally(() => (this.#isChecking = false));
  }

  /**
   * Has the job's own node check its files at once, after a verification has not found them. The node that verified
   * cannot decide that they are lost, because it may not see that node's directory.
   */
  async checkAtRunner(job: Job, signal: AbortSignal): Promise<void> {
    const { kv } = this.#host;
    const { location, runner } = job;
    if (restorablePoint(job) === undefined) return;
    if (runner === undefined || runner.nodeId === kv.nodeId) await this.checkNow(location, signal);
    else await kv.peers.askPeer(runner.nodeId, BACKUP_QUESTIONS.check, { location });
  }

  /** Checks that the files of a job's newest point exist. It logs a failure, and never rejects. */
  async checkNow(location: string, signal: AbortSignal): Promise<void> {
    try {
      const job = await this.#rows.get(location, signal);
      if (job === undefined || newestPointOf(job) === undefined) return;
      await this.#check(job, new CheckSchedule(this.#host, { isRunning: false }), signal);
    } catch (error) {
      this.#logFailure(location, error, signal);
    }
  }

  #logFailure(location: string, error: unknown, signal: AbortSignal): void {
    const fields = { location, error: messageOf(error) };
    if (!signal.aborted) this.#host.env.log.warn(fields, 'backup: could not check the files');
  }

  async #check(job: Job, schedule: CheckSchedule, signal: AbortSignal): Promise<void> {
    // Waiting for this store would delay the checks of other locations.
    const archive = archiveAt(this.#host, job.location, signal, () => false);
    const check = await schedule.run(archive, must(newestPointOf(job))).catch((error: unknown) => {
      // A deleted bucket is lost data, unlike a store that is down.
      if (!(error instanceof BackupError) || error.code !== 'bad_location') throw error;
      const { manifest, ts } = must(job.newest);
      return {
        damage: new DamagedFile(archive, manifest, `is missing: ${error.message}`),
        untilTs: ts,
      };
    });
    if (check.damage !== undefined)
      await this.#update(job, signal, (row) => withDamage(row, check));
  }

  /** `job` is the row from before the verification, and `damaged` has its findings by the name of the manifest. */
  async recordVerification(
    archive: Archive,
    job: Job,
    damaged: ReadonlyMap<string, DamagedFile>,
  ): Promise<void> {
    const { damage } = job;
    const point = newestPointOf(job);
    if (point === undefined || (damaged.size === 0 && damage === undefined)) return;
    const check = await checkPoint(archive, point, { budgetBytes: 0, known: damaged });
    const isRepaired =
      check.damage === undefined && damage !== undefined && !damaged.has(damage.manifest);
    await this.#update(job, archive.signal, (row) =>
      isRepaired && row.damage?.untilTs === damage.untilTs
        ? { ...row, damage: undefined }
        : withDamage(row, check),
    );
  }

  async #update(
    { location, id }: Job,
    signal: AbortSignal,
    change: (job: Job) => Job,
  ): Promise<void> {
    await this.#rows.update(location, signal, (row) => (row?.id === id ? change(row) : row));
    await this.#announce();
  }
}
