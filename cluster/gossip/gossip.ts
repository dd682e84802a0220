/**
 * Spreads small items of state to all nodes, with a number of messages per node that does not depend on the size of the
 * cluster. The items travel in the pings of the failure detector, from neighbor to neighbor (`overlay.ts`), so a hop
 * takes up to `PING_MS`. The topics are declared in `gossip-topics.ts`.
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { Env } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { GossipItem, ItemBatch, ItemVersion } from '../protocol/bodies/gossip.ts';
import type { Topic } from '../protocol/gossip-topics.ts';
import { ItemLog } from './item-log.ts';

export interface GossipPorts {
  readonly env: Pick<Env, 'random'>;
  readonly self: NodeId;
  readonly hlc: Pick<Hlc, 'read'>;
  readonly peers: () => readonly NodeId[];
  /** The number of neighbors. With no more peers than this, every peer is a neighbor. */
  readonly neighborsMax: number;
}

export const NEIGHBORS_MAX = 6;
/** The interval of periodic reports while every peer is a neighbor, and its upper limit in larger clusters. */
const REPORT_MIN_MS = 500;
const REPORT_MAX_MS = 15_000;
const EPOCH_MAX = 2 ** 32 - 1;

interface Subscription {
  readonly deliver: (item: GossipItem) => void;
  readonly isInUse: (key: number) => boolean;
}

export class Gossip {
  readonly #ports: GossipPorts;
  readonly #epoch: number;
  readonly #log: ItemLog;
  readonly #subscriptions = new Map<number, Subscription>();
  /** This node's last report on each topic. */
  readonly #reports = new Map<number, Uint8Array>();

  constructor(ports: GossipPorts) {
    this.#ports = ports;
    this.#epoch = 1 + Math.floor(ports.env.random.next() * EPOCH_MAX);
    this.#log = new ItemLog(this.#epoch);
  }

  /** True if the cluster is so large that only some peers are neighbors. */
  get isSparse(): boolean {
    return this.#ports.peers().length > this.#ports.neighborsMax;
  }

  get neighborsMax(): number {
    return this.#ports.neighborsMax;
  }

  /**
   * The interval for reports that every node repeats. It grows with the cluster, so that the number of items that pass
   * through each node stays constant.
   */
  get reportMs(): number {
    if (!this.isSparse) return REPORT_MIN_MS;
    const { peers, neighborsMax } = this.#ports;
    return Math.min(REPORT_MAX_MS, REPORT_MIN_MS * Math.ceil(peers().length / neighborsMax));
  }

  get itemCount(): number {
    return this.#log.size;
  }

  /* ---------- topics on which each node reports about itself ---------- */

  report<Value>(topic: Topic<Value>, value: NoInfer<Value>): void {
    const bytes = encode(topic, value);
    this.#reports.set(topic.id, bytes);
    this.#addReport(topic.id, bytes, this.#log.versionOf(topic.id, this.#ports.self)?.major ?? 0);
  }

  /** Calls `listener` with each newer report of a peer. A topic has one listener. */
  onReport<Value>(topic: Topic<Value>, listener: (node: NodeId, value: Value) => void): void {
    this.#subscriptions.set(topic.id, {
      deliver: (item) => {
        if (item.key !== this.#ports.self) listener(item.key as NodeId, decode(topic, item));
        // An earlier process of this node had a higher clock. Its report would win at every node.
        else this.#repeatReport(item);
      },
      isInUse: (key) => key === this.#ports.self || this.#isPeer(key),
    });
  }

  #repeatReport({ topic, major }: GossipItem): void {
    const bytes = this.#reports.get(topic);
    if (bytes !== undefined) this.#addReport(topic, bytes, major);
  }

  #addReport(topic: number, value: Uint8Array, above: number): void {
    const { self: key, hlc } = this.#ports;
    const major = Math.max(hlc.read(), above + 1);
    // The epoch keeps the reports of two processes from having the same version.
    this.#log.add({ topic, key, major, minor: this.#epoch, value });
  }

  /* ---------- topics whose keys any node may write ---------- */

  /** Spreads a value, and passes it to this node's listener. Does nothing unless the version is the highest so far. */
  offer<Value>(
    topic: Topic<Value>,
    key: number,
    version: ItemVersion,
    value: NoInfer<Value>,
  ): void {
    this.#accept({ topic: topic.id, key, ...version, value: encode(topic, value) }, undefined);
  }

  /** Calls `listener` with each newer value. An item is kept and passed on as long as `isInUse` holds for its key. */
  onOffer<Value>(
    topic: Topic<Value>,
    listener: (value: Value) => void,
    isInUse: (key: number) => boolean = () => true,
  ): void {
    this.#subscriptions.set(topic.id, {
      deliver: (item) => listener(decode(topic, item)),
      isInUse,
    });
  }

  /* ---------- for the overlay ---------- */

  batchFor(peer: NodeId): ItemBatch {
    return this.#log.batchFor(peer);
  }

  onBatch(from: NodeId, batch: ItemBatch): void {
    this.#log.noteBatch(from, batch);
    for (const item of batch.items) this.#accept(item, batch.upTo.epoch);
  }

  /** Drops the items of removed nodes and merged ranges. Called periodically. */
  prune(): void {
    for (const [topic, { isInUse }] of this.#subscriptions) this.#log.prune(topic, isInUse);
    this.#log.pruneStreams((peer) => this.#isPeer(peer));
  }

  /** Ignores an unknown topic, which belongs to a later release. */
  #accept(item: GossipItem, source: number | undefined): void {
    const subscription = this.#subscriptions.get(item.topic);
    if (subscription === undefined || !this.#log.isNew(item)) return;
    // The value is copied, because it shares its memory with the whole frame.
    this.#log.add({ ...item, value: Uint8Array.from(item.value) }, source);
    subscription.deliver(item);
  }

  #isPeer(key: number): boolean {
    return this.#ports.peers().includes(key as NodeId);
  }
}

function encode<Value>({ codec }: Topic<Value>, value: Value): Uint8Array {
  const out = new ByteWriter();
  codec.write(out, value);
  return Uint8Array.from(out.view());
}

function decode<Value>({ codec }: Topic<Value>, { value }: GossipItem): Value {
  return codec.read(new ByteReader(value));
}
