/**
 * Converts a time that a user has given to a cluster timestamp. It refuses a time at which the wall clocks and the
 * cluster's clock disagreed (clock-history.ts), and names the timestamps to use instead.
 */
import type { ClockHistory } from '../../../base/kv/clock-history.ts';
import { type Timestamp, TICKS_PER_MS, maxTimestamp, unixMsOf } from '../../../base/timestamp.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import {
  microsAtOrAfter,
  microsOf,
  microsOfTimestamp,
  timestampOfMicros,
} from '../../exec/session-env.ts';
import { TIMESTAMPTZ } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import type { SessionContext } from '../state/session-context.ts';

export interface PastTime {
  /** An `absolute` time may be a reading of either clock. */
  readonly kind: 'absolute' | 'cluster' | 'relative';
  /** Since 2000-01-01 UTC. A relative time counts from now, and is negative. */
  readonly micros: bigint;
  /** Where the statement gives the time, for errors. */
  readonly place: { readonly text: string; readonly position: number };
}

/** The earliest usable timestamp. A read at timestamp 0 would return the newest rows. */
const FIRST = 1 as Timestamp;

export function absoluteTime(time: PastTime, wallMs: number): PastTime {
  if (time.kind !== 'relative') return time;
  return { kind: 'absolute', micros: microsOf(wallMs) + time.micros, place: time.place };
}

export function timestampOfTime(
  ctx: SessionContext,
  time: PastTime,
  history: ClockHistory,
): Timestamp {
  const { kind, micros, place } = time;
  const now = history.now.ts;
  try {
    const ts = timestampIfPast(kind === 'relative' ? microsOfTimestamp(now) + micros : micros, now);
    if (ts === undefined) throw inTheFuture(kind === 'relative');
    if (kind === 'cluster' || history.marks.length === 0) return ts;
    if (kind === 'relative') return timestampAgo(ctx, -Number(micros) / 1000, history);
    checkWallTime(ctx, micros, history);
    return ts;
  } catch (error) {
    throw error instanceof SqlError ? error.at(place.text, place.position) : error;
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

function timestampAgo(ctx: SessionContext, ms: number, history: ClockHistory): Timestamp {
  const { ts, isReliable } = history.ago(ms);
  if (isReliable) return maxTimestamp(FIRST, ts);
  const wallTime = format(ctx, microsOf(history.now.wallMs - ms));
  throw clocksDisagreed(
    'AS OF SYSTEM TIME cannot measure this interval, because the wall clocks have been set',
    `Use AS OF SYSTEM TIME ${clusterLiteral(ctx, microsAtOrAfter(ts))} for the nearest known moment by elapsed time, or give a time of day such as '${wallTime}'.`,
  );
}

function checkWallTime(ctx: SessionContext, micros: bigint, history: ClockHistory): void {
  const ts = timestampOfMicros(micros);
  const readings = history.readingsNear(unixMsOf(ts));
  if (readings === undefined || micros === ctx.followerReadMicros()) return;
  const time = format(ctx, micros);
  const choices = readings
    .map(
      (each) =>
        `${clusterLiteral(ctx, microsAtOrAfter(each.ts))} for the data at ${format(ctx, microsOf(each.wallMs))}`,
    )
    .join(', or ');
  // The wall clocks passed these few values in a moment, but quorate_timestamp() returned them during the whole gap. A
  // whole second was probably typed by hand.
  if (history.stoodAt(ts) && micros % 1_000_000n !== 0n) {
    ctx.warn(
      SQLSTATE.WARNING,
      `${time} is taken as a reading of the cluster's clock; if it is a wall time, use ${choices}`,
    );
    return;
  }
  throw clocksDisagreed(
    `the cluster's clock did not agree with the wall clock at ${time}`,
    `Use AS OF SYSTEM TIME ${choices}. If the time came from quorate_timestamp() or a backup statement, or from now() before the clocks were set, use ${clusterLiteral(ctx, micros)}.`,
  );
}

function clocksDisagreed(message: string, hint: string): SqlError {
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, {
    detail:
      "Data is versioned by the cluster's clock, which follows the wall clocks forward but never back.",
    hint,
  });
}

function clusterLiteral(ctx: SessionContext, micros: bigint): string {
  return `'cluster ${format(ctx, micros)}'`;
}

function format(ctx: SessionContext, micros: bigint): string {
  return encodeText(TIMESTAMPTZ, micros, ctx.settings.config.format);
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
