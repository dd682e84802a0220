/** Binds a session's statement, loading the names that it needs. */
import type { Steps } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { EvaluationWait } from '../../exec/evaluation-wait.ts';
import type { SessionContext, CatalogContext } from '../state/session-context.ts';
import { type HistoricalCatalog, StatementNames } from '../catalog/planner-names.ts';
import { fallBackToHistoricalSchema } from './historical-reads.ts';
import { MARKERS_SPAN } from '../../catalog/store/catalog-keys.ts';
import { retryBinding } from '../../catalog/binding-retry.ts';
import { mayBeNewerThanSnapshot, tryNewerSnapshot } from './newer-snapshot.ts';

/**
 * Repeats `attempt` until all the names that it needs are loaded, and returns its result with those names. `then` holds
 * the catalogs of the statement's AS OF SYSTEM TIME clauses. `newTableId` is the table that the statement has created.
 */
export function* withNames<T>(
  ctx: CatalogContext & Pick<SessionContext, 'presentBlock'>,
  attempt: (names: StatementNames) => Steps<T>,
  then: readonly HistoricalCatalog[] = [],
  newTableId?: number,
): Steps<{ readonly value: T; readonly names: StatementNames }> {
  const back = then.map(({ catalog }) => catalog);
  if (ctx.block?.asOf !== undefined) back.push(ctx.block.catalog);
  let names = new StatementNames(ctx, then, newTableId);
  const { block } = ctx;
  const readCount = block?.txn.readCount ?? 0;
  let mayAdvance = back.length === 0;
  /** Throws the error, or prepares another attempt with a different version of the catalog. */
  const fallBack = function* (error: SqlError): Steps<void> {
    if (mayAdvance && block?.catalog.isPrivate === true && mayBeNewerThanSnapshot(ctx, error)) {
      mayAdvance = false;
      // The failed lookup must not keep the snapshot from advancing. The next attempt repeats it.
      for (const part of ['names', 'descriptors', 'schemas'] as const)
        block.txn.forgetReads({ readCount }, block.catalog.keys.span(part));
      block.txn.forgetReads({ readCount }, MARKERS_SPAN);
      block.catalog.refresh();
      const conflict = yield* tryNewerSnapshot(block);
      // The block is known to read an outdated schema, so the name most likely exists by now.
      if (conflict !== undefined && block.catalog.isAtSnapshot && !block.isReadOnly) throw conflict;
    } else fallBackToHistoricalSchema(error, back);
    names = new StatementNames(ctx, then, newTableId);
  };
  const value = yield* retryBinding(
    () => attempt(names),
    (miss) => names.lookUp(miss),
    (error) => recover(names, error, fallBack),
  );
  return { value, names };
}

/** An SQL error may come from a stale cache. If it does not, `fallBack` handles it. */
function* recover(
  names: StatementNames,
  error: unknown,
  fallBack: (error: SqlError) => Steps<void>,
): Steps<void> {
  if (error instanceof EvaluationWait) yield* error.resolve(undefined);
  else if (!(error instanceof SqlError)) throw error;
  else if (!(yield* names.revalidate())) yield* fallBack(error);
}
