/**
 * Runs the access plans of one transaction (access-plan.ts). `plan` traces those of reads and locks, and trains
 * the forecasts. `open` takes the snapshot as planned, and is the only place that accepts the reply to a first request.
 * The requests themselves are built by follower-reads.ts and txn-locks.ts.
 */
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import { TxnRounds } from '../reads/txn-rounds.ts';
import { describePlan, planAccess } from './access-plan.ts';
import type { TxnContext } from '../txn.ts';
import type { RangeId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { Access, AccessPlan, FirstAccess } from './access-plan.ts';
import type { FirstReply } from './validity.ts';
import { snapshotFor } from './validity.ts';
import { thenMaybe, allEnded } from '../../../base/maybe-promise.ts';
import { must } from '../../../base/assert.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { meterRound } from '../routing/metering.ts';

type Txn = TxnContext<'self' | 'clock' | 'router' | 'replicas' | 'openingRounds' | 'shortcuts'>;

/** A read or lock request that can travel before the transaction has a snapshot. */
export interface FirstRequest<Reply> {
  readonly kind: Exclude<FirstAccess['request'], 'none' | 'several'>;
  /** True if transactions that begin with such a lock go on to read other rows. */
  readonly expectsReads?: boolean;
  /** With the gateway's clock `reading`, the leader may let the request double as the gather. */
  send(reading: Timestamp | undefined): MaybePromise<Reply>;
  /** An `unusable` reply only has to be requested again. An `outdated` one also rules out the gather beside it. */
  validityOf(reply: Reply): FirstReply | 'unusable' | 'outdated';
  /** Keeps a reply that is valid at the snapshot `ts`. */
  accept(reply: Reply, ts: Timestamp): void;
  /** Keeps the locks of a reply whose rows are not valid at the snapshot. */
  keepLocks?(reply: Reply): void;
}

export class AccessExecutor {
  readonly #txn: Txn;
  /** Created by the first plan that trains the forecast of leaders. */
  rounds: TxnRounds | undefined;
  #lastTraced: AccessPlan | undefined;

  constructor(txn: Txn) {
    this.#txn = txn;
  }

  /** Returns the plan, which the caller must then follow. */
  plan(access: Access, rangeId: RangeId | undefined): AccessPlan {
    const { services, cancellation } = this.#txn;
    const plan = planAccess(access);
    if (plan.trains === 'leaders' || plan.trains === 'leaders and early')
      this.rounds ??= new TxnRounds(this.#txn, rangeId);
    if (plan.trains === 'leaders and early')
      services.openingRounds.early.noteTransaction(services.clock);
    const trace = cancellation.meter?.trace;
    if (trace !== undefined && plan !== this.#lastTraced) {
      this.#lastTraced = plan;
      trace.add({ name: 'plan', node: services.self, rangeId, detail: describePlan(plan) });
    }
    return plan;
  }

  /**
   * Returns a timestamp for the snapshot (TXN-1), or undefined if the caller must get one without the request. `first` is
   * the range that the transaction uses first, if that is known. A `request` must lie within it.
   */
  open<Reply>(
    first?: RangeDescriptor,
    request?: FirstRequest<Reply>,
  ): MaybePromise<Timestamp | undefined> {
    const { self, clock, router, replicas, openingRounds, shortcuts } = this.#txn.services;
    const { rangeId, start, end } = first ?? router.find(KEY_MIN);
    const leader = router.leaderOf(rangeId);
    const isOnlyRange = start === KEY_MIN && end === KEY_MAX;
    const isLed = replicas.leads(rangeId);
    const local = isLed && !isOnlyRange ? clock.gatherLocally() : undefined;
    const isFollower = !isLed && (openingRounds.closerOf(rangeId) ?? self) !== self;
    const access: FirstAccess = {
      kind: 'first',
      request: request?.kind ?? (first === undefined ? 'none' : 'several'),
      leader: leader === undefined ? 'unknown' : leader === self ? 'here' : 'remote',
      isOnlyRange,
      isMajority: leader !== undefined && clock.isMajorityWith(leader),
      replica: isLed ? 'leader' : isFollower ? 'follower' : 'none',
      holdsEveryLease: local !== undefined,
      hasRounds:
        openingRounds.isEnabled && (request?.kind !== 'lock' || shortcuts['round-beside-lock']),
      clock: clock.isCrowded ? 'crowded' : clock.hasRounds ? 'shared' : 'idle',
      expectsRemoteReads:
        this.rounds?.forecast.isAnyLikely ?? openingRounds.expectsRemoteReads(first?.rangeId),
      expectsReadsAfterLock: request?.expectsReads === true,
      expectsEarlySuccess: openingRounds.early.admits(clock),
      expectsOpenRanges: isOnlyRange && openingRounds.areRangesLeftOpen,
    };
    const { snapshot, waitsFor, closesRange } = this.plan(access, first?.rangeId);
    if (snapshot === 'own clock') return local;
    if (snapshot === 'opening round')
      return must(this.rounds).open(waitsFor === 'closing' ? rangeId : undefined);
    if (snapshot === undefined || snapshot === 'clock round') return undefined;
    return this.#send(must(request), snapshot, closesRange ? rangeId : undefined);
  }

  /** Returns the present, by a clock round: the snapshot of a plan that has no other, or the target of a move. */
  gather(): MaybePromise<Timestamp> {
    const { cancellation, services } = this.#txn;
    return meterRound(cancellation.meter, services.clock.tryGather(), 'gather');
  }

  #send<Reply>(
    request: FirstRequest<Reply>,
    snapshot: 'request' | 'both' | 'clock and request',
    closed: RangeId | undefined,
  ): MaybePromise<Timestamp | undefined> {
    const hasRound = snapshot !== 'request';
    const isEarlyRead = hasRound && request.kind !== 'lock';
    const reading = isEarlyRead ? undefined : this.#txn.services.clock.reading();
    if (reading === undefined && !isEarlyRead) return undefined;
    if (!hasRound)
      return thenMaybe(request.send(reading), (reply) => this.#accept(request, reply, undefined));
    const round =
      snapshot === 'both' ? must(this.rounds).open(closed) : Promise.resolve(this.gather());
    const sent = (async () => request.send(reading))();
    // A lock request must not outlive its call, even if the round fails.
    const both = isEarlyRead ? Promise.all([sent, round]) : allEnded([sent, round]);
    return both.then(([reply, gathered]) => this.#accept(request, reply, gathered));
  }

  #accept<Reply>(
    request: FirstRequest<Reply>,
    reply: Reply,
    gathered: Timestamp | undefined,
  ): Timestamp | undefined {
    const validity = request.validityOf(reply);
    if (validity === 'outdated') return undefined;
    if (validity !== 'unusable') {
      let ts = snapshotFor(validity, gathered);
      if (gathered !== undefined) {
        if (!validity.isGather)
          this.#txn.services.openingRounds.early.note(gathered, ts ?? validity.until);
        const isUnchecked =
          request.kind === 'lock' ? isBroken('TXN-31 first lock') : isBroken('TXN-31');
        if (isUnchecked && gathered > validity.until) ts = gathered;
      }
      if (ts !== undefined) request.accept(reply, ts);
      else request.keepLocks?.(reply);
      if (ts !== undefined || validity.hasWaited) return ts;
    }
    if (gathered !== undefined && request.kind !== 'lock')
      reached('read: an early read had to be repeated');
    return gathered;
  }
}
