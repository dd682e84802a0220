/**
 * The conversion function of each built-in cast, applied to a non-null datum. Floats round half to even, like C's
 * `rint`, and `numeric` rounds half away from zero. A result that is out of range throws 22003.
 */
import { SqlError, outOfRange } from '../../errors/sql-error.ts';
import { trimBlanks } from '../compare.ts';
import { MICROS_PER_DAY, MICROS_PER_SECOND, floorDiv } from '../datetime/calendar.ts';
import { listArray, mapArray } from '../arrays/array.ts';
import { decodeArray } from '../arrays/array-text.ts';
import type { ArrayValue, Datum, Interval } from '../datum.ts';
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
import { parseInterval } from '../intervals/interval-parse.ts';
import { JsonbNode } from '../json/jsonb-node.ts';
import { parseJsonb } from '../json/jsonb-writer.ts';
import { roundHalfEven, roundMicros } from '../numeric/rounding.ts';
import { integerOfSingleByte, singleByteOfInteger } from '../text/single-byte.ts';
import {
  NUMERIC,
  UNKNOWN,
  elementOf,
  fieldsOf,
  isArrayType,
  isIntegerType,
  withModifier,
} from '../sql-type.ts';
import { categoryOf, displayName, factsOf, delimiterOf } from '../type-registry.ts';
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
import { textDecoderFor, textEncoderFor } from '../text-format.ts';
import { truncateName } from '../modules/strings.ts';
import { packTimetz, unpackTimetz } from '../datetime/time-tz.ts';
import type { TimeZone } from '../zones/time-zone.ts';
import { must } from '../../../src/base/assert.ts';
import { moduleCast } from '../modules/all-modules.ts';
import type { ModuleCast } from '../modules/type-module.ts';
import { isSameLayout, migrateValue } from '../user-types.ts';
import { multirangeOf, spansOf } from '../ranges/range.ts';
import { NamedOid } from '../datum.ts';
import { castToMixed } from '../records/mixed-records.ts';

export type CastFunction = (value: Datum, ctx: ReadContext) => Datum;

export const IDENTITY: CastFunction = (value) => value;

/**
 * Returns the conversion function for a cast that is known to exist (see casts.ts). An explicit cast truncates strings
 * that are too long.
 */
export function castFunction(from: SqlType, to: SqlType, isExplicit: boolean): CastFunction {
  if (to.name === 'array' && isArrayType(from)) {
    return castElements(castFunction(elementOf(from), elementOf(to), isExplicit));
  }
  if (from.name === 'record' && to.name === 'record') return castFields(from, to, isExplicit);
  if (from.oid === to.oid) return modifierFunction(from, to, isExplicit);
  if (to.name === 'unknown') return IDENTITY;
  if (from.name === 'unknown') return readText(to, isExplicit);
  const listed = moduleCast(from, to);
  if (listed !== undefined) return listedCast(listed, to, isExplicit);
  if (isOid(from) && isOid(to)) return IDENTITY;
  if (categoryOf(to) === 'S') return toStringType(from, to, isExplicit);
  if (categoryOf(from) === 'S') {
    return to.name === 'interval' ? readIntervalText(to) : readText(to, isExplicit);
  }
  if (to.name === 'multirange') return (value) => multirangeOf(spansOf(from, value));
  if (from.name === 'jsonb' || to.name === 'jsonb') return jsonCast(from, to);
  if (to.name === 'char') return (value) => singleByteOfInteger(value as number);
  if (categoryOf(to) === 'N') return toNumber(from, to);
  if (to.name === 'bool') return (value) => value !== 0;
  return toTemporal(from, to);
}

function listedCast({ convert }: ModuleCast, to: SqlType, isExplicit: boolean): CastFunction {
  const fit = modifierFunction(withModifier(to, -1), to, isExplicit);
  return convert === undefined ? fit : (value, ctx) => fit(convert(value, to.modifier), ctx);
}

function castElements(cast: CastFunction): CastFunction {
  if (cast === IDENTITY) return IDENTITY;
  return (value, ctx) =>
    mapArray(value as ArrayValue, (element) => (element === null ? null : cast(element, ctx)));
}

function castFields(from: SqlType, to: SqlType, isExplicit: boolean): CastFunction {
  if (to.variants !== undefined) return castToMixed(from, to.variants);
  if (to.relation === undefined) return IDENTITY;
  if (from.oid === to.oid) {
    return isSameLayout(from, to) ? IDENTITY : (value) => migrateValue(value, from, to);
  }
  const casts = fieldsOf(to).map(({ type }, i) =>
    castFunction(must(fieldsOf(from)[i]).type, type, isExplicit),
  );
  return (value, ctx) =>
    listArray(
      (value as ArrayValue).elements.map((field, i) =>
        field === null ? null : must(casts[i])(field, ctx),
      ),
    );
}

function readText(to: SqlType, isExplicit: boolean): CastFunction {
  if (to.name === 'array') {
    const delimiter = delimiterOf(elementOf(to));
    const read = castFunction(UNKNOWN, elementOf(to), isExplicit);
    return (value, ctx) => decodeArray(value as string, (part) => read(part, ctx), delimiter);
  }
  const decode = textDecoderFor(to, isExplicit);
  return (value, ctx) => decode(value as string, ctx);
}

/**
 * Casts a non-literal string to `interval`. The string is parsed before the type's field restriction (`interval day`)
 * is applied, so a number without a unit means seconds.
 */
function readIntervalText(to: SqlType): CastFunction {
  return (value, ctx) =>
    applyIntervalModifier(parseInterval(value as string, ctx.intervalStyle), to.modifier);
}

/** Returns the cast from a type to itself, which only applies the target's type modifier. */
function modifierFunction(from: SqlType, to: SqlType, isExplicit: boolean): CastFunction {
  if (to.modifier < 0 || to.modifier === from.modifier) return IDENTITY;
  const { modifier } = factsOf(to);
  return modifier === undefined
    ? IDENTITY
    : (value) => modifier.fit(value, to.modifier, isExplicit);
}

function toStringType(from: SqlType, to: SqlType, isExplicit: boolean): CastFunction {
  const text = textOf(from, to);
  if (to.name === 'name') return (value, ctx) => truncateName(text(value, ctx) as string);
  const fit = modifierFunction(UNKNOWN, to, isExplicit);
  return fit === IDENTITY ? text : (value, ctx) => fit(text(value, ctx), ctx);
}

function textOf(from: SqlType, to: SqlType): CastFunction {
  if (from.name === 'bpchar') return (value) => trimBlanks(value as string);
  if (categoryOf(from) === 'S') return IDENTITY;
  if (from.name === 'bool' && to.name !== 'name')
    return (value) => (value === true ? 'true' : 'false');
  if (from.name === 'reg') {
    return (value, ctx) =>
      value instanceof NamedOid ? value.name : ctx.objectNames.nameOf(from.oid, value as number);
  }
  return textEncoderFor(from);
}

function toNumber(from: SqlType, to: SqlType): CastFunction {
  switch (to.name) {
    case 'int2':
    case 'int4':
    case 'oid':
    case 'reg':
      return toSmallInteger(from, to);
    case 'int8':
      return toBigint(from);
    case 'numeric':
      return toDecimal(from, to);
    case 'float4':
      return (value) => checkFloat4(numberOf(from, value), from, value);
    default:
      return (value) => checkFloat8(numberOf(from, value), from, value);
  }
}

/**
 * Casts between `json` and `jsonb` through their text. A `jsonb` boolean or number can also be cast to the matching SQL
 * type.
 */
function jsonCast(from: SqlType, to: SqlType): CastFunction {
  if (from.name === 'json') return (value) => parseJsonb(value as string);
  if (to.name === 'json') return textEncoderFor(from);
  const convert = to.name === 'bool' ? undefined : castFunction(NUMERIC, to, true);
  return (value, ctx) => {
    const node = JsonbNode.of(value);
    const isBool = node.kind === 'true' || node.kind === 'false';
    if (convert === undefined && isBool) return node.kind === 'true';
    if (convert !== undefined && node.kind === 'number') return convert(node.decimal, ctx);
    const kind = isBool ? 'boolean' : node.kind === 'number' ? 'numeric' : node.kind;
    const message = `cannot cast jsonb ${kind} to type ${displayName(to)}`;
    throw new SqlError('22023', message);
  };
}

const LIMITS: Readonly<Record<string, readonly [number, number]>> = {
  int2: [-32768, 32767],
  int4: [-2147483648, 2147483647],
  oid: [0, 4294967295],
  reg: [0, 4294967295],
};

function isOid({ name }: SqlType): boolean {
  return name === 'oid' || name === 'reg';
}

function toSmallInteger(from: SqlType, to: SqlType): CastFunction {
  const [min, max] = LIMITS[to.name] ?? [0, 0];
  const what = displayName(to);
  const check = (value: number): number => {
    if (!(value >= min && value <= max)) {
      throw isOid(to) ? new SqlError('22003', 'OID out of range') : outOfRange(what);
    }
    return value + 0;
  };
  switch (from.name) {
    case 'bool':
      return (value) => (value === true ? 1 : 0);
    case 'char':
      return (value) => integerOfSingleByte(value as number);
    case 'numeric':
      return (value) => check(Number(decimalToBigint(value as Decimal, what)));
    case 'float4':
    case 'float8':
      return (value) => check(roundHalfEven(value as number));
    case 'int4':
    case 'int2':
      // A negative integer becomes the OID with the same 32 bits.
      if (isOid(to)) return (value) => (value as number) >>> 0;
      return (value) => check(value as number);
    case 'oid':
    case 'reg':
      return to.name === 'int4'
        ? (value) => (value as number) | 0
        : (value) => check(Number(value));
    default:
      return (value) => check(Number(value));
  }
}

function toBigint(from: SqlType): CastFunction {
  switch (from.name) {
    case 'numeric':
      return (value) => checkBigint(decimalToBigint(value as Decimal, 'bigint'));
    case 'float4':
    case 'float8':
      return (value) => {
        const rounded = roundHalfEven(value as number);
        if (!(rounded >= -9223372036854775808 && rounded < 9223372036854775808)) {
          throw outOfRange('bigint');
        }
        return BigInt(rounded);
      };
    default:
      return (value) => BigInt(value as number);
  }
}

/** Returns the value, or throws `bigint out of range` if it does not fit in 64 bits. */
export function checkBigint(value: bigint): bigint {
  if (value > 9223372036854775807n || value < -9223372036854775808n) throw outOfRange('bigint');
  return value;
}

function toDecimal(from: SqlType, to: SqlType): CastFunction {
  const convert = (value: Datum): Decimal => {
    if (typeof value === 'bigint') return decimalOfBigint(value);
    if (isIntegerType(from) || from.name === 'oid') return decimalOfInteger(value as number);
    return decimalOfFloat(value as number, from.name === 'float4' ? 6 : 15);
  };
  if (to.modifier < 0) return convert;
  return (value) => applyNumericModifier(convert(value), to.modifier);
}

function numberOf(from: SqlType, value: Datum): number {
  return from.name === 'numeric' ? decimalToNumber(value as Decimal) : Number(value);
}

function checkFloat4(value: number, from: SqlType, original: Datum): number {
  const rounded = Math.fround(checkFloat8(value, from, original));
  const isOverflow = !Number.isFinite(rounded) && Number.isFinite(value);
  if (!isOverflow && (rounded !== 0 || value === 0)) return rounded;
  if (from.name === 'numeric') throw outOfFloat(original as Decimal, 'real');
  throw new SqlError('22003', `value out of range: ${isOverflow ? 'overflow' : 'underflow'}`);
}

function checkFloat8(value: number, from: SqlType, original: Datum): number {
  if (from.name === 'numeric' && (value === 0 || !Number.isFinite(value))) {
    const { kind, unscaled } = original as Decimal;
    const isLost = kind === 'finite' && !(value === 0 && unscaled === 0n);
    if (isLost) throw outOfFloat(original as Decimal, 'double precision');
  }
  return value;
}

function outOfFloat(value: Decimal, type: string): SqlError {
  return new SqlError('22003', `"${formatDecimal(value)}" is out of range for type ${type}`);
}

function toTemporal(from: SqlType, to: SqlType): CastFunction {
  const precision = to.modifier;
  switch (`${from.name}>${to.name}`) {
    case 'date>timestamp':
      return (value) => timestampOfDate(value as number);
    case 'date>timestamptz':
      return (value, ctx) => timestamptzOfDate(value as number, ctx.timeZone);
    case 'timestamp>timestamptz':
      return (value, ctx) =>
        roundTimestamp(timestamptzOfTimestamp(value as bigint, ctx.timeZone), precision);
    case 'timestamp>date':
      return (value) => dateOfTimestamp(value as bigint);
    case 'timestamp>time':
      return (value) => timeOrNull(value as bigint, precision);
    case 'timestamptz>timestamp':
      return (value, ctx) =>
        roundTimestamp(timestampOfTimestamptz(value as bigint, ctx.timeZone), precision);
    case 'timestamptz>date':
      return (value, ctx) => dateOfTimestamp(timestampOfTimestamptz(value as bigint, ctx.timeZone));
    case 'timestamptz>time':
      return (value, ctx) =>
        timeOrNull(timestampOfTimestamptz(value as bigint, ctx.timeZone), precision);
    case 'time>timetz':
      return (value, ctx) => {
        const offset = currentUtcOffset(ctx);
        return packTimetz({ micros: roundMicros(value as bigint, precision), offset });
      };
    case 'timetz>time':
      return (value) => roundMicros(unpackTimetz(value as bigint).micros, precision);
    case 'timestamptz>timetz':
      return (value, ctx) => timetzOfTimestamptz(value as bigint, ctx.timeZone, precision);
    case 'time>interval':
      return (value) =>
        applyIntervalModifier({ months: 0, days: 0, micros: value as bigint }, precision);
    case 'interval>time':
      return (value) => {
        const { micros } = value as Interval;
        return roundMicros(micros - floorDiv(micros, MICROS_PER_DAY) * MICROS_PER_DAY, precision);
      };
    default:
      throw new SqlError('XX000', `no conversion from ${from.name} to ${to.name}`);
  }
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
function timeOrNull(micros: bigint, precision: number): Datum {
  return isInfiniteTimestamp(micros) ? null : roundMicros(timeOfTimestamp(micros), precision);
}
