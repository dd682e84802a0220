/**
 * Converts an AS OF SYSTEM TIME clause to a cluster timestamp. An interval is relative to the cluster's clock, not to
 * the session's `now()`.
 */
import { type Timestamp, TICKS_PER_MS, maxTimestamp } from '../../../base/timestamp.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AsOf } from '../../parser/ast/ast.ts';
import type { Datum, Interval } from '../../types/datum.ts';
import { type SqlType, INTERVAL, TIMESTAMPTZ } from '../../types/sql-type.ts';
import { addToTimestamptz } from '../../types/datetime/temporal.ts';
import { decodeText } from '../../types/text-format.ts';
import type { SessionContext } from '../state/session-context.ts';
import { microsOfTimestamp, timestampOfMicros } from '../../exec/session-env.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';

/** The statement text that contains the clauses, and the parameters that they may refer to. */
export interface AsOfSource {
  readonly text: string;
  readonly parameters: readonly Datum[];
  readonly parameterTypes: readonly SqlType[];
}

interface TypedValue {
  readonly type: SqlType;
  readonly value: Datum;
}

/** The earliest usable timestamp. A read at timestamp 0 would return the newest rows. */
const FIRST = 1 as Timestamp;

export function asOfTimestamp(ctx: SessionContext, clause: AsOf, source: AsOfSource): Timestamp {
  const { planner, kv } = ctx.shared;
  const evalContext = new SessionEvalContext(ctx);
  const { text, parameters, parameterTypes } = source;
  const now = kv.now();
  try {
    const { type, value } = planner.time(clause, text, { parameters, parameterTypes, evalContext });
    if (value === null) {
      throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'AS OF SYSTEM TIME must not be null');
    }
    const given = type.name === 'text' ? readText(value as string, evalContext) : { type, value };
    const isInterval = given.type.name === 'interval';
    const micros = isInterval
      ? addToTimestamptz(microsOfTimestamp(now), given.value as Interval, evalContext.timeZone)
      : (given.value as bigint);
    const ts = timestampIfPast(micros, now);
    if (ts === undefined) throw inTheFuture(isInterval);
    return ts;
  } catch (error) {
    throw error instanceof SqlError ? error.at(text, clause.time.position) : error;
  }
}

/**
 * Converts a time in microseconds to a timestamp, or returns undefined if it is in the future. The same time always
 * gives the same timestamp.
 *
 * The cluster's clock may stay at the start of a millisecond while `now()` advances in microseconds, so the whole
 * current millisecond counts as past. A node that serves such a read advances its clock to it, by at most one
 * millisecond.
 */
export function timestampIfPast(micros: bigint, now: Timestamp): Timestamp | undefined {
  const ts = timestampOfMicros(micros);
  const hasCome = Math.floor(ts / TICKS_PER_MS) <= Math.floor(now / TICKS_PER_MS);
  return hasCome ? maxTimestamp(FIRST, ts) : undefined;
}

/**
 * Parses text as a timestamp, or else as an interval. Text that could be either, such as `20260301`, is a timestamp.
 */
function readText(text: string, evalContext: SessionEvalContext): TypedValue {
  const moment = tryRead(TIMESTAMPTZ, text, evalContext);
  const found = moment instanceof SqlError ? tryRead(INTERVAL, text, evalContext) : moment;
  if (!(found instanceof SqlError)) return found;
  throw new SqlError(
    SQLSTATE.INVALID_DATETIME_FORMAT,
    `invalid input syntax for AS OF SYSTEM TIME: "${text}"`,
    {
      hint: "Specify a negative interval ('-10s', '-5 minutes') or a timestamp ('2026-03-01 12:00:00+01').",
    },
  );
}

function tryRead(
  type: SqlType,
  text: string,
  evalContext: SessionEvalContext,
): TypedValue | SqlError {
  try {
    return { type, value: decodeText(type, text, evalContext) };
  } catch (error) {
    if (error instanceof SqlError) return error;
    throw error;
  }
}

function inTheFuture(isInterval: boolean): SqlError {
  return new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    'AS OF SYSTEM TIME cannot be in the future',
    isInterval
      ? {
          hint: "An interval is added to the current time. Use a negative interval, such as '-10s'.",
        }
      : {},
  );
}
