/**
 * Deletes the expired rows of `coord.outcomes` in one database. A node sweeps after it has started or has written an
 * outcome, and goes on until it finds only markers. Sweeps on several nodes may overlap.
 *
 * The age of a row is measured from its commit timestamp to a snapshot, so no single wall clock decides (CLOCK-4). If
 * the cluster's clock jumps forward, the sweeper follows it only at the rate of this node's monotonic clock.
 */
import { firstKeysIn } from '../../../base/kv/first-keys.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import type { Key } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import { run } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { addMs, minTimestamp } from '../../../base/timestamp.ts';
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { CoordDatabase } from '../coord-tables.ts';
import { newestCoordTable } from '../coord-tables.ts';
import { RETENTION_MS, SWEPT_MARKER_ID, readOutcome, writeOutcome } from './outcome-rows.ts';
import { microsOfTimestamp } from '../../exec/session-env.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { yieldToForeground } from '../../../base/run-queue.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Rows are kept this much longer than promised, in case a client's clock is ahead when it states `started_at`. */
const MARGIN_MS = 3_600_000;
/** The delay of the first sweep after the start, and of the next one after a failure. */
const SOON_MS = 600_000;
/** A sweep reads the whole table. That is cheaper than an index on the age, which every commit would write. */
const SWEEP_MS = 6 * 3_600_000;
const BATCH_ROWS = threshold('outcome-sweeper.BATCH_ROWS', 1000, 1);
const TXN_BYTES = 1 << 22;
/** The cluster's clock may run this much faster than the monotonic clock. */
const RATE_MAX = 1.1;

interface Batch {
  readonly keptCount: number;
  /** The start of the next batch, or undefined at the end of the table. */
  readonly next: Key | undefined;
}

export class OutcomeSweeper {
  readonly #database: CoordDatabase;
  readonly #env: SessionEnv;
  readonly #abort = new AbortController();
  readonly #start: { readonly ts: Timestamp; readonly monotonicMs: number };
  #timer: { cancel(): void } | undefined;

  constructor(database: CoordDatabase, env: SessionEnv) {
    this.#database = database;
    this.#env = env;
    this.#start = { ts: database.kv.now(), monotonicMs: env.clock.monotonicMs() };
    this.#schedule(SOON_MS);
  }

  /** Called when this node is about to commit an outcome. */
  noteWrite(): void {
    this.#schedule(SWEEP_MS);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#abort.abort();
  }

  #schedule(delayMs: number): void {
    if (this.#timer !== undefined || this.#abort.signal.aborted) return;
    this.#timer = this.#env.scheduler.after(delayMs, () => {
      this.#timer = undefined;
      void this.#sweep();
    });
  }

  async #sweep(): Promise<void> {
    const { kv, catalogCache } = this.#database;
    const options = {
      txnMaxBytes: TXN_BYTES,
      signal: this.#abort.signal,
      retry: 'ambiguous',
    } as const;
    try {
      let from: Key | undefined;
      do {
        const batch = await runTransaction(kv, options, (txn) =>
          this.#sweepBatch(txn, from).catch((error: unknown) => {
            if (error instanceof SchemaMismatch) catalogCache.forget(error.tableId);
            throw error;
          }),
        );
        if (batch.keptCount > 0) this.#schedule(SWEEP_MS);
        from = batch.next;
        await yieldToForeground(this.#env.scheduler);
      } while (from !== undefined && !options.signal.aborted);
    } catch (error) {
      // An SQL error means that the extension is gone, and the sweeper is about to be stopped.
      if (!(error instanceof KvError || error instanceof SqlError)) throw error;
      this.#schedule(SOON_MS);
    }
  }

  async #sweepBatch(txn: SessionTxn, from: Key | undefined): Promise<Batch> {
    const outcomes = await run(newestCoordTable(this.#database, 'outcomes', this.#abort.signal));
    const { span, fence } = outcomes;
    // The table is another one if the extension has been dropped and created again.
    const start = from !== undefined && from > span.start && from < span.end ? from : span.start;
    const keys = await firstKeysIn(txn, { start, end: span.end }, BATCH_ROWS.value, fence);
    const versions = await txn.getVersions(keys, fence);
    const cutoff = addMs(this.#trusted(must(txn.snapshotTs)), -RETENTION_MS - MARGIN_MS);
    const expired: Key[] = [];
    const owners = new Set<number>();
    let keptCount = 0;
    for (const [i, key] of keys.entries()) {
      const { value, ts } = must(versions[i]);
      const [owner, id, hasCommitted] = outcomes.readRow({ key, value });
      if (id === SWEPT_MARKER_ID) continue;
      if (must(ts) >= cutoff) keptCount++;
      else {
        expired.push(key);
        if (hasCommitted === true) owners.add(owner as number);
      }
    }
    // Only the deleted rows are validated, so that new outcomes between them cause no conflict.
    txn.forgetReads({ readCount: 0 });
    await txn.getVersions(expired, fence);
    for (const key of expired) await txn.delete(key, fence);
    const micros = microsOfTimestamp(must(txn.snapshotTs));
    for (const owner of owners) {
      const marker = { owner, id: SWEPT_MARKER_ID };
      if ((await run(readOutcome(txn, outcomes, marker))) === undefined)
        await run(writeOutcome(txn, outcomes, marker, { outcome: 'committed', micros }));
    }
    const next = keys.length < BATCH_ROWS.value ? undefined : keyAfter(must(keys.at(-1)));
    return { keptCount, next };
  }

  #trusted(now: Timestamp): Timestamp {
    const elapsedMs = this.#env.clock.monotonicMs() - this.#start.monotonicMs;
    return minTimestamp(now, addMs(this.#start.ts, Math.floor(elapsedMs * RATE_MAX)));
  }
}
