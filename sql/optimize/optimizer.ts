/**
 * The optimizer: a fixed sequence of rewrite passes over the relational algebra. Each pass returns an equivalent
 * relation.
 */
import type { Rel } from '../algebra/rel.ts';
import { mapInputs, mapScalars, rewriteScalar } from '../algebra/walk.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { foldConstants } from '../compile/fold.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { type StatisticsOf, withCteSources, withStatistics } from './attach-statistics.ts';
import { orderJoins } from './plan-search.ts';
import { pushFilters } from './push-filters.ts';
import { makeSemiJoins } from './semi-joins.ts';
import { rewriteInToExists } from './in-to-exists.ts';
import { joinThroughSemiJoins } from './subquery-join-keys.ts';
import type { Work } from '../../base/work.ts';
import { rewriteCtidComparisons } from './ctid-comparisons.ts';
import { placeLimits } from './order/place-limits.ts';
import { resolveDatabaseAlias } from './current-database.ts';
import { checkIndirectCtidComparisons } from './indirect-ctid-comparisons.ts';
import { markGuardingSubqueries } from './guarding-subqueries.ts';
import { mergeSubqueries } from './merge-subqueries.ts';
import { reassociateLeftJoins, reduceOuterJoins } from './outer-joins.ts';
import { splitRowSubqueries } from './row-subqueries.ts';
import { inlineTablelessSubqueries } from './tableless-subqueries.ts';
import { prune } from './prune.ts';
import { offsetBeforeJoins } from './order/offset-before-joins.ts';
import { callsBeforeJoins } from './calls-before-joins.ts';
import { subqueriesBeforeJoins } from './subqueries-before-joins.ts';
import { raiseVolatileConditions } from './volatile-conditions.ts';

interface Pass {
  readonly name: string;
  run(rel: Rel, ctx: EvalContext, removed: Set<TableDescriptor>): Rel;
}

/** Passes that descend into subqueries themselves, and therefore run once for the whole statement. */
const STATEMENT_PASSES: readonly Pass[] = [
  { name: 'fold constants', run: foldConstants },
  { name: 'make semi joins', run: makeSemiJoins },
  { name: 'seek values', run: rewriteInToExists },
];
/** Passes that run separately on the main query and on each subquery that remains after `STATEMENT_PASSES`. */
const QUERY_PASSES: readonly Pass[] = [
  { name: 'split row subqueries', run: splitRowSubqueries },
  { name: 'mark guarding subqueries', run: markGuardingSubqueries },
  { name: 'merge subqueries', run: (rel) => mergeSubqueries(rel, 'as written') },
  { name: 'reduce outer joins', run: reduceOuterJoins },
  { name: 'push filters', run: pushFilters },
  { name: 'merge again', run: mergeAgain },
  { name: 'reassociate left joins', run: reassociateLeftJoins },
  { name: 'resolve database alias', run: resolveDatabaseAlias },
  { name: 'place limits', run: placeLimits },
  { name: 'offset before joins', run: (rel, _, removed) => offsetBeforeJoins(rel, removed) },
  { name: 'rewrite ctid comparisons', run: rewriteCtidComparisons },
  { name: 'join through semi joins', run: joinThroughSemiJoins },
  { name: 'link CTE sources', run: withCteSources },
  { name: 'calls before joins', run: callsBeforeJoins },
  { name: 'subqueries before joins', run: subqueriesBeforeJoins },
  { name: 'raise volatile conditions', run: raiseVolatileConditions },
  { name: 'order joins', run: orderJoins },
];

/**
 * The work, in rows, that one planning stage reports. It is large enough that the time slice is checked after each
 * stage.
 */
export const STAGE_ROWS = 32;

/** Adds the tables of removed joins to `removed`. The result is valid only while their schemas are unchanged. */
export function* optimize(
  rel: Rel,
  ctx: EvalContext,
  removed: Set<TableDescriptor>,
  statisticsOf?: StatisticsOf,
): Work<Rel> {
  let result = prune(rel, removed);
  if (statisticsOf !== undefined) result = withStatistics(result, statisticsOf);
  for (const pass of [...STATEMENT_PASSES, ...QUERY_PASSES]) {
    yield STAGE_ROWS;
    result = pass.run(result, ctx, removed);
  }
  yield STAGE_ROWS;
  return checkIndirectCtidComparisons(inSubqueries(result, ctx, removed));
}

/** Further subqueries can merge once the joins have their conditions, and outer joins are reduced. */
function mergeAgain(rel: Rel): Rel {
  const result = mergeSubqueries(rel, 'reduced');
  return result === rel ? rel : pushFilters(reduceOuterJoins(result));
}

function optimizeQuery(rel: Rel, ctx: EvalContext, removed: Set<TableDescriptor>): Rel {
  return inSubqueries(
    QUERY_PASSES.reduce((result, pass) => pass.run(result, ctx, removed), rel),
    ctx,
    removed,
  );
}

function inSubqueries(rel: Rel, ctx: EvalContext, removed: Set<TableDescriptor>): Rel {
  const inputs = mapInputs(rel, (input) => inSubqueries(input, ctx, removed));
  const optimized = mapScalars(inputs, (scalar) =>
    rewriteScalar(
      scalar,
      () => undefined,
      (query) => optimizeQuery(query, ctx, removed),
    ),
  );
  return inlineTablelessSubqueries(optimized);
}
