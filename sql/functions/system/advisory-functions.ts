/**
 * The advisory lock functions: `pg_advisory_lock`, `pg_advisory_unlock` and their variants. A lock is identified by one
 * bigint or by two integers. Its internal name is one byte for which of the two forms it has (`objsubid` in
 * `pg_locks`), followed by eight bytes for the numbers.
 */
import type { Value } from '../../types/datum.ts';
import { BOOL, INT4, INT8, VOID } from '../../types/sql-type.ts';
import type { AdvisoryLock } from '../session-hooks.ts';
import type { EvalContext } from '../eval-context.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { entry } from '../function-entry.ts';
import type { SqlType } from '../../types/sql-type.ts';

const VOLATILE = { volatility: 'volatile' } as const;
/** Declares the overloads that identify a lock by one `int8` and by two `int4`. */
function byLockName<T extends Value>(
  name: string,
  result: SqlType<T>,
  run: (lock: string, ctx: EvalContext) => T,
): FunctionEntry[] {
  return [
    entry(name, [INT8], result, (key, ctx) => run(advisoryLockName(key), ctx), VOLATILE),
    entry(
      name,
      [INT4, INT4],
      result,
      (first, second, ctx) => run(advisoryLockName(first, second), ctx),
      VOLATILE,
    ),
  ];
}

export function advisoryLockName(first: bigint | number, second = 0): string {
  const bytes = Buffer.alloc(9);
  if (typeof first === 'bigint') {
    bytes[0] = 1;
    bytes.writeBigInt64BE(first, 1);
  } else {
    bytes[0] = 2;
    bytes.writeInt32BE(first, 1);
    bytes.writeInt32BE(second, 5);
  }
  return bytes.toString('latin1');
}

function lockEntries(lock: AdvisoryLock): FunctionEntry[] {
  const { isTry, isOfTransaction, isShared } = lock;
  const what = `pg_${isTry ? 'try_' : ''}advisory_${isOfTransaction ? 'xact_' : ''}lock`;
  const name = isShared ? `${what}_shared` : what;
  if (isTry) return byLockName(name, BOOL, (key, ctx) => ctx.advisory.lock(key, lock));
  return byLockName(name, VOID, (key, ctx) => {
    ctx.advisory.lock(key, lock);
    return '';
  });
}

const EITHER = [false, true] as const;

const LOCKS = EITHER.flatMap((isTry) =>
  EITHER.flatMap((isOfTransaction) =>
    EITHER.flatMap((isShared) => lockEntries({ isTry, isOfTransaction, isShared })),
  ),
);

const UNLOCKS = EITHER.flatMap((isShared) =>
  byLockName(isShared ? 'pg_advisory_unlock_shared' : 'pg_advisory_unlock', BOOL, (key, ctx) =>
    ctx.advisory.unlock(key, isShared),
  ),
);

export const ADVISORY_FUNCTIONS: readonly FunctionEntry[] = [
  ...LOCKS,
  ...UNLOCKS,
  entry(
    'pg_advisory_unlock_all',
    [],
    VOID,
    (ctx) => {
      ctx.advisory.unlockAll();
      return '';
    },
    VOLATILE,
  ),
];
