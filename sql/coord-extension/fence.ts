/** `coord.fence(name, token)`: lets the transaction commit only while the lock is granted with this token. */
import type { TableFence } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key } from '../../base/span.ts';
import { pointSpan } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { privilegesOfRole } from '../catalog/roles/role-privileges.ts';
import { LOCK_NAME_BYTES_MAX } from '../catalog/tables/fenced-by.ts';
import { coordTable } from '../coord/coord-tables.ts';
import { isLive, readLease } from '../coord/leases/lease-rows.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import type { AcceptedToken, FencingToken } from '../coord/fencing/fencing-tokens.ts';
import { FencingTokens } from '../coord/fencing/fencing-tokens.ts';
import type { TransactionBlock } from '../session/transaction/transaction-block.ts';
import type { CoordFunction } from '../session/node/coord-function.ts';
import { required } from './lease-functions.ts';
import { nameArgument } from '../coord/name-argument.ts';
import { isGrantedNow, staleToken } from '../coord/fencing/stale-tokens.ts';
import { REPEATABLE } from '../functions/replay-rules.ts';

export const FENCE_FUNCTION: CoordFunction = {
  symbol: 'fence',
  rule: REPEATABLE,
  // It is not STRICT, because a NULL token would then skip the check.
  declaration: 'fence(name text, token bigint) RETURNS boolean',
  *run(ctx, args) {
    const lock = nameArgument(args[0], 'lock name', LOCK_NAME_BYTES_MAX);
    const token = required(args[1], 'fencing token') as bigint;
    const block = ctx.ensureBlock();
    if (block.asOf !== undefined) {
      throw new SqlError(
        SQLSTATE.INVALID_TRANSACTION_STATE,
        'cannot check a fencing token with a historical or imported snapshot',
        { hint: 'Call coord.fence in a transaction that reads current data.' },
      );
    }
    const tokens = (block.fencingTokens ??= new FencingTokens());
    const found =
      tokens.findUntouched(block.txn, lock, token) ??
      (yield* checkGrant(ctx, tokens, { lock, token }));
    const { user } = ctx.settings.config;
    if (!privilegesOfRole(yield* block.catalog.roles(), user.oid).hasPrivilegesOf(found.owner)) {
      throw new SqlError(
        SQLSTATE.INSUFFICIENT_PRIVILEGE,
        `permission denied for the fencing token of lock "${lock}"`,
        { hint: 'Use the role that owns the lease of the lock, or a member of that role.' },
      );
    }
    if (!tokens.isAccepted(lock, token)) tokens.accept(found);
    return true;
  },
};

/** COORD-3: adds an existence check on the grant to the read set, where it is validated with the commit. */
function* checkGrant(
  ctx: SessionContext,
  tokens: FencingTokens,
  { lock, token }: Pick<FencingToken, 'lock' | 'token'>,
): Steps<AcceptedToken> {
  const block = ctx.ensureBlock();
  const { txn } = block;
  const locks = yield* coordTable(block.catalog, 'locks');
  const key = locks.primaryKey([lock, token]);
  const asked = { lock, token, key, table: locks.fence, isOwnWrite: txn.wrote(key) };
  const value = isBroken('COORD-3')
    ? yield* readUnvalidated(block, key, locks.fence)
    : yield* wait(txn.requireRow(key, locks.fence));
  if (value === undefined) {
    // The lock may have been granted after the snapshot. The statement then restarts at a newer one.
    if (!asked.isOwnWrite && !block.isReadOnly && (yield* isGrantedNow(ctx, asked)))
      throw new KvError('snapshot_moved', 'the lock was granted after this transaction began');
    throw staleToken(asked);
  }
  if (!asked.isOwnWrite) tokens.noteChecked(asked);
  const [, , lease = null] = locks.readRow({ key, value });
  const leases = yield* coordTable(block.catalog, 'leases');
  const leaseKey = leases.primaryKey([lease]);
  const stored = yield* readUnvalidated(block, leaseKey, leases.fence);
  if (stored === undefined) throw staleToken(asked);
  const found = readLease(leases, { key: leaseKey, value: stored });
  if (!isLive(leases, found)) throw staleToken(asked);
  return { ...asked, owner: found.owner };
}

/** Reads a row so that a later write neither conflicts with the transaction nor waits for it. */
function* readUnvalidated(
  { txn }: TransactionBlock,
  key: Key,
  table: TableFence,
): Steps<Uint8Array | undefined> {
  const { readCount } = txn;
  // Unlike `get`, this takes no reservation.
  const [version] = yield* wait(txn.getVersions([key], table));
  txn.forgetReads({ readCount }, pointSpan(key));
  return version?.value;
}
