/**
 * The advisory lock functions: `pg_advisory_lock`, `pg_advisory_unlock` and their variants. A lock is identified by one
 * bigint or by two integers. Its internal name is one byte for which of the two forms it has (`objsubid` in
 * `pg_locks`), followed by eight bytes for the numbers.
 */
import type { Datum } from '../../types/datum.ts';
import { BOOL, INT4, INT8, VOID } from '../../types/sql-type.ts';
import type { AdvisoryLock } from '../eval-context.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { entry } from '../function-entry.ts';

const VOLATILE = { volatility: 'volatile' } as const;
const NAMES = [[INT8], [INT4, INT4]] as const;

function nameOf([first, second]: readonly Datum[]): string {
  const bytes = Buffer.alloc(9);
  if (typeof first === 'bigint') {
    bytes[0] = 1;
    bytes.writeBigInt64BE(first, 1);
  } else {
    bytes[0] = 2;
    bytes.writeInt32BE(Number(first), 1);
    bytes.writeInt32BE(Number(second), 5);
  }
  return bytes.toString('latin1');
}

function lockEntries(lock: AdvisoryLock): FunctionEntry[] {
  const { isTry, isOfTransaction, isShared } = lock;
  const what = `pg_${isTry ? 'try_' : ''}advisory_${isOfTransaction ? 'xact_' : ''}lock`;
  return NAMES.map((types) =>
    entry(
      isShared ? `${what}_shared` : what,
      types,
      isTry ? BOOL : VOID,
      (args, ctx) => {
        const isLocked = ctx.advisory.lock(nameOf(args), lock);
        return isTry ? isLocked : '';
      },
      VOLATILE,
    ),
  );
}

const EITHER = [false, true] as const;

const LOCKS = EITHER.flatMap((isTry) =>
  EITHER.flatMap((isOfTransaction) =>
    EITHER.flatMap((isShared) => lockEntries({ isTry, isOfTransaction, isShared })),
  ),
);

const UNLOCKS = EITHER.flatMap((isShared) =>
  NAMES.map((types) =>
    entry(
      isShared ? 'pg_advisory_unlock_shared' : 'pg_advisory_unlock',
      types,
      BOOL,
      (args, ctx) => ctx.advisory.unlock(nameOf(args), isShared),
      VOLATILE,
    ),
  ),
);

export const ADVISORY_FUNCTIONS: readonly FunctionEntry[] = [
  ...LOCKS,
  ...UNLOCKS,
  entry(
    'pg_advisory_unlock_all',
    [],
    VOID,
    (_args, ctx) => {
      ctx.advisory.unlockAll();
      return '';
    },
    VOLATILE,
  ),
];
