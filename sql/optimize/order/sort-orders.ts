/** Compares and simplifies lists of sort keys. */
import { must } from '../../../base/assert.ts';
import { uncollated } from '../../algebra/collated.ts';
import { columnUnder, hasSameDatums, withoutLosslessCasts } from '../../algebra/lossless-casts.ts';
import type { EstimateSource, ProjectItem, Rel, SharedRel, SortKeyRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import { scalarKey } from '../../algebra/scalar-key.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import {
  canRepeat,
  columnsIn,
  freeColumns,
  isVolatile,
  mayBeObservedRel,
  mayWait,
  usesAny,
} from '../../algebra/walk.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import { keyKeepsValue } from '../../rowcodec/row-key.ts';
import { isIntegerType } from '../../types/sql-type.ts';
import { activeCollation, isNondeterministic, orderName } from '../../types/text/collation.ts';
import { rowsOf } from '../cardinality.ts';
import { conjunctsOf, isEquality } from '../conditions.ts';
import { orderBelow } from '../order-preservation.ts';
import { isRewriteOn } from '../rewrites.ts';
import { isUniqueOn } from '../unique-keys.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Only this many leading keys are examined, which bounds the planning time for a long ORDER BY. */
export const LEADING_KEYS_MAX = threshold('sort-orders.LEADING_KEYS_MAX', 6, 1);

/** Returns true if rows in the order of `given` are also in the order of `wanted`. */
export function startsWith(given: readonly SortKeyRel[], wanted: readonly SortKeyRel[]): boolean {
  return wanted.every((key, i) => {
    const own = given[i];
    return (
      own?.isDescending === key.isDescending &&
      own.isNullsFirst === key.isNullsFirst &&
      key.isApproximate !== true &&
      comparesAlike(own.expr, key.expr)
    );
  });
}

/** Returns true if the statement itself determines the order of a relation's rows. */
export function hasOwnOrder(rel: Rel): boolean {
  if (rel.kind === 'project' || rel.kind === 'filter') return hasOwnOrder(rel.input);
  return rel.kind === 'sort' || rel.kind === 'window';
}

/** Returns true if the ORDER BY of a materialized WITH query gives its reader the order of `keys`. */
export function hasSharedOrder(
  reader: SharedRel,
  { rel, columns }: EstimateSource,
  keys: readonly SortKeyRel[],
): boolean {
  // A sort above would run the query to its end, with all of its side effects.
  if (!isRewriteOn('order of materialized queries') || !canRepeat(rel) || mayBeObservedRel(rel))
    return false;
  const items = reader.columns.map((column, i) => ({
    column,
    expr: columnScalar(must(columns[i])),
  }));
  return isSortedBy({ kind: 'project', input: rel, items }, keys);
}

function isSortedBy(rel: Rel, keys: readonly SortKeyRel[]): boolean {
  if (rel.kind === 'sort') return startsWith(rel.keys, keys);
  if (rel.kind === 'limit') return isSortedBy(rel.input, keys);
  if (rel.kind !== 'project') return false;
  const below = orderBelow(rel, { keys, limit: undefined });
  return below !== undefined && isSortedBy(rel.input, below.keys);
}

function comparesAlike(a: Scalar, b: Scalar): boolean {
  return (
    scalarKey(uncollated(a)) === scalarKey(uncollated(b)) &&
    orderName(activeCollation(a.type)) === orderName(activeCollation(b.type)) &&
    !isVolatile(a)
  );
}

/** Returns true if an operator may evaluate the key for any of its rows, as often as it needs to. */
export function isRepeatable({ expr, isApproximate }: SortKeyRel): boolean {
  return isApproximate !== true && !isVolatile(expr) && !mayWait(expr) && !mayOffload([expr]);
}

/**
 * Returns true if the key is a column. Only such a key may be evaluated below the sort that asks for it, because
 * another expression could fail for a row that a filter in between removes.
 */
export function isColumnKey({ expr, isApproximate }: SortKeyRel): boolean {
  return isApproximate !== true && withoutLosslessCasts(expr).kind === 'column';
}

export function areColumnsOf(rel: Rel, keys: readonly SortKeyRel[]): boolean {
  return keys.every((key) => isColumnKey(key) && usesAny(key.expr, outputIds(rel)));
}

/** Estimates how many rows of `rel` share one value of the expressions. */
export function rowsPerValue(rel: Rel, exprs: readonly Scalar[]): number {
  const groupBy = exprs.map((expr) => ({
    column: { id: 0, name: 'key', type: expr.type },
    expr: withoutLosslessCasts(expr),
  }));
  return Math.max(1, rowsOf(rel) / rowsOf({ kind: 'aggregate', input: rel, groupBy, calls: [] }));
}

/** Removes the keys that cannot affect the order of `rel`: repeated keys, constant keys, and those after a unique key. */
export function essentialKeys(rel: Rel, keys: readonly SortKeyRel[]): readonly SortKeyRel[] {
  if (!isRewriteOn('drop redundant sort keys')) return keys;
  const kept: SortKeyRel[] = [];
  const sorted = new Set<ColumnId>();
  for (const [i, key] of keys.entries()) {
    if (i === LEADING_KEYS_MAX.value) return [...kept, ...keys.slice(i)];
    const mayEnd = sorted.size > 0 && keys.slice(i).every(isColumnKey);
    if (mayEnd && isUniqueOn(rel, sorted, { withNulls: true })) break;
    const isRepeated = kept.some(({ expr }) => comparesAlike(expr, key.expr));
    if (!isRepeated && !isConstantIn(rel, key.expr)) kept.push(key);
    const column = isNondeterministic(key.expr.type) ? undefined : columnUnder(key.expr);
    if (column !== undefined) sorted.add(column.id);
  }
  return kept;
}

/** Returns true if an expression has the same value in all rows of one execution of `rel`, and cannot fail. */
export function isConstantIn(rel: Rel, expr: Scalar, outer = freeColumns(rel)): boolean {
  const value = withoutLosslessCasts(expr);
  if (value.kind !== 'column') return value.kind === 'constant' || value.kind === 'parameter';
  if (outer.has(value.id)) return true;
  const below = (input: Rel, items: readonly ProjectItem[]): boolean =>
    items.some((item) => item.column.id === value.id && isConstantIn(input, item.expr, outer));
  switch (rel.kind) {
    case 'filter':
      return (
        (keyKeepsValue(value.type) &&
          conjunctsOf(rel.condition).some((each) => fixes(each, value.id, outer))) ||
        isConstantIn(rel.input, value, outer)
      );
    case 'project':
      return below(rel.input, rel.items);
    case 'aggregate':
      return rel.sets === undefined && below(rel.input, rel.groupBy);
    case 'join': {
      if (rel.joinKind === 'full' || rel.joinKind === 'right') return false;
      if (outputIds(rel.left).has(value.id)) return isConstantIn(rel.left, value, outer);
      return rel.joinKind === 'inner' && isConstantIn(rel.right, value, outer);
    }
    case 'sort':
    case 'limit':
    case 'distinct':
    case 'window':
      return isConstantIn(rel.input, value, outer);
    default:
      return false;
  }
}

/** Returns true if only one value of the column satisfies the condition. */
function fixes(condition: Scalar, id: ColumnId, outer: ReadonlySet<ColumnId>): boolean {
  if (!isEquality(condition)) return false;
  const { left, right, operator } = condition;
  const value = columnUnder(left)?.id === id ? right : columnUnder(right)?.id === id && left;
  if (value === false || isVolatile(value)) return false;
  const types = [left.type, right.type, operator.leftType];
  const isExact = types.every(isIntegerType) || types.every((t) => hasSameDatums(t, left.type));
  return (
    isExact &&
    !types.some(isNondeterministic) &&
    [...columnsIn(value)].every((each) => outer.has(each))
  );
}
