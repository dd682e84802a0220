/**
 * Collects the status of nodes and ranges for `SHOW NODES` and `SHOW RANGES`. The node that runs the statement asks all
 * nodes. Each reports on the ranges that it leads, and on its replicas that have no leader. This works without a
 * controller, and also covers ranges that have lost their majority.
 */
import type { NodeId } from '../../base/ids.ts';
import { withPort } from '../../base/ip-address.ts';
import type { Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, pointSpan, spanContains, spansOverlap } from '../../base/span.ts';
import type { ClusterAdmin, NodeOverview, RangeOverview } from '../../base/kv/cluster-admin.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { MembershipRecord } from '../membership/membership-record.ts';
import { replicaNodesOf, isSettled } from '../protocol/range-descriptor.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';
import type { LedRangeTracker } from './led-range-tracker.ts';
import type { NodeKnowledge } from './node-knowledge.ts';
import {
  isUnderReplicated,
  lostMajority,
  describeNoLiveReplica,
  describeProblem,
} from './planner/replica-problems.ts';
import { copiesOf } from './range-rules.ts';
import { newestOf } from './survey.ts';
import type { ReplicaReport } from '../protocol/bodies/placement.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Transport } from '../transport/transport.ts';

export interface OverviewPorts {
  readonly transport: Transport;
  readonly store: Store;
  readonly kv: Pick<KvClient, 'listRanges'>;
  readonly membership: { readonly current: MembershipRecord };
  readonly knowledge: NodeKnowledge;
  readonly led: LedRangeTracker;
}

const NO_LEADER = { leader: undefined, sizeBytes: undefined };

export class Overview {
  readonly #ports: OverviewPorts;
  constructor(ports: OverviewPorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.placementExplain, ({ span }) => {
      const isAsked = ({ descriptor, why }: ReplicaReport): boolean =>
        span === undefined || (why !== undefined && spansOverlap(descriptor, span));
      return this.explain().filter(isAsked);
    });
  }

  /** Returns a status report for every replica on this node. */
  explain(): readonly ReplicaReport[] {
    const { store, knowledge, led } = this.#ports;
    const nodes = knowledge.nodes();
    const rules = knowledge.rules();
    return Array.from(store.groups(), (group: RaftGroup): ReplicaReport => {
      const { descriptor } = group.state;
      const { isLeader: isLedHere, leader } = group.raft;
      const isLed = leader !== undefined && nodes.get(leader)?.health === 'up' && !isLedHere;
      const lost = isLed ? undefined : lostMajority(descriptor, nodes);
      const known = { descriptor, leader, isLedHere, hasMajority: lost === undefined };
      if (lost !== undefined) return { ...known, leader: undefined, isShort: true, why: lost };
      if (!isLedHere) return { ...known, isShort: false, why: undefined };
      const copies = copiesOf(rules, knowledge.defaultCopies, descriptor);
      const why =
        knowledge.noteOf(descriptor.rangeId) ??
        (isSettled(descriptor) ? undefined : 'its replicas are being changed') ??
        describeProblem(descriptor, { copies, bytes: led.factsOf(group)?.bytes ?? 0 }, nodes) ??
        led.whyNotSplit(group);
      return { ...known, isShort: isUnderReplicated(descriptor, copies, nodes), why };
    });
  }

  async showNodes(): Promise<readonly NodeOverview[]> {
    const { membership, knowledge } = this.#ports;
    const replicas = new Map<NodeId, number>();
    const leaders = new Map<NodeId | undefined, number>();
    for (const { descriptor, leader } of await this.#collectReports(undefined)) {
      for (const id of replicaNodesOf(descriptor)) replicas.set(id, (replicas.get(id) ?? 0) + 1);
      leaders.set(leader, (leaders.get(leader) ?? 0) + 1);
    }
    const nodes = knowledge.nodes();
    return membership.current.nodes.map(({ id, host, peerPort, isLeaving }) => {
      const { health, locality } = nodes.get(id) ?? {};
      const staying = health === 'dead' ? 'dead' : 'active';
      return {
        nodeId: id,
        locality,
        isUp: health === 'up',
        address: withPort(host, peerPort),
        state: isLeaving ? 'leaving' : staying,
        replicas: replicas.get(id) ?? 0,
        leaders: health === 'up' ? (leaders.get(id) ?? 0) : 0,
      };
    });
  }

  async rangeBounds(): ReturnType<ClusterAdmin['rangeBounds']> {
    const reports = await this.#collectReports(undefined);
    return reports.map(({ descriptor }) => descriptor).sort((a, b) => (a.start < b.start ? -1 : 1));
  }

  async showRanges(span: Span, signal: AbortSignal): Promise<readonly RangeOverview[]> {
    const [explained, missing] = await Promise.all([this.#collectReports(span), this.#missing()]);
    const stuck = explained.flatMap(({ descriptor, hasMajority, why }) =>
      hasMajority ? [] : { ...descriptor, ...NO_LEADER, why },
    );
    const unled = [...missing, ...stuck];
    const reasons = new Map(explained.map(({ descriptor, why }) => [descriptor.rangeId, why]));
    const shown: RangeOverview[] = [];
    for (let at = span.start; at < span.end; at = shown.at(-1)?.end ?? span.end) {
      const from = at;
      const lost = unled.find((range) => spanContains(range, from));
      if (lost !== undefined) {
        shown.push(lost);
        continue;
      }
      const found = await this.#ports.kv.listRanges(pointSpan(from), signal);
      for (const range of found) shown.push({ ...range, why: reasons.get(range.rangeId) });
    }
    return shown;
  }

  /**
   * Returns the gaps in the key space for which no live node has a replica. Returns nothing unless all live nodes have
   * answered.
   */
  async #missing(): Promise<readonly RangeOverview[]> {
    const nodes = [...this.#ports.knowledge.nodes().values()];
    const down = nodes.flatMap(({ id, health }) => (health === 'up' ? [] : id));
    if (down.length === 0) return [];
    const up = nodes.flatMap(({ id, health }) => (health === 'up' ? id : []));
    const answers = await this.#ports.transport.askAll(up, MESSAGES.placementExplain, {
      span: undefined,
    });
    if (answers.includes(undefined)) return [];
    const had = newestOf(answers.flatMap((answer) => answer ?? []));
    const why = describeNoLiveReplica(down);
    return gapsBetween(had.map(({ descriptor }) => descriptor)).map((gap) => ({
      ...gap,
      ...NO_LEADER,
      why,
    }));
  }

  /** Collects reports from all nodes and returns one per range, preferring the leader's report. */
  async #collectReports(span: Span | undefined): Promise<readonly ReplicaReport[]> {
    const ids = this.#ports.knowledge.memberIds();
    const answers = await this.#ports.transport.askAll(ids, MESSAGES.placementExplain, { span });
    const all = answers.flatMap((answer) => answer ?? []);
    return newestOf(all.sort((a, b) => Number(b.isLedHere) - Number(a.isLedHere)));
  }
}

/** Returns the parts of the key space that `spans` does not cover. The spans must be sorted and must not overlap. */
function gapsBetween(spans: readonly Span[]): readonly Span[] {
  const starts = [KEY_MIN, ...spans.map(({ end }) => end)];
  return starts
    .map((start, i) => ({ start, end: spans[i]?.start ?? KEY_MAX }))
    .filter(({ start, end }) => start < end);
}
