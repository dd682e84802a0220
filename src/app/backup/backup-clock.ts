/** Reads the clock marks (clock-history.ts) of another cluster from its backups. */
import type { BackupClock, KeyOptions } from '../../../base/kv/backups.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import type { ClockMark } from '../../../base/kv/clock-history.ts';
import { CLOCK_MARKS_SPAN, decodeClockMark } from '../../../base/kv/clock-history.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Archive } from '../../../storage/backup/archive.ts';
import { isUnreadable, listChains } from '../../../storage/backup/chains.ts';
import { sourceOfChain } from '../../../storage/backup/names.ts';
import type { RestorePoint } from '../../../storage/backup/restore-point.ts';
import { Snapshot } from '../../../storage/backup/snapshot.ts';

/** See `Backups.clockOf`. `own` is the source name of the reader's cluster. */
export async function readBackupClock(
  archive: Archive,
  near: Timestamp,
  own: string | undefined,
  { key, onWarning }: KeyOptions,
): Promise<BackupClock | undefined> {
  const chains = (await listChains(archive)).filter(({ isEstablished }) => isEstablished);
  const covering = chains.filter(({ intervals }) =>
    intervals.some(({ from, to }) => from <= near && near <= to),
  );
  const sources = (covering.length > 0 ? covering : chains).map(({ name }) => sourceOfChain(name));
  if (sources.some((source) => source === own)) return undefined;
  // Marks describe earlier times too, so the newest readable point knows the most.
  const points = chains
    .filter(({ name }) => sourceOfChain(name) === sources.at(-1))
    .flatMap((chain) =>
      [...chain.intervals.map(({ to }) => to), ...chain.fulls.map(({ ts }) => ts)].map(
        (ts): RestorePoint => ({ chain, ts }),
      ),
    )
    .sort((a, b) => b.ts - a.ts);
  const [newest] = points;
  if (newest === undefined) return undefined;
  for (const point of points) {
    try {
      return { marks: await marksAt(archive, point, key), endTs: newest.ts };
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      const hasOtherKey = error.code === 'wrong_key' || error.code === 'not_encrypted';
      if (!hasOtherKey && !isUnreadable(error)) throw error;
      if (point === newest)
        onWarning?.(`could not check the time against later clock corrections: ${error.message}`);
    }
  }
  return { marks: [], endTs: newest.ts };
}

async function marksAt(
  archive: Archive,
  point: RestorePoint,
  key: string | undefined,
): Promise<ClockMark[]> {
  const marks: ClockMark[] = [];
  const snapshot = await Snapshot.open(archive, point, key);
  for await (const rows of snapshot.read([CLOCK_MARKS_SPAN])) {
    archive.reserve?.(2 * rows.sizeOf(0, rows.count));
    for (let row = 0; row < rows.count; row++) marks.push(decodeClockMark(rows.value(row)));
  }
  return marks;
}
