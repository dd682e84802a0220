/**
 * Places a search value among the values of a column of another type, so that the column's index can be searched. For
 * example, 2.5 lies between the integers 2 and 3. The results must agree with the comparison operators.
 */
import { MICROS_PER_DAY, MICROS_PER_SECOND, floorDiv } from '../datetime/calendar.ts';
import {
  dateOfTimestamp,
  isInfiniteTimestamp,
  localMicros,
  microsOfDate,
  utcOfLocal,
} from '../datetime/temporal.ts';
import type { Datum } from '../datum.ts';
import type { FormatContext } from '../format-context.ts';
import type { Decimal } from '../numeric/decimal.ts';
import { pow10 } from '../numeric/decimal.ts';
import { spanOf } from '../ranges/range.ts';
import type { SqlType } from '../sql-type.ts';
import type { TimeZone } from '../zones/time-zone.ts';

/** The place of a value that is not equivalent to exactly one value of the column. */
export class Between {
  /** An inclusive bound for the column values at or above the value. Undefined if there are none, null if unbounded. */
  readonly low: Datum | undefined;
  /** An inclusive bound for the column values at or below the value, with the same special cases. */
  readonly high: Datum | undefined;
  /** The column values that equal the value. There are at most two, and none unless `isAmbiguous` holds. */
  readonly equal: readonly Datum[];

  constructor(low: Datum | undefined, high: Datum | undefined, equal: readonly Datum[] = []) {
    this.low = low;
    this.high = high;
    this.equal = equal;
  }
}

/** Never called with null. */
export type Placer = (value: Datum, ctx: FormatContext) => Datum | Between;

export const SAME_PLACE: Placer = (value) => value;

/** Returns undefined if the types have the same datums, or if the index cannot be searched for such values. */
export function placerFor(column: SqlType, value: SqlType): Placer | undefined {
  if (column.name === value.name) return undefined;
  if (value.name === 'range') return placeRange;
  switch (column.name) {
    case 'int2':
      return amongIntegers(value, 15n, Number);
    case 'int4':
      return amongIntegers(value, 31n, Number);
    case 'int8':
      return amongIntegers(value, 63n, BigInt);
    case 'float4':
    case 'float8':
      // Both are encoded with double precision in keys.
      return value.name === 'float4' || value.name === 'float8' ? SAME_PLACE : undefined;
    default:
      return AMONG_TIMES[`${column.name} ${value.name}`];
  }
}

/**
 * Returns true for a local column that is compared with an instant. When clocks go forward, 02:30 means the same instant
 * as 03:30, and a later one than 03:15. So an equality can match two keys, and bounds only approximate an inequality.
 */
export function isAmbiguous(column: SqlType, value: SqlType): boolean {
  return value.name === 'timestamptz' && (column.name === 'timestamp' || column.name === 'date');
}

/** A range of the column's values stands for its two ends. */
function placeRange(range: Datum): Between {
  const span = spanOf(range);
  return new Between(span?.lower.value, span?.upper.value);
}

function amongIntegers(
  type: SqlType,
  bits: bigint,
  datumOf: (value: bigint) => Datum,
): Placer | undefined {
  const max = (1n << bits) - 1n;
  const min = -max - 1n;
  const above = new Between(undefined, datumOf(max));
  const below = new Between(datumOf(min), undefined);
  const place = (floor: bigint, isWhole: boolean): Datum | Between => {
    if (floor < min) return below;
    if (isWhole) return floor > max ? above : datumOf(floor);
    return floor >= max ? above : new Between(datumOf(floor + 1n), datumOf(floor));
  };
  // NaN sorts above all numbers.
  switch (type.name) {
    case 'int2':
    case 'int4':
    case 'int8':
      return (value) => place(BigInt(value as number | bigint), true);
    case 'float4':
    case 'float8':
      return (value) => {
        if (!Number.isFinite(value)) return value === -Infinity ? below : above;
        return place(BigInt(Math.floor(value as number)), Number.isInteger(value));
      };
    case 'numeric':
      return (value) => {
        const { kind, unscaled, scale } = value as Decimal;
        if (kind !== 'finite') return kind === '-infinity' ? below : above;
        const unit = pow10(scale);
        return place(floorDiv(unscaled, unit), unscaled % unit === 0n);
      };
    default:
      return undefined;
  }
}

/** By the type of the column, and then that of the value. */
const AMONG_TIMES: Readonly<Record<string, Placer>> = {
  'timestamp date': (date) => microsOfDate(date as number),
  'timestamptz date': (date, { timeZone }) => microsOfDate(date as number, timeZone),
  'timestamptz timestamp': (local, { timeZone }) =>
    isInfiniteTimestamp(local as bigint) ? local : utcOfLocal(local as bigint, timeZone),
  'timestamp timestamptz': (instant, { timeZone }) => amongLocalTimes(instant as bigint, timeZone),
  'date timestamp': (local) => amongDates(local as bigint),
  'date timestamptz': (instant, { timeZone }) => {
    const local = amongLocalTimes(instant as bigint, timeZone);
    if (!(local instanceof Between)) return amongDates(local);
    const equal = (local.equal as readonly bigint[]).filter(isMidnight).map(dateOfTimestamp);
    return new Between(
      dateOfTimestamp(local.low as bigint),
      dateOfTimestamp(local.high as bigint),
      equal,
    );
  },
};

function isMidnight(local: bigint): boolean {
  return local % MICROS_PER_DAY === 0n;
}

function amongDates(local: bigint): number | Between {
  const date = dateOfTimestamp(local);
  return isInfiniteTimestamp(local) || isMidnight(local) ? date : new Between(date + 1, date);
}

/** Longer than any clock change. Like `offsetAtLocal`, this file assumes that two changes are days apart. */
const CLOCK_CHANGE_MAX = 25n * 3600n * MICROS_PER_SECOND;

function amongLocalTimes(instant: bigint, zone: TimeZone): bigint | Between {
  if (isInfiniteTimestamp(instant)) return instant;
  const shown = localMicros(instant, zone);
  if (zone.isFixed) return shown;
  const withOffsetAt = (local: bigint): bigint => instant + local - utcOfLocal(local, zone);
  const before = withOffsetAt(shown - CLOCK_CHANGE_MAX);
  const after = withOffsetAt(shown + CLOCK_CHANGE_MAX);
  // Only the local times between these two are in doubt. If they share one offset, they are in order.
  const local = withOffsetAt(before);
  if (local === withOffsetAt(after)) return local;
  const equal = [before, after].filter((each) => utcOfLocal(each, zone) === instant);
  return before < after ? new Between(before, after, equal) : new Between(after, before, equal);
}
