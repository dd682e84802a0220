/**
 * The ranges that this node follows and holds quiet, by the node that leads them.
 *
 * LEASE-6: while it is held a range is neither ticked nor stepped, so it stays in its term and gives no vote. It wakes with
 * the ticks since the last beat, and so is bound as if that had been its heartbeat. Every later answer to that leader names
 * it, follows one that did, or is of another session.
 */
import type { NodeId, RangeId } from '../../../src/base/ids.ts';
import { reached } from '../../../src/base/probe.ts';
import type { RaftGroup } from '../raft-group.ts';
import type { Beat, BeatAnswer, BeatPorts, Offer } from './beats.ts';
import { ANSWER, drawNumber } from './beats.ts';

export interface FollowerPorts extends BeatPorts {
  readonly group: (range: RangeId) => RaftGroup | undefined;
  readonly onQuiet: (group: RaftGroup) => void;
  readonly onAwake: (group: RaftGroup) => void;
}

interface Session {
  readonly id: number;
  /** Of the last beat. */
  number: number;
  silentTicks: number;
  readonly held: Set<RaftGroup>;
  /** For the next answer: each range once at most, as only a beat makes it quiet again. */
  woken: RangeId[];
}

export class QuietFollowers {
  readonly #ports: FollowerPorts;
  readonly #sessions = new Map<NodeId, Session>();

  constructor(ports: FollowerPorts) {
    this.#ports = ports;
  }

  /** After the ranges that are awake have had this tick: those that wake here count it, too. */
  tick(): void {
    for (const [leader, session] of this.#sessions) {
      if (++session.silentTicks < this.#ports.silentTicks) continue;
      if (session.held.size > 0) reached('quiet: the leader fell silent');
      this.#end(leader);
    }
  }

  wakeAll(): void {
    for (const leader of this.#sessions.keys()) this.#end(leader);
  }

  onBeat(from: NodeId, { number, sentAt, offers, woken }: Beat): void {
    const { group, transport } = this.#ports;
    const session = this.#sessionFor(from, number);
    session.number = number;
    session.silentTicks = 0;
    for (const offer of offers) {
      if (!this.#take(session, offer, { from, sentAt })) session.woken.push(offer[0]);
    }
    for (const range of woken) {
      const found = group(range);
      if (found !== undefined && session.held.has(found)) found.wake();
    }
    const answer: BeatAnswer = { session: session.id, number, sentAt, woken: session.woken };
    session.woken = [];
    transport.cast(from, ANSWER, answer);
  }

  /** The one that this beat goes on with, or a new one. */
  #sessionFor(leader: NodeId, number: number): Session {
    const known = this.#sessions.get(leader);
    if (known?.number === number - 1) return known;
    this.#end(leader);
    const id = drawNumber(this.#ports.env.random);
    const session: Session = { id, number, silentTicks: 0, held: new Set(), woken: [] };
    this.#sessions.set(leader, session);
    return session;
  }

  #end(leader: NodeId): void {
    for (const group of this.#sessions.get(leader)?.held ?? []) group.wake();
    this.#sessions.delete(leader);
  }

  /** An offer is the range's last heartbeat. */
  #take(
    session: Session,
    [range, term, index]: Offer,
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
    this.#ports.onQuiet(group);
    return true;
  }

  #wake(session: Session, group: RaftGroup): void {
    session.held.delete(group);
    session.woken.push(group.rangeId);
    for (let tick = 0; tick < session.silentTicks; tick++) group.raft.tick(false);
    this.#ports.onAwake(group);
  }
}
