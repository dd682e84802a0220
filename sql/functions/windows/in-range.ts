/**
 * Support for window frames with an offset, such as `RANGE 5 PRECEDING`: which column types allow it, which type the
 * offset has, and whether a value lies within the frame. Values are never NULL. NaN and infinities behave as in
 * PostgreSQL's `in_range`.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { comparatorFor, intervalSpan } from '../../types/compare.ts';
import type { Datum, Interval } from '../../types/datum.ts';
import {
  DECIMAL_NAN,
  addDecimals,
  compareDecimals,
  signOf,
  subtractDecimals,
} from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { addIntervals, negateInterval } from '../../types/intervals/interval.ts';
import {
  FLOAT8,
  INT2,
  INT4,
  INT8,
  INTERVAL,
  NUMERIC,
  displayName,
  sameType,
} from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import {
  addToTimestamp,
  addToTimestamptz,
  timestampOfDate,
} from '../../types/datetime/temporal.ts';
import { packTimetz, unpackTimetz } from '../../types/datetime/time-tz.ts';
import type { EvalContext } from '../eval-context.ts';

/**
 * A frame bound relative to the current row's value `base`: `base - offset` if `isBefore`, otherwise `base + offset`.
 */
export interface RangeEnd {
  readonly base: Datum;
  readonly offset: Datum;
  readonly isBefore: boolean;
}

export interface RangeSupport {
  readonly offsetType: SqlType;
  /** Returns a negative number if the value sorts before the frame bound. Throws 22013 for a negative offset. */
  readonly compare: (value: Datum, end: RangeEnd, ctx: EvalContext) => number;
}

function refuseNegative(isNegative: boolean): void {
  if (!isNegative) return;
  throw new SqlError(
    SQLSTATE.INVALID_PRECEDING_OR_FOLLOWING_SIZE,
    'invalid preceding or following size in window function',
  );
}

function integers(offsetType: SqlType): RangeSupport {
  return {
    offsetType,
    compare: (value, { base, offset, isBefore }) => {
      const distance = BigInt(offset as number | bigint);
      refuseNegative(distance < 0n);
      const from = BigInt(base as number | bigint);
      const end = isBefore ? from - distance : from + distance;
      const own = BigInt(value as number | bigint);
      return own < end ? -1 : own > end ? 1 : 0;
    },
  };
}

const FLOATS: RangeSupport = {
  offsetType: FLOAT8,
  compare: (value, { base, offset, isBefore }) => {
    const [own, from, distance] = [value as number, base as number, offset as number];
    refuseNegative(Number.isNaN(distance) || distance < 0);
    if (Number.isNaN(own) || Number.isNaN(from)) return Number(isNaN(own)) - Number(isNaN(from));
    const end = isBefore ? from - distance : from + distance;
    // The bound is infinity minus infinity. As in PostgreSQL, every value is then within the frame.
    if (Number.isNaN(end)) return 0;
    return own < end ? -1 : own > end ? 1 : 0;
  },
};

const NUMERICS: RangeSupport = {
  offsetType: NUMERIC,
  compare: (value, { base, offset, isBefore }) => {
    const [own, from, distance] = [value as Decimal, base as Decimal, offset as Decimal];
    refuseNegative(distance.kind === 'nan' || signOf(distance) < 0);
    if (own.kind === 'nan' || from.kind === 'nan') return compareDecimals(own, from);
    const end = isBefore ? subtractDecimals(from, distance) : addDecimals(from, distance);
    return compareDecimals(end, DECIMAL_NAN) === 0 ? 0 : compareDecimals(own, end);
  },
};

function moments(
  add: (base: Datum, interval: Interval, ctx: EvalContext) => bigint,
  own: (value: Datum) => bigint = (value) => value as bigint,
): RangeSupport {
  return {
    offsetType: INTERVAL,
    compare: (value, { base, offset, isBefore }, ctx) => {
      const distance = offset as Interval;
      refuseNegative(intervalSpan(distance) < 0n);
      const end = add(base, isBefore ? negateInterval(distance) : distance, ctx);
      const at = own(value);
      return at < end ? -1 : at > end ? 1 : 0;
    },
  };
}

/**
 * Builds RANGE offset support for times of day. The interval's days and months are ignored, and the bound does not wrap
 * around midnight.
 */
function times(shift: (base: bigint, by: bigint) => bigint): RangeSupport {
  return {
    offsetType: INTERVAL,
    compare: (value, { base, offset, isBefore }) => {
      const { micros } = offset as Interval;
      refuseNegative(micros < 0n);
      const end = shift(base as bigint, isBefore ? -micros : micros);
      const at = value as bigint;
      return at < end ? -1 : at > end ? 1 : 0;
    },
  };
}

const compareIntervals = comparatorFor(INTERVAL);
const INTERVALS: RangeSupport = {
  offsetType: INTERVAL,
  compare: (value, { base, offset, isBefore }) => {
    const distance = offset as Interval;
    refuseNegative(intervalSpan(distance) < 0n);
    const end = addIntervals(base as Interval, isBefore ? negateInterval(distance) : distance);
    return compareIntervals(value, end);
  },
};

const INTEGERS = [INT2, INT4, INT8].map(integers);
const SUPPORTS: Partial<Record<SqlType['name'], readonly RangeSupport[]>> = {
  int2: INTEGERS,
  int4: INTEGERS,
  int8: INTEGERS.slice(2),
  float4: [FLOATS],
  float8: [FLOATS],
  numeric: [NUMERICS],
  date: [
    moments(
      (base, by) => addToTimestamp(timestampOfDate(base as number), by),
      (value) => timestampOfDate(value as number),
    ),
  ],
  timestamp: [moments((base, by) => addToTimestamp(base as bigint, by))],
  timestamptz: [moments((base, by, ctx) => addToTimestamptz(base as bigint, by, ctx.timeZone))],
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
