/**
 * The reservations of a range (TXN-22), held in its leader's memory. A reservation makes other transactions wait before
 * they read or write what its holder has read. It only makes validation fail less often, so dropping it is always
 * safe.
 *
 * A claim waits for the conflicting claims that are granted, and for those that arrived earlier. A reader also waits
 * for the holders of row locks on its keys. A writer joins the queue only if it has to wait, and leaves the table once
 * it has its row lock or has proposed its commit.
 *
 * A wait for an ordinary claim ends with a grant, and never with an error:
 * - A holder that is idle for too long loses its reservations.
 * - A cycle of waits, which may include waits for row locks, drops a reservation. The leader sees a cycle within its
 *   range at once. Gateways find the others (deadlock.ts).
 * - A claim that has waited for `waitMaxMs` is granted in spite of its conflicts. For a read, that time starts again
 *   whenever its queue advances.
 *
 * The *firm* claims of a rerun (TXN-43) outlast that time, splits and leadership transfers. In a cycle, their rank decides
 * (claim-ranks.ts).
 */
import { must } from '../../../base/assert.ts';
import type { Cancellation } from '../../../base/cancellation.ts';
import type { TxnId } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { type Key, type Span, intersectSpans } from '../../../base/span.ts';
import type { Env, Timer } from '../../../base/env/env.ts';
import { FILTER_STEPS_MAX } from '../../../base/kv/read-filter.ts';
import type { LockWaits } from '../../protocol/replies.ts';
import {
  type ClaimRank,
  FIRM_IDLE_MS,
  FIRM_SILENCE_MS,
  type HeldClaim,
  WAIT_MAX_MS,
  isCommonKey,
} from '../../protocol/reservations.ts';
import type { LockTable } from '../locks/lock-table.ts';
import type { RankedClaim as Claim } from './claim-ranks.ts';
import { harmOf, rankOfHarm } from './claim-ranks.ts';
import {
  claimsConflict,
  hasKey,
  mayConflict,
  overlapsOthers,
  passesFilter,
} from './reservation-claims.ts';
import { type ClaimMemory, GrantedClaims } from './granted-claims.ts';
import { WaitGraph } from './wait-graph.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The limits on the claims of a range, which bound the work of a request. Firm claims are counted apart. */
const CLAIMS_MAX = threshold('reservation-table.CLAIMS_MAX', 1024, 2);
const FIRM_CLAIMS_MAX = threshold('reservation-table.FIRM_CLAIMS_MAX', 8192, 2);
/**
 * A waiter records only this many of the claims that block it, which bounds the work of a check. It has to outwait
 * those anyway, and then finds the others.
 */
const HOLDERS_MAX = threshold('reservation-table.HOLDERS_MAX', 8, 1);
/** The interval at which waiters check their timeouts. */
const CHECK_MS = 25;
/** A transaction that is idle for this long loses its reservations even if no other one waits for them. */
const ABANDONED_MS = 60_000;
/** A writer moves to the front of the queue after this part of `waitMaxMs`, so that it rarely has to pass a holder. */
const WRITER_PRIORITY_SHARE = 0.25;

interface Waiter {
  readonly claim: Claim;
  readonly sinceMs: number;
  /** The time from which `waitMaxMs` counts. */
  advancedMs: number;
  wake: () => void;
  /** The granted claims that may conflict with the claim. A check deletes those that are gone or unrelated. */
  readonly rivals: Set<Claim>;
  /** The transactions whose granted claims or row locks blocked the claim at the last check. */
  holders: readonly TxnId[];
  /** Whether one of those claims is firm. */
  isBehindFirm: boolean;
  /** The transaction of an earlier waiter that the claim was queued behind at the last check. */
  behind: TxnId | undefined;
  /** The transactions that the claim no longer waits for, because they wait for it. */
  readonly passed: TxnId[];
}

export type ReservationEnv = Pick<Env, 'clock' | 'scheduler' | 'counters'>;

export class ReservationTable {
  readonly #env: ReservationEnv;
  readonly #locks: LockTable;
  readonly #granted: GrantedClaims;
  /** The waiters in the order in which they are served. */
  #queue: Waiter[] = [];
  /** The monotonic time of the last progress of each transaction that has a claim or has blocked one. */
  readonly #activeMs = new Map<TxnId, number>();
  /** The work that is left for filters. It is renewed for each new claim and each check of the queue. */
  readonly #budget = { stepsLeft: FILTER_STEPS_MAX.value };
  #timer: Timer | undefined;

  constructor(env: ReservationEnv, locks: LockTable, memory: ClaimMemory) {
    this.#granted = new GrantedClaims(memory);
    this.#env = env;
    this.#locks = locks;
  }

  get isEmpty(): boolean {
    return this.#granted.size === 0 && this.#queue.length === 0;
  }

  /**
   * Requests a claim. Returns undefined if the caller may proceed at once, and otherwise a promise that resolves when
   * it may. A writer that got a promise must call `remove` later.
   */
  acquire(claim: Claim, cancellation: Cancellation | undefined): Promise<void> | undefined {
    if (!this.#hasRoomFor(claim)) return undefined;
    if (cancellation?.isCancelled === true) return undefined;
    const sinceMs = this.#env.clock.monotonicMs();
    this.noteProgress(claim.txnId);
    const waiter = this.#waiterOf(claim, sinceMs);
    if (claim.waitMaxMs === 0 || !this.#isBlocked(waiter, sinceMs)) {
      if (claim.mode !== 'write' || claim.held !== undefined) this.#grant(claim, sinceMs);
      return undefined;
    }
    reached('reservation: a request waited');
    this.#env.counters.reservationWaits++;
    return new Promise((resolve) => {
      const onCancel = (): void => this.remove(claim);
      waiter.wake = () => {
        cancellation?.offCancel(onCancel);
        resolve();
      };
      cancellation?.onCancel(onCancel);
      this.#queue.push(waiter);
      this.recheck();
    });
  }

  #hasRoomFor({ mode, isFirm, held }: Claim): boolean {
    const { size, firmCount, memory } = this.#granted;
    if (mode !== 'write' && memory.isFull) return false;
    if (isFirm === true) return firmCount < FIRM_CLAIMS_MAX.value;
    // A refused commit that did not wait would be refused again at once.
    return held !== undefined || size - firmCount + this.#queue.length < CLAIMS_MAX.value;
  }

  blockersOf(claim: Claim): readonly TxnId[] {
    const waiter = this.#queue.find((each) => each.claim === claim);
    return waiter === undefined ? [] : blockersOf(waiter);
  }

  wouldWait(claim: Claim): boolean {
    const now = this.#env.clock.monotonicMs();
    return this.#isBlocked(this.#waiterOf(claim, now), now);
  }

  overlaps(scan: Claim): boolean {
    this.#budget.stepsLeft = FILTER_STEPS_MAX.value;
    return overlapsOthers(scan, [...this.#granted], this.#budget);
  }

  get hasFirmClaims(): boolean {
    return this.#granted.firmCount > 0;
  }

  /** Returns a key at which a commit meets a firm claim. That claim covers the key, so the commit can wait there. */
  firmObstacle(claim: Claim): Key | undefined {
    const held = this.#blocking(this.#waiterOf(claim, 0)).find(({ isFirm }) => isFirm);
    if (held === undefined) return undefined;
    if ((held.refused ??= new Set()).size < CLAIMS_MAX.value) held.refused.add(claim.txnId);
    const keys = [...((claim.keys ?? held.keys)?.keys() ?? [])].filter(
      (key) => hasKey(held, key) && hasKey(claim, key),
    );
    const isMet = (key: Key): boolean => passesFilter(held, key, this.#budget, claim.keys);
    return keys.find(isMet) ?? keys[0] ?? must(intersectSpans(claim.span, held.span)).start;
  }

  firmClaims(): HeldClaim[] {
    return [...this.#granted].flatMap(({ isFirm, held }) => (isFirm === true && held) || []);
  }

  /** Gives this rank to all firm claims of a transaction. A rank never falls. */
  raise(txnId: TxnId, rank: ClaimRank): void {
    for (const claim of rank === 'preparing' ? [] : this.#granted) {
      if (claim.txnId !== txnId || claim.held === undefined) continue;
      claim.held = { ...claim.held, rank };
      claim.passedBy = undefined;
    }
  }

  #waiterOf(claim: Claim, sinceMs: number): Waiter {
    this.#budget.stepsLeft = FILTER_STEPS_MAX.value;
    const waiter: Waiter = {
      claim,
      sinceMs,
      advancedMs: sinceMs,
      wake: () => undefined,
      rivals: new Set(),
      holders: [],
      isBehindFirm: false,
      behind: undefined,
      passed: [],
    };
    for (const held of this.#granted) if (mayConflict(claim, held)) waiter.rivals.add(held);
    return waiter;
  }

  /** Returns whether the transaction has waited as a writer, and has not finished that write yet. */
  hasWriteClaim(txnId: TxnId): boolean {
    for (const claim of this.#granted)
      if (claim.mode === 'write' && claim.txnId === txnId) return true;
    return false;
  }

  /** Shrinks a reservation to the part of its span that the scan has reached. */
  narrow(claim: Claim, span: Span): void {
    claim.span = span;
    this.recheck();
  }

  remove(claim: Claim): void {
    this.#removeAll((each) => each === claim);
  }

  /** Removes the transaction's newest firm claim with this span. */
  withdraw(txnId: TxnId, { span: { start, end } }: HeldClaim['wanted']): void {
    const claim = [...this.#granted].findLast(
      ({ held, span }) => held?.txnId === txnId && span.start === start && span.end === end,
    );
    if (claim !== undefined) this.remove(claim);
  }

  /** Removes the claims of a transaction that has ended. Call it after releasing its row locks. */
  release(txnId: TxnId): void {
    if (this.#activeMs.size > 0) this.#activeMs.delete(txnId);
    if (!this.isEmpty) this.#removeAll((claim) => claim.txnId === txnId);
  }

  /** Keeps only the firm claims of the left half. The waiters are woken, and find that the range has split. */
  noteSplit(at: Key): void {
    this.#removeAll(
      (claim) => !this.#granted.has(claim) || claim.isFirm !== true || claim.span.start >= at,
    );
  }

  /** Drops all claims when leadership ends. */
  clear(): void {
    this.#activeMs.clear();
    this.#removeAll(() => true);
  }

  noteIdle(txnId: TxnId, idleMs: number): void {
    if (!this.#activeMs.has(txnId) && this.#locks.heldCount(txnId) === 0) return;
    const sinceMs = this.#env.clock.monotonicMs() - idleMs;
    this.#activeMs.set(txnId, sinceMs);
    for (const claim of this.#granted) if (claim.txnId === txnId) claim.idleSinceMs = sinceMs;
    this.recheck();
  }

  noteProgress(txnId: TxnId): void {
    if (this.#activeMs.has(txnId)) this.#activeMs.set(txnId, this.#env.clock.monotonicMs());
  }

  /**
   * Returns the waits of these transactions, for the search for cycles across ranges. Each lists all transactions that
   * it waits for in this range, also indirectly, because gateways do not report every waiter.
   */
  waitsOf(txnIds: readonly TxnId[]): LockWaits[] {
    if (this.#queue.length === 0) return [];
    const wanted = new Set(txnIds);
    const graph = this.#graph();
    return this.#queue
      .filter(({ claim }) => wanted.has(claim.txnId))
      .map((waiter) => {
        return {
          waiters: [waiter.claim.txnId],
          holders: [...graph.reachedFrom(blockersOf(waiter))],
          harm: this.#harmOf(waiter),
        };
      });
  }

  /** Breaks a cycle across ranges: `txnId` stops waiting for the transactions that lead to `next`. */
  leaveCycle(txnId: TxnId, next: TxnId): void {
    const waiter = this.#queue.find(({ claim }) => claim.txnId === txnId);
    if (waiter === undefined) return;
    const graph = this.#graph();
    for (const blocker of blockersOf(waiter)) {
      if (waiter.claim.refusal === undefined && graph.reachedFrom([blocker]).has(next))
        this.#pass(waiter, blocker);
    }
    this.recheck();
  }

  /** Forgets the transactions that have ended without a release, for example because their gateway has failed. */
  dropAbandoned(): void {
    if (this.#activeMs.size === 0) return;
    const now = this.#env.clock.monotonicMs();
    const holders = new Set(Array.from(this.#granted, (claim) => claim.txnId));
    for (const [txnId, activeMs] of this.#activeMs) {
      if (holders.has(txnId) && now - activeMs > ABANDONED_MS) this.release(txnId);
      else if (!holders.has(txnId) && this.#locks.heldCount(txnId) === 0)
        this.#activeMs.delete(txnId);
    }
  }

  /** Grants the claims that need not wait any longer. Call it when a row lock is released or gets a new waiter. */
  recheck(): void {
    if (this.#queue.length === 0) return;
    const now = this.#env.clock.monotonicMs();
    this.#budget.stepsLeft = FILTER_STEPS_MAX.value;
    const isUrgent = (waiter: Waiter): boolean => isUrgentAt(waiter, now);
    if (this.#queue.some(isUrgent)) {
      this.#queue = [...this.#queue.filter(isUrgent), ...this.#queue.filter((w) => !isUrgent(w))];
    }
    do this.#grantUnblocked(now);
    while (this.#breakCycle());
    if (this.#queue.length === 0) return;
    this.#timer ??= this.#env.scheduler.after(CHECK_MS, () => {
      this.#timer = undefined;
      this.recheck();
    });
  }

  #grantUnblocked(now: number): void {
    for (const waiter of [...this.#queue]) {
      const { claim } = waiter;
      // A transaction that waits here is not idle. Its own wait is bounded.
      this.noteProgress(claim.txnId);
      const before = waiter.holders;
      if (this.#isBlocked(waiter, now)) {
        if (claim.mode !== 'write' && before.some((txnId) => !waiter.holders.includes(txnId))) {
          waiter.advancedMs = now;
        }
        const { firmWaitMaxMs = 0 } = claim;
        if (claim.mode === 'write' && waiter.isBehindFirm) {
          waiter.advancedMs = now;
          if (now - waiter.sinceMs >= firmWaitMaxMs) this.#refuse(waiter, 'timeout');
          continue;
        }
        const isLate = claim.held === undefined && now - waiter.sinceMs >= WAIT_MAX_MS;
        if (!isLate && now - waiter.advancedMs < claim.waitMaxMs) continue;
        this.#env.counters.reservationTimeouts++;
        // The write invalidates what the holders have read, so later writers need not wait for them.
        for (const held of claim.mode === 'write' ? this.#blocking(waiter) : [])
          if (held.isFirm !== true) this.#granted.delete(held);
      }
      this.#queue.splice(this.#queue.indexOf(waiter), 1);
      this.#grant(claim, now);
      waiter.wake();
    }
  }

  #refuse(waiter: Waiter, why: NonNullable<Claim['refusal']>): void {
    waiter.claim.refusal = why;
    this.#queue.splice(this.#queue.indexOf(waiter), 1);
    waiter.wake();
  }

  /** Returns the granted claims that the waiter must not pass. */
  #blocking(waiter: Waiter): Claim[] {
    return [...waiter.rivals].filter(
      (held) => this.#granted.has(held) && this.#blocks(held, waiter),
    );
  }

  #blocks(held: Claim, { claim, passed }: Waiter): boolean {
    if (passed.includes(held.txnId) || held.passedBy?.includes(claim.txnId) === true) return false;
    if (
      held.mode === 'shared' &&
      held.isFirm !== true &&
      this.#queuesBehind(held.txnId, claim.txnId)
    )
      return false;
    if (claim.mode !== 'write' || claim.held === undefined)
      return claimsConflict(claim, held, this.#budget);
    if (held.isFirm !== true) return false;
    // A refused commit has passed the filter with values that its request does not repeat.
    const isMet =
      held.refused?.has(claim.txnId) === true || held.refused?.size === CLAIMS_MAX.value;
    return claimsConflict(claim, isMet ? { ...held, filter: undefined } : held, this.#budget);
  }

  /** Letting such a waiter pass the holder of the common key would abort more transactions than invalidating its read. */
  #queuesBehind(txnId: TxnId, holder: TxnId): boolean {
    return this.#queue.some(
      ({ claim, holders }) =>
        claim.txnId === txnId && holders.includes(holder) && isCommonKey(claim.span.start),
    );
  }

  #drop(isDropped: (held: Claim) => boolean): void {
    for (const held of this.#granted) if (isDropped(held)) this.#granted.delete(held);
  }

  #grant(claim: Claim, now: number): void {
    this.#granted.add(claim);
    for (const waiter of this.#queue)
      if (mayConflict(waiter.claim, claim)) waiter.rivals.add(claim);
    this.#activeMs.set(claim.txnId, now);
  }

  #removeAll(isRemoved: (claim: Claim) => boolean): void {
    this.#drop(isRemoved);
    if (this.#queue.length === 0) return;
    for (const waiter of this.#queue) if (isRemoved(waiter.claim)) waiter.wake();
    this.#queue = this.#queue.filter(({ claim }) => !isRemoved(claim));
    this.recheck();
  }

  /** Updates what the waiter waits for, and returns whether there is anything. */
  #isBlocked(waiter: Waiter, now: number): boolean {
    waiter.holders = this.#claimHolders(waiter, now);
    if (waiter.holders.length === 0) waiter.holders = this.#lockHolders(waiter, now);
    waiter.behind = waiter.holders.length === 0 ? this.#earlierWaiter(waiter) : undefined;
    return waiter.holders.length > 0 || waiter.behind !== undefined;
  }

  /** Returns the transactions with conflicting granted claims. Those that have been idle for too long lose them. */
  #claimHolders(waiter: Waiter, now: number): TxnId[] {
    const { claim, rivals } = waiter;
    waiter.isBehindFirm = false;
    const holders: TxnId[] = [];
    for (const held of rivals) {
      if (holders.length === HOLDERS_MAX.value) break;
      if (!this.#granted.has(held)) {
        rivals.delete(held);
        continue;
      }
      if (!this.#blocks(held, waiter)) {
        // A waiting scan would otherwise test the rows of all other readers again whenever one of them ends.
        if (claim.mode !== 'write' && held.isFirm !== true && this.#budget.stepsLeft > 0)
          rivals.delete(held);
        continue;
      }
      const activeMs = this.#activeMs.get(held.txnId) ?? now;
      const mayBeStalled = (each: Claim): boolean =>
        each.isFirm === true && each.idleSinceMs !== activeMs && now - activeMs < FIRM_SILENCE_MS;
      const allowedMs = Math.max(claim.idleMaxMs, held.isFirm === true ? FIRM_IDLE_MS : 0);
      if (now - activeMs < Math.min(allowedMs, held.idleMaxMs) || mayBeStalled(held)) {
        holders.push(held.txnId);
        waiter.isBehindFirm ||= held.isFirm === true;
      } else {
        reached('reservation: an idle holder lost it');
        this.#env.counters.reservationTimeouts++;
        this.#drop((each) => each.txnId === held.txnId && !mayBeStalled(each));
      }
    }
    return holders;
  }

  /** Returns the transactions that have locked a reader's rows in order to write them, except for idle ones. */
  #lockHolders({ claim, passed }: Waiter, now: number): TxnId[] {
    if (claim.mode === 'write' || claim.mode === 'trial') return [];
    const writers = this.#locks.writersOf(
      claim.keys?.keys(),
      (key) => hasKey(claim, key) && passesFilter(claim, key, this.#budget),
    );
    return writers.filter((txnId) => {
      if (txnId === claim.txnId || passed.includes(txnId)) return false;
      const activeMs = this.#activeMs.get(txnId) ?? now;
      this.#activeMs.set(txnId, activeMs);
      return now - activeMs < claim.idleMaxMs;
    });
  }

  /** A transaction that others are waiting for does not queue behind any waiter. */
  #earlierWaiter(waiter: Waiter): TxnId | undefined {
    const { claim, passed } = waiter;
    for (const earlier of this.#queue) {
      if (earlier === waiter) break;
      if (
        !claimsConflict(claim, earlier.claim, this.#budget) ||
        passed.includes(earlier.claim.txnId)
      )
        continue;
      const isAwaited =
        this.#activeMs.has(claim.txnId) &&
        this.#queue.some(({ holders }) => holders.includes(claim.txnId));
      return isAwaited ? undefined : earlier.claim.txnId;
    }
    return undefined;
  }

  /** Breaks one cycle of waits where that does the least harm, and returns whether there was one. */
  #breakCycle(): boolean {
    const holding = this.#queue.filter(({ claim: { txnId } }) => {
      return this.#activeMs.has(txnId) || this.#locks.heldCount(txnId) > 0;
    });
    if (holding.length === 0) return false;
    const graph = this.#graph();
    const edges = holding.flatMap((waiter) => {
      const next = graph.blockerInCycle(waiter.claim.txnId, blockersOf(waiter));
      return next === undefined ? [] : { waiter, next, harm: this.#harmOf(waiter, next) };
    });
    const [least] = edges.sort((a, b) => a.harm - b.harm);
    if (least !== undefined) this.#pass(least.waiter, least.next);
    return least !== undefined;
  }

  /** Ranks the harm if the waiter passes this holder, or all of them. */
  #harmOf(waiter: Waiter, holder?: TxnId): number {
    if (waiter.behind !== undefined) return rankOfHarm('overtakes');
    const { claim } = waiter;
    const blocking = waiter.isBehindFirm ? this.#blocking(waiter) : [];
    const isThird =
      blocking.length > 0 &&
      [claim, ...this.#granted].some(
        ({ txnId, held }) => txnId === claim.txnId && held?.rank === 'third',
      );
    return rankOfHarm(
      harmOf(
        claim,
        blocking.filter(({ txnId }) => txnId === (holder ?? txnId)),
        isThird,
      ),
    );
  }

  #graph(): WaitGraph {
    const waiters = new Map(this.#queue.map((waiter) => [waiter.claim.txnId, waiter]));
    return new WaitGraph((txnId) => {
      const waiter = waiters.get(txnId);
      return waiter === undefined ? this.#locks.blockersOf(txnId) : blockersOf(waiter);
    });
  }

  /** Ends the waiter's wait for a transaction, which loses its conflicting claims unless they are firm. */
  #pass(waiter: Waiter, txnId: TxnId): void {
    const { claim } = waiter;
    if (this.#harmOf(waiter, txnId) === rankOfHarm('aborts')) {
      this.#refuse(waiter, 'cycle');
      return;
    }
    const blocking = this.#blocking(waiter).filter((held) => held.txnId === txnId);
    waiter.passed.push(txnId);
    if (waiter.behind === txnId) return;
    reached('reservation: a cycle dropped it');
    this.#env.counters.reservationCycles++;
    for (const each of blocking) {
      // The rest of the queue for hot rows must still wait for the holder.
      if (each.isFirm !== true && isCommonKey(each.span.start)) continue;
      if (each.isFirm === true && each.held?.rank === 'preparing')
        (each.passedBy ??= []).push(claim.txnId);
      else if (each.isFirm !== true || claim.mode === 'write') this.#granted.delete(each);
    }
  }
}

function blockersOf({ holders, behind }: Waiter): readonly TxnId[] {
  return behind === undefined ? holders : [behind];
}

function isUrgentAt({ claim, sinceMs }: Waiter, now: number): boolean {
  return claim.mode === 'write' && now - sinceMs >= claim.waitMaxMs * WRITER_PRIORITY_SHARE;
}
