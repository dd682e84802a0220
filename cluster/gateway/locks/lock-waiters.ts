/**
 * Tracks this gateway's lock waiters and their blockers. One request to the leader of a range covers all waiters in
 * that range, and only one such request is in flight at a time.
 *
 * That request also finds waits that would never end, because frames can be lost and a row lock wait has no timeout. If
 * the leader does not know a waiter in two consecutive checks, the waiter requests its lock again.
 */
import { must } from '../../../base/assert.ts';
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import type { TxnId, RangeId } from '../../../base/ids.ts';
import type { Clock } from '../../../base/env/env.ts';
import { ADVISORY_LOCKS_SPAN } from '../../../base/kv/keyspace.ts';
import type { LockWaitGroup } from '../../../base/open-transactions.ts';
import type { Key } from '../../../base/span.ts';
import { spanContains } from '../../../base/span.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { BlockersRequest } from '../../protocol/requests.ts';
import type { BlockersReply, LockWaits } from '../../protocol/replies.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import { HARMS } from '../../protocol/reservations.ts';
import type { LockCensus } from './lock-census.ts';
import type { WaitReport } from '../../protocol/bodies/locks.ts';
import type { LockGroup } from '../../../base/lock-group.ts';
import type { SendResult } from '../routing/range-sender.ts';
import type { KvError } from '../../../base/kv/kv-errors.ts';
import { SEAL_WAIT } from '../../protocol/seals.ts';
import type { Remedy } from './wait-graph.ts';

/** The delay before a wait is first checked with the leader. Most waits end sooner, and cause no message. */
const FIRST_CHECK_MS = 100;
const CHECK_AGAIN_MS = 500;
/**
 * How many consecutive checks must fail before the lock request is resent. One proves nothing, because the reply to the
 * request may still be in flight.
 */
const UNKNOWN_MAX = 2;
const OPTIONS = { timeoutMs: 2000 };
const TURN_HARM = HARMS.indexOf('skips its turn');

export interface WaitingTxn {
  readonly txnId: TxnId;
  readonly group: LockGroup | undefined;
}

type Census = Pick<LockCensus, 'groupOf' | 'sealsOf' | 'txnIds'>;

export type WaitEnd = 'deadlock' | 'lost' | KvError;

export interface Waiter {
  readonly txnId: TxnId;
  /** A sequence number that identifies this wait at its gateway. */
  readonly number: number;
  readonly descriptor: RangeDescriptor;
  /** Undefined for a commit, which cannot be interrupted. Only its waits for reservations are reported. */
  readonly end: ((why: WaitEnd) => void) | undefined;
  readonly group: LockGroup | undefined;
  readonly isForTurn: boolean;
  /** The first key of a lock request. */
  readonly key: Key | undefined;
  readonly sinceMs: number;
  /** The time of the next check that the leader knows about this wait. */
  checkAtMs: number;
  /** How many checks in a row have failed. */
  unknown: number;
  /** The last reported holders of the awaited lock. The waiters of one lock share the array. */
  holders: readonly TxnId[] | undefined;
  /** Whether the last reported wait was for a reservation or a turn, so that a cycle through it is no deadlock. */
  isForReservation: boolean;
  /** The last reported harm of ending a wait for a reservation. */
  harm: number | undefined;
  /**
   * The deadline for confirming a cycle in which this waiter is the victim. No other confirmation starts before then.
   */
  confirmingUntilMs: number;
  /** The cycle that was last sent for confirmation, if the waiter was waiting for a reservation then. */
  reservationCycle: readonly TxnId[] | undefined;
  /** How the cycle that was last sent for confirmation ends. */
  remedy: Remedy | undefined;
  /** The last holders that a leader has reported. They stay if the leader no longer knows the request, as after a transfer. */
  lastHolders: readonly TxnId[] | undefined;
  /** The holders at the time when the detector ended the wait to break a cycle. */
  cycleHolders: readonly TxnId[] | undefined;
}

export class LockWaiters {
  readonly #clock: Clock;
  readonly #router: RangeRouter;
  readonly #census: Census;
  /** By number. A transaction can have several waits, because a read that reserves may overlap its other calls. */
  readonly #waiters = new ChurnMap<number, Waiter>();
  /** Indexes of `#waiters`, built on demand because most waits end before any round. */
  #byTxn: ReadonlyMap<TxnId, readonly Waiter[]> | undefined;
  #byGroup: ReadonlyMap<LockGroup | undefined, readonly Waiter[]> | undefined;
  /** The ids of the ranges whose leaders have not yet replied to a request for blockers. */
  readonly #pendingRanges = new Set<RangeId>();
  #lastNumber = 0;

  constructor(clock: Clock, router: RangeRouter, census: Census) {
    this.#clock = clock;
    this.#router = router;
    this.#census = census;
  }

  get count(): number {
    return this.#waiters.size;
  }

  get hasPendingRequests(): boolean {
    return this.#pendingRanges.size > 0;
  }

  add(
    { txnId, group }: WaitingTxn,
    descriptor: RangeDescriptor,
    end: Waiter['end'],
    key?: Key,
  ): Waiter {
    const sinceMs = this.#clock.monotonicMs();
    const waiter: Waiter = {
      txnId,
      number: ++this.#lastNumber,
      descriptor,
      end,
      group,
      isForTurn: group?.isWaitingForTurn === true,
      key,
      sinceMs,
      checkAtMs: sinceMs + FIRST_CHECK_MS,
      unknown: 0,
      holders: undefined,
      isForReservation: false,
      harm: undefined,
      confirmingUntilMs: 0,
      reservationCycle: undefined,
      remedy: undefined,
      lastHolders: undefined,
      cycleHolders: undefined,
    };
    this.#waiters.set(waiter.number, waiter);
    this.#byTxn = this.#byGroup = undefined;
    return waiter;
  }

  remove(waiter: Waiter): void {
    this.#waiters.delete(waiter.number);
    this.#byTxn = this.#byGroup = undefined;
    if (waiter.group?.idleness !== undefined) waiter.group.idleness.blockerMs = 0;
  }

  /** Ends the wait with `deadlock`. */
  interrupt(victim: Waiter): void {
    victim.cycleHolders = victim.holders ?? [];
    this.remove(victim);
    victim.end?.('deadlock');
  }

  /**
   * Returns the waits that keep this id from releasing its locks: its own, or else those of its session. A session has
   * several while it runs transactions in parallel, as in a backfill.
   */
  of(txnId: TxnId): readonly Waiter[] {
    this.#byTxn ??= Map.groupBy(this.#waiters.values(), (waiter) => waiter.txnId);
    const own = this.#byTxn.get(txnId);
    if (own !== undefined) return own;
    const group = this.#census.groupOf(txnId);
    this.#byGroup ??= Map.groupBy(this.#waiters.values(), (waiter) => waiter.group);
    return (group && this.#byGroup.get(group)) ?? [];
  }

  /** Returns the one of those waits that was last seen blocked by `holder`, or else the first. */
  toward(txnId: TxnId, holder: TxnId): Waiter | undefined {
    const waiters = this.of(txnId);
    return waiters.find(({ holders }) => holders?.includes(holder)) ?? waiters[0];
  }

  /** Returns the blocked waiters whose idle times matter, because they have a turn, reservations or seals. */
  withIdleLimits(): Waiter[] {
    const longSinceMs = this.#clock.monotonicMs() - CHECK_AGAIN_MS;
    return [...this.#waiters.values()].filter(
      ({ txnId, holders, group, sinceMs }) =>
        holders !== undefined &&
        ((group?.idleness?.listeners.size ?? 0) > 0 ||
          (sinceMs <= longSinceMs && this.#census.sealsOf(txnId) !== undefined)),
    );
  }

  forSeals(): Waiter[] {
    return [...this.#waiters.values()].filter(({ harm }) => harm === SEAL_WAIT);
  }

  /** Returns whether any waiter is due to be checked with its leader, or has waited for `waitedMs`. */
  hasDue(waitedMs: number): boolean {
    const now = this.#clock.monotonicMs();
    for (const { checkAtMs, sinceMs } of this.#waiters.values()) {
      if (checkAtMs <= now || now - sinceMs >= waitedMs) return true;
    }
    return false;
  }

  /**
   * Asks the leaders for the blockers of all waiters. Calls `onAnswer` once per range, when its request has succeeded
   * or failed.
   */
  refresh(onAnswer: () => void): void {
    const byRange = Map.groupBy(this.#waiters.values(), ({ descriptor }) => descriptor.rangeId);
    for (const rangeId of this.#pendingRanges) byRange.delete(rangeId);
    for (const [rangeId, waiters] of byRange) {
      this.#pendingRanges.add(rangeId);
      void this.#refreshRange(waiters).then(() => {
        this.#pendingRanges.delete(rangeId);
        onAnswer();
      });
    }
  }

  async #refreshRange(waiters: readonly Waiter[]): Promise<void> {
    // The holder may be a commit that cannot finish.
    const exhausted = this.#router.exhaustionOf(must(waiters[0]).descriptor);
    if (exhausted !== undefined)
      for (const waiter of waiters) if (!isForAdvisoryLock(waiter)) waiter.end?.(exhausted);
    const now = this.#clock.monotonicMs();
    const due = waiters.filter(({ checkAtMs }) => checkAtMs <= now);
    for (const waiter of due) waiter.checkAtMs = now + CHECK_AGAIN_MS;
    const all = waiters.map(({ txnId }) => txnId);
    const asked = await this.#requestBlockers(must(waiters[0]), { all });
    if (asked.kind !== 'reply') return;
    const reply = blockersIn(asked);
    const ofLocks = waitsByWaiter(reply?.all?.waits);
    const ofReservations = waitsByWaiter(reply?.all?.reservationWaits);
    for (const waiter of waiters) {
      const ofLock = waiter.end && ofLocks.get(waiter.txnId);
      const wait = ofLock ?? ofReservations.get(waiter.txnId);
      waiter.holders = wait?.holders;
      waiter.lastHolders = wait?.holders ?? waiter.lastHolders;
      waiter.harm = waiter.isForTurn ? TURN_HARM : wait?.harm;
      waiter.isForReservation = waiter.isForTurn || ofLock === undefined;
    }
    const unknown = new Set(reply?.all?.unknown ?? all);
    for (const waiter of due) noteCheck(waiter, !unknown.has(waiter.txnId));
  }

  /** Asks the leader which transactions block the waiter. Returns an empty list if the leader does not answer. */
  async blockersOf(waiter: Waiter, withReservations: boolean): Promise<readonly TxnId[]> {
    const more = withReservations ? { all: [waiter.txnId] } : undefined;
    const reply = blockersIn(await this.#requestBlockers(waiter, more));
    return (
      waitsByWaiter(reply?.all?.reservationWaits).get(waiter.txnId)?.holders ??
      reply?.blockers ??
      []
    );
  }

  /** Ends the waiter's wait for the turn or the reservations that lead into its `reservationCycle`, or its seals. */
  leaveCycle(waiter: Waiter): void {
    const [awaited, next = waiter.txnId] = must(waiter.reservationCycle);
    // The cycle may pass through an advisory lock that the session would keep after an abort.
    const mustWin = awaited !== waiter.txnId && waiter.group?.hasSessionLocks?.() === true;
    if (waiter.remedy === 'unseal') this.#census.sealsOf(must(awaited))?.leaveCycle();
    else if (waiter.isForTurn) this.interrupt(waiter);
    else void this.#requestBlockers(waiter, { inCycleWith: next, mustWin });
    // Another blocker in the queue may lead into the same cycle, which then needs its own confirmation at once.
    waiter.holders = waiter.reservationCycle = undefined;
    waiter.confirmingUntilMs = 0;
  }

  async #requestBlockers(
    { descriptor, txnId }: Waiter,
    more?: Pick<BlockersRequest, 'all' | 'inCycleWith' | 'mustWin'>,
  ): Promise<SendResult> {
    const request = { kind: 'blockers', txnId, ...more } as const;
    const asked = await this.#router.sendOnce(descriptor, request, OPTIONS);
    // The router learns a new leader from its first reply, which a waiting request has not yet had.
    const isHinted = asked.kind === 'reply' && this.#router.noteFailure(descriptor, asked);
    return isHinted ? this.#router.sendOnce(descriptor, request, OPTIONS) : asked;
  }

  /** Implements `KvClient.lockWaits`, from the latest answers of the leaders. */
  blocked(): readonly LockWaitGroup[] {
    const now = this.#clock.monotonicMs();
    const waiters = [...this.#waiters.values()].filter((each) => !isForAdvisoryLock(each));
    return [...Map.groupBy(waiters, (each) => each.holders)].flatMap(([holders, queued]) => {
      if (holders === undefined || holders.length === 0) return [];
      const waits = queued.map(({ txnId, sinceMs }) => ({
        id: txnId,
        waitedMs: Math.round(now - sinceMs),
      }));
      return [{ holders, waiters: waits }];
    });
  }

  /** Builds a report from the latest answers of the leaders. */
  report(): WaitReport {
    const waits: LockWaits[] = [];
    const reservationWaits: LockWaits[] = [];
    for (const [holders, queued] of Map.groupBy(this.#waiters.values(), (each) => each.holders)) {
      if (holders === undefined || holders.length === 0) continue;
      const { isForReservation, harm } = must(queued[0]);
      const waiters = queued.map(({ txnId }) => txnId);
      if (isForReservation) reservationWaits.push({ waiters, holders, harm });
      else waits.push({ waiters, holders });
    }
    const isWaiting = waits.length + reservationWaits.length > 0;
    const aliases: [TxnId, TxnId][] = [];
    for (const id of isWaiting ? this.#census.txnIds() : []) {
      for (const { txnId } of this.of(id)) if (txnId !== id) aliases.push([id, txnId]);
    }
    const committing = [...this.#waiters.values()].flatMap(({ txnId }) =>
      this.#census.sealsOf(txnId)?.isCommitting === true ? txnId : [],
    );
    if (committing.length === 0) return { waits, reservationWaits, aliases };
    return { waits, reservationWaits, aliases, committing };
  }
}

function isForAdvisoryLock({ key }: Waiter): boolean {
  return key !== undefined && spanContains(ADVISORY_LOCKS_SPAN, key);
}

function waitsByWaiter(waits: readonly LockWaits[] = []): Map<TxnId, LockWaits> {
  return new Map(waits.flatMap((wait) => wait.waiters.map((txnId) => [txnId, wait])));
}

function blockersIn(asked: SendResult): BlockersReply | undefined {
  return asked.kind === 'reply' && asked.reply.kind === 'blockers' ? asked.reply : undefined;
}

function noteCheck(waiter: Waiter, isKnown: boolean): void {
  waiter.unknown = isKnown ? 0 : waiter.unknown + 1;
  if (waiter.unknown >= UNKNOWN_MAX) waiter.end?.('lost');
}
