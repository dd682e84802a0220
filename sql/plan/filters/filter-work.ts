/**
 * Charges the operations of a read filter to the work budget (work-budget.ts) before they run. The charge is an upper
 * bound that follows from the sizes of the arguments, so it covers values that the filter builds itself. Work that does
 * not follow from those sizes is charged where it happens: powers of ten, regular expressions and JSON containment.
 */
import { spend } from '../../../base/work-budget.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { datumBytes } from '../../types/datum-size.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import type {
  BinaryOperator,
  ResolvedFunction,
  UnaryOperator,
} from '../../functions/function-types.ts';
import type { Cast } from '../../types/casts/casts.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isVariableSize } from '../../types/datum-size.ts';
import { COMPARISONS } from '../../types/comparisons.ts';
import { jsonReviver } from '../../compile/scalar-codec.ts';
import { activeCollation } from '../../types/text/collation.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The bytes that cost one step: to copy or compare them, to process them as characters, and to parse them. */
export const COPIED_BYTES_PER_STEP = 32;
const TEXT_BYTES_PER_STEP = 4;
const PARSED_BYTES_PER_STEP = 1;
/** For an operation that may compare each byte of one argument with each byte of another. */
const BYTE_PAIRS_PER_STEP = 128;
/** A `numeric` with more digits than this is not processed, because its arithmetic and its text take quadratic time. */
const NUMERIC_DIGITS_MAX = threshold('filter-work.NUMERIC_DIGITS_MAX', 300, 2);
const NUMERIC_END = 10n ** BigInt(NUMERIC_DIGITS_MAX.usual);
const NUMERIC_START = -NUMERIC_END;

const FLAT_TYPES: ReadonlySet<string> = new Set(['text', 'varchar', 'bpchar', 'bytea', 'numeric']);
/** Operations that read a `jsonb` value in place. */
const JSONB_READS: ReadonlySet<string> = new Set('-> ->> #> #>> ? ?| ?& @> <@'.split(' '));
/** Operations that read each argument once. So do comparisons and regular expressions, apart from their own charges. */
const LINEAR: ReadonlySet<string> = new Set('|| ~ ~* !~ !~* starts_with'.split(' '));

/** Returns the bytes of a value. Exhausts the budget if it contains a number that is too long. */
export function checkedBytes(value: Datum): number {
  if (typeof value === 'object' && value !== null) {
    if ('elements' in value) for (const element of value.elements) checkedBytes(element);
    else if ('unscaled' in value) {
      const { unscaled, scale } = value;
      const isShort =
        scale <= NUMERIC_DIGITS_MAX.value && unscaled > NUMERIC_START && unscaled < NUMERIC_END;
      if (!isShort) spend(Number.MAX_SAFE_INTEGER);
    }
  }
  return datumBytes(value);
}

/** Returns the steps for each byte of the arguments. */
function rateOf(name: string, types: readonly SqlType[]): number {
  if (types[0]?.name === 'jsonb' && JSONB_READS.has(name)) return 1 / COPIED_BYTES_PER_STEP;
  if (
    types.some(
      (type) =>
        activeCollation(type) !== undefined || (isVariableSize(type) && !FLAT_TYPES.has(type.name)),
    )
  ) {
    return 1 / PARSED_BYTES_PER_STEP;
  }
  const isCopied = COMPARISONS.has(name) || name === '||' || !types.some(isVariableSize);
  return 1 / (isCopied ? COPIED_BYTES_PER_STEP : TEXT_BYTES_PER_STEP);
}

/** Returns a function that charges a call, and checks its result. */
function meterOf(name: string, types: readonly SqlType[]): (args: Row, call: () => Datum) => Datum {
  const rate = rateOf(name, types);
  const isLinear = COMPARISONS.has(name) || LINEAR.has(name);
  return (args, call) => {
    let bytes = 0;
    let pairs = 0;
    for (const arg of args) {
      const own = checkedBytes(arg);
      pairs += bytes * own;
      bytes += own;
    }
    spend(1 + bytes * rate + (isLinear ? 0 : pairs / BYTE_PAIRS_PER_STEP));
    const result = call();
    spend(checkedBytes(result) / COPIED_BYTES_PER_STEP);
    return result;
  };
}

/**
 * Decodes a field of an expression like `jsonReviver`, and makes its operators, functions and casts charge their work.
 * They no longer count as built in, so the compiler gives them no budget of their own.
 */
export function meteredReviver(field: string, value: unknown): unknown {
  const code = jsonReviver(field, value);
  if (field === 'fn') {
    const fn = code as ResolvedFunction;
    const meter = meterOf(fn.name, fn.argTypes);
    return {
      ...fn,
      isCollated: false,
      impl: (args: Row, ctx: EvalContext) => meter(args, () => fn.impl(args, ctx)),
    };
  }
  if (field === 'cast') {
    const { from, to, isRelabel, isImmutable, apply } = code as Cast;
    const meter = meterOf('', [from, to]);
    const metered: Cast['apply'] = (arg, ctx) => meter([arg], () => apply(arg, ctx));
    return { from, to, isRelabel, isImmutable, apply: metered } satisfies Cast;
  }
  if (field === 'operator') return meteredOperator(code as BinaryOperator | UnaryOperator);
  const isExpression =
    field !== 'type' && typeof code === 'object' && code !== null && 'kind' in code;
  return isExpression ? withComparedOperands(code as Scalar) : code;
}

/** Charges the operands of the expressions that compare or hash values without an operator. */
function withComparedOperands(scalar: Scalar): Scalar {
  switch (scalar.kind) {
    case 'in': {
      const areFixed = scalar.items.every(({ kind }) => kind === 'parameter');
      const items = areFixed ? scalar.items : scalar.items.map(compared);
      return { ...scalar, operand: compared(scalar.operand), items };
    }
    case 'quantified':
      return { ...scalar, left: compared(scalar.left) };
    case 'greatest':
    case 'least':
      return { ...scalar, operands: scalar.operands.map(compared) };
    default:
      return scalar;
  }
}

/** Returns an expression with the same value that charges for a comparison of that value. */
export function compared(operand: Scalar): Scalar {
  const { type } = operand;
  const rate = rateOf('=', [type]);
  const apply = (value: Datum): Datum => {
    spend(checkedBytes(value) * rate);
    return value;
  };
  const cast = { from: type, to: type, isRelabel: false, isImmutable: true, apply };
  return { kind: 'cast', type, operand, cast };
}

function meteredOperator(operator: BinaryOperator | UnaryOperator): BinaryOperator | UnaryOperator {
  if ('argType' in operator) {
    const meter = meterOf(operator.symbol, [operator.argType]);
    const impl: UnaryOperator['impl'] = (arg, ctx) => meter([arg], () => operator.impl(arg, ctx));
    return { ...operator, impl };
  }
  const meter = meterOf(operator.symbol, [operator.leftType, operator.rightType]);
  const impl: BinaryOperator['impl'] = (a, b, ctx) => meter([a, b], () => operator.impl(a, b, ctx));
  return { ...operator, isCollated: false, impl };
}
