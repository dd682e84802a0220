/** The messages of the gossip overlay. Every node sends them four times a second, so they have their own codec. */
import type { NodeId } from '../../../base/ids.ts';
import { readList } from '../../../base/kv/field-codec.ts';
import type { BodyCodec } from '../../transport/body-codec.ts';
import type { Ping } from '../../transport/peer-monitor.ts';

/** A version is compared by `major` first. Both numbers are non-negative integers. */
export interface ItemVersion {
  readonly major: number;
  readonly minor: number;
}

/** One value of a topic (`gossip-topics.ts`). It replaces an item with the same topic and key and a lower version. */
export interface GossipItem extends ItemVersion {
  readonly topic: number;
  readonly key: number;
  readonly value: Uint8Array;
}

/** A position in the item log of one process. `epoch` is the random id of that process. */
export interface LogCursor {
  readonly epoch: number;
  readonly seq: number;
}

/** The sender's items after position `after` of its log, up to and including `upTo`. */
export interface ItemBatch {
  readonly after: number;
  readonly upTo: LogCursor;
  readonly items: readonly GossipItem[];
  /** The position in the receiver's log up to which the sender has all items. */
  readonly received: LogCursor;
}

export interface GossipPing extends Ping {
  /** Only pings to neighbors, and the replies to them, have a batch. */
  readonly batch: ItemBatch | undefined;
}

export interface Suspicion {
  readonly node: NodeId;
  /** For how long the sender has not heard from the node. */
  readonly silentMs: number;
}

const IS_HEARD = 1;
const WANTS_REPLY = 2;
const HAS_BATCH = 4;

export const GOSSIP_PING_CODEC: BodyCodec<GossipPing> = {
  write: (out, { isHeard, wantsReply, reach, batch }) => {
    out.u8((isHeard ? IS_HEARD : 0) | (wantsReply ? WANTS_REPLY : 0) | (batch ? HAS_BATCH : 0));
    out.varint(reach);
    if (batch === undefined) return;
    out.varint(batch.after);
    for (const { epoch, seq } of [batch.upTo, batch.received]) {
      out.u32(epoch);
      out.varint(seq);
    }
    out.varint(batch.items.length);
    for (const { topic, key, major, minor, value } of batch.items) {
      for (const number of [topic, key, major, minor]) out.varint(number);
      out.bytes(value);
    }
  },
  read: (reader) => {
    const flags = reader.u8();
    const reach = reader.varint();
    const cursor = (): LogCursor => ({ epoch: reader.u32(), seq: reader.varint() });
    const item = (): GossipItem => ({
      topic: reader.varint(),
      key: reader.varint(),
      major: reader.varint(),
      minor: reader.varint(),
      value: reader.bytes(),
    });
    const batch =
      (flags & HAS_BATCH) === 0
        ? undefined
        : {
            after: reader.varint(),
            upTo: cursor(),
            received: cursor(),
            items: readList(reader, item),
          };
    const isHeard = (flags & IS_HEARD) !== 0;
    return { isHeard, wantsReply: (flags & WANTS_REPLY) !== 0, reach, batch };
  },
};
