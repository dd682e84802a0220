/**
 * The reads of a speculative run (`KvPrefetch`). They build the same requests as the transaction's own reads, so that
 * those find the replies in the buffer. They do not join the read set, take no reservation, and never move the snapshot.
 */
import { PLAIN } from '../reservations/conflict-avoidance.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type {
  KvCursor,
  KvPrefetch,
  KvPrefetcher,
  KvReads,
  PrefetchPorts,
  ScanOptions,
  TableFence,
} from '../../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { SnapshotRead } from '../../replica/closed-read.ts';
import type { Footprint } from '../footprint.ts';
import type { SnapshotView, TxnContext } from '../txn.ts';
import type { WriteBuffer } from '../writes/write-buffer.ts';
import type { FollowerReads } from './follower-reads.ts';
import type { Values } from './known-rows.ts';
import type { GettingTxn } from './range-gets.ts';
import { getKeys } from './range-gets.ts';
import { ReadBuffer } from './read-buffer.ts';
import type { ScanningTxn } from './txn-cursor.ts';
import { TxnCursor } from './txn-cursor.ts';
import { replyBytes } from '../../protocol/bodies/read-batches.ts';
import { must } from '../../../base/assert.ts';
import { type LargeValue, totalSize } from '../../../base/kv/value-references.ts';
import { wholeValues } from '../../../base/kv/whole-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

type Txn = TxnContext<'env' | 'router' | 'readLeases' | 'replicas'> & {
  readonly snapshot: SnapshotView;
  readonly footprint: Pick<Footprint, 'fences' | 'writes'>;
  readonly followerReads: Pick<FollowerReads, 'route' | 'isRemote' | 'buffers' | 'remoteReads'>;
};

/** A speculative scan ends after this many rows. A longer one spends its time on rows, and not on round trips. */
const SCAN_ROWS_MAX = threshold('speculative-reads.SCAN_ROWS_MAX', 1000, 2);
/** The rows that all reads may return together, which bounds the work that is done twice. */
const ROWS_MAX = threshold('speculative-reads.ROWS_MAX', 50_000, 4);
/** The rounds that one read may take, because its leader has changed or the message was full. */
const ROUNDS_MAX = threshold('speculative-reads.ROUNDS_MAX', 4, 1);

const ignore = (): undefined => undefined;

function giveUp(): never {
  throw new KvError('cancelled', 'the rows cannot be prefetched');
}

export class Prefetcher implements KvPrefetcher {
  readonly #txn: Txn;
  readonly #writes: (() => WriteBuffer) | undefined;

  /** `writes` are those of a view of the transaction. */
  constructor(txn: Txn, writes: (() => WriteBuffer) | undefined) {
    this.#txn = txn;
    this.#writes = writes;
  }

  get remoteReads(): number {
    return this.#txn.followerReads.remoteReads;
  }

  get isReady(): boolean {
    return this.#txn.snapshot.ts !== undefined;
  }

  open(ports: PrefetchPorts): KvPrefetch {
    const txn = this.#txn;
    const writes = this.#writes ?? (() => txn.footprint.writes);
    return new SpeculativeReads(txn, must(txn.snapshot.ts), writes, ports);
  }
}

class SpeculativeReads implements KvPrefetch {
  remoteReads = 0;
  readonly reads: KvReads = {
    get: (key, table) => thenMaybe(this.#getMany([key], table), ([value]) => value),
    getMany: (keys, table) => this.#getMany(keys, table),
    getVersions: giveUp,
    scan: (span, table, options = {}) => this.#scan(span, table, options),
    prefetcher: () => undefined,
  };
  readonly #txn: Txn;
  /** The transaction as cursors and gets see it, without the parts that record a read. */
  readonly #detached: ScanningTxn & GettingTxn;
  readonly #writes: () => WriteBuffer;
  readonly #buffer: ReadBuffer;
  readonly #ports: PrefetchPorts;
  #rows = 0;
  #lastLocal: Promise<void> | undefined;

  constructor(txn: Txn, ts: Timestamp, writes: () => WriteBuffer, ports: PrefetchPorts) {
    this.#txn = txn;
    this.#writes = writes;
    this.#ports = ports;
    this.#buffer = new ReadBuffer(txn, ts, ports);
    (txn.followerReads.buffers ??= new Set()).add(this.#buffer);
    this.#detached = {
      txnId: txn.txnId,
      options: txn.options,
      services: txn.services,
      cancellation: txn.cancellation,
      checkActive: () => txn.checkActive(),
      check: (reply) => txn.check(reply),
      sendOptions: () => txn.sendOptions(),
      largeValues: (references) => this.#largeValues(references),
      snapshot: { ts, read: () => ts },
      avoidance: PLAIN,
      footprint: {
        fences: txn.footprint.fences,
        reads: { addSpan: ignore },
        deferred: { flush: ignore },
      },
      followerReads: {
        open: giveUp,
        isLocal: giveUp,
        isRemote: (range) => txn.followerReads.isRemote(range),
        send: (range, request) => this.#send(range, request, 0),
      },
    };
  }

  get isStale(): boolean {
    return this.#txn.snapshot.ts !== this.#buffer.ts;
  }

  close(): void {
    this.#rows = Infinity;
    this.#buffer.close();
    this.#txn.followerReads.buffers?.delete(this.#buffer);
  }

  #getMany(keys: readonly Key[], table: TableFence | undefined): MaybePromise<Values> {
    this.#spend(keys.length);
    const fences = this.#txn.footprint.fences.fencesToCheck(table);
    const gets = { ts: this.#buffer.ts, fences, isVersioned: false };
    const values = this.#writes().overlay(keys, (missing) =>
      getKeys(this.#detached, missing, gets),
    );
    return thenMaybe(values, (found) => wholeValues(this.#detached, keys, found, table));
  }

  /** A reply from another node has most of its large values. The others are not worth a request. */
  #largeValues(references: readonly LargeValue[]): MaybePromise<readonly Uint8Array[]> {
    if (!this.#ports.tryCharge(totalSize(references))) giveUp();
    return thenMaybe(this.#txn.services.replicas.largeValues(references), (contents) =>
      contents.map((content) => content ?? giveUp()),
    );
  }

  #scan(span: Span, table: TableFence | undefined, options: ScanOptions): KvCursor {
    const cursor = new TxnCursor(this.#detached, span, table, options, this.#writes);
    let count = 0;
    return {
      next: () => {
        this.#spend(1);
        return thenMaybe(count < SCAN_ROWS_MAX.value ? cursor.next() : undefined, (rows) => {
          count += rows?.length ?? 0;
          this.#rows += rows?.length ?? 0;
          return rows;
        });
      },
      close: () => cursor.close(),
    };
  }

  #spend(rows: number): void {
    this.#txn.checkActive();
    this.#rows += rows;
    if (this.#rows > ROWS_MAX.value || this.isStale) giveUp();
  }

  #send(range: RangeDescriptor, request: SnapshotRead, rounds: number): MaybePromise<RangeReply> {
    const { followerReads, services } = this.#txn;
    this.#spend(0);
    if (!followerReads.isRemote(range)) return this.#readLocally(range, request);
    const found = this.#buffer.find(request);
    if (found !== undefined) return found;
    if (rounds > 0 && !services.router.has(range)) return { kind: 'moved', descriptors: [] };
    const round = rounds < ROUNDS_MAX.value ? this.#buffer.fetch(range, request) : undefined;
    this.remoteReads++;
    return round?.then(() => this.#send(range, request, rounds + 1)) ?? giveUp();
  }

  /** Local reads take turns if they have to wait, so that only one reply at a time is not charged yet. */
  #readLocally(range: RangeDescriptor, request: SnapshotRead): MaybePromise<RangeReply> {
    const read = (): MaybePromise<RangeReply> => {
      this.#spend(0);
      return thenMaybe(this.#txn.followerReads.route(range, request), (reply) => {
        if (!this.#ports.tryCharge(replyBytes(reply))) this.#rows = Infinity;
        this.#spend(0);
        return reply;
      });
    };
    const reply = thenMaybe(this.#lastLocal, read);
    if (isPromise(reply)) {
      const end = (): void => {
        if (this.#lastLocal === ended) this.#lastLocal = undefined;
      };
      const ended: Promise<void> = reply.then(end, end);
      this.#lastLocal = ended;
    }
    return reply;
  }
}
