/**
 * The transactions of locks. A lock has at most one row in `coord.locks`, and its waiters are the rows of
 * `coord.lock_queue`, in the order of their tickets. A ticket and a token are the snapshot of the transaction that
 * writes them. A release grants the lock to the next waiter in the same commit.
 *
 * Joining a queue and releasing a lock do not conflict. A release can therefore miss a waiter that is just joining, and
 * leave the lock free. That waiter learns of it from the feed (database-locks.ts), and calls `grantIfFree`.
 */
import { must } from '../../../base/assert.ts';
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import { type IndexCodec, indexSpan, keyColumnsOf } from '../../exec/tables/table-codec.ts';
import type { Row } from '../../types/datum.ts';
import { leaseDenied, leaseEnded, liveLease, mayUse } from '../leases/lease-rows.ts';
import { usableLease } from '../leases/lease-rows.ts';
import type { LeaseTables } from '../leases/lease-tables.ts';
import { deleteRow, eachBatch, firstIn, putRow } from '../native-rows.ts';

/** A row of either table. */
export interface Claim {
  readonly name: string;
  /** The token of a holder, or the ticket of a waiter. */
  readonly number: bigint;
  readonly lease: bigint;
  readonly value: string | null;
  /**
   * The call whose cancellation removes the row. A repeated call takes over a queue entry. It clears the id of a held
   * lock, because either call may then have returned the token. A long poll has no id.
   */
  readonly callId: bigint | null;
}

export interface LockRequest extends Omit<Claim, 'number'> {
  readonly role: RolePrivileges;
  /** Called with the committed holder, if there is one. */
  readonly onHolder?: (holder: Claim) => void;
}

/** `try` never joins the queue. `resume` continues a wait, and does not join the queue again. */
export type RequestMode = 'wait' | 'try' | 'resume';

/** The token, or the state of a request that does not hold the lock. */
export type RequestOutcome = bigint | 'queued' | 'not queued';

export function readClaim(table: TableCodec, stored: KvRow): Claim {
  const [name, number, lease, value = null, callId = null] = table.readRow(stored);
  return { name, number, lease, value, callId } as Claim;
}

export function* requestLock(
  txn: KvTxn,
  tables: LeaseTables,
  request: LockRequest,
  mode: RequestMode,
): Steps<RequestOutcome> {
  const { locks, queue, leases } = tables;
  const { name, lease, role, callId } = request;
  // COORD-2: the lease's row is in the read set.
  const isUsable = (yield* usableLease(txn, leases, lease, role)) !== undefined;
  if (!isUsable && !isBroken('COORD-2')) throw leaseEnded(lease);
  const value = mode === 'resume' ? null : request.value;
  const beforeHolder = { readCount: txn.readCount };
  const found = yield* firstClaim(txn, locks, name);
  if (found !== undefined) request.onHolder?.(found);
  const holder = found ?? (yield* grantToNext(txn, tables, name));
  if (holder?.lease === lease) {
    yield* change(txn, locks, holder, value, holder.callId === callId ? callId : null);
    return holder.number;
  }
  if (holder === undefined) {
    if (mode === 'resume') return 'not queued';
    yield* putRow(txn, locks, rowOf({ ...request, number: snapshotOf(txn) }));
    return snapshotOf(txn);
  }
  if (mode === 'try') return 'not queued';
  if (found !== undefined) {
    // The request depends only on this lease not being the holder.
    txn.forgetReads(beforeHolder);
    yield* claimOf(txn, locks, name, lease);
  }
  const entry = yield* claimOf(txn, queue, name, lease);
  if (mode === 'resume') return entry === undefined ? 'not queued' : 'queued';
  if (entry !== undefined) yield* change(txn, queue, entry, value, callId);
  else yield* putRow(txn, queue, rowOf({ ...request, number: snapshotOf(txn) }));
  return 'queued';
}

/** Undoes a cancelled request, unless another call has taken over its row. */
export function* withdrawRequest(
  txn: KvTxn,
  tables: LeaseTables,
  { name, lease, callId }: LockRequest,
): Steps<void> {
  const entry = yield* claimOf(txn, tables.queue, name, lease);
  if (entry?.callId === callId) yield* deleteRow(txn, tables.queue, rowOf(entry));
  const held = yield* claimOf(txn, tables.locks, name, lease);
  if (held?.callId === callId) yield* release(txn, tables, held);
}

export function* grantIfFree(txn: KvTxn, tables: LeaseTables, name: string): Steps<void> {
  if ((yield* firstClaim(txn, tables.locks, name)) === undefined)
    yield* grantToNext(txn, tables, name);
}

export interface UnlockRequest {
  readonly name: string;
  readonly token: bigint | null;
  readonly lease: bigint | null;
  readonly role: RolePrivileges;
  /** Fails unless row security allows the deletion of this row of `coord.locks`. */
  readonly checkPolicies: (row: Row) => Steps<void>;
}

/** Returns the holder or the waiter that the request names. */
export function* claimToRelease(
  txn: KvTxn,
  { locks, queue }: LeaseTables,
  { name, token, lease }: UnlockRequest,
): Steps<{ readonly claim: Claim; readonly isHolder: boolean } | undefined> {
  const holder = yield* lease === null
    ? firstClaim(txn, locks, name)
    : claimOf(txn, locks, name, lease);
  const claim = holder ?? (lease === null ? undefined : yield* claimOf(txn, queue, name, lease));
  if (claim === undefined || (token !== null && token !== holder?.number)) return undefined;
  return { claim, isHolder: holder !== undefined };
}

/** Returns whether it released the lock or removed a waiter. */
export function* unlock(txn: KvTxn, tables: LeaseTables, request: UnlockRequest): Steps<boolean> {
  const { role, checkPolicies } = request;
  const found = yield* claimToRelease(txn, tables, request);
  if (found === undefined) return false;
  const { claim, isHolder } = found;
  if (!role.isSuperuser) {
    const owning = yield* liveLease(txn, tables.leases, claim.lease);
    if (owning === undefined) return false;
    if (!mayUse(role, owning)) throw leaseDenied(claim.lease);
  }
  if (isHolder) yield* checkPolicies(rowOf(claim));
  yield* isHolder ? release(txn, tables, claim) : deleteRow(txn, tables.queue, rowOf(claim));
  return true;
}

/** Removes the leases from all queues, and then hands their locks to the next waiters. */
export function* releaseLocksOf(
  txn: KvTxn,
  tables: LeaseTables,
  leases: readonly bigint[],
): Steps<void> {
  for (const lease of leases) {
    for (const entry of yield* claimsOf(txn, tables.queue, lease))
      yield* deleteRow(txn, tables.queue, rowOf(entry));
  }
  for (const lease of leases) {
    for (const held of yield* claimsOf(txn, tables.locks, lease)) yield* release(txn, tables, held);
  }
}

function* release(txn: KvTxn, tables: LeaseTables, holder: Claim): Steps<void> {
  yield* deleteRow(txn, tables.locks, rowOf(holder));
  const beforeQueue = { readCount: txn.readCount };
  // A waiter that arrives during a long transaction must not abort it.
  if ((yield* firstClaim(txn, tables.queue, holder.name)) === undefined)
    txn.forgetReads(beforeQueue);
  else yield* grantToNext(txn, tables, holder.name);
}

/** Grants a free lock to the first waiter whose lease is live, and returns the new holder. */
function* grantToNext(txn: KvTxn, tables: LeaseTables, name: string): Steps<Claim | undefined> {
  for (;;) {
    const next = yield* firstClaim(txn, tables.queue, name);
    if (next === undefined) return undefined;
    yield* deleteRow(txn, tables.queue, rowOf(next));
    // COORD-2
    if (!isBroken('COORD-2') && (yield* liveLease(txn, tables.leases, next.lease)) === undefined)
      continue;
    const holder = { ...next, number: snapshotOf(txn) };
    yield* putRow(txn, tables.locks, rowOf(holder));
    return holder;
  }
}

/** A null `value` keeps the stored one. */
function* change(
  txn: KvTxn,
  table: TableCodec,
  claim: Claim,
  value: string | null,
  callId: bigint | null,
): Steps<void> {
  const changed = { ...claim, value: value ?? claim.value, callId };
  if (changed.value !== claim.value || callId !== claim.callId)
    yield* putRow(txn, table, rowOf(changed));
}

function snapshotOf(txn: KvTxn): bigint {
  return BigInt(must(txn.snapshotTs));
}

function rowOf({ name, number, lease, value, callId }: Claim): Row {
  return [name, number, lease, value, callId];
}

function* firstClaim(txn: KvTxn, table: TableCodec, name: string): Steps<Claim | undefined> {
  const bound = { values: [name], isInclusive: true };
  const span = indexSpan(
    table.prefix,
    keyColumnsOf(table.table, table.table.primary),
    bound,
    bound,
  );
  const stored = yield* firstIn(txn, table, span);
  return stored && readClaim(table, stored);
}

/** Both tables have a unique index on `(lease, name)`. */
function byLease({ indexes }: TableCodec): IndexCodec {
  return must(indexes[0]);
}

function* claimOf(
  txn: KvTxn,
  table: TableCodec,
  name: string,
  lease: bigint,
): Steps<Claim | undefined> {
  const { key } = must(byLease(table).entry([name, null, lease], ''));
  const value = yield* wait(txn.get(key, table.fence));
  if (value === undefined) return undefined;
  const claims: Claim[] = [];
  yield* readIndexed(txn, table, [{ key, value }], claims);
  return claims[0];
}

function* claimsOf(txn: KvTxn, table: TableCodec, lease: bigint): Steps<Claim[]> {
  const { prefix, columns } = byLease(table);
  const bound = { values: [lease], isInclusive: true };
  const span = indexSpan(prefix, columns, bound, bound);
  const claims: Claim[] = [];
  yield* eachBatch(txn, table, span, (entries) => readIndexed(txn, table, entries, claims));
  return claims;
}

function* readIndexed(
  txn: KvTxn,
  table: TableCodec,
  entries: readonly KvRow[],
  claims: Claim[],
): Steps<void> {
  const keys = entries.map((entry) => table.keyOfEntry(entry));
  const values = yield* wait(txn.getMany(keys, table.fence));
  for (const [i, key] of keys.entries())
    claims.push(readClaim(table, { key, value: must(values[i]) }));
}
