/**
 * Tests a correlated subquery before the joins that multiply the rows of its table. Filter pushdown leaves such a
 * condition above the inner joins, because a join often discards most rows and a subquery is costly. But in
 * `customers c JOIN orders o ON ... WHERE (SELECT count(*) FROM ... = c.id) > 9`, it is better to test each customer
 * once, and to read only the orders of those that pass.
 */
import { fallibleColumns, mayFailOnRows } from '../algebra/partial-operations.ts';
import type { Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import {
  canRepeat,
  freeColumns,
  mapInputs,
  mayBeObservedRel,
  relsIn,
  rewriteScalar,
  usesAny,
} from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { rowsOf } from './cardinality.ts';
import { conjunctsOf } from './conditions.ts';
import { isAnalyzed } from './estimate.ts';
import { withConditions } from './join-look-ups.ts';
import { filtered, hasCorrelatedSubquery } from './push-filters.ts';
import { isRewriteOn } from './rewrites.ts';
import { matchesAtMostOne } from './unique-keys.ts';
import { threshold } from '../../base/thresholds.ts';

/** The joins must be expected to return this many rows for each row of the table, because estimates are rough. */
const FAN_OUT_MIN = threshold('subqueries-before-joins.FAN_OUT_MIN', 4, 1);

export function subqueriesBeforeJoins(given: Rel): Rel {
  // Under a limit, the joins may stop long before they have seen all rows of the table.
  if (given.kind === 'limit') return given;
  const rel = mapInputs(given, subqueriesBeforeJoins);
  if (rel.kind !== 'filter' || rel.input.kind !== 'join') return rel;
  if (!hasCorrelatedSubquery(rel.condition) || !isRewriteOn('subqueries before joins')) return rel;
  const isEstimated = relsIn(rel.input).every((part) => part.kind !== 'scan' || isAnalyzed(part));
  if (!isEstimated || !canRepeat(rel) || mayBeObservedRel(rel)) return rel;
  const rowsMax = rowsOf(rel.input) / FAN_OUT_MIN.value;
  let input: Rel = rel.input;
  const above: Scalar[] = [];
  for (const condition of conjunctsOf(rel.condition)) {
    const canMove = hasCorrelatedSubquery(condition) && acceptsAllRows(condition);
    const moved: Rel | undefined = canMove
      ? atInput(input, condition, (side) => rowsOf(side) <= rowsMax)
      : undefined;
    if (moved === undefined) above.push(condition);
    else input = moved;
  }
  return input === rel.input ? rel : filtered(input, above);
}

/** Before the joins, the condition also sees rows without a match, so it must not fail for any row. */
function acceptsAllRows(condition: Scalar): boolean {
  const rest = rewriteScalar(condition, (part) => {
    if (part.kind !== 'subquery' || part.mode !== 'scalar') return undefined;
    const isTotal = matchesAtMostOne(part.query, []) && !mayFailOnRows(part.query);
    // A column stands in for the result, because an operation on the result may fail too.
    const [id] = freeColumns(part.query);
    return isTotal && id !== undefined
      ? columnScalar({ id, name: '', type: part.type })
      : undefined;
  });
  return fallibleColumns(rest).size === 0;
}

/** Filters the one input of the joins that has the condition's columns. Returns undefined unless that `pays`. */
export function atInput(
  rel: Rel,
  condition: Scalar,
  pays: (input: Rel) => boolean,
): Rel | undefined {
  if (rel.kind !== 'join') return pays(rel) ? withConditions(rel, [condition]) : undefined;
  const { joinKind, left, right } = rel;
  const usesLeft = usesAny(condition, outputIds(left));
  if (usesLeft === usesAny(condition, outputIds(right))) return undefined;
  const canEnter = usesLeft
    ? joinKind !== 'right' && joinKind !== 'full'
    : joinKind === 'inner' && freeColumns(right).size === 0;
  const side = canEnter ? atInput(usesLeft ? left : right, condition, pays) : undefined;
  return side && (usesLeft ? { ...rel, left: side } : { ...rel, right: side });
}
