/**
 * The casts among the number types, and among the date and time types. Floats round half to even, like C's `rint`, and
 * `numeric` rounds half away from zero. A result that is out of range throws 22003.
 */
import { SqlError, outOfRange } from '../../errors/sql-error.ts';
import { MICROS_PER_SECOND, floorDiv } from '../datetime/calendar.ts';
import type { Datum, Value } from '../datum.ts';
import {
  applyNumericModifier,
  decimalOfBigint,
  decimalOfFloat,
  decimalOfInteger,
  decimalToBigint,
  decimalToNumber,
  formatDecimal,
} from '../numeric/decimal.ts';
import type { Decimal } from '../numeric/decimal.ts';
import type { ReadContext } from '../format-context.ts';
import { applyIntervalModifier } from '../intervals/interval-fields.ts';
import { roundHalfEven, roundMicros } from '../numeric/rounding.ts';
import { integerOfSingleByte, singleByteOfInteger } from '../text/single-byte.ts';
import { infiniteSign } from '../intervals/interval.ts';
import {
  BOOL,
  CHAR,
  DATE,
  FLOAT4,
  FLOAT8,
  INT2,
  INT4,
  INT8,
  INTERVAL,
  NUMERIC,
  OID,
  REGCLASS,
  TIME,
  TIMESTAMP,
  TIMESTAMPTZ,
  TIMETZ,
  BYTEA,
} from '../sql-type.ts';
import { displayName } from '../type-registry.ts';
import type { SqlType } from '../sql-type.ts';
import {
  dateOfTimestamp,
  isInfiniteTimestamp,
  roundTimestamp,
  timeOfTimestamp,
  timestampOfDate,
  timestampOfTimestamptz,
  timestamptzOfDate,
  timestamptzOfTimestamp,
} from '../datetime/temporal.ts';
import { packTimetz, unpackTimetz } from '../datetime/time-tz.ts';
import type { TimeZone } from '../zones/time-zone.ts';
import { lazy } from '../../../base/lazy.ts';

type Convert<From, To> = (value: From, ctx: ReadContext) => To | null;
type Conversion = readonly [key: string, make: (to: SqlType) => Convert<never, Datum>];

/** Returns the function of a cast that is known to exist. */
export function conversion(from: SqlType, to: SqlType): Convert<Datum, Datum> {
  const make = conversions().get(keyOf(from, to));
  if (make === undefined)
    throw new SqlError('XX000', `no conversion from ${from.name} to ${to.name}`);
  return make(to) as Convert<Datum, Datum>;
}

const conversions = lazy(
  () =>
    new Map(
      [
        ...toSmallIntegers(),
        ...toOtherNumbers(),
        ...toTimes(),
        ...withBytes(INT2, 2, Number),
        ...withBytes(INT4, 4, Number),
        ...withBytes(INT8, 8, BigInt),
      ].flat(),
    ),
);

/** All OID alias types have the same name, so `REGCLASS` stands for each of them. */
function keyOf(from: SqlType, to: SqlType): string {
  return `${from.name}>${to.name}`;
}

/** Declares the casts from each source to each target. `make` receives the target with its modifier. */
function between<From extends Value, To extends Value>(
  sources: readonly SqlType<From>[],
  targets: readonly SqlType<To>[],
  make: (to: SqlType) => Convert<NoInfer<From>, NoInfer<To>>,
): Conversion[] {
  return sources.flatMap((from) => targets.map((to): Conversion => [keyOf(from, to), make]));
}

/** Builds a cast that computes a number and checks that it fits an integer or OID type of at most 32 bits. */
function checking<From>(
  numberOf: (value: From, what: string) => number,
): (to: SqlType) => Convert<From, number> {
  return (to) => {
    const isOid = to.name === 'oid' || to.name === 'reg';
    const min = isOid ? 0 : to.name === 'int2' ? -32768 : -2147483648;
    const max = isOid ? 4294967295 : -min - 1;
    const what = displayName(to);
    return (value) => {
      const number = numberOf(value, what);
      if (number >= min && number <= max) return number + 0;
      throw isOid ? new SqlError('22003', 'OID out of range') : outOfRange(what);
    };
  };
}

function toSmallIntegers(): Conversion[][] {
  const integers = [INT2, INT4];
  const oids = [OID, REGCLASS];
  return [
    between([BOOL], [INT4], () => (value) => (value ? 1 : 0)),
    between([CHAR], [INT4], () => (value) => integerOfSingleByte(value)),
    between([INT4], [CHAR], () => (value) => singleByteOfInteger(value)),
    between(
      [NUMERIC],
      integers,
      checking((value, what) => Number(decimalToBigint(value, what))),
    ),
    between(
      [FLOAT4, FLOAT8],
      integers,
      checking((value) => roundHalfEven(value)),
    ),
    between(
      integers,
      integers,
      checking((value) => value),
    ),
    between(
      [INT8],
      [...integers, ...oids],
      checking((value) => Number(value)),
    ),
    // A negative integer and the OID with the same 32 bits convert to each other.
    between(integers, oids, () => (value) => value >>> 0),
    between(oids, [INT4], () => (value) => value | 0),
  ];
}

function toOtherNumbers(): Conversion[][] {
  return [
    between([INT2, INT4, OID, REGCLASS], [INT8], () => (value) => BigInt(value)),
    between([NUMERIC], [INT8], () => (value) => checkBigint(decimalToBigint(value, 'bigint'))),
    between([FLOAT4, FLOAT8], [INT8], () => bigintOfFloat),
    between(
      [INT2, INT4],
      [NUMERIC],
      fitting((value) => decimalOfInteger(value)),
    ),
    between(
      [INT8],
      [NUMERIC],
      fitting((value) => decimalOfBigint(value)),
    ),
    between(
      [FLOAT4],
      [NUMERIC],
      fitting((value) => decimalOfFloat(value, 6)),
    ),
    between(
      [FLOAT8],
      [NUMERIC],
      fitting((value) => decimalOfFloat(value, 15)),
    ),
    between<number | bigint, number>(
      [INT2, INT4, INT8, FLOAT4],
      [FLOAT8],
      () => (value) => Number(value),
    ),
    between<number | bigint, number>(
      [INT2, INT4, INT8, FLOAT8],
      [FLOAT4],
      () => (value) => singleOf(Number(value)),
    ),
    between([NUMERIC], [FLOAT8], () => doubleOf),
    between([NUMERIC], [FLOAT4], () => (value) => singleOf(doubleOf(value), value)),
  ];
}

/** The casts between an integer of `length` bytes and its two's complement, with the most significant byte first. */
function withBytes<T extends number | bigint>(
  type: SqlType<T>,
  length: number,
  datumOf: (value: bigint) => T,
): Conversion[][] {
  return [
    between([type], [BYTEA], () => (value) => {
      const bytes = Buffer.alloc(8);
      bytes.writeBigInt64BE(BigInt(value));
      return bytes.subarray(8 - length);
    }),
    between([BYTEA], [type], () => (bytes) => {
      if (bytes.length > length) throw outOfRange(displayName(type));
      return datumOf(BigInt.asIntN(length * 8, BigInt(`0x0${Buffer.from(bytes).toString('hex')}`)));
    }),
  ];
}

/** Builds a cast to `numeric` that applies the target's precision and scale. */
function fitting<From>(convert: (value: From) => Decimal): (to: SqlType) => Convert<From, Decimal> {
  return ({ modifier }) =>
    modifier < 0 ? convert : (value) => applyNumericModifier(convert(value), modifier);
}

function bigintOfFloat(value: number): bigint {
  const rounded = roundHalfEven(value);
  if (rounded >= -9223372036854775808 && rounded < 9223372036854775808) return BigInt(rounded);
  throw outOfRange('bigint');
}

function doubleOf(decimal: Decimal): number {
  const value = decimalToNumber(decimal);
  const isLost = value === 0 ? decimal.unscaled !== 0n : !Number.isFinite(value);
  if (isLost && decimal.kind === 'finite') throw outOfFloat(decimal, 'double precision');
  return value;
}

/** Rounds to `real`. `original` is the value to show in an error, if the source is a `numeric`. */
function singleOf(value: number, original?: Decimal): number {
  const rounded = Math.fround(value);
  const isOverflow = !Number.isFinite(rounded) && Number.isFinite(value);
  if (!isOverflow && (rounded !== 0 || value === 0)) return rounded;
  if (original !== undefined) throw outOfFloat(original, 'real');
  throw new SqlError('22003', `value out of range: ${isOverflow ? 'overflow' : 'underflow'}`);
}

function toTimes(): Conversion[][] {
  return [
    between([DATE], [TIMESTAMP], () => (days) => timestampOfDate(days)),
    between([DATE], [TIMESTAMPTZ], () => (days, ctx) => timestamptzOfDate(days, ctx.timeZone)),
    between(
      [TIMESTAMP],
      [TIMESTAMPTZ],
      (to) => (micros, ctx) =>
        roundTimestamp(timestamptzOfTimestamp(micros, ctx.timeZone), to.modifier),
    ),
    between([TIMESTAMP], [DATE], () => (micros) => dateOfTimestamp(micros)),
    between([TIMESTAMP], [TIME], (to) => (micros) => timeOrNull(micros, to.modifier)),
    between(
      [TIMESTAMPTZ],
      [TIMESTAMP],
      (to) => (micros, ctx) =>
        roundTimestamp(timestampOfTimestamptz(micros, ctx.timeZone), to.modifier),
    ),
    between(
      [TIMESTAMPTZ],
      [DATE],
      () => (micros, ctx) => dateOfTimestamp(timestampOfTimestamptz(micros, ctx.timeZone)),
    ),
    between(
      [TIMESTAMPTZ],
      [TIME],
      (to) => (micros, ctx) =>
        timeOrNull(timestampOfTimestamptz(micros, ctx.timeZone), to.modifier),
    ),
    between(
      [TIMESTAMPTZ],
      [TIMETZ],
      (to) => (micros, ctx) => timetzOfTimestamptz(micros, ctx.timeZone, to.modifier),
    ),
    between(
      [TIME],
      [TIMETZ],
      (to) => (micros, ctx) =>
        packTimetz({ micros: roundMicros(micros, to.modifier), offset: currentUtcOffset(ctx) }),
    ),
    between(
      [TIMETZ],
      [TIME],
      (to) => (value) => roundMicros(unpackTimetz(value).micros, to.modifier),
    ),
    between(
      [TIME],
      [INTERVAL],
      (to) => (micros) => applyIntervalModifier({ months: 0, days: 0, micros }, to.modifier),
    ),
    between([INTERVAL], [TIME], (to) => (value) => {
      if (infiniteSign(value) !== 0)
        throw new SqlError('22008', 'cannot convert infinite interval to time');
      return roundMicros(timeOfTimestamp(value.micros), to.modifier);
    }),
  ];
}

/** Returns the value, or throws `bigint out of range` if it does not fit in 64 bits. */
function checkBigint(value: bigint): bigint {
  if (value > 9223372036854775807n || value < -9223372036854775808n) throw outOfRange('bigint');
  return value;
}

function outOfFloat(value: Decimal, type: string): SqlError {
  return new SqlError('22003', `"${formatDecimal(value)}" is out of range for type ${type}`);
}

/** Returns the UTC offset of the session's time zone at the start of the transaction, in seconds east. */
function currentUtcOffset({ timeZone, transactionMicros }: ReadContext): number {
  return timeZone.offsetAt(Number(floorDiv(transactionMicros, MICROS_PER_SECOND)));
}

export function timetzOfTimestamptz(micros: bigint, zone: TimeZone, precision = -1): bigint | null {
  if (isInfiniteTimestamp(micros)) return null;
  const offset = zone.offsetAt(Number(floorDiv(micros, MICROS_PER_SECOND)));
  const local = timeOfTimestamp(timestampOfTimestamptz(micros, zone));
  return packTimetz({ micros: roundMicros(local, precision), offset });
}

/** Returns the time of day of a timestamp, or NULL if the timestamp is infinite. */
function timeOrNull(micros: bigint, precision: number): bigint | null {
  return isInfiniteTimestamp(micros) ? null : roundMicros(timeOfTimestamp(micros), precision);
}
