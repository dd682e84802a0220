/**
 * The reasons for a range to be led by a particular node: that node leads ranges with which it commits, or is its main
 * gateway. Both are measured in requests per second that would otherwise go to another node.
 */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import type { RangeView } from './cluster-view.ts';

/** The least share of a range's requests that its main gateway sends. */
const GATEWAY_SHARE = 2 / 3;

const NO_PARTNERS: ReadonlyMap<RangeId, number> = new Map();

export class Affinities {
  /** Commits per second, for both directions of each pair of ranges. */
  readonly #shared = new Map<RangeId, Map<RangeId, number>>();
  readonly #leaders = new Map<RangeId, NodeId>();
  readonly #gateways = new Map<RangeId, { readonly node: NodeId; readonly requests: number }>();

  /** Rates below `noise` are ignored. */
  constructor(ranges: readonly RangeView[], noise: number) {
    const byStart = new Map(ranges.map(({ descriptor }) => [descriptor.start, descriptor.rangeId]));
    // A node that leads every range takes snapshots without a clock round (CLOCK-5), which is worth more.
    const isSoleLeader = ranges.every(({ leader }) => leader === ranges[0]?.leader);
    for (const { descriptor, facts } of ranges) {
      const { rangeId } = descriptor;
      for (const [start, commits] of facts?.partners ?? []) {
        const other = byStart.get(start);
        if (other === undefined || other === rangeId || commits < noise) continue;
        this.#add(rangeId, other, commits);
        this.#add(other, rangeId, commits);
      }
      if (facts?.gateway !== undefined && facts.load >= noise && !isSoleLeader)
        this.#gateways.set(rangeId, { node: facts.gateway, requests: facts.load * GATEWAY_SHARE });
    }
  }

  #add(one: RangeId, other: RangeId, commits: number): void {
    const shared = this.#shared.get(one) ?? new Map<RangeId, number>();
    this.#shared.set(one, shared.set(other, (shared.get(other) ?? 0) + commits));
  }

  /** Records the node that leads the range once the planned steps have finished. */
  noteLeader({ descriptor }: RangeView, leader: NodeId): void {
    this.#leaders.set(descriptor.rangeId, leader);
  }

  /** Returns the nodes to which the range has an affinity. */
  nodesOf({ descriptor: { rangeId } }: RangeView): NodeId[] {
    const partners = [...(this.#shared.get(rangeId) ?? NO_PARTNERS).keys()];
    const nodes = [
      ...partners.map((id) => this.#leaders.get(id)),
      this.#gateways.get(rangeId)?.node,
    ];
    return [...new Set(nodes.filter((node) => node !== undefined))];
  }

  /** Returns the commits per second that the range shares with ranges that `node` leads. */
  commitsAt({ descriptor }: RangeView, node: NodeId): number {
    let sum = 0;
    for (const [other, commits] of this.#shared.get(descriptor.rangeId) ?? NO_PARTNERS)
      if (this.#leaders.get(other) === node) sum += commits;
    return sum;
  }

  /** Returns the whole affinity of the range to `node`. */
  of(range: RangeView, node: NodeId): number {
    const gateway = this.#gateways.get(range.descriptor.rangeId);
    return this.commitsAt(range, node) + (gateway?.node === node ? gateway.requests : 0);
  }

  between(one: RangeView, other: RangeView): number {
    return this.#shared.get(one.descriptor.rangeId)?.get(other.descriptor.rangeId) ?? 0;
  }
}
