/** Binding is synchronous, and throws for what it does not know of the catalog: that is looked up, and it is done again. */
import type { Steps } from '../../../src/base/steps.ts';
import { CatalogMiss } from '../../catalog/catalog-names.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { EvaluationWait } from '../../exec/evaluation-wait.ts';
import type { SessionContext } from '../session-context.ts';
import type { PastCatalog } from '../table-lookup.ts';
import { StatementNames } from '../table-lookup.ts';
import { lookBack } from './past-reads.ts';

const LOOKUPS_MAX = 1000;

/** `names`: those that it succeeded with. `then`: the catalogs of the statement's clauses AS OF SYSTEM TIME. */
export function* withNames<T>(
  ctx: SessionContext,
  attempt: (names: StatementNames) => Steps<T>,
  then: readonly PastCatalog[] = [],
): Steps<{ readonly value: T; readonly names: StatementNames }> {
  const back = then.map(({ catalog }) => catalog);
  if (ctx.block?.asOf !== undefined) back.push(ctx.block.catalog);
  let names = new StatementNames(ctx, then);
  for (let lookups = 0; ; lookups++) {
    try {
      return { value: yield* attempt(names), names };
    } catch (error) {
      if (lookups >= LOOKUPS_MAX) throw error;
      if (error instanceof CatalogMiss) yield* names.lookUp(error);
      else if (error instanceof EvaluationWait) yield* error.resolve(undefined);
      else if (!(error instanceof SqlError)) throw error;
      else if (!(yield* names.renew())) {
        lookBack(error, back);
        names = new StatementNames(ctx, then);
      }
    }
  }
}
