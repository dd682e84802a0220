/**
 * The arithmetic of transaction ids. An id is `timestamp * 1024 + 1023`, where the timestamp is that of the commit
 * that registered it. Earlier releases derived ids from the clock on the same scale, so new ids lie above theirs.
 *
 * The replication stream numbers a transaction by the millisecond of its commit instead (`xidOf`). In one of every
 * 1,024 milliseconds, the interval of ids contains a number whose low 32 bits equal that millisecond's stream id. Such a
 * millisecond is *aligned*. No id is assigned in it, so a snapshot at its start has bounds that are right for both kinds
 * of id (XID-2).
 */
import { TICKS_PER_MS, type Timestamp } from '../../../base/timestamp.ts';
import type { IdSnapshot } from '../../types/modules/id-snapshots.ts';

const PER_TICK = 1024n;
const PER_MS = 2 ** 22;
const ALIGNED_PERIOD_MS = 1024;
const EPOCH = 2n ** 32n;

export function idAt(ts: number): bigint {
  return BigInt(ts) * PER_TICK + PER_TICK - 1n;
}

export function timestampOfId(id: bigint): Timestamp {
  return Number(id / PER_TICK) as Timestamp;
}

export function isAligned(ts: number): boolean {
  const ms = Math.floor(ts / TICKS_PER_MS);
  return ms % ALIGNED_PERIOD_MS === Math.floor(ms / PER_MS) % ALIGNED_PERIOD_MS;
}

/** Returns the first timestamp from `ts` on that an aligned millisecond directly follows. */
export function nextAlignedSnapshot(ts: Timestamp): Timestamp {
  let start = (Math.floor(ts / TICKS_PER_MS) + 1) * TICKS_PER_MS;
  while (!isAligned(start)) start += TICKS_PER_MS;
  return (start - 1) as Timestamp;
}

/** `open` has the ids that are registered at `ts`, in ascending order. */
export function snapshotAt(ts: Timestamp, open: readonly bigint[]): IdSnapshot {
  const xmax = idAt(ts + 1);
  return { xmin: open[0] ?? xmax, xmax, open };
}

/** Like `snapshotAt`, for a result of `nextAlignedSnapshot`. Both bounds end in the stream id of the next commit. */
export function alignedSnapshotAt(ts: Timestamp, open: readonly bigint[]): IdSnapshot {
  const ms = (ts + 1) / TICKS_PER_MS;
  const xmax = BigInt(ms) * BigInt(PER_MS) + BigInt(ms % PER_MS);
  const epochs = (xmax - (open[0] ?? xmax) + EPOCH - 1n) / EPOCH;
  return { xmin: xmax - epochs * EPOCH, xmax, open };
}
