/** Long reads from the engine take turns, because no statement is charged for their rows until they end. */
import { expect, it } from 'vitest';
import { makeAttemptId, nodeId, rangeId } from '../../../../base/ids.ts';
import type { Key } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { encodeChunk } from '../../../../storage/codec/write-chunk.ts';
import { MemEngine } from '../../../../storage/engine/mem-engine.ts';
import { stagedKey } from '../../../../storage/mvcc/mvcc-key.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';
import { ManualScheduler, settle } from '../../../support/manual-scheduler.ts';

const ROWS = 200;
const NOW = 1000 as Timestamp;
const keyAt = (i: number): Key => `k${String(i).padStart(3, '0')}` as Key;
const ALL = { start: keyAt(0), end: keyAt(ROWS) };

it.each(['heads', 'an extent'])(
  'limits the readers of %s, and lets a short scan pass',
  async (form) => {
    const engine = new MemEngine();
    await engine.open();
    const store = await MvccStore.open(new ManualScheduler('automatic'), engine, {
      extentBytesMin: form === 'heads' ? Infinity : 1,
      headCacheBytes: 0,
      pageBytes: 0,
    });
    const id = makeAttemptId(100 as Timestamp, nodeId(1), 0);
    const name = stagedKey(rangeId(1), id, 0);
    const rows = Array.from({ length: ROWS }, (_, i) => ({
      key: keyAt(i),
      value: Buffer.from('a'),
    }));
    store.stage(name, encodeChunk(rows));
    await store.applyStaged([name], 100 as Timestamp, id);
    for (let i = 0; i < 2; i++) await store.checkpoint(() => []);

    const disk = Promise.withResolvers();
    let longReads = 0;
    const iterate = engine.iterate.bind(engine);
    engine.iterate = (...range) => {
      const cursor = iterate(...range);
      const nextBatch = async (count: number) => {
        if (count > 16) {
          longReads++;
          await disk.promise;
        }
        return cursor.nextBatch(count);
      };
      return { nextBatch, close: () => cursor.close() };
    };
    const reads = Array.from({ length: 20 }, async () => store.readPages(ALL, NOW));
    await settle();
    expect(longReads).toBe(4);
    expect((await store.scan({ start: keyAt(5), end: keyAt(8) }, NOW)).rows).toHaveLength(3);
    disk.resolve(undefined);
    for (const { packed } of await Promise.all(reads))
      expect(packed.map(({ count }) => count)).toEqual([ROWS]);
  },
);
