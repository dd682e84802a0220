/** Checks that LevelDB's files shrink after rows are garbage collected or purged, without any further write. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { makeAttemptId, nodeId, rangeId } from '../../../../base/ids.ts';
import type { Key } from '../../../../base/span.ts';
import { prefixSpan } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { seededRandom } from '../../../../src/app/sim/world.ts';
import { encodeChunk } from '../../../../storage/codec/write-chunk.ts';
import { LevelEngine } from '../../../../storage/engine/level-engine.ts';
import { localKey, stagedKey } from '../../../../storage/mvcc/mvcc-key.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';
import type { CollectCursor } from '../../../../storage/mvcc/mvcc-types.ts';
import { ManualScheduler } from '../../../support/manual-scheduler.ts';

const root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-space-'));
afterAll(() => fs.rmSync(root, { recursive: true }));

const KEYS = Array.from({ length: 400 }, (_, i) => `table:${1000 + i}` as Key);
const NEIGHBOUR = 'u' as Key;
const random = seededRandom(1);
const incompressible = (): Buffer => Buffer.alloc(2500).map(() => random.int(0, 255)) as Buffer;
const ts = (value: number): Timestamp => value as Timestamp;
const idOf = (value: number) => makeAttemptId(ts(value), nodeId(1), 0);
const local = () => [{ key: localKey(rangeId(1), 'state'), value: Buffer.from('x') }];

async function rewrite(store: MvccStore, value: Buffer | null, threshold: number): Promise<void> {
  store.apply(
    KEYS.map((key) => ({ key, value })),
    ts(20),
    idOf(20),
  );
  await store.checkpoint(local, () => ts(threshold));
  let from: CollectCursor | undefined;
  do from = (await store.collect({ highest: ts(20), of: () => ts(20) }, from)).resume;
  while (from !== undefined);
}

const REMOVALS: Record<string, (store: MvccStore) => Promise<unknown>> = {
  'deleted by way of the history': (store) => rewrite(store, null, 0),
  'deleted below the threshold': (store) => rewrite(store, null, 20),
  'replaced by small rows': (store) => rewrite(store, Buffer.from('x'), 20),
  purged: (store) => store.purge(prefixSpan('t' as Key), () => true),
};

it.each(Object.entries(REMOVALS))('frees the files of rows that were %s', async (_, remove) => {
  const dir = fs.mkdtempSync(path.join(root, 'state-'));
  const bytes = (): number =>
    fs.readdirSync(dir).reduce((sum, name) => sum + fs.statSync(path.join(dir, name)).size, 0);
  const engine = new LevelEngine(dir);
  await engine.open();
  const store = await MvccStore.open(new ManualScheduler('automatic'), engine);
  // Half of the rows are stored as an extent.
  const rows = KEYS.map((key) => ({ key, value: incompressible() }));
  const part = stagedKey(rangeId(1), idOf(10), 0);
  store.stage(part, encodeChunk(rows.slice(0, 200)));
  await store.applyStaged([part], ts(10), idOf(10));
  store.unstage(part);
  store.apply(
    [...rows.slice(200), { key: NEIGHBOUR, value: Buffer.from('stays') }],
    ts(10),
    idOf(10),
  );
  await store.checkpoint(local);
  await store.checkpoint(local);
  expect(bytes()).toBeGreaterThan(1_000_000);
  await store.flushEngine();
  await remove(store);
  await store.compact('busy', () => false);
  expect(bytes()).toBeLessThan(100_000);
  expect(await store.get(NEIGHBOUR, ts(30))).toEqual(Buffer.from('stays'));
  await engine.close();
});

it("collects garbage in an idle range whose GC threshold stays below a shared list's due time", async () => {
  const engine = new LevelEngine(fs.mkdtempSync(path.join(root, 'state-')));
  await engine.open();
  const store = await MvccStore.open(new ManualScheduler('automatic'), engine);
  for (const [key, value, at] of [
    ['idle', 'a', 1],
    ['idle', null, 2],
    ['busy', 'a', 3],
    ['busy', 'b', 90],
  ] as const) {
    store.apply([{ key: key as Key, value: value && Buffer.from(value) }], ts(at), idOf(at));
  }
  await store.checkpoint(local);
  const of = (key: Key): Timestamp => ts(key === 'idle' ? 5 : 100);
  expect((await store.collect({ highest: ts(100), of })).deletedCount).toBe(3);
  expect(store.hasGarbageDue(ts(100))).toBe(false);
  await engine.close();
});
