/**
 * Compiles bound expressions to closures. An expression is compiled once per plan, and everything that differs between
 * executions is passed in the frame. Two rules are implemented only here: NULL handling for strict operators, which
 * still evaluate all of their operands, and the short-circuit evaluation of AND, OR, CASE and COALESCE.
 */
import { must, unreachable } from '../../base/assert.ts';
import type {
  BinaryScalar,
  CallScalar,
  CaseScalar,
  ChainScalar,
  ColumnId,
  ColumnScalar,
  InScalar,
  IsDistinctScalar,
  LogicalScalar,
  MinMaxScalar,
  NullIfScalar,
  QuantifiedScalar,
  Scalar,
  SubqueryScalar,
  CastScalar,
} from '../algebra/scalar.ts';
import { isPlainComparison } from '../functions/operators/operators.ts';
import { comparatorFor, groupKeyFor, isSameKey } from '../types/compare.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import type { Compiled, ScalarFrame } from './frame.ts';
import { NO_ROW } from './frame.ts';
import { isValueError } from '../errors/plan-dependent.ts';
import { costlyInvariants, oncePerExecution } from './invariants.ts';
import { noteBuilt } from '../parser/statement-size.ts';
import { datumBytes } from '../types/datum-size.ts';
import {
  factorOf,
  guarded,
  guardedBinary,
  guardedCall,
  guardedPair,
  guardedTriple,
  guardedCast,
  guardedUnary,
  LARGE_BYTES,
} from './large-values.ts';
import { operandsOf } from '../algebra/walk.ts';
import type { OffloaderOf } from './costly-calls.ts';
import { bounded, costlyCallOf, offloading } from './costly-calls.ts';
import type {
  BinaryImpl,
  ResolvedFunction,
  ScalarImpl,
  UnaryImpl,
} from '../functions/function-types.ts';
import { quantified } from '../functions/operators/quantified.ts';
import { NeedsLargeValues, UnfetchedValue, fetched } from '../types/unfetched-value.ts';
import { referenceOperandOf } from '../algebra/content-uses.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * The estimated memory that a plan keeps for each expression node: the bound node, its closure and its EXPLAIN text.
 */
const SCALAR_BYTES = 200;

/** Tells the compiler where to find columns and how to run subqueries. */
export interface CompileEnv {
  /** Returns the slot of a column in the row, or undefined if the column comes from an outer query. */
  slotOf(id: ColumnId): number | undefined;
  /** Returns the index of an outer query's column in `ScalarFrame.outer`. */
  outerSlotOf(column: ColumnScalar): number;
  subquery(scalar: SubqueryScalar): Compiled;
  /** In the conditions of a simple CASE, returns the value of the CASE operand. */
  readonly tested?: Compiled | undefined;
  /** The subexpressions that are evaluated only once per execution. */
  readonly invariants?: ReadonlySet<Scalar> | undefined;
  /** If false, a bound such as `now() - interval '1 day'` is computed for each row. */
  readonly reusesTimeBounds?: boolean;
  /** Absent if the caller cannot wait, in which case costly calls run inline. */
  readonly offloaderOf?: OffloaderOf | undefined;
}

export function compileScalar(
  scalar: Scalar,
  env: CompileEnv,
  offloaderOf?: OffloaderOf,
): Compiled {
  const invariants = costlyInvariants(scalar, env.reusesTimeBounds);
  const isPlain = invariants === undefined && offloaderOf === undefined;
  return compilePart(scalar, isPlain ? env : { ...copyOf(env), invariants, offloaderOf });
}

/** Counts the memory of expressions that a plan keeps without compiling them. */
export function chargeRetainedScalars(scalars: readonly Scalar[]): void {
  let bytes = scalars.length * SCALAR_BYTES;
  for (const scalar of scalars) {
    if (scalar.kind === 'constant') bytes += datumBytes(scalar.value);
    else chargeRetainedScalars(operandsOf(scalar));
  }
  noteBuilt(bytes);
}

function copyOf(env: CompileEnv): CompileEnv {
  return {
    slotOf: (id) => env.slotOf(id),
    outerSlotOf: (column) => env.outerSlotOf(column),
    subquery: (scalar) => env.subquery(scalar),
    tested: env.tested,
    invariants: env.invariants,
    offloaderOf: env.offloaderOf,
  };
}

function compilePart(scalar: Scalar, env: CompileEnv): Compiled {
  const compiled = compileKind(scalar, env);
  return env.invariants?.has(scalar) === true ? oncePerExecution(compiled) : compiled;
}

function compileKind(scalar: Scalar, env: CompileEnv): Compiled {
  noteBuilt(SCALAR_BYTES);
  switch (scalar.kind) {
    case 'constant': {
      const { value } = scalar;
      noteBuilt(datumBytes(value));
      return () => value;
    }
    case 'parameter': {
      const { index } = scalar;
      return (_row, frame) => frame.parameters[index] ?? null;
    }
    case 'column':
      return compileColumn(scalar, env);
    case 'collate':
      return compilePart(scalar.operand, env);
    case 'cast': {
      const operand = compilePart(scalar.operand, env);
      if (scalar.cast.isRelabel) return operand;
      const apply = castImpl(scalar, env);
      return (row, frame) => {
        const value = operand(row, frame);
        return value === null ? null : apply(value, frame.ctx);
      };
    }
    case 'unary': {
      const operand = compilePart(scalar.operand, env);
      const impl = guardedUnary(scalar.operator);
      return (row, frame) => {
        const value = operand(row, frame);
        return value === null ? null : impl(value, frame.ctx);
      };
    }
    case 'binary':
      return compileBinary(scalar, env);
    case 'chain':
      return compileChain(scalar, env);
    case 'call': {
      const measured = referenceOperandOf(scalar);
      const call = compileCall(scalar, env);
      return measured === undefined ? call : orStoredSize(compileCopy(measured, env), call);
    }
    case 'and':
    case 'or':
      return compileLogical(scalar, env);
    case 'not': {
      const operand = compilePart(scalar.operand, env);
      return (row, frame) => {
        const value = operand(row, frame);
        return value === null ? null : value !== true;
      };
    }
    case 'is null': {
      const column = referenceOperandOf(scalar);
      const operand = column ? compileCopy(column, env) : compilePart(scalar.operand, env);
      const { negated } = scalar;
      return (row, frame) => (operand(row, frame) === null) !== negated;
    }
    case 'is boolean': {
      const operand = compilePart(scalar.operand, env);
      const { negated, value } = scalar;
      return (row, frame) => (operand(row, frame) === value) !== negated;
    }
    default:
      return compileChoice(scalar, env);
  }
}

function compileChoice(
  scalar: Extract<
    Scalar,
    {
      kind:
        | 'is distinct'
        | 'case'
        | 'tested'
        | 'coalesce'
        | 'greatest'
        | 'least'
        | 'nullif'
        | 'in'
        | 'quantified'
        | 'subquery';
    }
  >,
  env: CompileEnv,
): Compiled {
  switch (scalar.kind) {
    case 'is distinct':
      return compileIsDistinct(scalar, env);
    case 'case':
      return compileCase(scalar, env);
    case 'tested':
      return must(env.tested);
    case 'coalesce': {
      const operands = scalar.operands.map((operand) => compilePart(operand, env));
      return (row, frame) => {
        for (const operand of operands) {
          const value = operand(row, frame);
          if (value !== null) return value;
        }
        return null;
      };
    }
    case 'greatest':
    case 'least':
      return compileMinMax(scalar, env);
    case 'nullif':
      return compileNullIf(scalar, env);
    case 'in':
      return compileIn(scalar, env);
    case 'quantified':
      return compileQuantified(scalar, env);
    case 'subquery':
      return env.subquery(scalar);
    default:
      return unreachable(scalar);
  }
}

/** Every expression reads its columns here, so no operator or function gets an unfetched large value. */
function compileColumn(column: ColumnScalar, env: CompileEnv): Compiled {
  const slot = env.slotOf(column.id);
  if (slot === undefined) {
    const outer = env.outerSlotOf(column);
    return (_row, frame) => fetched(frame.outer[outer] ?? null);
  }
  return (row) => {
    const datum = row[slot] ?? null;
    if (datum instanceof UnfetchedValue) throw new NeedsLargeValues([datum.reference]);
    return datum;
  };
}

function orStoredSize(copy: Compiled, byteLength: Compiled): Compiled {
  return (row, frame) => {
    const datum = copy(row, frame);
    return datum instanceof UnfetchedValue ? datum.reference.size : byteLength(row, frame);
  };
}

/** Reads a column for a caller that only passes the datum on, or tests it for NULL. It may be an `UnfetchedValue`. */
export function compileCopy(column: ColumnScalar, env: CompileEnv): Compiled {
  const slot = env.slotOf(column.id);
  if (slot !== undefined) return (row) => row[slot] ?? null;
  const outer = env.outerSlotOf(column);
  return (_row, frame) => frame.outer[outer] ?? null;
}

/**
 * Wraps a costly call so that it is offloaded or, if that is impossible, limited in its work. Returns undefined if the
 * call is not costly.
 */
function costlyImpl(
  scalar: Scalar,
  inline: ScalarImpl,
  { offloaderOf }: Pick<CompileEnv, 'offloaderOf'>,
): ScalarImpl | undefined {
  const costly = costlyCallOf(scalar);
  if (costly === undefined) return undefined;
  return offloaderOf === undefined
    ? bounded(costly, inline)
    : offloading(costly, inline, offloaderOf);
}

function castImpl(scalar: CastScalar, env: CompileEnv): UnaryImpl {
  const inline = guardedCast(scalar.cast.apply, scalar.operand.type, scalar.type);
  const impl = costlyImpl(scalar, (args, ctx) => inline(args[0] ?? null, ctx), env);
  return impl === undefined ? inline : (value, ctx) => impl([value], ctx);
}

function pairImpl(scalar: Scalar, inline: BinaryImpl, env: CompileEnv): BinaryImpl {
  const ofArgs: ScalarImpl = (args, ctx) => inline(args[0] ?? null, args[1] ?? null, ctx);
  const impl = costlyImpl(scalar, ofArgs, env);
  return impl === undefined ? inline : (left, right, ctx) => impl([left, right], ctx);
}

function compileBinary(scalar: BinaryScalar, env: CompileEnv): Compiled {
  const left = compilePart(scalar.left, env);
  const right = compilePart(scalar.right, env);
  const { isStrict } = scalar.operator;
  const impl = pairImpl(scalar, guardedBinary(scalar.operator), env);
  return callingWithPair(impl, isStrict, left, right);
}

function callingWithPair(
  impl: BinaryImpl,
  isStrict: boolean,
  left: Compiled,
  right: Compiled,
): Compiled {
  if (!isStrict) return (row, frame) => impl(left(row, frame), right(row, frame), frame.ctx);
  return (row, frame) => {
    const a = left(row, frame);
    const b = right(row, frame);
    return a === null || b === null ? null : impl(a, b, frame.ctx);
  };
}

function compileChain(scalar: ChainScalar, env: CompileEnv): Compiled {
  const first = compilePart(scalar.first, env);
  const steps = scalar.steps.map(({ operator, cast, right }) => {
    return { operator, impl: guardedBinary(operator), cast, right: compilePart(right, env) };
  });
  return (row, frame) => {
    let value = first(row, frame);
    for (const { operator, impl, cast, right } of steps) {
      if (value !== null && cast !== undefined) value = cast.apply(value, frame.ctx);
      const other = right(row, frame);
      const isNull = operator.isStrict && (value === null || other === null);
      value = isNull ? null : impl(value, other, frame.ctx);
    }
    return value;
  };
}

function compileCall(scalar: CallScalar, env: CompileEnv): Compiled {
  const args = scalar.args.map((arg) => compilePart(arg, env));
  const { isStrict, resultOnError } = scalar.fn;
  if (resultOnError !== undefined) return catching(scalar.fn, must(args[0]), resultOnError);
  const inline = guardedCall(scalar.fn);
  const impl = costlyImpl(scalar, inline, env) ?? inline;
  const body = scalar.body && compilePart(scalar.body, env);
  const direct =
    impl === inline && body === undefined ? compileDirectCall(scalar.fn, args) : undefined;
  if (direct !== undefined) return direct;
  return (row, frame) => {
    const values: Datum[] = new Array<Datum>(args.length);
    let hasNull = false;
    for (let i = 0; i < args.length; i++) {
      const value = must(args[i])(row, frame);
      if (value === null) hasNull = true;
      values[i] = value;
    }
    if (hasNull && isStrict) return null;
    if (body === undefined) return impl(values, frame.ctx);
    return body(row, { ...frame, parameters: values, memo: new Map() });
  };
}

function catching({ impl }: ResolvedFunction, arg: Compiled, resultOnError: Datum): Compiled {
  return (row, frame) => {
    try {
      return impl([arg(row, frame)], frame.ctx);
    } catch (error) {
      if (!isValueError(error)) throw error;
      return resultOnError;
    }
  };
}

/** Compiles a call of a built-in function with one to three parameters so that it allocates no argument array. */
function compileDirectCall(
  { name, argTypes, isStrict, impl: { positional, arity = 0 } }: ResolvedFunction,
  args: readonly Compiled[],
): Compiled | undefined {
  const [first, second, third] = args;
  if (positional === undefined || first === undefined || arity > 3) return undefined;
  const factor = factorOf(name, argTypes);
  if (arity === 1) {
    const impl = guarded(positional, factor);
    return (row, frame) => {
      const value = first(row, frame);
      return value === null && isStrict ? null : impl(value, frame.ctx);
    };
  }
  if (second === undefined) return undefined;
  if (arity === 2) return callingWithPair(guardedPair(positional, factor), isStrict, first, second);
  const impl = guardedTriple(positional, factor);
  return (row, frame) => {
    const a = first(row, frame);
    const b = second(row, frame);
    const c = third?.(row, frame);
    return isStrict && (a === null || b === null || c === null) ? null : impl(a, b, c, frame.ctx);
  };
}

/**
 * Compiles AND or OR with three-valued logic. It returns at the first operand that decides the result. Otherwise the
 * result is NULL if any operand was NULL.
 */
function compileLogical(scalar: LogicalScalar, env: CompileEnv): Compiled {
  const operands = scalar.operands.map((operand) => compilePart(operand, env));
  const deciding = scalar.kind === 'or';
  return (row, frame) => {
    let result: Datum = !deciding;
    for (const operand of operands) {
      const value = operand(row, frame);
      if (value === deciding) return deciding;
      if (value === null) result = null;
    }
    return result;
  };
}

function compileIsDistinct(scalar: IsDistinctScalar, env: CompileEnv): Compiled {
  const left = compilePart(scalar.left, env);
  const right = compilePart(scalar.right, env);
  const { impl } = scalar.operator;
  const { negated } = scalar;
  return (row, frame) => {
    const a = left(row, frame);
    const b = right(row, frame);
    const isSame = a === null || b === null ? a === b : impl(a, b, frame.ctx) === true;
    return isSame === negated;
  };
}

/**
 * Returns an environment for the conditions of a simple CASE, and a function `show` that sets the operand value that
 * they test.
 */
function withTestedOperand(env: CompileEnv): {
  readonly env: CompileEnv;
  readonly show: (value: Datum) => void;
} {
  let shown: Datum = null;
  return {
    env: { ...copyOf(env), tested: () => shown },
    show: (value) => (shown = value),
  };
}

function compileCase(scalar: CaseScalar, env: CompileEnv): Compiled {
  const operand = scalar.operand && compilePart(scalar.operand, env);
  const tested = operand && withTestedOperand(env);
  const branches = scalar.branches.map(({ when, then }) => ({
    when: compilePart(when, tested?.env ?? env),
    then: compilePart(then, env),
  }));
  const otherwise = compilePart(scalar.otherwise, env);
  return (row, frame) => {
    const value = operand?.(row, frame) ?? null;
    for (const { when, then } of branches) {
      // Set the operand before each condition, because a function in the previous condition may have re-entered this
      // same expression.
      tested?.show(value);
      if (when(row, frame) === true) return then(row, frame);
    }
    return otherwise(row, frame);
  };
}

function compileMinMax(scalar: MinMaxScalar, env: CompileEnv): Compiled {
  const operands = scalar.operands.map((operand) => compilePart(operand, env));
  const compare = comparatorFor(scalar.type);
  const sign = scalar.kind === 'greatest' ? 1 : -1;
  return (row, frame) => {
    let best: Datum = null;
    for (const operand of operands) {
      const value = operand(row, frame);
      if (value !== null && (best === null || compare(value, best) * sign > 0)) best = value;
    }
    return best;
  };
}

function compileNullIf(scalar: NullIfScalar, env: CompileEnv): Compiled {
  const left = compilePart(scalar.left, env);
  const right = compilePart(scalar.right, env);
  const { impl } = scalar.operator;
  return (row, frame) => {
    const a = left(row, frame);
    const b = right(row, frame);
    return a !== null && b !== null && impl(a, b, frame.ctx) === true ? null : a;
  };
}

/**
 * Compiles an IN list. If all items are constants or parameters, they are looked up in a hash set. Otherwise the items
 * are compared one by one.
 */
function compileIn(scalar: InScalar, env: CompileEnv): Compiled {
  const operand = compilePart(scalar.operand, env);
  const { negated } = scalar;
  const keyOf = groupKeyFor(scalar.operand.type);
  if (scalar.items.every((item) => item.kind === 'constant')) {
    chargeRetainedScalars(scalar.items);
    const keys = new Set<unknown>();
    for (const { value } of scalar.items) keys.add(value === null ? null : keyOf(value));
    const hasNull = keys.has(null);
    return (row, frame) => {
      const value = operand(row, frame);
      if (value === null) return null;
      if (keys.has(keyOf(value))) return !negated;
      return hasNull ? null : negated;
    };
  }
  const items = scalar.items.map((item) => compilePart(item, env));
  if (scalar.items.every((item) => item.kind === 'constant' || item.kind === 'parameter')) {
    // The items are the same for all rows of an execution, so the set is built once per parameter array.
    const found = new WeakMap<readonly Datum[], ReadonlySet<unknown>>();
    const keysOf = (frame: ScalarFrame): ReadonlySet<unknown> => {
      let keys = found.get(frame.parameters);
      if (keys === undefined) {
        const values = items.map((item) => item(NO_ROW, frame));
        keys = new Set(values.map((value) => (value === null ? null : keyOf(value))));
        found.set(frame.parameters, keys);
      }
      return keys;
    };
    return (row, frame) => {
      const value = operand(row, frame);
      if (value === null) return null;
      const keys = keysOf(frame);
      if (keys.has(keyOf(value))) return !negated;
      return keys.has(null) ? null : negated;
    };
  }
  return (row, frame) => {
    const value = operand(row, frame);
    if (value === null) return null;
    const key = keyOf(value);
    let hasNull = false;
    for (const item of items) {
      const other = item(row, frame);
      if (other === null) hasNull = true;
      else if (isSameKey(keyOf(other), key)) return !negated;
    }
    return hasNull ? null : negated;
  };
}

/** For arrays with more elements than this, `= ANY` and `<> ALL` use a hash set. */
const FEW_ELEMENTS = threshold('compile-scalar.FEW_ELEMENTS', 8, 0);

function compileQuantified(scalar: QuantifiedScalar, env: CompileEnv): Compiled {
  const { operator, quantifier } = scalar;
  const left = compilePart(scalar.left, env);
  const right = compilePart(scalar.right, env);
  const deciding = quantifier === 'any';
  const impl = pairImpl(scalar, quantified(operator, quantifier), env);
  const isEquality = operator.symbol === (deciding ? '=' : '<>') && isPlainComparison(operator);
  const keyOf = groupKeyFor(operator.rightType);
  // Build a hash set only when an array is seen for the second time. Most arrays are the same for all rows, but for one
  // that is used once a linear scan is faster, unless the value is large.
  const found = new WeakMap<ArrayValue, ReadonlySet<unknown> | undefined>();
  const keysOf = (array: ArrayValue, value: Datum): ReadonlySet<unknown> | undefined => {
    let keys = found.get(array);
    if (keys === undefined) {
      if (found.has(array) || datumBytes(value) >= LARGE_BYTES.value) {
        keys = new Set(array.elements.map((element) => (element === null ? null : keyOf(element))));
      }
      found.set(array, keys);
    }
    return keys;
  };
  return (row, frame) => {
    const value = left(row, frame);
    const array = right(row, frame) as ArrayValue | null;
    if (array === null) return null;
    const { elements } = array;
    if (elements.length === 0) return !deciding;
    if (value === null && operator.isStrict) return null;
    const keys =
      isEquality && elements.length > FEW_ELEMENTS.value ? keysOf(array, value) : undefined;
    if (keys !== undefined) {
      return keys.has(keyOf(value)) ? deciding : keys.has(null) ? null : !deciding;
    }
    return impl(value, array, frame.ctx);
  };
}
