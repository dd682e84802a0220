/**
 * Plans joins that run repeatedly, in a correlated subquery or a recursive CTE, where only one side changes between
 * runs. The constant side is cached and probed by key instead of being read each time (see build-keyed.ts). INTERSECT
 * and EXCEPT can be rewritten as such joins.
 */
import { must } from '../../../base/assert.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { JoinRel, Rel, RelColumn, SetRel } from '../../algebra/rel.ts';
import { outputColumns, outputIds } from '../../algebra/rel.ts';
import { canRepeat, relsIn } from '../../algebra/walk.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import { and } from '../../binder/expressions/predicates.ts';
import { resolveBinary } from '../../functions/operators/operators.ts';
import { rowsOf } from '../../optimize/cardinality.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { isAnalyzed } from '../../optimize/estimate.ts';
import { unfiltered } from '../../optimize/join-look-ups.ts';
import { KEYED_COST } from '../../optimize/join-methods.ts';
import { BOOL } from '../../types/sql-type.ts';
import { canCache } from './build-keyed.ts';
import { isVarying } from './build-shared.ts';
import { outerKeysIn } from './outer-keys.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import { isNondeterministic } from '../../types/text/collation.ts';

/** Returns the join with the side to cache and probe on its right, or undefined if neither side qualifies. */
export function asKeyedLookupJoin(builder: PlanBuilder, join: JoinRel): JoinRel | undefined {
  const { joinKind, left, right } = join;
  if (!builder.mayRepeat || joinKind === 'right' || joinKind === 'full') return undefined;
  const ways = joinKind === 'inner' ? [join, { ...join, left: right, right: left }] : [join];
  return ways.find((way) => isLookedUp(builder, way));
}

function isLookedUp(builder: PlanBuilder, { left, right, condition }: JoinRel): boolean {
  if (!isVarying(left, builder.found)) return false;
  const ids = outputIds(right);
  if (outerKeysIn(conjunctsOf(condition), ids).ways.length === 0) return false;
  const { input: read, conjuncts: own } = unfiltered(right);
  // A side that has its own correlated equalities already returns few rows.
  if (!canCache(read, builder) || outerKeysIn(own, ids).ways.length > 0) return false;
  // The row count of one recursion step is unknown, but all steps together process each working-table row only once.
  const isStep = relsIn(left).some(({ kind }) => kind === 'working');
  return (
    isStep || read.kind !== 'scan' || !isAnalyzed(read) || rowsOf(left) * KEYED_COST < rowsOf(read)
  );
}

/**
 * Rewrites INTERSECT as a semi join and EXCEPT as an anti join. Returns undefined unless one side of the join would be
 * cached and probed by key.
 */
export function setAsJoin(builder: PlanBuilder, rel: SetRel): Rel | undefined {
  if (!builder.mayRepeat || rel.operator === 'union' || rel.isAll || !canRepeat(rel)) {
    return undefined;
  }
  const [first, second] = [must(rel.inputs[0]), must(rel.inputs[1])];
  const isTurned = rel.operator === 'intersect' && !isVarying(first, builder.found);
  const [left, right] = isTurned ? [second, first] : [first, second];
  if (!isVarying(left, builder.found) || !rel.columns.every(isComparableWithoutCast))
    return undefined;
  const items = rel.columns.map((column, i) => {
    return { column, expr: columnScalar(must(outputColumns(left)[i])) };
  });
  const same = items.map(({ column }, i): Scalar => {
    return {
      kind: 'is distinct',
      type: BOOL,
      operator: resolveBinary('=', column.type, column.type),
      left: columnScalar(column),
      right: columnScalar({ ...must(outputColumns(right)[i]), type: column.type }),
      negated: true,
    };
  });
  const join: JoinRel = {
    kind: 'join',
    joinKind: rel.operator === 'except' ? 'anti' : 'semi',
    left: { kind: 'distinct', input: { kind: 'project', input: left, items }, on: undefined },
    right,
    condition: and(same),
  };
  return items.length > 0 && isLookedUp(builder, join) ? join : undefined;
}

function isComparableWithoutCast({ type }: RelColumn): boolean {
  if ((type.element ?? type).name === 'record') return false;
  if (isNondeterministic(type)) return false;
  return resolveBinary('=', type, type).leftCast?.isRelabel ?? true;
}
