/**
 * Refuses writes to a `fenced_by` table that lack a fencing token (COORD-3). A `TableWriter` can write only through
 * `guardedWrites`, and no row program writes such a table, so the check covers every statement and route. A writer
 * without a guard cannot write it.
 */
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import { run } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { fencedBy } from '../../catalog/tables/fenced-by.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';

/** The session's answers about its current transaction. */
export interface LockGuard {
  /** Whether the transaction has passed a token of the lock to `coord.fence`, and has not released the lock since. */
  hasToken(lock: string): MaybePromise<boolean>;
  /** Whether the session is restoring a dump, and may therefore load or drop the table without a token. */
  isRestoring(table: TableDescriptor, action: 'load' | 'drop'): Steps<boolean>;
}

export type RowWrites = Pick<KvTxn, 'put' | 'delete' | 'putPacked'>;

export interface GuardedWrites extends RowWrites {
  /** Throws if a write would be refused now. Absent if the table is not fenced. */
  readonly requireToken?: () => MaybePromise<void>;
}

/** Returns the transaction itself for a table that is not fenced, which therefore pays nothing per row. */
export function guardedWrites(
  table: TableDescriptor,
  txn: RowWrites,
  guard: LockGuard | undefined,
): GuardedWrites {
  const lock = fencedBy(table);
  return lock === undefined ? txn : fencedWrites(table, lock, txn, guard);
}

function fencedWrites(
  table: TableDescriptor,
  lock: NonNullable<ReturnType<typeof fencedBy>>,
  txn: RowWrites,
  guard: LockGuard | undefined,
): GuardedWrites {
  let isRestoring = false;
  const requireRestore = (): MaybePromise<void> =>
    thenMaybe(guard !== undefined && run(guard.isRestoring(table, 'load')), (isAllowed) => {
      if (!isAllowed) throw missingToken(table, lock);
      isRestoring = true;
    });
  const requireToken = (): MaybePromise<void> =>
    thenMaybe(isRestoring || (guard?.hasToken(lock) ?? false), (isAllowed) =>
      isAllowed ? undefined : requireRestore(),
    );
  return {
    requireToken,
    put: (key, value, fence) => thenMaybe(requireToken(), () => txn.put(key, value, fence)),
    delete: (key, fence) => thenMaybe(requireToken(), () => txn.delete(key, fence)),
    putPacked: (part, fence) => thenMaybe(requireToken(), () => txn.putPacked(part, fence)),
  };
}

export function missingToken({ schema, name }: TableDescriptor, lock: string): SqlError {
  return new SqlError(
    SQLSTATE.STALE_FENCING_TOKEN,
    `cannot change table "${name}" without a current fencing token of lock "${lock}"`,
    {
      schema,
      table: name,
      hint: 'Acquire the lock, and pass its token to coord.fence earlier in the same transaction.',
    },
  );
}
