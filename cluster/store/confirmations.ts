/**
 * Confirms that this node still leads a range, without relying on a clock (READ-1). This is Raft's ReadIndex:
 *
 * - If the request names a voter's term, and that voter and this node are a majority, no message is needed (READ-2).
 * - Otherwise the requests of one event-loop iteration share a heartbeat, which goes to just enough voters. The reply to
 *   any later heartbeat or append counts too. A quiescent range uses a coalesced heartbeat, and does not wake.
 *
 * The monotonic clock only tells which messages have left after a request arrived. Its rate does not matter.
 *
 * A wait ends within two election timeouts, because a leader without a majority steps down.
 */
import type { Env, Timer } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import type { VoterTerm } from '../../base/kv/confirmation.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { appended } from '../../base/short-list.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import type { Recipients } from '../raft/leadership.ts';
import type { RaftGroup } from './raft-group.ts';

/** A heartbeat that is unanswered for this long is repeated to all peers. */
const SLOW_MS = 20;
/** How long a heartbeat waits for a clock that has not advanced since the last request. */
const CLOCK_STEP_MS = 0.01;

interface ConfirmationPorts {
  readonly env: Pick<Env, 'clock' | 'scheduler'>;
  readonly accepts: (peer: NodeId) => boolean;
  readonly sendHeartbeats: (groups: readonly RaftGroup[], to: Recipients) => void;
}

/** The requests of one range that share a heartbeat. */
interface Batch {
  readonly leader: LeaderState;
  readonly result: PromiseWithResolvers<boolean>;
  /** The arrival of the last request. */
  sinceMs: number;
  sentTo: Recipients | undefined;
}

export class Confirmations {
  readonly #ports: ConfirmationPorts;
  /** The open batches of each range, oldest first. */
  readonly #open = new Map<RaftGroup, Batch[]>();
  #unsent: RaftGroup[] = [];
  #lastArrivalMs = Number.NEGATIVE_INFINITY;
  #slowTimer: Timer | undefined;

  constructor(ports: ConfirmationPorts) {
    this.#ports = ports;
  }

  /** Returns false if the leader's term ends before a majority has confirmed it. */
  confirm(group: RaftGroup, leader: LeaderState, voter?: VoterTerm): MaybePromise<boolean> {
    if (!isCurrent(group, leader)) return false;
    if (group.raft.isMajorityWith(this.#nodeIn(leader, voter)) || isBroken('READ-1')) return true;
    const { clock, scheduler } = this.#ports.env;
    const batches = this.#open.get(group) ?? [];
    let batch = batches.at(-1);
    if (batch?.leader !== leader || (batch.sentTo !== undefined && !isBroken('READ-1 shared'))) {
      batch = { leader, result: Promise.withResolvers(), sinceMs: 0, sentTo: undefined };
      this.#open.set(group, appended(batches, batch));
      if (this.#unsent.length === 0) scheduler.defer(this.#send);
      this.#unsent = appended(this.#unsent, group);
    }
    if (batch.sentTo === undefined) batch.sinceMs = this.#lastArrivalMs = clock.monotonicMs();
    return batch.result.promise;
  }

  #nodeIn(leader: LeaderState, voter: VoterTerm | undefined): NodeId | undefined {
    if (voter === undefined || !this.#ports.accepts(voter.node)) return undefined;
    if (voter.term === leader.term || isBroken('READ-2')) return voter.node;
    reached('confirmation: the gateway was in another term');
    return undefined;
  }

  /** Ends the batches that are confirmed, or whose term is over. Call it after replies and after changes of role. */
  settle(): void {
    if (this.#open.size === 0) return;
    for (const [group, batches] of this.#open) {
      const confirmedMs = group.replica.raft.leaseQuorumSentAt();
      let count = 0;
      for (const { leader, result, sinceMs } of batches) {
        const isLeader = isCurrent(group, leader);
        if (isLeader && confirmedMs <= sinceMs) break;
        if (!isLeader) reached('confirmation: the term ended first');
        result.resolve(isLeader);
        count++;
      }
      if (count === batches.length) this.#open.delete(group);
      else if (count > 0) batches.splice(0, count);
    }
  }

  readonly #send = (): void => {
    const { clock, scheduler } = this.#ports.env;
    if (clock.monotonicMs() <= this.#lastArrivalMs) {
      scheduler.after(CLOCK_STEP_MS, this.#send);
      return;
    }
    const groups = this.#unsent;
    this.#unsent = [];
    for (const group of groups) {
      const batch = this.#open.get(group)?.at(-1);
      if (batch !== undefined) batch.sentTo = 'majority';
    }
    this.#ports.sendHeartbeats(groups, 'majority');
    this.#slowTimer ??= scheduler.after(SLOW_MS, this.#repeatSlow);
  };

  readonly #repeatSlow = (): void => {
    const { clock, scheduler } = this.#ports.env;
    const nowMs = clock.monotonicMs();
    const slow: RaftGroup[] = [];
    let oldestMs = Infinity;
    for (const [group, batches] of this.#open) {
      const sent = batches.filter(({ sentTo }) => sentTo === 'majority');
      const sinceMs = sent[0]?.sinceMs ?? Infinity;
      if (sinceMs + SLOW_MS > nowMs) oldestMs = Math.min(oldestMs, sinceMs);
      else {
        slow.push(group);
        for (const batch of sent) batch.sentTo = 'all';
      }
    }
    if (slow.length > 0) reached('confirmation: a slow heartbeat was repeated');
    this.#ports.sendHeartbeats(slow, 'all');
    const delayMs = Math.max(1, oldestMs + SLOW_MS - nowMs);
    this.#slowTimer = delayMs < Infinity ? scheduler.after(delayMs, this.#repeatSlow) : undefined;
  };
}

/** The leader's state is closed only in the next round of the Ready loop, so this asks Raft as well. */
function isCurrent({ raft }: RaftGroup, leader: LeaderState): boolean {
  return !leader.isClosed && raft.isLeader && raft.term === leader.term;
}
