/**
 * Makes a member that has lost some or all of its data a voting member again (NODE-1).
 *
 * For each range, the member asks the leader for a mark: a newly proposed log entry that a quorum of the voters must
 * persist, not counting this member. Once the member has applied the mark, nothing that it acknowledged or voted for
 * before the loss can matter any more.
 *
 * It resumes voting in all ranges at once, when ranges that cover the whole key space are done. For a range that no
 * longer has a replica here, it stores a replica tombstone instead (RANGE-4).
 */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import { rangeId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import type { RangeLocator } from '../../../cluster/membership/range-locator.ts';
import type { RangeDescriptor } from '../../../cluster/protocol/range-descriptor.ts';
import { replicaNodesOf } from '../../../cluster/protocol/range-descriptor.ts';
import { membersOf, quorumValue } from '../../../cluster/raft/quorum.ts';
import { LedRange } from '../../../cluster/membership/led-range.ts';
import type { LogPosition } from '../../../cluster/protocol/replies.ts';
import type { RaftGroup } from '../../../cluster/store/raft-group.ts';
import type { Store } from '../../../cluster/store/store.ts';
import type { Transport } from '../../../cluster/transport/transport.ts';
import type { RaftLogStore } from '../../../storage/raftlog/raft-log-store.ts';
import type { MarkAnswer, MarkRequest } from '../../../cluster/protocol/bodies/members.ts';
import { MESSAGES } from '../../../cluster/protocol/peer-messages.ts';

export interface RebuildPorts {
  readonly self: NodeId;
  readonly transport: Transport;
  readonly locator: () => RangeLocator;
  readonly store: () => Store;
  readonly log: RaftLogStore;
}

export class Rebuild {
  readonly #ports: RebuildPorts;
  readonly #marks = new Map<RangeId, LogPosition>();
  /** Ranges whose mark a quorum has persisted. */
  readonly #taken = new Set<RangeId>();
  /**
   * Replicas that have applied their mark. The set is keyed by replica object, so a replica that is recreated starts
   * over.
   */
  readonly #done = new WeakSet<RaftGroup>();
  /**
   * Spans of ranges whose leader has confirmed, after committing a new entry, that they have no replica on this node.
   */
  readonly #elsewhere: Span[] = [];

  constructor(ports: RebuildPorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.memberMark, (body, { from }) =>
      this.#onMarkRequest(from, body),
    );
    ports.transport.register(MESSAGES.memberAbsence, (body, { from }) =>
      this.#confirmAbsence(from, body),
    );
  }

  /** Advances the rebuild of every range. Returns true once the whole rebuild is complete and durable. */
  async advance(): Promise<boolean> {
    for (const group of [...this.#ports.store().groups()]) {
      if (!this.#done.has(group)) await this.#advance(group);
    }
    await this.#advanceElsewhere();
    if (!this.#isWhole()) return false;
    // The votes set by `bindVote` must be durable before this member votes again.
    const ranges = [...this.#ports.store().groups()].map((group) => ({
      rangeId: group.rangeId,
      truncateFrom: undefined,
      entries: [],
      hardState: group.raft.hardState,
    }));
    await this.#ports.log.append({ ranges });
    return this.#isWhole();
  }

  /** How many of this node's replicas are rebuilt, and how many it has. */
  get progress(): { readonly done: number; readonly known: number } {
    const groups = [...this.#ports.store().groups()];
    return { done: groups.filter((group) => this.#isDone(group)).length, known: groups.length };
  }

  async #advance(group: RaftGroup): Promise<void> {
    const mark = await this.#persistedMark(group);
    if (mark === undefined || !group.hasData) return;
    const { term, leader, persistedIndex } = group.raft.status();
    const reached = Math.min(persistedIndex, group.state.appliedIndex);
    // The leader may have changed while the mark was being requested.
    if (term !== mark.term || leader === undefined || reached < mark.index) return;
    group.raft.bindVote();
    this.#done.add(group);
  }

  /**
   * Fills the gaps between this node's replicas, in key order. For each gap, the range's leader confirms that this node
   * has no replica, and a tombstone is stored. Stops at the first gap that cannot be confirmed.
   */
  async #advanceElsewhere(): Promise<void> {
    const { self, store, locator } = this.#ports;
    for (let at = this.#firstGap(); at < KEY_MAX; at = this.#firstGap()) {
      const [found] = await locator().locate([at]);
      if (found?.leader === undefined || found.leader === self) return;
      if (replicaNodesOf(found.descriptor).includes(self)) return;
      const descriptor = await this.#ports.transport.ask(
        found.leader,
        MESSAGES.memberAbsence,
        found.descriptor.rangeId,
      );
      if (descriptor === undefined || descriptor.end <= at) return;
      await store().departures.noteAbsent(descriptor);
      this.#elsewhere.push(descriptor);
    }
  }

  /** Returns the lowest key that is neither in a local replica nor confirmed to be only on other nodes. */
  #firstGap(): Key {
    const here = [...this.#ports.store().groups()].map(({ state }) => state.descriptor);
    const spans = [...here, ...this.#elsewhere].sort((a, b) => (a.start < b.start ? -1 : 1));
    let at = KEY_MIN;
    for (const { start, end } of spans) if (start <= at && at < end) at = end;
    return at;
  }

  /**
   * Requests or polls the mark of the range's current leader. Returns it once a quorum has persisted it, and undefined
   * until then.
   */
  async #persistedMark({ raft, rangeId: id }: RaftGroup): Promise<LogPosition | undefined> {
    const { leader, term } = raft;
    if (leader === undefined || leader === this.#ports.self) return undefined;
    const known = this.#marks.get(id);
    const mark = known?.term === term ? known : undefined;
    if (mark !== undefined && this.#taken.has(id)) return mark;
    this.#taken.delete(id);
    const answer = await this.#ports.transport.ask(leader, MESSAGES.memberMark, {
      rangeId: id,
      mark,
    });
    if (answer?.mark === undefined) this.#marks.delete(id);
    else this.#marks.set(id, answer.mark);
    if (answer?.isTaken !== true) return undefined;
    this.#taken.add(id);
    return answer.mark;
  }

  #isDone(group: RaftGroup): boolean {
    return group.hasData && this.#done.has(group);
  }

  /**
   * Checks that all local replicas are rebuilt and that the key space has no gap. A range that this node has not heard
   * of would show up as a gap.
   */
  #isWhole(): boolean {
    const groups = [...this.#ports.store().groups()];
    return groups.every((group) => this.#isDone(group)) && this.#firstGap() === KEY_MAX;
  }

  /* ---------- leader side ---------- */

  #onMarkRequest(from: NodeId, request: MarkRequest): MarkAnswer {
    const group = this.#ports.store().group(rangeId(request.rangeId));
    const { mark } = request;
    if (group?.raft.isLeader !== true) return { mark: undefined, isTaken: false };
    if (mark === undefined) return { mark: group.proposeMark(), isTaken: false };
    if (mark.term !== group.raft.term) return { mark: undefined, isTaken: false };
    return { mark, isTaken: isOnQuorumWithout(group, mark.index, from) };
  }

  /**
   * Commits a no-op entry, and returns the range's descriptor if `member` has no replica of the range at that point.
   */
  async #confirmAbsence(member: NodeId, id: RangeId): Promise<RangeDescriptor | undefined> {
    const range = LedRange.of(this.#ports.store().group(id));
    if (range === undefined) return undefined;
    const { replica, raft } = range.group;
    if (!(await range.propose({ kind: 'noop', ts: replica.host.hlc.next() }))) return undefined;
    const named = [...replicaNodesOf(range.descriptor), ...membersOf(raft.configuration)];
    return named.includes(member) ? undefined : range.descriptor;
  }
}

/** Checks whether a quorum of the voters has persisted the entry at `index`, not counting node `without`. */
function isOnQuorumWithout({ raft }: RaftGroup, index: number, without: NodeId): boolean {
  const { peers, persistedIndex } = raft.status();
  const reached = (node: NodeId): number => {
    if (node === raft.leader) return persistedIndex;
    const peer = peers.find((each) => each.peer === node);
    return node === without || peer === undefined || peer.abstains ? 0 : peer.match;
  };
  return quorumValue(raft.configuration, reached) >= index;
}
