/** Evaluates an AS OF SYSTEM TIME clause. */
import type { Timestamp } from '../../../base/timestamp.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AsOf } from '../../parser/ast/ast.ts';
import type { Datum, Interval } from '../../types/datum.ts';
import { type SqlType, INTERVAL, TIMESTAMPTZ } from '../../types/sql-type.ts';
import { addToTimestamptz } from '../../types/datetime/temporal.ts';
import { decodeText } from '../../types/text-format.ts';
import type { SessionContext } from '../state/session-context.ts';
import { microsOfTimestamp } from '../../exec/session-env.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { type PastTime, timestampOfTime } from './past-time.ts';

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

/** Marks a time as a reading of the cluster's clock. */
const CLUSTER_PREFIX = /^\s*cluster\s/i;

export function asOfTimestamp(ctx: SessionContext, clause: AsOf, source: AsOfSource): Timestamp {
  return timestampOfTime(ctx, evaluateAsOf(ctx, clause, source), ctx.shared.kv.clockHistory());
}

export function evaluateAsOf(ctx: SessionContext, clause: AsOf, source: AsOfSource): PastTime {
  const { planner, kv } = ctx.shared;
  const evalContext = new SessionEvalContext(ctx);
  const { text, parameters, parameterTypes } = source;
  const place = { text, position: clause.time.position };
  try {
    const { type, value } = planner.time(clause, text, { parameters, parameterTypes, evalContext });
    if (value === null) {
      throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'AS OF SYSTEM TIME must not be null');
    }
    if (type.name === 'text' && CLUSTER_PREFIX.test(value as string)) {
      const rest = (value as string).replace(CLUSTER_PREFIX, '');
      return {
        kind: 'cluster',
        micros: decodeText(TIMESTAMPTZ, rest, evalContext) as bigint,
        place,
      };
    }
    const given = type.name === 'text' ? readText(value as string, evalContext) : { type, value };
    if (given.type.name !== 'interval')
      return { kind: 'absolute', micros: given.value as bigint, place };
    const now = microsOfTimestamp(kv.now());
    const micros = addToTimestamptz(now, given.value as Interval, evalContext.timeZone) - now;
    return { kind: 'relative', micros, place };
  } catch (error) {
    throw error instanceof SqlError ? error.at(text, place.position) : error;
  }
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
