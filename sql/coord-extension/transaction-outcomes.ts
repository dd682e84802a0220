/**
 * `coord.name_transaction()` and `coord.transaction_outcome()`. Ids belong to the role that the client acts as, so a
 * name that a SECURITY DEFINER function gives is the one that its caller asks about. In a security-restricted
 * operation, such as a trigger that the end of a lease fires, they belong to the owner.
 */
import { must } from '../../base/assert.ts';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import { SchemaMismatch } from '../../base/kv/kv-errors.ts';
import { runTransaction } from '../../base/kv/run-transaction.ts';
import type { Steps } from '../../base/steps.ts';
import { run, wait } from '../../base/steps.ts';
import { addMs } from '../../base/timestamp.ts';
import { coordTable, newestCoordTable } from '../coord/coord-tables.ts';
import type { Outcome, OutcomeId } from '../coord/outcomes/outcome-rows.ts';
import {
  RETENTION_MS,
  SWEPT_MARKER_ID,
  readOutcome,
  writeOutcome,
} from '../coord/outcomes/outcome-rows.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { TableCodec } from '../exec/tables/table-codec.ts';
import type { Datum } from '../types/datum.ts';
import { microsOfTimestamp } from '../exec/session-env.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import type { CoordFunction } from '../session/node/coord-function.ts';
import { nameArgument } from '../coord/name-argument.ts';
import { requireUndecided } from '../coord/outcomes/named-commit.ts';
import { writableBlock } from './row-access.ts';
import { REPEATABLE, RESTARTABLE } from '../functions/replay-rules.ts';

const ID_BYTES_MAX = 256;
const TXN_BYTES = 1 << 16;

interface Question extends OutcomeId {
  /** When the client began the transaction, in microseconds since 2000. Null if it did not say. */
  readonly startedAt: bigint | null;
}

function outcomeIdOf(ctx: SessionContext, given: Datum | undefined): OutcomeId {
  const id = nameArgument(given, 'transaction id', ID_BYTES_MAX);
  return { owner: ctx.settings.config.clientUser.oid, id };
}

export const NAME_TRANSACTION_FUNCTION: CoordFunction = {
  symbol: 'name_transaction',
  rule: REPEATABLE,
  declaration: 'name_transaction(id text) RETURNS void',
  *run(ctx, [given]) {
    const { owner, id } = outcomeIdOf(ctx, given);
    const block = writableBlock(ctx, 'name_transaction');
    ctx.settings.mustBeUnrestricted('name the transaction');
    const { table } = yield* coordTable(block.catalog, 'outcomes');
    // The name stays even if the check below fails. Otherwise a handler for that error could commit the work again.
    const name = (block.name ??= { owner, id, tableId: table.id, ts: ctx.shared.kv.now() });
    // An automatic retry that began after this statement would lose the name.
    block.isFresh = false;
    if (name.id !== id || name.owner !== owner) {
      const message = `the transaction is already named "${name.id}"`;
      throw new SqlError(SQLSTATE.INVALID_TRANSACTION_STATE, message, {
        hint: 'A transaction has one id, of one role.',
      });
    }
    yield* requireUndecided(ctx, block, name);
    return '';
  },
};

export const TRANSACTION_OUTCOME_FUNCTION: CoordFunction = {
  symbol: 'transaction_outcome',
  rule: RESTARTABLE,
  declaration: 'transaction_outcome(id text, started_at timestamptz DEFAULT NULL) RETURNS text',
  *run(ctx, [given, startedAt = null]) {
    const question = { ...outcomeIdOf(ctx, given), startedAt: startedAt as bigint | null };
    const { txn, catalog } = writableBlock(ctx, 'transaction_outcome');
    const own = yield* coordTable(catalog, 'outcomes');
    const { id, version } = own.table;
    const committed = catalog.hasChanged ? yield* catalog.newest.byId(id) : own.table;
    // No other transaction can see an extension that this one has created.
    if (committed === undefined) return yield* decide(ctx, txn, own, question);
    if (committed.version < version) {
      const message = 'cannot ask for an outcome in a transaction that has altered coord.outcomes';
      throw new SqlError(SQLSTATE.OBJECT_IN_USE, message, {
        hint: 'Commit the transaction first.',
      });
    }
    return yield* wait(decideSeparately(ctx, question));
  },
};

/** A retry after an unknown outcome is safe, because it finds the tombstone if there is one. */
function decideSeparately(ctx: SessionContext, question: Question): Promise<Outcome> {
  const { shared, signal } = ctx;
  const lockTimeoutMs = (): number => ctx.settings.config.lockTimeoutMs;
  const options = { txnMaxBytes: TXN_BYTES, signal, lockTimeoutMs, retry: 'ambiguous' } as const;
  return runTransaction(shared.kv, options, async (txn) => {
    const outcomes = await run(newestCoordTable(shared, 'outcomes', signal));
    try {
      return await run(decide(ctx, txn, outcomes, question));
    } catch (error) {
      if (error instanceof SchemaMismatch) shared.catalogCache.forget(error.tableId);
      throw error;
    }
  });
}

function* decide(
  ctx: SessionContext,
  txn: KvTxn,
  outcomes: TableCodec,
  question: Question,
): Steps<Outcome> {
  const known = yield* readOutcome(txn, outcomes, question);
  if (known !== undefined) return known;
  const now = must(txn.snapshotTs);
  const { owner, id, startedAt } = question;
  const offsetMicros = BigInt(Math.round(ctx.time.statement.dateOffsetMs * 1000));
  const oldest = microsOfTimestamp(addMs(now, -RETENTION_MS)) + offsetMicros;
  if (startedAt !== null && startedAt < oldest) {
    const message = `the outcome of transaction "${id}" is no longer known`;
    throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, {
      detail: 'It started more than 24 hours ago, so its outcome may have been deleted.',
      hint: 'Check the data that the transaction would have written.',
    });
  }
  const marker = { owner, id: SWEPT_MARKER_ID };
  if (startedAt === null && (yield* readOutcome(txn, outcomes, marker)) !== undefined) {
    const message = `the outcome of transaction "${id}" is not known without its start time`;
    throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, {
      detail: 'It has no outcome, but outcomes older than 24 hours have been deleted.',
      hint: 'Pass a time before the transaction began as the second argument, started_at.',
    });
  }
  yield* writeOutcome(txn, outcomes, question, {
    outcome: 'aborted',
    micros: microsOfTimestamp(now),
  });
  ctx.shared.coord.noteOutcomeWrite(ctx.shared.catalogCache.database);
  return 'aborted';
}
