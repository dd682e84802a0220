/**
 * The leader's side of range quiescence. Tracks the quiescent ranges that this node leads, grouped by follower node.
 *
 * LEASE-6: an answer to a coalesced heartbeat counts as a range's heartbeat reply only under three conditions. Every
 * answer since the range's offer has arrived, all belong to one session, and none has listed the range as woken.
 * Otherwise the range wakes, and only the earlier answers count toward its lease.
 *
 * A range quiesces only if its live followers answer coalesced heartbeats. Otherwise they keep getting ordinary ones.
 */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { isSettled } from '../../protocol/range-descriptor.ts';
import type { RaftGroup } from '../raft-group.ts';
import type {
  Announcement,
  CoalescedHeartbeat,
  CoalescedHeartbeatReply,
  QuiesceOffer,
} from '../../protocol/bodies/heartbeats.ts';
import type { HeartbeatPorts } from './coalesced-heartbeats.ts';
import { BEATS_PER_NEIGHBOR, ROUND_TICKS, randomId } from './coalesced-heartbeats.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';

export interface LeaderPorts extends HeartbeatPorts {
  readonly onQuiesce: (group: RaftGroup) => void;
  readonly onAwake: (group: RaftGroup) => void;
}

/** Ticks by which a round may be late, or a beat unanswered, before the tick sends a beat. */
const LATE_TICKS = 2;
/** In a large cluster, a link that has had no range for this long is dropped. */
const UNUSED_TICKS = 50;

/** State of the coalesced heartbeats to one follower node. */
interface Link {
  readonly peer: NodeId;
  /** Sequence numbers of the first coalesced heartbeat on this link and of the next one. */
  readonly first: number;
  next: number;
  answer: CoalescedHeartbeatReply | undefined;
  silentTicks: number;
  /** The interval that the follower expects after the last beat, and the ticks that have passed since that beat. */
  beatTicks: number;
  ticksSinceBeat: number;
  unusedTicks: number;
  readonly ranges: Map<RangeId, RaftGroup>;
  /** The offers to quiesce a range, and the woken ranges, to send with the next coalesced heartbeat. */
  offers: QuiesceOffer[];
  woken: RangeId[];
}

/** One follower of a quiescent range. */
interface FollowerLink {
  readonly link: Link;
  /**
   * Number of the last coalesced heartbeat whose answer was passed to Raft. Initially, the one before the offer to
   * quiesce.
   */
  number: number;
}

export class QuiescentLeaders {
  readonly #ports: LeaderPorts;
  readonly #links = new Map<NodeId, Link>();
  readonly #quiescent = new Set<RaftGroup>();

  constructor(ports: LeaderPorts) {
    this.#ports = ports;
  }

  /**
   * Tries to quiesce a range, and returns false if it must stay awake. Called instead of the range's tick, and before
   * `beat`.
   */
  offer(group: RaftGroup): boolean {
    const links = this.#linksOf(group);
    if (links === undefined) return false;
    const { rangeId, raft } = group;
    const { term } = raft;
    const holders = links.map((link): FollowerLink => ({ link, number: link.next - 1 }));
    for (const link of links) {
      link.ranges.set(rangeId, group);
      link.offers.push([rangeId, term, raft.lastIndex]);
    }
    const renew = (): void => {
      this.#renew(group, term, holders);
      // The lease is in use, so it must not lapse during a long round.
      for (const link of links) {
        const ticksMax = link.beatTicks > ROUND_TICKS ? ROUND_TICKS - 1 : ROUND_TICKS;
        if (link.ticksSinceBeat > ticksMax) this.#beat(link);
      }
    };
    const wake = (): void => {
      this.#renew(group, term, holders);
      this.#wake(group, links);
    };
    group.quiet = { wake, renew };
    this.#quiescent.add(group);
    this.#ports.onQuiesce(group);
    return true;
  }

  /** The ticks between two beats to a follower. If it is above 1, the rounds of closed timestamps send them. */
  get beatTicks(): number {
    const { isSparse, neighborsMax } = this.#ports.gossip;
    if (!isSparse) return 1;
    const rounds = Math.ceil(this.#links.size / (BEATS_PER_NEIGHBOR * neighborsMax));
    return ROUND_TICKS * Math.max(1, rounds);
  }

  /** The nodes that get this node's beats. */
  followers(): Iterable<NodeId> {
    return this.#links.keys();
  }

  /** Sends the coalesced heartbeats that are due, and wakes the ranges of silent followers. Called every tick. */
  tick(isCounted: boolean): void {
    for (const link of this.#links.values()) {
      link.ticksSinceBeat++;
      link.unusedTicks = link.ranges.size > 0 ? 0 : link.unusedTicks + 1;
      const isUnused = link.beatTicks > 1 && link.unusedTicks > UNUSED_TICKS;
      if (isCounted) link.silentTicks++;
      const isSilent = link.silentTicks >= this.#ports.silentTicks + link.beatTicks;
      if (isSilent || isUnused) this.#end(link);
      else if (isDue(link)) this.#beat(link);
    }
  }

  /** Sends a beat now, in addition to those of the ticks. Returns false if `peer` gets no beats. */
  beatTo(peer: NodeId, announcement: Announcement | undefined): boolean {
    const link = this.#links.get(peer);
    if (link !== undefined) this.#beat(link, announcement);
    return link !== undefined;
  }

  #beat(link: Link, announcement?: Announcement): void {
    const { env, transport } = this.#ports;
    link.beatTicks = this.beatTicks;
    link.ticksSinceBeat = 0;
    const beat: CoalescedHeartbeat = {
      number: link.next++,
      sentAt: env.clock.monotonicMs(),
      offers: link.offers,
      woken: link.woken,
      ...(link.beatTicks > ROUND_TICKS && { graceTicks: link.beatTicks - ROUND_TICKS }),
      ...(announcement && { announcement }),
    };
    link.offers = [];
    link.woken = [];
    transport.cast(link.peer, MESSAGES.quietBeat, beat);
  }

  onHeartbeatReply(from: NodeId, answer: CoalescedHeartbeatReply): void {
    const link = this.#links.get(from);
    if (link === undefined || answer.number < link.first || answer.number >= link.next) return;
    if (!isBroken('LEASE-6')) wakeNamed(link, answer);
    link.answer = answer;
    link.silentTicks = 0;
  }

  /**
   * Wakes the ranges that have a replica on `peer`. A peer that has connected may lack entries and needs to hear from
   * its leaders. A peer that has disconnected may have been needed for a majority.
   */
  onPeerChange(peer: NodeId): void {
    const link = this.#links.get(peer);
    if (link !== undefined) this.#end(link);
    for (const group of this.#quiescent) {
      if (group.state.descriptor.replicas.includes(peer)) group.wake();
    }
  }

  wakeAll(): void {
    for (const group of this.#quiescent) group.wake();
  }

  /**
   * Returns true if every follower of a quiescent range has answered a coalesced heartbeat sent after `monotonicMs`.
   */
  isAnsweredSince(monotonicMs: number): boolean {
    for (const { ranges, answer } of this.#links.values()) {
      const sentAt = answer?.sentAt ?? Number.NEGATIVE_INFINITY;
      if (ranges.size > 0 && sentAt <= monotonicMs) return false;
    }
    return true;
  }

  /**
   * Returns the links to the range's live followers if the range can quiesce, and otherwise undefined. The range must
   * be idle. Those followers must have the whole log, answer coalesced heartbeats, and form a majority with this node.
   */
  #linksOf(group: RaftGroup): Link[] | undefined {
    const { descriptor } = group.state;
    if (!group.isAtRest || !group.replica.isIdle || !isSettled(descriptor)) return undefined;
    const { peers, lastIndex } = group.raft.status();
    const up = peers.filter(({ peer }) => this.#ports.transport.isUp(peer));
    if (up.some(({ match, abstains }) => abstains || match < lastIndex)) return undefined;
    if ((up.length + 1) * 2 <= descriptor.replicas.length) return undefined;
    const links = up.map(({ peer }) => this.#linkTo(peer));
    return links.every(({ answer }) => answer !== undefined) ? links : undefined;
  }

  #linkTo(peer: NodeId): Link {
    const known = this.#links.get(peer);
    if (known !== undefined) {
      known.unusedTicks = 0;
      return known;
    }
    const first = randomId(this.#ports.env.random);
    const link: Link = {
      peer,
      first,
      next: first,
      answer: undefined,
      silentTicks: 0,
      beatTicks: 1,
      ticksSinceBeat: 0,
      unusedTicks: 0,
      ranges: new Map(),
      offers: [],
      woken: [],
    };
    this.#links.set(peer, link);
    return link;
  }

  #end(link: Link): void {
    for (const group of link.ranges.values()) group.wake();
    this.#links.delete(link.peer);
  }

  /** Renews the range's lease by passing the latest answers to Raft as heartbeat replies. */
  #renew({ raft }: RaftGroup, term: number, holders: readonly FollowerLink[]): void {
    for (const holder of holders) {
      const { answer, peer: from } = holder.link;
      if (answer === undefined || answer.number <= holder.number) continue;
      holder.number = answer.number;
      raft.step({
        kind: 'heartbeatReply',
        from,
        to: this.#ports.self,
        term,
        sentAt: answer.sentAt,
      });
    }
  }

  #wake(group: RaftGroup, links: readonly Link[]): void {
    this.#quiescent.delete(group);
    for (const link of links) {
      link.ranges.delete(group.rangeId);
      link.woken.push(group.rangeId);
    }
    this.#ports.onAwake(group);
  }
}

/** Returns whether this tick must send a beat. An offered range gets no Raft heartbeats, so its offer cannot wait. */
function isDue(link: Link): boolean {
  const { beatTicks, ticksSinceBeat, offers, woken, answer, next } = link;
  if (offers.length + woken.length > 0) return true;
  const isAnswered = answer?.number === next - 1;
  if (beatTicks === 1) return !isAnswered || ticksSinceBeat > 1;
  return ticksSinceBeat >= (isAnswered ? beatTicks : 1) + LATE_TICKS;
}

/**
 * Wakes the ranges for which this answer does not count. Those are the ranges that it lists, or all ranges if it is not
 * the next answer of the same session.
 */
function wakeNamed(
  { answer: last, ranges }: Link,
  { session, number, woken }: CoalescedHeartbeatReply,
): void {
  const isNext = last?.session === session && last.number === number - 1;
  if (!isNext && ranges.size > 0) reached('quiescence: a heartbeat session ended');
  for (const range of isNext ? woken : ranges.keys()) ranges.get(range)?.wake();
}
