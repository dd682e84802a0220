/**
 * Reads the rows of a chain as of one time, by merging a full backup with the newest later version of each key. No
 * transactions are replayed. The versions are sorted in a spool, and blocks without changes pass through uncopied.
 *
 * If the full backup turns out to be damaged, the read continues from the same key with the previous full backup and
 * the segments since then.
 */
import { must } from '../../base/assert.ts';
import { SortedSpool } from '../../base/collections/sorted-spool.ts';
import { hasReferences } from '../../base/kv/value-references.ts';
import type { PackedRows } from '../../base/packed-rows.ts';
import { partOf, patchedParts, rowsOfPart, singleRow } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, intersectSpans, keyAfter } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { Archive } from './archive.ts';
import { DamagedFile } from './archive.ts';
import type { Block } from './block-reader.ts';
import { blocksIn, readBlock, rowsOfBlock, spanFrom, versionsOfBlock } from './block-reader.ts';
import type { Version } from './blocks.ts';
import { VERSIONS } from './blocks.ts';
import type { ListedFull } from './chains.ts';
import { segmentFile, segmentsBetween } from './chains.ts';
import type { Manifest, ManifestFile } from './manifest.ts';
import { ManifestReader, notEncrypted, notLikeChain } from './manifest.ts';
import { parseDataName, parseManifestName } from './names.ts';
import { filledFrom, newestVersions } from './newest-versions.ts';
import { prefetch } from './prefetch.ts';
import type { RestorePoint } from './restore-point.ts';

export class Snapshot {
  readonly #archive: Archive;
  readonly #point: RestorePoint;
  readonly #manifests: ManifestReader;
  /** The full backups to try after `#full`, oldest first. */
  readonly #older: readonly ListedFull[];
  readonly full: Manifest;

  private constructor(
    archive: Archive,
    point: RestorePoint,
    manifests: ManifestReader,
    [full, older]: [Manifest, readonly ListedFull[]],
  ) {
    this.#archive = archive;
    this.#point = point;
    this.#manifests = manifests;
    this.full = full;
    this.#older = older;
  }

  /** `fulls` are the full backups that may be used. By default, these are all from which the time can be reached. */
  static async open(
    archive: Archive,
    point: RestorePoint,
    keyName: string | undefined,
    fulls = fullsFor(point),
  ): Promise<Snapshot> {
    const manifests = new ManifestReader(archive, keyName);
    const older = fulls.slice(0, -1);
    try {
      const full = await manifests.read(must(fulls.at(-1)));
      if (keyName !== undefined && full.key === undefined)
        throw notEncrypted(archive, keyName, full.name);
      return new Snapshot(archive, point, manifests, [full, older]);
    } catch (error) {
      if (!(error instanceof DamagedFile) || older.length === 0) throw error;
      return Snapshot.open(archive, point, keyName, older);
    }
  }

  /** Yields the rows of the spans in key order. A batch is never empty, and lies within one span. */
  async *read(spans: readonly Span[]): AsyncGenerator<PackedRows, void> {
    const older = [...this.#older];
    let start = KEY_MIN;
    for (let listed: ListedFull | undefined; ; listed = older.pop()) {
      const rest = spans.flatMap((span) => intersectSpans(span, { start, end: KEY_MAX }) ?? []);
      try {
        const full = listed === undefined ? this.full : await this.#readManifest(listed);
        for await (const rows of this.#merge(full, rest)) {
          start = keyAfter(rows.key(rows.count - 1));
          yield rows;
        }
        return;
      } catch (error) {
        if (!isDamagedFull(error) || older.length === 0) throw error;
      }
    }
  }

  /** Estimates the size of the spans' keys and values from the blocks of the full backup. */
  async estimateSize(spans: readonly Span[]): Promise<number> {
    let bytes = 0;
    for await (const { rawBytes } of blocksIn(this.#archive, this.full, spans)) bytes += rawBytes;
    return bytes;
  }

  async #readManifest(file: ManifestFile): Promise<Manifest> {
    const manifest = await this.#manifests.read(file);
    if (manifest.key?.name === this.full.key?.name) return manifest;
    throw notLikeChain(this.#archive, file.name);
  }

  async *#merge(full: Manifest, spans: readonly Span[]): AsyncGenerator<PackedRows, void> {
    const archive = this.#archive;
    const changes = new Changes(archive);
    const blocks = this.#load(blocksIn(archive, full, spans));
    try {
      await this.#collect(changes, full.to, spans);
      let rows: PackedRows | undefined;
      for (const span of spans) {
        for (let { start } = span; start < span.end;) {
          while (rows === undefined || rows.key(rows.count - 1) < start) {
            const { value } = await blocks.next();
            rows = value === undefined ? undefined : rowsOfBlock(archive, value.block, value.bytes);
            if (rows === undefined) break;
          }
          const blockEnd = rows === undefined ? KEY_MAX : keyAfter(rows.key(rows.count - 1));
          const { versions, until } = await changes.take(blockEnd < span.end ? blockEnd : span.end);
          const whole = versions.map((version) => this.#whole(version, full, rows));
          yield* changedRows(rows, { start, end: until }, whole, archive.sizes.blockBytes);
          start = until;
          await archive.pause();
          archive.signal.throwIfAborted();
        }
      }
    } finally {
      changes.close();
      await blocks.return();
    }
  }

  /** Takes the large values that have not changed since the full backup from its `rows`. */
  #whole(version: Version, full: Manifest, rows: PackedRows | undefined): Version {
    const { key, value } = version;
    if (value === undefined || !hasReferences(key, value)) return version;
    const at = rows?.firstFrom(key) ?? 0;
    const base =
      rows !== undefined && at < rows.count && rows.key(at) === key ? rows.value(at) : undefined;
    const whole = filledFrom({ key, ts: full.to, value: base }, version);
    if (!hasReferences(key, must(whole.value))) return whole;
    throw new DamagedFile(
      this.#archive,
      full.name,
      'lacks a large value that a later segment refers to',
    );
  }

  #load(blocks: AsyncIterable<Block>): AsyncGenerator<{ block: Block; bytes: Buffer }, void> {
    return prefetch(
      blocks,
      async (block) => ({ block, bytes: await readBlock(this.#archive, block) }),
      ({ rawBytes }) => rawBytes,
    );
  }

  /** Adds the versions in `(after, ts]` that lie in the spans. It adds only a key's newest version in each block. */
  async #collect(changes: Changes, after: Timestamp, spans: readonly Span[]): Promise<void> {
    const { ts: target } = this.#point;
    for await (const { block, bytes } of this.#load(this.#segmentBlocks(after, spans))) {
      const wanted: Version[] = [];
      for (const version of versionsOfBlock(this.#archive, block, bytes)) {
        const { key, ts } = version;
        if (ts <= after || ts > target) continue;
        if ((spans[spanFrom(spans, key)]?.start ?? KEY_MAX) > key) continue;
        wanted.push(version);
      }
      // The copies do not keep the whole block alive.
      await changes.add(
        newestVersions(wanted).map(({ key, ts, value }) => ({
          key,
          ts,
          value: value && Buffer.from(value),
        })),
      );
      await this.#archive.pause();
    }
  }

  async *#segmentBlocks(after: Timestamp, spans: readonly Span[]): AsyncGenerator<Block> {
    const { chain, ts } = this.#point;
    const manifests = prefetch(segmentsBetween(chain, after, ts), (segment) =>
      this.#readManifest(segmentFile(chain.name, segment)),
    );
    let previous: Manifest | undefined;
    for await (const manifest of manifests) {
      if (previous === undefined ? manifest.from > after : manifest.from !== previous.to)
        throw notConsecutive(this.#archive, manifest.name);
      previous = manifest;
      yield* blocksIn(this.#archive, manifest, spans);
    }
    // The interval was computed from headers that had not been authenticated.
    if ((previous?.to ?? after) < ts)
      throw new DamagedFile(this.#archive, (previous ?? this.full).name, 'ends too early');
  }
}

export function notConsecutive(archive: Archive, name: string): DamagedFile {
  return new DamagedFile(archive, name, 'does not begin where the previous segment ends');
}

/** Returns the rows of a span with the versions applied. A version of `largeBytes` or more is not copied. */
function* changedRows(
  rows: PackedRows | undefined,
  { start, end }: Span,
  versions: readonly Version[],
  largeBytes: number,
): Generator<PackedRows, void> {
  const at = versions.findIndex(({ value }) => value !== undefined && value.length >= largeBytes);
  const large = versions[at];
  const parts = rows === undefined ? [] : [partOf(rows, { start, end: large?.key ?? end })];
  for (const part of patchedParts(parts, large === undefined ? versions : versions.slice(0, at)))
    if (part.from < part.to) yield rowsOfPart(part);
  if (large === undefined) return;
  yield singleRow(large.key, must(large.value));
  yield* changedRows(rows, { start: keyAfter(large.key), end }, versions.slice(at + 1), largeBytes);
}

function fullsFor({ chain, ts }: RestorePoint): ListedFull[] {
  const { from } = must(chain.intervals.find((each) => each.from <= ts && ts <= each.to));
  return chain.fulls.filter((full) => from <= full.ts && full.ts <= ts);
}

function isDamagedFull(error: unknown): boolean {
  if (!(error instanceof DamagedFile)) return false;
  return (parseDataName(error.file) ?? parseManifestName(error.file))?.kind === 'full';
}

/** The newest version of each key, in key order. */
class Changes {
  readonly #spool: SortedSpool<Version>;
  readonly #batchBytes: number;
  /** The newest version so far of a key that has more versions in the spool. */
  #unfinished: Version | undefined;

  constructor({ scratch, sizes }: Archive) {
    this.#spool = new SortedSpool(VERSIONS, { scratch, memoryBytes: sizes.sortBytes });
    this.#batchBytes = sizes.blockBytes;
  }

  add(versions: readonly Version[]): Promise<void> {
    return this.#spool.add(versions);
  }

  /** Removes and returns all changes below `until`, which is at most `end`. */
  async take(end: Key): Promise<{ versions: Version[]; until: Key }> {
    const { items, nextKey } = await this.#spool.take(end, this.#batchBytes);
    const versions = newestVersions(
      this.#unfinished === undefined ? items : [this.#unfinished, ...items],
    );
    const isUnfinished = nextKey !== undefined && versions.at(-1)?.key === nextKey;
    this.#unfinished = isUnfinished ? versions.pop() : undefined;
    return { versions, until: nextKey ?? end };
  }

  close(): void {
    this.#spool.close();
  }
}
