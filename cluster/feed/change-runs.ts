/**
 * Groups the changes of a page by commit timestamp, without decoding them. The reader sorts and spills these runs
 * instead of single changes, which costs a large transaction one item for every few hundred rows.
 *
 * A run comes from one span of the frontier. No other run with its timestamp has a key in that span, so runs that are
 * sorted by timestamp and first key yield their changes in order of timestamp and key. If the feed orders changes by
 * rank, the same holds within each rank.
 */
import { must } from '../../base/assert.ts';
import { bulkSizes } from '../../base/bulk-sizes.ts';
import { asBuffer, ByteReader, copyBytes } from '../../base/bytes.ts';
import type { SpoolFormat } from '../../base/collections/sorted-spool.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import { RANK, type FeedChange } from '../../base/kv/kv-feed.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { timestampBytes } from '../../storage/mvcc/mvcc-key.ts';
import {
  keyOfChange,
  rankOfEncoded,
  readChange,
  skipChange,
  type FeedSection,
} from '../protocol/bodies/feeds.ts';
import { threshold } from '../../base/thresholds.ts';

export interface ChangeRun {
  readonly ts: Timestamp;
  /** 0 unless the feed orders changes by rank. */
  readonly rank: number;
  readonly count: number;
  /** The output of `writeChange` for each change, in key order. */
  readonly bytes: Buffer;
}

/** A run that is being collected. `bounds` has the start and the end of each of its parts in the page. */
interface OpenRun {
  readonly ts: Timestamp;
  readonly rank: number;
  count: number;
  length: number;
  readonly bounds: number[];
}

/** The size that a decoded change counts for, apart from its bytes. It bounds the number of changes in a batch. */
const CHANGE_BYTES = 128;
/** A batch ends after a run, so runs are a fraction of its size. */
const RUNS_PER_BATCH = threshold('change-runs.RUNS_PER_BATCH', 8, 1);

export const IN_COMMIT_ORDER: SpoolFormat<ChangeRun> = {
  keyOf: ({ ts, rank, bytes }) => `${timestampBytes(ts)}${rank}${keyOfChange(bytes, 0)}` as Key,
  sizeOf: ({ count, bytes }) => bytes.length + count * CHANGE_BYTES,
  write(out, { ts, rank, count, bytes }) {
    out.f64(ts);
    out.u8(rank);
    out.varint(count);
    out.bytes(bytes);
  },
  read: (from) => ({
    ts: from.f64() as Timestamp,
    rank: from.u8(),
    count: from.varint(),
    bytes: from.bytes(),
  }),
};

export function decodeRuns(runs: readonly ChangeRun[]): FeedChange[] {
  const changes: FeedChange[] = [];
  for (const { bytes } of runs)
    for (const reader = new ByteReader(bytes); reader.remaining > 0;)
      changes.push(readChange(reader));
  return changes;
}

/** Reads the changes of a section in key order. */
export class SectionReader {
  readonly section: FeedSection;
  readonly #page: Buffer;
  readonly #reader: ByteReader;
  readonly #isByRank: boolean;
  #isInTables = false;

  constructor(section: FeedSection, isByRank: boolean) {
    this.#isByRank = isByRank;
    this.section = section;
    this.#page = asBuffer(section.changes ?? new Uint8Array());
    this.#reader = new ByteReader(this.#page);
  }

  /** Reads on up to the key `end`, and appends the runs of those changes that are above `after`. */
  takeRuns(end: Key, after: Timestamp, out: ChangeRun[]): void {
    const reader = this.#reader;
    const isToEnd = end >= this.section.end;
    const runBytes = bulkSizes.feedBatchBytes.value / RUNS_PER_BATCH.value;
    const opens = Object.values(RANK).map(() => new Map<Timestamp, OpenRun>());
    while (reader.remaining > 0 && (isToEnd || keyOfChange(this.#page, reader.offset) < end)) {
      const start = reader.offset;
      const ts = skipChange(reader);
      if (ts <= after) continue;
      const rank = this.#isByRank ? this.#rankAt(start) : 0;
      const open = must(opens[rank]);
      let run = open.get(ts);
      if (run === undefined) open.set(ts, (run = { ts, rank, count: 0, length: 0, bounds: [] }));
      if (run.bounds.at(-1) === start) run.bounds[run.bounds.length - 1] = reader.offset;
      else run.bounds.push(start, reader.offset);
      run.count++;
      run.length += reader.offset - start;
      if (run.length + run.count * CHANGE_BYTES < runBytes) continue;
      out.push(this.#finish(run));
      open.delete(ts);
    }
    for (const open of opens) for (const run of open.values()) out.push(this.#finish(run));
  }

  #rankAt(offset: number): number {
    this.#isInTables ||= keyOfChange(this.#page, offset) >= TABLES_SPAN.start;
    return rankOfEncoded(this.#page, offset, this.#isInTables);
  }

  #finish({ ts, rank, count, length, bounds }: OpenRun): ChangeRun {
    if (bounds.length === 2)
      return { ts, rank, count, bytes: this.#page.subarray(bounds[0], bounds[1]) };
    const bytes = Buffer.allocUnsafe(length);
    for (let i = 0, at = 0; i < bounds.length; i += 2)
      at = copyBytes(this.#page, bounds[i] ?? 0, bounds[i + 1] ?? 0, bytes, at);
    return { ts, rank, count, bytes };
  }
}
