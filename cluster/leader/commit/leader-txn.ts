/**
 * The `RowTxn` in which a row program runs at the leader, within one synchronous step. Reads and locks return the newest
 * value, including writes in flight. Writes are collected for a single log entry.
 *
 * - A program must wait for a key that another transaction has locked or is queued for, or that an undecided prepare
 *   record blocks. The call then sets `obstacle` and throws, which ends the run. The caller waits,
 *   and runs the program again from the start.
 * - TXN-14: a program that has been granted one row lock does not wait for a lock that was granted to another program.
 *   Otherwise each would release its row and queue for the other's, in a livelock that never yields to the event loop.
 * - If a key's pending writes are all one-phase commits of this leader, a read returns the last of them without
 *   waiting. The new entry follows theirs in the same log, so it commits only if they do. A contended row can therefore
 *   take many updates per round of replication.
 * - A key outside this range, or a table whose schema is changing, throws too. The statement must then run as an
 *   ordinary transaction.
 */
import type { TxnId } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { TS_MAX, type Timestamp } from '../../../base/timestamp.ts';
import type { KvVersion, LockOptions, LockedRow, TableFence } from '../../../base/kv/kv-txn.ts';
import { constraintLockKey } from '../../../base/kv/keyspace.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { RowTxn } from '../../../base/kv/row-programs.ts';
import { sortByKey } from '../../../base/short-list.ts';
import type { Write } from '../../protocol/requests.ts';
import type { LeaderState } from '../leader-state.ts';
import type { PendingCommit } from './pending-writes.ts';
import type { Replica } from '../../replica/replica.ts';
import { WITH_REFERENCES, totalSize, withContents } from '../../../base/kv/value-references.ts';
import { FETCHED_BYTES, wantedOf } from '../../../base/kv/whole-rows.ts';
import { readLiveValues } from '../../../storage/mvcc/large/read-values.ts';

/** What blocks a row program: the pending commit `holder`, or the row lock on `key` if `holder` is undefined. */
interface Obstacle {
  readonly key: Key;
  readonly holder: PendingCommit | undefined;
}

/** The strength used for plain reads. It conflicts with every row lock, so a read waits for any lock holder. */
const ANY = { strength: 'update' } as const;

/** Shared, because a contended row stops many runs, and a stack trace is expensive. */
const STOPPED = new KvError('unavailable', 'the row program cannot continue at this leader');

export class LeaderTxn implements RowTxn {
  /** Set if the program was stopped by something that it has to wait for. */
  obstacle: Obstacle | undefined;
  /** Every check is made at once, because its keys are here. */
  readonly presumptions = undefined;
  readonly #replica: Replica;
  readonly #leader: LeaderState;
  readonly #txnId: TxnId;
  readonly #isAutocommit: boolean;
  readonly #writes: Write[] = [];
  /** The last schema fence that was found to match the statement's plan. It is not checked again. */
  #checked: TableFence | undefined;

  constructor(replica: Replica, leader: LeaderState, txnId: TxnId, isAutocommit: boolean) {
    this.#isAutocommit = isAutocommit;
    this.#replica = replica;
    this.#leader = leader;
    this.#txnId = txnId;
  }

  get hasWrites(): boolean {
    return this.#writes.length > 0;
  }

  hasWritten(key: Key): boolean {
    return this.#writes.some((write) => write.key === key);
  }

  /** Returns the collected writes in ascending key order, one per key. */
  takeWrites(): readonly Write[] {
    return sortByKey(this.#writes);
  }

  getMany(keys: readonly Key[], table: TableFence | undefined): (Uint8Array | undefined)[] {
    return this.lock(keys, table).map((row) => row.value);
  }

  getVersions(keys: readonly Key[], table: TableFence | undefined): (KvVersion | undefined)[] {
    return keys.map((key) => {
      this.#requireFree(key, table, ANY.strength);
      const { value, ts } = this.#newest(key) ?? {};
      return value ? { value: this.#whole(key, value, table), ts } : undefined;
    });
  }

  lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    { strength }: Pick<LockOptions, 'strength'> = ANY,
  ): LockedRow[] {
    return keys.map((key) => {
      this.#requireFree(key, table, strength);
      const value = this.#read(key);
      return {
        key,
        value: value?.[0] === WITH_REFERENCES ? this.#whole(key, value, table) : value,
      };
    });
  }

  /** An existence check ignores row locks. If the key is being removed, an ordinary transaction must wait (TXN-18). */
  haveRows(keys: readonly Key[], table: TableFence): boolean[] {
    const { locks } = this.#leader;
    return keys.map((key) => {
      this.#check(key, table);
      if (locks.lockCount > 0 && !locks.isFree(constraintLockKey(key), this.#txnId, 'key share'))
        throw STOPPED;
      this.#requireDecided(key);
      return this.#read(key) !== undefined;
    });
  }

  /** A program holds no locks. `haveRows` stops it if another transaction has a conflicting constraint lock. */
  lockConstraintKeys(): boolean {
    return false;
  }

  prefetch(): void {
    // All keys that a program can read are local.
  }

  put(k: Key, value: Uint8Array, table: TableFence | undefined): void {
    this.#write(k, value, table);
  }

  delete(k: Key, table: TableFence | undefined): void {
    this.#write(k, null, table);
  }

  #write(key: Key, value: Uint8Array | null, table: TableFence | undefined): void {
    this.#check(key, table);
    this.#requireDecided(key);
    const { pending } = this.#leader;
    const reader =
      pending.size > 0 ? pending.readerOfKey(key, undefined, value === null) : undefined;
    if (reader !== undefined) this.#stopAt(key, reader);
    const at = this.#writes.findIndex((write) => write.key === key);
    if (at >= 0) this.#writes[at] = { key, value };
    else this.#writes.push({ key, value });
  }

  #requireFree(key: Key, table: TableFence | undefined, strength: LockStrength): void {
    this.#check(key, table);
    if (!this.#leader.locks.isFree(key, this.#txnId, strength) && !this.#mayPass(key))
      this.#stopAt(key, undefined);
    this.#requireDecided(key);
  }

  #requireDecided(key: Key): void {
    const { pending } = this.#leader;
    const inFlight = pending.size === 0 ? undefined : pending.inFlight(key);
    if (inFlight !== undefined && 'holder' in inFlight) this.#stopAt(key, inFlight.holder);
  }

  #stopAt(key: Key, holder: PendingCommit | undefined): never {
    this.obstacle = { key, holder };
    throw STOPPED;
  }

  #mayPass(key: Key): boolean {
    if (!this.#leader.turns.has(this.#txnId) || !this.#leader.isLockedForQueuedProgram(key))
      return false;
    reached('row program: ran while another queued program held the row lock');
    return true;
  }

  /** A row with many bytes of large values is left to an ordinary transaction, so that the step stays short. */
  #whole(key: Key, value: Uint8Array, table: TableFence | undefined): Uint8Array {
    const wanted = wantedOf(key, value, table);
    const contents =
      totalSize(wanted) > FETCHED_BYTES.value
        ? undefined
        : readLiveValues(this.#replica.host.mvcc, wanted);
    if (contents === undefined) throw STOPPED;
    this.#replica.host.env.counters.largeValuesRead += wanted.length;
    return withContents(value, wanted, contents);
  }

  #read(key: Key): Uint8Array | undefined {
    return this.#newest(key)?.value ?? undefined;
  }

  #newest(key: Key): { value: Uint8Array | null | undefined; ts?: Timestamp } | undefined {
    for (const write of this.#writes) if (write.key === key) return write;
    const { pending } = this.#leader;
    const inFlight = pending.size === 0 ? undefined : pending.inFlight(key);
    if (inFlight !== undefined && 'value' in inFlight) return inFlight;
    return this.#replica.host.mvcc.newest(key);
  }

  /**
   * Throws unless the key is in this range, and its table has the schema version that the statement was planned with
   * and is not being altered (TXN-3, TXN-7).
   */
  #check(key: Key, table: TableFence | undefined): void {
    if (!this.#replica.owns(key)) throw STOPPED;
    if (table === undefined || table === this.#checked) return;
    const { fences } = this.#replica;
    const { locks, pending } = this.#leader;
    const fence = fences.keyOf(table.tableId);
    // Like a lock request, a new statement does not pass a schema change that is still waiting. A deferred one may.
    const isLocked = this.#isAutocommit
      ? !locks.isFree(fence, this.#txnId, 'share')
      : locks.hasConflictingHolder(fence, this.#txnId, 'share');
    const isChanging = isLocked || pending.writerOfKey(fence, TS_MAX) !== undefined;
    if (isChanging || fences.newest(table.tableId) !== table.version) throw STOPPED;
    this.#checked = table;
  }
}
