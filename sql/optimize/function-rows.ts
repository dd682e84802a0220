/** Estimates the number of rows of set-returning functions. */
import type { SetCallRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { positionOf } from '../catalog/tables/statistics.ts';
import type { Interval } from '../types/datum.ts';
import type { ValueOf } from './expected-values.ts';
import { HANDFUL, expected, expectedLength } from './expected-values.ts';

const FUNCTION_ROWS = 1000;
/** For the functions that take one value apart. */
const PART_ROWS = 30;
const SPLITTING = /^(jsonb?_|JSON_TABLE$|regexp_|string_to_table$)/;
const SERIES_ROWS_MAX = 1e12;

/** The calls run in lockstep, so the longest one counts. */
export function rowsOfCalls(calls: readonly SetCallRel[]): number {
  return Math.max(1, ...calls.map(rowsOfCall));
}

function rowsOfCall({ fn, args }: SetCallRel): number {
  const [first] = args;
  if (fn.isBeside === true) return 1;
  if (fn.routine !== undefined || first === undefined) return FUNCTION_ROWS;
  if (fn.name === 'unnest' || fn.name === 'generate_subscripts') return expectedLength(first);
  if (fn.name === 'generate_series')
    return expected('series', HANDFUL.value, (valueOf) => seriesRows(args, valueOf));
  return SPLITTING.test(fn.name) ? PART_ROWS : FUNCTION_ROWS;
}

function seriesRows(args: readonly Scalar[], valueOf: ValueOf): number {
  const [from = NaN, to = NaN, step = 1] = args.map((arg) => {
    const value = valueOf(arg) ?? null;
    if (value === null || arg.type.name !== 'interval') return positionOf(value, arg.type) ?? NaN;
    const { months, days, micros } = value as Interval;
    return (months * 30 + days) * 86_400 + Number(micros) / 1e6;
  });
  const rows = Math.floor((to - from) / step) + 1;
  return Number.isFinite(rows) ? Math.min(rows, SERIES_ROWS_MAX) : FUNCTION_ROWS;
}
