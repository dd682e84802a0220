/**
 * A plan in the making: its steps, and what each node will carry when they and those under way are done. It keeps the
 * bounds: one step for a range, and few moves at a time, so that clients keep their share of disks and network.
 */
import type { NodeId, RangeId } from '../../../src/base/ids.ts';
import { KEY_MIN } from '../../../src/base/span.ts';
import { isSettled } from '../../protocol/range-descriptor.ts';
import type { ClusterView, NodeView, RangeView, Step } from './cluster-view.ts';
import { hasRoom, isStaying, rangesOf } from './cluster-view.ts';

/** What a node carries. */
export interface Burden {
  /** Of its replicas, see `weightOf`. */
  weight: number;
  leaders: number;
  /** Of the ranges that it leads. */
  load: number;
  /** Replicas on their way to it. */
  arrivals: number;
}

/** Steps of a kind that may be under way. */
export const STEPS_MAX = { move: 6, lead: 8, merge: 2 } as const;
export const ARRIVALS_MAX = 3;
/** Of a busy range's load, less than this is none. */
const NOISE = 0.02;
/** A replica weighs as much as so many empty ones at most for its load, which comes and goes. */
const LOAD_WEIGHT_MAX = 4;

export class Plan {
  readonly view: ClusterView;
  readonly steps: Step[] = [];
  readonly #nodes: ReadonlyMap<NodeId, NodeView>;
  readonly #fit: ReadonlySet<NodeId>;
  readonly #burdens = new Map<NodeId, Burden>();
  readonly #taken = new Set<RangeId>();
  readonly #counts = { move: 0, lead: 0, merge: 0 };

  constructor(view: ClusterView) {
    this.view = view;
    this.#nodes = new Map(view.nodes.map((node) => [node.id, node]));
    const fit = view.nodes.filter(
      (node) => isStaying(node) && node.health === 'up' && node.isSteady,
    );
    this.#fit = new Set(fit.map(({ id }) => id));
    const stepOf = new Map(view.underWay.map((step) => [step.range.descriptor.rangeId, step]));
    for (const now of view.ranges) {
      // As it was before its step, which may be half done.
      const range = stepOf.get(now.descriptor.rangeId)?.range ?? now;
      const weight = this.weightOf(range);
      for (const id of range.descriptor.replicas) this.burdenOf(id).weight += weight;
      this.#lead(range, range.leader, 1);
    }
    for (const step of view.underWay) this.#count(step);
  }

  node(id: NodeId): NodeView | undefined {
    return this.#nodes.get(id);
  }

  /** Those of them that are in the roster. */
  nodes(ids: readonly NodeId[]): NodeView[] {
    return ids.flatMap((id) => this.#nodes.get(id) ?? []);
  }

  burdenOf(id: NodeId): Burden {
    let burden = this.#burdens.get(id);
    if (burden === undefined) {
      burden = { weight: 0, leaders: 0, load: 0, arrivals: 0 };
      this.#burdens.set(id, burden);
    }
    return burden;
  }

  /** Count, bytes and load in one number: an empty replica is 1, a full one 2, one that is busy as well 3. */
  weightOf(range: RangeView): number {
    const { rangeBytes, busyRequests } = this.view.limits;
    const load = Math.min(LOAD_WEIGHT_MAX, this.loadOf(range) / busyRequests);
    return 1 + (range.facts?.bytes ?? 0) / rangeBytes + load;
  }

  loadOf({ facts }: RangeView): number {
    const load = facts?.load ?? 0;
    return load < this.view.limits.busyRequests * NOISE ? 0 : load;
  }

  countOf(kind: Step['kind']): number {
    return this.#counts[kind];
  }

  hasRoomFor(kind: Step['kind']): boolean {
    return this.#counts[kind] < STEPS_MAX[kind];
  }

  /** It may be repaired. */
  isFree({ descriptor, rest }: RangeView): boolean {
    return rest !== 'failed' && isSettled(descriptor) && !this.#taken.has(descriptor.rangeId);
  }

  /** It may be improved: it has its copies, all well, and has been left alone for a while. */
  isSound(range: RangeView): boolean {
    return range.rest === 'none' && range.facts !== undefined && this.isWell(range);
  }

  /** The same, whenever it has changed last. */
  isWell(range: RangeView): boolean {
    return this.isFree(range) && range.descriptor.replicas.every((id) => this.#fit.has(id));
  }

  /** It may be given more than is needed for a repair. */
  isFit(id: NodeId): boolean {
    return this.#fit.has(id);
  }

  /** Who could get a replica of the range, now or when it is their turn. */
  takers({ descriptor, facts }: RangeView): NodeView[] {
    return this.view.nodes.filter((node) => {
      const isAble = isStaying(node) && node.health === 'up' && hasRoom(node, facts?.bytes ?? 0);
      return isAble && !descriptor.replicas.includes(node.id);
    });
  }

  isReceiving(id: NodeId): boolean {
    return this.burdenOf(id).arrivals >= ARRIVALS_MAX;
  }

  add(step: Step): void {
    this.steps.push(step);
    this.#count(step);
  }

  /** No further step is planned for it. */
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
      for (const id of replicas) this.burdenOf(id).weight -= this.weightOf(range);
      for (const id of step.voters) {
        this.burdenOf(id).weight += this.weightOf(range);
        if (!replicas.includes(id)) this.burdenOf(id).arrivals++;
      }
    }
  }

  #lead(range: RangeView, id: NodeId, sign: 1 | -1): void {
    const burden = this.burdenOf(id);
    burden.leaders += sign;
    burden.load += sign * this.loadOf(range);
  }
}

/** The first of those with the lowest scores, which are compared one after the other. */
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

/** Its leader is the controller: another would begin anew. */
export function isFirst({ descriptor }: RangeView): boolean {
  return descriptor.start === KEY_MIN;
}

export function without(voters: readonly NodeId[], id: NodeId | undefined): NodeId[] {
  return voters.filter((voter) => voter !== id);
}
