/**
 * Plans how join values narrow a relation (join-values.ts). Each join condition is weakened to a condition on one scan
 * that holds for every row that can match: `t.a < outer.b` becomes `t.a < ANY (the values of outer.b)`.
 *
 * A condition passes only through nodes whose matching output rows depend on no other input rows. A limit or a window
 * stops it, for example.
 */
import type { ProjectItem, Rel, ScanRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import {
  canRepeat,
  columnsIn,
  isImmutable,
  mayBeObserved,
  mayBeObservedRel,
  mayWait,
  relsIn,
  someScalar,
  usesAny,
  waitsItself,
} from '../../algebra/walk.ts';
import { and, or } from '../../binder/expressions/predicates.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { CompileEnv } from '../../compile/compile-scalar.ts';
import { compileScalar } from '../../compile/compile-scalar.ts';
import type { BinaryOperator } from '../../functions/function-types.ts';
import { commutatorOf, resolveBinary } from '../../functions/operators/operators.ts';
import { TEXT_ARRAY } from '../../functions/text/text-lists.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import { BOOL } from '../../types/sql-type.ts';
import { staysSmall, substitution } from '../../optimize/substitution.ts';
import { isNondeterministic } from '../../types/text/collation.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Limit on the comparisons of one join that are weakened. Further ones are left out. */
const OPERANDS_MAX = threshold('narrowing.OPERANDS_MAX', 16, 1);

export interface Narrowing {
  /** Identifies the narrowing among those of its plan. */
  readonly id: number;
  /** The expressions over the other side whose values are collected. The elements of an array count as values. */
  readonly operands: readonly { readonly value: Compiled; readonly isArray: boolean }[];
  /** The weakened conditions, each with the key column of its scan. They refer to operands as `operandOf` describes. */
  readonly conditions: readonly { readonly scan: ColumnId; readonly condition: Scalar }[];
}

/** Returns the operand whose array of values a placeholder stands for, or undefined for any other expression. */
export function operandOf(scalar: Scalar): number | undefined {
  return scalar.kind === 'parameter' && scalar.index < 0 ? -1 - scalar.index : undefined;
}

interface Operand {
  readonly value: Scalar;
  readonly isArray: boolean;
}

/**
 * Plans the narrowing of `rel`, of which only the rows that satisfy all `conjuncts` for some row of `env` matter.
 * Returns undefined if no scan can be narrowed. With `allowsSubqueries`, the caller must wait for the operands.
 */
export function planNarrowing(
  rel: Rel,
  conjuncts: readonly Scalar[],
  env: CompileEnv,
  found: { narrowings: number },
  allowsSubqueries = false,
): Narrowing | undefined {
  if (conjuncts.some(mayBeObserved) || mayBeObservedRel(rel) || !canRepeat(rel)) return undefined;
  const own = outputIds(rel);
  const operands: Operand[] = [];
  const conditions = conjuncts.flatMap((conjunct) => {
    const known = operands.length;
    const weaker = weakened(conjunct, own, operands);
    const target = weaker && atScan(rel, weaker);
    const canWait = allowsSubqueries || !operands.some(({ value }) => mayWait(value));
    if (target !== undefined && canWait && isOnlyCopy(target.scan, rel)) {
      return { scan: target.scan.keyColumn.id, condition: target.condition };
    }
    operands.length = known;
    return [];
  });
  if (conditions.length === 0) return undefined;
  return {
    id: found.narrowings++,
    operands: operands.map(({ value, isArray }) => ({ value: compileScalar(value, env), isArray })),
    conditions,
  };
}

/** A rewrite may copy a subquery with its column ids. The copies could not be told apart. */
function isOnlyCopy({ keyColumn: { id } }: ScanRel, rel: Rel): boolean {
  return relsIn(rel).filter((each) => each.kind === 'scan' && each.keyColumn.id === id).length < 2;
}

/** Returns a condition on the columns `own` that `condition` implies, and adds the operands that it needs. */
function weakened(
  condition: Scalar,
  own: ReadonlySet<ColumnId>,
  operands: Operand[],
): Scalar | undefined {
  if (isOver(condition, own)) return condition;
  const compared = (
    inner: Scalar,
    operator: BinaryOperator | undefined,
    value: Scalar,
    isArray = false,
  ): Scalar | undefined => {
    if (operator?.isStrict !== true || operands.length >= OPERANDS_MAX.value) return undefined;
    if (!isOver(inner, own) || usesAny(value, own) || !isPlain(value)) return undefined;
    // The leader does not look at the type of the array.
    const index = -operands.push({ value, isArray });
    const right: Scalar = { kind: 'parameter', type: TEXT_ARRAY, index };
    return { kind: 'quantified', type: BOOL, quantifier: 'any', operator, left: inner, right };
  };
  const eitherWay = (left: Scalar, operator: BinaryOperator, right: Scalar): Scalar | undefined =>
    compared(left, operator, right) ?? compared(right, commuted(operator), left);
  switch (condition.kind) {
    case 'and': {
      const parts = condition.operands.flatMap((each) => weakened(each, own, operands) ?? []);
      return parts.length === 0 ? undefined : and(parts);
    }
    case 'or':
      return anyOf(condition.operands.map((each) => weakened(each, own, operands)));
    case 'binary':
      return eitherWay(condition.left, condition.operator, condition.right);
    case 'quantified': {
      const { left, operator, right, quantifier } = condition;
      return quantifier === 'any' ? compared(left, operator, right, true) : undefined;
    }
    case 'in': {
      const { operand, items, negated } = condition;
      const equals = negated ? undefined : equalityOf(operand, operand);
      return equals && anyOf(items.map((item) => eitherWay(operand, equals, item)));
    }
    case 'is distinct': {
      const { left, operator, right, negated } = condition;
      const operand = isOver(left, own) ? left : right;
      const isNull: Scalar = { kind: 'is null', type: BOOL, operand, negated: false };
      return negated ? anyOf([eitherWay(left, operator, right), isNull]) : undefined;
    }
    default:
      return undefined;
  }
}

function anyOf(parts: readonly (Scalar | undefined)[]): Scalar | undefined {
  return parts.every((part) => part !== undefined) ? or(parts) : undefined;
}

/** Returns the built-in equality that compares the two values without a conversion, if there is one. */
export function equalityOf(left: Scalar, right: Scalar): BinaryOperator | undefined {
  if (isNondeterministic(left.type) || isNondeterministic(right.type)) return undefined;
  return withoutCasts(attempt(() => resolveBinary('=', left.type, right.type)));
}

function commuted(operator: BinaryOperator): BinaryOperator | undefined {
  const { leftType, rightType, impl, builtInImpl } = operator;
  const symbol = commutatorOf(operator.symbol);
  if (symbol === undefined || impl !== builtInImpl) return undefined;
  return withoutCasts(attempt(() => resolveBinary(symbol, rightType, leftType)));
}

function withoutCasts(operator: BinaryOperator | undefined): BinaryOperator | undefined {
  const casts = [operator?.leftCast, operator?.rightCast];
  return casts.every((cast) => cast?.isRelabel ?? true) ? operator : undefined;
}

/** Checks whether an expression can be evaluated once more, at another time, with the same result. */
function isPlain(scalar: Scalar): boolean {
  const isUnsuitable = (part: Scalar): boolean =>
    part.kind === 'subquery' ? !canRepeat(part.query) : waitsItself(part);
  return isImmutable(scalar) && !someScalar(scalar, isUnsuitable) && !mayOffload([scalar]);
}

function isOver(scalar: Scalar, own: ReadonlySet<ColumnId>): boolean {
  const columns = [...columnsIn(scalar)];
  const isOwn = columns.length > 0 && columns.every((id) => own.has(id));
  return isOwn && isImmutable(scalar) && !mayWait(scalar);
}

/** Translates a condition on the rows of `rel` to the scan that supplies its columns. */
function atScan(rel: Rel, condition: Scalar): { scan: ScanRel; condition: Scalar } | undefined {
  if (!isOver(condition, outputIds(rel))) return undefined;
  switch (rel.kind) {
    case 'scan':
      return { scan: rel, condition };
    case 'filter':
    case 'sort':
      return atScan(rel.input, condition);
    case 'project':
      // A conflict must not reveal whether a row behind a security barrier satisfies the condition.
      return rel.isBarrier === true ? undefined : atScanBelow(rel.input, condition, rel.items);
    case 'aggregate': {
      const keys = new Set(rel.groupBy.map(({ column }) => column.id));
      if (rel.sets !== undefined || !keepsGroups(condition, keys)) return undefined;
      return atScanBelow(rel.input, condition, rel.groupBy);
    }
    case 'distinct': {
      const keys = rel.on?.flatMap((each) => (each.kind === 'column' ? each.id : []));
      const isKept = keepsGroups(condition, keys === undefined ? outputIds(rel) : new Set(keys));
      return isKept ? atScan(rel.input, condition) : undefined;
    }
    case 'join': {
      // A row of a side that is padded with NULLs also decides whether a padded row exists.
      const { joinKind, left, right } = rel;
      const isLeftKept = joinKind !== 'right' && joinKind !== 'full';
      const isRightKept = joinKind === 'inner' || joinKind === 'right';
      const ofLeft = isLeftKept ? atScan(left, condition) : undefined;
      return ofLeft ?? (isRightKept ? atScan(right, condition) : undefined);
    }
    default:
      return undefined;
  }
}

/**
 * Checks whether all rows of a group agree on the condition. It must compare a grouping column directly, because other
 * expressions can tell equal values apart, such as the texts of 1.0 and 1.00.
 */
function keepsGroups(condition: Scalar, keys: ReadonlySet<ColumnId>): boolean {
  if (condition.kind !== 'quantified' || operandOf(condition.right) === undefined) return false;
  const { left, operator } = condition;
  return left.kind === 'column' && keys.has(left.id) && commutatorOf(operator.symbol) !== undefined;
}

function atScanBelow(
  input: Rel,
  condition: Scalar,
  items: readonly ProjectItem[],
): ReturnType<typeof atScan> {
  const below = substitution(items)(condition);
  return staysSmall(condition, below, items) ? atScan(input, below) : undefined;
}
