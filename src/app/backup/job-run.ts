/**
 * One node's claim on a job, and the steps that one-off and continuous jobs share.
 *
 * Safety does not rest on there being only one runner. Every change of the job's row checks the runner's token in the
 * same transaction, and two writers of a segment collide on its manifest.
 */
import type { Archive } from '../../../storage/backup/archive.ts';
import { exists, randomName } from '../../../storage/backup/archive.ts';
import { isUnreadable, listChains } from '../../../storage/backup/chains.ts';
import type { NamedKey } from '../../../storage/backup/encryption.ts';
import type { ChainTarget } from '../../../storage/backup/file-writer.ts';
import type { Header } from '../../../storage/backup/manifest.ts';
import { ManifestReader } from '../../../storage/backup/manifest.ts';
import { chainName, jobMarkerName } from '../../../storage/backup/names.ts';
import type { PointCheck } from '../../../storage/backup/point-check.ts';
import { applyRetention } from '../../../storage/backup/retention.ts';
import type { ChainEnd } from '../../../storage/backup/writers.ts';
import { writeFull } from '../../../storage/backup/writers.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import type { Key } from '../../../base/span.ts';
import { CATALOG_SPAN, TABLES_SPAN } from '../../../base/kv/keyspace.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import { sizeOfPart } from '../../../base/packed-rows.ts';
import { ScratchError } from '../../../base/scratch.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp, minTimestamp } from '../../../base/timestamp.ts';
import type { BackupHost } from './backup-host.ts';
import { Wakeup, archiveAt, messageOf, protectionOwner, retentionClock } from './backup-host.ts';
import type { FeedSegments } from './feed-segments.ts';
import { scanAll } from './full-scan.ts';
import { checkChain, withDamage } from './job-checks.ts';
import type { Job, JobChain, JobError, JobRows, Written } from './job-rows.ts';
import { lastKeepOf } from './job-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A full backup that makes progress renews its protection at this interval. */
const RENEW_MS = 5000;
/** The size of a full backup is estimated again whenever its progress has grown by this factor and this many bytes. */
const ESTIMATE_GROWTH = 1.25;
const CALIBRATION_BYTES = threshold('job-run.CALIBRATION_BYTES', 8 << 20, 256);

/** The job cannot add to its chain any more. The message says why. */
class ChainEnded extends Error {
  override readonly name = 'ChainEnded';
}

const HISTORY_GONE = 'the history since the previous backup is no longer kept';

/** Returns why the chain cannot continue, if that is what the error means. */
export function chainEndedBy(error: unknown): string | undefined {
  if (error instanceof ChainEnded) return error.message;
  return error instanceof KvError && error.code === 'too_old' ? HISTORY_GONE : undefined;
}

export function writtenOf({ name, from, to, sizeBytes }: Header): Written {
  return { manifest: name, kind: from === to ? 'full' : 'incremental', ts: to, sizeBytes };
}

/** Throws unless this node sees the job's location and has its key. Returns the key. */
export async function checkAccess(archive: Archive, job: Job): Promise<NamedKey | undefined> {
  if (!(await exists(archive, jobMarkerName(job.id)))) {
    throw new BackupError(
      'not_configured',
      `the marker file "${jobMarkerName(job.id)}" of the backup job is not in "${job.location}"`,
      'Make sure that all nodes see the same directory or bucket. If it was emptied, run BACKUP again.',
    );
  }
  if (job.key === undefined) return undefined;
  return { name: job.key, bytes: await archive.ports.key(job.key) };
}

/** Throws `wrong_key` if this node's key of the chain's name is not the key that encrypted the chain. */
export async function checkChainKey(archive: Archive, { chain, key }: Job): Promise<void> {
  if (key === undefined || chain?.key !== key) return;
  try {
    await new ManifestReader(archive).read({ name: chain.lastFull.manifest });
  } catch (error) {
    if (!isUnreadable(error)) throw error;
  }
}

export class JobRun {
  readonly host: BackupHost;
  readonly archive: Archive;
  /** Notified when the row changes and when the feed delivers. */
  readonly wakeup: Wakeup;
  /** The progress of the running full backup, or zeros. */
  progress = { doneBytes: 0, totalBytes: 0 };
  /** The segments that are being written. */
  segments: FeedSegments | undefined;
  readonly #rows: JobRows;
  readonly #key: NamedKey | undefined;
  readonly #onChange: () => void;
  readonly #abort = new AbortController();
  #job: Job;
  /** The protection stays at or below this time, for a running full backup. */
  #heldTs: Timestamp | undefined;

  constructor(
    host: BackupHost,
    rows: JobRows,
    claimed: { readonly job: Job; readonly key: NamedKey | undefined },
    onChange: () => void,
  ) {
    this.host = host;
    this.#rows = rows;
    this.#job = claimed.job;
    this.#key = claimed.key;
    this.#onChange = onChange;
    this.archive = archiveAt(host, claimed.job.location, this.#abort.signal, this.mayRetryLong);
    this.wakeup = new Wakeup(host.env);
  }

  /** The job's row, as last seen. */
  get job(): Job {
    return this.#job;
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get isTakingFull(): boolean {
    return this.#heldTs !== undefined;
  }

  /** An established continuous job loses nothing by failing a segment, and can then move to a node that does better. */
  readonly mayRetryLong = (): boolean =>
    this.#job.kind !== 'continuous' || this.#job.pending !== undefined || this.isTakingFull;

  abort(): void {
    this.#abort.abort(new KvError('cancelled', 'the backup job has ended or moved'));
  }

  /** Changes the job's row. It aborts the run and throws if the job has been cancelled or taken over. */
  async update(change: (job: Job) => Job): Promise<void> {
    const { location, runner } = this.#job;
    const isOwn = (job: Job | undefined): job is Job => job?.runner?.token === runner?.token;
    const job = await this.#rows.update(location, this.signal, (row) =>
      isOwn(row) ? change(row) : row,
    );
    if (!isOwn(job)) this.abort();
    this.signal.throwIfAborted();
    this.#job = job ?? this.#job;
    this.wakeup.notify();
    this.#onChange();
  }

  errorOf(error: unknown): JobError {
    const ts = this.host.kv.now();
    if (error instanceof BackupError)
      return { code: error.code, message: error.message, hint: error.hint, ts };
    const isFull = error instanceof ScratchError && error.code === 'scratch_full';
    return {
      code: isFull ? 'store_full' : 'store_unavailable',
      message: `backup to "${this.#job.location}" failed: ${messageOf(error)}`,
      hint: 'Check the cluster with "quorate doctor", and try again.',
      ts,
    };
  }

  targetOf(chain: string): ChainTarget {
    const keepMs = (): number | undefined => lastKeepOf(this.#job);
    const { clusterId, kv } = this.host;
    return { chain, clusterId, key: this.#key, keepMs, release: () => kv.clusterVersion() };
  }

  /** Returns the chain that the job can continue. Throws `ChainEnded` if there is none. */
  async resumeChain(checksFiles: boolean): Promise<JobChain> {
    const { chain, key } = this.#job;
    if (chain === undefined) throw new ChainEnded('there is no previous backup to continue');
    if (chain.key !== key) throw new ChainEnded('the previous backup has another key');
    if (chain.recovery !== (await this.#rows.recovery(this.signal)))
      throw new ChainEnded('the cluster has been recovered since the previous backup');
    // Only progress renews the protection. Otherwise a job that keeps failing would hold back history forever.
    const owner = protectionOwner(this.#job.location);
    const protections = await this.host.kv.protections.list(this.signal);
    if (!protections.some((each) => each.owner === owner && each.lost === undefined))
      throw new ChainEnded(HISTORY_GONE);
    return checksFiles ? this.#checked(chain) : chain;
  }

  async #checked(chain: JobChain): Promise<JobChain> {
    const { damage } = this.#job;
    if (damage !== undefined && damage.untilTs >= chain.lastFull.ts)
      throw new ChainEnded(damage.message);
    const { scrubFrom } = await this.#requireIntact(chain);
    return { ...chain, end: await this.storedEnd(chain.name, chain.end), scrubFrom };
  }

  /** Records any damage, and then throws `ChainEnded`. */
  async #requireIntact(chain: JobChain): Promise<PointCheck> {
    const check = await checkChain(this.host, this.archive, chain);
    if (check.damage === undefined) return check;
    await this.update((job) => withDamage(job, check));
    throw new ChainEnded(check.damage.message);
  }

  /** Returns the end of the chain in the store, which must have reached `known`. */
  async storedEnd(name: string, known: ChainEnd): Promise<ChainEnd> {
    const [chain] = await this.host.memory.during(this.archive, (each) => listChains(each, name));
    if (chain?.end !== undefined && chain.end.number >= known.number) return chain.end;
    if (this.#job.chain?.name === name) await this.#requireIntact(this.#job.chain);
    throw new ChainEnded('files of the previous backup are missing or damaged');
  }

  /** Protects the history from now on, and returns a chain that begins now. */
  async newChain(): Promise<Omit<JobChain, 'lastFull'>> {
    const { location, source, key } = this.#job;
    const recovery = await this.#rows.recovery(this.signal);
    const ts = await this.host.kv.protections.protect(protectionOwner(location), this.signal);
    const name = chainName(ts, source, randomName(this.archive));
    return { name, key, recovery, end: { number: 1, ts } };
  }

  /** Gives up the history below `ts`. BACKUP-1: a durable manifest must cover that history. */
  async advance(ts: Timestamp): Promise<void> {
    const owner = protectionOwner(this.#job.location);
    const allowed = minTimestamp(ts, this.#heldTs ?? ts);
    if (!(await this.host.kv.protections.advance(owner, allowed, this.signal)))
      throw new ChainEnded(HISTORY_GONE);
  }

  /** Runs before a segment's manifest is written. */
  readonly beforeSegment = async (to: Timestamp): Promise<void> => {
    if (isBroken('BACKUP-1')) await this.advance(to);
    await checkAccess(this.archive, { ...this.#job, key: undefined });
  };

  /** Writes a full backup at `ts`, or else at the present. The protection must not have advanced beyond `floor`. */
  async takeFull(
    archive: Archive,
    chain: string,
    floor: Timestamp,
    ts: Timestamp | undefined,
  ): Promise<Written> {
    this.#heldTs = floor;
    try {
      const at = ts ?? maxTimestamp(floor, (await this.#rows.list(archive.signal)).ts);
      this.#heldTs = at;
      const rows = this.#measured(scanAll(this.host, at, archive.signal));
      return writtenOf(
        await this.host.memory.duringFull(archive, (each) =>
          writeFull(each, this.targetOf(chain), at, rows),
        ),
      );
    } finally {
      this.#heldTs = undefined;
      this.progress = { doneBytes: 0, totalBytes: 0 };
    }
  }

  async *#measured(parts: AsyncIterable<PackedPart>): AsyncGenerator<PackedPart> {
    const { progress, host } = this;
    const { clock } = host.env;
    let renewedMs = clock.monotonicMs();
    let estimateAtBytes = 0;
    for await (const part of parts) {
      progress.doneBytes += sizeOfPart(part);
      if (progress.doneBytes >= estimateAtBytes) {
        estimateAtBytes = progress.doneBytes * ESTIMATE_GROWTH + CALIBRATION_BYTES.value;
        this.#estimateTotal(part.rows.key(part.to - 1)).catch(() => undefined);
      }
      yield part;
      if (clock.monotonicMs() - renewedMs < RENEW_MS) continue;
      renewedMs = clock.monotonicMs();
      // The scan reports it if a lost protection matters.
      await this.advance(TS_ZERO).catch(() => undefined);
    }
  }

  /**
   * The stored size counts old versions and overhead, so it is scaled by what the keys below `reached` have yielded.
   */
  async #estimateTotal(reached: Key): Promise<void> {
    const { progress, host } = this;
    const { doneBytes } = progress;
    const [behind, ahead] = await Promise.all([
      host.kv.sizeOf({ start: CATALOG_SPAN.start, end: reached }),
      host.kv.sizeOf({ start: reached, end: TABLES_SPAN.end }),
    ]);
    const ratio = doneBytes >= CALIBRATION_BYTES.value && behind > 0 ? doneBytes / behind : 1;
    if (this.isTakingFull) progress.totalBytes = Math.round(doneBytes + ahead * ratio);
  }

  /** Removes expired backups and orphaned files. A failure does not stop the job, but is shown in its row. */
  async cleanUp(
    archive: Archive,
    current: string | undefined,
    keepMs: number | undefined,
  ): Promise<void> {
    const { location, source } = this.#job;
    let retentionError: string | undefined;
    try {
      const clock = retentionClock(this.host, keepMs);
      const confirmWriter = (): Promise<void> => this.update((job) => job);
      const retention = { source, current, ...clock, keepMs, confirmWriter };
      await this.host.memory.during(archive, (each) => applyRetention(each, retention));
    } catch (error) {
      archive.signal.throwIfAborted();
      const fields = { location, error: messageOf(error) };
      this.host.env.log.warn(fields, 'backup: could not remove expired files');
      retentionError = `could not remove expired backups from "${location}": ${fields.error}`;
    }
    if (retentionError !== this.#job.retentionError)
      await this.update((job) => ({ ...job, retentionError }));
  }
}
