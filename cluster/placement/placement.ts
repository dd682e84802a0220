/**
 * Connects the placement components of a node. The node splits the ranges that it leads (`led-range-tracker.ts`),
 * transfers leadership to better nodes (`leader-manager.ts`), and answers the controller's requests. While it leads the
 * first range, it also runs the controller (`controller.ts`). The SQL layer administers the cluster through this class.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Span } from '../../base/span.ts';
import { KEY_MIN, spanCovers } from '../../base/span.ts';
import type { Env } from '../../base/env/env.ts';
import type {
  ClusterAdmin,
  MembershipChanges,
  NodeOverview,
  RangeOverview,
} from '../../base/kv/cluster-admin.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { LiveSize, SpanMeasure } from '../../base/span-measure.ts';
import { MembershipError } from '../../base/kv/membership-error.ts';
import { autoSplitMarkerKey } from '../../base/kv/keyspace.ts';
import { clearAutoSplitMarker } from '../gateway/routing/range-ids.ts';
import type { RangeChanges } from '../membership/range-changes.ts';
import type { MembershipAdmin } from '../membership/membership-admin.ts';
import type { Distances } from '../transport/distances.ts';
import type { ControllerPorts } from './controller.ts';
import { Controller } from './controller.ts';
import type { DiskSpace } from './disk-space.ts';
import { availableBytes } from './disk-space.ts';
import { LeaderManager } from './leader-manager.ts';
import { LedRangeTracker, type LedRangeTrackerPorts, PERIOD_MS } from './led-range-tracker.ts';
import type { KnowledgePorts } from './node-knowledge.ts';
import { NodeKnowledge } from './node-knowledge.ts';
import type { ReplicaReport } from '../protocol/bodies/placement.ts';
import { Overview } from './overview.ts';
import type { RangeView, Step } from './planner/cluster-view.ts';
import { MERGE_SIZE_FRACTION } from './planner/merges.ts';
import { SpanSizes } from './span-sizes.ts';
import { OVERSIZE } from './split-decider.ts';
import type { SurveyResponse, SurveyRequest } from './survey.ts';
import { SurveyResponder } from './survey.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { RangeFacts } from './range-facts.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';

export interface PlacementPorts extends Omit<KnowledgePorts, 'clock' | 'deadAfterMs'> {
  readonly env: Env;
  readonly kv: KvClient;
  readonly admin: MembershipAdmin;
  readonly changes: RangeChanges;
  readonly distances: Distances;
  readonly settings: ControllerPorts['settings'] & {
    readonly deadAfterMs: number;
    readonly keepsTablesTogether: boolean;
  };
  /**
   * Returns true if the peer reaches at least as many nodes as this node does, and its wall clock is trusted (CLOCK-4).
   */
  readonly isFit: (peer: NodeId) => boolean;
  readonly onFatal: (error: unknown) => void;
  readonly disk: () => DiskSpace;
  readonly wholeSpans: LedRangeTrackerPorts['wholeSpans'];
}

/** Pause between controller rounds. The shorter pause applies while steps are in progress. */
const ROUND_MS = 2000;
const ROUND_ACTIVE_MS = 250;

export class Placement implements ClusterAdmin {
  readonly leaders: LeaderManager;
  readonly #ports: PlacementPorts;
  readonly #stopping = new AbortController();
  readonly #knowledge: NodeKnowledge;
  readonly #led: LedRangeTracker;
  readonly #overview: Overview;
  readonly #sizes: SpanSizes;
  readonly #surveyResponder: SurveyResponder;
  #controller: Controller | undefined;

  constructor(ports: PlacementPorts) {
    const { env, store, transport, kv, settings } = ports;
    const { signal } = this.#stopping;
    this.#ports = ports;
    const { deadAfterMs } = settings;
    const knowledge = new NodeKnowledge({ ...ports, clock: env.responsive, deadAfterMs });
    this.#knowledge = knowledge;
    const reportsPartners = kv.shortcuts['gathered-leaders'];
    const hasSpareNodes = ({ state }: RaftGroup): boolean =>
      knowledge.memberIds().length > state.descriptor.replicas.length;
    this.leaders = new LeaderManager({
      signal,
      ...ports,
      hasSpareNodes,
      reportsPartners,
      rules: () => knowledge.rules(),
      splitAt: (key) => kv.splitAt(key, signal),
    });
    transport.onPeerChange((peer, isUp) => this.leaders.onPeerChange(peer, isUp));
    this.#led = new LedRangeTracker({
      ...ports,
      signal,
      transferTargetsOf: (group) => this.leaders.transferTargetsOf(group),
      reportsPartners,
      mainGatewayOf: (group) => this.leaders.mainGatewayOf(group),
      hasSpareNodes,
      memberIds: () => knowledge.memberIds(),
      loadOf: (node) => knowledge.loadOf(node),
    });
    this.#overview = new Overview({ ...ports, knowledge, led: this.#led });
    this.#sizes = new SpanSizes({ ...ports, signal });
    this.#surveyResponder = new SurveyResponder(Math.floor(env.clock.wallMs()));
    transport.register(MESSAGES.placementSurvey, (asked) => this.#answer(asked));
    transport.register(MESSAGES.placementLead, ({ range, to }) => {
      const group = store.group(range);
      return group !== undefined && this.leaders.transferTo(group, to);
    });
    transport.register(MESSAGES.placementCount, (range) => {
      const group = store.group(range);
      return group && this.#led.count(group, settings.rangeBytes * MERGE_SIZE_FRACTION);
    });
  }

  start(): void {
    this.#repeat(PERIOD_MS, async () => {
      this.#knowledge.noteMembers();
      await this.#led.poll();
      return PERIOD_MS;
    });
    this.#repeat(ROUND_MS, () => this.#control());
  }

  stop(): void {
    this.#stopping.abort();
  }

  /* ---------- queries from SQL and the status endpoint ---------- */

  get membership(): MembershipChanges {
    return this.#ports.admin;
  }

  showNodes(): Promise<readonly NodeOverview[]> {
    return this.#overview.showNodes();
  }

  rangeBounds(): ReturnType<ClusterAdmin['rangeBounds']> {
    return this.#overview.rangeBounds();
  }

  showRanges(span: Span, signal: AbortSignal): Promise<readonly RangeOverview[]> {
    return this.#overview.showRanges(span, signal);
  }

  unsplitLoadBytes(span: Span): number {
    const { store, settings } = this.#ports;
    if (!settings.autoSplit) return Infinity;
    const group = store.groupAt(span.start);
    if (group === undefined) return settings.rangeBytes;
    // A table that is already split has no one-phase commits to preserve.
    if (!spanCovers(group.state.descriptor, span)) return 0;
    return settings.rangeBytes * (this.#led.keepsTablesTogether(group) ? OVERSIZE : 1);
  }

  /** Returns the measurements of a range that this node leads. */
  factsOf(group: RaftGroup): RangeFacts | undefined {
    return this.#led.factsOf(group);
  }

  explain(): readonly ReplicaReport[] {
    return this.#overview.explain();
  }

  measure(spans: readonly Span[]): Promise<readonly SpanMeasure[]> {
    return this.#sizes.measure(spans);
  }

  liveSizes(
    spans: readonly Span[],
    signal: AbortSignal,
  ): Promise<readonly (LiveSize | undefined)[]> {
    return this.#sizes.liveSizes(spans, signal);
  }

  sizeOf(span: Span): Promise<number> {
    return this.#sizes.sizeOf(span);
  }

  /* ---------- the controller and its requests ---------- */

  #answer({ since, bulletin }: SurveyRequest): SurveyResponse {
    const { store, transport, disk } = this.#ports;
    this.#knowledge.noteBulletin(bulletin);
    const led = [...store.groups()]
      .filter(({ replica }) => replica.leaderState?.isServing === true)
      .map((group) => ({ descriptor: group.state.descriptor, facts: this.#led.factsOf(group) }));
    const roomBytes = availableBytes(disk());
    const load = led.reduce((sum, { facts }) => sum + (facts?.load ?? 0), 0);
    this.#knowledge.reportLoad(load, roomBytes);
    return {
      ...this.#surveyResponder.changes(since, led),
      roomBytes,
      peersUp: transport.peersUp(),
      rosterVersion: this.#knowledge.membershipVersion,
    };
  }

  /** Runs a controller round if this node leads the first range. Resolves to the pause in ms before the next call. */
  async #control(): Promise<number> {
    const { env, store, transport, admin, settings } = this.#ports;
    const isLeading = (): boolean =>
      !this.#stopping.signal.aborted &&
      store.groupAt(KEY_MIN)?.replica.leaderState?.isServing === true;
    if (!isLeading()) {
      this.#controller = undefined;
      return ROUND_MS;
    }
    this.#controller ??= new Controller({
      env,
      settings,
      knowledge: this.#knowledge,
      ask: (node, request) => transport.ask(node, MESSAGES.placementSurvey, request),
      isAutomatic: (range) => store.newestAt(autoSplitMarkerKey(range)) !== undefined,
      carryOut: (step) => this.#failureOf(this.#carryOut(step)),
      removeNode: async (node, version) => {
        await this.#failureOf(admin.removeNode(node, version).then(() => undefined));
      },
    });
    await this.#controller.round(isLeading);
    return this.#controller.hasActiveSteps ? ROUND_ACTIVE_MS : ROUND_MS;
  }

  async #carryOut(step: Step): Promise<string | undefined> {
    const { changes, kv, transport } = this.#ports;
    const { leader, descriptor } = step.range;
    if (!(await this.#areSmall(step.merging ?? [])))
      return 'the ranges were not confirmed to be small enough to merge';
    if (step.kind === 'move') return changes.move(leader, descriptor, step.voters);
    if (step.kind === 'lead') {
      const isBegun = await transport.ask(leader, MESSAGES.placementLead, {
        range: descriptor.rangeId,
        to: step.to,
      });
      return isBegun === true ? undefined : `node ${step.to} cannot become the leader now`;
    }
    const { descriptor: right, isAutomatic } = step.right;
    const whyNot = await changes.merge(leader, descriptor, right);
    if (whyNot === undefined && isAutomatic) {
      // A failure is harmless here. Range ids are never reused, so a leftover automatic-split marker matches no range.
      await this.#failureOf(
        clearAutoSplitMarker(kv, right.rangeId, this.#stopping.signal).then(() => undefined),
      );
    }
    return whyNot;
  }

  async #areSmall(ranges: readonly RangeView[]): Promise<boolean> {
    const { transport, settings } = this.#ports;
    let bytes = 0;
    for (const { leader, descriptor } of ranges) {
      bytes +=
        (await transport.ask(leader, MESSAGES.placementCount, descriptor.rangeId)) ?? Infinity;
    }
    return bytes < settings.rangeBytes * MERGE_SIZE_FRACTION;
  }

  /** Converts expected cluster errors into a failure reason, so that the controller retries the step later. */
  async #failureOf(work: Promise<string | undefined>): Promise<string | undefined> {
    try {
      return await work;
    } catch (error) {
      if (error instanceof KvError || error instanceof MembershipError) return error.message;
      if (this.#stopping.signal.aborted) return 'the node is shutting down';
      throw error;
    }
  }

  /** Runs `work` repeatedly until the node stops. `work` resolves to the pause in ms before its next run. */
  #repeat(pauseMs: number, work: () => Promise<number>): void {
    const { signal } = this.#stopping;
    this.#ports.env.scheduler.after(pauseMs, () => {
      if (signal.aborted) return;
      work().then(
        (nextMs) => this.#repeat(nextMs, work),
        (error: unknown) => {
          // Errors are expected during shutdown, because the store closes while the work is still running.
          if (!signal.aborted) this.#ports.onFatal(error);
        },
      );
    });
  }
}
