/** The reads of the key store: of the present, of past revisions, and of this node's replica alone. */
import { must } from '../../../base/assert.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { LongWork } from '../../../base/long-work.ts';
import { run, wait, type Steps } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { BatchedGets, type StorePosition } from './batched-gets.ts';
import { Compacted, KeyError } from './key-errors.ts';
import { isTooOld, type KeyHistory } from './key-history.ts';
import type { RangeRequest, RangeResponse } from './key-requests.ts';
import type { KeyTables } from './key-tables.ts';
import { KeyView, type ViewHost } from './key-view.ts';
import { RangeResult, readRange } from './range-reader.ts';
import { ResponseSize, type ResponseMemory } from './response-memory.ts';
import type { StorePorts } from './store-ports.ts';
import type { RightsCheck } from '../../../base/kv/revocations.ts';

/** The limit on the writes of one call. It matters only for the deletion of a large range. */
const TXN_BYTES_MAX = 256 * 2 ** 20;

/** Its signal is read only by calls that can take long. */
export interface KeyCaller {
  readonly signal: AbortSignal;
  /** Without it, the response is not charged. */
  readonly memory?: ResponseMemory | undefined;
}

export interface StoreState extends StorePosition {
  /** The revision of the last compaction, or -1. */
  readonly compacted: number;
}

export class KeyReads {
  /** The newest version of the tables. */
  tables: KeyTables;
  readonly history: KeyHistory;
  readonly #ports: StorePorts;
  readonly #gets: BatchedGets;
  readonly #viewHost: ViewHost;
  #knownRevision: number;

  constructor(ports: StorePorts, tables: KeyTables, history: KeyHistory) {
    this.tables = tables;
    this.history = history;
    this.#ports = ports;
    this.#gets = new BatchedGets(ports);
    this.#viewHost = { work: new LongWork(ports), memory: ports.memory };
    this.#knownRevision = history.origin;
  }

  /** The highest revision that this node has seen. */
  get knownRevision(): number {
    return this.#knownRevision;
  }

  /** Whether this node can reach a majority of the nodes. It is only a hint. */
  get hasQuorum(): boolean {
    const nodes = this.#ports.kv.nodes();
    return 2 * nodes.filter(({ isUp }) => isUp).length > nodes.length;
  }

  /** Records a revision that was read or committed, and returns it. The origin stands in for a missing revision row. */
  noteRevision(revision: number): number {
    if (revision > this.#knownRevision) this.#knownRevision = revision;
    return revision || this.history.origin;
  }

  /** Begins a transaction, at the present or at `asOf`. The caller must end it. */
  begin(signal = this.#ports.signal, asOf?: Timestamp, rights?: RightsCheck): KeyView<SessionTxn> {
    const txn = this.#ports.kv.begin({ txnMaxBytes: TXN_BYTES_MAX, signal, asOf, rights });
    return new KeyView(txn, this.tables, this.#viewHost, asOf !== undefined);
  }

  async position(): Promise<StorePosition> {
    const { revision, ts } = await this.#gets.position(this.tables);
    return { revision: this.noteRevision(revision), ts };
  }

  state(): Promise<StoreState> {
    const { tables } = this;
    return this.#gets.get(tables, tables.compactedKey, (row, { revision, ts }) => ({
      revision: this.noteRevision(revision),
      ts,
      compacted: tables.decodeCompacted(row?.value),
    }));
  }

  /** Reads a range, and also returns the timestamp of the snapshot. */
  async rangeAt(
    request: RangeRequest,
    { signal, memory }: KeyCaller,
    asOf?: Timestamp,
  ): Promise<[RangeResponse, Timestamp]> {
    const view = this.begin(signal, asOf);
    try {
      const result = new RangeResult(request, new ResponseSize(memory));
      const revision = this.noteRevision(await run(view.revision()));
      if (request.revision > 0) {
        this.checkRevision(request.revision, revision, await run(view.compacted()));
        await run(this.readPast(result, signal));
      } else await run(readRange(view, result, undefined));
      return [result.response(revision), must(view.txn.snapshotTs)];
    } finally {
      view.txn.rollback();
    }
  }

  checkRevision(wanted: number, current: number, compacted: number): void {
    if (wanted > current) throw new KeyError('future_revision');
    if (wanted < compacted) throw new Compacted(compacted);
    this.history.timestampOf(wanted);
  }

  /** Reads at the request's revision, which `checkRevision` must have accepted. */
  *readPast(result: RangeResult, signal: AbortSignal): Steps<void> {
    for (let ts = this.history.timestampOf(result.request.revision); ;) {
      const view = this.begin(signal, ts);
      try {
        return yield* readRange(view, result, undefined);
      } catch (error) {
        if (!isTooOld(error)) throw error;
        result.clear();
        ts = yield* wait(this.history.skipCollected(ts));
      } finally {
        view.txn.rollback();
      }
    }
  }

  *keysOfLease(lease: bigint, { signal, memory }: KeyCaller): Steps<Uint8Array[]> {
    const view = this.begin(signal);
    const { txn, tables } = view;
    const cursor = txn.scan(tables.leaseSpan(lease), tables.keys.fence);
    try {
      const keys: Uint8Array[] = [];
      const size = new ResponseSize(memory);
      for (let rows; (rows = yield* view.nextBatch(cursor));) {
        for (const entry of rows) {
          const key = tables.keyOf(tables.keys.keyOfEntry(entry));
          size.add({ key, value: entry.value });
          keys.push(key);
        }
      }
      return keys;
    } finally {
      view.close(cursor);
      txn.rollback();
    }
  }

  /** A linearizable read. */
  range(request: RangeRequest, caller: KeyCaller): Promise<RangeResponse> {
    if (request.rangeEnd.length > 0 || request.revision > 0)
      return this.rangeAt(request, caller).then(([response]) => response);
    const { tables } = this;
    const key = tables.rowKey(request.key);
    return this.#gets.get(tables, key, (row, { revision }) => {
      const result = new RangeResult(request, new ResponseSize(caller.memory));
      result.addOne(row && tables.decode(key, row));
      return result.response(this.noteRevision(revision));
    });
  }

  /**
   * The local replica is about a second behind, which surprises clients. So it is used only without a quorum.
   * `checkPast` must fail if the caller may not read the keys as of the replica's time.
   */
  async serializableRange(
    request: RangeRequest,
    caller: KeyCaller,
    checkPast: (ts: Timestamp) => Promise<void>,
  ): Promise<RangeResponse> {
    try {
      if (this.hasQuorum) return await this.range(request, caller);
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'unavailable') throw error;
    }
    const ts = this.#ports.kv.closedTime();
    await checkPast(ts);
    return (await this.rangeAt(request, caller, ts))[0];
  }
}
