/**
 * Finds the transactions that must precede another one although their times overlap. The product promises two such
 * orders beyond strict serializability:
 *
 * - A transaction that uses `now()` sees every commit that was acknowledged before that time.
 * - A transaction that takes an advisory lock, and then commits writes, sees what the lock's previous holders have committed.
 */
import type { Step, Txn } from './history.ts';
import { keptSteps } from './history.ts';

/** Two processes can round one instant differently. */
const CLOCK_RESOLUTION_MS = 2;
const CONTROL = /^(BEGIN|SET|SAVEPOINT|RELEASE|ROLLBACK)\b/;
const CHANGED_ROWS = /^(INSERT 0|UPDATE|DELETE|MERGE) [1-9]/;
const TEMPORARY = /\btemp_\w+ (AS|ON|SELECT)/;

export interface Predecessor {
  readonly txn: Txn;
  readonly reason: 'now()' | 'advisory lock';
}

/** Returns the committed writers whose changes `txn` must see in `steps`, which are its first ones. */
export function predecessorsOf(
  txn: Txn,
  steps: readonly Step[],
  history: readonly Txn[],
): Predecessor[] {
  const nowMs = timeOf(txn) - CLOCK_RESOLUTION_MS;
  const locks = heldLocks(txn).filter((each) => steps.includes(each) && mustAdvance(txn, each));
  return history.flatMap((other): Predecessor[] => {
    if (other.session === txn.session || !other.hasEffect || other.outcome !== 'committed')
      return [];
    if ((other.steps.at(-1)?.request.receivedMs ?? Infinity) < nowMs)
      return [{ txn: other, reason: 'now()' }];
    return heldBefore(other, txn, locks) ? [{ txn: other, reason: 'advisory lock' }] : [];
  });
}

/** Returns the transaction's `now()` in milliseconds, or 0 if it has not shown it. */
function timeOf({ steps }: Txn): number {
  const shown = steps.find(({ statement, response }) => statement.showsTime && response?.rows[0]);
  return Number(shown?.response?.rows[0]?.[0] ?? 0) * 1000;
}

/** A transaction may stay at its old snapshot if it has read before the lock, and commits no write. */
function mustAdvance(txn: Txn, lock: Step): boolean {
  const hasRead = txn.steps
    .slice(0, txn.steps.indexOf(lock))
    .some(({ statement }) => statement.isEchoed !== true && !CONTROL.test(statement.sql));
  return txn.outcome === 'committed' && (!hasRead || keptSteps(txn).some(writesSharedRows));
}

function writesSharedRows({ statement: { sql, isCopy }, response }: Step): boolean {
  return !TEMPORARY.test(sql) && (isCopy === true || CHANGED_ROWS.test(response?.tag ?? ''));
}

function heldLocks(txn: Txn): Step[] {
  return keptSteps(txn).filter(
    ({ statement, response }) => statement.lock !== undefined && response?.rows[0]?.[0] !== 'f',
  );
}

/** Both held a lock until their commits. If `other` had it before `txn` asked to commit, `other` had it first. */
function heldBefore(other: Txn, txn: Txn, locks: readonly Step[]): boolean {
  const commitSent = txn.steps.at(-1)?.request.sent ?? 0;
  return locks.some(({ statement: { lock } }) =>
    heldLocks(other).some(
      ({ statement: { lock: held }, request }) =>
        request.received < commitSent &&
        held?.key === lock?.key &&
        !(held?.isShared && lock?.isShared),
    ),
  );
}
