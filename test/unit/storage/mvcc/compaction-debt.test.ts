/** Tests which parts of a large engine are compacted, and how much at a time. */
import { expect, it } from 'vitest';
import type { Key } from '../../../../base/span.ts';
import { indexPrefix, tableSpan } from '../../../../base/kv/keyspace.ts';
import { MemEngine } from '../../../../storage/engine/mem-engine.ts';
import { CompactionDebt } from '../../../../storage/mvcc/maintenance/compaction-debt.ts';
import { headKey, historyPrefix } from '../../../../storage/mvcc/mvcc-key.ts';

const MIB = 2 ** 20;

/** Counts each entry as one MiB, and records the entries of each compaction. */
class LargeEngine extends MemEngine {
  readonly compacted: string[][] = [];
  readonly keys: string[] = [];

  override approximateSize(start: string, end: string): Promise<number> {
    return Promise.resolve(this.#keysIn(start, end).length * MIB);
  }

  compact(start: string, end: string): Promise<void> {
    this.compacted.push(this.#keysIn(start, end));
    return Promise.resolve();
  }

  #keysIn(start: string, end: string): string[] {
    return this.keys.filter((key) => start <= key && key < end);
  }
}

/** Returns `count` row keys that are unevenly distributed over the key space. */
function rowsOf(tableId: number, count: number): Key[] {
  const rowOf = (i: number): string => String(i ** 3).padStart(20, '0');
  return Array.from({ length: count }, (_, i) => (indexPrefix(tableId, 1) + rowOf(i)) as Key);
}

/** Creates an engine with the given keys. The first and last key of each group are recorded as deleted. */
async function withDebt(...groups: string[][]): Promise<[LargeEngine, CompactionDebt]> {
  const engine = new LargeEngine();
  await engine.open();
  const debt = new CompactionDebt(engine);
  for (const keys of groups) {
    engine.keys.push(...keys);
    await engine.batch(keys.map((key) => ({ key, value: Buffer.from('x') })));
    for (const key of [keys[0]!, keys.at(-1)!]) debt.note(key);
  }
  return [engine, debt];
}

it('compacts a large region in bounded pieces that cover it', async () => {
  const keys = rowsOf(100, 1000).map(headKey);
  const [engine, debt] = await withDebt(keys);
  await debt.pay('thorough', () => false, []);
  expect(engine.compacted.flat()).toEqual(keys);
  expect(Math.max(...engine.compacted.map(({ length }) => length))).toBeLessThanOrEqual(128);
  expect(engine.compacted.length).toBeLessThanOrEqual(16);
});

it('stops after the current piece', async () => {
  const [engine, debt] = await withDebt(rowsOf(100, 1000).map(headKey));
  await debt.pay('thorough', () => engine.compacted.length > 0, []);
  expect(engine.compacted.flat().length).toBeLessThanOrEqual(128);
});

it('compacts a table with few deletions only if it is in the requested spans', async () => {
  const own = [rowsOf(256, 100).map(headKey), rowsOf(256, 100).map(historyPrefix)];
  const [engine, debt] = await withDebt(...own, rowsOf(257, 100).map(headKey));
  await debt.pay('busy', () => false, [tableSpan(256)]);
  expect(engine.compacted).toEqual(own);
});
