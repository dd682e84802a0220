/**
 * The follower's side of range quiescence. Tracks the quiescent ranges that this node follows, grouped by leader node.
 *
 * LEASE-6: a quiescent replica gets no Raft ticks or messages, so it stays in its term and does not vote. When it
 * wakes, it is given the ticks since the last coalesced heartbeat, and so honors the lease as if that had been its own
 * heartbeat. The leader always learns of the wake-up: the next answer lists the range or belongs to a new session.
 */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { RaftGroup } from '../raft-group.ts';
import type {
  CoalescedHeartbeat,
  CoalescedHeartbeatReply,
  QuiesceOffer,
} from '../../protocol/bodies/heartbeats.ts';
import type { HeartbeatPorts } from './coalesced-heartbeats.ts';
import { randomId } from './coalesced-heartbeats.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';

export interface FollowerPorts extends HeartbeatPorts {
  readonly group: (range: RangeId) => RaftGroup | undefined;
  readonly onQuiesce: (group: RaftGroup) => void;
  readonly onAwake: (group: RaftGroup) => void;
}

interface Session {
  readonly id: number;
  /** Sequence number of the last coalesced heartbeat received. */
  number: number;
  /** Ticks since that heartbeat, minus `graceTicks`. Counting too few only keeps the promise not to vote longer. */
  silentTicks: number;
  graceTicks: number;
  readonly held: Set<RaftGroup>;
  /**
   * Ranges to report as woken in the next answer. A range appears at most once, because only the next coalesced
   * heartbeat can quiesce it again.
   */
  woken: RangeId[];
}

export class QuiescentFollowers {
  readonly #ports: FollowerPorts;
  readonly #sessions = new Map<NodeId, Session>();

  constructor(ports: FollowerPorts) {
    this.#ports = ports;
  }

  /**
   * Wakes the ranges of leaders that have gone silent. Must be called after the awake ranges are ticked, because ranges
   * that wake here are given this tick too.
   */
  tick(isCounted: boolean): void {
    for (const [leader, session] of this.#sessions) {
      if (!isCounted && this.#ports.transport.isUp(leader)) continue;
      if (++session.silentTicks < this.#ports.silentTicks) continue;
      if (session.held.size > 0) reached('quiescence: the heartbeats of the leader stopped');
      this.#end(leader);
    }
  }

  wakeAll(): void {
    for (const leader of this.#sessions.keys()) this.#end(leader);
  }

  /** Wakes the ranges of a leader that is down. Its grace period is withdrawn, so that it does not delay elections. */
  onPeerDown(leader: NodeId): void {
    const session = this.#sessions.get(leader);
    if (session === undefined) return;
    const { silentTicks, graceTicks } = session;
    session.silentTicks = Math.min(silentTicks + graceTicks, this.#ports.silentTicks - 1);
    this.#end(leader);
  }

  onHeartbeat(from: NodeId, beat: CoalescedHeartbeat): void {
    const { number, sentAt, offers, woken, graceTicks = 0 } = beat;
    const { group, transport } = this.#ports;
    const session = this.#sessionFor(from, number);
    session.number = number;
    session.silentTicks = -graceTicks;
    session.graceTicks = graceTicks;
    for (const offer of offers) {
      if (!this.#acceptOffer(session, offer, { from, sentAt })) session.woken.push(offer[0]);
    }
    for (const range of woken) {
      const found = group(range);
      if (found !== undefined && session.held.has(found)) found.wake();
    }
    const answer: CoalescedHeartbeatReply = {
      session: session.id,
      number,
      sentAt,
      woken: session.woken,
    };
    session.woken = [];
    transport.cast(from, MESSAGES.quietAnswer, answer);
  }

  /**
   * Returns the leader's current session if this coalesced heartbeat is the next in sequence. Otherwise wakes that
   * session's ranges and starts a new one.
   */
  #sessionFor(leader: NodeId, number: number): Session {
    const known = this.#sessions.get(leader);
    if (known?.number === number - 1) return known;
    this.#end(leader);
    const id = randomId(this.#ports.env.random);
    const session: Session = {
      id,
      number,
      silentTicks: 0,
      graceTicks: 0,
      held: new Set(),
      woken: [],
    };
    this.#sessions.set(leader, session);
    return session;
  }

  #end(leader: NodeId): void {
    for (const group of this.#sessions.get(leader)?.held ?? []) group.wake();
    this.#sessions.delete(leader);
  }

  /**
   * Quiesces an offered range if the local replica is fully caught up, and returns whether it did. The offer acts as
   * the range's last Raft heartbeat.
   */
  #acceptOffer(
    session: Session,
    [range, term, index]: QuiesceOffer,
    { from, sentAt }: { readonly from: NodeId; readonly sentAt: number },
  ): boolean {
    const group = this.#ports.group(range);
    if (group === undefined) return false;
    group.wake();
    const { raft } = group;
    if (raft.term !== term || raft.leader !== from || raft.lastIndex !== index) return false;
    if (!group.isAtRest) return false;
    raft.step({ kind: 'heartbeat', from, to: this.#ports.self, term, commit: index, sentAt });
    session.held.add(group);
    group.quiet = { wake: () => this.#wake(session, group) };
    this.#ports.onQuiesce(group);
    return true;
  }

  #wake(session: Session, group: RaftGroup): void {
    session.held.delete(group);
    session.woken.push(group.rangeId);
    for (let tick = 0; tick < session.silentTicks; tick++) group.raft.tick(false);
    this.#ports.onAwake(group);
  }
}
