/** Writes full backups and segments, by cutting rows and versions into blocks. */
import { assert, must } from '../../base/assert.ts';
import { ByteWriter } from '../../base/bytes.ts';
import type { ReserveMemory } from '../../base/kv/backups.ts';
import type { PackedPart } from '../../base/packed-rows.ts';
import { allOf, packRows, sizeOfPart, unpacked } from '../../base/packed-rows.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { Archive } from './archive.ts';
import { bufferMeter } from './archive.ts';
import type { Version } from './blocks.ts';
import { VERSIONS, encodeRows } from './blocks.ts';
import type { ChainTarget } from './file-writer.ts';
import { FileWriter } from './file-writer.ts';
import type { Header } from './manifest.ts';
import { fullName, segmentName } from './names.ts';

/** The estimated memory of a buffered version, apart from its key and value. */
const VERSION_BYTES = 200;
/** The memory for versions, as a multiple of `sortBytes`. It includes what the feed that delivers them sorts. */
const SORT_FACTOR = 3;

/** Writes the rows, which must arrive in key order, as the full backup at `ts`. A failure removes the files. */
export async function writeFull(
  archive: Archive,
  target: ChainTarget,
  ts: Timestamp,
  source: AsyncIterable<PackedPart> | Iterable<PackedPart>,
): Promise<Header> {
  const writer = new FileWriter(archive, target, fullName(target.chain, ts));
  let parts: PackedPart[] = [];
  let room = archive.sizes.blockBytes;
  const endBlock = async (): Promise<void> => {
    const [first, last] = [parts[0], parts.at(-1)];
    if (first === undefined || last === undefined) return;
    const block = encodeRows(parts);
    parts = [];
    room = archive.sizes.blockBytes;
    await writer.add(block, first.rows.key(first.from), last.rows.key(last.to - 1));
  };
  try {
    for await (const { rows, from: start, to: end } of source) {
      for (let from = start; from < end;) {
        let to = rows.sizeOf(from, end) <= room ? end : from + 1;
        while (to < end && rows.sizeOf(from, to) < room) to++;
        const part = { rows, from, to };
        // Many small tables must not each keep a large page alive.
        parts.push(to - from < rows.count / 8 ? allOf(packRows(unpacked(part))) : part);
        room -= sizeOfPart(part);
        from = to;
        if (room <= 0) await endBlock();
      }
    }
    await endBlock();
    return await writer.commit(ts, ts, true);
  } catch (error) {
    await writer.abandon();
    throw error;
  }
}

/** The place of the next segment in a chain. */
export interface ChainEnd {
  readonly number: number;
  readonly ts: Timestamp;
}

/**
 * Writes one segment from versions that arrive in timestamp order. It sorts them in memory, so a large segment consists
 * of several sorted runs. After a failure, the caller must call `abandon`.
 */
export class SegmentWriter {
  readonly #archive: Archive;
  readonly #writer: FileWriter;
  readonly #from: Timestamp;
  readonly #countVersion: ReserveMemory;
  #versions: Version[] = [];
  #bytes = 0;
  #newestTs: Timestamp;

  constructor(archive: Archive, target: ChainTarget, { number, ts }: ChainEnd) {
    this.#archive = archive;
    this.#writer = new FileWriter(archive, target, segmentName(target.chain, number, ts));
    this.#from = this.#newestTs = ts;
    this.#countVersion = bufferMeter(archive, SORT_FACTOR * archive.sizes.sortBytes);
  }

  /** The segment cannot end before this timestamp. */
  get newestTs(): Timestamp {
    return this.#newestTs;
  }

  async add(versions: readonly Version[]): Promise<void> {
    for (const { key, ts, value } of versions) {
      assert(ts > this.#from && ts >= this.#newestTs, 'versions must arrive in timestamp order');
      this.#newestTs = ts;
      // The copy does not keep the caller's larger buffer alive.
      const version = { key, ts, value: value && Buffer.from(value) };
      this.#versions.push(version);
      const bytes = VERSION_BYTES + VERSIONS.sizeOf(version);
      this.#countVersion(bytes);
      this.#bytes += bytes;
      if (this.#bytes >= this.#archive.sizes.sortBytes) await this.#writeRun();
    }
  }

  /** Commits the segment. It must have all versions up to and including `to`. */
  async commit(to: Timestamp, hasReceipt: boolean): Promise<Header> {
    assert(to > this.#from && to >= this.#newestTs, 'a segment must contain its versions');
    await this.#writeRun();
    return this.#writer.commit(this.#from, to, hasReceipt);
  }

  abandon(): Promise<void> {
    return this.#writer.abandon();
  }

  async #writeRun(): Promise<void> {
    const versions = this.#versions.sort((a, b) =>
      a.key === b.key ? a.ts - b.ts : a.key < b.key ? -1 : 1,
    );
    this.#versions = [];
    this.#bytes = 0;
    const out = new ByteWriter();
    let first: Key | undefined;
    for (const [i, version] of versions.entries()) {
      first ??= version.key;
      VERSIONS.write(out, version);
      if (out.length < this.#archive.sizes.blockBytes && i < versions.length - 1) continue;
      await this.#writer.add(out.copy(), must(first), version.key);
      out.reset();
      first = undefined;
    }
  }
}
