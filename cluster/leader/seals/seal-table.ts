/**
 * The seals of a range (TXN-63), held in its leader's memory. A seal has *claims* on what its transaction has read, and
 * *intents* for what it is going to write. No commit may invalidate a claim, so the holder's own commit will be valid.
 *
 * - An intent waits for the claims that it would invalidate.
 * - A claim waits for such intents of younger transactions, and of those that are committing. It *passes* the others,
 *   whose commits then wait for it. So a sealed commit waits only for younger blocks, and commits alone form no cycle.
 * - A request for a row lock waits for the increments of that row, which must not fail at their commits.
 * - A seal queues behind the earlier requests with which it conflicts, unless its transaction is awaited here.
 *
 * Gateways find the cycles of these waits, and their idle holders. Seals outlast splits and leadership transfers.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { Env } from '../../../base/env/env.ts';
import { type NodeId, type TxnId, txnNode } from '../../../base/ids.ts';
import { appended } from '../../../base/short-list.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { LockWaits } from '../../protocol/replies.ts';
import type { UnsealRequest } from '../../protocol/requests.ts';
import { type HeldSeal, SEAL_WAIT } from '../../protocol/seals.ts';
import type { LockTable } from '../locks/lock-table.ts';
import type { ClaimMemory } from '../reservations/granted-claims.ts';
import type { ClaimRow, ConflictSearch } from './seal-conflicts.ts';
import { SealHolder } from './seal-holder.ts';
import type { SealSet } from './seal-set.ts';
import { ChurnMap } from '../../../base/collections/churn-map.ts';

const NOBODY: readonly TxnId[] = [];
const NO_KEYS: readonly Key[] = [];
const CLAIMS_NOTHING: ClaimRow = () => true;

/** A request that may have to wait. It keeps its place in the queue until `SealTable.leave`. */
export class SealWaiter {
  readonly txnId: TxnId;
  /** Undefined for a lock request, which has `lockKeys` instead. */
  readonly set: SealSet | undefined;
  readonly lockKeys: readonly Key[];
  /** The transactions whose seals blocked it at the last check, and have not ended. */
  holders = NOBODY;
  /** The transaction of the earlier request behind which it is queued. */
  behind: TxnId | undefined;
  /** True once it has left its place to break a cycle. */
  hasOvertaken = false;
  wake: (() => void) | undefined;

  constructor(txnId: TxnId, set: SealSet | undefined, lockKeys = NO_KEYS) {
    this.txnId = txnId;
    this.set = set;
    this.lockKeys = lockKeys;
  }

  readonly blockers = (): readonly TxnId[] =>
    this.behind === undefined ? this.holders : [this.behind];
}

export class SealTable {
  readonly memory: ClaimMemory;
  readonly #env: Pick<Env, 'clock' | 'scheduler' | 'counters'>;
  readonly #locks: LockTable;
  readonly #holders = new ChurnMap<TxnId, SealHolder>();
  #queue: SealWaiter[] = [];
  /** False if no holder has an increment. */
  #mayHaveIncrements = false;

  constructor(
    env: Pick<Env, 'clock' | 'scheduler' | 'counters'>,
    locks: LockTable,
    memory: ClaimMemory,
  ) {
    this.#env = env;
    this.#locks = locks;
    this.memory = memory;
  }

  get isEmpty(): boolean {
    return this.#holders.size === 0;
  }

  holderOf(txnId: TxnId): SealHolder | undefined {
    return this.#holders.size === 0 ? undefined : this.#holders.get(txnId);
  }

  holders(): Iterable<SealHolder> {
    return this.#holders.values();
  }

  hasHolderBeside(txnId: TxnId): boolean {
    const { size } = this.#holders;
    return size > 1 || (size === 1 && !this.#holders.has(txnId));
  }

  grant(seal: HeldSeal): SealHolder {
    const holder = this.#holders.get(seal.txnId) ?? new SealHolder(seal.txnId, this.memory);
    this.#holders.set(seal.txnId, holder);
    holder.add(seal);
    for (const { key } of seal.work.increments) holder.upgrading?.delete(key);
    this.#mayHaveIncrements ||= seal.work.increments.length > 0;
    return holder;
  }

  /* ---------- conflicts ---------- */

  /**
   * Updates what a seal waits for, and returns whether there is anything. `claimRow` gets the rows that its own claims
   * come to depend on.
   */
  blocksSeal(
    waiter: SealWaiter,
    set: SealSet,
    search: ConflictSearch,
    claimRow: ClaimRow,
  ): boolean {
    const { txnId } = waiter;
    let holders: TxnId[] = [];
    for (const other of this.#holders.values()) {
      if (other.txnId === txnId) continue;
      const commutes = this.#commutes(txnId, set, other.set);
      const mayPass = txnId > other.txnId && !other.isCommitting;
      if (
        search.invalidates(set, other.set, commutes, other.claimRow) ||
        (!mayPass && search.invalidates(other.set, set, commutes, claimRow))
      )
        holders = appended(holders, other.txnId);
    }
    waiter.holders = holders;
    waiter.behind = holders.length > 0 ? undefined : this.#earlierWaiter(waiter, set, search);
    return holders.length > 0 || waiter.behind !== undefined;
  }

  /** Returns whether these writes would invalidate a claim of another transaction. */
  blocksCommit(txnId: TxnId, set: SealSet, search: ConflictSearch): boolean {
    for (const other of this.#holders.values()) {
      if (other.txnId === txnId) continue;
      const commutes = this.#commutes(txnId, set, other.set);
      if (search.invalidates(set, other.set, commutes, other.claimRow)) return true;
    }
    return false;
  }

  /**
   * Returns the transactions whose increments keep this one from locking the rows. One that increments a row itself
   * does not wait for those that want its lock too. The lock's queue orders them.
   */
  incrementersOf(keys: readonly Key[], txnId: TxnId): readonly TxnId[] {
    if (!this.#mayHaveIncrements) return NOBODY;
    const own = this.#holders.get(txnId)?.set.increments;
    const found: TxnId[] = [];
    this.#mayHaveIncrements = own !== undefined;
    for (const { txnId: other, set, upgrading } of this.#holders.values()) {
      const { increments } = set;
      if (increments === undefined || other === txnId) continue;
      this.#mayHaveIncrements = true;
      const isBlocked = (key: Key): boolean =>
        increments.has(key) && !(own?.has(key) === true && upgrading?.has(key) === true);
      if (keys.some(isBlocked)) found.push(other);
    }
    return found;
  }

  /** Records that the transaction wants the locks of these rows, which it may have incremented. */
  noteUpgrade(keys: readonly Key[], txnId: TxnId): void {
    const holder = this.#mayHaveIncrements ? this.#holders.get(txnId) : undefined;
    const increments = holder?.set.increments;
    if (holder === undefined || increments === undefined) return;
    for (const key of keys) if (increments.has(key)) (holder.upgrading ??= new Set()).add(key);
    this.#wakeWaitersOf(txnId);
  }

  #commutes(txnId: TxnId, set: SealSet, { increments }: SealSet): (key: Key) => boolean {
    return increments === undefined ? commutesWithNothing : this.#sharing(txnId, set, increments);
  }

  #sharing(txnId: TxnId, set: SealSet, others: ReadonlyMap<Key, unknown>): (key: Key) => boolean {
    const earlier = this.#holders.get(txnId)?.set.increments;
    return (key) =>
      others.has(key) && (set.increments?.has(key) === true || earlier?.has(key) === true);
  }

  #earlierWaiter(waiter: SealWaiter, set: SealSet, search: ConflictSearch): TxnId | undefined {
    const { txnId } = waiter;
    if (waiter.hasOvertaken) return undefined;
    for (const earlier of this.#queue) {
      if (earlier === waiter) break;
      const other = earlier.set;
      const commutes = other && this.#commutes(txnId, set, other);
      const isInConflict =
        other === undefined || commutes === undefined
          ? earlier.lockKeys.some((key) => set.increments?.has(key) === true)
          : search.invalidates(set, other, commutes, CLAIMS_NOTHING) ||
            search.invalidates(other, set, commutes, CLAIMS_NOTHING);
      if (isInConflict && earlier.txnId !== txnId)
        return this.#isAwaited(txnId) ? undefined : earlier.txnId;
    }
    return undefined;
  }

  #isAwaited(txnId: TxnId): boolean {
    if (this.#queue.some(({ holders }) => holders.includes(txnId))) return true;
    for (const lock of this.#locks.state.waitingAt.values())
      if (lock.holders.has(txnId)) return true;
    return false;
  }

  /* ---------- waits ---------- */

  /** Resolves when the request should be checked again, has been canceled, or has reached the monotonic deadline. */
  wait(
    waiter: SealWaiter,
    deadlineMs: number,
    cancellation: Cancellation | undefined,
  ): Promise<void> {
    const { clock, scheduler, counters } = this.#env;
    if (!this.#queue.includes(waiter)) {
      this.#queue.push(waiter);
      counters.sealWaits++;
    }
    return new Promise((resolve) => {
      const wake = (waiter.wake = (): void => {
        waiter.wake = undefined;
        timer?.cancel();
        cancellation?.offCancel(wake);
        resolve();
      });
      const leftMs = Math.max(0, deadlineMs - clock.monotonicMs());
      const timer = leftMs === Infinity ? undefined : scheduler.after(leftMs, wake);
      cancellation?.onCancel(wake);
    });
  }

  leave(waiter: SealWaiter): void {
    const at = this.#queue.indexOf(waiter);
    if (at < 0) return;
    this.#queue.splice(at, 1);
    for (const { behind, wake } of this.#queue) if (behind === waiter.txnId) wake?.();
  }

  /** Returns the waits of these transactions, for the search for cycles. */
  waitsOf(txnIds: readonly TxnId[]): LockWaits[] {
    if (this.#queue.length === 0) return [];
    const wanted = new Set(txnIds);
    return this.#queue
      .filter(({ txnId, wake }) => wake !== undefined && wanted.has(txnId))
      .map(({ txnId, behind, blockers }) => ({
        waiters: [txnId],
        holders: blockers(),
        harm: behind === undefined ? SEAL_WAIT : 0,
      }));
  }

  /** Breaks a cycle through the transaction's place in the queue. */
  overtake(txnId: TxnId): void {
    const waiter = this.#queue.find((each) => each.txnId === txnId && each.behind !== undefined);
    if (waiter === undefined) return;
    waiter.hasOvertaken = true;
    waiter.wake?.();
  }

  #wakeWaitersOf(txnId: TxnId): void {
    for (const { holders, wake } of this.#queue) if (holders.includes(txnId)) wake?.();
  }

  /* ---------- releases ---------- */

  /** Releases all seals of a transaction that has ended, or whose commit can no longer be refused. */
  release(txnId: TxnId): void {
    const holder = this.holderOf(txnId);
    if (holder === undefined) return;
    holder.close();
    this.#holders.delete(txnId);
    for (const waiter of this.#queue) {
      if (!waiter.holders.includes(txnId)) continue;
      waiter.holders = waiter.holders.filter((each) => each !== txnId);
      if (waiter.holders.length === 0) waiter.wake?.();
    }
  }

  unseal(request: UnsealRequest): void {
    const holder = this.holderOf(request.txnId);
    holder?.release(request);
    if (holder?.seals.length === 0) this.release(request.txnId);
    else this.#wakeWaitersOf(request.txnId);
  }

  /** Releases the seals of a gateway that has failed or gone silent. */
  releaseNode(node: NodeId): void {
    for (const txnId of [...this.#holders.keys()]) if (txnNode(txnId) === node) this.release(txnId);
  }

  /** Returns the transactions that had seals at the previous call too. */
  takeOldHolders(): TxnId[] {
    const old = [...this.#holders.values()].filter(({ isOld }) => isOld);
    for (const holder of this.#holders.values()) holder.isOld = true;
    return old.map(({ txnId }) => txnId);
  }

  /** Keeps only the seals in the left half. The waiters are woken, and find that the range has split. */
  noteSplit(left: Span): void {
    for (const holder of [...this.#holders.values()]) {
      holder.narrowTo(left);
      if (holder.seals.length === 0) this.release(holder.txnId);
    }
    for (const { wake } of this.#queue) wake?.();
  }

  /** Drops all seals when leadership ends. */
  clear(): void {
    for (const holder of this.#holders.values()) holder.close();
    this.#holders.clear();
    for (const { wake } of this.#queue) wake?.();
  }
}

function commutesWithNothing(): boolean {
  return false;
}
