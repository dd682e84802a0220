/**
 * The `KvTxn` in which a row program runs at the leader, within one synchronous step. Reads and locks return the newest
 * value, including writes in flight. Writes are collected for a single log entry.
 *
 * - A program must wait for a key that another transaction has locked or is queued for, or that an undecided prepare
 *   record blocks. The call then sets `obstacle` and returns a promise that never resolves, which abandons the run. The
 *   caller waits, and runs the program again from the start.
 * - TXN-14: a program that has been granted one row lock does not wait for a lock that was granted to another program.
 *   Otherwise each would release its row and queue for the other's, in a livelock that never yields to the event loop.
 * - If a key's pending writes are all one-phase commits of this leader, a read returns the last of them without
 *   waiting. The new entry follows theirs in the same log, so it commits only if they do. A contended row can therefore
 *   take many updates per round of replication.
 * - Any other operation throws, and so does a key outside this range. The statement must then run as an ordinary
 *   transaction.
 */
import type { TxnId } from '../../../base/ids.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { TS_MAX, type Timestamp } from '../../../base/timestamp.ts';
import type {
  KvTxn,
  KvVersion,
  LockOptions,
  LockedRow,
  TableFence,
} from '../../../base/kv/kv-client.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { ProgramTxn, notInProgram, suspendForever } from '../../../base/kv/program-txn.ts';
import type { Write } from '../../protocol/requests.ts';
import type { LeaderState } from '../leader-state.ts';
import type { PendingCommit, InFlight } from './pending-writes.ts';
import type { Replica } from '../../replica/replica.ts';

/** What blocks a row program: the pending commit `holder`, or the row lock on `key` if `holder` is undefined. */
export interface Obstacle {
  readonly key: Key;
  readonly holder: PendingCommit | undefined;
}

/** The strength used for plain reads. It conflicts with every row lock, so a read waits for any lock holder. */
const ANY = { strength: 'update' } as const;

export class LeaderTxn extends ProgramTxn implements KvTxn {
  /** Set if the program was stopped by something that it has to wait for. */
  obstacle: Obstacle | undefined;
  /** The keys that the programs have read. They are collected only while the leader records reads (TXN-24). */
  readKeys: Key[] | undefined;
  readonly #replica: Replica;
  readonly #leader: LeaderState;
  readonly #txnId: TxnId;
  readonly #writes: Write[] = [];
  /** The last schema fence that was found to match the statement's plan. It is not checked again. */
  #checked: TableFence | undefined;

  constructor(replica: Replica, leader: LeaderState, txnId: TxnId) {
    super();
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
    const writes = this.#writes;
    return writes.length < 2 ? writes : writes.sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  get(k: Key, table: TableFence | undefined): MaybePromise<Uint8Array | undefined> {
    this.#check(k, table);
    return this.#isBlocked(k) ? suspendForever() : this.#read(k);
  }

  getMany(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    const rows = this.lock(keys, table);
    return isPromise(rows) ? suspendForever() : rows.map((row) => row.value);
  }

  override getVersions(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (KvVersion | undefined)[]> {
    for (const key of keys) {
      this.#check(key, table);
      if (this.#isBlocked(key)) return suspendForever();
    }
    return keys.map((key) => {
      const { value, ts } = this.#newest(key) ?? {};
      return value ? { value, ts } : undefined;
    });
  }

  lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    { strength }: Pick<LockOptions, 'strength'> = ANY,
  ): MaybePromise<LockedRow[]> {
    const rows: LockedRow[] = [];
    for (const key of keys) {
      this.#check(key, table);
      if (this.#isBlocked(key, strength)) return suspendForever();
      rows.push({ key, value: this.#read(key) });
    }
    return rows;
  }

  /** An existence check ignores row locks, as it does in an ordinary transaction (TXN-18). */
  override haveRows(keys: readonly Key[], table: TableFence): MaybePromise<readonly boolean[]> {
    for (const key of keys) {
      this.#check(key, table);
      if (this.#isUndecided(key)) return suspendForever();
    }
    return keys.map((key) => this.#read(key) !== undefined);
  }

  put(k: Key, value: Uint8Array, table: TableFence | undefined): MaybePromise<void> {
    return this.#write(k, value, table);
  }

  delete(k: Key, table: TableFence | undefined): MaybePromise<void> {
    return this.#write(k, null, table);
  }

  #write(key: Key, value: Uint8Array | null, table: TableFence | undefined): MaybePromise<void> {
    this.#check(key, table);
    const { pending } = this.#leader;
    if (pending.size > 0) {
      const holder =
        undecidedHolder(pending.inFlight(key)) ??
        pending.readerOfKey(key, undefined, value === null);
      if (holder !== undefined) {
        this.obstacle = { key, holder };
        return suspendForever();
      }
    }
    const at = this.#writes.findIndex((write) => write.key === key);
    if (at >= 0) this.#writes[at] = { key, value };
    else this.#writes.push({ key, value });
  }

  #isBlocked(key: Key, strength: LockStrength = 'update'): boolean {
    const { locks } = this.#leader;
    if (!locks.isFree(key, this.#txnId, strength) && !this.#mayPass(key)) {
      this.obstacle = { key, holder: undefined };
      return true;
    }
    return this.#isUndecided(key);
  }

  #isUndecided(key: Key): boolean {
    const { pending } = this.#leader;
    if (pending.size === 0) return false;
    const holder = undecidedHolder(pending.inFlight(key));
    if (holder === undefined) return false;
    this.obstacle = { key, holder };
    return true;
  }

  #mayPass(key: Key): boolean {
    if (!this.#leader.turns.has(this.#txnId) || !this.#leader.isLockedForQueuedProgram(key))
      return false;
    reached('row program: ran while another queued program held the row lock');
    return true;
  }

  #read(key: Key): Uint8Array | undefined {
    return this.#newest(key)?.value ?? undefined;
  }

  #newest(key: Key): { value: Uint8Array | null | undefined; ts?: Timestamp } | undefined {
    for (const write of this.#writes) if (write.key === key) return write;
    if (this.#leader.recentReads !== undefined) (this.readKeys ??= []).push(key);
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
    if (!this.#replica.owns(key)) notInProgram();
    if (table === undefined || table === this.#checked) return;
    const { fences } = this.#replica;
    const { locks, pending } = this.#leader;
    const fence = fences.keyOf(table.tableId);
    const isChanging =
      locks.isHeldExclusivelyByOther(fence, this.#txnId) ||
      pending.writerOfKey(fence, TS_MAX) !== undefined;
    if (isChanging || fences.newest(table.tableId) !== table.version) notInProgram();
    this.#checked = table;
  }
}

function undecidedHolder(inFlight: InFlight | undefined): PendingCommit | undefined {
  return inFlight !== undefined && 'holder' in inFlight ? inFlight.holder : undefined;
}
