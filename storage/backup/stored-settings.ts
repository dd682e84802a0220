/**
 * Reads the key and the retention with which a location was written. They are in the manifests, so they outlive a
 * cancelled job and apply to other clusters too.
 */
import type { OpenOptions } from '../../base/kv/backups.ts';
import { BackupError } from '../../base/kv/backups.ts';
import type { Archive } from './archive.ts';
import type { Chain } from './chains.ts';
import { isUnreadable, segmentFile } from './chains.ts';
import type { Header, ManifestFile } from './manifest.ts';
import { readHeader } from './manifest.ts';
import { sourceOfChain, startOfChain } from './names.ts';
import { prefetch } from './prefetch.ts';
import type { RestorePoint } from './restore-point.ts';

/** The search for a readable manifest in a chain tries this many full backups and this many segments. */
const TRIES_MAX = 3;

/** The key names of the chains that this cluster remembers writing. Undefined means no encryption. */
export type OwnChains = ReadonlyMap<string, string | undefined>;

/**
 * Returns the key name of the newest encrypted chain. A newer chain without encryption does not count, because anyone
 * who can write to the store can add one. `isUncertain` means that no readable chain is encrypted, but that the newest
 * chain is unreadable and not among `own`.
 */
export async function storedKey(
  archive: Archive,
  chains: readonly Chain[],
  own: OwnChains,
): Promise<{ readonly name: string | undefined; readonly isUncertain: boolean }> {
  const written = newestFirst(chains);
  let isUncertain: boolean | undefined;
  for await (const header of prefetch(written, (chain) => oldestHeader(archive, chain))) {
    if (header?.key !== undefined) return { name: header.key.name, isUncertain: false };
    isUncertain ??= header === undefined && !own.has(written[0]?.name ?? '');
  }
  return { name: undefined, isUncertain: isUncertain === true };
}

interface PlaintextOptions extends Pick<OpenOptions, 'refusesPlaintext'> {
  readonly own: OwnChains;
  readonly onWarning: OpenOptions['onWarning'];
}

/**
 * Checks whether the location already had an encrypted chain at the time of one of these unencrypted points, unless
 * this cluster wrote that point itself. Only encrypted backups are authenticated, so anyone could have added it. It may
 * also be genuine, because version 4 wrote such backups whenever the key was omitted.
 */
export async function checkPlaintext(
  archive: Archive,
  chains: readonly Chain[],
  plain: readonly RestorePoint[],
  { own, onWarning, refusesPlaintext }: PlaintextOptions,
): Promise<void> {
  const [point] = plain
    .filter(({ chain }) => !own.has(chain.name) || own.get(chain.name) !== undefined)
    .sort((a, b) => b.ts - a.ts);
  if (point === undefined) return;
  const hasBegun = (chain: string): boolean => startOfChain(chain) <= point.ts;
  const begun = chains.filter(({ name }) => hasBegun(name));
  const key =
    [...own].find(([chain, name]) => name !== undefined && hasBegun(chain))?.[1] ??
    (await storedKey(archive, begun, own)).name;
  if (key === undefined) return;
  const message = `backup "${point.chain.name}" in "${archive.store.location}" is not encrypted, although an earlier one has key "${key}"`;
  if (refusesPlaintext === true) {
    throw new BackupError(
      'not_encrypted',
      message,
      'Anyone who can write to the store could have added it. Choose an encrypted backup with AS OF SYSTEM TIME, or give the option "unencrypted" if you trust this one.',
    );
  }
  onWarning?.(`${message}; anyone who can write to the store could have added it`);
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

/** A chain has one key. Its oldest manifest is asked, because anyone could have appended an unencrypted one. */
function oldestHeader(archive: Archive, chain: Chain): Promise<Header | undefined> {
  const segments = chain.segments.slice(0, TRIES_MAX).map((each) => segmentFile(chain.name, each));
  return firstReadable(archive, [...chain.fulls.slice(0, TRIES_MAX), ...segments]);
}

function newestHeader(archive: Archive, chain: Chain): Promise<Header | undefined> {
  const segments = chain.segments.slice(-TRIES_MAX).map((each) => segmentFile(chain.name, each));
  return firstReadable(archive, [...chain.fulls.slice(-TRIES_MAX), ...segments].toReversed());
}

async function firstReadable(
  archive: Archive,
  files: readonly ManifestFile[],
): Promise<Header | undefined> {
  for (const file of files) {
    try {
      return await readHeader(archive, file);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
  }
  return undefined;
}
