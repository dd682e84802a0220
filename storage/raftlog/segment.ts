/**
 * The segment files of the Raft log. They are preallocated, numbered in increasing order, and written sequentially. The
 * next file is created ahead of time and freed files are recycled, so in steady state no file is created or extended. A
 * preallocated file sustains twice the sync rate of a growing one.
 *
 * A segment is named by its number, as in `log-0000000012`. An unused file is named `spare-N`, and recovery ignores it.
 * A spare becomes a segment by a durable write of its header (segment-header.ts), followed by a rename.
 *
 * Segments are freed strictly oldest first, because a gap would look like lost records at the next start. A failure to
 * free a segment does not fail the log. That segment and all later ones then stay on disk.
 */
import { assert, must } from '../../base/assert.ts';
import type { Disk, DiskFile } from '../../base/env/disk.ts';
import { RECORD_HEADER_BYTES } from './record.ts';
import { SEGMENT_HEADER_BYTES, encodeSegmentHeader } from './segment-header.ts';
import type { LogPosition } from './segment-header.ts';
import { threshold } from '../../base/thresholds.ts';

const SPARES_MAX = threshold('segment.SPARES_MAX', 2, 0);
/**
 * Every start begins a new segment, and the node cannot serve until that file is filled with zeros. Later starts also
 * read the whole file. The first segment of a process is therefore small, unless a spare exists.
 */
const FIRST_SEGMENT_BYTES_MAX = threshold('segment.FIRST_SEGMENT_BYTES_MAX', 8 << 20, 4096);
const SPARE_NAME = /^spare-(\d+)$/;

export function segmentName(number: number): string {
  return `log-${String(number).padStart(10, '0')}`;
}

export function segmentNumber(name: string): number | undefined {
  const match = /^log-(\d{10})$/.exec(name);
  return match === null ? undefined : Number(match[1]);
}

export class Segment {
  readonly number: number;
  readonly sizeBytes: number;
  /** Offset at which the next record is written. */
  position: number;
  readonly #file: DiskFile;

  constructor(number: number, file: DiskFile, sizeBytes: number, position: number) {
    this.number = number;
    this.#file = file;
    this.sizeBytes = sizeBytes;
    this.position = position;
  }

  get file(): DiskFile {
    return this.#file;
  }

  /** Appends the bytes, which are durable when the promise resolves. The caller must not modify them until then. */
  append(bytes: Uint8Array): Promise<void> {
    const { position } = this;
    assert(position + bytes.length <= this.sizeBytes, 'append exceeds the segment size');
    this.position += bytes.length;
    return this.#file.writeDurably(position, bytes);
  }

  /**
   * Appends the segment's last bytes, and an end marker if there is space. The marker is needed because a recycled file
   * may have old records after them.
   */
  end(bytes: Uint8Array): Promise<void> {
    const room = this.sizeBytes - this.position - bytes.length;
    const mark = Buffer.alloc(Math.min(RECORD_HEADER_BYTES, room));
    const ended = this.append(Buffer.concat([bytes, mark]));
    this.position = this.sizeBytes;
    return ended;
  }
}

interface Spare {
  readonly name: string;
  readonly sizeBytes: number;
}

export class SegmentPool {
  readonly #disk: Disk;
  /** Returns the size for a new segment, which is smaller while the disk is short of space. */
  readonly #segmentBytes: () => number;
  /** The live segments, oldest first. Appends go to the last one. */
  readonly #segments: Segment[];
  readonly #spares: Spare[] = [];
  #spareNumber = 0;
  #isFirstSegment = true;
  #making: Promise<void> | undefined;
  /**
   * True if creating a spare in the background has failed. `next` then tries again and reports the failure to its
   * caller.
   */
  #isMakingFailed = false;
  /**
   * After the spares were removed, no new spare is created until the log reaches this position. An idle log needs none.
   */
  #trimmed: { readonly segment: Segment; readonly until: number } | undefined;
  /** The chain of pending frees, which run in order. It never rejects, and resolves to false once a free has failed. */
  #freeing: Promise<boolean> = Promise.resolve(true);

  /** Opens the pool with the recovered segments, oldest first, and adopts the existing spare files. */
  static async open(
    disk: Disk,
    segmentBytes: () => number,
    recovered: readonly Segment[],
  ): Promise<SegmentPool> {
    const pool = new SegmentPool(disk, segmentBytes, [...recovered]);
    for (const name of await disk.list()) {
      const match = SPARE_NAME.exec(name);
      if (match !== null) await pool.#adopt(name, Number(match[1]));
    }
    return pool;
  }

  /** Reuses a spare from the previous process if it has the right size and is needed. Otherwise deletes it. */
  async #adopt(name: string, number: number): Promise<void> {
    this.#spareNumber = Math.max(this.#spareNumber, number);
    const file = await this.#disk.open(name);
    const sizeBytes = await file.size();
    await file.close();
    if (this.#isWorthKeeping(sizeBytes)) this.#spares.push({ name, sizeBytes });
    else await this.#disk.remove(name);
  }

  #isWorthKeeping(sizeBytes: number): boolean {
    return this.#spares.length < SPARES_MAX.value && sizeBytes === this.#segmentBytes();
  }

  private constructor(disk: Disk, segmentBytes: () => number, segments: Segment[]) {
    this.#disk = disk;
    this.#segmentBytes = segmentBytes;
    this.#segments = segments;
  }

  get count(): number {
    return this.#segments.length;
  }

  /** The segment to write to, unless there is none yet. */
  get current(): Segment | undefined {
    return this.#segments.at(-1);
  }

  /** Starts a new segment that begins at `start` and has space for a record of `recordBytes`. */
  async next(start: LogPosition, recordBytes: number): Promise<Segment> {
    const number = (this.#segments.at(-1)?.number ?? 0) + 1;
    const neededBytes = SEGMENT_HEADER_BYTES + recordBytes;
    const name = segmentName(number);
    await this.#making;
    const isCached = (this.#spares[0]?.sizeBytes ?? 0) >= neededBytes;
    const bytesMax = this.#isFirstSegment ? FIRST_SEGMENT_BYTES_MAX.value : Infinity;
    this.#isFirstSegment = false;
    const spare = isCached
      ? must(this.#spares.shift())
      : await this.#makeSpare(Math.max(Math.min(this.#segmentBytes(), bytesMax), neededBytes));
    await this.#promoteSpare(spare.name, name, number, start);
    const file = await this.#disk.open(name);
    const segment = new Segment(number, file, spare.sizeBytes, SEGMENT_HEADER_BYTES);
    this.#segments.push(segment);
    return segment;
  }

  async #makeSpare(sizeBytes: number): Promise<Spare> {
    const name = `spare-${++this.#spareNumber}`;
    const file = await this.#disk.create(name, sizeBytes);
    await file.close();
    this.#isMakingFailed = false;
    return { name, sizeBytes };
  }

  /** Turns a spare into a segment. The header is made durable before the rename. */
  async #promoteSpare(
    spare: string,
    name: string,
    number: number,
    start: LogPosition,
  ): Promise<void> {
    const file = await this.#disk.open(spare);
    await file.writeDurably(0, encodeSegmentHeader(number, start));
    await file.close();
    await this.#disk.rename(spare, name);
  }

  /** Creates a spare in the background if there is none and the current segment is at least half full. */
  prepareNext(): void {
    const current = this.#segments.at(-1);
    if (current === undefined || current.position * 2 < current.sizeBytes) return;
    if (current === this.#trimmed?.segment && current.position < this.#trimmed.until) return;
    if (this.#spares.length > 0 || this.#making !== undefined || this.#isMakingFailed) return;
    this.#making = this.#makeSpare(this.#segmentBytes())
      .then(
        (spare) => void this.#spares.push(spare),
        () => void (this.#isMakingFailed = true),
      )
      .finally(() => (this.#making = undefined));
  }

  /** Returns the oldest segment, or undefined if it is the one being written to. */
  oldest(): Segment | undefined {
    return this.#segments.length > 1 ? this.#segments[0] : undefined;
  }

  /** Frees the oldest segment in the background. Its file becomes a spare or is deleted. */
  freeOldest(): void {
    const segment = must(this.#segments.shift());
    this.#freeing = this.#freeing.then(async (isOrdered) => {
      if (!isOrdered) return false;
      try {
        await this.#free(segment);
        return true;
      } catch {
        return false;
      }
    });
  }

  async #free(segment: Segment): Promise<void> {
    const name = segmentName(segment.number);
    await segment.file.close();
    if (!this.#isWorthKeeping(segment.sizeBytes)) {
      await this.#disk.remove(name);
      return;
    }
    const spare = `spare-${++this.#spareNumber}`;
    await this.#disk.rename(name, spare);
    this.#spares.push({ name: spare, sizeBytes: segment.sizeBytes });
  }

  /** Deletes the spares, after waiting for the segments that are being turned into spares. */
  async removeSpares(): Promise<void> {
    const segment = this.#segments.at(-1);
    this.#trimmed = segment && { segment, until: (segment.position + segment.sizeBytes) / 2 };
    await this.#making;
    await this.#freeing;
    for (const { name } of this.#spares.splice(0)) await this.#disk.remove(name);
  }

  async close(): Promise<void> {
    await this.#making;
    await this.#freeing;
    for (const segment of this.#segments) await segment.file.close();
  }
}
