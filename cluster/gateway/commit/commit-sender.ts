/**
 * Sends a commit request once, and completes an early reply (TXN-32). Such a reply says that the leader has synced the
 * commit's entry. When this node has synced it too, the entry is committed (RAFT-7) and its timestamp is published,
 * because the two nodes are a majority of the voters and of the acceptors. The commit then takes one round trip.
 *
 * If this node does not get the entry in time, the result is the same as for a lost reply, and recovery determines the
 * outcome (TXN-11). A node whose disk is slower than the network stops accepting early replies for a while.
 */
import type { Env } from '../../../base/env/env.ts';
import type { NodeId, RangeId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Shortcuts } from '../../../base/shortcuts.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { QuorumClock } from '../../clock/quorum-clock.ts';
import type { RelayedGathers } from '../../clock/relayed-gathers.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { PrepareRequest, RunRequest, Unrouted } from '../../protocol/requests.ts';
import type { EarlyReply, LogPosition } from '../../protocol/replies.ts';
import type { Deadline } from '../../transport/deadlines.ts';
import { Deadlines } from '../../transport/deadlines.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { Trace } from '../../../base/trace.ts';
import type { SendOptions, SendResult } from '../routing/range-sender.ts';

/** How long a commit waits for this node's sync after an early reply. */
const SYNC_TIMEOUT_MS = 250;
/** Early replies are refused for `PAUSE_MS` after a sync that took `SLOW_MS` longer than the whole request. */
const SLOW_MS = 10;
const PAUSE_MS = 1000;

const UNKNOWN: SendResult = { kind: 'unknown' };
const OTHER_LEADER: SendResult = {
  kind: 'reply',
  reply: { kind: 'refused', reason: 'lockLost', descriptors: [] },
};

interface LocalLog {
  commitWithLeader(position: LogPosition): boolean;
  watchSyncs(isDone: () => boolean): void;
}

export interface CommitSenderPorts {
  readonly self: NodeId;
  readonly env: Env;
  readonly router: RangeRouter;
  readonly clock: QuorumClock;
  readonly relays: RelayedGathers;
  readonly shortcuts: Shortcuts;
  readonly logOf: (range: RangeId) => LocalLog | undefined;
}

export class CommitSender {
  readonly #ports: CommitSenderPorts;
  readonly #deadlines: Deadlines;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(ports: CommitSenderPorts) {
    this.#ports = ports;
    this.#deadlines = new Deadlines(ports.env);
  }

  /** Returns the value for the request field of the same name. */
  acceptsEarlyReply({ rangeId }: RangeDescriptor): boolean {
    const { shortcuts, env, router, clock } = this.#ports;
    const leader = router.leaderOf(rangeId);
    if (leader === undefined || !clock.isMajorityWith(leader)) return false;
    if (!shortcuts['early-reply']) return false;
    return env.clock.monotonicMs() >= this.#pausedUntilMs;
  }

  /** Starts a relayed gather for a request that is about to go to the range's leader, if that helps (CLOCK-7). */
  ticketFor({ rangeId }: RangeDescriptor): number | undefined {
    const { router, relays } = this.#ports;
    const leader = router.leaderOf(rangeId);
    return leader === undefined || router.isSoleLeader(leader) ? undefined : relays.ask(leader);
  }

  /** Like `RangeRouter.sendOnce`. The result is never an early reply. */
  send(
    descriptor: RangeDescriptor,
    request: Unrouted<PrepareRequest | RunRequest>,
    options: SendOptions,
    tries = 0,
  ): MaybePromise<SendResult> {
    const { router, self } = this.#ports;
    // READ-3: the term is not encoded, so another node would not check it.
    if (request.ledIn !== undefined && (tries > 0 || router.nodeFor(descriptor) !== self))
      return OTHER_LEADER;
    const sent = router.sendOnce(descriptor, request, options, tries);
    const mayBeEarly = sent instanceof Promise && request.acceptsEarlyReply === true;
    return mayBeEarly ? this.#completeIfEarly(sent, descriptor, options) : sent;
  }

  #completeIfEarly(
    sent: Promise<SendResult>,
    descriptor: RangeDescriptor,
    options: SendOptions,
  ): Promise<SendResult> {
    const sentMs = this.#ports.env.clock.monotonicMs();
    return sent.then((result) => {
      if (result.kind !== 'reply' || result.reply.kind !== 'early') return result;
      const synced = this.#complete(descriptor.rangeId, result.reply, sentMs);
      const trace = (options.meter ?? options.cancellation?.meter)?.trace;
      return trace === undefined ? synced : traceSync(trace, descriptor.rangeId, synced);
    });
  }

  #complete(range: RangeId, early: EarlyReply, sentMs: number): MaybePromise<SendResult> {
    const log = this.#ports.logOf(range);
    if (log === undefined) return UNKNOWN;
    if (log.commitWithLeader(early) || isBroken('TXN-32')) return this.#resultOf(early);
    return this.#afterSync(log, early, sentMs);
  }

  #afterSync(log: LocalLog, early: EarlyReply, sentMs: number): Promise<SendResult> {
    const { clock } = this.#ports.env;
    const repliedMs = clock.monotonicMs();
    return new Promise((resolve) => {
      const finish = (result: SendResult): void => {
        const nowMs = clock.monotonicMs();
        const isSlow = nowMs - repliedMs > repliedMs - sentMs + SLOW_MS;
        if (isSlow || result === UNKNOWN) this.#pausedUntilMs = nowMs + PAUSE_MS;
        resolve(result);
      };
      const onExpired = (): void => {
        reached('commit: the gateway did not sync the entry of an early reply');
        finish(UNKNOWN);
      };
      const deadline: Deadline = { deadlineMs: 0, slot: -1, onExpired };
      this.#deadlines.add(deadline, SYNC_TIMEOUT_MS);
      log.watchSyncs(() => {
        const hasExpired = deadline.slot < 0;
        if (hasExpired || !log.commitWithLeader(early)) return hasExpired;
        this.#deadlines.remove(deadline);
        finish(this.#resultOf(early));
        return true;
      });
    });
  }

  /** CLOCK-3: the acceptors may have changed since the leader checked them. */
  #resultOf({ leader, reply }: EarlyReply): SendResult {
    if (!this.#ports.clock.isMajorityWith(leader)) return UNKNOWN;
    reached('commit: the gateway learned of it before the leader');
    return { kind: 'reply', reply };
  }
}

/** The event lasts for the part of this node's sync that remains after the early reply. */
function traceSync(
  trace: Trace,
  rangeId: RangeId,
  synced: MaybePromise<SendResult>,
): MaybePromise<SendResult> {
  const event = trace.add({ name: 'sync', rangeId });
  return thenMaybe(synced, (result) => {
    trace.finish(
      event,
      result === UNKNOWN ? 'not confirmed' : "the gateway's log completes the majority",
    );
    return result;
  });
}
