/**
 * A node's copy of the gossiped items, and the anti-entropy protocol that keeps it in step with its neighbors.
 *
 * The log has the newest version of each item, in the order of arrival. A batch for a peer starts after the position
 * that the peer last acknowledged. Lost, duplicated and reordered batches therefore need no special handling, and a
 * restarted peer gets every item again.
 */
import { must } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import type { GossipItem, ItemBatch, ItemVersion, LogCursor } from '../protocol/bodies/gossip.ts';
import { threshold } from '../../base/thresholds.ts';

/** The limit for each topic, so that range hints cannot crowd out a node's oldest snapshot. Further keys are ignored. */
const ITEMS_MAX = 100_000;
/** A batch ends once its values reach this size. The following pings carry the rest. */
const BATCH_BYTES_MAX = threshold('item-log.BATCH_BYTES_MAX', 64 * 1024, 200);
const NO_CURSOR: LogCursor = { epoch: 0, seq: 0 };

interface Entry extends GossipItem {
  readonly seq: number;
  /** The epoch of the process that sent the item, which does not need it back. */
  readonly source: number | undefined;
  isLive: boolean;
}

interface Stream {
  /** The position in this log that the peer has acknowledged. */
  acknowledged: number;
  received: LogCursor;
}

export class ItemLog {
  readonly #epoch: number;
  readonly #byTopic = new Map<number, Map<number, Entry>>();
  /** In the order of `seq`. Replaced and deleted entries stay until they are the majority. */
  #entries: Entry[] = [];
  #seq = 0;
  #size = 0;
  readonly #streams = new Map<NodeId, Stream>();

  /** `epoch` is a random positive 32-bit integer. */
  constructor(epoch: number) {
    this.#epoch = epoch;
  }

  get size(): number {
    return this.#size;
  }

  versionOf(topic: number, key: number): ItemVersion | undefined {
    return this.#byTopic.get(topic)?.get(key);
  }

  isNew({ topic, key, major, minor }: GossipItem): boolean {
    const known = this.versionOf(topic, key);
    if (known === undefined) return (this.#byTopic.get(topic)?.size ?? 0) < ITEMS_MAX;
    return major === known.major ? minor > known.minor : major > known.major;
  }

  /** Adds an item in place of its earlier version. The log keeps `item.value`, which must not change afterwards. */
  add({ topic, key, major, minor, value }: GossipItem, source?: number): void {
    const byKey = this.#byTopic.getOrInsertComputed(topic, () => new Map<number, Entry>());
    this.#delete(byKey, key);
    const entry = { topic, key, major, minor, value, seq: ++this.#seq, source, isLive: true };
    byKey.set(key, entry);
    this.#entries.push(entry);
    this.#size++;
  }

  /** Deletes the items of a topic whose keys are no longer in use. */
  prune(topic: number, isInUse: (key: number) => boolean): void {
    const byKey = this.#byTopic.get(topic);
    if (byKey === undefined) return;
    for (const key of byKey.keys()) if (!isInUse(key)) this.#delete(byKey, key);
  }

  /** Forgets the positions of the peers that are no longer members. */
  pruneStreams(isMember: (peer: NodeId) => boolean): void {
    for (const peer of this.#streams.keys()) if (!isMember(peer)) this.#streams.delete(peer);
  }

  batchFor(peer: NodeId): ItemBatch {
    const { acknowledged: after, received } = this.#streamOf(peer);
    let at = this.#entries.length;
    while (at > 0 && must(this.#entries[at - 1]).seq > after) at--;
    const items: Entry[] = [];
    let seq = this.#seq;
    for (let bytes = 0; at < this.#entries.length; at++) {
      const entry = must(this.#entries[at]);
      if (!entry.isLive || entry.source === received.epoch) continue;
      items.push(entry);
      bytes += entry.value.length;
      if (bytes < BATCH_BYTES_MAX.value) continue;
      seq = entry.seq;
      break;
    }
    return { after, upTo: { epoch: this.#epoch, seq }, items, received };
  }

  /** Records the positions of a batch from `peer`. The caller adds the items. */
  noteBatch(peer: NodeId, { after, upTo, received }: ItemBatch): void {
    const stream = this.#streamOf(peer);
    stream.acknowledged = received.epoch === this.#epoch ? received.seq : 0;
    const known = stream.received.epoch === upTo.epoch ? stream.received.seq : 0;
    // A batch for an earlier process of this node omits the items which that process had.
    const isForThis = received.epoch === this.#epoch || received.epoch === NO_CURSOR.epoch;
    const seq = isForThis && after <= known ? Math.max(known, upTo.seq) : known;
    stream.received = { epoch: upTo.epoch, seq };
  }

  #streamOf(peer: NodeId): Stream {
    return this.#streams.getOrInsertComputed(peer, () => ({
      acknowledged: 0,
      received: NO_CURSOR,
    }));
  }

  #delete(byKey: Map<number, Entry>, key: number): void {
    const entry = byKey.get(key);
    if (entry === undefined) return;
    byKey.delete(key);
    entry.isLive = false;
    this.#size--;
    if (this.#entries.length > 2 * this.#size) {
      this.#entries = this.#entries.filter(({ isLive }) => isLive);
    }
  }
}
