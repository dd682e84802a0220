/**
 * The placement controller, which runs on the leader of the first range. Each round it surveys the nodes, asks the
 * planner for steps, and has the steps executed. It makes no placement decisions itself and has no durable state. Each
 * step names the range descriptor that it was planned for, so an outdated step, such as one from a previous controller,
 * is rejected.
 */
import type { NodeId, RangeId } from '../../base/ids.ts';
import { KEY_MAX, KEY_MIN } from '../../base/span.ts';
import type { Env } from '../../base/env/env.ts';
import { replicaNodesOf } from '../protocol/range-descriptor.ts';
import type { NodeKnowledge } from './node-knowledge.ts';
import type { NodeView, RangeView, Step } from './planner/cluster-view.ts';
import { rangesOf } from './planner/cluster-view.ts';
import { nextSteps } from './planner/planner.ts';
import { RangeHistory } from './range-history.ts';
import { copiesOf, preferenceOf } from './range-rules.ts';
import type { SplitLimits } from './split-decider.ts';
import type { Bulletin, SurveyResponse, SurveyRequest, SurveyedRange } from './survey.ts';
import { Survey } from './survey.ts';

export interface ControllerPorts {
  readonly env: Env;
  readonly knowledge: NodeKnowledge;
  readonly settings: SplitLimits & { readonly autoSplit: boolean; readonly mergeAfterMs: number };
  readonly ask: (node: NodeId, request: SurveyRequest) => Promise<SurveyResponse | undefined>;
  readonly isAutomatic: (range: RangeId) => boolean;
  /** Executes a step. Resolves to undefined on success, or else to the reason for the failure. */
  readonly carryOut: (step: Step) => Promise<string | undefined>;
  /** Removes a node from the cluster. Also resolves if the node cannot be removed yet. */
  readonly removeNode: (node: NodeId, rosterVersion: number) => Promise<void>;
}

/**
 * Interval for replanning while the survey is unchanged, since some decisions depend only on elapsed time. The interval
 * grows with the number of ranges.
 */
const PLAN_AGAIN_MS = 6000;
const PLAN_AGAIN_MS_PER_RANGE = 4;
const NOTES_MAX = 200;

export class Controller {
  readonly #ports: ControllerPorts;
  readonly #survey = new Survey();
  readonly #history: RangeHistory;
  readonly #underWay = new Set<Step>();
  /** Steps that have finished, but whose effect the survey may not show yet. */
  #ended: Step[] = [];
  readonly #removing = new Set<NodeId>();
  /** Descriptors of ranges that were split off on request, not automatically. Cached because this never changes. */
  readonly #manual = new WeakSet<SurveyedRange['descriptor']>();
  #nodes: Bulletin['nodes'] = [];
  #planned: { ranges: unknown; nodes: string; atMs: number } | undefined;

  constructor(ports: ControllerPorts) {
    this.#ports = ports;
    this.#history = new RangeHistory(ports.settings.mergeAfterMs);
  }

  /** True while steps are running or have just finished, so that the next round should start soon. */
  get hasActiveSteps(): boolean {
    return this.#underWay.size + this.#ended.length > 0;
  }

  /**
   * Runs one round of surveying and planning. Rounds must not overlap. `isLeading` returns whether this node is still
   * the controller.
   */
  async round(isLeading: () => boolean): Promise<void> {
    const { env, knowledge, settings } = this.#ports;
    const ended = this.#ended.length;
    const answers = await this.#surveyAllNodes();
    this.#ended = this.#ended.slice(ended);
    const ranges = this.#survey.ranges();
    const nodes = knowledge.nodesBy(answers);
    // The nodes that are up report about themselves by gossip.
    const absent = nodes.filter(({ health }) => health !== 'up');
    this.#nodes = bulletinOf(absent, ranges);
    if (!isLeading()) return;
    // Remove leaving nodes only if every reply was based on the current membership record. A leader that did not yet
    // know that a node is leaving may have given it a replica after replying.
    if (haveMembershipVersion(answers, knowledge.membershipVersion)) {
      for (const { id, isLeaving } of nodes) {
        if (isLeaving && hasNoReplicas(id, ranges)) void this.#removeNode(id);
      }
    }
    const now = env.clock.monotonicMs();
    const states = nodes.map((node) => [node.id, node.health, node.isLeaving, node.isSteady]);
    const planned = { ranges, nodes: [knowledge.defaultCopies, states].join(), atMs: now };
    const last = this.#planned;
    const isSame = last?.ranges === ranges && last.nodes === planned.nodes && ended === 0;
    if (isSame && now - last.atMs < PLAN_AGAIN_MS + ranges.length * PLAN_AGAIN_MS_PER_RANGE) return;
    this.#planned = planned;
    const steps = nextSteps({
      nodes,
      ranges: this.#viewsOf(ranges, now),
      underWay: [...this.#underWay, ...this.#ended],
      limits: settings,
      mayMerge: settings.autoSplit,
    });
    for (const step of steps) void this.#carryOut(step);
  }

  async #surveyAllNodes(): Promise<ReadonlyMap<NodeId, SurveyResponse>> {
    const { env, knowledge, ask } = this.#ports;
    const doing = [...this.#underWay].flatMap((step) =>
      rangesOf(step).map(({ descriptor }) => [descriptor.rangeId, step.why] as const),
    );
    const notes = [...doing, ...this.#history.failures(env.clock.monotonicMs())];
    const bulletin = { ...knowledge.rows(), nodes: this.#nodes, notes: notes.slice(0, NOTES_MAX) };
    const answers = new Map<NodeId, SurveyResponse>();
    await Promise.all(
      knowledge.memberIds().map(async (id) => {
        const answer = await ask(id, { since: this.#survey.tokenOf(id), bulletin });
        if (answer !== undefined) answers.set(id, answer);
      }),
    );
    this.#survey.note(answers);
    return answers;
  }

  #viewsOf(ranges: readonly SurveyedRange[], now: number): readonly RangeView[] {
    const { knowledge } = this.#ports;
    const rules = knowledge.rules();
    this.#history.forgetUnseen(now);
    return ranges.map((range) => {
      const { descriptor, leader } = range;
      const { facts, rest, isCold, isSteadilyUsed } = this.#history.note(range, now);
      const copies = copiesOf(rules, knowledge.defaultCopies, descriptor);
      const preference = preferenceOf(rules, descriptor);
      const isAutomatic = isCold && this.#isAutomatic(range);
      return {
        descriptor,
        leader,
        facts,
        copies,
        preference,
        rest,
        isCold,
        isSteadilyUsed,
        isAutomatic,
      };
    });
  }

  #isAutomatic({ descriptor }: SurveyedRange): boolean {
    if (this.#manual.has(descriptor)) return false;
    if (this.#ports.isAutomatic(descriptor.rangeId)) return true;
    this.#manual.add(descriptor);
    return false;
  }

  async #carryOut(step: Step): Promise<void> {
    const { env, carryOut } = this.#ports;
    const { rangeId: range } = step.range.descriptor;
    env.log.info({ range, why: step.why }, 'placement: starting a step');
    this.#underWay.add(step);
    const whyNot = await carryOut(step);
    this.#underWay.delete(step);
    this.#ended.push(step);
    const failure = whyNot === undefined ? undefined : `${step.why}; postponed: ${whyNot}`;
    for (const { descriptor } of rangesOf(step)) {
      this.#history.noteEnd(descriptor.rangeId, failure, env.clock.monotonicMs());
    }
    if (whyNot === undefined) env.counters[COUNTERS[step.kind]]++;
    else env.log.info({ range, whyNot }, 'placement: a step failed');
  }

  async #removeNode(node: NodeId): Promise<void> {
    const isArriving = (step: Step): boolean => step.kind === 'move' && step.voters.includes(node);
    if (this.#removing.has(node) || [...this.#underWay, ...this.#ended].some(isArriving)) return;
    this.#removing.add(node);
    await this.#ports.removeNode(node, this.#ports.knowledge.membershipVersion);
    this.#removing.delete(node);
  }
}

const COUNTERS = { move: 'rangeMoves', lead: 'rangeLeaderMoves', merge: 'rangeMerges' } as const;

function haveMembershipVersion(
  answers: ReadonlyMap<NodeId, SurveyResponse>,
  version: number,
): boolean {
  return [...answers.values()].every(({ rosterVersion }) => rosterVersion === version);
}

/**
 * Returns true if no range has a replica on `node`. The ranges must cover the whole key space, because the survey
 * reports nothing about a range that has no leader.
 */
function hasNoReplicas(node: NodeId, ranges: readonly SurveyedRange[]): boolean {
  let at = KEY_MIN;
  for (const { descriptor } of ranges) {
    if (descriptor.start !== at || replicaNodesOf(descriptor).includes(node)) return false;
    at = descriptor.end;
  }
  return at === KEY_MAX;
}

function bulletinOf(
  nodes: readonly NodeView[],
  ranges: readonly SurveyedRange[],
): Bulletin['nodes'] {
  const loads = new Map<NodeId, number>();
  for (const { leader, facts } of ranges) {
    loads.set(leader, (loads.get(leader) ?? 0) + (facts?.load ?? 0));
  }
  return nodes.map(({ id, health, roomBytes }) => {
    return { id, isDead: health === 'dead', roomBytes, load: loads.get(id) ?? 0 };
  });
}
