/**
 * Keeps the learned read sites (contention-tracker.ts) in one catalog key, so that they survive a restart of the whole
 * cluster. A node loads the key when it starts, and merges its own sites into it in the background after it has learned
 * something. Older releases ignore the key, and losing it only costs a few conflicts.
 */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { READ_SITES_KEY } from '../../catalog/store/catalog-keys.ts';
import { readJson, writeJson } from '../../statistics/table-maintenance.ts';
import type { SessionEnv, SessionTimer } from '../../exec/session-env.ts';
import type { ReadSite } from '../../../base/contention/contention-tracker.ts';
import { SITES_MAX } from '../../../base/contention/contention-tracker.ts';

/** The delay before a write or a retry, and the minimum time between two writes. */
const DELAY_MS = 2000;
const INTERVAL_MS = 60_000;
const TXN_BYTES = 1024 * SITES_MAX.usual;

interface StorePorts {
  readonly kv: KvClient;
  readonly env: SessionEnv;
}

export class LearnedReadsStore {
  readonly #ports: StorePorts;
  readonly #onError: (error: unknown) => void;
  readonly #abort = new AbortController();
  #timer: SessionTimer | undefined;
  #isChanged = false;
  #nextWriteMs = 0;

  /** `onError` receives errors other than `KvError`, after which the node goes on without the stored sites. */
  constructor(ports: StorePorts, onError: (error: unknown) => void) {
    this.#ports = ports;
    this.#onError = onError;
  }

  start(): void {
    this.#ports.kv.contention.onLearned = () => {
      this.#isChanged = true;
      this.#synchronizeAfter(this.#nextWriteMs - this.#ports.env.clock.monotonicMs());
    };
    void this.#synchronize();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#abort.abort();
  }

  #synchronizeAfter(delayMs: number): void {
    if (this.#abort.signal.aborted) return;
    this.#timer ??= this.#ports.env.scheduler.after(Math.max(delayMs, DELAY_MS), () => {
      this.#timer = undefined;
      void this.#synchronize();
    });
  }

  async #synchronize(): Promise<void> {
    const { kv, env } = this.#ports;
    const isWriting = this.#isChanged;
    this.#isChanged = false;
    if (isWriting) this.#nextWriteMs = env.clock.monotonicMs() + INTERVAL_MS;
    const txn = kv.begin({ txnMaxBytes: TXN_BYTES, signal: this.#abort.signal });
    try {
      const stored = await readJson<{ sites: ReadSite[] }>(txn, READ_SITES_KEY);
      kv.contention.merge(stored?.sites ?? []);
      if (isWriting) await writeJson(txn, READ_SITES_KEY, { sites: kv.contention.all() });
      await txn.commit();
    } catch (error) {
      this.#isChanged ||= isWriting;
      if (error instanceof KvError) this.#synchronizeAfter(DELAY_MS * (1 + env.random.next()));
      else this.#onError(error);
    } finally {
      txn.rollback();
    }
  }
}
