/**
 * Fetches snapshot reads ahead of their use, and keeps the replies. The reads travel in rounds: each round sends one
 * message to every node that it needs, and the next one starts when all have answered.
 *
 * A kept reply answers only a read of the same keys, at the same timestamp and schema version. The leader would return
 * the same rows again (TXN-2). Any failure just ends the fetching, and leaves the error to the ordinary read.
 */
import { must } from '../../../base/assert.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { PrefetchPorts } from '../../../base/kv/kv-txn.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { replyBytes } from '../../protocol/bodies/read-batches.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { SnapshotRead } from '../../replica/closed-read.ts';
import type { TxnContext } from '../txn.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The limit on the replies of one node in one round. */
const MESSAGE_BYTES_MAX = threshold('read-buffer.MESSAGE_BYTES_MAX', 1 << 20, 300);
/** The limit on all replies of a round, which are charged only when they arrive. */
const ROUND_BYTES_MAX = threshold('read-buffer.ROUND_BYTES_MAX', 8 << 20, 1000);

interface QueuedRead {
  readonly range: RangeDescriptor;
  readonly request: SnapshotRead;
}

export class ReadBuffer {
  readonly ts: Timestamp;
  readonly #txn: TxnContext<'env' | 'router'>;
  readonly #ports: PrefetchPorts;
  readonly #values = new Map<string, Uint8Array | undefined>();
  readonly #scans = new Map<string, { readonly limitRows: number; readonly reply: RangeReply }>();
  /** The reads of the next round. */
  #queue = new Map<string, QueuedRead>();
  /** Resolves when the last round that has been scheduled is over. */
  #round: Promise<void> | undefined;
  #isStopped = false;

  constructor(txn: TxnContext<'env' | 'router'>, ts: Timestamp, ports: PrefetchPorts) {
    this.#txn = txn;
    this.ts = ts;
    this.#ports = ports;
  }

  find(request: SnapshotRead): RangeReply | undefined {
    if (request.ts !== this.ts) return undefined;
    if (request.kind === 'scan') {
      const kept = this.#scans.get(idOf(request));
      // A larger batch would add more to the read set than the caller has asked for.
      return kept !== undefined && kept.limitRows <= request.limitRows ? kept.reply : undefined;
    }
    if (request.isVersioned === true) return undefined;
    const schema = schemaOf(request);
    const values: (Uint8Array | undefined)[] = [];
    for (const key of request.keys) {
      const id = schema + key;
      if (!this.#values.has(id)) return undefined;
      values.push(this.#values.get(id));
    }
    return { kind: 'values', values, closedBehind: undefined };
  }

  /** Adds a read to the next round, which may fail to answer it. Returns undefined if there are no more rounds. */
  fetch(range: RangeDescriptor, request: SnapshotRead): Promise<void> | undefined {
    const id = idOf(request);
    if (this.#isStopped || !this.#ports.tryCharge(id.length)) return undefined;
    if (this.#queue.size === 0) this.#round = this.#runRound(this.#round);
    this.#queue.set(id, { range, request });
    return this.#round;
  }

  close(): void {
    this.#isStopped = true;
    this.#values.clear();
    this.#scans.clear();
  }

  async #runRound(previous: Promise<void> | undefined): Promise<void> {
    const { env, router } = this.#txn.services;
    await previous;
    do await new Promise<void>((resolve) => env.scheduler.defer(resolve));
    while (await this.#ports.busyUntil()?.then(() => true));
    const reads = [...this.#queue.values()].filter(({ request }) => !this.find(request));
    this.#queue = new Map();
    if (this.#isStopped) return;
    const byNode = Map.groupBy(reads, ({ range }) => router.nodeFor(range));
    const bytesMax = Math.min(
      MESSAGE_BYTES_MAX.value,
      Math.floor(ROUND_BYTES_MAX.value / byNode.size),
    );
    await Promise.all(Array.from(byNode, ([node, here]) => this.#ask(node, here, bytesMax)));
  }

  async #ask(node: NodeId, reads: readonly QueuedRead[], bytesMax: number): Promise<void> {
    const { services, cancellation } = this.#txn;
    const replies = await services.router.sendReads(node, reads, bytesMax, cancellation);
    const isKept = replies.every((reply, i) => this.#keep(must(reads[i]).request, reply));
    if (replies.length === 0 || !isKept) this.#isStopped = true;
  }

  /** Returns false if another try would not help. */
  #keep(request: SnapshotRead, reply: RangeReply): boolean {
    if (!this.#ports.tryCharge(replyBytes(reply))) return false;
    if (request.kind === 'scan' && reply.kind === 'rows') {
      this.#scans.set(idOf(request), { limitRows: request.limitRows, reply });
      return true;
    }
    if (request.kind === 'get' && reply.kind === 'values') {
      // A missing value would be taken for a missing row.
      if (reply.values.length !== request.keys.length) return false;
      const schema = schemaOf(request);
      request.keys.forEach((key, i) => this.#values.set(schema + key, reply.values[i]));
      return true;
    }
    return reply.kind === 'moved' || reply.kind === 'notLeader';
  }
}

function schemaOf({ fences }: SnapshotRead): string {
  return `${fences.map(({ tableId, version }) => `${tableId}.${version}`).join()}:`;
}

/** Identifies the data that a read asks for. */
function idOf(request: SnapshotRead): string {
  const isGet = request.kind === 'get';
  const keys = isGet ? request.keys : [request.span.start, request.span.end];
  let id = schemaOf(request) + (isGet ? '=' : request.reverse ? '<' : '>');
  for (const key of keys) id += `${key.length}:${key}`;
  return id;
}
