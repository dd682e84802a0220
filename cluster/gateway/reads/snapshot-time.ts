/**
 * Gives a snapshot a time of day, such that it contains every commit that was acknowledged before that time (TXN-52).
 *
 * Usually its timestamp is that time. But timestamps can be seconds ahead of the wall clocks, as after a leader change.
 * Then only the start of a gather is known to precede the snapshot.
 */
import type { SnapshotTime } from '../../../base/kv/kv-txn.ts';
import { type Timestamp, unixMsOf } from '../../../base/timestamp.ts';
import type { Hlc } from '../../clock/hlc.ts';

/** The node's wall clock and HLC at one moment. */
export interface Reading {
  readonly wallMs: number;
  readonly ts: Timestamp;
}

export interface GatherStart extends Reading {
  readonly waitCount: number;
}

export interface SnapshotReadings {
  /** The start of the last gather that the snapshot has reached. */
  readonly gather: GatherStart;
  /** True if the snapshot has moved since, to the clock of a leader. */
  readonly hasMoved: boolean;
  /** The wall clock when the gateway learned the snapshot's timestamp. */
  readonly learnedMs: number;
}

export function isAhead(hlc: Pick<Hlc, 'raise'>, { wallMs, ts }: Reading): boolean {
  return unixMsOf(ts) > hlc.raise(wallMs) + 1;
}

function usesGather(
  hlc: Pick<Hlc, 'raise'>,
  ts: Timestamp,
  { gather, learnedMs }: SnapshotReadings,
): boolean {
  return isAhead(hlc, gather) || isAhead(hlc, { wallMs: learnedMs, ts });
}

/** Returns whether the snapshot's time precedes a wait or a move, so that a new gather would give a better one. */
export function isTimeBehind(
  hlc: Pick<Hlc, 'raise'>,
  ts: Timestamp,
  readings: SnapshotReadings,
  waitCount: number,
): boolean {
  return (
    (readings.hasMoved || waitCount > readings.gather.waitCount) && usesGather(hlc, ts, readings)
  );
}

export function timeOf(
  hlc: Pick<Hlc, 'raise'>,
  ts: Timestamp,
  readings: SnapshotReadings,
): SnapshotTime {
  const { gather, learnedMs } = readings;
  if (usesGather(hlc, ts, readings)) return { ms: hlc.raise(gather.wallMs), ts: gather.ts };
  // A commit's timestamp has only the millisecond of its clock readings, so round up.
  return { ms: Math.min(Math.floor(unixMsOf(ts)) + 1, hlc.raise(learnedMs)), ts };
}
