/** `coord.lock`, `coord.try_lock` and `coord.unlock`. */
import { cancellationOf } from '../../base/cancellation.ts';
import type { TableFence } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { type MaybePromise, thenMaybe } from '../../base/maybe-promise.ts';
import { run, wait, type Steps } from '../../base/steps.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { RolePrivileges } from '../catalog/roles/role-privileges.ts';
import { LOCK_NAME_BYTES_MAX } from '../catalog/tables/fenced-by.ts';
import { coordTable } from '../coord/coord-tables.ts';
import { msOf } from '../coord/leases/lease-rows.ts';
import { inOwnTransaction, leaseTablesIn, type LeaseTables } from '../coord/leases/lease-tables.ts';
import { claimToRelease, unlock, type UnlockRequest } from '../coord/locks/lock-queue.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Datum, Interval, Row } from '../types/datum.ts';
import { tryNewerSnapshot } from '../session/run/newer-snapshot.ts';
import type { SessionTimer } from '../exec/session-env.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import type { TransactionBlock } from '../session/transaction/transaction-block.ts';
import { roleAfterWait } from './after-wait.ts';
import type { CallSite, CoordFunction } from '../session/node/coord-function.ts';
import { currentRole, required } from './lease-functions.ts';
import { nameArgument } from '../coord/name-argument.ts';
import { requireRowAllowed, writableBlock } from './row-access.ts';
import { REPEATABLE, RESTARTABLE } from '../functions/replay-rules.ts';
import { rememberGrant } from '../coord/locks/lock-holders.ts';

const LOCK_VALUE_BYTES_MAX = 1 << 20;
const TIMEOUT_MAX_MS = 3_600_000;
const PARAMETERS = 'name text, lease bigint, value text DEFAULT NULL';

export const LOCK_FUNCTIONS: readonly CoordFunction[] = [
  {
    symbol: 'lock',
    rule: RESTARTABLE,
    declaration: `lock(${PARAMETERS}, timeout interval DEFAULT NULL) RETURNS bigint`,
    run: (ctx, args, site) => acquire(ctx, args, site, 'lock'),
  },
  {
    symbol: 'try_lock',
    rule: RESTARTABLE,
    declaration: `try_lock(${PARAMETERS}) RETURNS bigint`,
    run: (ctx, args, site) => acquire(ctx, args, site, 'try_lock'),
  },
  {
    symbol: 'unlock',
    rule: REPEATABLE,
    declaration:
      'unlock(name text, token bigint DEFAULT NULL, lease bigint DEFAULT NULL) RETURNS boolean',
    *run(ctx, [given, token = null, lease = null]) {
      const name = nameArgument(given, 'lock name', LOCK_NAME_BYTES_MAX);
      const { catalog, isExplicit } = writableBlock(ctx, 'unlock');
      const tables = yield* leaseTablesIn(catalog);
      const isReleased = yield* unlockInBlock(ctx, tables, {
        name,
        token: token as bigint | null,
        lease: lease as bigint | null,
        role: yield* currentRole(ctx),
        checkPolicies: (row) =>
          requireRowAllowed(ctx, tables.locks.table, 'delete', row, `lock "${name}"`),
      });
      // A block keeps the lock until it commits.
      if (isReleased && !isExplicit) ctx.advisory.group.leaseLocks?.delete(name);
      return isReleased;
    },
  },
];

function* acquire(
  ctx: SessionContext,
  args: readonly Datum[],
  site: CallSite,
  fn: 'lock' | 'try_lock',
): Steps<Datum> {
  const name = nameArgument(args[0], 'lock name', LOCK_NAME_BYTES_MAX);
  const lease = required(args[1], 'lease id') as bigint;
  const value = valueArgument(args[2]);
  const timeoutMs = timeoutArgument(args[3]);
  const block = writableBlock(ctx, fn);
  if (fn === 'lock') {
    requireUnused(block);
    // The lock's owner may need further turns before it unlocks.
    ctx.turn.end();
  }
  const role = yield* currentRole(ctx);
  const row = [name, 0n, lease, value, null];
  const fence = yield* requireLockAllowed(ctx, row);
  const recheck = (): MaybePromise<RolePrivileges> => run(recheckLock(ctx, site, role, row));
  const locks = ctx.shared.coord.locksOf(block.catalog.database);
  const limit = new WaitLimit(ctx);
  // Once its rights are verified, only a revocation that `recheck` finds ends the wait (ACCESS-1).
  const beginWait =
    fn === 'lock' ? () => thenMaybe(ctx.rights.afterGather(), () => limit.begin()) : undefined;
  try {
    const call = { name, lease, value, role, checked: fence, signal: ctx.signal, beginWait };
    const { lockTimeoutMs } = ctx.settings.config;
    const acquiring = locks.acquire({ ...call, recheck, timeoutMs, lockTimeoutMs });
    const token = yield* wait(ctx.idleness.during(acquiring));
    if (token !== undefined) rememberGrant(ctx.advisory.group, { name, lease, number: token });
    return token ?? null;
  } finally {
    limit.end();
  }
}

/** Applies the policies of `coord.locks` to a new row, and returns the version of the table that has them. */
function* requireLockAllowed(ctx: SessionContext, row: Row): Steps<TableFence> {
  const block = ctx.ensureBlock();
  const { table, fence } = yield* coordTable(block.catalog, 'locks');
  if (table.rowSecurity?.isEnabled === true)
    yield* ctx.inBlock(block, checkPolicies(ctx, table, row));
  return fence;
}

function* recheckLock(
  ctx: SessionContext,
  site: CallSite,
  before: RolePrivileges,
  row: Row,
): Steps<RolePrivileges> {
  yield* requireLockAllowed(ctx, row);
  return yield* roleAfterWait(ctx, site, before);
}

/**
 * Releases a lock in the session's transaction. The lock may have been granted after the snapshot, as by
 * `coord.try_lock` in the same transaction. The snapshot then advances, or the transaction aborts.
 */
function* unlockInBlock(
  ctx: SessionContext,
  tables: LeaseTables,
  request: UnlockRequest,
): Steps<boolean> {
  const block = ctx.ensureBlock();
  const { txn, catalog } = block;
  const { readCount, snapshotTs } = txn;
  if (yield* unlock(txn, tables, request)) return true;
  // A snapshot that this call has taken is recent enough, and no other transaction sees a new installation.
  if (snapshotTs === undefined || (yield* catalog.newest.byId(tables.locks.table.id)) === undefined)
    return false;
  const database = ctx.shared.coord.database(catalog.database);
  const claimNow = inOwnTransaction(database, ctx.signal, (own, newest) =>
    claimToRelease(own, newest, request),
  );
  if ((yield* wait(claimNow)) === undefined) return false;
  txn.forgetReads({ readCount });
  const conflict = yield* tryNewerSnapshot(block);
  if (conflict !== undefined) throw conflict;
  return yield* unlock(txn, tables, request);
}

/** A snapshot from before the grant would show neither the lock nor the writes of its previous holder. */
function requireUnused({ txn, tableLocks }: TransactionBlock): void {
  if (txn.snapshotTs === undefined && !txn.hasWrites && tableLocks.length === 0) return;
  throw new SqlError(
    SQLSTATE.ACTIVE_SQL_TRANSACTION,
    'coord.lock() cannot run in a transaction that has already read or written data',
    {
      detail: 'The transaction would keep its snapshot and its row locks during the wait.',
      hint: 'Get the lease in an earlier transaction, and pass its id as a parameter or a constant.',
    },
  );
}

/** A policy may read tables, so it runs in a block of its own. The caller's transaction must not get a snapshot. */
function* checkPolicies(ctx: SessionContext, locks: TableDescriptor, row: Row): Steps<void> {
  const block = ctx.beginBlock(false, { isReadOnly: true });
  try {
    yield* requireRowAllowed(ctx, locks, 'insert', row, `lock "${row[0] as string}"`);
  } finally {
    block.rollback();
    block.releaseMemory();
  }
}

function valueArgument(value: Datum | undefined): string | null {
  if (typeof value !== 'string') return null;
  if (Buffer.byteLength(value) <= LOCK_VALUE_BYTES_MAX) return value;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'lock value is too long', {
    hint: `Use at most ${LOCK_VALUE_BYTES_MAX} bytes.`,
  });
}

function timeoutArgument(value: Datum | undefined): number | undefined {
  if (value === null || value === undefined) return undefined;
  const ms = msOf(value as Interval);
  if (ms >= 0 && ms <= TIMEOUT_MAX_MS) return ms;
  const message = 'argument "timeout" must be between 0 and 1 hour';
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, {
    hint: 'Omit it to wait without a limit.',
  });
}

/** Ends a wait on cancellation, after `lock_timeout`, or when the client closes its side of the connection. */
class WaitLimit {
  readonly #ctx: SessionContext;
  readonly #signal: AbortSignal;
  #abort: AbortController | undefined;
  #timer: SessionTimer | undefined;

  constructor(ctx: SessionContext) {
    this.#ctx = ctx;
    this.#signal = ctx.signal;
  }

  begin(): AbortSignal {
    const { settings, shared, inputEnd } = this.#ctx;
    const abort = (this.#abort = new AbortController());
    const { lockTimeoutMs } = settings.config;
    if (lockTimeoutMs > 0) {
      this.#timer = shared.env.scheduler.after(lockTimeoutMs, () => {
        abort.abort(new KvError('lock_timeout', 'the lock was not granted in time'));
      });
    }
    cancellationOf(this.#signal).onCancel(this.#onCancel);
    inputEnd.onCancel(this.#onCancel);
    if (this.#signal.aborted || inputEnd.isCancelled) this.#onCancel();
    return abort.signal;
  }

  end(): void {
    this.#timer?.cancel();
    cancellationOf(this.#signal).offCancel(this.#onCancel);
    this.#ctx.inputEnd.offCancel(this.#onCancel);
  }

  readonly #onCancel = (): void => {
    const reason: unknown = this.#signal.reason;
    this.#abort?.abort(reason ?? new SqlError('08006', 'connection to client lost'));
  };
}
