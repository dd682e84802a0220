/**
 * Lists the intervals to which a location can be restored. It reads only the headers of manifests, and needs no key.
 */
import type { BackupError, BackupInterval, BackupListing } from '../../src/base/kv/backups.ts';
import type { Archive } from './archive.ts';
import type { Chain } from './chains.ts';
import { isUnreadable, listChains, segmentsBetween } from './chains.ts';
import { readHeader } from './manifest.ts';
import { prefetch } from './prefetch.ts';

export async function listIntervals(archive: Archive): Promise<BackupListing> {
  const chains = (await listChains(archive)).filter(({ isEstablished }) => isEstablished);
  const problems = chains.flatMap(({ gaps }) => gaps.map(({ error }) => error));
  const intervals: BackupInterval[] = [];
  for await (const found of prefetch(chains, (chain) => intervalsOf(archive, chain, problems)))
    intervals.push(...found);
  const newer = problems.find(({ code }) => code === 'newer_format');
  if (newer !== undefined) throw newer;
  return { intervals, problems };
}

/** An interval begins at its first full backup with a readable manifest. */
async function intervalsOf(
  archive: Archive,
  { name, intervals, fulls, segments }: Chain,
  problems: BackupError[],
): Promise<BackupInterval[]> {
  const found: BackupInterval[] = [];
  for (const { from, to } of intervals) {
    const within = fulls.filter(({ ts }) => from <= ts && ts <= to);
    for (const [i, full] of within.entries()) {
      try {
        const { clusterId, key } = await readHeader(archive, full);
        found.push({
          restorableFrom: full.ts,
          restorableTo: to,
          fulls: within.length - i,
          segments: segmentsBetween({ segments }, full.ts, to).length,
          key: key?.name,
          clusterId,
          chain: name,
        });
        break;
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        problems.push(error);
      }
    }
  }
  return found;
}
