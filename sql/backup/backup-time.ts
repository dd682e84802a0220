/** Converts the AS OF SYSTEM TIME clause of a statement that reads a backup, by the clock of the cluster that wrote it. */
import type { Backups, OpenOptions } from '../../base/kv/backups.ts';
import { ClockHistory } from '../../base/kv/clock-history.ts';
import { type Steps, wait } from '../../base/steps.ts';
import {
  type Timestamp,
  CLOCK_GAP_MAX_MS,
  addMs,
  maxTimestamp,
  unixMsOf,
} from '../../base/timestamp.ts';
import { timestampOfMicros } from '../exec/session-env.ts';
import type { AsOf } from '../parser/ast/ast.ts';
import { evaluateAsOf } from '../session/run/as-of-time.ts';
import type { Job } from '../session/run/job.ts';
import { absoluteTime, timestampOfTime } from '../session/run/past-time.ts';
import type { SessionContext } from '../session/state/session-context.ts';

export function* backupTimestamp(
  ctx: SessionContext,
  { text, parameters: { values: parameters, types: parameterTypes } }: Job,
  { location, asOf }: { readonly location: string; readonly asOf: AsOf | undefined },
  backups: Backups,
  options: Omit<OpenOptions, 'asOf'>,
): Steps<Timestamp | undefined> {
  if (asOf === undefined) return undefined;
  const own = ctx.shared.kv.clockHistory();
  const time = evaluateAsOf(ctx, asOf, { text, parameters, parameterTypes });
  const absolute = absoluteTime(time, own.now.wallMs);
  const near = timestampOfMicros(absolute.micros);
  const other = yield* wait(backups.clockOf(location, near, options));
  if (other === undefined) return timestampOfTime(ctx, time, own);
  const isAhead = unixMsOf(other.endTs) > own.now.wallMs + CLOCK_GAP_MAX_MS;
  if (isAhead && other.marks.at(-1)?.isAhead !== true && time.kind !== 'cluster') {
    options.onWarning?.(
      `the backup in "${location}" ends in the future, so the clock of its cluster was ahead: the time is read by that clock, and the data may be older than you expect`,
    );
  }
  // SQL shows the end of a backup rounded up.
  const now = { ts: maxTimestamp(own.now.ts, addMs(other.endTs, 1)), wallMs: own.now.wallMs };
  return timestampOfTime(ctx, absolute, new ClockHistory(other.marks, now));
}
