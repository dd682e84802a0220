/**
 * Measures the hot paths of `MvccStore` on LevelDB: point reads from the memtable and the engine, short scans with and
 * without the head cache, validation, and applying writes. mvcc-load.ts covers loading and checkpoints. Durability is
 * not measured.
 *
 * Caveats: all data fits in the block cache, and half of the rows are also in the memtable.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, bench, describe } from 'vitest';
import { makeAttemptId, nodeId } from '../../base/ids.ts';
import { KEY_MAX, pointSpan } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { LevelEngine } from '../../storage/engine/level-engine.ts';
import { MvccStore } from '../../storage/mvcc/mvcc-store.ts';
import { codecOf } from '../../sql/exec/tables/table-codec.ts';
import { ACCOUNTS_TABLE, accountRow, cycle } from './accounts.ts';
import { immediateScheduler } from './immediate-scheduler.ts';

const ROWS = 20_000;
const codec = codecOf(ACCOUNTS_TABLE);

const directory = mkdtempSync(join(tmpdir(), 'quorate-bench-'));
const engine = new LevelEngine(directory);
await engine.open();
const store = await MvccStore.open(immediateScheduler, engine, {
  onCheckpointNeeded: () => undefined,
});
const writes = Array.from({ length: ROWS }, (_, i) => {
  const row = accountRow(1 + ((i * 7919) % ROWS));
  return { key: codec.primaryKey(row), value: codec.encodeValue(row) };
});
const attemptId = makeAttemptId(1 as Timestamp, nodeId(1), 1);
let ts = 1;
store.apply(writes, ts as Timestamp, attemptId);
store.disableCheckpointPacing();
await store.checkpoint(() => []);
// A flushed memtable stays in memory until the next checkpoint. After this second one, only the engine has the rows.
await store.checkpoint(() => []);
// A second store on the same engine, with no head cache. It is used only for reads.
const uncached = await MvccStore.open(immediateScheduler, engine, { headCacheBytes: 0 });
// Give every second row a newer version that exists only in the memtable.
store.apply(
  writes.filter((_, i) => i % 2 === 1),
  ++ts as Timestamp,
  attemptId,
);

afterAll(async () => {
  await engine.close();
  rmSync(directory, { recursive: true });
});

describe('mvcc over LevelDB', () => {
  const keys = writes.map(({ key }) => key);
  const now = (): Timestamp => ts as Timestamp;
  const inEngine = cycle(keys.filter((_, i) => i % 2 === 0));
  const inMemory = cycle(keys.filter((_, i) => i % 2 === 1));
  bench('get, engine', async () => {
    await store.get(inEngine(), now());
  });
  bench('get, memory', () => {
    void store.get(inMemory(), now());
  });
  bench('newest, memory', () => {
    store.newest(inMemory());
  });
  bench('validation of a point read', () => {
    store.newerInMemory(pointSpan(inMemory()), now());
  });
  const nextStart = cycle(keys);
  bench('scan of 10 rows, half in memory', async () => {
    await store.scan({ start: nextStart(), end: KEY_MAX }, now(), { limitRows: 10 });
  });
  const sorted = keys.toSorted();
  const hundreds = sorted.flatMap((start, i) => {
    const end = sorted[i + 100];
    return i % 100 !== 0 || end === undefined ? [] : [{ start, end }];
  });
  for (const [name, from] of [['cached', store] as const, ['from LevelDB', uncached] as const]) {
    const nextRow = cycle(hundreds.map(({ start }) => pointSpan(start)));
    bench(`scan of one row, ${name}`, async () => {
      await from.scan(nextRow(), 1 as Timestamp);
    });
    const nextHundred = cycle(hundreds);
    bench(`scan of 100 rows, ${name}`, async () => {
      await from.scan(nextHundred(), 1 as Timestamp);
    });
  }
  const nextWrite = cycle(writes.map((write) => [write]));
  // The iteration count is fixed, because no checkpoint empties the memtable here.
  bench(
    'apply of one row',
    () => {
      store.apply(nextWrite(), ++ts as Timestamp, attemptId);
    },
    { iterations: 20_000, time: 0, warmupTime: 0, warmupIterations: 1000 },
  );
});
