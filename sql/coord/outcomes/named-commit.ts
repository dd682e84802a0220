/** The part of COMMIT that records the outcome of a transaction that `coord.name_transaction()` has named. */
import { must } from '../../../base/assert.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { addMs } from '../../../base/timestamp.ts';
import { coordTable } from '../coord-tables.ts';
import type { Outcome, OutcomeId, TransactionName } from './outcome-rows.ts';
import {
  RETENTION_MS,
  decodeOutcome,
  outcomeKey,
  readOutcome,
  writeOutcome,
} from './outcome-rows.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { microsOfTimestamp } from '../../exec/session-env.ts';
import type { CoordBlock, CoordSession } from '../coord-services.ts';

/** Adds the outcome to the block's writes. It runs at commit, so that no savepoint can undo it. */
export function* writeCommitted(
  ctx: CoordSession,
  { txn, catalog }: CoordBlock,
  name: TransactionName,
): Steps<void> {
  const outcomes = yield* coordTable(catalog, 'outcomes');
  // As a read of the last statement, this might reserve the key, and a question would have to wait for that.
  txn.beginStatement({});
  const known = yield* readOutcome(txn, outcomes, name);
  if (known !== undefined) throw alreadyDecided(name, known);
  // A tombstone that was written after the naming may have been swept before so late a snapshot.
  if (must(txn.snapshotTs) > addMs(name.ts, RETENTION_MS)) {
    const message = `transaction "${name.id}" was named too long ago to commit`;
    throw new SqlError(SQLSTATE.NAMED_TRANSACTION_ABORTED, message, {
      hint: 'A named transaction must commit within 24 hours. Run it again with a new id.',
    });
  }
  const micros = microsOfTimestamp(ctx.shared.kv.now());
  yield* writeOutcome(txn, outcomes, name, { outcome: 'committed', micros });
  ctx.shared.coord.noteOutcomeWrite(catalog.database);
}

/** Replaces a commit's conflict with an error that is not retried, if the block's name has an outcome. */
export function* explainNamedConflict(
  ctx: CoordSession,
  block: CoordBlock,
  error: unknown,
): Steps<void> {
  const { name } = block;
  if (name !== undefined && error instanceof KvError && error.retry !== 'never')
    yield* requireUndecided(ctx, block, name);
}

/** Checks the newest committed state, without adding to the transaction's reads. */
export function* requireUndecided(
  ctx: CoordSession,
  { catalog }: CoordBlock,
  name: TransactionName,
): Steps<void> {
  const { kv, catalogCache } = ctx.shared;
  for (;;) {
    const table = yield* catalog.newest.byId(name.tableId);
    // The block itself has created the extension, or another one has dropped it.
    if (table?.kind !== 'table') return;
    const outcomes = codecOf(table);
    const key = outcomeKey(outcomes, name);
    try {
      const value = yield* wait(kv.latestGet(key, outcomes.fence, ctx.signal));
      const known = decodeOutcome(outcomes, key, value);
      if (known !== undefined) throw alreadyDecided(name, known);
      return;
    } catch (error) {
      if (!(error instanceof SchemaMismatch)) throw error;
      catalogCache.forget(table.id);
    }
  }
}

function alreadyDecided({ id }: OutcomeId, outcome: Outcome): SqlError {
  if (outcome === 'committed') {
    const message = `transaction "${id}" has already committed`;
    return new SqlError(SQLSTATE.NAMED_TRANSACTION_COMMITTED, message, {
      hint: 'Do not repeat its work. Give a different transaction a new id.',
    });
  }
  return new SqlError(SQLSTATE.NAMED_TRANSACTION_ABORTED, `transaction "${id}" has been aborted`, {
    detail: 'coord.transaction_outcome() was called for this id before it had committed.',
    hint: 'Run the transaction again with a new id.',
  });
}
