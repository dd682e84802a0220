/**
 * Constant folding: computes a subexpression once, at planning time, if it does not depend on the time, a row or a
 * parameter.
 */
import type { Scalar } from '../algebra/scalar.ts';
import type { Rel } from '../algebra/rel.ts';
import {
  mapInputs,
  mapScalars,
  operandsOf,
  rewriteScalar,
  someScalar,
  isImmutable,
} from '../algebra/walk.ts';
import { constant, FALSE, TRUE } from '../binder/expressions/coerce.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { EvalContext, Offloader } from '../functions/eval-context.ts';
import { unreachable } from '../../base/assert.ts';
import type { CompileEnv } from './compile-scalar.ts';
import { compileScalar } from './compile-scalar.ts';
import { type Compiled, NO_ROW, frameOf } from './frame.ts';
import { resolveBinary } from '../functions/operators/operators.ts';
import { DATE } from '../types/sql-type.ts';
import { MICROS_PER_DAY } from '../types/datetime/calendar.ts';
import type { Datum } from '../types/datum.ts';
import { datumBytes } from '../types/datum-size.ts';
import type { OffloaderOf } from './costly-calls.ts';
import { isNondeterministic } from '../types/text/collation.ts';
import { uncollated } from '../algebra/collated.ts';
import { threshold } from '../../base/thresholds.ts';

const FOLDED_BYTES_MAX = threshold('fold.FOLDED_BYTES_MAX', 64 << 10, 8);
/** The factor by which a literal may grow when it is parsed as an array or as jsonb. */
const GROWTH_MAX = threshold('fold.GROWTH_MAX', 16, 0);

export function foldConstants(rel: Rel, ctx: EvalContext): Rel {
  const inside = mapInputs(rel, (input) => foldConstants(input, ctx));
  return mapScalars(inside, (scalar) => foldCheapParts(scalar, ctx));
}

const TOO_COSTLY = new Error('the call is too costly to fold');

const NO_WAITING: Offloader = {
  yieldIfDue: () => undefined,
  hasOffloaded: () => false,
  call: () => {
    throw TOO_COSTLY;
  },
};

/** Compiles an expression that needs no row. A costly call throws instead of running. */
export function compileCheap(scalar: Scalar): Compiled {
  return compileScalar(scalar, NOTHING, () => NO_WAITING);
}

/** Folds constants, but leaves costly calls to execution. Folding cannot wait, whereas execution can offload them. */
export function foldCheapParts(scalar: Scalar, ctx: EvalContext): Scalar {
  return foldScalar(scalar, ctx, () => NO_WAITING);
}

/**
 * Folds the constants in an expression. A large value computed from small ones, such as by `repeat`, is left to
 * execution, because a cached plan would keep it in memory.
 */
export function foldScalar(scalar: Scalar, ctx: EvalContext, offloaderOf?: OffloaderOf): Scalar {
  const oversized: Oversized = new Map();
  const folded = foldPart(scalar, { ctx, oversized, offloaderOf });
  if (oversized.size === 0) return folded;
  return rewriteScalar(folded, (part) => oversized.get(part));
}

/** Maps each folded constant that is too large to keep to the expression that it was computed from. */
type Oversized = Map<Scalar, Scalar>;

interface Folding {
  readonly ctx: EvalContext;
  readonly oversized: Oversized;
  readonly offloaderOf: OffloaderOf | undefined;
}

function foldPart(scalar: Scalar, folding: Folding): Scalar {
  const { ctx, oversized, offloaderOf } = folding;
  const folded = rewriteScalar(
    scalar,
    (part) => (part === scalar ? undefined : foldPart(part, folding)),
    (query) => foldConstants(query, ctx),
  );
  if (folded.kind === 'and' || folded.kind === 'or') return foldLogical(folded);
  if (folded.kind === 'nullif' && [folded.left, folded.right].some(isNull)) return folded.left;
  const strict = foldStrictNull(folded);
  if (strict !== undefined) return strict;
  if (!isFoldable(folded)) return simplifyDateComparison(plainEquality(folded));
  try {
    const value = compileScalar(folded, NOTHING, offloaderOf)(NO_ROW, frameOf(ctx));
    const result = constant(folded.type, value);
    if (isOversized(value, scalar)) oversized.set(result, scalar);
    return result;
  } catch (error) {
    // Leave an error to execution, which may never evaluate this part: CASE WHEN false THEN 1/0 END.
    if (error instanceof SqlError || error === TOO_COSTLY) return folded;
    throw error;
  }
}

function isOversized(value: Datum, source: Scalar): boolean {
  const bytes = datumBytes(value);
  return bytes > FOLDED_BYTES_MAX.value && bytes > GROWTH_MAX.value * literalBytes(source);
}

function literalBytes(scalar: Scalar): number {
  if (scalar.kind === 'constant') return datumBytes(scalar.value);
  return operandsOf(scalar).reduce((sum, operand) => sum + literalBytes(operand), 0);
}

/** Removes deterministic collations from the operands of `=`, so that the optimizer sees the columns. */
function plainEquality(scalar: Scalar): Scalar {
  if (scalar.kind !== 'binary' || scalar.operator.symbol !== '=') return scalar;
  const [left, right] = [uncollated(scalar.left), uncollated(scalar.right)];
  const isPlain =
    scalar.operator.isCollated !== true &&
    !isNondeterministic(left.type) &&
    !isNondeterministic(right.type);
  return isPlain ? { ...scalar, left, right } : scalar;
}

/**
 * Rewrites a comparison of a date with a constant midnight timestamp as a comparison of dates, as in `day < date
 * '2024-01-01' + interval '1 year'`.
 */
function simplifyDateComparison(scalar: Scalar): Scalar {
  if (scalar.kind !== 'binary' || scalar.type.name !== 'bool') return scalar;
  const { left, right, operator } = scalar;
  if (left.type.name !== 'date' || right.type.name !== 'timestamp' || right.kind !== 'constant')
    return scalar;
  const micros = right.value as bigint;
  if (micros % MICROS_PER_DAY !== 0n) return scalar;
  const date = constant(DATE, Number(micros / MICROS_PER_DAY));
  return { ...scalar, operator: resolveBinary(operator.symbol, DATE, DATE), right: date };
}

/** Folds a strict operation with a constant NULL operand to NULL. Its other operands are not evaluated per row. */
function foldStrictNull(scalar: Scalar): Scalar | undefined {
  const operands = isStrict(scalar) ? operandsOf(scalar) : [];
  return operands.some(isNull) ? afterFixedParts(operands, constant(scalar.type, null)) : undefined;
}

/**
 * Returns an expression that yields `value`, but first evaluates the row-independent parts of `operands`, so that their
 * errors are still raised.
 */
function afterFixedParts(operands: readonly Scalar[], value: Scalar): Scalar {
  return operands.flatMap(fixedParts).reduceRight<Scalar>(
    (otherwise, operand) => ({
      kind: 'case',
      type: value.type,
      operand,
      branches: [],
      otherwise,
    }),
    value,
  );
}

function isNull(scalar: Scalar): boolean {
  return scalar.kind === 'constant' && scalar.value === null;
}

/**
 * Returns the subexpressions that need no row and may fail: constant expressions whose folding failed, and expressions
 * over parameters. A parameter may stand for a literal of the original statement.
 */
function fixedParts(scalar: Scalar): readonly Scalar[] {
  const operands = operandsOf(scalar);
  const isFixed = operands.length > 0 && !someScalar(scalar, differsByRow);
  return isFixed ? [scalar] : operands.flatMap(fixedParts);
}

function differsByRow(scalar: Scalar): boolean {
  return scalar.kind === 'call'
    ? scalar.fn.volatility !== 'immutable' ||
        scalar.fn.routine !== undefined ||
        scalar.body !== undefined
    : ['column', 'subquery', 'tested'].includes(scalar.kind);
}

function isStrict(scalar: Scalar): boolean {
  switch (scalar.kind) {
    case 'call':
      return scalar.fn.isStrict;
    case 'binary':
      return scalar.operator.isStrict;
    case 'chain':
      return scalar.steps.every(({ operator }) => operator.isStrict);
    default:
      return false;
  }
}

function foldLogical(scalar: Extract<Scalar, { kind: 'and' | 'or' }>): Scalar {
  const deciding = scalar.kind === 'or';
  const isValue = (operand: Scalar, value: boolean): boolean =>
    operand.kind === 'constant' && operand.value === value;
  const decided = scalar.operands.findIndex((operand) => isValue(operand, deciding));
  if (decided >= 0) {
    return afterFixedParts(scalar.operands.slice(0, decided), deciding ? TRUE : FALSE);
  }
  const operands = scalar.operands.filter((operand) => !isValue(operand, !deciding));
  const [first] = operands;
  if (first === undefined) return deciding ? FALSE : TRUE;
  if (operands.length === 1) return first;
  return operands.length === scalar.operands.length ? scalar : { ...scalar, operands };
}

function isFoldable(scalar: Scalar): boolean {
  switch (scalar.kind) {
    case 'constant':
    case 'parameter':
    case 'column':
    case 'subquery':
    case 'tested':
      return false;
    case 'call':
      if (scalar.fn.routine !== undefined) return false;
      if (scalar.body !== undefined && !isImmutable(scalar.body)) return false;
      return scalar.fn.volatility === 'immutable' && hasConstantOperands(scalar);
    case 'unary':
    case 'binary':
    case 'quantified':
      return scalar.operator.volatility === 'immutable' && hasConstantOperands(scalar);
    case 'chain':
      return (
        hasConstantOperands(scalar) &&
        scalar.steps.every(({ operator, cast }) => {
          return operator.volatility === 'immutable' && cast?.isImmutable !== false;
        })
      );
    case 'cast':
      return scalar.cast.isImmutable && hasConstantOperands(scalar);
    case 'collate':
    case 'and':
    case 'or':
    case 'not':
    case 'is null':
    case 'is boolean':
    case 'is distinct':
    case 'case':
    case 'coalesce':
    case 'greatest':
    case 'least':
    case 'nullif':
    case 'in':
      return hasConstantOperands(scalar);
    default:
      return unreachable(scalar);
  }
}

function hasConstantOperands(scalar: Scalar): boolean {
  return operandsOf(scalar).every((operand) => operand.kind === 'constant');
}

const NOTHING: CompileEnv = {
  slotOf: () => undefined,
  outerSlotOf: () => 0,
  subquery: () => () => null,
};
