/** Binds a session's statement, loading the names that it needs. */
import type { Steps } from '../../../src/base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { EvaluationWait } from '../../exec/evaluation-wait.ts';
import type { SessionContext, CatalogContext } from '../state/session-context.ts';
import type { HistoricalCatalog } from '../catalog/table-lookup.ts';
import { StatementNames } from '../catalog/table-lookup.ts';
import { fallBackToHistoricalSchema } from './historical-reads.ts';
import { retryBinding } from '../../catalog/binding-retry.ts';

/**
 * Repeats `attempt` until all the names that it needs are loaded, and returns its result with those names. `then` holds
 * the catalogs of the statement's AS OF SYSTEM TIME clauses.
 */
export function* withNames<T>(
  ctx: CatalogContext & Pick<SessionContext, 'presentBlock'>,
  attempt: (names: StatementNames) => Steps<T>,
  then: readonly HistoricalCatalog[] = [],
): Steps<{ readonly value: T; readonly names: StatementNames }> {
  const back = then.map(({ catalog }) => catalog);
  if (ctx.block?.asOf !== undefined) back.push(ctx.block.catalog);
  let names = new StatementNames(ctx, then);
  const value = yield* retryBinding(
    () => attempt(names),
    (miss) => names.lookUp(miss),
    (error) =>
      recover(names, error, (failure) => {
        fallBackToHistoricalSchema(failure, back);
        names = new StatementNames(ctx, then);
      }),
  );
  return { value, names };
}

/** An SQL error may come from a stale cache. If it does not, `fallBack` throws it or prepares another attempt. */
function* recover(
  names: StatementNames,
  error: unknown,
  fallBack: (error: SqlError) => void,
): Steps<void> {
  if (error instanceof EvaluationWait) yield* error.resolve(undefined);
  else if (!(error instanceof SqlError)) throw error;
  else if (!(yield* names.revalidate())) fallBack(error);
}
