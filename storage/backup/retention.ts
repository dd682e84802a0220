/**
 * Removes expired backups, and the files that crashed writers have left. It touches only the chains of one cluster.
 *
 * A backup expires only if a newer full backup passes its checksums. An expiry marker first hides the expired part of a
 * chain from readers. Then its manifests are removed, then its data, and an interrupted run is completed by the next.
 */
import type { ReserveMemory } from '../../base/kv/backups.ts';
import { BackupError } from '../../base/kv/backups.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TICKS_PER_MS, TS_MAX, addMs } from '../../base/timestamp.ts';
import type { Archive } from './archive.ts';
import { bufferMeter } from './archive.ts';
import { allFiles, checkFile, sizeOfFile } from './block-reader.ts';
import type { Chain, ListedFull } from './chains.ts';
import { isUnreadable, listChains, segmentFile, segmentsBetween } from './chains.ts';
import { ManifestReader, readHeader } from './manifest.ts';
import type { ParsedName } from './names.ts';
import {
  DATA,
  MANIFESTS,
  expiryName,
  parseDataName,
  parseManifestName,
  sourceOfChain,
  startOfChain,
} from './names.ts';
import { forEachAtOnce } from './prefetch.ts';

/** The share of `keepMs` that a period without backups counts at most, unless this node ran during it. */
const UNOBSERVED_SHARE_MAX = 1 / 10;
/** A chain that never got a full backup is removed after this time. Until then its markers stop stale writers. */
const ABANDONED_MS = 86_400_000;

export interface Retention {
  readonly source: string;
  /** The chain that the caller writes. The caller must not be writing a full backup. */
  readonly current: string | undefined;
  readonly now: Timestamp;
  /** How long this node has been running, by its monotonic clock. */
  readonly uptimeMs: number;
  /** Every time within this period stays restorable. Undefined keeps all backups. */
  readonly keepMs: number | undefined;
  /**
   * Rejects unless the caller is still the location's only writer. Files listed before that are not a successor's. A
   * caller that is not the writer omits it, and then removes no orphaned files.
   */
  readonly confirmWriter?: () => Promise<unknown>;
}

/** Returns whether any backup has expired. */
export async function applyRetention(archive: Archive, retention: Retention): Promise<boolean> {
  const { source, confirmWriter } = retention;
  const chains = (await listChains(archive)).filter(({ name }) => sourceOfChain(name) === source);
  const bases = await newBases(archive, chains, retention);
  const orphans = confirmWriter === undefined ? [] : await findOrphans(archive, chains, source);
  await confirmWriter?.();
  let hasExpired = false;
  for (const chain of chains) {
    const base = bases.get(chain) ?? chain.base;
    if (base <= startOfChain(chain.name)) continue;
    await expire(archive, chain, base);
    hasExpired = true;
  }
  await removeOrphans(archive, orphans);
  return hasExpired;
}

/** Removes the segments of a chain that has no writer, if it has no full backup. */
export async function removeUnestablished(archive: Archive, name: string): Promise<void> {
  const [chain] = await listChains(archive, name);
  if (chain?.isEstablished !== false) return;
  await removeAll(
    archive,
    `${MANIFESTS}${name}/`,
    (each) => parseManifestName(each)?.kind === 'segment',
  );
  await removeAll(archive, `${DATA}${name}/`, (each) => parseDataName(each)?.kind === 'segment');
}

/**
 * Returns the oldest time that must stay restorable. A cluster that starts with a date in the future cannot tell that
 * from a long downtime, but both leave a gap between two backups. A gap before this node's start therefore counts only
 * in part, which can delay an expiry but never hastens one.
 */
function cutoffOf(chains: readonly Chain[], { now, uptimeMs, keepMs }: Retention): number {
  if (keepMs === undefined) return -1;
  if (uptimeMs >= keepMs) return addMs(now, -keepMs);
  const gapMax = keepMs * UNOBSERVED_SHARE_MAX * TICKS_PER_MS;
  const startTs = addMs(now, -uptimeMs);
  const times = chains
    .flatMap(({ fulls, segments, newestTs }) => [
      ...fulls.map(({ ts }) => ts),
      ...segments.map(({ from }) => from),
      newestTs,
    ])
    .filter((ts) => ts < startTs)
    .sort((a, b) => b - a);
  let [at, left] = [startTs, (keepMs - uptimeMs) * TICKS_PER_MS];
  for (const ts of times) {
    const counted = Math.min(at - ts, gapMax);
    if (counted >= left) break;
    [at, left] = [ts, left - counted];
  }
  return at - left;
}

/** Returns the time before which each chain expires. */
async function newBases(
  archive: Archive,
  chains: readonly Chain[],
  retention: Retention,
): Promise<Map<Chain, Timestamp>> {
  const { current, now } = retention;
  const bases = new Map<Chain, Timestamp>();
  const cutoff = cutoffOf(chains, retention);
  const manifests = new ManifestReader(archive);
  const countFile = bufferMeter(archive, archive.sizes.fileBytes);
  const newestIntact = async (fulls: readonly ListedFull[]): Promise<Timestamp | undefined> => {
    for (const full of fulls.toSorted((a, b) => b.ts - a.ts))
      if (await isIntact(archive, manifests, full, countFile)) return full.ts;
    return undefined;
  };
  let anchor: Promise<Timestamp | undefined> | undefined;
  for (const chain of chains) {
    if (chain.gaps.some(({ error }) => error.code === 'newer_format')) continue;
    const limit = chain.isEstablished ? cutoff : Math.max(cutoff, addMs(now, -ABANDONED_MS));
    if (chain.name !== current && chain.newestTs < limit) {
      anchor ??= newestIntact(chains.flatMap(({ fulls }) => fulls));
      if (((await anchor) ?? -1) > chain.newestTs) {
        bases.set(chain, TS_MAX);
        continue;
      }
    }
    const base = await newestIntact(chain.fulls.slice(1).filter(({ ts }) => ts <= cutoff));
    if (base !== undefined) bases.set(chain, base);
  }
  return bases;
}

/** Checks that a full backup can be decrypted, and reads all its files to verify their checksums. */
async function isIntact(
  archive: Archive,
  manifests: ManifestReader,
  full: ListedFull,
  countFile: ReserveMemory,
): Promise<boolean> {
  try {
    const manifest = await manifests.read(full);
    for await (const file of allFiles(archive, manifest)) {
      countFile(sizeOfFile(file));
      await checkFile(archive, manifest, file);
    }
    return true;
  } catch (error) {
    if (isUnreadable(error) || hasCode(error, 'wrong_key')) return false;
    throw error;
  }
}

function hasCode(error: unknown, code: BackupError['code']): boolean {
  return error instanceof BackupError && error.code === code;
}

async function expire(archive: Archive, chain: Chain, base: Timestamp): Promise<void> {
  const { store, signal } = archive;
  const marker = expiryName(chain.name, base);
  // On a full disk, the removals make room for the marker.
  const isMarked = await store.create(marker, [], signal).then(
    () => true,
    (error: unknown) => {
      if (hasCode(error, 'store_full')) return false;
      throw error;
    },
  );
  const firstKept =
    base === TS_MAX ? Infinity : (segmentsBetween(chain, base, TS_MAX)[0]?.number ?? 0);
  const isExpired = (parsed: ParsedName | undefined): boolean =>
    parsed !== undefined &&
    (parsed.kind === 'segment' ? parsed.number < firstKept : parsed.ts < base);
  const manifests = `${MANIFESTS}${chain.name}/`;
  const isMarker = (name: string): boolean => parseManifestName(name)?.kind === 'expired';
  await removeAll(
    archive,
    manifests,
    (name) => !isMarker(name) && isExpired(parseManifestName(name)),
  );
  await removeAll(archive, `${DATA}${chain.name}/`, (name) => isExpired(parseDataName(name)));
  if (!isMarked && base < TS_MAX) await store.create(marker, [], signal);
  await removeAll(archive, manifests, (name) => isMarker(name) && name < marker);
  if (base === TS_MAX) await store.remove(marker, signal);
}

async function removeAll(
  { store, signal }: Archive,
  folder: string,
  isUnwanted: (name: string) => boolean,
): Promise<void> {
  await forEachAtOnce(store.list(folder, signal), async ({ name }) => {
    if (isUnwanted(name)) await store.remove(name, signal);
  });
}

/** The files of one attempt to write a full backup or segment. */
interface Orphan {
  readonly manifest: string;
  readonly attempt: string;
  /** True if its writer could still create the manifest. */
  readonly isOpen: boolean;
}

async function findOrphans(
  archive: Archive,
  chains: readonly Chain[],
  source: string,
): Promise<Orphan[]> {
  const byName = new Map(chains.map((chain) => [chain.name, chain]));
  const orphans: Orphan[] = [];
  let previous: ReturnType<typeof parseDataName>;
  for await (const { name } of archive.store.list(DATA, archive.signal)) {
    const file = parseDataName(name);
    if (file === undefined || sourceOfChain(file.chain) !== source) continue;
    const rival = previous?.manifest === file.manifest ? previous.attempt : undefined;
    previous = file;
    if (rival === file.attempt) continue;
    const { manifest, attempt } = file;
    const chain = byName.get(file.chain);
    if (file.kind === 'full' && chain?.fulls.some(({ ts }) => ts === file.ts) !== true) {
      // The data of a lost manifest is kept, because the manifest may be copied back.
      const isLost = chain?.gaps.some(({ from }) => from === file.ts) === true;
      if (!isLost && file.ts >= (chain?.base ?? 0))
        orphans.push({ manifest, attempt, isOpen: true });
    } else if (rival !== undefined && chain !== undefined) {
      const winner = await committedAttempt(archive, chain, file);
      for (const loser of winner === undefined ? [] : [rival, attempt])
        if (loser !== winner) orphans.push({ manifest, attempt: loser, isOpen: false });
    }
  }
  return orphans;
}

async function committedAttempt(
  archive: Archive,
  { name, fulls, segments }: Chain,
  { kind, number, ts }: ParsedName,
): Promise<string | undefined> {
  const segment = segments.find((each) => each.number === number && each.from === ts);
  const file =
    kind === 'full' ? fulls.find((full) => full.ts === ts) : segment && segmentFile(name, segment);
  try {
    return file && (await readHeader(archive, file)).attempt;
  } catch (error) {
    if (isUnreadable(error)) return undefined;
    throw error;
  }
}

async function removeOrphans(archive: Archive, orphans: readonly Orphan[]): Promise<void> {
  const { store, signal } = archive;
  const doomed = new Set<string>();
  for (const { manifest, attempt, isOpen } of orphans) {
    if (isOpen) {
      // An empty manifest takes the name, so a stale writer cannot commit a backup whose files are gone.
      await store.create(manifest, [], signal);
      if ((await store.read(manifest, { offset: 0, length: 1 }, signal))?.length !== 0) continue;
    }
    doomed.add(`${manifest} ${attempt}`);
  }
  if (doomed.size === 0) return;
  reached('backup: orphaned files were removed');
  await removeAll(archive, DATA, (name) => {
    const file = parseDataName(name);
    return file !== undefined && doomed.has(`${file.manifest} ${file.attempt}`);
  });
}
