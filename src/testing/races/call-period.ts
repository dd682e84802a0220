/** Recognizes the values that were the current time during a call of `findRaces`, such as an ORM's `updatedAt`. */
import { POSTGRES_EPOCH_UNIX_MS } from '../../../base/timestamp.ts';
import { codecOf } from '../../../sql/exec/tables/table-codec.ts';
import type { Write } from './history.ts';

const SECOND_MS = 1000;
const MINUTE_MS = 60_000;

/** The readings of the clocks from which a statement can get the time, in Unix milliseconds. */
export interface Clocks {
  readonly sqlMs: number;
  readonly processMs: number;
  /** The offset of the process's time zone, east of UTC. */
  readonly processOffsetMs: number;
}

export function readClocks(sqlMs: number): Clocks {
  // The application's `Date` is needed here, also if the test has replaced it with a fake one.
  // oxlint-disable-next-line no-restricted-globals
  const now = new Date();
  return { sqlMs, processMs: now.getTime(), processOffsetMs: -now.getTimezoneOffset() * MINUTE_MS };
}

/** Tells whether a write has left the current time in a column. */
export type CurrentTimeTest = (write: Write, column: string) => boolean;

/** The period is widened to whole seconds, because a column or an application may round the time. */
export function currentTimeTest(start: Clocks, end: Clocks): CurrentTimeTest {
  const isDuring = (ms: number): boolean =>
    (['sqlMs', 'processMs'] as const).some(
      (clock) =>
        ms >= Math.floor(start[clock] / SECOND_MS) * SECOND_MS &&
        ms <= Math.ceil(end[clock] / SECOND_MS) * SECOND_MS + SECOND_MS,
    );
  return ({ table, key, after, step }, column) => {
    const ordinal = table.columns.findIndex(({ name }) => name === column);
    const type = table.columns[ordinal]?.type.name;
    if (after === undefined || (type !== 'timestamptz' && type !== 'timestamp')) return false;
    const micros = codecOf(table).readRow({ key, value: after })[ordinal];
    if (typeof micros !== 'bigint') return false;
    const ms = Number(micros / 1000n) + POSTGRES_EPOCH_UNIX_MS;
    if (isDuring(ms)) return true;
    // A `timestamp` can also hold the local time of the session or of the process.
    const seconds = Math.floor((end.sqlMs - POSTGRES_EPOCH_UNIX_MS) / SECOND_MS);
    const offsets = [step.format.timeZone.offsetAt(seconds) * SECOND_MS, end.processOffsetMs];
    return type === 'timestamp' && offsets.some((offsetMs) => isDuring(ms - offsetMs));
  };
}
