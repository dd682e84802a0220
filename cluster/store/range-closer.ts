/**
 * The part of this node's replicas in opening rounds (TXN-29). It answers the rounds of other gateways, and checks the
 * replies to its own gateway's rounds against the local Raft state.
 */
import type { Scheduler } from '../../base/env/env.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { NodeId, RangeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { QuorumClock } from '../clock/quorum-clock.ts';
import {
  closeForVoter,
  confirmByVoter,
  isOneOfFewVoters,
} from '../leader/reads/close-with-voter.ts';
import type {
  ClosedRange,
  OpeningReply,
  OpeningRequest,
  RangeTerm,
} from '../protocol/bodies/opening-rounds.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Transport } from '../transport/transport.ts';
import type { Store } from './store.ts';

export interface RangeCloserPorts {
  readonly self: NodeId;
  readonly hlc: Hlc;
  readonly scheduler: Pick<Scheduler, 'defer'>;
  readonly clock: Pick<QuorumClock, 'reading' | 'delegation' | 'acceptors'>;
  readonly store: Pick<Store, 'group' | 'inKeyOrder'>;
  /** Returns whether this node accepts Raft and clock messages from the peer. */
  readonly accepts: (peer: NodeId) => boolean;
  readonly contention: { readonly openWriters: number };
}

export class RangeCloser {
  readonly #ports: RangeCloserPorts;

  constructor(ports: RangeCloserPorts, transport: Pick<Transport, 'register'>) {
    this.#ports = ports;
    transport.register(MESSAGES.openSnapshot, (request, { from }) =>
      this.#onRequest(from, request),
    );
  }

  get localRanges(): readonly { readonly rangeId: RangeId }[] {
    return this.#ports.store.inKeyOrder();
  }

  /** Returns the leader of the range, or undefined if it is unknown or could not close the range for this node. */
  closerOf(range: RangeId): NodeId | undefined {
    const { store, self } = this.#ports;
    const group = store.group(range);
    const isAble = group?.hasData === true && isOneOfFewVoters(group.state.descriptor, self);
    return isAble ? group.raft.leader : undefined;
  }

  /**
   * A gateway's next round often arrives together with the acknowledgment that commits its last transaction. That entry is
   * applied first, because reads of its keys would otherwise have to come here.
   */
  #onRequest(from: NodeId, request: OpeningRequest): MaybePromise<OpeningReply | undefined> {
    const { store, scheduler } = this.#ports;
    for (const rangeId of request.needed) {
      const group = store.group(rangeId);
      if (group === undefined || group.raft.commitIndex <= group.state.appliedIndex) continue;
      return new Promise<void>((resolve) => scheduler.defer(resolve)).then(() =>
        this.#answer(from, request),
      );
    }
    return this.#answer(from, request);
  }

  #answer(from: NodeId, request: OpeningRequest): OpeningReply | undefined {
    const { self, hlc, clock, store, accepts, contention } = this.#ports;
    hlc.forward(request.ts);
    const ts = accepts(from) ? clock.reading() : undefined;
    if (ts === undefined) return undefined;
    if (clock.delegation !== undefined && clock.acceptors.members.includes(self))
      clock.delegation.noteRequest(from, 1);
    const { highestSeen } = hlc;
    const closed: ClosedRange[] = [];
    const followed: RangeTerm[] = [];
    for (const ranges of [request.needed, request.likely]) {
      for (let i = 0; i < ranges.length; i++) {
        const rangeId = ranges[i] as RangeId;
        const group = store.group(rangeId);
        if (group === undefined) continue;
        if (group.raft.leader === from || isBroken('TXN-29'))
          followed.push({ rangeId, term: group.raft.term });
        const range = closeForVoter(group.replica, from, ts, ranges === request.needed);
        if (range === undefined) continue;
        closed.push(range);
        // The gateway may be a spare voter. Its missing entries leave in the same frame as this reply.
        if (group.raft.endDelay(from, range.index)) group.replica.host.wake(rangeId);
      }
    }
    return { ts, highestSeen, closed, followed, hasWriters: contention.openWriters > 0 };
  }

  /**
   * Adds this node's half of the majority to a reply, and returns the ranges that are then closed at the reply's
   * timestamp. Returns undefined if the reply must be ignored.
   */
  accept(from: NodeId, { ts, closed, followed }: OpeningReply): readonly ClosedRange[] | undefined {
    const { hlc, clock, store, accepts } = this.#ports;
    if (!accepts(from)) return undefined;
    hlc.forward(ts);
    if (clock.reading() === undefined) return [];
    for (let i = 0; i < followed.length; i++) {
      const { rangeId, term } = followed[i] as RangeTerm;
      const group = store.group(rangeId);
      if (group !== undefined) confirmByVoter(group.replica, from, term, ts);
    }
    return closed.filter((range) => {
      const group = store.group(range.rangeId);
      if (group === undefined) return false;
      if (group.raft.term !== range.term && !isBroken('TXN-29')) {
        reached('opening round: the leader that closed a range was out of date');
        return false;
      }
      group.learnCommitted(range);
      return true;
    });
  }
}
