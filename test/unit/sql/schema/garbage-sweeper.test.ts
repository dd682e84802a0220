/** More drop records than fit in one request. The test purges them while some nodes do not respond. */
import { expect, it, vi } from 'vitest';
import { garbageKey } from '../../../../sql/catalog/store/catalog-keys.ts';
import { encodeGarbage } from '../../../../sql/catalog/store/descriptor-codec.ts';
import { GarbageSweeper } from '../../../../sql/objects/table/indexes/garbage-sweeper.ts';
import { nodeId } from '../../../../base/ids.ts';
import { LocalKv } from '../../../support/local-kv.ts';

const COUNT = 2100;

it('has each node purge all spans, even if another node does not respond', async () => {
  const kv = new LocalKv();
  const txn = kv.begin({ txnMaxBytes: 1 << 24, signal: new AbortController().signal });
  for (let tableId = 1; tableId <= COUNT; tableId++) {
    await txn.put(garbageKey(tableId, 1), encodeGarbage({ tableId, indexId: 1 }), undefined);
  }
  await txn.commit();
  const removed = new Map([1, 2, 3].map((id) => [id, new Set<string>()]));
  let silent: number[] = [];
  const purge = vi.spyOn(kv.space, 'purge').mockImplementation((spans) => {
    for (const [id, starts] of removed) {
      if (!silent.includes(id)) for (const { start } of spans) starts.add(start);
    }
    return Promise.resolve({ isRemoved: spans.map(() => true), silent: silent.map(nodeId) });
  });
  const sweeper = new GarbageSweeper(kv, {
    scheduler: { after: () => ({ cancel: () => undefined }) },
  });
  const removedWithout = async (...ids: number[]): Promise<number[]> => {
    silent = ids;
    for (let i = 0; i < 4; i++) await sweeper.sweep();
    return [...removed.values()].map(({ size }) => size);
  };

  expect(await removedWithout(2, 3)).toEqual([COUNT, 0, 0]);
  expect(purge).toHaveBeenLastCalledWith([]);
  expect(await removedWithout(3)).toEqual([COUNT, COUNT, 0]);
  expect(await removedWithout()).toEqual([COUNT, COUNT, COUNT]);
  purge.mockClear();
  await sweeper.sweep();
  expect(purge).not.toHaveBeenCalled();
});
