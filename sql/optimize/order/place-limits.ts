/** Moves and derives limits, so that rows which cannot reach the result are not computed. */
import { withoutLosslessCasts } from '../../algebra/lossless-casts.ts';
import type { LimitRel, Rel, WindowRel } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import {
  canRepeat,
  columnsIn,
  isVolatile,
  mapInputs,
  mayBeObserved,
  mayWait,
} from '../../algebra/walk.ts';
import { constant } from '../../binder/expressions/coerce.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import { isIntegerType } from '../../types/sql-type.ts';
import { conjunctsOf } from '../conditions.ts';
import { isRewriteOn } from '../rewrites.ts';
import { exprsOf } from './choose-sort.ts';
import { filterAfterSort } from './filter-after-sort.ts';
import { isConstantIn, isRepeatable } from './sort-orders.ts';
import { outputIds } from '../../algebra/rel.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import { withColumnsOf } from '../cost.ts';
import { expectedRows } from '../expected-values.ts';
import { isPassedThrough, passedThrough } from '../substitution.ts';

export function placeLimits(given: Rel): Rel {
  const placed = mapInputs(given, placeLimits);
  const rel = placed.kind === 'limit' ? filterAfterSort(placed) : placed;
  if (rel.kind === 'limit' && isRewriteOn('project late'))
    return projectedLast({ ...rel, input: sortedFirst(rel.input) });
  if (rel.kind !== 'filter' || rel.input.kind === 'scan' || !isRewriteOn('limit ranked rows'))
    return rel;
  const input = conjunctsOf(rel.condition).reduce<Rel>((ranked, condition) => {
    const bound = upperBoundIn(condition);
    return bound === undefined ? ranked : limited(ranked, bound.id, bound.value);
  }, rel.input);
  return input === rel.input ? rel : { ...rel, input };
}

/** Estimates how many rows an OFFSET skips. */
export function skippedRows({ offset }: LimitRel): number {
  return expectedRows({ limit: offset, offset: undefined }) ?? 0;
}

/** Moves the costly expressions that a sort does not need from below it to above it, where a limit can stop them. */
function sortedFirst(rel: Rel): Rel {
  if (rel.kind === 'project') return mapInputs(rel, sortedFirst);
  if (rel.kind !== 'sort' || rel.input.kind !== 'project') return rel;
  const { input, items, isBarrier } = rel.input;
  const keys = withColumnsOf([], exprsOf(rel.keys));
  const late = items.filter(
    ({ column, expr }) => !keys.has(column.id) && (mayWait(expr) || mayOffload([expr])),
  );
  if (late.length === 0 || isBarrier === true || !canRepeat(rel)) return rel;
  const early = items.filter((item) => !late.includes(item) && !isPassedThrough(item));
  const own = outputIds(input);
  if (early.some(({ column }) => own.has(column.id))) return rel;
  return {
    kind: 'project',
    input: {
      ...rel,
      input: { kind: 'project', input, items: [...passedThrough(input), ...early] },
    },
    items: items.map((item) =>
      early.includes(item) ? { ...item, expr: columnScalar(item.column) } : item,
    ),
  };
}

/** Evaluates a costly select list above OFFSET, and so not for the rows that are skipped. */
function projectedLast(rel: LimitRel): Rel {
  const { input, offset, ties } = rel;
  if (input.kind !== 'project' || offset === undefined || ties !== undefined) return rel;
  const exprs = exprsOf(input.items);
  const isCostly = exprs.some(mayWait) || mayOffload(exprs);
  if (!isCostly || exprs.some(mayBeObserved) || !canRepeat(input)) return rel;
  return { ...input, input: projectedLast({ ...rel, input: input.input }) };
}

/** Matches a condition that implies `column <= value`, for an integer that is known before the first row. */
function upperBoundIn(condition: Scalar): { id: ColumnId; value: Scalar } | undefined {
  if (condition.kind !== 'binary') return undefined;
  const { left, right, operator } = condition;
  const isTurned = columnsIn(left).size === 0;
  const [column, value] = (isTurned ? [right, left] : [left, right]).map(withoutLosslessCasts);
  if (column?.kind !== 'column' || value === undefined) return undefined;
  const isUpper = (isTurned ? ['>', '>=', '='] : ['<', '<=', '=']).includes(operator.symbol);
  const isKnown = columnsIn(value).size === 0 && !isVolatile(value) && !mayWait(value);
  return isUpper && isKnown && isIntegerType(value.type) ? { id: column.id, value } : undefined;
}

/** Ends the window that computes the column `id` where that rank exceeds `most`. The condition itself stays above. */
function limited(rel: Rel, id: ColumnId, most: Scalar): Rel {
  if (rel.kind === 'window') return limitedWindow(rel, id, most);
  if (rel.kind !== 'project' || rel.isBarrier === true || !canRepeat(rel)) return rel;
  const expr = rel.items.find(({ column }) => column.id === id)?.expr;
  return expr?.kind === 'column' ? mapInputs(rel, (input) => limited(input, expr.id, most)) : rel;
}

function limitedWindow(rel: WindowRel, id: ColumnId, most: Scalar): Rel {
  const fn = rel.calls.find(({ column }) => column.id === id)?.fn;
  const isOnePartition = rel.partitionBy.every(({ expr }) => isConstantIn(rel.input, expr));
  if (fn === undefined || 'init' in fn || !isOnePartition || !canRepeat(rel)) return rel;
  const isDense = fn.name === 'dense_rank';
  const hasTies =
    (isDense || fn.name === 'rank') && rel.orderBy.length > 0 && rel.orderBy.every(isRepeatable);
  if (fn.name !== 'row_number' && !hasTies) return rel;
  const { type } = most;
  // No row passes a bound that is negative or NULL.
  const zero = constant(type, type.name === 'int8' ? 0n : 0);
  const isCount = most.kind === 'constant' && Number(most.value) > 0;
  const limit: Scalar = isCount ? most : { kind: 'greatest', type, operands: [most, zero] };
  const ties = hasTies ? rel.orderBy : undefined;
  return { kind: 'limit', input: rel, limit, offset: undefined, ties, isDense };
}
