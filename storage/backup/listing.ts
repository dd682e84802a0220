/**
 * Lists the intervals to which a location can be restored. It leaves out the times whose manifests are damaged, or
 * whose data files are missing or have the wrong size. It reads no data, and needs no key.
 */
import type { BackupError, BackupInterval, BackupListing } from '../../base/kv/backups.ts';
import { maxTimestamp } from '../../base/timestamp.ts';
import type { Archive } from './archive.ts';
import { DamagedFile } from './archive.ts';
import type { Chain } from './chains.ts';
import { hasExpired, listChains, segmentFile, segmentsBetween } from './chains.ts';
import { findIncomplete } from './completeness.ts';
import type { Header } from './manifest.ts';
import { readHeader } from './manifest.ts';
import { prefetch } from './prefetch.ts';

/** Each checked segment costs one request. This many cover a day of a continuous backup. */
const CHECKED_SEGMENTS_MAX = 10_000;

/** `known` has damage that was found in another way, by the name of the manifest. */
export async function listIntervals(
  archive: Archive,
  known: ReadonlyMap<string, BackupError> = new Map(),
): Promise<BackupListing> {
  const listing = await listOnce(archive, known);
  if (listing.problems.length === 0) return listing;
  // A running job may have removed expired files meanwhile.
  const chains = await listChains(archive);
  const isStale = listing.problems.some(
    (problem) => problem instanceof DamagedFile && hasExpired(problem.file, chains),
  );
  return isStale ? listOnce(archive, known) : listing;
}

async function listOnce(
  archive: Archive,
  known: ReadonlyMap<string, BackupError>,
): Promise<BackupListing> {
  const chains = (await listChains(archive)).filter(({ isEstablished }) => isEstablished);
  const gaps = chains.flatMap((chain) => chain.gaps.map(({ error }) => error));
  const newer = gaps.find(({ code }) => code === 'newer_format');
  if (newer !== undefined) throw newer;
  let unchecked = chains.reduce(
    (sum, { segments }) => sum + segments.length,
    -CHECKED_SEGMENTS_MAX,
  );
  const listings = prefetch(chains, (chain) => {
    const skipped = Math.max(0, unchecked);
    unchecked -= chain.segments.length;
    return listChain(archive, chain, skipped, known);
  });
  const intervals: BackupInterval[] = [];
  const problems = new Map(gaps.map((error) => [error.message, error]));
  for await (const listing of listings) {
    intervals.push(...listing.intervals);
    for (const error of listing.problems) problems.set(error.message, error);
  }
  return { intervals, problems: [...problems.values()] };
}

/** An interval begins at an intact full backup, and ends before the first damaged segment. */
async function listChain(
  archive: Archive,
  chain: Chain,
  skippedSegments: number,
  known: ReadonlyMap<string, BackupError>,
): Promise<BackupListing> {
  const { name, fulls, segments } = chain;
  const checked = segments.slice(skippedSegments).map((segment) => segmentFile(name, segment));
  const files = [...fulls, ...checked];
  const problems = new Map<string, BackupError>(await findIncomplete(archive, name, files));
  for (const file of files) {
    const problem = known.get(file.name);
    if (problem !== undefined) problems.set(file.name, problem);
  }
  const intact = fulls.filter((full) => !problems.has(full.name));
  const intervals: BackupInterval[] = [];
  for (const full of intact) {
    if (full.ts <= (intervals.at(-1)?.restorableTo ?? -1)) continue;
    const end =
      chain.intervals.find(({ from, to }) => from <= full.ts && full.ts <= to)?.to ?? full.ts;
    const damaged = segmentsBetween(chain, full.ts, end).find((segment) =>
      problems.has(segmentFile(name, segment).name),
    );
    const to = maxTimestamp(full.ts, damaged?.from ?? end);
    const header = await readHeader(archive, full).catch((error: unknown): Header | undefined => {
      if (!(error instanceof DamagedFile)) throw error;
      return void problems.set(full.name, error);
    });
    if (header === undefined) continue;
    intervals.push({
      restorableFrom: full.ts,
      restorableTo: to,
      fulls: intact.filter(({ ts }) => full.ts <= ts && ts <= to).length,
      segments: segmentsBetween(chain, full.ts, to).length,
      key: header.key?.name,
      clusterId: header.clusterId,
      chain: name,
    });
  }
  return { intervals, problems: [...problems.values()] };
}
