/**
 * Set-returning functions: `generate_series` for integers, `numeric` and timestamps, and functions that split strings
 * or expand arrays. Rows are produced lazily, so a query with LIMIT pays only for the rows that it reads.
 */
import { SqlError } from '../errors/sql-error.ts';
import { eachElement } from '../types/arrays/array.ts';
import type { ArrayValue, Datum, Interval } from '../types/datum.ts';
import type { Decimal } from '../types/numeric/decimal.ts';
import { intervalSpan } from '../types/compare.ts';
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
import type { SqlType } from '../types/sql-type.ts';
import { dimensionOf } from './arrays/array-functions.ts';
import type { EvalContext } from './eval-context.ts';
import type { Volatility } from './function-types.ts';
import type { DeclaredType } from './polymorphic-types.ts';
import { DECIMAL_STEP, decimalSeries } from './math/math-functions.ts';
import { matchedGroups, splitByRegex } from './text/regex-functions.ts';
import { TEXT_ARRAY, eachPartOf } from './text/text-lists.ts';

export interface SetEntry {
  readonly name: string;
  readonly argTypes: readonly DeclaredType[];
  readonly resultType: DeclaredType;
  /** Name of the result column in FROM, if it differs from the function's name or alias. */
  readonly columnName?: string;
  /**
   * Set for a function whose result columns come from the caller's column definition list. `rows` is used when the call
   * has no such list.
   */
  readonly rowsAs?: (type: SqlType) => SetEntry['rows'];
  readonly volatility: Volatility;
  /** Set to false if the function must also be called with NULL arguments. */
  readonly isStrict?: false;
  readonly rows: (args: readonly Datum[], ctx: EvalContext) => Iterable<Datum>;
}

function zeroStep(): SqlError {
  return new SqlError('22023', 'step size cannot equal zero');
}

const INT4_MAX = 2147483647;
const INT4_MIN = -2147483648;
const INT8_MAX = 9223372036854775807n;
const INT8_MIN = -9223372036854775808n;

function* intSeries(start: number, stop: number, step: number): Iterable<Datum> {
  if (step === 0) throw zeroStep();
  for (let i = start; step > 0 ? i <= stop : i >= stop; i += step) {
    yield i;
    if (i + step > INT4_MAX || i + step < INT4_MIN) return;
  }
}

function* bigintSeries(start: bigint, stop: bigint, step: bigint): Iterable<Datum> {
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
): Iterable<Datum> {
  const span = intervalSpan(step);
  if (span === 0n) throw zeroStep();
  for (let value = start; span > 0n ? value <= stop : value >= stop; value = next(value)) {
    yield value;
  }
}

function* subscripts(array: ArrayValue, number: number, isReversed: boolean): Iterable<Datum> {
  const { length, lower } = dimensionOf(array, number) ?? { length: 0, lower: 1 };
  for (let i = 0; i < length; i++) yield lower + (isReversed ? length - 1 - i : i);
}

function series(type: SqlType, rows: SetEntry['rows']): SetEntry[] {
  const shared = {
    name: 'generate_series',
    resultType: type,
    volatility: 'immutable',
    rows,
  } as const;
  return [
    { ...shared, argTypes: [type, type] },
    { ...shared, argTypes: [type, type, type] },
  ];
}

export const SET_FUNCTIONS: readonly SetEntry[] = [
  {
    name: 'pg_listening_channels',
    argTypes: [],
    resultType: TEXT,
    volatility: 'stable',
    rows: (_args, ctx) => ctx.notifications.channels,
  },
  ...series(INT4, ([start, stop, step = 1]) =>
    intSeries(start as number, stop as number, step as number),
  ),
  ...series(INT8, ([start, stop, step = 1n]) =>
    bigintSeries(start as bigint, stop as bigint, step as bigint),
  ),
  ...series(NUMERIC, ([start, stop, step = DECIMAL_STEP]) =>
    decimalSeries(start as Decimal, stop as Decimal, step as Decimal),
  ),
  {
    name: 'generate_series',
    argTypes: [TIMESTAMP, TIMESTAMP, INTERVAL],
    resultType: TIMESTAMP,
    volatility: 'immutable',
    rows: ([start, stop, step]) =>
      timeSeries(start as bigint, stop as bigint, step as Interval, (value) =>
        addToTimestamp(value, step as Interval),
      ),
  },
  {
    name: 'generate_series',
    argTypes: [TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL],
    resultType: TIMESTAMPTZ,
    volatility: 'stable',
    rows: ([start, stop, step], ctx) =>
      timeSeries(start as bigint, stop as bigint, step as Interval, (value) =>
        addToTimestamptz(value, step as Interval, ctx.timeZone),
      ),
  },
  ...[
    [TEXT, TEXT],
    [TEXT, TEXT, TEXT],
  ].map((argTypes): SetEntry => ({
    name: 'regexp_split_to_table',
    argTypes,
    resultType: TEXT,
    volatility: 'immutable',
    rows: ([value, pattern, flags]) =>
      splitByRegex(value as string, pattern as string, (flags as string | undefined) ?? ''),
  })),
  ...[
    [TEXT, TEXT],
    [TEXT, TEXT, TEXT],
  ].map((argTypes): SetEntry => ({
    name: 'regexp_matches',
    argTypes,
    resultType: TEXT_ARRAY,
    volatility: 'immutable',
    rows: ([value, pattern, flags]) =>
      matchedGroups(value as string, pattern as string, (flags as string | undefined) ?? ''),
  })),
  ...[
    [TEXT, TEXT],
    [TEXT, TEXT, TEXT],
  ].map((argTypes): SetEntry => ({
    name: 'string_to_table',
    argTypes,
    resultType: TEXT,
    volatility: 'immutable',
    isStrict: false,
    rows: eachPartOf,
  })),
  {
    name: 'unnest',
    argTypes: ['anyarray'],
    resultType: 'anyelement',
    volatility: 'immutable',
    rows: ([array]) => eachElement(array as ArrayValue),
  },
  ...[['anyarray', INT4] as const, ['anyarray', INT4, BOOL] as const].map((argTypes): SetEntry => ({
    name: 'generate_subscripts',
    argTypes,
    resultType: INT4,
    volatility: 'immutable',
    rows: ([array, number, isReversed]) =>
      subscripts(array as ArrayValue, number as number, isReversed === true),
  })),
];
