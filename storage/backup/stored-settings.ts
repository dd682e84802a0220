/**
 * Reads the key and the retention with which a location was written. They are in the manifests, so they outlive a
 * cancelled job and apply to other clusters too.
 */
import type { Archive } from './archive.ts';
import type { Chain } from './chains.ts';
import { isUnreadable, segmentFile } from './chains.ts';
import type { Header } from './manifest.ts';
import { readHeader } from './manifest.ts';
import { sourceOfChain } from './names.ts';
import { prefetch } from './prefetch.ts';

/** The search for a readable manifest in a chain tries this many full backups and this many segments. */
const TRIES_MAX = 3;

/**
 * Returns the key name of the newest encrypted chain. A newer chain without encryption does not count, because anyone
 * who can write to the store can add one. `isUncertain` means that no readable chain is encrypted, but that the newest
 * chain is unreadable and not among `knownPlain`.
 */
export async function storedKey(
  archive: Archive,
  chains: readonly Chain[],
  knownPlain: readonly (string | undefined)[],
): Promise<{ readonly name: string | undefined; readonly isUncertain: boolean }> {
  const written = newestFirst(chains);
  let isUncertain: boolean | undefined;
  for await (const header of prefetch(written, (chain) => newestHeader(archive, chain))) {
    if (header?.key !== undefined) return { name: header.key.name, isUncertain: false };
    isUncertain ??= header === undefined && !knownPlain.includes(written[0]?.name);
  }
  return { name: undefined, isUncertain: isUncertain === true };
}

/** Returns the retention that the cluster `source` has last recorded. */
export async function storedKeepMs(
  archive: Archive,
  chains: readonly Chain[],
  source: string | undefined,
): Promise<number | undefined> {
  for (const chain of newestFirst(chains).filter(({ name }) => sourceOfChain(name) === source)) {
    const header = await newestHeader(archive, chain);
    if (header !== undefined) return header.keepMs;
  }
  return undefined;
}

function newestFirst(chains: readonly Chain[]): Chain[] {
  return chains
    .filter(({ isEstablished, segments }) => isEstablished || segments.length > 0)
    .sort((a, b) => b.newestTs - a.newestTs);
}

async function newestHeader(archive: Archive, chain: Chain): Promise<Header | undefined> {
  const segments = chain.segments.slice(-TRIES_MAX).map((each) => segmentFile(chain.name, each));
  for (const file of [...chain.fulls.slice(-TRIES_MAX), ...segments].toReversed()) {
    try {
      return await readHeader(archive, file);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
  }
  return undefined;
}
