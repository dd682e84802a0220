/**
 * Table locks on partitioned tables, called *parents* here (RANGE-8). A transaction that writes through a parent holds
 * its lock in `share` mode, like any writer. But the parent's schema fence lies outside the partition groups, and all
 * tenants would send requests to its range. As with PostgreSQL's fast-path locks, the gateway therefore only records
 * such a lock in its own memory, while it knows that the table has no conflicting lock.
 *
 * - A gateway learns that from a *probe*, which takes the shared lock at the leader and releases it at once.
 * - A transaction that wants a conflicting lock first *announces* that to all gateways. They close the fast path, and
 *   move the fast-path locks to the leader. The transaction then waits for those in the ordinary queue.
 * - Once it has the lock, it *confirms* with all gateways that no fast-path lock was missed.
 *
 * The fast path stays closed until the next probe succeeds, so a gateway that restarts needs no state.
 *
 * The writers of other tables use the same fast path, so that one range has the table's whole queue (TXN-49). Their row
 * locks already *imply* the shared lock in the ranges of those rows. So such a path is open until an announcement, and a
 * missed writer costs only time (table-locks.ts).
 */
import type { TxnId } from '../../../base/ids.ts';
import { indexPrefix, tableIdOf } from '../../../base/kv/keyspace.ts';
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import { ignoreKvError } from '../../../base/kv/kv-errors.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { includes } from '../../../base/kv/lock-strength.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { appended } from '../../../base/short-list.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Key } from '../../../base/span.ts';
import type { ParentLockNotice } from '../../protocol/bodies/locks.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { atKey } from '../routing/by-range.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { GatewayLockPorts } from './deadlock.ts';
import type { Grants } from './grants.ts';
import { threshold } from '../../../base/thresholds.ts';

interface Txn {
  readonly txnId: TxnId;
  readonly services: { readonly parentLocks: ParentLocks };
  readonly footprint: { readonly grants: Grants };
  checkActive(): void;
  lockTable(tableId: number, options: LockOptions): Promise<void>;
  /** Like `lockTable`, but changes neither the snapshot nor the read set. */
  waitForTable(tableId: number, options: LockOptions): Promise<void>;
}

/** An announcement prevents probes for this long, unless it is confirmed. By then its request is in the queue. */
const ANNOUNCED_MS = 2000;
const TRY_OPTIONS = { timeoutMs: MESSAGES.parentLock.timeoutMs };
/** With this many parents, a gateway forgets those that need no more than a new probe. */
const PARENTS_MAX = threshold('parent-locks.PARENTS_MAX', 10_000, 1);

interface FastPath {
  isOpen: boolean;
  /** The number of notices received. A probe counts only if none arrived while it ran. */
  notices: number;
  announcedUntilMs: number;
  probe: Promise<void> | undefined;
}

/** The fast paths of one gateway. */
export class ParentLocks {
  readonly ports: GatewayLockPorts;
  /** Starts the list of the open transactions that write a table or have locked one. A map would allocate for each. */
  newestHolder: TxnParentLocks | undefined;
  readonly #paths = new Map<number, FastPath>();

  constructor(ports: GatewayLockPorts) {
    this.ports = ports;
    ports.transport.register(MESSAGES.parentLock, (notice) => this.#onNotice(notice));
  }

  isOpen(tableId: number): boolean {
    return this.#paths.get(tableId)?.isOpen === true;
  }

  /** Returns whether a table lock has been announced, and may still be held or awaited. */
  isClosed(tableId: number): boolean {
    return this.#paths.get(tableId)?.isOpen === false;
  }

  isClosedAt(key: Key): boolean {
    const tableId = this.#paths.size === 0 ? undefined : tableIdOf(key);
    return tableId !== undefined && this.isClosed(tableId);
  }

  /** Returns whether the fast paths of all these tables are open, after probing the closed ones. Never rejects. */
  tryOpen(tableIds: readonly number[]): MaybePromise<boolean> {
    const areOpen = (): boolean => tableIds.every((id) => this.isOpen(id));
    return areOpen() || Promise.all(tableIds.map((id) => this.#probe(id))).then(areOpen);
  }

  async #probe(tableId: number): Promise<void> {
    const path = this.#pathOf(tableId);
    if (path.isOpen || this.ports.env.clock.monotonicMs() < path.announcedUntilMs) return;
    await (path.probe ??= this.#sendProbe(tableId, path).finally(() => (path.probe = undefined)));
  }

  async #sendProbe(tableId: number, path: FastPath): Promise<void> {
    const { router, ids } = this.ports;
    const txnId = ids.next() as string as TxnId;
    const { notices } = path;
    const { isGranted, range } = await tryShare(router, txnId, tableId);
    await router.endLocks(range.rangeId, txnId);
    path.isOpen = isGranted && path.notices === notices;
  }

  #pathOf(tableId: number): FastPath {
    let path = this.#paths.get(tableId);
    if (path !== undefined) return path;
    if (this.#paths.size >= PARENTS_MAX.value) {
      for (const [id, { probe }] of this.#paths) if (probe === undefined) this.#paths.delete(id);
    }
    path = { isOpen: false, notices: 0, announcedUntilMs: -Infinity, probe: undefined };
    this.#paths.set(tableId, path);
    return path;
  }

  /** Sends the notice to all gateways, including this one. Returns true if all of them reply true. */
  async notify(notice: ParentLockNotice): Promise<boolean> {
    const { transport, peers, self } = this.ports;
    const replies = await transport.askAll([self, ...peers()], MESSAGES.parentLock, notice);
    return replies.every((reply) => reply === true);
  }

  /** For a confirmation, returns false if another transaction at this gateway still counts on its shared lock. */
  async #onNotice({ tableId, txnId, isGranted }: ParentLockNotice): Promise<boolean> {
    const path = this.#pathOf(tableId);
    if (!isBroken('RANGE-8')) path.isOpen = false;
    path.notices++;
    path.announcedUntilMs = isGranted
      ? -Infinity
      : this.ports.env.clock.monotonicMs() + ANNOUNCED_MS;
    const holders: TxnParentLocks[] = [];
    for (let each = this.newestHolder; each !== undefined; each = each.older) holders.push(each);
    if (isGranted) return !holders.some((each) => each.txnId !== txnId && each.mayWrite(tableId));
    // The lock of a probe must not make a NOWAIT request fail.
    await Promise.all([path.probe, ...holders.map((each) => each.moveToLeader(tableId))]);
    return true;
  }
}

interface ParentLock {
  readonly tableId: number;
  readonly strength: LockStrength;
  /** True for a shared lock that has been requested at the leader after an announcement. */
  isMoved: boolean;
  /** For a stronger lock, whether all gateways have confirmed it. */
  readonly isConfirmed?: Promise<boolean>;
  /** The number of lock requests before this one. Undefined for a fast-path lock. */
  readonly lockCount?: number;
  /** True if no probe has preceded this fast-path lock, so that it does not count for a parent. */
  readonly isImplied?: boolean;
}

/** Never modified, because `appended` replaces an empty list. */
const NO_LOCKS: ParentLock[] = [];

/** The locks of one transaction on parents, and its shared locks on the tables that it writes. */
export class TxnParentLocks {
  readonly txnId: TxnId;
  /** Set while the transaction commits. Its leaders then release its locks before it learns of the commit. */
  isCommitting = false;
  /** The next entry in the gateway's list of holders. */
  older: TxnParentLocks | undefined;
  readonly #node: ParentLocks;
  readonly #txn: Txn;
  #locks = NO_LOCKS;
  #newer: TxnParentLocks | undefined;
  #isEnded = false;

  constructor(txn: Txn) {
    this.txnId = txn.txnId;
    this.#node = txn.services.parentLocks;
    this.#txn = txn;
    this.older = this.#node.newestHolder;
    if (this.older !== undefined) this.older.#newer = this;
    this.#node.newestHolder = this;
  }

  get count(): number {
    return this.#locks.length;
  }

  get sharedTableIds(): readonly number[] {
    return this.#locks.flatMap(({ tableId, strength, isImplied }) =>
      strength === 'share' && !isImplied ? tableId : [],
    );
  }

  #add(lock: ParentLock): void {
    this.#locks = appended(this.#locks, lock);
  }

  #has(tableId: number): boolean {
    for (const lock of this.#locks) if (lock.tableId === tableId && !lock.isImplied) return true;
    return false;
  }

  mayWrite(tableId: number): boolean {
    return !this.isCommitting && this.#has(tableId);
  }

  share(tableIds: readonly number[], options: LockOptions): MaybePromise<void> {
    this.isCommitting = false;
    for (const tableId of tableIds) {
      if (this.#has(tableId)) continue;
      if (!this.#node.isOpen(tableId))
        return this.queueAsWriter(tableId, options).then(() => this.share(tableIds, options));
      this.#add({ tableId, strength: 'share', isMoved: false });
    }
    return undefined;
  }

  /** Records the transaction as a writer of a table. Returns false if it must call `queueAsWriter` instead. */
  tryAddWriter(tableId: number, hasTableLock = false): boolean {
    for (const lock of this.#locks) if (lock.tableId === tableId) return true;
    if (!hasTableLock && this.#node.isClosed(tableId)) {
      // A write without a row lock never queues, so nothing else might open the path again.
      void Promise.resolve(this.#node.tryOpen([tableId])).catch(ignoreKvError);
      return false;
    }
    this.#add({ tableId, strength: 'share', isMoved: false, isImplied: true });
    return true;
  }

  /** Opens the fast path, or else takes the lock at the leader. */
  async queueAsWriter(
    tableId: number,
    { timeoutMs }: Pick<LockOptions, 'timeoutMs'>,
  ): Promise<void> {
    const isOpen = await this.#node.tryOpen([tableId]);
    this.#txn.checkActive();
    if (isOpen) return;
    const lockCount = this.#txn.footprint.grants.count;
    await this.#txn.waitForTable(tableId, { strength: 'share', wait: 'block', timeoutMs });
    this.#add({ tableId, strength: 'share', isMoved: false, lockCount });
  }

  /** Implements `SessionTxn.lockParent`. */
  async lock(tableId: number, options: LockOptions): Promise<() => Promise<boolean>> {
    const { txnId } = this;
    const held = this.#locks.findLast(
      (each) => each.tableId === tableId && each.strength !== 'share',
    );
    let confirmed = held?.isConfirmed;
    if (!includes(held?.strength, options.strength)) {
      if (held === undefined) await this.#node.notify({ tableId, txnId, isGranted: false });
      const lockCount = this.#txn.footprint.grants.count;
      await this.#txn.lockTable(tableId, options);
      confirmed ??= this.#node.notify({ tableId, txnId, isGranted: true });
      const { strength } = options;
      this.#add({ tableId, strength, isMoved: false, isConfirmed: confirmed, lockCount });
    }
    return async () => (await confirmed) === true;
  }

  /**
   * Takes the transaction's shared lock at the leader, beside whatever else the transaction is doing. It is requested
   * even if it was taken there before, because that leader may have failed.
   */
  async moveToLeader(tableId: number): Promise<void> {
    const lock = this.#locks.find((each) => each.tableId === tableId);
    if (lock?.strength !== 'share' || isBroken('RANGE-8 move')) return;
    const { router } = this.#node.ports;
    const { txnId } = this;
    lock.isMoved = true;
    const { range } = await tryShare(router, txnId, tableId);
    if (this.#isEnded) {
      await router.endLocks(range.rangeId, txnId);
      return;
    }
    this.#txn.footprint.grants.noteUnrecordedLock(range.rangeId);
    if (!this.#locks.some((each) => each.tableId === tableId)) await this.#unlockMoved(tableId);
  }

  #unlockMoved(tableId: number): MaybePromise<void> {
    return this.#txn.footprint.grants.unlock({ keys: [keyOf(tableId)] });
  }

  /** Forgets the locks after the first `count`, and those among the lock requests after the first `lockCount`. */
  rollbackTo(count: number, lockCount: number): void {
    const isKept = (lock: ParentLock, i: number): boolean =>
      lock.lockCount === undefined ? i < count : lock.lockCount < lockCount;
    for (const [i, lock] of this.#locks.entries()) {
      if (lock.isMoved && !isKept(lock, i))
        this.#txn.footprint.grants.noteUnlocking(this.#unlockMoved(lock.tableId));
    }
    this.#locks = this.#locks.filter(isKept);
  }

  /** Must be called only once. */
  end(): void {
    const { older } = this;
    if (older !== undefined) older.#newer = this.#newer;
    if (this.#newer === undefined) this.#node.newestHolder = older;
    else this.#newer.older = older;
    this.older = this.#newer = undefined;
    this.#isEnded = true;
  }
}

/** Returns a key in the table's first range that no row has. A row lock on it implies the table's shared lock. */
function keyOf(tableId: number): Key {
  return indexPrefix(tableId, 0);
}

/** Takes the table's shared lock if that needs no wait. Without a reply, `range` may have granted it all the same. */
async function tryShare(
  router: RangeRouter,
  txnId: TxnId,
  tableId: number,
): Promise<{ readonly isGranted: boolean; readonly range: RangeDescriptor }> {
  const key = keyOf(tableId);
  const locks = [{ key, strength: 'key share' }] as const;
  const request = { kind: 'tryLock', txnId, locks, isAwaited: true } as const;
  return atKey(router, key, async (range) => {
    const reply = await (async () => router.send(range, request, TRY_OPTIONS))().catch(
      ignoreKvError,
    );
    return reply?.kind === 'moved' ? undefined : { isGranted: reply?.kind === 'locked', range };
  });
}
