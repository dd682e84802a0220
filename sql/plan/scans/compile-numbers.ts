/**
 * Vectorized evaluation of numeric expressions over all rows of a selection. It supports columns that have number
 * vectors, values that are constant for all rows, sums, differences and products of integers and decimals, integer
 * division, and comparisons of these. Each operation is a loop over floats.
 *
 * A result is always identical to that of compile-scalar.ts. Each operation tracks an upper bound on the magnitude of
 * its result. If the result might be inexact or overflow its type, vectorized evaluation gives up and the rows are
 * evaluated one at a time.
 */
import type { ScalarFrame } from '../../compile/frame.ts';
import type { BinaryScalar, ChainScalar, Scalar } from '../../algebra/scalar.ts';
import { columnsIn, isVolatile, mayWait } from '../../algebra/walk.ts';
import type { NumberForm } from '../../functions/math/exact-floats.ts';
import { formOf, numberOf, scaleOf } from '../../functions/math/exact-floats.ts';
import type { Selection } from '../../exec/vectors/selection.ts';
import { SELECTION_ROWS } from '../../exec/vectors/selection.ts';
import type { Numbers } from '../../functions/aggregates/aggregate-steps.ts';
import { POWERS_OF_TEN } from '../../functions/aggregates/aggregate-steps.ts';
import type { BinaryOperator } from '../../functions/function-types.ts';
import type { Cast } from '../../types/casts/casts.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType, TypeName } from '../../types/sql-type.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { comparedOperand } from '../../algebra/lossless-casts.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { Between, placerFor } from '../../types/casts/key-placement.ts';
import { TIMESTAMP } from '../../types/sql-type.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Evaluates an expression for a selection, or returns undefined if these rows cannot be vectorized. The result is valid
 * only until the next vectorized evaluation.
 */
export type CompiledNumbers = (selection: Selection, frame: ScalarFrame) => Numbers | undefined;

/**
 * Removes the rows for which the comparison is not true. Returns false, and leaves the selection unchanged, if these
 * rows cannot be vectorized.
 */
export type CompiledComparison = (selection: Selection, frame: ScalarFrame) => boolean;

interface Register extends Numbers {
  scale: number;
  scales: Uint8Array | undefined;
  bound: number;
  /** The array that `scales` refers to when it is defined. */
  readonly scaleSpace: Uint8Array;
}

/** Computes its values into the register at `depth`. Returns false if these rows cannot be vectorized. */
type Compute = (selection: Selection, frame: ScalarFrame, depth: number) => boolean;

/**
 * Scratch registers, indexed by depth in the expression. All expressions share them, which is safe because evaluation
 * is synchronous.
 */
const registers: Register[] = [];

function registerAt(depth: number): Register {
  return (registers[depth] ??= {
    values: new Float64Array(SELECTION_ROWS.usual),
    scale: 0,
    scales: undefined,
    bound: 0,
    scaleSpace: new Uint8Array(SELECTION_ROWS.usual),
  });
}

/** The types that support vectorized arithmetic, with the largest magnitude allowed for each. */
const BOUNDS: Readonly<Partial<Record<TypeName, number>>> = {
  int2: 2 ** 15 - 1,
  int4: 2 ** 31 - 1,
  int8: Number.MAX_SAFE_INTEGER,
  numeric: Number.MAX_SAFE_INTEGER,
};
/** Maximum decimal scale. It is far below the scale at which numeric multiplication starts to round. */
const SCALE_MAX = threshold('compile-numbers.SCALE_MAX', 100, 1);
/** Up to this dividend, a floating-point quotient is never rounded up to the next integer. */
const DIVIDEND_MAX = 2 ** 52;
const MICROS_PER_DAY = 86_400_000_000;

export const [LESS, EQUAL, GREATER] = [1, 2, 4];
/** For each comparison operator, the bit mask of the orderings for which it is true. */
export const COMPARISONS: ReadonlyMap<string, number> = new Map([
  ['<', LESS],
  ['<=', LESS | EQUAL],
  ['=', EQUAL],
  ['<>', LESS | GREATER],
  ['>=', GREATER | EQUAL],
  ['>', GREATER],
]);

/** Returns undefined if the expression cannot be vectorized. */
export function compileNumbers(scalar: Scalar, env: RowEnv): CompiledNumbers | undefined {
  const compute = computeOf(scalar, env);
  if (compute === undefined) return undefined;
  return (selection, frame) => {
    if (!compute(selection, frame, 0)) return undefined;
    const result = registerAt(0);
    // Consumers divide a value by a power of ten to restore its own scale.
    return result.scales === undefined || result.scale < POWERS_OF_TEN.length ? result : undefined;
  };
}

/** Returns undefined if the expression is not a comparison that can be vectorized. */
export function compileComparison(scalar: Scalar, env: RowEnv): CompiledComparison | undefined {
  if (scalar.kind !== 'binary') return undefined;
  const orders = COMPARISONS.get(scalar.operator.symbol);
  if (orders === undefined) return undefined;
  const [first, second] =
    acrossZone(scalar.left, scalar.right, env) ??
    acrossZone(scalar.right, scalar.left, env)?.toReversed() ??
    [scalar.left, scalar.right].map((side) => operandOf(side, env));
  if (first === undefined || second === undefined) return undefined;
  const units = unitsOf(first.type, second.type);
  if (units === undefined) return undefined;
  const [left, right] = [first.compute, second.compute];
  const [leftUnit, rightUnit] = units;
  return (selection, frame) => {
    if (!left(selection, frame, 0) || !right(selection, frame, 1)) return false;
    const [a, b, { count }] = [registerAt(0), registerAt(1), selection];
    const areAlike = scaleBy(a, leftUnit, count) && scaleBy(b, rightUnit, count);
    if (!areAlike || !align(a, b, count)) return false;
    keepWhere(selection, a, b, orders);
    return true;
  };
}

interface Operand {
  readonly type: SqlType;
  readonly compute: Compute;
}

function operandOf(scalar: Scalar, env: RowEnv): Operand | undefined {
  const compute = computeOf(scalar, env);
  return compute && { type: scalar.type, compute };
}

/**
 * Compares local times with instants, as in `created_at > now()`, by converting the value as an index search does. A
 * value at a clock change is left to row-by-row evaluation.
 */
function acrossZone(
  tested: Scalar,
  value: Scalar,
  env: RowEnv,
): (Operand | undefined)[] | undefined {
  const column = comparedOperand(tested, value.type);
  const isInstant = column.type.name === 'timestamptz';
  if (column.kind !== 'column' || isInstant === (value.type.name === 'timestamptz'))
    return undefined;
  if (!isSameForAllRows(value, env) || mayWait(value) || isVolatile(value)) return undefined;
  const type = isInstant ? column.type : TIMESTAMP;
  const [place, form] = [placerFor(type, value.type), formOf(type)];
  if (place === undefined || form === undefined || !isRewriteOn('keys of other types'))
    return undefined;
  const compiled = env.compile(value);
  const compute: Compute = ({ count }, frame, depth) => {
    const datum = compiled(NO_ROW, frame);
    const placed = datum === null ? null : place(datum, frame.ctx);
    return !(placed instanceof Between) && fill(registerAt(depth), form, placed, count);
  };
  return [operandOf(column, env), { type, compute }];
}

function isSameForAllRows(scalar: Scalar, env: RowEnv): boolean {
  return [...columnsIn(scalar)].every((id) => env.slotOf(id) === undefined);
}

/**
 * Returns the factors that bring values of the two types to a common unit, or undefined if they cannot be compared as
 * numbers.
 */
function unitsOf(left: SqlType, right: SqlType): readonly [number, number] | undefined {
  if (left.name === 'date' && right.name === 'timestamp') return [MICROS_PER_DAY, 1];
  if (left.name === 'timestamp' && right.name === 'date') return [1, MICROS_PER_DAY];
  const areFloats = formOf(left) === 'float' && formOf(right) === 'float';
  const areExact = left.name in BOUNDS && right.name in BOUNDS;
  return left.name === right.name || areFloats || areExact ? [1, 1] : undefined;
}

function computeOf(scalar: Scalar, env: RowEnv): Compute | undefined {
  const form = formOf(scalar.type);
  if (form === undefined || mayWait(scalar) || isVolatile(scalar)) return undefined;
  if (isSameForAllRows(scalar, env)) {
    const compiled = env.compile(scalar);
    return ({ count }, frame, depth) => {
      return fill(registerAt(depth), form, compiled(NO_ROW, frame), count);
    };
  }
  switch (scalar.kind) {
    case 'column':
      return columnAt(env.slotOf(scalar.id) ?? 0);
    case 'cast':
      return isWidening(scalar.cast) ? computeOf(scalar.operand, env) : undefined;
    case 'binary':
      return chainOf(asChain(scalar), env);
    case 'chain':
      return chainOf(scalar, env);
    default:
      return undefined;
  }
}

function columnAt(slot: number): Compute {
  return (selection, _frame, depth) => {
    const numbers = selection.vector(slot)?.numbers;
    if (numbers === undefined) return false;
    const register = registerAt(depth);
    const [from, to, { places, count }] = [numbers.values, register.values, selection];
    for (let i = 0; i < count; i++) to[i] = from[places[i] ?? 0] ?? NaN;
    register.scale = numbers.scale;
    register.bound = numbers.bound;
    const { scales } = numbers;
    register.scales = scales && register.scaleSpace;
    if (scales === undefined) return true;
    for (let i = 0; i < count; i++) register.scaleSpace[i] = scales[places[i] ?? 0] ?? 0;
    return true;
  };
}

/** Checks that the cast leaves the numeric value unchanged. */
function isWidening({ from, to }: Cast): boolean {
  const [narrow, wide] = [BOUNDS[from.name], BOUNDS[to.name]];
  if (narrow === undefined || wide === undefined || from.name === 'numeric') return false;
  return narrow <= wide && to.modifier < 0;
}

function asChain({ type, left, operator, right }: BinaryScalar): ChainScalar {
  return { kind: 'chain', type, first: left, steps: [{ operator, cast: undefined, right }] };
}

function chainOf(chain: ChainScalar, env: RowEnv): Compute | undefined {
  const first = computeOf(chain.first, env);
  const steps: { readonly right: Compute; readonly operate: Operate }[] = [];
  for (const { operator, cast, right: operand } of chain.steps) {
    const operate = cast === undefined || isWidening(cast) ? operateOf(operator) : undefined;
    const right = operate && computeOf(operand, env);
    if (operate === undefined || right === undefined) return undefined;
    steps.push({ right, operate });
  }
  if (first === undefined) return undefined;
  return (selection, frame, depth) =>
    first(selection, frame, depth) &&
    steps.every(
      ({ right, operate }) =>
        right(selection, frame, depth + 1) &&
        operate(registerAt(depth), registerAt(depth + 1), selection.count),
    );
}

/** Applies an operator and leaves the result in `a`. Returns false if the result might be inexact or overflow. */
type Operate = (a: Register, b: Register, count: number) => boolean;

function operateOf(operator: BinaryOperator): Operate | undefined {
  const { symbol, leftType, rightType, resultType } = operator;
  const most = BOUNDS[resultType.name];
  if (most === undefined || !(leftType.name in BOUNDS && rightType.name in BOUNDS))
    return undefined;
  if (symbol === '*') return (a, b, count) => multiply(a, b, count) && a.bound <= most;
  if ((symbol === '/' || symbol === '%') && resultType.name !== 'numeric') {
    return (a, b, count) => a.bound <= most && divide(a, b, symbol === '%', count);
  }
  if (symbol !== '+' && symbol !== '-') return undefined;
  const sign = symbol === '+' ? 1 : -1;
  return (a, b, count) => add(a, b, sign, count) && a.bound <= most;
}

function add(a: Register, b: Register, sign: number, count: number): boolean {
  combineScales(a, b, count, Math.max);
  if (!align(a, b, count)) return false;
  const [x, y] = [a.values, b.values];
  for (let i = 0; i < count; i++) x[i] = (x[i] ?? NaN) + sign * (y[i] ?? NaN);
  a.bound += b.bound;
  return true;
}

function multiply(a: Register, b: Register, count: number): boolean {
  combineScales(a, b, count, (x, y) => x + y);
  const [x, y] = [a.values, b.values];
  for (let i = 0; i < count; i++) x[i] = (x[i] ?? NaN) * (y[i] ?? NaN);
  a.bound *= b.bound;
  a.scale += b.scale;
  return a.scale <= SCALE_MAX.value;
}

/** Integer division, or its remainder. A division by zero is left to row-by-row evaluation, which reports it. */
function divide(a: Register, b: Register, isRemainder: boolean, count: number): boolean {
  if (a.bound > DIVIDEND_MAX) return false;
  const [x, y] = [a.values, b.values];
  for (let i = 0; i < count; i++) {
    const dividend = x[i] ?? NaN;
    const divisor = y[i] ?? NaN;
    if (divisor === 0) return false;
    const quotient = Math.trunc(dividend / divisor);
    x[i] = isRemainder ? dividend - quotient * divisor : quotient;
  }
  if (isRemainder) a.bound = Math.min(a.bound, b.bound);
  return true;
}

/** Computes the scale of each result, if the values of an operand differ in scale. */
function combineScales(
  a: Register,
  b: Register,
  count: number,
  combine: (x: number, y: number) => number,
): void {
  const [x, y] = [a.scales, b.scales];
  if (x === undefined && y === undefined) return;
  for (let i = 0; i < count; i++) a.scaleSpace[i] = combine(x?.[i] ?? a.scale, y?.[i] ?? b.scale);
  a.scales = a.scaleSpace;
}

function fill(register: Register, form: NumberForm, datum: Datum, count: number): boolean {
  const number = numberOf(form, datum);
  if (number === undefined) return false;
  register.values.fill(number, 0, count);
  register.scale = scaleOf(form, datum);
  register.scales = undefined;
  register.bound = datum === null ? 0 : Math.abs(number);
  return true;
}

/**
 * Rescales the register with the smaller decimal scale to match the other. Returns false if the result might be
 * inexact.
 */
function align(a: Register, b: Register, count: number): boolean {
  const [lower, { scale }] = a.scale < b.scale ? [a, b] : [b, a];
  const factor = 10 ** (scale - lower.scale);
  lower.scale = scale;
  return scaleBy(lower, factor, count);
}

function scaleBy(register: Register, factor: number, count: number): boolean {
  if (factor === 1) return true;
  const { values } = register;
  for (let i = 0; i < count; i++) values[i] = (values[i] ?? NaN) * factor;
  register.bound *= factor;
  return register.bound <= Number.MAX_SAFE_INTEGER;
}

function keepWhere(
  selection: Selection,
  { values: left }: Numbers,
  { values: right }: Numbers,
  orders: number,
): void {
  const { places, count } = selection;
  let kept = 0;
  for (let i = 0; i < count; i++) {
    const x = left[i] ?? NaN;
    const y = right[i] ?? NaN;
    const order = x < y ? LESS : x > y ? GREATER : x === y ? EQUAL : 0;
    if ((order & orders) !== 0) places[kept++] = places[i] ?? 0;
  }
  selection.count = kept;
}
