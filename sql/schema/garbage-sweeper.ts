/**
 * Has the entries of dropped, truncated and rewritten indexes removed. The transaction that gives up an index leaves a
 * record in the catalog. The node that leads the catalog's range passes these records on to all nodes, each of which
 * removes its own copy once `--history` has passed (`SpaceAdmin.purge`). The record is deleted when all have done so.
 * A record that waits only for silent members is set aside until one of them answers, so it holds up no later record.
 * A sweep that fails or is cut short is taken up again.
 *
 * Indexes that were being filled when their gateway went down are dropped, too (index-build.ts): what nobody fills at two
 * sweeps in a row was left behind.
 */
import { must } from '../../src/base/assert.ts';
import type { NodeId } from '../../src/base/ids.ts';
import type { Key } from '../../src/base/span.ts';
import { prefixSpan } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import type { KvClient, SessionTxn } from '../../src/kv/kv-client.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import { indexPrefix } from '../../src/kv/keyspace.ts';
import type { DroppedSpan } from '../../src/kv/space-admin.ts';
import { GARBAGE_SPAN, buildKey } from '../catalog/catalog-keys.ts';
import { decodeGarbage } from '../catalog/descriptor-codec.ts';
import type { IndexBuild } from './index-build.ts';
import { abandonIfLeft, buildsIn } from './index-build.ts';

export interface SweeperEnv {
  readonly scheduler: { after(delayMs: number, fn: () => void): { cancel(): void } };
}

interface DropRecord {
  readonly key: Key;
  readonly span: DroppedSpan;
  /** Set once all nodes that answer have removed the span: the members that did not answer then. */
  waitsFor: readonly NodeId[] | undefined;
}

/** Between two looks for records, which read the recent past: that needs no message and wakes no range. */
const LOOK_MS = 2000;
/** Every so many looks is a whole sweep. */
const SWEEP_LOOKS = 30;
/** A request has at most this many new spans, the oldest first, and as many that were set aside. */
const SPANS_MAX = 1000;
const TXN_BYTES = 1 << 24;

export class GarbageSweeper {
  readonly #kv: KvClient;
  readonly #env: SweeperEnv;
  readonly #abort = new AbortController();
  /** By the keys of their records, each with the first snapshot that had the record, and in that order. */
  readonly #dropped = new Map<Key, DropRecord>();
  /** The members that did not answer the last request. */
  #silent: readonly NodeId[] = [];
  /** Indexes that were being filled at the last sweep, by their build keys. */
  #builds = new Set<Key>();
  #timer: { cancel(): void } | undefined;
  #lookCount = 0;

  constructor(kv: KvClient, env: SweeperEnv) {
    this.#kv = kv;
    this.#env = env;
  }

  start(): void {
    this.#timer = this.#env.scheduler.after(LOOK_MS, () => {
      void this.#lookOrFail().finally(() => {
        if (!this.#abort.signal.aborted) this.start();
      });
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#abort.abort();
  }

  /** Looks once, at the present state of the catalog. */
  async sweep(): Promise<void> {
    if (!(await this.#leadsCatalog())) return;
    await this.#dropLeftBuilds();
    await this.#readRecords(undefined);
    await this.#purge();
  }

  /** What fails for reasons of the cluster is tried again next time: a range without leader, a lost conflict. */
  async #lookOrFail(): Promise<void> {
    try {
      await (++this.#lookCount % SWEEP_LOOKS === 0 ? this.sweep() : this.#look());
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    }
  }

  async #look(): Promise<void> {
    await this.#readRecords(this.#kv.closedTime());
    if (this.#dropped.size > 0 && (await this.#leadsCatalog())) await this.#purge();
  }

  async #leadsCatalog(): Promise<boolean> {
    const [range] = await this.#kv.listRanges(GARBAGE_SPAN, this.#abort.signal);
    if (range?.leader === this.#kv.nodeId) return true;
    this.#builds.clear();
    return false;
  }

  async #dropLeftBuilds(): Promise<void> {
    const before = this.#builds;
    const builds = await buildsIn(this.#kv, this.#abort.signal);
    const keyOf = ({ tableId, indexId }: IndexBuild): Key => buildKey(tableId, indexId);
    this.#builds = new Set(builds.map(keyOf));
    for (const build of builds) {
      if (before.has(keyOf(build))) await abandonIfLeft(this.#kv, build);
    }
  }

  /** Every node reads them, so a new leader of the catalog knows for how long they have been there. */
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
      waitsFor.some((node) => !this.#silent.includes(node)),
    );
    // An empty request is sent too: its answers tell when a member is back.
    const asked = [...fresh.slice(0, SPANS_MAX), ...resumed.slice(0, SPANS_MAX)];
    const { isRemoved, silent } = await this.#kv.space.purge(asked.map(({ span }) => span));
    this.#silent = silent;
    const removed = asked.filter((_, i) => isRemoved[i]);
    if (silent.length > 0) for (const record of removed) record.waitsFor = silent;
    if (silent.length > 0 || removed.length === 0) return;
    await this.#inTxn(undefined, async (txn) => {
      for (const { key } of removed) await txn.delete(key, undefined);
    });
  }

  async #inTxn(
    asOf: Timestamp | undefined,
    work: (txn: SessionTxn) => Promise<void>,
  ): Promise<void> {
    const txn = this.#kv.begin({ txnMaxBytes: TXN_BYTES, signal: this.#abort.signal, asOf });
    try {
      await work(txn);
      await txn.commit();
    } finally {
      txn.rollback();
    }
  }
}
