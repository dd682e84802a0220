/**
 * Keeps a statement from combining a sequence number or a clock reading with rows that committed after it was drawn
 * (TXN-41). An invoice could otherwise include usage from after its own time.
 *
 * PostgreSQL reads a statement's rows as of its start, except for those that it locks. Here a statement can see newer
 * ones: in a restart, in a replay, or because a wait has moved the snapshot. Each of those ends with a check of its reads.
 */
import { must } from '../../../base/assert.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import type { AttributedRead, ReadSelection } from '../../../base/kv/selected-reads.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { TS_ZERO, type Timestamp, maxTimestamp } from '../../../base/timestamp.ts';
import { type TableDescriptor, storageIdOf } from '../../catalog/descriptors.ts';
import { FIRST_OBJECT_ID } from '../../catalog/store/catalog-keys.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { SessionWith } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import type { LoggedStatement } from './block-log.ts';
import { BlockStatement, type Horizon } from './block-statement.ts';
import { OutdatedDraws } from './draw-order.ts';
import { hasPrefix } from '../../../base/span.ts';

export function horizonOf({ snapshotTs = TS_ZERO, lockCount }: SessionTxn): Horizon {
  return { ts: snapshotTs, lockCount };
}

/** Returns true if a restart of the statement that begins now can replace all values that the transaction has drawn. */
export function ownsDraws({
  block,
  recorder,
  statement,
}: SessionWith<'block' | 'recorder' | 'statement'>): boolean {
  return (block?.drawOrder.hasDrawn ?? statement?.hasTimeLiteral) !== true && !recorder.isReplaying;
}

/** After a wait at a statement's start, `now()` must not be older than the rows of the awaited writers (TXN-27). */
export function renewTime(ctx: SessionWith<'recorder' | 'time'>, block: TransactionBlock): void {
  if (!block.drawOrder.hasDrawn && !ctx.recorder.isReplaying)
    block.drawOrder.forgetValues(ctx.time, block.txn);
}

/** Throws `OutdatedDraws` if the running statement has read rows beyond the horizon that are newer than a drawn value. */
export function* checkStatement(
  { block, recorder, statement }: SessionWith<'block' | 'recorder' | 'statement'>,
  { ts, lockCount }: Horizon,
): Steps<void> {
  const running = recorder.replayed?.statement ?? statement;
  if (block !== undefined) yield* check(block, ts, new Map([[running, lockCount]]));
}

/**
 * Runs a schema change that a query of the same statement follows. If the change has waited while the transaction has a
 * time, returns the horizon for that query.
 */
export function* horizonAfter(
  ctx: SessionWith<'block' | 'shared.kv'>,
  change: Steps<unknown>,
): Steps<Horizon | undefined> {
  const [ts, waitCount] = [ctx.shared.kv.now(), ctx.block?.txn.waitCount ?? 0];
  yield* change;
  const { block } = ctx;
  if (block === undefined || block.txn.waitCount === waitCount) return undefined;
  return block.drawOrder.hasTime ? { ts, lockCount: block.txn.lockCount } : undefined;
}

/** Checks the query that follows `horizonAfter`. The catalog and the old rows of `table` do not affect its result. */
export function* checkFill(
  { block, statement }: SessionWith<'block' | 'statement'>,
  { ts, lockCount }: Horizon,
  table: TableDescriptor,
): Steps<void> {
  const isExempt = (id: number): boolean => id < FIRST_OBJECT_ID || id === storageIdOf(table);
  if (block !== undefined) yield* check(block, ts, new Map([[statement, lockCount]]), isExempt);
}

/**
 * Runs the query of a refresh. Its reservations can move the snapshot at any row, so the check must follow the last one.
 * With `mayRenew`, a failed check restarts the query with a new time.
 */
export function* checkingFill<T>(
  ctx: SessionWith<'block' | 'effects' | 'statement' | 'shared.kv'>,
  fill: Steps<T>,
  view: TableDescriptor,
  mayRenew: boolean,
): Steps<T> {
  const { txn, drawOrder, copies } = must(ctx.block);
  const { timeUses } = drawOrder;
  const [ts, waitCount, effects] = [ctx.shared.kv.now(), txn.waitCount, ctx.effects.mark()];
  const result = yield* fill;
  if (copies?.skipsTimeCheck(txn) === true) return result;
  const renews = mayRenew && ctx.effects.canRewind(effects, 'restart');
  if (drawOrder.timeUses === timeUses || (!renews && txn.waitCount === waitCount)) return result;
  try {
    yield* checkFill(ctx, { ts: renews ? TS_ZERO : ts, lockCount: txn.lockCount }, view);
  } catch (error) {
    throw renews && error instanceof OutdatedDraws
      ? new KvError('snapshot_moved', error.message)
      : error;
  }
  return result;
}

/**
 * Returns the error to report for a failed statement. Rows that are too new for a drawn value can cause a data exception,
 * a violation of NOT NULL, CHECK or EXCLUDE, or a routine's exception. The error is then `OutdatedDraws`.
 */
export function* checkFailure(
  ctx: SessionWith<'block' | 'recorder' | 'statement'>,
  horizon: Horizon | undefined,
  error: unknown,
): Steps<unknown> {
  const isOfValues = error instanceof SqlError && /^(22|23502|23514|23P01|P0)/.test(error.sqlState);
  try {
    if (horizon !== undefined && isOfValues) yield* checkStatement(ctx, horizon);
    return error;
  } catch (conflict) {
    return conflict;
  }
}

/**
 * Like `checkStatement`, for the statements of a replay. A pure query needs no check, because its response is the same
 * as before. If a kept value was drawn after a write, that write must not see a newer version of its row (TXN-42).
 */
export function checkReplay(
  block: TransactionBlock,
  statements: readonly LoggedStatement[],
  ts: Timestamp,
  keepsValues: boolean,
): Steps<void> {
  const isOrdered = keepsValues && !isBroken('TXN-42 replay');
  const lastDraw = isOrdered ? statements.findLastIndex(({ drawn }) => drawn.followsLocks) : -1;
  const checked: ExemptLocks = new Map();
  for (const [i, { source, lockCount }] of statements.entries())
    if (source.statement.isPure !== true)
      checked.set(source.statement, i > lastDraw ? lockCount : undefined);
  return check(block, ts, checked);
}

/** The statements to check, each with the locks whose rows may be newer. The first statement has the fewest. */
type ExemptLocks = Map<object | undefined, number | undefined>;

function* check(
  { txn, drawOrder }: TransactionBlock,
  ts: Timestamp,
  checked: ExemptLocks,
  isExempt?: (tableId: number) => boolean,
): Steps<void> {
  const since = maxTimestamp(ts, drawOrder.draws.firstTs);
  if (since >= (txn.snapshotTs ?? TS_ZERO) || checked.size === 0 || isBroken('TXN-41')) return;
  const [fewest] = checked.values();
  const selection: ReadSelection = {
    includes: (tableId, _isScan, read) => {
      // A deferred foreign key reports its missing row at the commit.
      if (read.isFailedCheck === true || isExempt?.(tableId) === true) return false;
      return (
        read.statement === undefined ||
        (checked.has(read.statement) && !findsRowsToLock(tableId, read))
      );
    },
    exemptLocks: (statement) => (statement === undefined ? fewest : checked.get(statement)),
    locksScannedRows: (tableId, statement) =>
      statement instanceof BlockStatement && statement.scans?.get(tableId) !== undefined,
  };
  const conflict = yield* wait(txn.findChangedRead(selection, since));
  if (conflict !== undefined)
    throw new OutdatedDraws(conflict.key, conflict.statement, conflict.read, conflict.tableIds);
}

/**
 * If a statement locks every row that it takes from a table, only those rows affect it. Each lock adds a read of its row
 * without a filter, so the table's other reads need no check.
 */
function findsRowsToLock(tableId: number, { statement, start, filter }: AttributedRead): boolean {
  const rowPrefix = statement instanceof BlockStatement ? statement.scans?.get(tableId) : undefined;
  return rowPrefix !== undefined && (filter !== undefined || !hasPrefix(start, rowPrefix));
}
