/**
 * What any node knows of the others and of what tables ask for: from the roster, its connections and its replica of the
 * system range, and where that is not enough from the controller's last bulletin.
 */
import type { NodeId, RangeId } from '../../src/base/ids.ts';
import type { Clock } from '../../src/env/env.ts';
import { LEADER_PREFERENCES_KEY, decodePreferences } from '../../src/kv/leader-preference.ts';
import { TABLE_COPIES_KEY, decodeCopies } from '../../src/kv/table-copies.ts';
import type { Roster, RosterNode } from '../membership/roster.ts';
import type { Store } from '../store/store.ts';
import type { Transport } from '../transport/transport.ts';
import { NodeHealth } from './node-health.ts';
import type { NodeView } from './planner/cluster-view.ts';
import type { RangeRules } from './range-rules.ts';
import type { Bulletin, SurveyAnswer } from './survey.ts';

export interface KnowledgePorts {
  readonly clock: Clock;
  readonly self: NodeId;
  readonly store: Store;
  readonly transport: Transport;
  readonly roster: { readonly current: Roster };
  readonly localityOf: (node: NodeId) => string | undefined;
  readonly deadAfterMs: number;
}

/** Older news of nodes and steps are none. */
const BULLETIN_MS = 10_000;

export class NodeKnowledge {
  readonly #ports: KnowledgePorts;
  readonly #health: NodeHealth;
  #told: { bulletin: Bulletin; notes: ReadonlyMap<RangeId, string>; atMs: number } | undefined;

  constructor(ports: KnowledgePorts) {
    this.#ports = ports;
    this.#health = new NodeHealth(ports.clock, ports.self, ports.deadAfterMs);
    ports.transport.onPeerChange((peer, isUp) => this.#health.onPeerChange(peer, isUp));
  }

  get usualCopies(): number {
    return this.#ports.roster.current.copies;
  }

  get rosterVersion(): number {
    return this.#ports.roster.current.version;
  }

  memberIds(): readonly NodeId[] {
    return this.#ports.roster.current.nodes.map(({ id }) => id);
  }

  /** To be called now and then. */
  noteMembers(): void {
    this.#health.noteMembers(this.memberIds());
  }

  noteBulletin(bulletin: Bulletin): void {
    const atMs = this.#ports.clock.monotonicMs();
    this.#told = { bulletin, notes: new Map(bulletin.notes), atMs };
  }

  rows(): Pick<Bulletin, 'preferences' | 'copies'> {
    const { store } = this.#ports;
    // First: it may show that the replica is damaged.
    const own = {
      preferences: store.newestAt(LEADER_PREFERENCES_KEY),
      copies: store.newestAt(TABLE_COPIES_KEY),
    };
    if (store.groupAt(LEADER_PREFERENCES_KEY)?.hasData === true) return own;
    const { preferences, copies } = this.#told?.bulletin ?? {};
    return { preferences, copies };
  }

  rules(): RangeRules {
    const { preferences, copies } = this.rows();
    return { preferences: decodePreferences(preferences), copies: decodeCopies(copies) };
  }

  /** As the controller sees them: who has not answered it is as good as down, and who is heard by others is not dead. */
  nodesBy(answers: ReadonlyMap<NodeId, SurveyAnswer>): readonly NodeView[] {
    for (const { peersUp } of answers.values()) this.#health.noteHeard(peersUp);
    return this.#ports.roster.current.nodes.map((member) => {
      const answer = answers.get(member.id);
      const node = this.#viewOf(member, answer?.roomBytes ?? 0);
      return answer === undefined && node.health === 'up' ? { ...node, health: 'down' } : node;
    });
  }

  /** As they are shown. */
  nodes(): ReadonlyMap<NodeId, NodeView> {
    const views = this.#ports.roster.current.nodes.map((member): NodeView => {
      const told = this.#toldOf(member.id);
      const node = this.#viewOf(member, told?.roomBytes ?? Infinity);
      if (told === undefined || node.health === 'up') return node;
      return { ...node, health: told.isDead ? 'dead' : 'down' };
    });
    return new Map(views.map((node) => [node.id, node]));
  }

  /** Requests a second to the ranges that it leads. */
  loadOf(node: NodeId): number | undefined {
    return this.#toldOf(node)?.load;
  }

  noteOf(range: RangeId): string | undefined {
    return this.#isFresh() ? this.#told?.notes.get(range) : undefined;
  }

  #viewOf({ id, host, isLeaving }: RosterNode, roomBytes: number): NodeView {
    const locality = this.#ports.localityOf(id);
    return { id, host, locality, isLeaving, roomBytes, ...this.#health.of(id) };
  }

  #toldOf(node: NodeId): Bulletin['nodes'][number] | undefined {
    return this.#isFresh() ? this.#told?.bulletin.nodes.find(({ id }) => id === node) : undefined;
  }

  #isFresh(): boolean {
    return this.#ports.clock.monotonicMs() - (this.#told?.atMs ?? -Infinity) < BULLETIN_MS;
  }
}
