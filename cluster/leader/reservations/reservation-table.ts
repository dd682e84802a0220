/**
 * The reservations of a range (TXN-22), held in its leader's memory. A reservation makes other transactions wait before
 * they read or write what its holder has read. It only makes validation fail less often, so dropping it is always
 * safe.
 *
 * A claim waits for the conflicting claims that are granted, and for those that arrived earlier. A reader also waits
 * for the holders of row locks and sealed writes on its keys. A writer joins the queue only if it has to wait, and
 * leaves the table once it has its row lock or its seal, or has proposed its commit.
 *
 * A wait ends when the holders end, or else in one of these ways:
 * - A holder that is idle for too long loses its reservations.
 * - In a cycle of waits, which may include waits for row locks, cycle-rule.ts chooses the wait that ends. The leader sees
 *   a cycle within its range at once. Gateways find the others (deadlock.ts).
 * - The claim has waited for `waitMaxMs`.
 *
 * Reservations outlast splits and leadership transfers.
 */
import { must } from '../../../base/assert.ts';
import type { Cancellation } from '../../../base/cancellation.ts';
import type { TxnId } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { type Key, intersectSpans, coveringSpan } from '../../../base/span.ts';
import type { Env, Timer } from '../../../base/env/env.ts';
import { FILTER_STEPS_MAX } from '../../../base/kv/read-filter.ts';
import type { LockWaits } from '../../protocol/replies.ts';
import { type HeldClaim, IDLE_MIN_MS, SILENCE_MS, isTurnKey } from '../../protocol/reservations.ts';
import type { LockTable } from '../locks/lock-table.ts';
import { type Harm, harmOf, rankOfHarm } from './cycle-rule.ts';
import type { Claim } from './reservation-claims.ts';
import {
  claimsConflict,
  hasIntentIn,
  hasKey,
  mayConflict,
  passesFilter,
} from './reservation-claims.ts';
import { type ClaimMemory, GrantedClaims, isGranted } from './granted-claims.ts';
import { WaitGraph } from './wait-graph.ts';
import { appended } from '../../../base/short-list.ts';
import type { Write } from '../../protocol/requests.ts';
import { firstWriteFrom } from '../commit/pending-writes.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { SealTable } from '../seals/seal-table.ts';

/** The limit on the granted claims of a range, which bounds the work of a request. */
const CLAIMS_MAX = threshold('reservation-table.CLAIMS_MAX', 8192, 2);
/**
 * A waiter records only this many of the claims that block it, which bounds the work of a check. It has to outwait
 * those anyway, and then finds the others.
 */
const HOLDERS_MAX = threshold('reservation-table.HOLDERS_MAX', 8, 1);
/** The interval at which waiters check their timeouts. */
const CHECK_MS = 25;
/** A transaction that is idle for this long loses its reservations even if no other one waits for them. */
const ABANDONED_MS = 60_000;

const NOBODY: readonly TxnId[] = [];

interface Waiter {
  readonly claim: Claim;
  readonly sinceMs: number;
  wake: () => void;
  /** The granted claims that may conflict with the claim. A check deletes those that are gone or unrelated. */
  rivals: Claim[];
  /** The transactions whose granted claims or row locks blocked the claim at the last check. */
  holders: readonly TxnId[];
  /** The transaction of an earlier waiter that the claim was queued behind at the last check. */
  behind: TxnId | undefined;
  /** The transactions that the claim no longer waits for, because they wait for it. */
  readonly passed: TxnId[];
}

export type ReservationEnv = Pick<Env, 'clock' | 'scheduler' | 'counters'>;

export class ReservationTable {
  readonly #env: ReservationEnv;
  readonly #locks: LockTable;
  readonly #seals: Pick<SealTable, 'holders'> | undefined;
  readonly #granted: GrantedClaims;
  /** The waiters in the order in which they are served. */
  #queue: Waiter[] = [];
  /** The monotonic time of the last progress of each transaction that has a claim or has blocked one. */
  readonly #activeMs = new Map<TxnId, number>();
  /** The work that is left for filters. It is renewed for each new claim and each check of the queue. */
  readonly #budget = { stepsLeft: FILTER_STEPS_MAX.value };
  #timer: Timer | undefined;

  constructor(
    env: ReservationEnv,
    locks: LockTable,
    memory: ClaimMemory,
    seals?: Pick<SealTable, 'holders'>,
  ) {
    this.#seals = seals;
    this.#granted = new GrantedClaims(memory);
    this.#env = env;
    this.#locks = locks;
  }

  get isEmpty(): boolean {
    return this.#granted.list.length === 0 && this.#queue.length === 0;
  }

  /**
   * Requests a claim. Returns undefined if the caller may proceed at once, and otherwise a promise that resolves when
   * it may. A writer that got a promise must call `remove` later.
   */
  acquire(claim: Claim, cancellation: Cancellation | undefined): Promise<void> | undefined {
    const { list, memory } = this.#granted;
    // A refused commit that did not wait would be refused again at once.
    if (claim.mode !== 'write' && (memory.isFull || list.length >= CLAIMS_MAX.value))
      return undefined;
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
    return this.#enqueue(waiter, cancellation);
  }

  #enqueue(waiter: Waiter, cancellation: Cancellation | undefined): Promise<void> {
    return new Promise((resolve) => {
      const onCancel = (): void => this.remove(waiter.claim);
      waiter.wake = () => {
        cancellation?.offCancel(onCancel);
        resolve();
      };
      cancellation?.onCancel(onCancel);
      this.#queue.push(waiter);
      this.recheck();
    });
  }

  blockersOf(claim: Claim): readonly TxnId[] {
    const waiter = this.#queue.find((each) => each.claim === claim);
    return waiter === undefined ? [] : blockersOf(waiter);
  }

  /** Returns false if no other transaction has reserved one of the keys or waits for it, so that a write needs no claim. */
  mayBlockWrite(txnId: TxnId, keys: readonly Key[]): boolean {
    const only = keys.length === 1 ? keys[0] : undefined;
    const { start, end } = coveringSpan(keys);
    const { list } = this.#granted;
    for (let i = 0; i < list.length + this.#queue.length; i++) {
      const claim = list[i] ?? (this.#queue[i - list.length] as Waiter).claim;
      if (claim.txnId === txnId || claim.mode === 'write') continue;
      if (claim.span.start >= end || claim.span.end <= start) continue;
      if (only === undefined || hasKey(claim, only)) return true;
    }
    return false;
  }

  /** Returns false if no other transaction has reserved a key of the writes, which must be in key order. */
  mayBlockCommit(txnId: TxnId, writes: readonly Write[]): boolean {
    const { list } = this.#granted;
    for (let j = 0; j < list.length; j++) {
      const held = list[j] as Claim;
      if (held.txnId === txnId || held.mode === 'write') continue;
      for (let i = firstWriteFrom(writes, held.span.start); i < writes.length; i++) {
        const { key } = writes[i] as Write;
        if (key >= held.span.end) break;
        if (hasKey(held, key)) return true;
      }
    }
    return false;
  }

  wouldWait(claim: Claim): boolean {
    const now = this.#env.clock.monotonicMs();
    return this.#isBlocked(this.#waiterOf(claim, now), now);
  }

  /** Returns a key at which a commit meets a reservation. That covers the key, so the commit can wait there. */
  obstacleTo(claim: Claim): Key | undefined {
    const [held] = this.#blocking(this.#waiterOf(claim, 0));
    if (held === undefined) return undefined;
    if ((held.refused ??= new Set()).size < CLAIMS_MAX.value) held.refused.add(claim.txnId);
    const keys = (claim.keys ? claim : held).list.filter(
      (key) => hasKey(held, key) && hasKey(claim, key),
    );
    const isMet = (key: Key): boolean => passesFilter(held, key, this.#budget, claim.keys);
    return keys.find(isMet) ?? keys[0] ?? must(intersectSpans(claim.span, held.span)).start;
  }

  heldClaims(): HeldClaim[] {
    return this.#granted.list.flatMap(({ mode, held }) => (mode !== 'write' && held) || []);
  }

  #waiterOf(claim: Claim, sinceMs: number): Waiter {
    this.#budget.stepsLeft = FILTER_STEPS_MAX.value;
    const { list } = this.#granted;
    let rivals: Claim[] = [];
    for (let i = 0; i < list.length; i++) {
      const held = list[i] as Claim;
      if (mayConflict(claim, held)) rivals = appended(rivals, held);
    }
    return {
      claim,
      sinceMs,
      wake: doNothing,
      rivals,
      holders: NOBODY,
      behind: undefined,
      passed: [],
    };
  }

  /** Returns whether the transaction has waited as a writer, and has not finished that write yet. */
  hasWriteClaim(txnId: TxnId): boolean {
    const { list } = this.#granted;
    for (let i = 0; i < list.length; i++) {
      const claim = list[i] as Claim;
      if (claim.mode === 'write' && claim.txnId === txnId) return true;
    }
    return false;
  }

  remove(claim: Claim): void {
    this.#removeAll((each) => each === claim);
  }

  withdraw(txnId: TxnId): void {
    this.#removeAll((claim) => claim.txnId === txnId && claim.mode !== 'write');
  }

  /** Releases the turns of a transaction whose commit is proposed, so that the next block starts during its replication. */
  releaseTurns(txnId: TxnId): void {
    if (this.#queue.length > 0) this.#removeTurnsOf(txnId);
  }

  #removeTurnsOf(txnId: TxnId): void {
    this.#removeAll((claim) => claim.txnId === txnId && isTurnKey(claim.span.start));
  }

  /** Removes the claims of a transaction that has ended. Call it after releasing its row locks. */
  release(txnId: TxnId): void {
    if (this.#activeMs.size > 0) this.#activeMs.delete(txnId);
    if (!this.isEmpty) this.#removeAllOf(txnId);
  }

  #removeAllOf(txnId: TxnId): void {
    this.#removeAll((claim) => claim.txnId === txnId);
  }

  /** Keeps only the reservations of the left half. The waiters are woken, and find that the range has split. */
  noteSplit(at: Key): void {
    this.#removeAll(
      (claim) => !isGranted(claim) || claim.mode === 'write' || claim.span.start >= at,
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
    for (const claim of this.#granted.list) if (claim.txnId === txnId) claim.idleSinceMs = sinceMs;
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
          harm: rankOfHarm(harmOfWait(waiter, waiter.holders)),
        };
      });
  }

  /** Breaks a cycle across ranges: `txnId` stops waiting for the transactions that lead to `next`. */
  leaveCycle(txnId: TxnId, next: TxnId, mustWin: boolean): void {
    const waiter = this.#queue.find(({ claim }) => claim.txnId === txnId);
    if (waiter === undefined) return;
    const graph = this.#graph();
    for (const blocker of blockersOf(waiter)) {
      if (waiter.claim.refusal === undefined && graph.reachedFrom([blocker]).has(next))
        this.#pass(waiter, blocker, mustWin);
    }
    this.recheck();
  }

  /** Forgets the transactions that have ended without a release, for example because their gateway has failed. */
  dropAbandoned(): void {
    if (this.#activeMs.size === 0) return;
    const now = this.#env.clock.monotonicMs();
    const holders = new Set(this.#granted.list.map((claim) => claim.txnId));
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
    do this.#grantUnblocked(now);
    while (this.#breakCycle());
    if (this.#queue.length === 0) return;
    this.#timer ??= this.#env.scheduler.after(CHECK_MS, () => {
      this.#timer = undefined;
      this.recheck();
    });
  }

  #grantUnblocked(now: number): void {
    const queue = this.#queue.slice();
    for (let i = 0; i < queue.length; i++) {
      const waiter = queue[i] as Waiter;
      const { claim } = waiter;
      // A transaction that waits here is not idle.
      this.noteProgress(claim.txnId);
      if (this.#isBlocked(waiter, now)) {
        if (now - waiter.sinceMs < claim.waitMaxMs) continue;
        if (claim.mode === 'write') {
          this.#refuse(waiter, 'timeout');
          continue;
        }
        this.#env.counters.reservationTimeouts++;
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
    return waiter.rivals.filter((held) => isGranted(held) && this.#blocks(held, waiter));
  }

  #blocks(held: Claim, { claim, passed }: Waiter): boolean {
    if (passed.includes(held.txnId)) return false;
    if (claim.mode !== 'write' || claim.held === undefined)
      return claimsConflict(claim, held, this.#budget);
    // A refused commit has passed the filter with values that its request does not repeat.
    const isMet =
      held.refused?.has(claim.txnId) === true || held.refused?.size === CLAIMS_MAX.value;
    return claimsConflict(claim, isMet ? { ...held, filter: undefined } : held, this.#budget);
  }

  #grant(claim: Claim, now: number): void {
    this.#granted.add(claim);
    for (let i = 0; i < this.#queue.length; i++) {
      const waiter = this.#queue[i] as Waiter;
      if (mayConflict(waiter.claim, claim)) waiter.rivals = appended(waiter.rivals, claim);
    }
    this.#activeMs.set(claim.txnId, now);
  }

  #removeAll(isRemoved: (claim: Claim) => boolean): void {
    this.#granted.deleteIf(isRemoved);
    if (this.#queue.length === 0) return;
    for (let i = 0; i < this.#queue.length; i++) {
      const waiter = this.#queue[i] as Waiter;
      if (isRemoved(waiter.claim)) waiter.wake();
    }
    this.#queue = this.#queue.filter(({ claim }) => !isRemoved(claim));
    this.recheck();
  }

  /** Updates what the waiter waits for, and returns whether there is anything. */
  #isBlocked(waiter: Waiter, now: number): boolean {
    waiter.holders = this.#claimHolders(waiter, now);
    if (waiter.holders.length === 0 && waiter.claim.mode !== 'write')
      waiter.holders = this.#lockHolders(waiter, now);
    waiter.behind = waiter.holders.length === 0 ? this.#earlierWaiter(waiter) : undefined;
    return waiter.holders.length > 0 || waiter.behind !== undefined;
  }

  /** Returns the transactions with conflicting granted claims. Those that have been idle for too long lose them. */
  #claimHolders(waiter: Waiter, now: number): TxnId[] {
    const { claim, rivals } = waiter;
    let holders: TxnId[] = [];
    let kept = 0;
    let next = 0;
    while (next < rivals.length && holders.length < HOLDERS_MAX.value) {
      const held = rivals[next++] as Claim;
      if (!isGranted(held)) continue;
      const isBlocking = this.#blocks(held, waiter);
      // A waiting scan would otherwise test the rows of all other readers again whenever one of them ends.
      if (isBlocking || claim.mode === 'write' || this.#budget.stepsLeft <= 0)
        rivals[kept++] = held;
      if (!isBlocking) continue;
      const activeMs = this.#activeMs.get(held.txnId) ?? now;
      const allowedMs = Math.max(claim.idleMaxMs, IDLE_MIN_MS);
      if (now - activeMs < Math.min(allowedMs, held.idleMaxMs) || mayBeStalled(held, activeMs, now))
        holders = appended(holders, held.txnId);
      else this.#dropIdle(held.txnId, activeMs, now);
    }
    if (kept < next) rivals.splice(kept, next - kept);
    return holders;
  }

  #dropIdle(txnId: TxnId, activeMs: number, now: number): void {
    reached('reservation: an idle holder lost it');
    this.#env.counters.reservationTimeouts++;
    this.#granted.deleteIf((each) => each.txnId === txnId && !mayBeStalled(each, activeMs, now));
  }

  /** Returns the transactions that have locked a reader's rows or sealed writes to them, except for idle ones. */
  #lockHolders({ claim, passed }: Waiter, now: number): TxnId[] {
    const writers = this.#locks.writersOf(
      claim.keys && claim.list,
      (key) => hasKey(claim, key) && passesFilter(claim, key, this.#budget),
    );
    for (const { txnId, set } of this.#seals?.holders() ?? [])
      if (
        txnId !== claim.txnId &&
        !writers.includes(txnId) &&
        hasIntentIn(claim, set, this.#budget)
      )
        writers.push(txnId);
    if (writers.length === 0) return writers;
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
    for (let i = 0; i < this.#queue.length; i++) {
      const earlier = this.#queue[i] as Waiter;
      if (earlier === waiter) break;
      if (
        !claimsConflict(claim, earlier.claim, this.#budget) ||
        passed.includes(earlier.claim.txnId)
      )
        continue;
      return this.#isAwaited(claim.txnId) ? undefined : earlier.claim.txnId;
    }
    return undefined;
  }

  #isAwaited(txnId: TxnId): boolean {
    return this.#activeMs.has(txnId) && this.#queue.some(({ holders }) => holders.includes(txnId));
  }

  /** Breaks one cycle of waits where that does the least harm, at the youngest such waiter, and returns whether there was one. */
  #breakCycle(): boolean {
    let graph: WaitGraph | undefined;
    let least: { waiter: Waiter; next: TxnId; harm: number } | undefined;
    for (let i = 0; i < this.#queue.length; i++) {
      const waiter = this.#queue[i] as Waiter;
      const { txnId } = waiter.claim;
      if (!this.#activeMs.has(txnId) && this.#locks.heldCount(txnId) === 0) continue;
      const next = (graph ??= this.#graph()).blockerInCycle(txnId, blockersOf(waiter));
      if (next === undefined) continue;
      const harm = rankOfHarm(harmOfWait(waiter, [next]));
      const isYounger = harm === least?.harm && txnId > least.waiter.claim.txnId;
      if (harm < (least?.harm ?? Infinity) || isYounger) least = { waiter, next, harm };
    }
    if (least !== undefined) this.#pass(least.waiter, least.next);
    return least !== undefined;
  }

  #graph(): WaitGraph {
    const waiters = new Map<TxnId, Waiter>();
    this.#queue.forEach((waiter) => waiters.set(waiter.claim.txnId, waiter));
    return new WaitGraph((txnId) => {
      const waiter = waiters.get(txnId);
      return waiter === undefined ? this.#locks.blockersOf(txnId) : blockersOf(waiter);
    });
  }

  /** Ends the waiter's wait for a transaction. */
  #pass(waiter: Waiter, txnId: TxnId, mustWin = false): void {
    const harm = harmOfWait(waiter, mustWin ? [] : [txnId]);
    if (harm !== 'overtakes') this.#env.counters.reservationCycles++;
    if (harm === 'younger commits') {
      this.#refuse(waiter, 'cycle');
      return;
    }
    for (const held of harm === 'older writes' ? this.#blocking(waiter) : []) {
      if (held.txnId !== txnId) continue;
      reached('reservation: a cycle dropped it');
      this.#granted.deleteIf((each) => each === held);
    }
    waiter.passed.push(txnId);
  }
}

/** Whether the holder may be silent because its gateway is stalled. */
function mayBeStalled(held: Claim, activeMs: number, now: number): boolean {
  return held.mode !== 'write' && held.idleSinceMs !== activeMs && now - activeMs < SILENCE_MS;
}

function doNothing(): void {}

function blockersOf({ holders, behind }: Waiter): readonly TxnId[] {
  return behind === undefined ? holders : [behind];
}

function harmOfWait({ claim, behind }: Waiter, holders: readonly TxnId[]): Harm {
  return behind === undefined ? harmOf(claim, holders) : 'overtakes';
}
