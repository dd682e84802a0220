/**
 * Removes the entries of dropped, truncated and rewritten indexes in the background.
 *
 * The transaction that discards an index writes a drop record to the catalog. The leader of the catalog's range sends
 * these records to all nodes. Each node removes its own copy of the entries once `--history` has passed
 * (`SpaceAdmin.purge`), and the record is deleted when all nodes have done so. A record that waits only for
 * unresponsive members is deferred until one of them answers, so it does not block later records. A failed or
 * interrupted sweep is retried.
 *
 * The sweeper also drops indexes whose gateway failed during the backfill (see index-build.ts). An index counts as
 * abandoned if it is unfinished in two consecutive sweeps and its build key is not locked. The same
 * rule applies to what a restore or an online schema change has loaded (load-records.ts). A load with a checkpoint is
 * kept for `RESUME_MS`. The sweeper's timer also drives `sweepSlots` and `sweepMessages`.
 */
import { must } from '../../../../base/assert.ts';
import type { NodeId } from '../../../../base/ids.ts';
import type { Key } from '../../../../base/span.ts';
import { prefixSpan } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import type { KvClient } from '../../../../base/kv/kv-client.ts';
import type { SessionTxn } from '../../../../base/kv/kv-txn.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import { indexPrefix } from '../../../../base/kv/keyspace.ts';
import type { DroppedSpan } from '../../../../base/kv/space-admin.ts';
import { runTransaction } from '../../../../base/kv/run-transaction.ts';
import { sweepMessages } from '../../../catalog/replication/message-rows.ts';
import { GARBAGE_SPAN, buildKey } from '../../../catalog/store/catalog-keys.ts';
import { decodeGarbage } from '../../../catalog/store/descriptor-codec.ts';
import type { IndexBuild } from '../../../exec/indexes/index-filler.ts';
import { dropIfAbandoned, buildsIn } from './index-build.ts';
import { discardIfAbandoned, loadsIn } from './load-records.ts';
import { sweepSlots } from '../../../catalog/replication/slot-cleanup.ts';
import { threshold } from '../../../../base/thresholds.ts';

export interface SweeperEnv {
  readonly scheduler: { after(delayMs: number, fn: () => void): { cancel(): void } };
}

interface DropRecord {
  readonly key: Key;
  readonly span: DroppedSpan;
  /** The members that did not answer. Set once all responsive nodes have removed the span. */
  waitsFor: readonly NodeId[] | undefined;
}

/**
 * Interval between polls for drop records. A poll reads at the closed timestamp, so it sends no message and wakes no
 * quiescent range.
 */
const POLL_MS = 2000;
const POLLS_PER_SWEEP = 30;
/** The least time for which an interrupted online schema change can be resumed. */
const RESUME_MS = 600_000;
const POLLS_PER_SLOT_SWEEP = 5;
/**
 * Maximum number of new spans in one purge request, oldest first. A request may contain the same number of deferred
 * spans too.
 */
const SPANS_MAX = threshold('garbage-sweeper.SPANS_MAX', 1000, 1);
const TXN_BYTES = 1 << 24;

export class GarbageSweeper {
  readonly #kv: KvClient;
  readonly #env: SweeperEnv;
  readonly #abort = new AbortController();
  /**
   * The known drop records by key, in the order in which they were first seen. Each span carries the timestamp of the
   * first snapshot that contained its record.
   */
  readonly #dropped = new Map<Key, DropRecord>();
  /** The members that did not answer the last request. */
  #unresponsive: readonly NodeId[] = [];
  /** The keys of the index builds and table loads that were unfinished at the last sweep. */
  #builds = new Set<Key>();
  /** For each abandoned load, the number of consecutive sweeps that have found it so. */
  #abandoned = new Map<Key, number>();
  #timer: { cancel(): void } | undefined;
  #pollCount = 0;

  constructor(kv: KvClient, env: SweeperEnv) {
    this.#kv = kv;
    this.#env = env;
  }

  start(): void {
    this.#timer = this.#env.scheduler.after(POLL_MS, () => {
      void this.#pollOrSweep().finally(() => {
        if (!this.#abort.signal.aborted) this.start();
      });
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#abort.abort();
  }

  /**
   * Runs one full sweep on the current state of the catalog. Does nothing unless this node leads the catalog's range.
   */
  async sweep(): Promise<void> {
    if (!(await this.#leadsCatalog())) return;
    await this.#dropAbandonedBuilds();
    await this.#readRecords(undefined);
    await this.#purge();
  }

  /**
   * Runs one poll or sweep. A `KvError`, such as a leaderless range or a serialization conflict, is ignored because the
   * next run retries the work.
   */
  async #pollOrSweep(): Promise<void> {
    try {
      await (++this.#pollCount % POLLS_PER_SWEEP === 0 ? this.sweep() : this.#poll());
      if (this.#pollCount % POLLS_PER_SLOT_SWEEP !== 0) return;
      for (const sweep of [sweepSlots, sweepMessages])
        await sweep(this.#kv, () => this.#leadsCatalog(), this.#abort.signal);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    }
  }

  async #poll(): Promise<void> {
    await this.#readRecords(this.#kv.closedTime());
    if (this.#dropped.size > 0 && (await this.#leadsCatalog())) await this.#purge();
  }

  async #leadsCatalog(): Promise<boolean> {
    const [range] = await this.#kv.listRanges(GARBAGE_SPAN, this.#abort.signal);
    if (range?.leader === this.#kv.nodeId) return true;
    this.#builds.clear();
    return false;
  }

  async #dropAbandonedBuilds(): Promise<void> {
    const before = this.#builds;
    const builds = await buildsIn(this.#kv, this.#abort.signal);
    const keyOf = ({ tableId, indexId }: IndexBuild): Key => buildKey(tableId, indexId);
    const loads = await loadsIn(this.#kv, this.#abort.signal);
    this.#builds = new Set([...builds.map(keyOf), ...loads]);
    const abandoned = new Map<Key, number>();
    for (const key of loads.filter((each) => before.has(each))) {
      const sweeps = this.#abandoned.get(key) ?? 0;
      const keepsResumable = sweeps * POLLS_PER_SWEEP * POLL_MS < RESUME_MS;
      if (await discardIfAbandoned(this.#kv, key, keepsResumable)) abandoned.set(key, sweeps + 1);
    }
    this.#abandoned = abandoned;
    for (const build of builds) {
      if (before.has(keyOf(build))) await dropIfAbandoned(this.#kv, build);
    }
  }

  /**
   * Refreshes `#dropped` from the catalog. Every node does this, so that a new leader of the catalog's range knows how
   * long each record has existed.
   */
  async #readRecords(asOf: Timestamp | undefined): Promise<void> {
    const found = new Set<Key>();
    await this.#inTxn(asOf, async (txn) => {
      const cursor = txn.scan(GARBAGE_SPAN, undefined);
      for (let batch = await cursor.next(); batch; batch = await cursor.next()) {
        for (const { key, value } of batch) {
          found.add(key);
          if (this.#dropped.has(key)) continue;
          const { tableId, indexId } = decodeGarbage(value);
          const { start, end } = prefixSpan(indexPrefix(tableId, indexId));
          const span = { start, end, ts: must(txn.snapshotTs) };
          this.#dropped.set(key, { key, span, waitsFor: undefined });
        }
      }
    });
    for (const key of this.#dropped.keys()) if (!found.has(key)) this.#dropped.delete(key);
  }

  async #purge(): Promise<void> {
    if (this.#dropped.size === 0) return;
    const records = [...this.#dropped.values()];
    const fresh = records.filter(({ waitsFor }) => waitsFor === undefined);
    const resumed = records.filter(({ waitsFor = [] }) =>
      waitsFor.some((node) => !this.#unresponsive.includes(node)),
    );
    // Even an empty request is sent, because its replies show when an unresponsive member is back.
    const asked = [...fresh.slice(0, SPANS_MAX.value), ...resumed.slice(0, SPANS_MAX.value)];
    const { isRemoved, silent } = await this.#kv.space.purge(asked.map(({ span }) => span));
    this.#unresponsive = silent;
    const removed = asked.filter((_, i) => isRemoved[i]);
    if (silent.length > 0) for (const record of removed) record.waitsFor = silent;
    if (silent.length > 0 || removed.length === 0) return;
    await this.#inTxn(undefined, async (txn) => {
      for (const { key } of removed) await txn.delete(key, undefined);
    });
  }

  #inTxn(asOf: Timestamp | undefined, work: (txn: SessionTxn) => Promise<void>): Promise<void> {
    const { signal } = this.#abort;
    return runTransaction(this.#kv, { txnMaxBytes: TXN_BYTES, signal, asOf, retry: 'never' }, work);
  }
}
