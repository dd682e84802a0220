/**
 * A node's view of the other nodes and of the tables' placement rules. The view comes from the membership record, the
 * node's connections and its replica of the system range. Gossip supplies the load of the other nodes, and the
 * controller's last bulletin fills in the rest.
 */
import type { NodeId, RangeId } from '../../base/ids.ts';
import type { ResponsiveClock } from '../../base/responsive-clock.ts';
import { LEADER_PREFERENCES_KEY, decodePreferences } from '../../base/kv/leader-preference.ts';
import { TABLE_COPIES_KEY, decodeCopies } from '../../base/kv/table-copies.ts';
import type { Gossip } from '../gossip/gossip.ts';
import type { NodeLoad } from '../protocol/gossip-topics.ts';
import { TOPICS } from '../protocol/gossip-topics.ts';
import type { MembershipRecord, MemberNode } from '../membership/membership-record.ts';
import type { Store } from '../store/store.ts';
import type { Transport } from '../transport/transport.ts';
import { NodeHealth } from './node-health.ts';
import type { NodeView } from './planner/cluster-view.ts';
import type { RangeRules } from './range-rules.ts';
import type { Bulletin, SurveyResponse } from './survey.ts';

export interface KnowledgePorts {
  readonly clock: ResponsiveClock;
  readonly self: NodeId;
  readonly store: Store;
  readonly transport: Transport;
  readonly gossip: Gossip;
  readonly membership: { readonly current: MembershipRecord };
  readonly localityOf: (node: NodeId) => string | undefined;
  readonly deadAfterMs: number;
}

/** The node states and range notes in a bulletin expire after this time. */
const BULLETIN_MS = 10_000;
/** A node gossips its load and its disk space again when one of them has changed by this fraction. */
const CHANGE_MIN_SHARE = 1 / 32;

export class NodeKnowledge {
  readonly #ports: KnowledgePorts;
  readonly #health: NodeHealth;
  readonly #loads = new Map<NodeId, NodeLoad>();
  #lastBulletin:
    | { bulletin: Bulletin; notes: ReadonlyMap<RangeId, string>; atMs: number }
    | undefined;

  constructor(ports: KnowledgePorts) {
    this.#ports = ports;
    this.#health = new NodeHealth(ports.clock, ports.self, ports.deadAfterMs);
    ports.transport.onPeerChange((peer, isUp) => this.#health.onPeerChange(peer, isUp));
    ports.gossip.onReport(TOPICS.load, (node, load) => this.#loads.set(node, load));
  }

  get defaultCopies(): number {
    return this.#ports.membership.current.copies;
  }

  get membershipVersion(): number {
    return this.#ports.membership.current.version;
  }

  memberIds(): readonly NodeId[] {
    return this.#ports.membership.current.nodes.map(({ id }) => id);
  }

  /** Passes the current members to the failure detector. Called periodically. */
  noteMembers(): void {
    const members = this.memberIds();
    this.#health.noteMembers(members);
    for (const node of this.#loads.keys()) if (!members.includes(node)) this.#loads.delete(node);
  }

  /** Gossips this node's requests per second and its disk space for new replicas. */
  reportLoad(load: number, roomBytes: number): void {
    const { gossip, self } = this.#ports;
    const last = this.#loads.get(self);
    const isSame = last !== undefined && isClose(last[0], load) && isClose(last[1], roomBytes);
    if (isSame) return;
    this.#loads.set(self, [load, roomBytes]);
    gossip.report(TOPICS.load, [load, roomBytes]);
  }

  noteBulletin(bulletin: Bulletin): void {
    const atMs = this.#ports.clock.nowMs();
    this.#lastBulletin = { bulletin, notes: new Map(bulletin.notes), atMs };
  }

  rows(): Pick<Bulletin, 'preferences' | 'copies'> {
    const { store } = this.#ports;
    // Read before checking `hasData`, because the read may reveal that the replica is damaged.
    const own = {
      preferences: store.newestAt(LEADER_PREFERENCES_KEY),
      copies: store.newestAt(TABLE_COPIES_KEY),
    };
    if (store.groupAt(LEADER_PREFERENCES_KEY)?.hasData === true) return own;
    const { preferences, copies } = this.#lastBulletin?.bulletin ?? {};
    return { preferences, copies };
  }

  rules(): RangeRules {
    const { preferences, copies } = this.rows();
    return { preferences: decodePreferences(preferences), copies: decodeCopies(copies) };
  }

  /**
   * Returns the controller's view of the nodes. A node that did not answer the survey counts as down. A node that other
   * nodes can still reach does not become dead.
   */
  nodesBy(answers: ReadonlyMap<NodeId, SurveyResponse>): readonly NodeView[] {
    for (const { peersUp } of answers.values()) this.#health.noteReachable(peersUp);
    return this.#ports.membership.current.nodes.map((member) => {
      const answer = answers.get(member.id);
      const node = this.#viewOf(member, answer?.roomBytes ?? 0);
      return answer === undefined && node.health === 'up' ? { ...node, health: 'down' } : node;
    });
  }

  /**
   * Returns the view of the nodes that is shown to users. The controller's bulletin, if recent, decides whether an
   * unreachable node is down or dead.
   */
  nodes(): ReadonlyMap<NodeId, NodeView> {
    const views = this.#ports.membership.current.nodes.map((member): NodeView => {
      const entry = this.#bulletinEntryOf(member.id);
      const roomBytes = entry?.roomBytes ?? this.#loads.get(member.id)?.[1];
      const node = this.#viewOf(member, roomBytes ?? Infinity);
      if (!this.#isFresh() || node.health === 'up') return node;
      return { ...node, health: entry?.isDead === true ? 'dead' : 'down' };
    });
    return new Map(views.map((node) => [node.id, node]));
  }

  /** Returns the total requests per second to the ranges that `node` leads, or undefined without a recent bulletin. */
  loadOf(node: NodeId): number | undefined {
    if (!this.#isFresh()) return undefined;
    return this.#bulletinEntryOf(node)?.load ?? this.#loads.get(node)?.[0];
  }

  noteOf(range: RangeId): string | undefined {
    return this.#isFresh() ? this.#lastBulletin?.notes.get(range) : undefined;
  }

  #viewOf({ id, host, isLeaving }: MemberNode, roomBytes: number): NodeView {
    const locality = this.#ports.localityOf(id);
    return { id, host, locality, isLeaving, roomBytes, ...this.#health.of(id) };
  }

  #bulletinEntryOf(node: NodeId): Bulletin['nodes'][number] | undefined {
    return this.#isFresh()
      ? this.#lastBulletin?.bulletin.nodes.find(({ id }) => id === node)
      : undefined;
  }

  #isFresh(): boolean {
    return this.#ports.clock.nowMs() - (this.#lastBulletin?.atMs ?? -Infinity) < BULLETIN_MS;
  }
}

function isClose(last: number, now: number): boolean {
  return now === last || Math.abs(now / last - 1) < CHANGE_MIN_SHARE;
}
