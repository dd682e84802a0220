/** Tests Raft log recovery from corruption, from crashes while segments are released, and on a full disk. */
import { describe, expect, it } from 'vitest';
import { rangeId } from '../../../../base/ids.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import type { LogAppend, OpenedLog } from '../../../../storage/raftlog/raft-log-store.ts';
import { RaftLogStore } from '../../../../storage/raftlog/raft-log-store.ts';
import { crc32 } from '../../../../base/checksum.ts';
import { RecordWriter } from '../../../../storage/raftlog/record.ts';
import { LogCorruption } from '../../../../storage/raftlog/recovery.ts';
import {
  LogVersionError,
  SEGMENT_HEADER_BYTES,
  encodeSegmentHeader,
} from '../../../../storage/raftlog/segment-header.ts';
import { SimDisk } from '../../../../src/app/sim/disk.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { seededRandom, silentLogger } from '../../../../src/app/sim/world.ts';

const RANGE = rangeId(1);
const FIRST = 'log-0000000001';
const ports = {
  scheduler: {
    after: () => ({ cancel: () => undefined }),
    defer: (fn: () => void) => void setImmediate(fn),
    deferLast: (fn: () => void) => void setImmediate(fn),
    sleep: () => Promise.resolve(),
  },
  log: silentLogger,
  clock: nodeClock,
};

function open(disk: SimDisk, segmentBytes = 2048): Promise<OpenedLog> {
  return RaftLogStore.open(disk, { segmentBytes, segmentsMax: 3 }, ports);
}

function entry(index: number, size = 10): LogAppend {
  const data = Buffer.alloc(size, index & 255);
  return {
    rangeId: RANGE,
    truncateFrom: undefined,
    entries: [{ index, term: 1, data }],
    hardState: undefined,
  };
}

function indexes(opened: OpenedLog): number[] {
  return (opened.ranges.get(RANGE)?.entries ?? []).map(({ index }) => index);
}

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}

async function settle(): Promise<void> {
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
}

/** Writes a log with six syncs of two records each. Also returns the offset at which the written bytes end. */
async function written(then?: 'idle' | 'close'): Promise<{ disk: SimDisk; end: number }> {
  const disk = new SimDisk();
  const { store } = await open(disk);
  for (let index = 1; index <= 11; index += 2) {
    await store.append({ ranges: [entry(index), entry(index + 1)] });
  }
  const bytes = await disk.readAll(FIRST);
  let end = bytes!.length;
  while (bytes![end - 1] === 0) end--;
  if (then === 'close') await store.close();
  if (then === 'idle') for (let i = 0; i < 3; i++) await store.sealIfIdle();
  return { disk, end };
}

describe('a sync that failed', () => {
  it('leaves unsynced pages, which recovery makes durable after reading them', async () => {
    const { disk } = await written();
    const { store } = await open(disk);
    await store.append({ ranges: [entry(13)] });
    disk.failSyncs = true;
    await expect(store.append({ ranges: [entry(14), entry(15)] })).rejects.toThrow();
    disk.restart();
    expect(indexes(await open(disk))).toEqual(upTo(15));
    disk.crash(seededRandom(1), 0);
    expect(indexes(await open(disk))).toEqual(upTo(15));
  });
});

describe('corruption', () => {
  it('of any single bit is rejected, or truncates only the last batch if it is there', async () => {
    const { end } = await written();
    const kept = new Set<number>();
    for (let bit = 0; bit < end * 8; bit += 3) {
      const { disk } = await written();
      disk.flipBit(FIRST, bit >> 3, bit & 7);
      const result = await open(disk).then(indexes, (error: unknown) => error);
      if (Array.isArray(result)) {
        expect(result, `bit ${bit}`).toEqual(upTo(result.length));
        kept.add(result.length);
      } else expect(result, `bit ${bit}`).toBeInstanceOf(LogCorruption);
    }
    expect([...kept].sort((a, b) => a - b)).toEqual([10, 11]);
  });

  it('of the last batch is also rejected once the log has been idle or closed', async () => {
    const { disk: closed } = await written('close');
    const { disk: idle, end } = await written('idle');
    for (const disk of [closed, idle]) {
      disk.flipBit(FIRST, end - 5);
      await expect(open(disk)).rejects.toBeInstanceOf(LogCorruption);
    }
  });

  it('by zeros is rejected, not read as the end of the log, when later batches follow', async () => {
    const { end } = await written();
    for (let offset = 0; offset + 24 < end / 2; offset += 7) {
      const { disk } = await written();
      disk.erase(FIRST, offset, 24);
      await expect(open(disk), `offset ${offset}`).rejects.toBeInstanceOf(LogCorruption);
    }
  });

  it('at the start of an old segment is detected, however high its batch numbers are', async () => {
    const disk = new SimDisk();
    const writer = new RecordWriter();
    writer.beginSegment(1);
    for (let batch = 5_000_000; batch < 5_000_004; batch++) {
      writer.beginBatch(batch);
      writer.entry(RANGE, { index: batch, term: 1, data: Buffer.from('x') });
    }
    const start = { syncBatch: 5_000_000, place: 0, previousCount: 0 };
    const header = encodeSegmentHeader(1, start);
    await disk.replace(FIRST, Buffer.concat([header, writer.take(), Buffer.alloc(1000)]));
    expect(indexes(await open(disk))).toHaveLength(4);
    disk.flipBit(FIRST, SEGMENT_HEADER_BYTES + 12);
    await expect(open(disk)).rejects.toBeInstanceOf(LogCorruption);
  });

  it('of a segment other than the last is rejected', async () => {
    const disk = new SimDisk();
    const { store } = await open(disk);
    for (let index = 1; index <= 30; index++) await store.append({ ranges: [entry(index, 200)] });
    expect(store.segmentCount()).toBeGreaterThan(3);
    disk.erase(FIRST, 1000, 1048);
    await expect(open(disk)).rejects.toBeInstanceOf(LogCorruption);
  });

  it('that erases the start or all of the oldest segment is rejected', async () => {
    for (const from of [0, SEGMENT_HEADER_BYTES]) {
      for (const length of [8, 2048 - from]) {
        const disk = new SimDisk();
        const { store } = await open(disk);
        for (let i = 1; i <= 30; i++) await store.append({ ranges: [entry(i, 200)] });
        disk.erase(FIRST, from, length);
        await expect(open(disk), `${from}, ${length}`).rejects.toBeInstanceOf(LogCorruption);
      }
    }
  });

  it("that erases the whole second-to-last segment is detected from the last segment's header", async () => {
    const disk = new SimDisk();
    const { store } = await open(disk);
    for (let i = 1; store.segmentCount() < 3; i++) await store.append({ ranges: [entry(i, 200)] });
    disk.erase('log-0000000002', SEGMENT_HEADER_BYTES, 2048 - SEGMENT_HEADER_BYTES);
    disk.erase('log-0000000003', SEGMENT_HEADER_BYTES, 2048 - SEGMENT_HEADER_BYTES);
    await expect(open(disk)).rejects.toBeInstanceOf(LogCorruption);
  });

  it('is reported with its file and offset, and no file is removed', async () => {
    const { disk } = await written();
    disk.flipBit(FIRST, SEGMENT_HEADER_BYTES + 12);
    const names = await disk.list();
    await expect(open(disk)).rejects.toThrow(`${FIRST}, offset ${SEGMENT_HEADER_BYTES}:`);
    expect(await disk.list()).toEqual(names);
  });

  it('is distinguished from another format version, and includes a file that is not a log', async () => {
    const { disk } = await written();
    const bytes = Buffer.from((await disk.readAll(FIRST))!);
    bytes.writeUInt32BE(3, 4);
    bytes.writeUInt32BE(crc32(bytes, 0, SEGMENT_HEADER_BYTES - 4), SEGMENT_HEADER_BYTES - 4);
    await disk.replace(FIRST, bytes);
    await expect(open(disk)).rejects.toBeInstanceOf(LogVersionError);
    await disk.replace(FIRST, Buffer.alloc(2048, 0xaa));
    await expect(open(disk)).rejects.toBeInstanceOf(LogCorruption);
    expect(await disk.list()).toContain(FIRST);
  });

  it('by swapping two segments is rejected', async () => {
    const disk = new SimDisk();
    const { store } = await open(disk);
    for (let i = 1; i <= 30; i++) await store.append({ ranges: [entry(i, 200)] });
    await disk.rename(FIRST, 'x');
    await disk.rename('log-0000000002', FIRST);
    await disk.rename('x', 'log-0000000002');
    await expect(open(disk)).rejects.toBeInstanceOf(LogCorruption);
  });
});

describe('old data in a recycled segment', () => {
  it('is skipped in one pass, even if much of it looks like long records', async () => {
    const disk = new SimDisk();
    const opened = await open(disk, 1 << 21);
    await opened.store.append({ ranges: [entry(1)] });
    const bytes = await disk.readAll(FIRST);
    const file = await disk.open(FIRST);
    // Every second offset looks like a record of half a megabyte. Checksumming each of them would take hours.
    const record = [0, 9, 1, 9, 1, 9, 1, 9, 1, 9];
    const from = 4096;
    await file.writeDurably(from, Buffer.alloc((bytes?.length ?? 0) - from, Buffer.from(record)));
    expect(indexes(await open(disk, 1 << 21))).toEqual([1]);
  });
});

describe('a flush that spans two segments', () => {
  /**
   * Crashes with a random part of the write to each of the two files, and then restarts, appends more, and restarts
   * again.
   */
  it('is truncated wherever it was torn, and later appends are not mistaken for corruption', async () => {
    for (let seed = 1; seed <= 300; seed++) {
      const random = seededRandom(seed);
      const disk = new SimDisk();
      let { store } = await open(disk);
      let index = 0;
      // Recycle segments first, so that stale bytes follow the new records.
      for (let i = 0; i < 30; i++) {
        await store.append({ ranges: [entry(++index, random.int(50, 300))] });
        store.compact(RANGE, index);
        await settle();
      }
      for (let round = 0; round < 4; round++) {
        const burst = Array.from({ length: 14 }, (_, i) =>
          entry(index + i + 1, random.int(50, 300)),
        );
        // Allow a few syncs, because creating a segment also syncs its header.
        let allowed = random.int(0, 4);
        disk.beforeSync = () =>
          allowed-- > 0 ? Promise.resolve() : new Promise<void>(() => undefined);
        void store.append({ ranges: burst });
        await settle();
        disk.crash(random, random.next());
        disk.beforeSync = () => Promise.resolve();
        const opened = await open(disk).catch((error: unknown) => {
          throw new Error(`seed ${seed}, round ${round}: ${String(error)}`);
        });
        store = opened.store;
        const found = indexes(opened);
        expect(found.at(-1) ?? 0, `seed ${seed}`).toBeGreaterThanOrEqual(index);
        index = found.at(-1) ?? index;
        for (let i = random.int(0, 12); i > 0; i--) {
          await store.append({ ranges: [entry(++index, random.int(50, 300))] });
          if (random.next() < 0.5) store.compact(RANGE, index);
          await settle();
        }
      }
    }
  });
});

describe('segments', () => {
  it('are released oldest first, so that a crash leaves no gap', async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const random = seededRandom(seed);
      const disk = new SimDisk();
      const { store } = await open(disk);
      for (let index = 1; index <= 40; index++) await store.append({ ranges: [entry(index, 200)] });
      // Give each directory operation a random delay.
      disk.beforeChange = async () => {
        for (let i = random.int(0, 6); i > 0; i--) await new Promise((r) => setImmediate(r));
      };
      store.compact(RANGE, 38);
      for (let i = random.int(0, 20); i > 0; i--) await new Promise((r) => setImmediate(r));
      disk.crash(random, 0.5);
      disk.beforeChange = () => undefined;
      const found = indexes(await open(disk));
      expect(found.at(-1), `seed ${seed}`).toBe(40);
      expect(found, `seed ${seed}`).toEqual(upTo(40).slice(-found.length));
    }
  });

  it('are kept until the records that supersede theirs are durable', async () => {
    const disk = new SimDisk();
    const { store } = await open(disk);
    const vote = (term: number): LogAppend => ({
      rangeId: RANGE,
      truncateFrom: undefined,
      entries: [],
      hardState: { term, vote: 1 },
    });
    await store.append({ ranges: [vote(5)], clockCeiling: 50 as Timestamp });
    for (let index = 1; index <= 12; index++) await store.append({ ranges: [entry(index, 200)] });
    disk.beforeSync = () => new Promise(() => undefined);
    void store.append({ ranges: [vote(6)], clockCeiling: 60 as Timestamp });
    await settle();
    store.compact(RANGE, 13);
    await settle();
    disk.crash(seededRandom(1), 0);
    disk.beforeSync = () => Promise.resolve();
    const { ranges, clockCeiling } = await open(disk);
    expect(ranges.get(RANGE)?.hardState).toEqual({ term: 5, vote: 1 });
    expect(clockCeiling).toBe(50);
  });

  it('are not pinned by an idle range, whose few entries are copied forward', async () => {
    const disk = new SimDisk();
    const { store } = await open(disk);
    const quiet = rangeId(9);
    const of = (index: number, term: number, truncateFrom?: number): LogAppend => ({
      rangeId: quiet,
      truncateFrom,
      hardState: undefined,
      entries: [{ index, term, data: Buffer.from(`${index} of ${term}`) }],
    });
    for (const index of [1, 2, 3, 4, 5]) await store.append({ ranges: [of(index, 1)] });
    store.compact(quiet, 2);
    await store.append({ ranges: [of(4, 2, 4)] });
    let index = 0;
    const busy = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i++) {
        index++;
        await store.append({ ranges: [entry(index, 200)] });
        store.compact(RANGE, index);
        await settle();
      }
    };
    await busy(60);
    expect(store.segmentCount()).toBeLessThan(8);
    const expected = [
      { index: 2, term: 1, data: Buffer.from('2 of 1') },
      { index: 3, term: 1, data: Buffer.from('3 of 1') },
      { index: 4, term: 2, data: Buffer.from('4 of 2') },
    ];
    const span = { from: 2, to: 100, bytesMax: 1000 };
    expect(await store.read(quiet, span)).toEqual(expected);
    disk.crash(seededRandom(1), 0);
    const opened = await open(disk);
    expect(opened.ranges.get(quiet)?.entries).toEqual(expected);
    expect(await opened.store.read(quiet, span)).toEqual(expected);
    // Appending after the copied entries, and overwriting some of them, must work as if they had never moved.
    await opened.store.append({ ranges: [of(5, 3)] });
    await opened.store.append({ ranges: [of(3, 4, 3)] });
    const last = await open(disk);
    const terms = last.ranges.get(quiet)?.entries.map(({ index: at, term }) => [at, term]);
    expect(terms).toEqual([
      [2, 1],
      [3, 4],
    ]);
  });

  it('are recycled, even across restarts, and their old contents are ignored', async () => {
    const disk = new SimDisk();
    let { store } = await open(disk);
    let made = 0;
    const create = disk.create.bind(disk);
    disk.create = (name, size) => {
      made++;
      return create(name, size);
    };
    let index = 0;
    for (let round = 0; round < 12; round++) {
      for (let i = 0; i < 60; i++) {
        index++;
        await store.append({ ranges: [entry(index, (index * 37) % 200)] });
        store.compact(RANGE, index);
        await settle();
      }
      disk.crash(seededRandom(round + 1), 0);
      const opened = await open(disk);
      expect(indexes(opened).at(-1)).toBe(index);
      store = opened.store;
    }
    // About 85 segments have been filled, so most were reused.
    expect(made).toBeLessThan(40);
    expect((await disk.list()).length).toBeLessThan(8);
  });

  it('are sized to fit a record that exceeds the segment size', async () => {
    const disk = new SimDisk();
    const { store } = await open(disk);
    await store.append({ ranges: [entry(1, 10), entry(2, 9000), entry(3, 10)] });
    const opened = await open(disk);
    expect(indexes(opened)).toEqual([1, 2, 3]);
    expect(opened.ranges.get(RANGE)?.entries[1]?.data).toHaveLength(9000);
  });

  it('are not allocated over and over when the disk is full', async () => {
    const disk = new SimDisk();
    const { store } = await open(disk);
    await store.append({ ranges: [entry(1)] });
    let attempts = 0;
    disk.create = () => {
      attempts++;
      return Promise.reject(new Error('no room'));
    };
    for (let index = 2; index <= 8; index++) {
      await store.append({ ranges: [entry(index, 150)] });
      await settle();
    }
    expect(attempts).toBeLessThanOrEqual(1);
    await expect(store.append({ ranges: [entry(9, 1500)] })).rejects.toThrow('cannot be written');
    await expect(store.append({ ranges: [entry(9)] })).rejects.toThrow('cannot be written');
  });
});
