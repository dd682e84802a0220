/**
 * How a member that has lost its data, or some, comes to take part again (NODE-1). For each range it asks the leader
 * for a *mark*: an entry proposed now, that a majority of the voters has taken, this one not counted. Whatever it had
 * acknowledged or voted for before is settled once it has applied that entry. It takes part again, in everything at once,
 * when that holds for ranges that cover the whole key space. Of a range that has no replica here by then it keeps a
 * tombstone instead (RANGE-4).
 */
import type { NodeId, RangeId } from '../base/ids.ts';
import { rangeId } from '../base/ids.ts';
import type { Key, Span } from '../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../base/span.ts';
import type { RangeLocator } from '../../cluster/membership/range-locator.ts';
import type { RangeDescriptor } from '../../cluster/protocol/range-descriptor.ts';
import { holdersOf } from '../../cluster/protocol/range-descriptor.ts';
import { membersOf, quorumValue } from '../../cluster/raft/quorum.ts';
import { LedRange } from '../../cluster/membership/led-range.ts';
import type { LogPosition } from '../../cluster/protocol/requests.ts';
import type { RaftGroup } from '../../cluster/store/raft-group.ts';
import type { Store } from '../../cluster/store/store.ts';
import type { Transport } from '../../cluster/transport/transport.ts';
import { TransportError } from '../../cluster/transport/transport.ts';
import type { RaftLogStore } from '../../storage/raftlog/raft-log-store.ts';

export interface RebuildPorts {
  readonly self: NodeId;
  readonly transport: Transport;
  readonly locator: () => RangeLocator;
  readonly store: () => Store;
  readonly log: RaftLogStore;
}

interface MarkRequest {
  readonly rangeId: number;
  /** Undefined: a new one is asked for. */
  readonly mark: LogPosition | undefined;
}
interface MarkAnswer {
  /** Undefined: this node does not lead the range, or not in the mark's term. */
  readonly mark: LogPosition | undefined;
  readonly isTaken: boolean;
}

const CALL_TIMEOUT_MS = 2000;
const METHOD = 'member.mark';
const ABSENCE_METHOD = 'member.absence';

export class Rebuild {
  readonly #ports: RebuildPorts;
  readonly #marks = new Map<RangeId, LogPosition>();
  /** Marks that a majority has taken. */
  readonly #taken = new Set<RangeId>();
  /** By the replica: one that is made anew has done nothing. */
  readonly #done = new WeakSet<RaftGroup>();
  /** Ranges that were without this member behind a mark. */
  readonly #elsewhere: Span[] = [];

  constructor(ports: RebuildPorts) {
    this.#ports = ports;
    ports.transport.register(METHOD, (body, { from }) => this.#onAsked(from, body as MarkRequest));
    ports.transport.register(ABSENCE_METHOD, (body, { from }) =>
      this.#without(from, rangeId(body as number)),
    );
  }

  /** Goes on with every range; true when nothing is left to be done, durably. */
  async advance(): Promise<boolean> {
    for (const group of [...this.#ports.store().groups()]) {
      if (!this.#done.has(group)) await this.#advance(group);
    }
    await this.#advanceElsewhere();
    if (!this.#isWhole()) return false;
    // The votes that were bound, before anything that may follow from them.
    const ranges = [...this.#ports.store().groups()].map((group) => ({
      rangeId: group.rangeId,
      truncateFrom: undefined,
      entries: [],
      hardState: group.raft.hardState,
    }));
    await this.#ports.log.append({ ranges });
    return this.#isWhole();
  }

  /** Ranges that are done, of those that this node knows. */
  get progress(): { readonly done: number; readonly known: number } {
    const groups = [...this.#ports.store().groups()];
    return { done: groups.filter((group) => this.#isDone(group)).length, known: groups.length };
  }

  async #advance(group: RaftGroup): Promise<void> {
    const mark = await this.#takenMark(group);
    if (mark === undefined || !group.hasData) return;
    const { term, leader, persistedIndex } = group.raft.status();
    const reached = Math.min(persistedIndex, group.state.appliedIndex);
    // The leader may be another by now.
    if (term !== mark.term || leader === undefined || reached < mark.index) return;
    group.raft.bindVote();
    this.#done.add(group);
  }

  /** From the first key of which this node has nothing, for as long as ranges turn out to be elsewhere. */
  async #advanceElsewhere(): Promise<void> {
    const { self, store, locator } = this.#ports;
    for (let at = this.#firstGap(); at < KEY_MAX; at = this.#firstGap()) {
      const [found] = await locator().locate([at]);
      if (found?.leader === undefined || holdersOf(found.descriptor).includes(self)) return;
      const descriptor = await this.#ask<RangeDescriptor>(
        found.leader,
        ABSENCE_METHOD,
        found.descriptor.rangeId,
      );
      if (descriptor === undefined || descriptor.end <= at) return;
      await store().departures.noteAbsent(descriptor);
      this.#elsewhere.push(descriptor);
    }
  }

  /** The lowest key that is neither in a replica here nor known to be elsewhere. */
  #firstGap(): Key {
    const here = [...this.#ports.store().groups()].map(({ state }) => state.descriptor);
    const spans = [...here, ...this.#elsewhere].sort((a, b) => (a.start < b.start ? -1 : 1));
    let at = KEY_MIN;
    for (const { start, end } of spans) if (start <= at && at < end) at = end;
    return at;
  }

  /** The mark of the leader that the group follows, once a majority has taken it. */
  async #takenMark({ raft, rangeId: id }: RaftGroup): Promise<LogPosition | undefined> {
    const { leader, term } = raft;
    if (leader === undefined) return undefined;
    const known = this.#marks.get(id);
    const mark = known?.term === term ? known : undefined;
    if (mark !== undefined && this.#taken.has(id)) return mark;
    this.#taken.delete(id);
    const answer = await this.#ask<MarkAnswer>(leader, METHOD, { rangeId: id, mark });
    if (answer?.mark === undefined) this.#marks.delete(id);
    else this.#marks.set(id, answer.mark);
    if (answer?.isTaken !== true) return undefined;
    this.#taken.add(id);
    return answer.mark;
  }

  async #ask<T>(
    leader: NodeId,
    method: string,
    request: MarkRequest | RangeId,
  ): Promise<T | undefined> {
    try {
      const options = { timeoutMs: CALL_TIMEOUT_MS };
      return (await this.#ports.transport.call(leader, method, request, options)) as T | undefined;
    } catch (error) {
      if (error instanceof TransportError) return undefined;
      throw error;
    }
  }

  #isDone(group: RaftGroup): boolean {
    return group.hasData && this.#done.has(group);
  }

  /** A range that this node has not heard of would be missing here: all others would not cover its span. */
  #isWhole(): boolean {
    const groups = [...this.#ports.store().groups()];
    return groups.every((group) => this.#isDone(group)) && this.#firstGap() === KEY_MAX;
  }

  /* ---------- the leader ---------- */

  #onAsked(from: NodeId, request: MarkRequest): MarkAnswer {
    const group = this.#ports.store().group(rangeId(request.rangeId));
    const { mark } = request;
    if (group?.raft.isLeader !== true) return { mark: undefined, isTaken: false };
    if (mark === undefined) return { mark: group.proposeMark(), isTaken: false };
    if (mark.term !== group.raft.term) return { mark: undefined, isTaken: false };
    return { mark, isTaken: isTakenWithout(group, mark.index, from) };
  }

  /** The range as it is behind an entry proposed now, if that member has no part in it then. */
  async #without(member: NodeId, id: RangeId): Promise<RangeDescriptor | undefined> {
    const range = LedRange.of(this.#ports.store().group(id));
    if (range === undefined) return undefined;
    const { replica, raft } = range.group;
    if (!(await range.propose({ kind: 'noop', ts: replica.host.hlc.next() }))) return undefined;
    const named = [...holdersOf(range.descriptor), ...membersOf(raft.configuration)];
    return named.includes(member) ? undefined : range.descriptor;
  }
}

/** Has a quorum of the voters the entry in its durable log, that one not counted? */
function isTakenWithout({ raft }: RaftGroup, index: number, without: NodeId): boolean {
  const { peers, persistedIndex } = raft.status();
  const reached = (node: NodeId): number => {
    if (node === raft.leader) return persistedIndex;
    const peer = peers.find((each) => each.peer === node);
    return node === without || peer === undefined || peer.abstains ? 0 : peer.match;
  };
  return quorumValue(raft.configuration, reached) >= index;
}
