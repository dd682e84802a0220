/** Chooses times to restore, and compares the keys and values of a backup at such a time with the commit log. */
import type { Interval } from '../../../../storage/backup/chains.ts';
import { GARBAGE_SPAN } from '../../../../sql/catalog/store/catalog-keys.ts';
import { must } from '../../../../base/assert.ts';
import type { Random } from '../../../../base/env/env.ts';
import type { BackupSnapshot, Backups } from '../../../../base/kv/backups.ts';
import { BackupError } from '../../../../base/kv/backups.ts';
import { indexPrefixOf } from '../../../../base/kv/keyspace.ts';
import type { KvRow } from '../../../../base/kv/kv-txn.ts';
import { allOf, unpacked } from '../../../../base/packed-rows.ts';
import { formatKey, type Key, type Span } from '../../../../base/span.ts';
import { TS_ZERO, type Timestamp } from '../../../../base/timestamp.ts';
import { BACKED_UP_SPANS, droppedIndexOf } from '../../backup/full-scan.ts';
import type { CommitLog } from '../feeds/commit-log.ts';
import { Violation } from '../workload.ts';
import type { Coverage } from './coverage.ts';

/** Returns an end of the interval, the time of a commit, the time just before one, or any time. */
export function drawTime(random: Random, log: CommitLog, { from, to }: Interval): Timestamp {
  const commits = log.changesIn(BACKED_UP_SPANS, from, to);
  const commit = commits[random.int(0, Math.max(0, commits.length - 1))]?.ts ?? from + 1;
  const any = from + Math.floor(random.next() * (to - from));
  const times = [from, to, commit, commit, commit - 1, any];
  return Math.min(to, times[random.int(0, times.length - 1)] ?? to) as Timestamp;
}

/** Checks whether an error of a restore comes from a fault of the store, or from the expiry of `ts`. */
export async function isExcused(
  error: BackupError,
  coverage: Coverage,
  ts: Timestamp,
): Promise<boolean> {
  if (error.code.startsWith('store_')) return true;
  await coverage.refresh();
  return ['not_covered', 'damaged'].includes(error.code) && !coverage.covers(ts);
}

/** Describes the first difference between two lists of rows in key order, if there is one. */
export function differenceOf(found: readonly KvRow[], truth: readonly KvRow[]): string | undefined {
  for (let i = 0; i < Math.max(found.length, truth.length); i++) {
    const [a, b] = [found[i], truth[i]];
    if (a !== undefined && (b === undefined || a.key < b.key))
      return `has the extra key ${formatKey(a.key)}`;
    if (a?.key !== b?.key) return `lacks the key ${formatKey(must(b).key)}`;
    if (Buffer.compare(must(a).value, must(b).value) !== 0)
      return `has a wrong value for the key ${formatKey(must(a).key)}`;
  }
  return undefined;
}

/** Restores a time that `coverage` has shown, or else the newest. Returns false if an excused error prevented it. */
export async function checkRestore(
  backups: Backups,
  { log, coverage, signal }: { log: CommitLog; coverage: Coverage; signal: AbortSignal },
  asOf: Timestamp | undefined,
): Promise<boolean> {
  const { location, newestTs } = coverage;
  let snapshot: BackupSnapshot | undefined;
  try {
    snapshot = await backups.open(location, { asOf, key: undefined, signal });
    const { ts } = snapshot;
    if (asOf === undefined ? ts < newestTs : ts !== asOf)
      throw new Violation(`"${location}" restored ${ts} instead of ${asOf ?? newestTs}`);
    // A backup may or may not contain the entries of an index that has been dropped.
    const drops = log.changesIn([GARBAGE_SPAN], TS_ZERO, ts);
    const dropped = new Set(drops.flatMap(({ key }): Key | [] => droppedIndexOf(key) ?? []));
    const isLive = ({ key }: KvRow): boolean => !dropped.has(indexPrefixOf(key) ?? key);
    const found = await readAll(snapshot, BACKED_UP_SPANS);
    const truth = BACKED_UP_SPANS.flatMap((span) => log.rowsAt(span, ts));
    const difference = differenceOf(found.filter(isLive), truth.filter(isLive));
    if (difference === undefined) return true;
    throw new Violation(`the backup in "${location}" as of ${ts} ${difference}`);
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    if (await isExcused(error, coverage, snapshot?.ts ?? asOf ?? newestTs)) return false;
    throw new Violation(`cannot restore ${asOf ?? 'the newest time'}: ${error.message}`);
  } finally {
    snapshot?.close();
  }
}

async function readAll(snapshot: BackupSnapshot, spans: readonly Span[]): Promise<KvRow[]> {
  const cursor = snapshot.read(spans);
  const found: KvRow[] = [];
  for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next())
    found.push(...unpacked(allOf(rows)));
  return found;
}
