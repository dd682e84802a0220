/**
 * The constraint locks of one transaction (TXN-18). A statement that references a key takes a shared one, and a
 * statement that removes a referenced key takes an exclusive one. The later of two such statements therefore waits, and
 * reports the violation instead of a serialization conflict. A new key of a deferrable unique constraint is locked
 * exclusively too.
 *
 * The lock has its own key (`constraintLockKey`), so it never conflicts with updates or locking clauses. Validation
 * enforces the constraints with or without it. So COMMIT does not verify its grant, and it adds no participant.
 *
 * A statement waits for the lock if a savepoint could catch its error. Most others only cast the request, or in
 * autocommit mode send none, and a seal or the prepare checks the lock like an optimistic one (TXN-34).
 */
import { must } from '../../../base/assert.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import { spanContains } from '../../../base/span.ts';
import { constraintLockKey } from '../../../base/kv/keyspace.ts';
import type { ConstraintLockOptions, TableFence, KvMark } from '../../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { includes } from '../../../base/kv/lock-strength.ts';
import { appended } from '../../../base/short-list.ts';
import type { RowLock } from '../../protocol/requests.ts';
import type { Assumptions } from '../commit/assumptions.ts';
import type { Participants } from '../commit/participants.ts';
import type { Refusal } from '../commit/vote.ts';
import { byRange, groupByRange, placeByKey, placeKey } from '../routing/by-range.ts';
import type { WantedLocks } from './lock-client.ts';
import type { TxnLocks } from './txn-locks.ts';
import { ignoreNotAvailable } from './lock-client.ts';
import type { TxnContext, SnapshotView } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { Values } from '../reads/known-rows.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { AssumedLocks } from '../seals/unsealed-work.ts';

type Txn = TxnContext<'shortcuts' | 'router' | 'contention'> & {
  readonly snapshot: SnapshotView;
  readonly footprint: Pick<
    Footprint,
    'reads' | 'writes' | 'grants' | 'addAssumptions' | 'mark' | 'lastMark'
  >;
  peek(keys: readonly Key[], table: TableFence): MaybePromise<Values>;
  /** Advances the snapshot to the present, and throws like `lock`. */
  catchUp(): Promise<void>;
  mayCatchErrors(): boolean;
};

/** The limit on a transaction's constraint locks, unless a savepoint could catch the error. */
const LOCKS_MAX = threshold('constraint-locks.LOCKS_MAX', 256, 1);
/** With more reads, only a wait advances the snapshot. A loop of deletions would otherwise take quadratic time. */
const REVALIDATED_READS_MAX = threshold('constraint-locks.REVALIDATED_READS_MAX', 500, 1);
/**
 * The maximum number of times that `#waitWithout` releases its constraint locks. It prevents a livelock between two
 * transactions that delete the same row, where each keeps releasing the lock that the other waits for.
 */
const BACK_OFFS_MAX = threshold('constraint-locks.BACK_OFFS_MAX', 3, 0);

interface Unconfirmed extends RowLock {
  readonly timeoutMs: number;
}

export class ConstraintLocks implements Assumptions, AssumedLocks {
  /** Whether COMMIT has had to wait for a lock that its statement did not wait for. */
  hasMissedWait = false;
  readonly #services: Txn['services'];
  readonly #txn: Txn;
  readonly #locks: TxnLocks;
  readonly #unconfirmed = new Map<Key, Unconfirmed>();
  #granted: Map<Key, LockStrength> | undefined;

  constructor(txn: Txn, locks: TxnLocks) {
    txn.footprint.addAssumptions(this);
    this.#services = txn.services;
    this.#txn = txn;
    this.#locks = locks;
  }

  addTo(participants: Participants): void {
    participants.addLocks([...this.#unconfirmed.values()]);
  }

  mayHaveCaused({ key }: Refusal): boolean {
    return key !== undefined && this.#unconfirmed.has(key);
  }

  /** Leaves out the locks of deferred constraints, which have not been requested. */
  get unconfirmed(): readonly Unconfirmed[] {
    const { locks } = this.#txn.footprint.grants;
    return [...this.#unconfirmed.values()].filter(({ key, strength }) =>
      includes(locks.get(key), strength),
    );
  }

  noteGranted(locks: readonly RowLock[]): void {
    for (const { key, strength } of locks)
      if (this.#unconfirmed.delete(key)) (this.#granted ??= new Map()).set(key, strength);
  }

  async takeAll(): Promise<void> {
    for (const lock of this.unconfirmed) {
      const { key, strength, timeoutMs } = lock;
      if (strength === 'update') await this.#lockExclusively([key], timeoutMs);
      else await this.#request([key], { strength, timeoutMs, wait: 'block' });
      this.noteGranted([lock]);
    }
  }

  /** Implements `KvTxn.lockConstraintKeys`. */
  lock(
    keys: readonly Key[],
    table: TableFence,
    options: ConstraintLockOptions,
  ): MaybePromise<boolean> {
    const txn = this.#txn;
    const { strength, timeoutMs, isDeferred } = options;
    const isCaught = !isDeferred && txn.mayCatchErrors();
    const isFull =
      this.#unconfirmed.size + (this.#granted?.size ?? 0) + keys.length > LOCKS_MAX.value;
    if ((isFull && !isCaught) || txn.footprint.grants.needsSpans(keys)) return false;
    let wanted: Key[] = [];
    for (const key of keys) if (!this.#isCovered(key, strength)) wanted = appended(wanted, key);
    if (wanted.length === 0) return true;
    const isRequested = !isDeferred && txn.options.isInBlock?.() === true;
    if (isCaught || (isRequested && !this.#isOptimistic(table, strength)))
      return this.#lockAndCatchUp(wanted, table, options).then(() => true);
    let locks: Unconfirmed[] = [];
    for (const each of wanted) {
      const key = constraintLockKey(each);
      if (includes(this.#unconfirmed.get(key)?.strength, strength)) continue;
      const lock = { key, strength, timeoutMs };
      this.#unconfirmed.set(key, lock);
      locks = appended(locks, lock);
    }
    if (isRequested) this.#locks.optimistic.cast(locks);
    return true;
  }

  #isCovered(key: Key, strength: LockStrength): boolean {
    // The transaction's own row lock already blocks a deletion.
    if (strength === 'key share' && this.#txn.footprint.writes.get(key) !== undefined) return true;
    return (
      this.#granted !== undefined && includes(this.#granted.get(constraintLockKey(key)), strength)
    );
  }

  /** A shared lock is nearly always available, even in a contended table. */
  #isOptimistic({ tableId }: TableFence, strength: LockStrength): boolean {
    const { shortcuts, contention } = this.#services;
    if (strength === 'key share')
      return shortcuts['optimistic-locks'] && !this.#txn.footprint.grants.hasReleasedLocks;
    return contention.locksOptimistically(tableId) && this.#locks.optimistic.isAllowed;
  }

  /** Waits for a lock because of which a prepare was refused. */
  async confirm({ key }: Refusal): Promise<void> {
    const lockKey = must(key);
    // The last statement cannot be restarted, so a change to what it read must be reported as a conflict.
    this.#txn.footprint.mark();
    const { strength, timeoutMs } = must(this.#unconfirmed.get(lockKey));
    this.#unconfirmed.delete(lockKey);
    this.hasMissedWait = true;
    await this.#locks.confirmBefore([]);
    // The client of a block relies on the row locks of its finished statements.
    if (strength === 'update' && this.#txn.options.isInBlock?.() !== true)
      await this.#waitWithout([...this.#txn.footprint.grants.locks.keys()], [lockKey], timeoutMs);
    else await this.#request([lockKey], { strength, timeoutMs, wait: 'block' });
  }

  /** Forgets the locks that a rollback to a savepoint has released or downgraded. */
  rollbackTo(_: KvMark, hasReleasedLocks: boolean): void {
    if (!hasReleasedLocks || this.#granted === undefined) return;
    const { locks } = this.#txn.footprint.grants;
    for (const [key, strength] of this.#granted)
      if (!includes(locks.get(key), strength)) this.#granted.delete(key);
  }

  /** Waits for the locks, and advances the snapshot if the caller's check could miss a commit otherwise. */
  async #lockAndCatchUp(
    keys: readonly Key[],
    table: TableFence,
    { strength, timeoutMs }: ConstraintLockOptions,
  ): Promise<void> {
    const txn = this.#txn;
    const lockKeys = keys.map(constraintLockKey);
    await txn.snapshot.read();
    if (strength === 'update') {
      const hasWaited = await this.#lockExclusively(lockKeys, timeoutMs);
      // The referencing rows may lie in any range, so the reply cannot tell whether there are new ones.
      if (
        hasWaited ||
        (txn.mayCatchErrors() && txn.footprint.reads.count <= REVALIDATED_READS_MAX.value)
      )
        await txn.catchUp();
    } else {
      await this.#locks.confirmBefore([]);
      const options = { strength, timeoutMs, wait: 'block', alsoRead: keys } as const;
      // TXN-60: a request that can wait gives up the locks that were taken ahead, and these locks are nearly always free.
      const tried = this.#locks.hasAhead
        ? await this.#request(lockKeys, { ...options, wait: 'nowait' }).catch(ignoreNotAvailable)
        : undefined;
      const newer = tried ?? (await this.#request(lockKeys, options));
      const seen = newer.size === 0 ? [] : await txn.peek([...newer.keys()], table);
      if ([...newer.values()].some((exists, i) => exists !== (seen[i] !== undefined)))
        await txn.catchUp();
    }
    for (const key of lockKeys) (this.#granted ??= new Map()).set(key, strength);
  }

  /** Resolves to whether it had to wait. */
  async #lockExclusively(lockKeys: readonly Key[], timeoutMs: number): Promise<boolean> {
    if (await this.#tryExclusively(lockKeys, timeoutMs)) return false;
    await this.#locks.confirmBefore([]);
    const { grants, lastMark } = this.#txn.footprint;
    await this.#waitWithout(grants.keysSince(lastMark.lockCount), lockKeys, timeoutMs);
    return true;
  }

  async #tryExclusively(lockKeys: readonly Key[], timeoutMs: number): Promise<boolean> {
    const options = { strength: 'update', timeoutMs, wait: 'nowait' } as const;
    return (await this.#request(lockKeys, options).catch(ignoreNotAvailable)) !== undefined;
  }

  /**
   * Acquires exclusive constraint locks for a statement that has already locked and changed `rows`. It avoids two
   * deadlocks:
   *
   * - Another transaction has inserted a child row, and updates the parent next. So the row locks are released during
   *   the wait for the constraint locks. The rows stay in the read set, so validation detects a change to them.
   * - Another transaction has meanwhile locked the parent, and inserts a child next. So the constraint locks are
   *   released during a wait for the row locks.
   */
  async #waitWithout(
    rows: readonly Key[],
    lockKeys: readonly Key[],
    timeoutMs: number,
  ): Promise<void> {
    const { writes, grants } = this.#txn.footprint;
    const options = { strength: 'update', timeoutMs, wait: 'block' } as const;
    const keys = rows.filter(
      (key) => writes.get(key) !== undefined && grants.locks.get(key) === 'update',
    );
    for (let backOffs = 0; ; backOffs++) {
      await grants.unlock({ keys });
      await this.#request(lockKeys, options);
      const keepsLocks = backOffs === BACK_OFFS_MAX.value || (await this.#tryRows(keys));
      if (!keepsLocks) await grants.unlock({ keys: lockKeys });
      await this.#request(keys, options);
      if (keepsLocks || (await this.#tryExclusively(lockKeys, timeoutMs))) return;
    }
  }

  /** Locks released rows again if they are free. A refused NOWAIT request could end the lock epoch (TXN-6). */
  async #tryRows(keys: readonly Key[]): Promise<boolean> {
    const { router } = this.#services;
    const all = keys.map((key): RowLock => ({ key, strength: 'update' }));
    for (const { range, items: locks } of groupByRange(router, all, placeByKey)) {
      this.#txn.checkActive();
      const request = { kind: 'tryLock', txnId: this.#txn.txnId, locks, isAwaited: true } as const;
      const reply = await router.send(range, request, this.#txn.sendOptions());
      if (reply.kind !== 'locked') return false;
    }
    return true;
  }

  /**
   * Locks the keys, one range at a time. Resolves to those keys of `alsoRead` that may have changed since the snapshot,
   * and tells for each whether it has a row now.
   */
  async #request(
    lockKeys: readonly Key[],
    options: WantedLocks['options'],
  ): Promise<ReadonlyMap<Key, boolean>> {
    const newer = new Map<Key, boolean>();
    await byRange(
      this.#services.router,
      [...new Set(lockKeys)].sort(),
      placeKey,
      async (range, keys) => {
        const alsoRead = options.alsoRead?.filter((key) => spanContains(range, key)) ?? [];
        const skipsValues = alsoRead.length === 0 && keys.length > 1;
        const wanted = { keys, fences: [], options: { ...options, alsoRead }, skipsValues };
        const reply = await this.#locks.request(range, wanted);
        if (reply !== undefined && reply.newestTs > must(this.#txn.snapshot.ts))
          alsoRead.forEach((key, i) =>
            newer.set(key, reply.rows[keys.length + i]?.value !== undefined),
          );
        return reply !== undefined;
      },
    );
    return newer;
  }
}
