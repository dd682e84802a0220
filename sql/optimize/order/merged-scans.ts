/**
 * Gives the order of `WHERE a IN (1, 2, 3) ORDER BY b` from an index on `(a, b)`. The rows for each value are in order,
 * so one scan for each value and a merge return the first rows early.
 */
import { columnUnder, hasSameDatums } from '../../algebra/lossless-casts.ts';
import type { Rel, ScanRel, SortKeyRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import type { BinaryScalar, Scalar } from '../../algebra/scalar.ts';
import { canRepeat, isVolatile, mayWait, usesAny } from '../../algebra/walk.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { resolveBinary } from '../../functions/operators/operators.ts';
import { keyKeepsValue } from '../../rowcodec/row-key.ts';
import { BOOL, elementOf, isIntegerType } from '../../types/sql-type.ts';
import { isNondeterministic } from '../../types/text/collation.ts';
import { chooseAccess } from '../access-path.ts';
import { rowsOf } from '../cardinality.ts';
import { conjunctsOf } from '../conditions.ts';
import type { Costed, PlanRequest, PlanSearch } from '../cost.ts';
import { PAIR_COST, SEEK_COST, cheapest } from '../cost.ts';
import { countOf } from '../default-selectivity.ts';
import { filtered } from '../push-filters.ts';
import { isRewriteOn } from '../rewrites.ts';
import { isRepeatable } from './sort-orders.ts';
import { threshold } from '../../../base/thresholds.ts';

/** All inputs of a merge are open at once, and each has a batch of rows in memory. */
export const MERGED_INPUTS_MAX = threshold('merged-scans.MERGED_INPUTS_MAX', 100, 2);
/** The outer column through which a scan gets its value. No other column has this id. */
export const LIST_VALUE_ID = -(2 ** 30);
const LISTS_MAX = threshold('merged-scans.LISTS_MAX', 3, 1);
const FIRST_BATCH_MIN = threshold('merged-scans.FIRST_BATCH_MIN', 8, 1);

interface ValueList {
  readonly conjunct: Scalar;
  /** The items of an IN list, or one array. */
  readonly values: readonly Scalar[];
  readonly isArray: boolean;
  /** The condition for one value. */
  readonly equality: BinaryScalar;
}

export interface MergedScans extends Costed {
  readonly list: ValueList;
  /** The estimated number of values. */
  readonly count: number;
  /** The rows for all values, and those for one. */
  readonly whole: Rel;
  readonly each: Rel;
}

/** Returns how many rows each of `count` scans reads at first, if `goal` rows are wanted of them together. */
export function rowsPerScan(goal: number, count: number): number {
  return Math.min(goal, Math.max(FIRST_BATCH_MIN.value, Math.ceil((2 * goal) / count)));
}

export function chooseMergedScans(
  search: PlanSearch,
  rel: Rel,
  keys: readonly SortKeyRel[],
  { columns, goal }: PlanRequest,
): MergedScans | undefined {
  if (rel.kind !== 'filter' || rel.input.kind !== 'scan' || goal === Infinity) return undefined;
  const scan = rel.input;
  if (scan.tree !== undefined || isSystemRelation(scan.table)) return undefined;
  const conjuncts = conjunctsOf(rel.condition);
  const lists = conjuncts.flatMap((each) => listIn(each, scan) ?? []).slice(0, LISTS_MAX.value);
  if (lists.length === 0 || !isRewriteOn('merge scans of a list')) return undefined;
  if (!keys.every(isRepeatable) || !canRepeat(rel)) return undefined;
  const alternatives = lists.map((list) => {
    const count = countOf(list);
    if (count > MERGED_INPUTS_MAX.value) return undefined;
    const limit = rowsPerScan(goal, count);
    const conditions = conjuncts.map((c) => (c === list.conjunct ? list.equality : c));
    const path = chooseAccess(scan, conditions, { keys, limit }, columns);
    if (path.isPoint || !path.covered.has(list.equality)) return undefined;
    const each = filtered(scan, conditions);
    const one = search.ordered(each, keys, { columns, goal: limit });
    if (one === undefined) return undefined;
    const rows = rowsOf(rel);
    const perRow = (one.total - one.startup) / one.rows + Math.log2(count) * PAIR_COST;
    const firstRows = Math.min(rows, count * limit);
    const startup = one.startup + count * SEEK_COST + firstRows * perRow;
    return {
      list,
      count,
      whole: rel,
      each,
      rows,
      startup,
      total: startup + (rows - firstRows) * perRow,
    };
  });
  return cheapest(alternatives, goal);
}

/** Matches `column IN (...)` or `column = ANY (...)`, where different values cannot match the same row. */
function listIn(conjunct: Scalar, scan: ScanRel): ValueList | undefined {
  const isIn = conjunct.kind === 'in' && !conjunct.negated && conjunct.isLong !== true;
  const isArray =
    conjunct.kind === 'quantified' &&
    conjunct.quantifier === 'any' &&
    conjunct.operator.symbol === '=';
  if (!isIn && !isArray) return undefined;
  const [left, values, type] =
    conjunct.kind === 'in'
      ? [conjunct.operand, conjunct.items, conjunct.operand.type]
      : [conjunct.left, [conjunct.right], elementOf(conjunct.right.type)];
  if (columnUnder(left) === undefined || !keyKeepsValue(type)) return undefined;
  const operator = conjunct.kind === 'in' ? resolveBinary('=', type, type) : conjunct.operator;
  const types = [left.type, type, operator.leftType];
  const isExact = types.every(isIntegerType) || types.every((each) => hasSameDatums(each, type));
  const own = outputIds(scan);
  const isKnown = !values.some((each) => usesAny(each, own) || isVolatile(each) || mayWait(each));
  if (!isExact || !isKnown || types.some(isNondeterministic)) return undefined;
  const right = columnScalar({ id: LIST_VALUE_ID, name: 'value', type });
  return {
    conjunct,
    values,
    isArray,
    equality: { kind: 'binary', type: BOOL, operator, left, right },
  };
}
