/** The faults of `npm run chaos -- --scenario network`, and the packets that each network fault drops. */
import type { Random } from '../../base/env/env.ts';
import type { RangePlace } from '../../bench/layouts/layouts.ts';
import type { Packets } from '../hosts/host-network.ts';
import { between } from '../hosts/host-network.ts';
import { pick } from './random-choice.ts';

export const PACKET_FAULTS = [
  'node isolated',
  'leader isolated',
  'long partition',
  'minority isolated',
  'all links cut',
  'inbound dropped',
  'outbound dropped',
  'peer port blocked',
  'one-way link',
  'link cut',
  'bridge',
  'packet loss',
] as const;
export type PacketFault = (typeof PACKET_FAULTS)[number];

/** All faults of the scenario, in the order of its report. */
export const NETWORK_SCENARIO_FAULTS = [
  ...PACKET_FAULTS,
  'connections forgotten',
  'leader killed',
  'leader stopped',
  'killed in schema change',
  'stopped in schema change',
  'upgrade',
] as const;
export type NetworkScenarioFault = (typeof NETWORK_SCENARIO_FAULTS)[number];

export const NODES: readonly number[] = [1, 2, 3, 4, 5];
export const HOLD_MS = 12_000;
/** After this long, TCP waits more than 20 seconds for its next retransmission. */
const LONG_HOLD_MS = 30_000;
const LOSS_PERCENT = 10;

export interface Layout {
  /** The first range. It holds the catalog, which every node needs. */
  readonly first: RangePlace;
  /** The ranges of the table that the clients write. */
  readonly ranges: readonly RangePlace[];
}

export interface Partition {
  readonly words: string;
  readonly dropped: readonly Packets[];
  /** The nodes that reach no majority, neither directly nor through another node. */
  readonly cutOff: readonly number[];
  readonly holdMs?: number;
}

/** "The leader" is the leader of the first range. */
export function partitionOf(
  fault: PacketFault,
  layout: Layout,
  random: Random,
  peerPortOf: (id: number) => number,
): Partition {
  const leader = layout.first.leader ?? 1;
  const rest = without([leader]);
  const other = pick(random, rest);
  switch (fault) {
    case 'node isolated':
      return isolate([other]);
    case 'leader isolated':
      return isolate([leader]);
    case 'long partition':
      return { ...isolate([leader]), holdMs: LONG_HOLD_MS };
    case 'minority isolated':
      return isolate(minorityOf(layout, random));
    case 'all links cut':
      return { words: 'no node reaches another', dropped: between(NODES, NODES), cutOff: NODES };
    case 'inbound dropped':
      return {
        words: `packets to node ${leader} dropped`,
        dropped: [{ from: rest, to: [leader] }],
        cutOff: [leader],
      };
    case 'outbound dropped':
      return {
        words: `packets from node ${leader} dropped`,
        dropped: [{ from: [leader], to: rest }],
        cutOff: [leader],
      };
    case 'peer port blocked':
      return {
        words: `packets to the peer port of node ${leader} dropped`,
        dropped: [{ from: rest, to: [leader], port: peerPortOf(leader) }],
        cutOff: [leader],
      };
    case 'one-way link':
      return {
        words: `packets from node ${leader} to node ${other} dropped`,
        dropped: [{ from: [leader], to: [other] }],
        cutOff: [],
      };
    case 'link cut':
      return {
        words: `nodes ${leader} and ${other} partitioned from each other`,
        dropped: between([leader], [other]),
        cutOff: [],
      };
    case 'bridge':
      return {
        words: 'nodes 1 and 2 partitioned from 4 and 5, while node 3 reaches all',
        dropped: between([1, 2], [4, 5]),
        cutOff: [],
      };
    case 'packet loss':
      return {
        words: `${LOSS_PERCENT}% of the packets between nodes dropped`,
        dropped: [{ from: NODES, to: NODES, percent: LOSS_PERCENT }],
        cutOff: [],
      };
  }
}

/** Returns true if a majority of the range's replicas is on nodes other than `lost`. */
export function survives({ replicas }: RangePlace, lost: readonly number[]): boolean {
  return 2 * replicas.filter((id) => !lost.includes(id)).length > replicas.length;
}

export function without(ids: readonly number[]): number[] {
  return NODES.filter((id) => !ids.includes(id));
}

function isolate(ids: readonly number[]): Partition {
  return {
    words: `${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(' and ')} partitioned from the others`,
    dropped: between(ids, without(ids)),
    cutOff: ids,
  };
}

/** Two nodes can have two of a range's three replicas. This chooses two that leave the first range its majority. */
function minorityOf({ first }: Layout, random: Random): readonly number[] {
  const pairs = NODES.flatMap((a) => NODES.filter((b) => a < b).map((b) => [a, b]));
  return pick(
    random,
    pairs.filter((pair) => survives(first, pair)),
  );
}
