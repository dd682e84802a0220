/**
 * A node's view of the other nodes and of the tables' placement rules. The view comes from the membership record, the
 * node's connections and its replica of the system range. The controller's last bulletin fills in the rest.
 */
import type { NodeId, RangeId } from '../../base/ids.ts';
import type { Clock } from '../../base/env/env.ts';
import { LEADER_PREFERENCES_KEY, decodePreferences } from '../../base/kv/leader-preference.ts';
import { TABLE_COPIES_KEY, decodeCopies } from '../../base/kv/table-copies.ts';
import type { MembershipRecord, MemberNode } from '../membership/membership-record.ts';
import type { Store } from '../store/store.ts';
import type { Transport } from '../transport/transport.ts';
import { NodeHealth } from './node-health.ts';
import type { NodeView } from './planner/cluster-view.ts';
import type { RangeRules } from './range-rules.ts';
import type { Bulletin, SurveyResponse } from './survey.ts';

export interface KnowledgePorts {
  readonly clock: Clock;
  readonly self: NodeId;
  readonly store: Store;
  readonly transport: Transport;
  readonly membership: { readonly current: MembershipRecord };
  readonly localityOf: (node: NodeId) => string | undefined;
  readonly deadAfterMs: number;
}

/** The node states and range notes in a bulletin expire after this time. */
const BULLETIN_MS = 10_000;

export class NodeKnowledge {
  readonly #ports: KnowledgePorts;
  readonly #health: NodeHealth;
  #lastBulletin:
    | { bulletin: Bulletin; notes: ReadonlyMap<RangeId, string>; atMs: number }
    | undefined;

  constructor(ports: KnowledgePorts) {
    this.#ports = ports;
    this.#health = new NodeHealth(ports.clock, ports.self, ports.deadAfterMs);
    ports.transport.onPeerChange((peer, isUp) => this.#health.onPeerChange(peer, isUp));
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
    this.#health.noteMembers(this.memberIds());
  }

  noteBulletin(bulletin: Bulletin): void {
    const atMs = this.#ports.clock.monotonicMs();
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
      const node = this.#viewOf(member, entry?.roomBytes ?? Infinity);
      if (entry === undefined || node.health === 'up') return node;
      return { ...node, health: entry.isDead ? 'dead' : 'down' };
    });
    return new Map(views.map((node) => [node.id, node]));
  }

  /** Returns the total requests per second to the ranges that `node` leads, or undefined without a recent bulletin. */
  loadOf(node: NodeId): number | undefined {
    return this.#bulletinEntryOf(node)?.load;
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
    return this.#ports.clock.monotonicMs() - (this.#lastBulletin?.atMs ?? -Infinity) < BULLETIN_MS;
  }
}
