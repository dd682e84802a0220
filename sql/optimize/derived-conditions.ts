/** Derives conditions on one side of a join from conditions that cannot move there themselves. */
import { mentionsNondeterministic } from '../algebra/collated.ts';
import { columnUnder } from '../algebra/lossless-casts.ts';
import type { JoinRel, Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import {
  columnsIn,
  isLeakproof,
  isVolatile,
  mayWait,
  rewriteScalar,
  usesAny,
} from '../algebra/walk.ts';
import { and } from '../binder/expressions/predicates.ts';
import { keyKeepsValue } from '../rowcodec/row-key.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import { isRewriteOn } from './rewrites.ts';
import { isPassedThrough } from './substitution.ts';
import { threshold } from '../../base/thresholds.ts';

/** How many levels `constantsWithin` descends. It is called for each join of a chain. */
const DEPTH_MAX = threshold('derived-conditions.DEPTH_MAX', 16, 1);

/**
 * Derives conditions without the `others` columns from the ORs among the conjuncts. For example, `(a.x = 1 AND b.y = 2)
 * OR (a.x = 3 AND b.y = 4)` implies `a.x = 1 OR a.x = 3`. Only the parts that `isUsable` accepts are taken.
 */
export function oneSidedOrs(
  conjuncts: readonly Scalar[],
  others: ReadonlySet<ColumnId>,
  isUsable: (part: Scalar) => boolean = isLeakproof,
): Scalar[] {
  if (!isRewriteOn('split or conditions')) return [];
  return conjuncts.flatMap((conjunct) => {
    if (conjunct.kind !== 'or' || isVolatile(conjunct)) return [];
    const branches = conjunct.operands.map((operand) =>
      conjunctsOf(operand).flatMap((part) =>
        !usesAny(part, others) && isUsable(part) ? part : oneSidedOrs([part], others, isUsable),
      ),
    );
    if (branches.some(({ length }) => length === 0)) return [];
    return { ...conjunct, operands: branches.map((branch) => and(branch)) };
  });
}

/** Returns the conditions of the form `column = constant` that filters inside a relation enforce on all its rows. */
export function constantsWithin(rel: Rel, depth = 0): Scalar[] {
  if (depth === DEPTH_MAX.value || !isRewriteOn('propagate constants')) return [];
  const below = (input: Rel): Scalar[] => constantsWithin(input, depth + 1);
  switch (rel.kind) {
    case 'filter': {
      const isConstant = (c: Scalar): boolean =>
        isEquality(c) && isLeakproof(c) && columnsIn(c).size === 1;
      return [...conjunctsOf(rel.condition).filter(isConstant), ...below(rel.input)];
    }
    case 'project': {
      if (rel.isBarrier === true) return [];
      const kept = new Set(rel.items.filter(isPassedThrough).map(({ column }) => column.id));
      return below(rel.input).filter((c) => usesAny(c, kept));
    }
    case 'join':
      if (rel.joinKind === 'right' || rel.joinKind === 'full') return [];
      return [...below(rel.left), ...(rel.joinKind === 'inner' ? below(rel.right) : [])];
    case 'sort':
    case 'limit':
    case 'distinct':
    case 'window':
      return below(rel.input);
    default:
      return [];
  }
}

/**
 * Restates a condition on the merged columns of `FULL JOIN ... USING` for one side. The merged column is
 * `coalesce(a.id, b.id)`, and the rows of a pair have identical keys, so both sides keep or lose a pair together.
 * Returns undefined if the condition reads any other column of the join.
 */
export function onMergedKeys(conjunct: Scalar, join: JoinRel, side: Rel): Scalar | undefined {
  if (isVolatile(conjunct) || mayWait(conjunct)) return undefined;
  const own = outputIds(side);
  const withKeys = (replace: (key: Scalar) => Scalar): Scalar =>
    rewriteScalar(conjunct, (part) => {
      if (part.kind !== 'coalesce' || !areJoinKeys(part.operands, join)) return undefined;
      const key = part.operands.find((operand) => usesAny(operand, own));
      return key && replace(key);
    });
  const rest = withKeys(({ type }) => ({ kind: 'constant', type, value: null }));
  return usesAny(rest, outputIds(join)) ? undefined : withKeys((key) => key);
}

function areJoinKeys(operands: readonly Scalar[], { left, right, condition }: JoinRel): boolean {
  const isOnBothSides = [left, right].every((side) =>
    operands.some((operand) => usesAny(operand, outputIds(side))),
  );
  if (operands.length !== 2 || !isOnBothSides) return false;
  return conjunctsOf(condition).some((c) => {
    if (!isEquality(c) || mentionsNondeterministic(c)) return false;
    const ids = [c.left, c.right].map((key) => columnUnder(key)?.id);
    return operands
      .map(columnUnder)
      .every((key) => key !== undefined && keyKeepsValue(key.type) && ids.includes(key.id));
  });
}
