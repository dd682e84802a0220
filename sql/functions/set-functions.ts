/**
 * Set-returning functions: `generate_series` for integers, `numeric` and timestamps, and functions that split strings
 * or expand arrays. Rows are produced lazily, so a query with LIMIT pays only for the rows that it reads.
 */
import { SqlError } from '../errors/sql-error.ts';
import { eachElement } from '../types/arrays/array.ts';
import type { ArrayValue, Interval } from '../types/datum.ts';
import { addToTimestamp, addToTimestamptz } from '../types/datetime/temporal.ts';
import {
  BOOL,
  INT4,
  INT8,
  INTERVAL,
  NUMERIC,
  TEXT,
  TIMESTAMP,
  TIMESTAMPTZ,
} from '../types/sql-type.ts';
import { dimensionOf } from './arrays/array-functions.ts';
import { DECIMAL_STEP, decimalSeries } from './math/math-functions.ts';
import { zoneNamed } from './datetime/temporal-functions.ts';
import { intervalSpan, infiniteSign } from '../types/intervals/interval.ts';
import { matchedGroups, splitByRegex } from './text/regex-functions.ts';
import { TEXT_ARRAY, eachPartOf } from './text/text-lists.ts';
import type { SetEntry } from './function-entry.ts';
import { setEntry } from './function-entry.ts';
import { optional } from './signature.ts';

function zeroStep(): SqlError {
  return new SqlError('22023', 'step size cannot equal zero');
}

const INT4_MAX = 2147483647;
const INT4_MIN = -2147483648;
const INT8_MAX = 9223372036854775807n;
const INT8_MIN = -9223372036854775808n;

function* intSeries(start: number, stop: number, step: number): Iterable<number> {
  if (step === 0) throw zeroStep();
  for (let i = start; step > 0 ? i <= stop : i >= stop; i += step) {
    yield i;
    if (i + step > INT4_MAX || i + step < INT4_MIN) return;
  }
}

function* bigintSeries(start: bigint, stop: bigint, step: bigint): Iterable<bigint> {
  if (step === 0n) throw zeroStep();
  for (let i = start; step > 0n ? i <= stop : i >= stop; i += step) {
    yield i;
    if (i + step > INT8_MAX || i + step < INT8_MIN) return;
  }
}

function* timeSeries(
  start: bigint,
  stop: bigint,
  step: Interval,
  next: (value: bigint) => bigint,
): Iterable<bigint> {
  const span = intervalSpan(step);
  if (span === 0n) throw zeroStep();
  if (infiniteSign(step) !== 0) throw new SqlError('22023', 'step size cannot be infinite');
  for (let value = start; span > 0n ? value <= stop : value >= stop; value = next(value)) {
    yield value;
  }
}

function* subscripts(array: ArrayValue, number: number, isReversed: boolean): Iterable<number> {
  const { length, lower } = dimensionOf(array, number) ?? { length: 0, lower: 1 };
  for (let i = 0; i < length; i++) yield lower + (isReversed ? length - 1 - i : i);
}

const STABLE = { volatility: 'stable' } as const;

export const SET_FUNCTIONS: readonly SetEntry[] = [
  setEntry('pg_listening_channels', [], TEXT, (ctx) => ctx.notifications.channels, STABLE),
  setEntry('generate_series', [INT4, INT4, optional(INT4)], INT4, (start, stop, step = 1) =>
    intSeries(start, stop, step),
  ),
  setEntry('generate_series', [INT8, INT8, optional(INT8)], INT8, (start, stop, step = 1n) =>
    bigintSeries(start, stop, step),
  ),
  setEntry(
    'generate_series',
    [NUMERIC, NUMERIC, optional(NUMERIC)],
    NUMERIC,
    (start, stop, step = DECIMAL_STEP) => decimalSeries(start, stop, step),
  ),
  setEntry('generate_series', [TIMESTAMP, TIMESTAMP, INTERVAL], TIMESTAMP, (start, stop, step) =>
    timeSeries(start, stop, step, (value) => addToTimestamp(value, step)),
  ),
  setEntry(
    'generate_series',
    [TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL],
    TIMESTAMPTZ,
    (start, stop, step, ctx) =>
      timeSeries(start, stop, step, (value) => addToTimestamptz(value, step, ctx.timeZone)),
    STABLE,
  ),
  setEntry(
    'generate_series',
    [TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL, TEXT],
    TIMESTAMPTZ,
    (start, stop, step, name) => {
      const zone = zoneNamed(name);
      return timeSeries(start, stop, step, (value) => addToTimestamptz(value, step, zone));
    },
  ),
  setEntry(
    'regexp_split_to_table',
    [TEXT, TEXT, optional(TEXT)],
    TEXT,
    (value, pattern, flags = '') => splitByRegex(value, pattern, flags),
  ),
  setEntry(
    'regexp_matches',
    [TEXT, TEXT, optional(TEXT)],
    TEXT_ARRAY,
    (value, pattern, flags = '') => matchedGroups(value, pattern, flags),
  ),
  setEntry('string_to_table', [TEXT, TEXT, optional(TEXT)], TEXT, eachPartOf, { isStrict: false }),
  setEntry('unnest', ['anyarray'], 'anyelement', (array) => eachElement(array)),
  setEntry(
    'generate_subscripts',
    ['anyarray', INT4, optional(BOOL)],
    INT4,
    (array, number, isReversed = false) => subscripts(array, number, isReversed),
  ),
];
