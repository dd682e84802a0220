/**
 * Checks that the newest point of a chain can be restored from its newest full backup, at a bounded cost. Every check
 * reads the manifests that the point needs, and confirms that their data files exist. It also _scrubs_ some data files,
 * which means that it reads them to verify their checksums. The next check continues where the scrub has stopped.
 */
import type { Timestamp } from '../../base/timestamp.ts';
import { maxTimestamp } from '../../base/timestamp.ts';
import type { Archive } from './archive.ts';
import { DamagedFile, bufferMeter } from './archive.ts';
import { allFiles, checkFile, sizeOfFile } from './block-reader.ts';
import { hasExpired, listChains, segmentFile, segmentsBetween } from './chains.ts';
import { findIncomplete } from './completeness.ts';
import type { Manifest, ManifestFile } from './manifest.ts';
import { ManifestReader } from './manifest.ts';
import { fullName, manifestOf, parseManifestName, segmentName } from './names.ts';
import type { ChainEnd } from './writers.ts';

/** A smaller file counts as this large, so that the budget of a scrub also limits its requests. */
const FILE_COST_MIN_BYTES = 64 << 10;

/** A data file, by its manifest and its position there. */
export interface ScrubPosition {
  readonly manifest: string;
  readonly file: number;
}

const FIRST_FILE: ScrubPosition = { manifest: '', file: 0 };

/** What the writer of a chain knows to be durable. The store may have more. */
export interface ExpectedPoint {
  readonly chain: string;
  readonly fullTs: Timestamp;
  /** Undefined for a standalone backup. */
  readonly end: ChainEnd | undefined;
}

export interface PointCheckOptions {
  /** The scrub ends with the file that reaches this size. Without a budget, the check needs no key. */
  readonly budgetBytes: number;
  readonly scrubFrom?: ScrubPosition | undefined;
  /** Damage that has been found in another way, by the name of the manifest. */
  readonly known?: ReadonlyMap<string, DamagedFile> | undefined;
}

export interface PointCheck {
  readonly damage: DamagedFile | undefined;
  /** Only a full backup after this time is sure not to need the damaged file. */
  readonly untilTs: Timestamp;
  readonly manifestCount: number;
  readonly scrubbedBytes: number;
  readonly scrubFrom: ScrubPosition | undefined;
}

export async function checkPoint(
  archive: Archive,
  point: ExpectedPoint,
  options: PointCheckOptions,
): Promise<PointCheck> {
  const check = await checkOnce(archive, point, options);
  if (check.damage === undefined) return check;
  // A running job may have taken a newer full backup meanwhile, and removed the files.
  const isExpired = hasExpired(check.damage.file, await listChains(archive, point.chain));
  return isExpired ? checkOnce(archive, point, options) : check;
}

async function checkOnce(
  archive: Archive,
  point: ExpectedPoint,
  { budgetBytes, scrubFrom, known }: PointCheckOptions,
): Promise<PointCheck> {
  const result = { untilTs: point.fullTs, manifestCount: 0, scrubbedBytes: 0, scrubFrom };
  let newestTs = point.end?.ts ?? point.fullTs;
  try {
    const [chain] = await listChains(archive, point.chain);
    const full = chain?.fulls.at(-1);
    if (chain === undefined || full === undefined || full.ts < point.fullTs)
      throw new DamagedFile(archive, fullName(point.chain, point.fullTs), 'is missing or empty');
    result.untilTs = full.ts;
    newestTs = maxTimestamp(newestTs, chain.newestTs);
    const gap = chain.gaps.findLast(({ to }) => to > full.ts);
    const { end } = point;
    if (gap !== undefined && chain.intervals.at(-1)?.to !== chain.newestTs) throw gap.error;
    if (end !== undefined && end.ts > chain.newestTs)
      throw new DamagedFile(
        archive,
        segmentName(chain.name, end.number - 1, undefined),
        'is missing',
      );

    const segments = segmentsBetween(chain, full.ts, chain.newestTs);
    const files = [full, ...segments.map((segment) => segmentFile(chain.name, segment))];
    result.manifestCount = files.length;
    const problems = await findIncomplete(archive, chain.name, files);
    for (const { name } of files) {
      const problem = known?.get(name) ?? problems.get(name);
      if (problem !== undefined) throw problem;
    }
    const scrubbed = await scrub(archive, files, scrubFrom ?? FIRST_FILE, budgetBytes);
    return { ...result, ...scrubbed, damage: undefined };
  } catch (error) {
    if (!(error instanceof DamagedFile)) throw error;
    // A full backup that is already running may have begun before the damaged segment, and then still needs it.
    if (parseManifestName(manifestOf(error.file))?.kind !== 'full')
      result.untilTs = maxTimestamp(result.untilTs, (newestTs - 1) as Timestamp);
    return { ...result, damage: error };
  }
}

/** Reads the files from `start` to the last one, and then those before `start`. */
async function scrub(
  archive: Archive,
  files: readonly ManifestFile[],
  start: ScrubPosition,
  budgetBytes: number,
): Promise<Pick<PointCheck, 'scrubbedBytes' | 'scrubFrom'>> {
  const manifests = new ManifestReader(archive);
  const countFile = bufferMeter(archive, archive.sizes.fileBytes);
  let scrubbedBytes = 0;
  /** Returns the position at which the budget has run out. */
  const scrubFiles = async (
    manifest: Manifest,
    [from, to]: readonly [number, number],
  ): Promise<ScrubPosition | undefined> => {
    let number = 0;
    for await (const file of allFiles(archive, manifest)) {
      if (from <= number && number < to) {
        if (scrubbedBytes >= budgetBytes) return { manifest: manifest.name, file: number };
        countFile(sizeOfFile(file));
        await checkFile(archive, manifest, file);
        scrubbedBytes += Math.max(sizeOfFile(file), FILE_COST_MIN_BYTES);
      }
      number++;
    }
    if (number === 0) scrubbedBytes += FILE_COST_MIN_BYTES;
    return undefined;
  };
  const first = files.findIndex(({ name }) => name === start.manifest);
  const [at, skipped] = first === -1 ? [0, 0] : [first, start.file];
  const order = [...files.slice(at), ...files.slice(0, skipped > 0 ? at + 1 : at)];
  for (const [i, file] of order.entries()) {
    const part = [i === 0 ? skipped : 0, i === files.length ? skipped : Infinity] as const;
    const scrubFrom =
      scrubbedBytes >= budgetBytes
        ? { manifest: file.name, file: part[0] }
        : await scrubFiles(await manifests.read(file), part);
    if (scrubFrom !== undefined) return { scrubbedBytes, scrubFrom };
  }
  return { scrubbedBytes, scrubFrom: undefined };
}
