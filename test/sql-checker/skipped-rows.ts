/**
 * Decides which rows a `SKIP LOCKED` scan was allowed to leave out. The oracle hides those rows, and the scan must then
 * give the same result. A row may be left out for two reasons:
 *
 * - Another transaction may have had it locked.
 * - The scan is a claim that returned a row, and a concurrent transaction enqueued the missing one. This does not apply
 *   if the scan's own transaction enqueues a row, or has asked for SERIALIZABLE.
 *
 * A replay repeats the scan, so a lock counts until the scan's transaction ends. The lock of the statement that made a
 * row match does not count that long. It would excuse every write skew.
 */
import type { Step, Txn } from './history.ts';
import type { Recording } from './player.ts';

/** Marks the place in a `WHERE` clause at which the oracle hides rows. */
export const SKIPPED = '/* skipped */';

/** A scan can lock only rows that satisfy this part of its condition, because these columns never change. */
const FIXED_CONDITION = /\b(id|kind) = \{\d+\}/;

/** Returns the statement for the oracle. `hasFaults` means that the locks of any past transaction may linger. */
export function withoutSkipped(
  step: Step,
  txn: Txn,
  history: readonly Txn[],
  { hasFaults }: Recording,
): string {
  const { statement, response } = step;
  if (!statement.sql.includes(SKIPPED)) return statement.sql;
  const returned = (response?.rows ?? []).map(([id]) => Number(id));
  const mayBeClaim = txn.level !== 'SERIALIZABLE' && statement.queue?.kind === 'claim';
  const isClaim = mayBeClaim && returned.length > 0 && !addsJobs(txn);
  const reasons = hasFaults ? ['true'] : ['false'];
  for (const other of history) {
    // A rollback releases its locks in the background.
    const hasEnded = other.outcome === 'committed' && other.end < txn.begin;
    if (other.session === txn.session && other.outcome === 'committed') continue;
    if (other === txn || hasEnded) continue;
    for (const { statement: each, response: result, request } of other.steps) {
      const access = each.queue;
      if (access === undefined || request.sent > txn.end) continue;
      if (!('id' in access)) {
        // A scan that found nothing may still have locked rows in a replay, which then aborted its transaction.
        if (result?.tag?.endsWith(' 0') !== true || other.outcome !== 'committed')
          reasons.push(FIXED_CONDITION.exec(each.sql)?.[0] ?? 'true');
        continue;
      }
      const wasLocked = access.kind === 'enqueue' && request.sent < step.request.received;
      if (access.kind === 'lock' || wasLocked || isClaim) reasons.push(`id = ${access.id}`);
    }
  }
  const visible = `AND (id IN (${[-1, ...returned].join()}) OR NOT (${reasons.join(' OR ')}))`;
  return statement.sql.replace(SKIPPED, visible);
}

/** Whether the transaction certainly committed a new job. */
function addsJobs({ outcome, steps }: Txn): boolean {
  if (outcome !== 'committed') return false;
  const lastRollback = steps.findLastIndex(({ statement }) => statement.sql.startsWith('ROLLBACK'));
  return steps.slice(lastRollback + 1).some(({ statement }) => statement.queue?.kind === 'insert');
}
