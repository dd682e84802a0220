/**
 * Rewrites `x IN (query)` to EXISTS tests, for a correlated query that returns many rows and cannot be decorrelated.
 * The query is no longer computed in full for each outer row. Instead, the equality with `x` is pushed into it, where
 * an index can use it.
 */
import type { Rel } from '../algebra/rel.ts';
import type { Scalar, SubqueryScalar } from '../algebra/scalar.ts';
import {
  canRepeat,
  columnsIn,
  freeColumns,
  isVolatile,
  mapInputs,
  mapScalars,
  mayWait,
  rewriteScalar,
  someInRel,
} from '../algebra/walk.ts';
import { TRUE } from '../binder/expressions/coerce.ts';
import { BOOL } from '../types/sql-type.ts';
import { rowsOf } from './cardinality.ts';
import { isEquality } from './conditions.ts';
import { decorrelate } from './decorrelate.ts';
import { filtered, pushFilters } from './push-filters.ts';
import { threshold } from '../../base/thresholds.ts';

const MANY_ROWS = threshold('in-to-exists.MANY_ROWS', 200, 1);

export function rewriteInToExists(rel: Rel): Rel {
  return mapScalars(mapInputs(rel, rewriteInToExists), (scalar) =>
    rewriteScalar(
      scalar,
      (part) => (part.kind === 'subquery' ? asExistsTests(part) : undefined),
      rewriteInToExists,
    ),
  );
}

function asExistsTests({ mode, query, comparisons }: SubqueryScalar): Scalar | undefined {
  const [equality, ...more] = comparisons;
  if (mode !== 'any' || equality === undefined || more.length > 0) return undefined;
  const { left, right } = equality;
  const isPlain = isEquality(equality) && left.type.name !== 'record' && !isVolatile(left);
  if (!isPlain || mayWait(left) || columnsIn(left).size === 0) return undefined;
  // The rewrite makes three copies of the query. A query that contains subqueries is skipped, because planning time
  // would triple at each nesting level.
  if (freeColumns(query).size === 0 || someInRel(query, mayWait) || !canRepeat(query)) {
    return undefined;
  }
  const pushed = pushFilters(query);
  let made = 0;
  if (rowsOf(pushed) < MANY_ROWS.value || decorrelate(pushed, () => --made) !== undefined) {
    return undefined;
  }
  const has = (...conditions: Scalar[]): Scalar => ({
    kind: 'subquery',
    mode: 'exists',
    type: BOOL,
    query: filtered(query, conditions),
    column: undefined,
    comparisons: [],
  });
  const unknown: Scalar = { kind: 'constant', type: BOOL, value: null };
  const isNull = (operand: Scalar): Scalar => {
    return { kind: 'is null', type: BOOL, operand, negated: false };
  };
  return {
    kind: 'case',
    type: BOOL,
    operand: undefined,
    branches: [
      { when: has(equality), then: TRUE },
      { when: isNull(left), then: { kind: 'and', type: BOOL, operands: [unknown, has()] } },
      { when: has(isNull(right)), then: unknown },
    ],
    otherwise: { kind: 'constant', type: BOOL, value: false },
  };
}
