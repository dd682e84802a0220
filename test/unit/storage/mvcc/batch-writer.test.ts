import { expect, it } from 'vitest';
import { CrashEngine } from '../../../../src/app/sim/crash-engine.ts';
import { BatchWriter } from '../../../../storage/mvcc/maintenance/batch-writer.ts';
import { ExtentEngine } from '../../../../storage/mvcc/extents/extent-engine.ts';
import { bulkSizes } from '../../../../base/bulk-sizes.ts';
import { GarbageLists } from '../../../../storage/mvcc/maintenance/garbage-list.ts';
import { HeadCache } from '../../../../storage/mvcc/cache/head-cache.ts';
import { ManualScheduler } from '../../../support/manual-scheduler.ts';

it('writes larger batches while a writer is waiting', async () => {
  const engine = new CrashEngine();
  await engine.open();
  const target = {
    engine: new ExtentEngine(engine, {
      blockBytes: bulkSizes.blockBytes.usual,
      extentBytesMin: bulkSizes.extentBytesMin.usual,
    }),
    heads: new HeadCache(0),
    lists: await GarbageLists.open(engine),
  };
  let isUrgent = false;
  const limits = { batchBytesMax: 1000, batchWritesMax: 10 };
  const out = new BatchWriter(target, new ManualScheduler('automatic'), limits, () => isUrgent);
  for (let i = 0; i < 10; i++) out.put(`k${i}`, Buffer.alloc(1));
  expect(out.isFull).toBe(true);
  isUrgent = true;
  expect(out.isFull).toBe(false);
  for (let i = 10; i < 40; i++) out.put(`k${i}`, Buffer.alloc(1));
  expect(out.isFull).toBe(true);
});
