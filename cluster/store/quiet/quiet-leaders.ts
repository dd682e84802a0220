/**
 * The ranges that this node leads and that are quiet, by the nodes that follow them.
 *
 * LEASE-6: an answer counts as a follower's reply to a heartbeat of a range only if all answers since the one to the range's
 * offer have come, in one session, and none has named the range. Otherwise the range wakes, with what had counted before.
 *
 * A range is offered only to nodes that answer beats: those of older versions do not, and go on getting heartbeats.
 */
import type { NodeId, RangeId } from '../../../src/base/ids.ts';
import { isBroken } from '../../../src/base/mutant.ts';
import { reached } from '../../../src/base/probe.ts';
import { isSettled } from '../../protocol/range-descriptor.ts';
import type { RaftGroup } from '../raft-group.ts';
import type { Beat, BeatAnswer, BeatPorts, Offer } from './beats.ts';
import { BEAT, drawNumber } from './beats.ts';

export interface LeaderPorts extends BeatPorts {
  readonly onQuiet: (group: RaftGroup) => void;
  readonly onAwake: (group: RaftGroup) => void;
}

/** To one follower. */
interface Link {
  readonly peer: NodeId;
  /** The numbers of its first beat, and of the next. */
  readonly first: number;
  next: number;
  answer: BeatAnswer | undefined;
  silentTicks: number;
  readonly ranges: Map<RangeId, RaftGroup>;
  /** For the next beat. */
  offers: Offer[];
  woken: RangeId[];
}

/** A follower of a quiet range. */
interface Holder {
  readonly link: Link;
  /** The beat before the offer, or the last whose answer Raft was given. */
  number: number;
}

export class QuietLeaders {
  readonly #ports: LeaderPorts;
  readonly #links = new Map<NodeId, Link>();
  readonly #quiet = new Set<RaftGroup>();

  constructor(ports: LeaderPorts) {
    this.#ports = ports;
  }

  /** In place of the range's tick, and before `beat`. False: it has to stay awake. */
  offer(group: RaftGroup): boolean {
    const links = this.#linksOf(group);
    if (links === undefined) return false;
    const { rangeId, raft } = group;
    const { term } = raft;
    const holders = links.map((link): Holder => ({ link, number: link.next - 1 }));
    for (const link of links) {
      link.ranges.set(rangeId, group);
      link.offers.push([rangeId, term, raft.lastIndex]);
    }
    const renew = (): void => this.#renew(group, term, holders);
    const wake = (): void => {
      renew();
      this.#wake(group, links);
    };
    group.quiet = { wake, renew };
    this.#quiet.add(group);
    this.#ports.onQuiet(group);
    return true;
  }

  /** Every tick. */
  beat(): void {
    const { env, transport, silentTicks } = this.#ports;
    const sentAt = env.clock.monotonicMs();
    for (const link of this.#links.values()) {
      if (++link.silentTicks > silentTicks) {
        this.#end(link);
        continue;
      }
      const beat: Beat = { number: link.next++, sentAt, offers: link.offers, woken: link.woken };
      link.offers = [];
      link.woken = [];
      transport.cast(link.peer, BEAT, beat);
    }
  }

  onAnswer(from: NodeId, answer: BeatAnswer): void {
    const link = this.#links.get(from);
    if (link === undefined || answer.number < link.first || answer.number >= link.next) return;
    if (!isBroken('LEASE-6')) wakeNamed(link, answer);
    link.answer = answer;
    link.silentTicks = 0;
  }

  /** Who has come may lack entries, and needs to hear of its leaders; who has gone may have been needed. */
  onPeerChange(peer: NodeId): void {
    const link = this.#links.get(peer);
    if (link !== undefined) this.#end(link);
    for (const group of this.#quiet) {
      if (group.state.descriptor.replicas.includes(peer)) group.wake();
    }
  }

  wakeAll(): void {
    for (const group of this.#quiet) group.wake();
  }

  /** Has every follower of a quiet range answered a beat that left after that moment? */
  isAnsweredSince(monotonicMs: number): boolean {
    for (const { ranges, answer } of this.#links.values()) {
      const sentAt = answer?.sentAt ?? Number.NEGATIVE_INFINITY;
      if (ranges.size > 0 && sentAt <= monotonicMs) return false;
    }
    return true;
  }

  /** To the followers that are up, if these have everything, answer beats, and are a majority with this node. */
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
    if (known !== undefined) return known;
    const first = drawNumber(this.#ports.env.random);
    const link: Link = {
      peer,
      first,
      next: first,
      answer: undefined,
      silentTicks: 0,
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

  /** Gives Raft the replies that the last answers stand for. */
  #renew({ raft }: RaftGroup, term: number, holders: readonly Holder[]): void {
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
    this.#quiet.delete(group);
    for (const link of links) {
      link.ranges.delete(group.rangeId);
      link.woken.push(group.rangeId);
    }
    this.#ports.onAwake(group);
  }
}

/** Those for which the answer does not count: all, if it is not the next of its session. */
function wakeNamed({ answer: last, ranges }: Link, { session, number, woken }: BeatAnswer): void {
  const isNext = last?.session === session && last.number === number - 1;
  if (!isNext && ranges.size > 0) reached('quiet: a session has ended');
  for (const range of isNext ? woken : ranges.keys()) ranges.get(range)?.wake();
}
