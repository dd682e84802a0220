/** Tests that frequent short reads load row pages, and that those pages include the writes made during the load. */
import { describe, expect, it } from 'vitest';
import { makeAttemptId, nodeId, rangeId } from '../../../../base/ids.ts';
import { isPromise } from '../../../../base/maybe-promise.ts';
import type { Key } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { encodeChunk } from '../../../../storage/codec/write-chunk.ts';
import { stagedKey } from '../../../../storage/mvcc/mvcc-key.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';
import { ManualScheduler, settle } from '../../../support/manual-scheduler.ts';
import { SlowEngine } from '../../../support/slow-engine.ts';

const ROWS = 100;
const NOW = 1000 as Timestamp;
const keyAt = (i: number): Key => `k${String(i).padStart(3, '0')}` as Key;
const idAt = (ts: number) => makeAttemptId(ts as Timestamp, nodeId(1), 0);

/** Returns a store whose rows are only in the engine, if `isFlushed`. Pages may cover rows 10 to 89. */
async function open(isExtent: boolean, pageBytes = 1 << 20, isFlushed = true) {
  const engine = new SlowEngine();
  await engine.open();
  const idle = async (): Promise<void> => {
    do await engine.release(0);
    while (!engine.isIdle);
  };
  const finish = async <T>(work: T | Promise<T>): Promise<T> => {
    let isDone = false;
    const done = Promise.resolve(work).finally(() => (isDone = true));
    while (!isDone) await engine.release(0);
    return done;
  };
  const sizes = { pageRows: 16, blockBytes: 64, extentBytesMin: isExtent ? 1 : Infinity };
  const store = await finish(
    MvccStore.open(new ManualScheduler('automatic'), engine, {
      ...sizes,
      headCacheBytes: 0,
      pageBytes,
    }),
  );
  const name = stagedKey(rangeId(1), idAt(100), 0);
  const rows = Array.from({ length: ROWS }, (_, i) => ({ key: keyAt(i), value: Buffer.from('a') }));
  store.stage(name, encodeChunk(rows));
  await store.applyStaged([name], 100 as Timestamp, idAt(100));
  const put = (i: number, value: string | null, ts: number): void => {
    const write = { key: keyAt(i), value: value === null ? null : Buffer.from(value) };
    store.apply([write], ts as Timestamp, idAt(ts));
  };
  const flush = async (): Promise<void> => {
    for (let i = 0; i < 2; i++) await finish(store.checkpoint(() => []));
  };
  if (isFlushed) await flush();
  const bounds = { start: keyAt(10), end: keyAt(90) };
  store.setPageBounds((key) => (key >= bounds.start && key < bounds.end ? bounds : undefined));
  /** Returns the values of three rows, and whether the scan needed the engine. */
  const scan = async (from: number, reverse = false): Promise<string> => {
    const span = { start: keyAt(from), end: keyAt(from + 3) };
    const batch = store.scan(span, NOW, { limitRows: 10, reverse });
    const values = (await finish(batch)).rows.map(({ value }) => Buffer.from(value).toString());
    return `${values.join('')} from ${isPromise(batch) ? 'the engine' : 'memory'}`;
  };
  return { store, engine, idle, put, flush, scan };
}

it.each(['gets in a memtable', 'scans in a memtable', 'a batch of single heads'])(
  'loads pages for %s',
  async (reads) => {
    const { store, idle, scan } = await open(false, undefined, reads.endsWith('heads'));
    const keys = Array.from({ length: 40 }, (_, i) => keyAt(30 + i));
    if (reads.startsWith('scans')) await Promise.all([scan(40), scan(50)]);
    else await store.getMany(keys, NOW);
    await idle();
    // Only a value from a page has no timestamp.
    if (reads.endsWith('heads')) expect(store.newestValue(keyAt(50), NOW)?.ts).toBe(0);
    else
      expect(isPromise(store.scanPacked({ start: keyAt(40), end: keyAt(50) }, NOW, 1000))).toBe(
        false,
      );
  },
);

describe.each([true, false])('short reads (rows in an extent: %s)', (isExtent) => {
  it('load the pages around them, within the bounds', async () => {
    const { idle, scan } = await open(isExtent);
    expect(await scan(50)).toBe('aaa from the engine');
    await idle();
    expect([await scan(40), await scan(80, true)]).toEqual(['aaa from memory', 'aaa from memory']);
    expect([await scan(8), await scan(88)]).toEqual(['aaa from the engine', 'aaa from the engine']);
  });

  it('see a write during the load, even one with an earlier timestamp than the page', async () => {
    for (let steps = 0; steps < 12; steps++) {
      const { store, engine, idle, put, scan } = await open(isExtent);
      put(0, 'z', 500);
      await scan(50);
      for (let i = 0; i < steps; i++) await engine.release(0);
      put(51, 'b', 400);
      await idle();
      expect(await scan(50)).toBe('aba from memory');
      expect(await store.get(keyAt(51), NOW)).toEqual(Buffer.from('b'));
    }
  });

  it('load a page again once its changes have left the memtables', async () => {
    const { idle, put, flush, scan } = await open(isExtent);
    await scan(50);
    await idle();
    put(50, 'b', 200);
    put(51, null, 201);
    expect(await scan(50)).toBe('ba from memory');
    await flush();
    expect(await scan(50)).toBe('ba from the engine');
    await idle();
    expect(await scan(50)).toBe('ba from memory');
  });

  it('stop stepping over the deleted rows of a page', async () => {
    const { store, idle, put, scan } = await open(isExtent);
    await scan(50);
    await idle();
    put(50, 'b', 200);
    put(51, null, 201);
    for (let i = 0; i < 100; i++) await scan(50);
    await idle();
    const stepped = store.deadKeysScanned;
    expect(await scan(50)).toBe('ba from memory');
    expect(store.deadKeysScanned).toBe(stepped);
    expect(await store.get(keyAt(51), 200 as Timestamp)).toEqual(Buffer.from('a'));
  });

  it('rarely load pages that the cache has no space for', async () => {
    const { engine, idle, scan } = await open(isExtent, 100);
    let loads = 0;
    for (let i = 0; i < 20; i++) {
      await scan(50);
      await settle();
      if (!engine.isIdle) loads++;
      await idle();
    }
    expect(loads).toBeGreaterThan(0);
    expect(loads).toBeLessThanOrEqual(10);
  });
});

it('point reads load pages only from extents, where they are slow', async () => {
  for (const isExtent of [true, false]) {
    const { store, idle, scan } = await open(isExtent);
    await store.get(keyAt(50), NOW);
    await idle();
    expect(await scan(50)).toBe(isExtent ? 'aaa from memory' : 'aaa from the engine');
  }
});

it('reads that arrive during a load earn further loads', async () => {
  const { store, idle, scan } = await open(true);
  const low = { start: keyAt(0), end: keyAt(50) };
  store.setPageBounds((key) => (key < low.end ? low : { start: low.end, end: keyAt(ROWS) }));
  for (const row of [20, 70]) void store.get(keyAt(row), NOW);
  await idle();
  await idle();
  expect([await scan(70), await scan(20)]).toEqual(['aaa from memory', 'aaa from memory']);
});

it('a large load does not delay the next one while the cache warms up', async () => {
  const { store, idle, scan } = await open(true);
  const low = { start: keyAt(0), end: keyAt(90) };
  store.setPageBounds((key) => (key < low.end ? low : { start: low.end, end: keyAt(ROWS) }));
  for (const row of [20, 95]) {
    await store.get(keyAt(row), NOW);
    await idle();
    await idle();
  }
  expect(await scan(95)).toBe('aaa from memory');
});
