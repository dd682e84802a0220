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
} from '../../types/datetime/temporal.ts';
import {
  isInfiniteTimestamp,
  microsOfDate,
  timestampOfDate,
  utcOfLocal,
} from '../../types/datetime/temporal.ts';
import { MICROS_PER_SECOND } from '../../types/datetime/calendar.ts';
import { shiftTimetz, unpackTimetz } from '../../types/datetime/time-tz.ts';
import { comparatorFor, compareFloats, compareText } from '../../types/compare.ts';
import { mustFindCast } from '../../types/casts/casts.ts';
import type { ArrayValue, Datum, Interval } from '../../types/datum.ts';
import {
  absDecimal,
  addDecimals,
  divideDecimals,
  moduloDecimals,
  multiplyDecimals,
  negateDecimal,
  subtractDecimals,
} from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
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
  arrayOf,
} from '../../types/sql-type.ts';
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
import type { EvalContext } from '../eval-context.ts';
import type { BinaryImpl, UnaryImpl, Volatility } from '../function-types.ts';
import { JSON_OPERATORS } from '../json/json-operators.ts';
import { matchesLike } from '../text/like.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import { regexOf } from '../text/regex-functions.ts';
import { latin1 } from '../text/text-functions.ts';
import { aclContains } from '../../types/modules/acl-item.ts';
import { must } from '../../../src/base/assert.ts';
import { MODULES } from '../../types/modules/all-modules.ts';
import { typeOfModule } from '../../types/modules/type-module.ts';
import { FUNCTION_GROUPS } from '../groups/all-groups.ts';
import type { InfixOperator } from '../groups/function-group.ts';

export interface BinaryEntry {
  readonly symbol: string;
  readonly argTypes: readonly [DeclaredType, DeclaredType];
  readonly resultType: DeclaredType;
  readonly volatility: Volatility;
  readonly isStrict: boolean;
  readonly implFor: (left: SqlType, right: SqlType) => BinaryImpl;
}

export interface UnaryEntry {
  readonly symbol: string;
  readonly argTypes: readonly [SqlType];
  readonly resultType: SqlType;
  readonly impl: UnaryImpl;
}

export const BINARY = new Map<string, BinaryEntry[]>();
export const UNARY = new Map<string, UnaryEntry[]>();

function binary(
  symbol: string,
  types: readonly [SqlType, SqlType, SqlType],
  impl: BinaryImpl,
  volatility: Volatility = 'immutable',
): void {
  typedBinary({ symbol, types, implFor: () => impl, volatility });
}

/** Registers a binary operator whose implementation depends on the operand types. */
function typedBinary(operator: InfixOperator): void {
  const { symbol, types, implFor, volatility = 'immutable', isStrict = true } = operator;
  const [left, right, resultType] = types;
  const entries = BINARY.get(symbol) ?? [];
  entries.push({ symbol, argTypes: [left, right], resultType, volatility, isStrict, implFor });
  BINARY.set(symbol, entries);
}

function unary(symbol: string, arg: SqlType, resultType: SqlType, impl: UnaryImpl): void {
  const entries = UNARY.get(symbol) ?? [];
  entries.push({ symbol, argTypes: [arg], resultType, impl });
  UNARY.set(symbol, entries);
}

type Compare = (a: Datum, b: Datum, ctx: EvalContext) => number;

/** Registers the six comparison operators, based on a three-way comparison. */
function comparisons(
  left: SqlType,
  right: SqlType,
  compare: Compare,
  volatility?: Volatility,
): void {
  binary('=', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) === 0, volatility);
  binary('<>', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) !== 0, volatility);
  binary('<', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) < 0, volatility);
  binary('<=', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) <= 0, volatility);
  binary('>', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) > 0, volatility);
  binary('>=', [left, right, BOOL], (a, b, ctx) => compare(a, b, ctx) >= 0, volatility);
}

/**
 * Registers the six comparison operators for types that JavaScript's own operators order correctly. This avoids a
 * comparator call.
 */
function directComparisons(left: SqlType, right: SqlType): void {
  type P = number;
  const isMixed = (left.name === 'int8') !== (right.name === 'int8');
  binary('=', [left, right, BOOL], isMixed ? mixedEqual : (a, b) => a === b);
  binary('<>', [left, right, BOOL], isMixed ? (a, b) => !mixedEqual(a, b) : (a, b) => a !== b);
  binary('<', [left, right, BOOL], (a, b) => (a as P) < (b as P));
  binary('<=', [left, right, BOOL], (a, b) => (a as P) <= (b as P));
  binary('>', [left, right, BOOL], (a, b) => (a as P) > (b as P));
  binary('>=', [left, right, BOOL], (a, b) => (a as P) >= (b as P));
}

/** Tests a bigint and a number for equality, which `===` cannot do. */
function mixedEqual(a: Datum, b: Datum): boolean {
  return (a as number) <= (b as number) && (a as number) >= (b as number);
}

const INTEGERS = [INT2, INT4, INT8] as const;

function defineComparisons(): void {
  for (const left of INTEGERS) for (const right of INTEGERS) directComparisons(left, right);
  for (const type of [BOOL, CHAR, OID, UUID, DATE, TIME, TIMETZ, TIMESTAMP, TIMESTAMPTZ]) {
    directComparisons(type, type);
  }
  for (const left of [FLOAT4, FLOAT8]) {
    for (const right of [FLOAT4, FLOAT8]) {
      comparisons(left, right, (a, b) => compareFloats(a as number, b as number));
    }
  }
  for (const type of [NUMERIC, BPCHAR, BYTEA, INTERVAL, JSONB, XID8])
    comparisons(type, type, comparatorFor(type));
  for (const [left, right] of [
    [TEXT, TEXT],
    [NAME, NAME],
    [NAME, TEXT],
    [TEXT, NAME],
  ] as const) {
    binary('=', [left, right, BOOL], (a, b) => a === b);
    binary('<>', [left, right, BOOL], (a, b) => a !== b);
    binary('<', [left, right, BOOL], (a, b) => compareText(a as string, b as string) < 0);
    binary('<=', [left, right, BOOL], (a, b) => compareText(a as string, b as string) <= 0);
    binary('>', [left, right, BOOL], (a, b) => compareText(a as string, b as string) > 0);
    binary('>=', [left, right, BOOL], (a, b) => compareText(a as string, b as string) >= 0);
  }
  // The `text_pattern_ops` operators compare by code point, regardless of collation.
  for (const type of [TEXT, BPCHAR]) {
    const compare = comparatorFor(type);
    binary('~<~', [type, type, BOOL], (a, b) => compare(a, b) < 0);
    binary('~<=~', [type, type, BOOL], (a, b) => compare(a, b) <= 0);
    binary('~>~', [type, type, BOOL], (a, b) => compare(a, b) > 0);
    binary('~>=~', [type, type, BOOL], (a, b) => compare(a, b) >= 0);
  }
  for (const [type, textOf] of [[XID, (b: Datum) => b] as const, [INT4, String] as const]) {
    binary('=', [XID, type, BOOL], (a, b) => a === textOf(b));
    binary('<>', [XID, type, BOOL], (a, b) => a !== textOf(b));
  }
  binary('=', [ACLITEM, ACLITEM, BOOL], (a, b) => a === b);
  for (const symbol of ['@>', '~']) {
    binary(symbol, [must(arrayOf(ACLITEM)), ACLITEM, BOOL], (list, item) =>
      aclContains(list as ArrayValue, item as string),
    );
  }
  for (const module of MODULES) {
    if (module.order === 'none' || module.borrowsOperators === true) continue;
    const type = typeOfModule(module);
    comparisons(type, type, comparatorFor(type));
  }
  defineDateComparisons();
}

function defineDateComparisons(): void {
  const order = (a: bigint, b: bigint): number => (a < b ? -1 : a > b ? 1 : 0);
  comparisons(DATE, TIMESTAMP, (a, b) => order(microsOfDate(a as number), b as bigint));
  comparisons(TIMESTAMP, DATE, (a, b) => order(a as bigint, microsOfDate(b as number)));
  const dateTz: Compare = (a, b, ctx) =>
    order(microsOfDate(a as number, ctx.timeZone), b as bigint);
  const timestampTz: Compare = (a, b, ctx) => {
    const local = a as bigint;
    return order(isInfiniteTimestamp(local) ? local : utcOfLocal(local, ctx.timeZone), b as bigint);
  };
  comparisons(DATE, TIMESTAMPTZ, dateTz, 'stable');
  comparisons(TIMESTAMPTZ, DATE, (a, b, ctx) => -dateTz(b, a, ctx), 'stable');
  comparisons(TIMESTAMP, TIMESTAMPTZ, timestampTz, 'stable');
  comparisons(TIMESTAMPTZ, TIMESTAMP, (a, b, ctx) => -timestampTz(b, a, ctx), 'stable');
}

function wide(value: Datum): bigint {
  return typeof value === 'bigint' ? value : BigInt(value as number);
}

function defineIntegers(): void {
  for (const left of INTEGERS) {
    for (const right of INTEGERS) {
      if (left === INT8 || right === INT8) defineBigintArithmetic(left, right);
      else defineIntArithmetic(left, right);
    }
    unary('+', left, left, (a) => a);
  }
  for (const [type, check] of [
    [INT2, checkInt2],
    [INT4, checkInt4],
  ] as const) {
    unary('-', type, type, (a) => check(-(a as number) + 0));
    unary('@', type, type, (a) => check(Math.abs(a as number)));
    unary('~', type, type, (a) => ~(a as number));
    binary('&', [type, type, type], (a, b) => (a as number) & (b as number));
    binary('|', [type, type, type], (a, b) => (a as number) | (b as number));
    binary('#', [type, type, type], (a, b) => (a as number) ^ (b as number));
    const narrow =
      type === INT2 ? (n: number): number => (n << 16) >> 16 : (n: number): number => n;
    binary('<<', [type, INT4, type], (a, b) => narrow((a as number) << (b as number)));
    binary('>>', [type, INT4, type], (a, b) => (a as number) >> (b as number));
  }
  unary('-', INT8, INT8, (a) => checkInt8(-(a as bigint)));
  unary('@', INT8, INT8, (a) => checkInt8((a as bigint) < 0n ? -(a as bigint) : (a as bigint)));
  unary('~', INT8, INT8, (a) => ~(a as bigint));
  binary('&', [INT8, INT8, INT8], (a, b) => (a as bigint) & (b as bigint));
  binary('|', [INT8, INT8, INT8], (a, b) => (a as bigint) | (b as bigint));
  binary('#', [INT8, INT8, INT8], (a, b) => (a as bigint) ^ (b as bigint));
  binary('<<', [INT8, INT4, INT8], (a, b) =>
    BigInt.asIntN(64, (a as bigint) << BigInt((b as number) & 63)),
  );
  binary('>>', [INT8, INT4, INT8], (a, b) => (a as bigint) >> BigInt((b as number) & 63));
}

function defineIntArithmetic(left: SqlType, right: SqlType): void {
  const result = left === INT2 && right === INT2 ? INT2 : INT4;
  const check = result === INT2 ? checkInt2 : checkInt4;
  const types = [left, right, result] as const;
  binary('+', types, (a, b) => check((a as number) + (b as number)));
  binary('-', types, (a, b) => check((a as number) - (b as number)));
  binary('*', types, (a, b) => check((a as number) * (b as number) + 0));
  binary('/', types, (a, b) => check(divideInt(a as number, b as number)));
  binary('%', types, (a, b) => moduloInt(a as number, b as number));
}

function defineBigintArithmetic(left: SqlType, right: SqlType): void {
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
      binary('+', types, (a, b) => fit(addFloats(a as number, b as number)));
      binary('-', types, (a, b) => fit(subtractFloats(a as number, b as number)));
      binary('*', types, (a, b) => fit(multiplyFloats(a as number, b as number)));
      binary('/', types, (a, b) => fit(divideFloats(a as number, b as number)));
    }
    unary('-', left, left, (a) => -(a as number));
    unary('+', left, left, (a) => a);
    unary('@', left, left, (a) => Math.abs(a as number));
  }
  binary('^', [FLOAT8, FLOAT8, FLOAT8], (a, b) => powerFloats(a as number, b as number));
  unary('|/', FLOAT8, FLOAT8, (a) => squareRoot(a as number));
  unary('||/', FLOAT8, FLOAT8, (a) => Math.cbrt(a as number));
}

function defineNumeric(): void {
  const types = [NUMERIC, NUMERIC, NUMERIC] as const;
  binary('+', types, (a, b) => addDecimals(a as Decimal, b as Decimal));
  binary('-', types, (a, b) => subtractDecimals(a as Decimal, b as Decimal));
  binary('*', types, (a, b) => multiplyDecimals(a as Decimal, b as Decimal));
  binary('/', types, (a, b) => divideDecimals(a as Decimal, b as Decimal));
  binary('%', types, (a, b) => moduloDecimals(a as Decimal, b as Decimal));
  binary('^', types, (a, b) => powerDecimals(a as Decimal, b as Decimal));
  unary('-', NUMERIC, NUMERIC, (a) => negateDecimal(a as Decimal));
  unary('+', NUMERIC, NUMERIC, (a) => a);
  unary('@', NUMERIC, NUMERIC, (a) => absDecimal(a as Decimal));
}

function defineText(): void {
  binary('||', [TEXT, TEXT, TEXT], (a, b) => (a as string) + (b as string));
  const ofText = { symbol: '||', volatility: 'stable' } as const;
  typedBinary({ ...ofText, types: [TEXT, 'anynonarray', TEXT], implFor: concatenateWith(1) });
  typedBinary({ ...ofText, types: ['anynonarray', TEXT, TEXT], implFor: concatenateWith(0) });
  binary('||', [BYTEA, BYTEA, BYTEA], (a, b) => Buffer.concat([a as Uint8Array, b as Uint8Array]));
  binary('^@', [TEXT, TEXT, BOOL], (a, b) => (a as string).startsWith(b as string));
  const bytes = [BYTEA, BYTEA, BOOL] as const;
  binary('~~', bytes, (a, b) => matchesLike(latin1(a), latin1(b)));
  binary('!~~', bytes, (a, b) => !matchesLike(latin1(a), latin1(b)));
  for (const left of [TEXT, BPCHAR, NAME]) {
    const types = [left, TEXT, BOOL] as const;
    binary('~~', types, (a, b) => matchesLike(a as string, b as string));
    binary('!~~', types, (a, b) => !matchesLike(a as string, b as string));
    binary('~~*', types, (a, b) => matchesLike(a as string, b as string, true));
    binary('!~~*', types, (a, b) => !matchesLike(a as string, b as string, true));
    binary('~', types, (a, b) => regexOf(b as string).test(a as string));
    binary('!~', types, (a, b) => !regexOf(b as string).test(a as string));
    binary('~*', types, (a, b) => regexOf(b as string, 'i').test(a as string));
    binary('!~*', types, (a, b) => !regexOf(b as string, 'i').test(a as string));
  }
}

/** Builds `||` for a text and a non-text operand. The operand at index `side` is cast to text. */
function concatenateWith(side: 0 | 1): BinaryEntry['implFor'] {
  return (...types) => {
    const { apply } = mustFindCast(types[side], TEXT, 'assignment');
    return side === 1
      ? (a, b, ctx) => (a as string) + (apply(b, ctx) as string)
      : (a, b, ctx) => (apply(a, ctx) as string) + (b as string);
  };
}

function defineDates(): void {
  binary('+', [DATE, INT4, DATE], (a, b) => addDays(a as number, b as number));
  binary('+', [INT4, DATE, DATE], (a, b) => addDays(b as number, a as number));
  binary('-', [DATE, INT4, DATE], (a, b) => addDays(a as number, -(b as number)));
  binary('-', [DATE, DATE, INT4], (a, b) => subtractDates(a as number, b as number));
  const atTime = (date: Datum, time: Datum): bigint =>
    addToTimestamp(timestampOfDate(date as number), makeInterval(0, 0, time as bigint));
  binary('+', [DATE, TIME, TIMESTAMP], (a, b) => atTime(a, b));
  binary('+', [TIME, DATE, TIMESTAMP], (a, b) => atTime(b, a));
  const atZonedTime = (date: Datum, time: Datum): bigint => {
    const { micros, offset } = unpackTimetz(time as bigint);
    return atTime(date, micros - BigInt(offset) * MICROS_PER_SECOND);
  };
  binary('+', [DATE, TIMETZ, TIMESTAMPTZ], (a, b) => atZonedTime(a, b));
  binary('+', [TIMETZ, DATE, TIMESTAMPTZ], (a, b) => atZonedTime(b, a));
  withInterval(TIMETZ, TIMETZ, (value, by) =>
    shiftTimetz(unpackTimetz(value as bigint), by.micros),
  );
  binary('-', [TIME, TIME, INTERVAL], (a, b) => makeInterval(0, 0, (a as bigint) - (b as bigint)));
  binary('-', [TIMESTAMP, TIMESTAMP, INTERVAL], (a, b) =>
    subtractTimestamps(a as bigint, b as bigint),
  );
  binary('-', [TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL], (a, b) =>
    subtractTimestamps(a as bigint, b as bigint),
  );
  withInterval(DATE, TIMESTAMP, (value, by) =>
    addToTimestamp(timestampOfDate(value as number), by),
  );
  withInterval(TIMESTAMP, TIMESTAMP, (value, by) => addToTimestamp(value as bigint, by));
  withInterval(TIMESTAMPTZ, TIMESTAMPTZ, (value, by, ctx) =>
    addToTimestamptz(value as bigint, by, ctx.timeZone),
  );
  withInterval(TIME, TIME, (value, by) => shiftTime(value as bigint, by.micros));
}

type AddInterval = (value: Datum, by: Interval, ctx: EvalContext) => Datum;

function withInterval(type: SqlType, result: SqlType, add: AddInterval): void {
  const volatility = type === TIMESTAMPTZ ? 'stable' : 'immutable';
  binary('+', [type, INTERVAL, result], (a, b, ctx) => add(a, b as Interval, ctx), volatility);
  binary('+', [INTERVAL, type, result], (a, b, ctx) => add(b, a as Interval, ctx), volatility);
  const minus: BinaryImpl = (a, b, ctx) => add(a, negateInterval(b as Interval), ctx);
  binary('-', [type, INTERVAL, result], minus, volatility);
}

function defineIntervals(): void {
  const types = [INTERVAL, INTERVAL, INTERVAL] as const;
  binary('+', types, (a, b) => addIntervals(a as Interval, b as Interval));
  binary('-', types, (a, b) => subtractIntervals(a as Interval, b as Interval));
  binary('*', [INTERVAL, FLOAT8, INTERVAL], (a, b) => multiplyInterval(a as Interval, b as number));
  binary('*', [FLOAT8, INTERVAL, INTERVAL], (a, b) => multiplyInterval(b as Interval, a as number));
  binary('/', [INTERVAL, FLOAT8, INTERVAL], (a, b) => {
    if (b === 0) throw divisionByZero();
    return divideInterval(a as Interval, b as number);
  });
  unary('-', INTERVAL, INTERVAL, (a) => negateInterval(a as Interval));
}

defineComparisons();
defineIntegers();
defineFloats();
defineNumeric();
defineText();
defineDates();
defineIntervals();
ARRAY_OPERATORS.forEach(typedBinary);
ENUM_OPERATORS.forEach(typedBinary);
CITEXT_OPERATORS.forEach(typedBinary);
JSON_OPERATORS.forEach(typedBinary);
for (const { operators = [], prefixOperators = [] } of FUNCTION_GROUPS) {
  operators.forEach(typedBinary);
  for (const { symbol, types, impl } of prefixOperators) unary(symbol, ...types, impl);
}
