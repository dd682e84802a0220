/**
 * A placement plan under construction. It holds the planned steps, and each node's projected usage once those steps and
 * the running ones have finished. It also tracks the limits: one step per range, and only a few moves at a time, so
 * that rebalancing leaves disk and network bandwidth for clients.
 */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import { KEY_MIN } from '../../../base/span.ts';
import { isSettled } from '../../protocol/range-descriptor.ts';
import type { ClusterView, NodeView, RangeView, Step } from './cluster-view.ts';
import { hasDiskSpace, isStaying, rangesOf } from './cluster-view.ts';
import { spreadLoadOf } from '../split-decider.ts';
import { Affinities } from './affinities.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Projected usage of one node. */
export interface NodeUsage {
  /** Total weight of the node's replicas (see `weightOf`). */
  weight: number;
  leaders: number;
  /** Total requests per second to the ranges that the node leads. */
  load: number;
  /** Number of replicas that are being moved to the node. */
  arrivals: number;
}

/** Maximum number of concurrent steps of each kind. */
export const STEPS_MAX = { move: 6, lead: 8, merge: 2 } as const;
export const ARRIVALS_MAX = threshold('plan.ARRIVALS_MAX', 3, 1);
/** A load below this fraction of the busy threshold is treated as zero. */
const NOISE = 0.02;
/**
 * Maximum weight that load can add to a replica, where an empty replica weighs 1. It is capped because load is often
 * temporary.
 */
const LOAD_WEIGHT_MAX = 4;

export class Plan {
  readonly view: ClusterView;
  readonly steps: Step[] = [];
  readonly affinities: Affinities;
  /** True if some range lacks a replica on some node. */
  readonly hasSpareNodes: boolean;
  /** The load from which a node should share its work. */
  readonly spreadLoad: number;
  /** The mean load of the fit nodes. */
  readonly meanLoad: number;
  readonly #nodes: ReadonlyMap<NodeId, NodeView>;
  readonly #fit: ReadonlySet<NodeId>;
  readonly #usage = new Map<NodeId, NodeUsage>();
  readonly #taken = new Set<RangeId>();
  readonly #counts = { move: 0, lead: 0, merge: 0 };

  constructor(view: ClusterView) {
    this.view = view;
    this.#nodes = new Map(view.nodes.map((node) => [node.id, node]));
    const fit = view.nodes.filter(
      (node) => isStaying(node) && node.health === 'up' && node.isSteady,
    );
    this.#fit = new Set(fit.map(({ id }) => id));
    const staying = view.nodes.filter(isStaying).length;
    this.hasSpareNodes = view.ranges.some(({ descriptor }) => descriptor.replicas.length < staying);
    this.spreadLoad = spreadLoadOf(view.limits, this.hasSpareNodes);
    this.meanLoad =
      view.ranges.reduce((sum, each) => sum + this.loadOf(each), 0) / Math.max(1, fit.length);
    this.affinities = new Affinities(view.ranges, view.limits.busyRequests * NOISE);
    const stepOf = new Map(view.underWay.map((step) => [step.range.descriptor.rangeId, step]));
    for (const now of view.ranges) {
      // If the range has a running step, which may be half done, start from its state before the step. The step is
      // counted below.
      const range = stepOf.get(now.descriptor.rangeId)?.range ?? now;
      const weight = this.weightOf(range);
      for (const id of range.descriptor.replicas) this.usageOf(id).weight += weight;
      this.#lead(range, range.leader, 1);
    }
    for (const step of view.underWay) this.#count(step);
  }

  node(id: NodeId): NodeView | undefined {
    return this.#nodes.get(id);
  }

  /** Returns the views of the given nodes, skipping nodes that are not members. */
  nodes(ids: readonly NodeId[]): NodeView[] {
    return ids.flatMap((id) => this.#nodes.get(id) ?? []);
  }

  usageOf(id: NodeId): NodeUsage {
    return this.#usage.getOrInsertComputed(id, () => ({
      weight: 0,
      leaders: 0,
      load: 0,
      arrivals: 0,
    }));
  }

  /**
   * Combines replica count, size and load into one number. An empty replica weighs 1, a full one 2, and a full and busy
   * one 3.
   */
  weightOf(range: RangeView): number {
    const { rangeBytes, busyRequests } = this.view.limits;
    const load = Math.min(LOAD_WEIGHT_MAX, this.loadOf(range) / busyRequests);
    return 1 + (range.facts?.bytes ?? 0) / rangeBytes + load;
  }

  loadOf({ facts }: RangeView): number {
    const load = facts?.load ?? 0;
    return load < this.view.limits.busyRequests * NOISE ? 0 : load;
  }

  /** Returns true if traffic determines the range's leader: its own, or that of its commit partners. */
  isInUse(range: RangeView): boolean {
    return this.loadOf(range) > 0 || this.affinities.nodesOf(range).length > 0;
  }

  countOf(kind: Step['kind']): number {
    return this.#counts[kind];
  }

  canAdd(kind: Step['kind']): boolean {
    return this.#counts[kind] < STEPS_MAX[kind];
  }

  /**
   * Returns true if the range is available for a repair: no step is using it, its configuration is stable, and it is
   * not backing off after a failure.
   */
  canRepair({ descriptor, rest }: RangeView): boolean {
    return rest !== 'failed' && isSettled(descriptor) && !this.#taken.has(descriptor.rangeId);
  }

  /** Returns true if the range may be rebalanced: it is healthy, has been measured, and has not changed recently. */
  canRebalance(range: RangeView): boolean {
    return range.rest === 'none' && range.facts !== undefined && this.isHealthy(range);
  }

  /**
   * Returns true if the range is available for a step and all its replicas are on fit nodes. Recent changes do not
   * matter.
   */
  isHealthy(range: RangeView): boolean {
    return this.canRepair(range) && range.descriptor.replicas.every((id) => this.#fit.has(id));
  }

  /** Returns true if the node is up, steady and not leaving. Other nodes receive replicas only for repairs. */
  isFit(id: NodeId): boolean {
    return this.#fit.has(id);
  }

  /**
   * Returns the nodes that could receive a replica of the range, including those that are currently at their limit of
   * incoming replicas.
   */
  replicaTargets({ descriptor, facts }: RangeView): NodeView[] {
    return this.view.nodes.filter((node) => {
      const isAble =
        isStaying(node) && node.health === 'up' && hasDiskSpace(node, facts?.bytes ?? 0);
      return isAble && !descriptor.replicas.includes(node.id);
    });
  }

  isAtArrivalLimit(id: NodeId): boolean {
    return this.usageOf(id).arrivals >= ARRIVALS_MAX.value;
  }

  add(step: Step): void {
    this.steps.push(step);
    this.#count(step);
  }

  /** Excludes the range from further steps in this plan. */
  reserve({ descriptor }: RangeView): void {
    this.#taken.add(descriptor.rangeId);
  }

  #count(step: Step): void {
    const { range } = step;
    this.#counts[step.kind]++;
    for (const each of rangesOf(step)) this.reserve(each);
    if (step.kind === 'lead') {
      this.#lead(range, range.leader, -1);
      this.#lead(range, step.to, 1);
    } else if (step.kind === 'move') {
      const { replicas } = range.descriptor;
      for (const id of replicas) this.usageOf(id).weight -= this.weightOf(range);
      for (const id of step.voters) {
        this.usageOf(id).weight += this.weightOf(range);
        if (!replicas.includes(id)) this.usageOf(id).arrivals++;
      }
    }
  }

  #lead(range: RangeView, id: NodeId, sign: 1 | -1): void {
    const usage = this.usageOf(id);
    if (sign > 0) this.affinities.noteLeader(range, id);
    usage.leaders += sign;
    usage.load += sign * this.loadOf(range);
  }
}

/** Returns the item with the lowest scores, compared lexicographically. On a tie, the first item wins. */
export function bestOf<T>(items: readonly T[], scoresOf: (item: T) => number[]): T | undefined {
  let best: { readonly item: T; readonly scores: readonly number[] } | undefined;
  for (const item of items) {
    const scores = scoresOf(item);
    const known = best?.scores ?? [];
    const at = scores.findIndex((score, i) => score !== known[i]);
    if ((scores[at] ?? Infinity) < (known[at] ?? Infinity) || best === undefined) {
      best = { item, scores };
    }
  }
  return best?.item;
}

/**
 * Returns true for the first range. Its leader runs the controller, so a leadership transfer would discard the
 * controller's history.
 */
export function isFirstRange({ descriptor }: RangeView): boolean {
  return descriptor.start === KEY_MIN;
}

export function without(voters: readonly NodeId[], id: NodeId | undefined): NodeId[] {
  return voters.filter((voter) => voter !== id);
}
