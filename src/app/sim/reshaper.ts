/**
 * Changes the topology of a simulated cluster while faults are injected, as an operator or an aggressive placement
 * controller would. Nodes join, are decommissioned or are lost permanently. Replicas move to random nodes, and adjacent
 * ranges merge. Any operation may fail, and only joins are awaited.
 */
import type { NodeId } from '../../../base/ids.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { MembershipError } from '../../../base/kv/membership-error.ts';
import type { NodeSettings } from '../node/config.ts';
import type { QuorateNode } from '../node/quorate-node.ts';
import type { RangeDescriptor } from '../../../cluster/protocol/range-descriptor.ts';
import type { EmbeddedCluster } from './cluster.ts';
import type { SimWorld } from './world.ts';

export const RESHAPES = [
  'join',
  'move',
  'merge',
  'decommission',
  'lost node',
  'placement',
] as const;
export type Reshape = (typeof RESHAPES)[number];

/**
 * Settings for the `placement` reshape, which make the controller act within seconds. A few rows count as a large
 * range, a few requests as a busy range, and a briefly absent node as dead.
 */
export const AGGRESSIVE_PLACEMENT: Partial<NodeSettings> = {
  rangeBytes: 400,
  keepsTablesTogether: false,
  busyRequests: 5,
  mergeAfterMs: 2000,
  deadAfterMs: 2000,
};

const MACHINES_MAX = 7;
/** A move never leaves fewer replicas than this, because any one node may lose its disk at any time. */
const COPIES_MIN = 3;
const SPREAD_MS = 300;

interface LedRange {
  readonly leader: NodeId;
  readonly descriptor: RangeDescriptor;
}

export class Reshaper {
  readonly #world: SimWorld;
  readonly #cluster: EmbeddedCluster;
  readonly #kinds: readonly Reshape[];
  readonly #log: (what: string) => void;

  constructor(cluster: EmbeddedCluster, kinds: readonly Reshape[], log: (what: string) => void) {
    this.#world = cluster.world;
    this.#cluster = cluster;
    this.#kinds = kinds;
    this.#log = log;
  }

  /** Starts random topology changes between faults, so that the next faults hit them in progress. */
  async next(): Promise<void> {
    if (this.#kinds.includes('join')) await this.#join();
    if (this.#happens('lost node', 0.1)) this.#loseNode();
    if (this.#happens('decommission', 0.2)) this.#soon((node) => this.#decommission(node));
    for (let count = 0; count < 2; count++) {
      if (this.#happens('move', 0.7)) this.#soon((node) => this.#move(node));
      if (this.#happens('merge', 0.4)) this.#soon((node) => this.#merge(node));
    }
  }

  #happens(kind: Reshape, share: number): boolean {
    return this.#kinds.includes(kind) && this.#world.random.next() < share;
  }

  #pick<T>(from: readonly T[]): T | undefined {
    return from[this.#world.random.int(0, Math.max(0, from.length - 1))];
  }

  #soon(act: (node: QuorateNode) => Promise<void>): void {
    this.#world.after(this.#world.random.next() * SPREAD_MS, () => {
      const { node, process } = this.#pick(this.#cluster.alive()) ?? {};
      if (node !== undefined) process?.run(() => void act(node).catch(ignoreRejection));
    });
  }

  async #join(): Promise<void> {
    const { machines } = this.#cluster;
    const alive = this.#cluster.alive();
    const at = this.#pick(alive.filter(({ node }) => node?.acceptsClients === true));
    const isWanted = this.#world.random.next() < (alive.length < 5 ? 0.8 : 0.1);
    if (at === undefined || machines.length >= MACHINES_MAX || !isWanted) return;
    const id = await this.#cluster.join(at.id).catch(ignoreRejection);
    if (id !== undefined) this.#log(`node ${id} joins`);
  }

  /**
   * Destroys a node permanently. As with disk damage, this is skipped unless all members are healthy, so no node that
   * is needed for a rebuild is lost.
   */
  #loseNode(): void {
    const members = this.#cluster.members();
    const victim = this.#pick(members);
    const isHealthy = members.every(({ node, isDamaged }) => {
      return !isDamaged && node !== undefined && node.waitsFor === undefined;
    });
    if (victim === undefined || !isHealthy) return;
    this.#log(`node ${victim.id} is permanently lost`);
    victim.isDamaged = true;
    this.#cluster.destroy(victim.id);
  }

  async #decommission({ admin, membership }: QuorateNode): Promise<void> {
    const node = this.#pick(membership.current.nodes);
    if (node === undefined) return;
    this.#log(`node ${node.id} starts ${node.isLeaving ? 'recommissioning' : 'decommissioning'}`);
    await (node.isLeaving ? admin.recommission(node.id) : admin.decommission(node.id));
  }

  async #move({ changes, membership }: QuorateNode): Promise<void> {
    const { random } = this.#world;
    const range = this.#pick(this.#ledRanges());
    const able = membership.current.nodes.flatMap(({ id, isLeaving }) => (isLeaving ? [] : id));
    const count = COPIES_MIN + (random.next() < 0.2 ? random.int(1, 2) : 0);
    while (able.length > count) able.splice(random.int(0, able.length - 1), 1);
    if (range === undefined || able.length < COPIES_MIN) return;
    const { leader, descriptor } = range;
    const why = await changes.move(leader, descriptor, able);
    this.#log(`move of range ${descriptor.rangeId} to nodes ${able.join(', ')}: ${why ?? 'done'}`);
  }

  /** Merges a random range with its right neighbor, after giving the neighbor the same replicas and leader. */
  async #merge({ changes, kv }: QuorateNode): Promise<void> {
    const left = this.#pick(this.#ledRanges());
    if (left === undefined) return;
    const { leader, descriptor } = left;
    const neighbour = (): LedRange | undefined =>
      this.#ledRanges().find((each) => each.descriptor.start === descriptor.end);
    let right = neighbour();
    if (right === undefined) return;
    if (String(right.descriptor.replicas.toSorted()) !== String(descriptor.replicas.toSorted())) {
      await changes.move(right.leader, right.descriptor, descriptor.replicas);
    }
    await kv.transferLeader(right.descriptor.rangeId, leader, new AbortController().signal);
    await new Promise<void>((resolve) =>
      this.#world.after(SPREAD_MS * this.#world.random.next(), resolve),
    );
    right = neighbour();
    if (right === undefined) return;
    const why = await changes.merge(leader, descriptor, right.descriptor);
    this.#log(
      `merge of range ${right.descriptor.rangeId} into range ${descriptor.rangeId}: ${why ?? 'done'}`,
    );
  }

  #ledRanges(): LedRange[] {
    return this.#cluster
      .alive()
      .flatMap(({ id, node }) =>
        [...(node?.store.groups() ?? [])]
          .filter(({ raft }) => raft.isLeader)
          .map(({ state }) => ({ leader: id, descriptor: state.descriptor })),
      );
  }
}

function ignoreRejection(error: unknown): undefined {
  if (error instanceof KvError || error instanceof MembershipError) return undefined;
  throw error;
}
