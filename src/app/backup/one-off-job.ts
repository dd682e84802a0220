/**
 * Runs a full or incremental backup to its end. An error of the store fails the job at once. An error of the cluster,
 * such as a range without a leader, is retried a few times.
 */
import { ManifestTaken } from '../../../storage/backup/file-writer.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { maxTimestamp } from '../../../base/timestamp.ts';
import { protectionOwner, sleep } from './backup-host.ts';
import { FeedSegments } from './feed-segments.ts';
import type { Job } from './job-rows.ts';
import type { JobRun } from './job-run.ts';
import { chainEndedBy, writtenOf } from './job-run.ts';

const TRIES_MAX = 10;
const RETRY_MS = 1000;

type Outcome = Pick<Job, 'chain' | 'newest' | 'restart'>;

/** `isTakeover` says that an earlier runner may have left files. */
export async function runOneOff(run: JobRun, isTakeover: boolean): Promise<void> {
  const { archive, host, signal } = run;
  try {
    if (isTakeover) await retrying(run, () => run.cleanUp(archive, run.job.chain?.name, undefined));
    const outcome = await retrying(run, () => takeBackup(run));
    await retrying(run, () => run.update((job) => ({ ...job, ...outcome, pending: undefined })));
    await retrying(run, () => run.cleanUp(archive, outcome.chain?.name, run.job.keepMs));
    await retrying(run, () => finish(run, { state: 'done', error: undefined }));
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof KvError && run.job.pending === undefined) throw error;
    const failure = run.errorOf(error);
    host.env.log.warn({ location: run.job.location, error: failure.message }, 'backup: failed');
    await finish(run, { state: 'failed', error: failure });
  }
}

async function finish(run: JobRun, end: Pick<Job, 'state' | 'error'>): Promise<void> {
  await run.update((job) => job);
  const { chain, location } = run.job;
  if (chain === undefined)
    await run.host.kv.protections.release(protectionOwner(location), run.signal);
  await run.update((job) => ({ ...job, ...end }));
}

async function retrying<T>(run: JobRun, work: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await work();
    } catch (error) {
      const mayPass = error instanceof KvError || error instanceof ManifestTaken;
      if (!mayPass || tries >= TRIES_MAX) throw error;
      await sleep(run.host.env, RETRY_MS, run.signal);
    }
  }
}

async function takeBackup(run: JobRun): Promise<Outcome> {
  const { kind, pending, chain, newest, restart } = run.job;
  if (pending === undefined) return { chain, newest, restart };
  if (kind !== 'incremental') return takeFull(run);
  try {
    return await takeIncremental(run);
  } catch (error) {
    const reason = chainEndedBy(error);
    if (reason === undefined) throw error;
    return { ...(await takeFull(run)), restart: reason };
  }
}

async function takeFull(run: JobRun): Promise<Outcome> {
  const chain = await run.newChain();
  const newest = await run.takeFull(run.archive, chain.name, chain.end.ts, chain.end.ts);
  if (run.job.kind === 'standalone') return { chain: run.job.chain, newest };
  await advanceIfKept(run, newest.ts);
  return { chain: { ...chain, lastFull: newest }, newest };
}

async function takeIncremental(run: JobRun): Promise<Outcome> {
  const { host, archive, wakeup } = run;
  const chain = await run.resumeChain(true);
  const { end } = chain;
  const options = { end, isPrompt: true, wakeup };
  const segments = new FeedSegments(host, archive, run.targetOf(chain.name), options);
  run.segments = segments;
  try {
    const wantedTs = maxTimestamp(run.job.wantedTs, (end.ts + 1) as Timestamp);
    const plan = { wantedTs: () => wantedTs, dueMs: undefined, beforeCommit: run.beforeSegment };
    const newest = writtenOf(await segments.write(plan));
    await advanceIfKept(run, newest.ts);
    return { chain: { ...chain, end: segments.end }, newest };
  } finally {
    run.segments = undefined;
    segments.close();
  }
}

/** The backup is durable, so a lost protection affects only the next one, which will notice. */
async function advanceIfKept(run: JobRun, ts: Timestamp): Promise<void> {
  await retrying(run, () => run.advance(ts)).catch((error: unknown) => {
    if (chainEndedBy(error) === undefined) throw error;
  });
}
