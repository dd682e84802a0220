/**
 * Declares what nodes spread by gossip. An item may arrive late or never, and a newer one may replace it on the way. So
 * a topic is either a hint, or a fact that stays true forever (NODE-2). The ids are part of the wire format.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { BodyCodec } from '../transport/body-codec.ts';
import { msgpack } from '../transport/body-codec.ts';
import type { DistanceReport, SpaceReport } from './bodies/placement.ts';
import type { RangeDescriptor } from './range-descriptor.ts';

export interface Topic<Value> {
  readonly id: number;
  readonly codec: BodyCodec<Value>;
}

/** The number of peers that a node reaches, and the connected peers that it takes to be down. */
export type Connectivity = readonly [reach: number, silent: readonly NodeId[]];
/** The requests per second to the ranges that a node leads, and its disk space for new replicas. */
export type NodeLoad = readonly [load: number, roomBytes: number];

export interface RangeHint {
  readonly descriptor: RangeDescriptor;
  readonly leader: NodeId;
}

function topic<Value>(id: number): Topic<Value> {
  return { id, codec: msgpack() };
}

export const TOPICS = {
  /* Each node reports these about itself. The key is its id. */
  connectivity: topic<Connectivity>(1),
  oldestSnapshot: topic<Timestamp>(2),
  load: topic<NodeLoad>(3),
  diskRoom: topic<SpaceReport>(4),
  distances: topic<DistanceReport>(5),
  /** The highest timestamp that is known to be published to the quorum clock. There is one key. */
  published: topic<Timestamp>(6),
  /** A leader's report of its range. The key is the range's id. */
  range: topic<RangeHint>(7),
};
