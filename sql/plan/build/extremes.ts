/**
 * The min/max optimization. If an index is ordered by a column, `min()` and `max()` of that column read only the first
 * or last non-NULL entry.
 */
import type {
  AggregateCallRel,
  AggregateRel,
  Rel,
  ScanRel,
  SortKeyRel,
} from '../../algebra/rel.ts';
import type { ColumnScalar, Scalar } from '../../algebra/scalar.ts';
import { constant } from '../../binder/expressions/coerce.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { filtered } from '../../optimize/push-filters.ts';
import { BOOL, INT8 } from '../../types/sql-type.ts';
import { chooseAccess } from '../../optimize/access-path.ts';
import { isVolatile, mayWait } from '../../algebra/walk.ts';
import { fractionOf, hasEstimate } from '../../optimize/estimate.ts';
import { uncollated } from '../../algebra/collated.ts';
import { must } from '../../../base/assert.ts';

/** Conditions that the index does not serve must be expected to pass at least this fraction of the rows. */
const PASSING_MIN = 0.1;

/**
 * Rewrites the aggregation so that each call reads a single row. Returns undefined unless every call can use an index
 * that way.
 */
export function readExtremes(rel: AggregateRel): Rel | undefined {
  if (rel.groupBy.length > 0 || rel.sets !== undefined || rel.calls.length === 0) return undefined;
  const { scan, conditions } = scanned(rel.input);
  if (scan === undefined) return undefined;
  const parts: Rel[] = [];
  for (const call of rel.calls) {
    const first = firstRow(scan, conditions, call);
    if (first === undefined) return undefined;
    parts.push({ ...rel, input: first, calls: [call] });
  }
  return parts.reduce((left, right) => ({
    kind: 'join',
    joinKind: 'inner',
    left,
    right,
    condition: undefined,
  }));
}

function scanned(rel: Rel): { readonly scan?: ScanRel; readonly conditions: readonly Scalar[] } {
  if (rel.kind === 'scan') return { scan: rel, conditions: [] };
  if (rel.kind !== 'filter' || rel.input.kind !== 'scan') return { conditions: [] };
  return { scan: rel.input, conditions: conjunctsOf(rel.condition) };
}

function firstRow(
  scan: ScanRel,
  conditions: readonly Scalar[],
  call: AggregateCallRel,
): Rel | undefined {
  const { name } = call.aggregate;
  const [argument] = call.args;
  const column = argument && uncollated(argument);
  const isExtreme = name === 'min' || name === 'max';
  // The rewrite applies only to a plain column argument without FILTER.
  const hasFilterOrExpression = call.filter !== undefined || column?.kind !== 'column';
  if (!isExtreme || hasFilterOrExpression) return undefined;
  const isDescending = name === 'max';
  const key: SortKeyRel = { expr: must(argument), isDescending, isNullsFirst: isDescending };
  const wanted = [...conditions, isNotNull(column)];
  const path = chooseAccess(scan, wanted, { keys: [key], limit: 1 });
  const all = [...conjunctsOf(scan.guard), ...wanted];
  const rest = all.filter((each) => !path.covered.has(each));
  const isFoundSoon =
    rest.every((each) => hasEstimate(scan, each) && !mayWait(each) && !isVolatile(each)) &&
    fractionOf(scan, rest) >= PASSING_MIN;
  if (!path.isOrdered || !isFoundSoon) return undefined;
  return {
    kind: 'limit',
    input: {
      kind: 'sort',
      input: filtered(scan, wanted),
      keys: [key],
    },
    limit: constant(INT8, 1n),
    offset: undefined,
    ties: undefined,
  };
}

function isNotNull(operand: ColumnScalar): Scalar {
  return { kind: 'is null', type: BOOL, operand, negated: true };
}
