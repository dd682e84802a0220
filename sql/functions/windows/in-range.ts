/**
 * Support for window frames with an offset, such as `RANGE 5 PRECEDING`: which column types allow it, which type the
 * offset has, and whether a value lies within the frame. Values are never NULL. NaN and infinities behave as in
 * PostgreSQL's `in_range`.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { comparatorFor } from '../../types/compare.ts';
import type { Datum, Interval, Value } from '../../types/datum.ts';
import {
  DECIMAL_NAN,
  addDecimals,
  compareDecimals,
  signOf,
  subtractDecimals,
} from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import {
  addIntervals,
  negateInterval,
  intervalSpan,
  infiniteSign,
} from '../../types/intervals/interval.ts';
import { FLOAT8, INT2, INT4, INT8, INTERVAL, NUMERIC, sameType } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import {
  addToTimestamp,
  addToTimestamptz,
  timestampOfDate,
  infiniteTimestampSign,
} from '../../types/datetime/temporal.ts';
import { packTimetz, unpackTimetz } from '../../types/datetime/time-tz.ts';
import type { FormatContext } from '../../types/format-context.ts';

/**
 * A frame bound relative to the current row's value `base`: `base - offset` if `isBefore`, otherwise `base + offset`.
 */
export interface RangeEnd<T = Datum, Offset = Datum> {
  readonly base: T;
  readonly offset: Offset;
  readonly isBefore: boolean;
}

export interface RangeSupport {
  readonly offsetType: SqlType;
  /** Returns a negative number if the value sorts before the frame bound. Throws 22013 for a negative offset. */
  readonly compare: (value: Datum, end: RangeEnd, ctx: FormatContext) => number;
}

/** Declares support for columns whose datums are `T`. */
function support<T extends Value, Offset extends Value>(
  offsetType: SqlType<Offset>,
  compare: (value: T, end: RangeEnd<T, Offset>, ctx: FormatContext) => number,
): RangeSupport {
  return { offsetType, compare: compare as RangeSupport['compare'] };
}

function refuseNegative(isNegative: boolean): void {
  if (!isNegative) return;
  throw new SqlError(
    SQLSTATE.INVALID_PRECEDING_OR_FOLLOWING_SIZE,
    'invalid preceding or following size in window function',
  );
}

function integers(offsetType: SqlType<number | bigint>): RangeSupport {
  return support<number | bigint, number | bigint>(
    offsetType,
    (value, { base, offset, isBefore }) => {
      const distance = BigInt(offset);
      refuseNegative(distance < 0n);
      const from = BigInt(base);
      const end = isBefore ? from - distance : from + distance;
      const own = BigInt(value);
      return own < end ? -1 : own > end ? 1 : 0;
    },
  );
}

const FLOATS = support<number, number>(
  FLOAT8,
  (own, { base: from, offset: distance, isBefore }) => {
    refuseNegative(Number.isNaN(distance) || distance < 0);
    if (Number.isNaN(own) || Number.isNaN(from)) return Number(isNaN(own)) - Number(isNaN(from));
    const end = isBefore ? from - distance : from + distance;
    // The bound is infinity minus infinity. As in PostgreSQL, every value is then within the frame.
    if (Number.isNaN(end)) return 0;
    return own < end ? -1 : own > end ? 1 : 0;
  },
);

const NUMERICS = support<Decimal, Decimal>(
  NUMERIC,
  (own, { base: from, offset: distance, isBefore }) => {
    refuseNegative(distance.kind === 'nan' || signOf(distance) < 0);
    if (own.kind === 'nan' || from.kind === 'nan') return compareDecimals(own, from);
    const end = isBefore ? subtractDecimals(from, distance) : addDecimals(from, distance);
    return compareDecimals(end, DECIMAL_NAN) === 0 ? 0 : compareDecimals(own, end);
  },
);

/** Converts a date (a number) to a timestamp, and leaves a timestamp unchanged. */
function momentOf(value: number | bigint): bigint {
  return typeof value === 'number' ? timestampOfDate(value) : value;
}

/** Whether the bound is infinity minus infinity. Every value is then within the frame. */
function isUnbounded(baseSign: number, distance: Interval, isBefore: boolean): boolean {
  return infiniteSign(distance) > 0 && baseSign === (isBefore ? 1 : -1);
}

function moments(
  add: (base: bigint, interval: Interval, ctx: FormatContext) => bigint,
): RangeSupport {
  return support<number | bigint, Interval>(
    INTERVAL,
    (value, { base, offset: distance, isBefore }, ctx) => {
      refuseNegative(intervalSpan(distance) < 0n);
      if (isUnbounded(infiniteTimestampSign(momentOf(base)), distance, isBefore)) return 0;
      const end = add(momentOf(base), isBefore ? negateInterval(distance) : distance, ctx);
      const at = momentOf(value);
      return at < end ? -1 : at > end ? 1 : 0;
    },
  );
}

/**
 * Builds RANGE offset support for times of day. The interval's days and months are ignored, and the bound does not wrap
 * around midnight.
 */
function times(shift: (base: bigint, by: bigint) => bigint): RangeSupport {
  return support<bigint, Interval>(INTERVAL, (at, { base, offset, isBefore }) => {
    const { micros } = offset;
    refuseNegative(micros < 0n);
    const end = shift(base, isBefore ? -micros : micros);
    return at < end ? -1 : at > end ? 1 : 0;
  });
}

const compareIntervals = comparatorFor(INTERVAL);
const INTERVALS = support<Interval, Interval>(
  INTERVAL,
  (value, { base, offset: distance, isBefore }) => {
    refuseNegative(intervalSpan(distance) < 0n);
    if (isUnbounded(infiniteSign(base), distance, isBefore)) return 0;
    const end = addIntervals(base, isBefore ? negateInterval(distance) : distance);
    return compareIntervals(value, end);
  },
);

const INTEGERS = [INT2, INT4, INT8].map(integers);
const SUPPORTS: Partial<Record<SqlType['name'], readonly RangeSupport[]>> = {
  int2: INTEGERS,
  int4: INTEGERS,
  int8: INTEGERS.slice(2),
  float4: [FLOATS],
  float8: [FLOATS],
  numeric: [NUMERICS],
  date: [moments((base, by) => addToTimestamp(base, by))],
  timestamp: [moments((base, by) => addToTimestamp(base, by))],
  timestamptz: [moments((base, by, ctx) => addToTimestamptz(base, by, ctx.timeZone))],
  time: [times((base, by) => base + by)],
  timetz: [
    times((base, by) => {
      const { micros, offset } = unpackTimetz(base);
      return packTimetz({ micros: micros + by, offset });
    }),
  ],
  interval: [INTERVALS],
};

/**
 * Chooses the RANGE offset support for a column type and the type `given` of the offset. Throws 0A000 where PostgreSQL
 * does.
 */
export function rangeSupport(
  column: SqlType,
  given: SqlType,
  canBecome: (to: SqlType) => boolean,
): RangeSupport {
  const refuse = (message: string, hint?: string): SqlError =>
    new SqlError(
      SQLSTATE.FEATURE_NOT_SUPPORTED,
      `RANGE with offset PRECEDING/FOLLOWING ${message}`,
      { hint },
    );
  const supports = SUPPORTS[column.name] ?? [];
  if (supports.length === 0) {
    throw refuse(`is not supported for column type ${displayName(column)}`);
  }
  const wanted = given.name === 'unknown' ? column : given;
  const fitting = supports.filter(({ offsetType }) => canBecome(offsetType));
  const types = `for column type ${displayName(column)} and offset type ${displayName(given)}`;
  const [only, other] = fitting;
  if (only === undefined) {
    throw refuse(`is not supported ${types}`, 'Cast the offset value to an appropriate type.');
  }
  const chosen = fitting.find(({ offsetType }) => sameType(offsetType, wanted));
  if (chosen !== undefined) return chosen;
  if (other === undefined) return only;
  throw refuse(
    `has multiple interpretations ${types}`,
    'Cast the offset value to the exact intended type.',
  );
}
