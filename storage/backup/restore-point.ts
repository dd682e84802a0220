/**
 * Chooses the chain and the time that a restore reads. It never substitutes another time for one that a missing file
 * makes unreachable, and never guesses between two clusters.
 */
import { must } from '../../base/assert.ts';
import { BackupError } from '../../base/kv/backups.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { maxTimestamp, minTimestamp } from '../../base/timestamp.ts';
import type { Archive } from './archive.ts';
import { formatTime, noBackup } from './archive.ts';
import type { Chain, Interval } from './chains.ts';
import { sourceOfChain } from './names.ts';

/** SQL shows times in microseconds. A time this close to an interval, in ticks, means the interval's end. */
const ROUNDING_TICKS = 5;

export interface RestorePoint {
  readonly chain: Chain;
  readonly ts: Timestamp;
}

/** `source` identifies the reader's cluster, whose own backups take precedence over those of other clusters. */
export function chooseRestorePoint(
  archive: Archive,
  listed: readonly Chain[],
  asOf: Timestamp | undefined,
  source: string | undefined,
): RestorePoint {
  const chains = listed.filter(({ isEstablished }) => isEstablished);
  if (chains.length === 0) throw noBackup(archive);
  if (asOf === undefined) return newestPoint(archive, preferring(chains, source));
  const covering = (slack: number): Chain[] =>
    chains.filter(({ intervals }) => intervals.some((each) => isWithin(each, asOf, slack)));
  const slack = covering(0).length > 0 ? 0 : ROUNDING_TICKS;
  const candidates = preferring(covering(slack), source);
  const chain = candidates.at(-1);
  if (chain === undefined) throw notCovered(archive, chains, asOf);
  if (candidates.some((other) => !isSameSource(other, chain))) throw ambiguous(archive, candidates);
  const { from, to } = must(chain.intervals.find((each) => isWithin(each, asOf, slack)));
  return { chain, ts: minTimestamp(maxTimestamp(asOf, from), to) };
}

function newestPoint(archive: Archive, chains: readonly Chain[]): RestorePoint {
  const chain = chains.reduce((a, b) => (b.newestTs >= a.newestTs ? b : a));
  const firstTs = must(chains.find((other) => isSameSource(other, chain))).base;
  const rivals = chains.filter((other) => !isSameSource(other, chain) && other.newestTs > firstTs);
  if (rivals.length > 0) throw ambiguous(archive, [chain, ...rivals]);
  const ts = chain.newestTs;
  if (chain.intervals.at(-1)?.to === ts) return { chain, ts };
  throw notCovered(archive, [chain], ts);
}

function preferring(chains: readonly Chain[], source: string | undefined): readonly Chain[] {
  const own = chains.filter(({ name }) => sourceOfChain(name) === source);
  return own.length > 0 ? own : chains;
}

function isSameSource(a: Chain, b: Chain): boolean {
  return sourceOfChain(a.name) === sourceOfChain(b.name);
}

function isWithin({ from, to }: Interval, ts: Timestamp, slack: number): boolean {
  return from - slack <= ts && ts <= to + slack;
}

function notCovered(archive: Archive, chains: readonly Chain[], ts: Timestamp): BackupError {
  const intervals = chains.flatMap((chain) => chain.intervals);
  const before = intervals.map(({ to }) => to).filter((to) => to < ts);
  const later = intervals.map(({ from }) => from).filter((from) => from > ts);
  const nearest = [
    ...(before.length > 0 ? [before.reduce(maxTimestamp)] : []),
    ...(later.length > 0 ? [later.reduce(minTimestamp)] : []),
  ].map((each) => `'${formatTime(each)}'`);
  const hint =
    nearest.length === 0
      ? 'No time can be restored. VERIFY BACKUP lists the damaged files.'
      : `The nearest time that AS OF SYSTEM TIME can restore is ${nearest.join(' or ')}. SHOW BACKUPS lists all intervals.`;
  for (const { gaps, fulls, newestTs } of chains.toReversed()) {
    // A gap affects the times up to the next full backup.
    const gap = gaps.find(
      ({ from, to }) =>
        from <= ts &&
        ts <= maxTimestamp(to, newestTs) &&
        !fulls.some((full) => to <= full.ts && full.ts <= ts),
    );
    if (gap !== undefined) return new BackupError(gap.error.code, gap.error.message, hint);
  }
  const message = `the backup in "${archive.store.location}" does not cover ${formatTime(ts)}`;
  return new BackupError('not_covered', message, hint);
}

function ambiguous({ store }: Archive, chains: readonly Chain[]): BackupError {
  const sources = new Set(chains.map(({ name }) => `*-${sourceOfChain(name)}-*`));
  return new BackupError(
    'in_use',
    `several clusters wrote backups to "${store.location}" during the same period`,
    `Choose a time that only one of them covers, or copy one cluster's folders below "manifests" and "data" to a location of their own. The folders are named ${[...sources].join(' and ')}.`,
  );
}
