/**
 * Runs a continuous backup. One loop writes a segment every `SEGMENT_MS`. Another takes the full backups, checks
 * the stored files and applies the retention, so that none of this delays the segments. Both retry for as long as the
 * job exists, and hold no changes in memory meanwhile: the protection keeps the history, and a new feed reads it again.
 */
import type { Archive } from '../../../storage/backup/archive.ts';
import { uninterruptible } from '../../../storage/backup/archive.ts';
import { ManifestTaken } from '../../../storage/backup/file-writer.ts';
import { removeUnestablished } from '../../../storage/backup/retention.ts';
import type { ChainEnd } from '../../../storage/backup/writers.ts';
import { must } from '../../../base/assert.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import { archiveAt, isStoreFull, sleep } from './backup-host.ts';
import { FeedSegments } from './feed-segments.ts';
import { CheckSchedule, withDamage } from './job-checks.ts';
import type { Job, JobChain, JobError, Written } from './job-rows.ts';
import { currentDamage } from './job-rows.ts';
import type { JobRun } from './job-run.ts';
import { chainEndedBy, writtenOf } from './job-run.ts';
import { threshold } from '../../../base/thresholds.ts';

const SEGMENT_MS = 10_000;
const RETRY_MS = 1000;
/**
 * After this many failed segments in a row, the node gives up its claim, in case another node can do better. A new
 * runner needs two tries, because the first can find a segment that its predecessor has not recorded.
 */
const SEGMENT_TRIES_MAX = threshold('continuous-job.SEGMENT_TRIES_MAX', 3, 2);
const FULL_RETRY_MAX_MS = 600_000;
const CLEAN_UP_MS = 3_600_000;
const CLEAN_UP_RETRY_MS = 60_000;

/** Ends only by throwing: when the run is aborted, or when the job should move to another node. */
export async function runContinuous(run: JobRun): Promise<never> {
  const { env } = run.host;
  let reason: string | undefined;
  for (let pauseMs = 0; ;) {
    const begunMs = env.clock.monotonicMs();
    try {
      const isNew = run.job.pending !== undefined;
      const chain = await (reason === undefined ? run.resumeChain(isNew) : restart(run, reason));
      await new ChainWriter(run, chain).write();
    } catch (error) {
      run.signal.throwIfAborted();
      reason = chainEndedBy(error);
      if (reason === undefined) throw error;
      // A disk that stays nearly full ends every chain at once. That must not fill the store with full backups.
      if (env.clock.monotonicMs() - begunMs > 2 * FULL_RETRY_MAX_MS) pauseMs = 0;
      if (pauseMs > 2 * RETRY_MS) {
        await run.update((job) => ({ ...job, error: run.errorOf(error) }));
        await sleep(env, pauseMs, run.signal);
      }
      pauseMs = Math.min(2 * pauseMs + RETRY_MS, FULL_RETRY_MAX_MS);
    }
  }
}

async function restart(run: JobRun, reason: string): Promise<Omit<JobChain, 'lastFull'>> {
  const { chain, location } = run.job;
  if (chain !== undefined) {
    reached('backup: a continuous backup began a new chain');
    run.host.env.log.warn({ location, reason }, 'backup: starting a new chain with a full backup');
    await run.update((job) => ({
      ...job,
      chain: undefined,
      damage: currentDamage(job),
      restart: reason,
    }));
  }
  return run.newChain();
}

class ChainWriter {
  readonly #run: JobRun;
  readonly #chain: Omit<JobChain, 'lastFull'>;
  readonly #abort = new AbortController();
  readonly #archive: Archive;
  readonly #errors: { segment?: JobError | undefined; full?: JobError | undefined } = {};
  #end: ChainEnd;
  #lastFull: Written | undefined;
  #lastSegment: Written | undefined;
  /** The monotonic time of the next clean-up, and the retention of the last one. */
  #cleanUp: { readonly dueMs: number; readonly keepMs: number | undefined } | undefined;
  #cleanUpRetryMs = CLEAN_UP_RETRY_MS;
  #isCleaning = false;

  constructor(run: JobRun, chain: Omit<JobChain, 'lastFull'> & Partial<JobChain>) {
    this.#run = run;
    this.#chain = chain;
    this.#end = chain.end;
    this.#lastFull = chain.lastFull;
    this.#archive = archiveAt(run.host, run.job.location, this.#abort.signal, run.mayRetryLong);
  }

  async write(): Promise<never> {
    const { signal } = this.#run;
    const stop = (): void => this.#abort.abort(signal.reason);
    signal.throwIfAborted();
    signal.addEventListener('abort', stop);
    // The loop of full backups comes first, so that it holds the protection before a segment can advance it.
    const loops = [this.#takeFulls(), this.#writeSegments()];
    try {
      return await Promise.race(loops);
    } finally {
      signal.removeEventListener('abort', stop);
      stop();
      await Promise.allSettled(loops);
      if (this.#lastFull === undefined) {
        const archive = uninterruptible(this.#archive);
        await removeUnestablished(archive, this.#chain.name).catch(() => undefined);
      }
    }
  }

  async #writeSegments(): Promise<never> {
    const run = this.#run;
    for (let failures = 0, isTaken = false; ;) {
      const { number } = this.#end;
      try {
        if (isTaken) this.#end = await run.storedEnd(this.#chain.name, this.#end);
        await this.#followFeed();
      } catch (error) {
        this.#archive.signal.throwIfAborted();
        if (chainEndedBy(error) !== undefined) throw error;
        failures = this.#end.number > number ? 1 : failures + 1;
        isTaken = error instanceof ManifestTaken;
        // The other writer was an earlier runner, or an earlier try whose outcome was unknown.
        if (isTaken && failures < SEGMENT_TRIES_MAX.value) continue;
        // A clean-up must get the time to make room in a full store.
        const isBusy = run.isTakingFull || (this.#isCleaning && isStoreFull(error));
        if (failures >= SEGMENT_TRIES_MAX.value && !isBusy) throw error;
        await this.#fail('segment', error, RETRY_MS);
      }
    }
  }

  async #followFeed(): Promise<never> {
    const run = this.#run;
    const { host, wakeup } = run;
    const options = { end: this.#end, isPrompt: false, wakeup };
    const segments = new FeedSegments(host, this.#archive, run.targetOf(this.#chain.name), options);
    run.segments = segments;
    // A chain that has been interrupted catches up without waiting for the interval.
    const resumedTs = this.#lastFull === undefined ? TS_ZERO : host.kv.now();
    const wantedTs = (): Timestamp =>
      this.#end.ts < resumedTs ? resumedTs : this.#run.job.wantedTs;
    let endedMs = host.env.clock.monotonicMs();
    const beforeCommit = (to: Timestamp): Promise<void> => {
      endedMs = host.env.clock.monotonicMs();
      return run.beforeSegment(to);
    };
    try {
      for (;;) {
        const header = await segments.write({
          wantedTs,
          dueMs: endedMs + SEGMENT_MS,
          beforeCommit,
        });
        this.#end = segments.end;
        this.#lastSegment = writtenOf(header);
        this.#errors.segment = undefined;
        await this.#record();
        await run.advance(header.to);
      }
    } finally {
      run.segments = undefined;
      segments.close();
    }
  }

  async #takeFulls(): Promise<never> {
    const run = this.#run;
    const checks = new CheckSchedule(run.host, { isRunning: true });
    let isFirst = this.#lastFull === undefined;
    for (let retryMs = RETRY_MS; ; isFirst = false) {
      try {
        if (!isFirst) await this.#cleanUpIfDue();
        if (this.#isFullDue()) await this.#takeFull(isFirst);
        else if (checks.isDue) await this.#check(checks);
        else await run.wakeup.wait(RETRY_MS, this.#archive.signal);
        this.#errors.full = undefined;
        retryMs = RETRY_MS;
      } catch (error) {
        this.#archive.signal.throwIfAborted();
        await this.#fail('full', error, retryMs);
        retryMs = Math.min(2 * retryMs, FULL_RETRY_MAX_MS);
      }
    }
  }

  async #takeFull(isFirst: boolean): Promise<void> {
    this.#cleanUp = undefined;
    const { ts } = this.#end;
    const { name } = this.#chain;
    this.#lastFull = await this.#run.takeFull(this.#archive, name, ts, isFirst ? ts : undefined);
    this.#errors.full = undefined;
    await this.#record();
  }

  /** Damage hides the restorable point, and makes a full backup due. */
  async #check(checks: CheckSchedule): Promise<void> {
    const run = this.#run;
    const point = { chain: this.#chain.name, fullTs: must(this.#lastFull).ts, end: this.#end };
    const check = await checks.run(this.#archive, point);
    if (check.damage === undefined) return;
    const fields = { location: run.job.location, reason: check.damage.message };
    run.host.env.log.warn(fields, 'backup: taking a full backup to replace damaged files');
    await run.update((job) => withDamage(job, check));
  }

  async #cleanUpIfDue(): Promise<void> {
    const run = this.#run;
    const { clock } = run.host.env;
    const { keepMs } = run.job;
    const planned = this.#cleanUp;
    if (planned !== undefined && planned.keepMs === keepMs && clock.monotonicMs() < planned.dueMs)
      return;
    this.#isCleaning = true;
    try {
      await run.cleanUp(this.#archive, this.#chain.name, keepMs);
    } finally {
      this.#isCleaning = false;
    }
    const hasFailed = run.job.retentionError !== undefined;
    const pauseMs = hasFailed ? this.#cleanUpRetryMs : CLEAN_UP_MS;
    this.#cleanUpRetryMs = hasFailed ? Math.min(2 * pauseMs, CLEAN_UP_MS) : CLEAN_UP_RETRY_MS;
    this.#cleanUp = { dueMs: clock.monotonicMs() + pauseMs, keepMs };
  }

  #isFullDue(): boolean {
    const { fullEveryMs, wantedFullTs = TS_ZERO } = this.#run.job;
    const last = this.#lastFull?.ts;
    if (last === undefined || last < wantedFullTs) return true;
    const history = this.#run.host.kv.clockHistory();
    return history.ageMsOf(last) - history.ageMsOf(this.#end.ts) >= must(fullEveryMs);
  }

  /** Shows the error in the job's row, and waits. A statement that asks for a backup ends the wait. */
  async #fail(loop: 'segment' | 'full', error: unknown, waitMs: number): Promise<void> {
    const run = this.#run;
    const { clock, log } = run.host.env;
    const failure = run.errorOf(error);
    if (failure.message !== this.#errors[loop]?.message)
      log.warn({ location: run.job.location, error: failure.message }, 'backup: retrying');
    this.#errors[loop] = failure;
    const { wantedTs } = run.job;
    await this.#record().catch(() => undefined);
    const untilMs = clock.monotonicMs() + waitMs;
    while (clock.monotonicMs() < untilMs && run.job.wantedTs === wantedTs)
      await run.wakeup.wait(untilMs - clock.monotonicMs(), this.#archive.signal);
    this.#archive.signal.throwIfAborted();
  }

  /** Writes the present state to the job's row. */
  #record(): Promise<void> {
    return this.#run.update((job): Job => {
      const [lastFull, segment] = [this.#lastFull, this.#lastSegment];
      const error = this.#errors.segment ?? this.#errors.full;
      if (lastFull === undefined) return { ...job, error };
      const chain = { ...this.#chain, end: this.#end, lastFull };
      const written = segment !== undefined && segment.ts > lastFull.ts ? segment : lastFull;
      const isNewest = written.ts >= (job.newest?.ts ?? TS_ZERO);
      const newest = isNewest ? written : job.newest;
      const isConfirmed = written.ts >= job.wantedTs;
      return { ...job, error, chain, newest, pending: isConfirmed ? undefined : job.pending };
    });
  }
}
