/** What the backup service needs from its node, and the helpers that all its parts use. */
import { setMaxListeners } from 'node:events';
import type { Archive } from '../../../storage/backup/archive.ts';
import type { Retention } from '../../../storage/backup/retention.ts';
import { backupSizes } from '../../../storage/backup/archive.ts';
import type { Clock, Logger, Random, Scheduler } from '../../../base/env/env.ts';
import type { BackupPorts } from '../../../base/env/object-store.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { JobMemory } from './job-memory.ts';
import { BulkPacer } from '../../../base/bulk-pacer.ts';
import { yieldToForeground } from '../../../base/run-queue.ts';
import { addMs, minTimestamp } from '../../../base/timestamp.ts';

export interface BackupEnv {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly random: Pick<Random, 'bytes'>;
  readonly scheduler: Pick<Scheduler, 'after' | 'defer' | 'runQueue'>;
  readonly log: Pick<Logger, 'info' | 'warn'>;
}

export interface BackupHost {
  readonly kv: KvClient;
  readonly env: BackupEnv;
  readonly ports: BackupPorts;
  readonly clusterId: string;
  /** The monotonic time at which the node started. */
  readonly startedMs: number;
  readonly memory: JobMemory;
  readonly scratch?: ScratchFiles | undefined;
}

/** Concurrent calls of a store share one signal. Node.js suspects a leak from ten listeners on. */
const SIGNAL_LISTENERS_MAX = 100;

/**
 * Throws `bad_location` or `not_configured`. The store waits out an outage while `mayRetryLong` returns true. After an
 * abort it no longer does, not even in uninterruptible steps.
 */
export function archiveAt(
  host: BackupHost,
  location: string,
  signal: AbortSignal,
  mayRetryLong = (): boolean => true,
): Archive {
  const { env, ports, scratch } = host;
  setMaxListeners(SIGNAL_LISTENERS_MAX, signal);
  const pacer = new BulkPacer(env);
  return {
    store: ports.open(location, () => !signal.aborted && mayRetryLong()),
    ports,
    scratch,
    sizes: backupSizes(),
    signal,
    randomBytes: (count) => env.random.bytes(count),
    pause: () => pacer.pause() ?? yieldToForeground(env.scheduler),
  };
}

/** Returns the owner of the protection that keeps the history for a location's next segment. */
export function protectionOwner(location: string): string {
  return `backup ${location}`;
}

/** Lets tasks sleep until something changes. */
export class Wakeup {
  readonly #scheduler: BackupEnv['scheduler'];
  readonly #waiters = new Set<() => void>();
  #count = 0;

  constructor({ scheduler }: BackupEnv) {
    this.#scheduler = scheduler;
  }

  /** The number of notifications so far. */
  get count(): number {
    return this.#count;
  }

  notify(): void {
    this.#count++;
    for (const wake of [...this.#waiters]) wake();
  }

  /** Waits for at most `ms`, and not at all if there was a notification since `count` was `seen`. Throws if aborted. */
  async wait(ms: number, signal: AbortSignal, seen = this.#count): Promise<void> {
    if (seen === this.#count && !signal.aborted) {
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          timer.cancel();
          signal.removeEventListener('abort', wake);
          this.#waiters.delete(wake);
          resolve();
        };
        // A remainder that is too small to move the clock would make the loop of a caller spin.
        const timer = this.#scheduler.after(Math.max(0, Math.ceil(ms)), wake);
        signal.addEventListener('abort', wake);
        this.#waiters.add(wake);
      });
    }
    signal.throwIfAborted();
  }
}

export function sleep(env: BackupEnv, ms: number, signal: AbortSignal): Promise<void> {
  return new Wakeup(env).wait(ms, signal);
}

export function isStoreFull(error: unknown): error is BackupError {
  return error instanceof BackupError && error.code === 'store_full';
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Runs the work, and turns whatever an abort makes it throw into `cancelled`. */
export async function cancellable<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw signal.aborted ? new KvError('cancelled', 'the statement was cancelled') : error;
  }
}

/** Returns the time from which retention counts back. Backups must not expire because a wall clock was set forward. */
export function retentionClock(
  { kv, env, startedMs }: BackupHost,
  keepMs = 0,
): Pick<Retention, 'now' | 'uptimeMs'> {
  const now = minTimestamp(kv.now(), addMs(kv.clockHistory().atLeastAgo(keepMs), keepMs));
  return { now, uptimeMs: env.clock.monotonicMs() - startedMs };
}
