/**
 * The table of built-in operators: symbol, operand types, result type and implementation. It has cross-type entries
 * where PostgreSQL does, so that `int4 < int8` needs no cast.
 */
import {
  addDays,
  addToTimestamp,
  addToTimestamptz,
  subtractDates,
  shiftTime,
  subtractTimestamps,
  isInfiniteTimestamp,
  microsOfDate,
  timestampOfDate,
  utcOfLocal,
  timeShiftOf,
} from '../../types/datetime/temporal.ts';
import { MICROS_PER_SECOND } from '../../types/datetime/calendar.ts';
import { shiftTimetz, unpackTimetz } from '../../types/datetime/time-tz.ts';
import { comparatorFor, compareFloats, compareText } from '../../types/compare.ts';
import type { Interval, Value } from '../../types/datum.ts';
import {
  absDecimal,
  addDecimals,
  divideDecimals,
  moduloDecimals,
  multiplyDecimals,
  negateDecimal,
  subtractDecimals,
} from '../../types/numeric/decimal.ts';
import { powerDecimals } from '../../types/numeric/decimal-math.ts';
import {
  addIntervals,
  divideInterval,
  makeInterval,
  multiplyInterval,
  negateInterval,
  subtractIntervals,
} from '../../types/intervals/interval.ts';
import {
  ACLITEM,
  BOOL,
  BPCHAR,
  BYTEA,
  CHAR,
  DATE,
  FLOAT4,
  FLOAT8,
  INT2,
  INT4,
  INT8,
  INTERVAL,
  JSONB,
  NAME,
  NUMERIC,
  OID,
  TEXT,
  TIME,
  TIMESTAMP,
  TIMESTAMPTZ,
  TIMETZ,
  UUID,
  XID,
  XID8,
} from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { divisionByZero } from '../../errors/sql-error.ts';
import {
  addFloats,
  checkInt2,
  checkInt4,
  checkInt8,
  divideBigint,
  divideFloats,
  divideInt,
  moduloBigint,
  moduloInt,
  multiplyFloats,
  powerFloats,
  singleFloat,
  squareRoot,
  subtractFloats,
} from '../math/arithmetic.ts';
import { ARRAY_OPERATORS } from '../arrays/array-operators.ts';
import { CITEXT_OPERATORS } from '../text/citext-functions.ts';
import { ENUM_OPERATORS } from './enum-functions.ts';
import type { Volatility } from '../function-types.ts';
import { JSON_OPERATORS } from '../json/json-operators.ts';
import { matchesLike } from '../text/like.ts';
import { regexOf } from '../text/regex-functions.ts';
import { latin1, textCastOf } from '../text/text-functions.ts';
import { aclContains } from '../../types/modules/acl-item.ts';
import { must } from '../../../base/assert.ts';
import { MODULES } from '../../types/modules/all-modules.ts';
import { FUNCTION_GROUPS } from '../groups/all-groups.ts';
import type { InfixOperator, PrefixOperator } from './operator-entry.ts';
import { infix, prefix, typedInfix } from './operator-entry.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { lazy } from '../../../base/lazy.ts';
import { isSameText } from '../../types/text/characters.ts';

const BINARY = new Map<string, InfixOperator[]>();
const UNARY = new Map<string, PrefixOperator[]>();

function register<T extends { readonly symbol: string }>(table: Map<string, T[]>, operator: T): T {
  table.getOrInsert(operator.symbol, []).push(operator);
  return operator;
}

const binary: typeof infix = (...declaration) => register(BINARY, infix(...declaration));
const unary: typeof prefix = (...declaration) => register(UNARY, prefix(...declaration));

type Compare<L, R> = (a: L, b: R, ctx: FormatContext) => number;

/** Registers the six comparison operators, based on a three-way comparison. */
function comparisons<L extends Value, R extends Value>(
  left: SqlType<L>,
  right: SqlType<R>,
  compare: Compare<L, R>,
  volatility?: Volatility,
): void {
  binary('=', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) === 0, volatility);
  binary('<>', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) !== 0, volatility);
  binary('<', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) < 0, volatility);
  binary('<=', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) <= 0, volatility);
  binary('>', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) > 0, volatility);
  binary('>=', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) >= 0, volatility);
}

type Primitive = boolean | number | bigint | string;

/**
 * Registers the six comparison operators for types that JavaScript's own operators order correctly. This avoids a
 * comparator call.
 */
function directComparisons(left: SqlType<Primitive>, right: SqlType<Primitive>): void {
  const isMixed = (left.name === 'int8') !== (right.name === 'int8');
  binary('=', [left, right, BOOL], isMixed ? mixedEqual : (a, b) => a === b);
  binary('<>', [left, right, BOOL], isMixed ? (a, b) => !mixedEqual(a, b) : (a, b) => a !== b);
  binary('<', [left, right, BOOL], (a, b) => a < b);
  binary('<=', [left, right, BOOL], (a, b) => a <= b);
  binary('>', [left, right, BOOL], (a, b) => a > b);
  binary('>=', [left, right, BOOL], (a, b) => a >= b);
}

/** Tests a bigint and a number for equality, which `===` cannot do. */
function mixedEqual(a: Primitive, b: Primitive): boolean {
  return a <= b && a >= b;
}

const INTEGERS = [INT2, INT4, INT8] as const;

function defineComparisons(): void {
  for (const left of INTEGERS) for (const right of INTEGERS) directComparisons(left, right);
  for (const type of [BOOL, CHAR, OID, UUID, DATE, TIME, TIMETZ, TIMESTAMP, TIMESTAMPTZ]) {
    directComparisons(type, type);
  }
  for (const left of [FLOAT4, FLOAT8]) {
    for (const right of [FLOAT4, FLOAT8]) {
      comparisons(left, right, (a, b) => compareFloats(a, b));
    }
  }
  for (const type of [NUMERIC, BPCHAR, BYTEA, INTERVAL, JSONB, XID8])
    comparisons<Value, Value>(type, type, comparatorFor(type));
  for (const [left, right] of [
    [TEXT, TEXT],
    [NAME, NAME],
    [NAME, TEXT],
    [TEXT, NAME],
  ] as const) {
    binary('=', [left, right, BOOL], isSameText);
    binary('<>', [left, right, BOOL], (a, b) => !isSameText(a, b));
    binary('<', [left, right, BOOL], (a, b) => compareText(a, b) < 0);
    binary('<=', [left, right, BOOL], (a, b) => compareText(a, b) <= 0);
    binary('>', [left, right, BOOL], (a, b) => compareText(a, b) > 0);
    binary('>=', [left, right, BOOL], (a, b) => compareText(a, b) >= 0);
  }
  // The `text_pattern_ops` operators compare by code point, regardless of collation.
  for (const type of [TEXT, BPCHAR]) {
    const compare = comparatorFor(type);
    binary('~<~', [type, type, BOOL], (a, b) => compare(a, b) < 0);
    binary('~<=~', [type, type, BOOL], (a, b) => compare(a, b) <= 0);
    binary('~>~', [type, type, BOOL], (a, b) => compare(a, b) > 0);
    binary('~>=~', [type, type, BOOL], (a, b) => compare(a, b) >= 0);
  }
  for (const [type, textOf] of [
    [XID, (b: Value) => b] as const,
    [INT4, (b: Value) => String((b as number) >>> 0)] as const,
  ]) {
    binary('=', [XID, type, BOOL], (a, b) => a === textOf(b));
    binary('<>', [XID, type, BOOL], (a, b) => a !== textOf(b));
  }
  binary('=', [ACLITEM, ACLITEM, BOOL], (a, b) => a === b);
  for (const symbol of ['@>', '~']) {
    binary(symbol, [must(arrayOf(ACLITEM)), ACLITEM, BOOL], (list, item) =>
      aclContains(list, item),
    );
  }
  for (const { type, order, borrowsOperators } of MODULES) {
    if (type.name !== 'module' || order === 'none' || borrowsOperators === true) continue;
    comparisons<Value, Value>(type, type, comparatorFor(type));
  }
  defineDateComparisons();
}

function defineDateComparisons(): void {
  const order = (a: bigint, b: bigint): number => (a < b ? -1 : a > b ? 1 : 0);
  comparisons(DATE, TIMESTAMP, (a, b) => order(microsOfDate(a), b));
  comparisons(TIMESTAMP, DATE, (a, b) => order(a, microsOfDate(b)));
  const dateTz: Compare<number, bigint> = (a, b, ctx) => order(microsOfDate(a, ctx.timeZone), b);
  const timestampTz: Compare<bigint, bigint> = (local, b, ctx) => {
    return order(isInfiniteTimestamp(local) ? local : utcOfLocal(local, ctx.timeZone), b);
  };
  comparisons(DATE, TIMESTAMPTZ, dateTz, 'stable');
  comparisons(TIMESTAMPTZ, DATE, (a, b, ctx) => -dateTz(b, a, ctx), 'stable');
  comparisons(TIMESTAMP, TIMESTAMPTZ, timestampTz, 'stable');
  comparisons(TIMESTAMPTZ, TIMESTAMP, (a, b, ctx) => -timestampTz(b, a, ctx), 'stable');
}

function wide(value: number | bigint): bigint {
  return typeof value === 'bigint' ? value : BigInt(value);
}

function isNarrow(type: SqlType): type is SqlType<number> {
  return type === INT2 || type === INT4;
}

function defineIntegers(): void {
  for (const left of INTEGERS) {
    for (const right of INTEGERS) {
      if (isNarrow(left) && isNarrow(right)) defineIntArithmetic(left, right);
      else defineBigintArithmetic(left, right);
    }
    unary<number | bigint, number | bigint>('+', [left, left], (a) => a);
  }
  for (const [type, check] of [
    [INT2, checkInt2],
    [INT4, checkInt4],
  ] as const) {
    unary('-', [type, type], (a) => check(-a + 0));
    unary('@', [type, type], (a) => check(Math.abs(a)));
    unary('~', [type, type], (a) => ~a);
    binary('&', [type, type, type], (a, b) => a & b);
    binary('|', [type, type, type], (a, b) => a | b);
    binary('#', [type, type, type], (a, b) => a ^ b);
    const narrow =
      type === INT2 ? (n: number): number => (n << 16) >> 16 : (n: number): number => n;
    binary('<<', [type, INT4, type], (a, b) => narrow(a << b));
    binary('>>', [type, INT4, type], (a, b) => a >> b);
  }
  unary('-', [INT8, INT8], (a) => checkInt8(-a));
  unary('@', [INT8, INT8], (a) => checkInt8(a < 0n ? -a : a));
  unary('~', [INT8, INT8], (a) => ~a);
  binary('&', [INT8, INT8, INT8], (a, b) => a & b);
  binary('|', [INT8, INT8, INT8], (a, b) => a | b);
  binary('#', [INT8, INT8, INT8], (a, b) => a ^ b);
  binary('<<', [INT8, INT4, INT8], (a, b) => BigInt.asIntN(64, a << BigInt(b & 63)));
  binary('>>', [INT8, INT4, INT8], (a, b) => a >> BigInt(b & 63));
}

function defineIntArithmetic(left: SqlType<number>, right: SqlType<number>): void {
  const result = left === INT2 && right === INT2 ? INT2 : INT4;
  const check = result === INT2 ? checkInt2 : checkInt4;
  const types = [left, right, result] as const;
  binary('+', types, (a, b) => check(a + b));
  binary('-', types, (a, b) => check(a - b));
  binary('*', types, (a, b) => check(a * b + 0));
  binary('/', types, (a, b) => check(divideInt(a, b)));
  binary('%', types, (a, b) => moduloInt(a, b));
}

function defineBigintArithmetic(
  left: SqlType<number | bigint>,
  right: SqlType<number | bigint>,
): void {
  const types = [left, right, INT8] as const;
  binary('+', types, (a, b) => checkInt8(wide(a) + wide(b)));
  binary('-', types, (a, b) => checkInt8(wide(a) - wide(b)));
  binary('*', types, (a, b) => checkInt8(wide(a) * wide(b)));
  binary('/', types, (a, b) => checkInt8(divideBigint(wide(a), wide(b))));
  binary('%', types, (a, b) => moduloBigint(wide(a), wide(b)));
}

function defineFloats(): void {
  for (const left of [FLOAT4, FLOAT8]) {
    for (const right of [FLOAT4, FLOAT8]) {
      const result = left === FLOAT4 && right === FLOAT4 ? FLOAT4 : FLOAT8;
      const fit = result === FLOAT4 ? singleFloat : (value: number): number => value;
      const types = [left, right, result] as const;
      binary('+', types, (a, b) => fit(addFloats(a, b)));
      binary('-', types, (a, b) => fit(subtractFloats(a, b)));
      binary('*', types, (a, b) => fit(multiplyFloats(a, b)));
      binary('/', types, (a, b) => fit(divideFloats(a, b)));
    }
    unary('-', [left, left], (a) => -a);
    unary('+', [left, left], (a) => a);
    unary('@', [left, left], (a) => Math.abs(a));
  }
  binary('^', [FLOAT8, FLOAT8, FLOAT8], (a, b) => powerFloats(a, b));
  unary('|/', [FLOAT8, FLOAT8], (a) => squareRoot(a));
  unary('||/', [FLOAT8, FLOAT8], (a) => Math.cbrt(a));
}

function defineNumeric(): void {
  const types = [NUMERIC, NUMERIC, NUMERIC] as const;
  binary('+', types, (a, b) => addDecimals(a, b));
  binary('-', types, (a, b) => subtractDecimals(a, b));
  binary('*', types, (a, b) => multiplyDecimals(a, b));
  binary('/', types, (a, b) => divideDecimals(a, b));
  binary('%', types, (a, b) => moduloDecimals(a, b));
  binary('^', types, (a, b) => powerDecimals(a, b));
  unary('-', [NUMERIC, NUMERIC], (a) => negateDecimal(a));
  unary('+', [NUMERIC, NUMERIC], (a) => a);
  unary('@', [NUMERIC, NUMERIC], (a) => absDecimal(a));
}

function defineText(): void {
  binary('||', [TEXT, TEXT, TEXT], (a, b) => a + b);
  const stable = { volatility: 'stable' } as const;
  register(
    BINARY,
    typedInfix(
      '||',
      [TEXT, 'anynonarray', TEXT],
      (_, right) => {
        const textOf = textCastOf(right, 'assignment');
        return (a, b, ctx) => a + textOf(b, ctx);
      },
      stable,
    ),
  );
  register(
    BINARY,
    typedInfix(
      '||',
      ['anynonarray', TEXT, TEXT],
      (left) => {
        const textOf = textCastOf(left, 'assignment');
        return (a, b, ctx) => textOf(a, ctx) + b;
      },
      stable,
    ),
  );
  binary('||', [BYTEA, BYTEA, BYTEA], (a, b) => Buffer.concat([a, b]));
  binary('^@', [TEXT, TEXT, BOOL], (a, b) => a.startsWith(b));
  const bytes = [BYTEA, BYTEA, BOOL] as const;
  binary('~~', bytes, (a, b) => matchesLike(latin1(a), latin1(b)));
  binary('!~~', bytes, (a, b) => !matchesLike(latin1(a), latin1(b)));
  for (const left of [TEXT, BPCHAR, NAME]) {
    const types = [left, TEXT, BOOL] as const;
    binary('~~', types, (a, b) => matchesLike(a, b));
    binary('!~~', types, (a, b) => !matchesLike(a, b));
    binary('~~*', types, (a, b) => matchesLike(a, b, true));
    binary('!~~*', types, (a, b) => !matchesLike(a, b, true));
    binary('~', types, (a, b) => regexOf(b).test(a));
    binary('!~', types, (a, b) => !regexOf(b).test(a));
    binary('~*', types, (a, b) => regexOf(b, 'i').test(a));
    binary('!~*', types, (a, b) => !regexOf(b, 'i').test(a));
  }
}

function defineDates(): void {
  binary('+', [DATE, INT4, DATE], (a, b) => addDays(a, b));
  binary('+', [INT4, DATE, DATE], (a, b) => addDays(b, a));
  binary('-', [DATE, INT4, DATE], (a, b) => addDays(a, -b));
  binary('-', [DATE, DATE, INT4], (a, b) => subtractDates(a, b));
  const atTime = (date: number, time: bigint): bigint =>
    addToTimestamp(timestampOfDate(date), makeInterval(0, 0, time));
  binary('+', [DATE, TIME, TIMESTAMP], (a, b) => atTime(a, b));
  binary('+', [TIME, DATE, TIMESTAMP], (a, b) => atTime(b, a));
  const atZonedTime = (date: number, time: bigint): bigint => {
    const { micros, offset } = unpackTimetz(time);
    return atTime(date, micros - BigInt(offset) * MICROS_PER_SECOND);
  };
  binary('+', [DATE, TIMETZ, TIMESTAMPTZ], (a, b) => atZonedTime(a, b));
  binary('+', [TIMETZ, DATE, TIMESTAMPTZ], (a, b) => atZonedTime(b, a));
  withInterval(TIMETZ, TIMETZ, (value, by, _, isMinus) =>
    shiftTimetz(unpackTimetz(value), timeShiftOf(by, isMinus)),
  );
  binary('-', [TIME, TIME, INTERVAL], (a, b) => makeInterval(0, 0, a - b));
  binary('-', [TIMESTAMP, TIMESTAMP, INTERVAL], (a, b) => subtractTimestamps(a, b));
  binary('-', [TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL], (a, b) => subtractTimestamps(a, b));
  withInterval(DATE, TIMESTAMP, (value, by) => addToTimestamp(timestampOfDate(value), by));
  withInterval(TIMESTAMP, TIMESTAMP, (value, by) => addToTimestamp(value, by));
  withInterval(TIMESTAMPTZ, TIMESTAMPTZ, (value, by, ctx) =>
    addToTimestamptz(value, by, ctx.timeZone),
  );
  withInterval(TIME, TIME, (value, by, _, isMinus) => shiftTime(value, timeShiftOf(by, isMinus)));
}

function withInterval<T extends Value>(
  type: SqlType<T>,
  result: SqlType<bigint>,
  add: (value: T, by: Interval, ctx: FormatContext, isMinus?: boolean) => bigint,
): void {
  const volatility = type === TIMESTAMPTZ ? 'stable' : 'immutable';
  binary('+', [type, INTERVAL, result], (a, b, ctx) => add(a, b, ctx), volatility);
  binary('+', [INTERVAL, type, result], (a, b, ctx) => add(b, a, ctx), volatility);
  binary(
    '-',
    [type, INTERVAL, result],
    (a, b, ctx) => add(a, negateInterval(b), ctx, true),
    volatility,
  );
}

function defineIntervals(): void {
  const types = [INTERVAL, INTERVAL, INTERVAL] as const;
  binary('+', types, (a, b) => addIntervals(a, b));
  binary('-', types, (a, b) => subtractIntervals(a, b));
  binary('*', [INTERVAL, FLOAT8, INTERVAL], (a, b) => multiplyInterval(a, b));
  binary('*', [FLOAT8, INTERVAL, INTERVAL], (a, b) => multiplyInterval(b, a));
  binary('/', [INTERVAL, FLOAT8, INTERVAL], (a, b) => {
    if (b === 0) throw divisionByZero();
    return divideInterval(a, b);
  });
  unary('-', [INTERVAL, INTERVAL], (a) => negateInterval(a));
}

/** Returns the overloads of each infix and each prefix symbol. */
export const operatorTable = lazy(() => {
  defineComparisons();
  defineIntegers();
  defineFloats();
  defineNumeric();
  defineText();
  defineDates();
  defineIntervals();
  for (const operator of [
    ...ARRAY_OPERATORS,
    ...ENUM_OPERATORS,
    ...CITEXT_OPERATORS,
    ...JSON_OPERATORS,
  ])
    register(BINARY, operator);
  for (const { operators = [], prefixOperators = [] } of FUNCTION_GROUPS) {
    for (const operator of operators) register(BINARY, operator);
    for (const operator of prefixOperators) register(UNARY, operator);
  }
  return { binary: BINARY, unary: UNARY };
});
