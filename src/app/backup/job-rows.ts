/**
 * Stores backup jobs as JSON rows in the system span, one for each location. A row outlives its job, because it names
 * the chain that the next incremental backup continues.
 */
import { parseManifestName } from '../../../storage/backup/names.ts';
import type { ScrubPosition } from '../../../storage/backup/point-check.ts';
import type { OwnChains } from '../../../storage/backup/stored-settings.ts';
import type { ChainEnd } from '../../../storage/backup/writers.ts';
import { must } from '../../../base/assert.ts';
import { asBuffer } from '../../../base/bytes.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { BackupErrorCode, BackupRequest } from '../../../base/kv/backups.ts';
import { RECOVERY_KEY, ROW_END, SYSTEM_SPAN } from '../../../base/kv/keyspace.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import type { Key } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';

const JOBS_SPAN = prefixSpan(`${SYSTEM_SPAN.start}backup/jobs/` as Key);
const SOURCE_KEY = `${SYSTEM_SPAN.start}backup/source` as Key;
const TXN_BYTES = 1 << 20;

/** A full backup or a segment that is durable. */
export interface Written {
  readonly manifest: string;
  readonly kind: 'full' | 'incremental';
  readonly ts: Timestamp;
  readonly sizeBytes: number;
}

export interface JobChain {
  readonly name: string;
  readonly key?: string | undefined;
  /** The value of `RECOVERY_KEY` when the chain began. A recovery can lose commits, so it ends the chain. */
  readonly recovery?: string | undefined;
  /** The place of the next segment. The store may be ahead, if a writer died before it updated the row. */
  readonly end: ChainEnd;
  readonly lastFull: Written;
  /** Where the next incremental backup continues to verify checksums. */
  readonly scrubFrom?: ScrubPosition | undefined;
}

/** A damaged or missing file that the newest point needed. */
export interface Damage {
  readonly manifest: string;
  readonly message: string;
  /** A full backup after this time makes the damage obsolete. */
  readonly untilTs: Timestamp;
}

export interface JobSettings extends Pick<
  BackupRequest,
  'kind' | 'fullEveryMs' | 'keepMs' | 'key'
> {
  /** The retention that a superuser last set for the location. Unlike `keepMs`, it removes nothing. */
  readonly lastKeepMs?: number | undefined;
}

export interface JobError {
  readonly code: BackupErrorCode;
  readonly message: string;
  readonly hint: string;
  readonly ts: Timestamp;
}

export interface Job extends JobSettings {
  readonly location: string;
  /** A random name for the BACKUP statement that created the job, and for its marker in the store. */
  readonly id: string;
  /** Identifies this cluster in the names of its chains. */
  readonly source: string;
  readonly state: 'active' | 'done' | 'failed';
  /** A new token for each claim of the job fences the earlier runners. */
  readonly runner?: { readonly nodeId: NodeId; readonly token: string } | undefined;
  /** The runner sets it to the current time to show that it is alive. It is 0 until the job is first claimed. */
  readonly heartbeat: Timestamp;
  /** A statement is waiting until this time can be restored, or until a full backup at or after this time exists. */
  readonly wantedTs: Timestamp;
  readonly wantedFullTs?: Timestamp | undefined;
  /** A chain that has a full backup. */
  readonly chain?: JobChain | undefined;
  /** The newest backup at the location. See `restorablePoint`. */
  readonly newest?: Written | undefined;
  readonly damage?: Damage | undefined;
  /** Why the last attempt to remove expired files failed. */
  readonly retentionError?: string | undefined;
  readonly error?: JobError | undefined;
  /** Why the job could not continue its chain. */
  readonly restart?: string | undefined;
  /** Set until the job's first backup is durable. A withdrawn job puts the previous row back. */
  readonly pending?: { readonly previous?: Job | undefined } | undefined;
}

export interface JobsAt {
  readonly ts: Timestamp;
  readonly jobs: readonly Job[];
}

/** Returns the damage that keeps the job's newest backup from being restored. */
export function currentDamage({ newest, chain, damage }: Job): Damage | undefined {
  const full = newest?.kind === 'full' ? newest : chain?.lastFull;
  return damage !== undefined && (full?.ts ?? 0) <= damage.untilTs ? damage : undefined;
}

export function restorablePoint(job: Job | undefined): Written | undefined {
  return job === undefined || currentDamage(job) !== undefined ? undefined : job.newest;
}

export function chainKeysOf(job: Job | undefined): OwnChains {
  const keys = new Map<string, string | undefined>();
  // Until its first backup is durable, a job has the newest backup of its predecessor.
  const newest = job?.pending === undefined ? job?.newest : undefined;
  if (newest !== undefined) keys.set(must(parseManifestName(newest.manifest)).chain, job?.key);
  if (job?.chain !== undefined) keys.set(job.chain.name, job.chain.key);
  return keys;
}

/** Returns the retention that a superuser last set. In a row of version 4, `lastKeepMs` can be absent or stale. */
export function lastKeepOf({ kind, keepMs, lastKeepMs }: JobSettings): number | undefined {
  return kind === 'continuous' ? keepMs : (lastKeepMs ?? keepMs);
}

function keyOf(location: string): Key {
  return (JOBS_SPAN.start + location + ROW_END) as Key;
}

function decode(value: Uint8Array): Job {
  return JSON.parse(asBuffer(value).toString()) as Job;
}

export class JobRows {
  readonly #kv: KvClient;

  constructor(kv: KvClient) {
    this.#kv = kv;
  }

  list(signal: AbortSignal, asOf?: Timestamp): Promise<JobsAt> {
    return this.#inTxn(signal, asOf, async (txn) => {
      const jobs: Job[] = [];
      const cursor = txn.scan(JOBS_SPAN, undefined);
      for (let batch = await cursor.next(); batch !== undefined; batch = await cursor.next())
        jobs.push(...batch.map(({ value }) => decode(value)));
      return { ts: must(txn.snapshotTs), jobs };
    });
  }

  get(location: string, signal: AbortSignal): Promise<Job | undefined> {
    return this.update(location, signal, (job) => job);
  }

  /**
   * Replaces a row with the result of `change`, or deletes it for undefined. `change` is repeated after a conflict or
   * an ambiguous commit, so it may see its own result. `now` is at or above every commit that was acknowledged before.
   */
  update<Result extends Job | undefined>(
    location: string,
    signal: AbortSignal,
    change: (job: Job | undefined, now: Timestamp) => Result,
  ): Promise<Result> {
    const key = keyOf(location);
    return this.#inTxn(signal, undefined, async (txn) => {
      const value = await txn.get(key, undefined);
      const before = value && decode(value);
      const after = change(before, must(txn.snapshotTs));
      if (after === before) return after;
      if (after === undefined) await txn.delete(key, undefined);
      else await txn.put(key, Buffer.from(JSON.stringify(after)), undefined);
      return after;
    });
  }

  /**
   * Returns the random name of this cluster, after storing `proposed` if it has none. The cluster id would not do: a
   * new cluster in the directory of a destroyed one has the same id.
   */
  source<Proposed extends string | undefined>(
    signal: AbortSignal,
    proposed: Proposed,
  ): Promise<string | Proposed> {
    return this.#inTxn(signal, undefined, async (txn) => {
      const value = await txn.get(SOURCE_KEY, undefined);
      if (value !== undefined) return asBuffer(value).toString();
      if (proposed !== undefined) await txn.put(SOURCE_KEY, Buffer.from(proposed), undefined);
      return proposed;
    });
  }

  recovery(signal: AbortSignal): Promise<string | undefined> {
    return this.#inTxn(signal, undefined, async (txn) => {
      const value = await txn.get(RECOVERY_KEY, undefined);
      return value && asBuffer(value).toString();
    });
  }

  #inTxn<T>(
    signal: AbortSignal,
    asOf: Timestamp | undefined,
    work: (txn: SessionTxn) => Promise<T>,
  ): Promise<T> {
    return runTransaction(
      this.#kv,
      { txnMaxBytes: TXN_BYTES, signal, asOf, retry: 'ambiguous' },
      work,
    );
  }
}
