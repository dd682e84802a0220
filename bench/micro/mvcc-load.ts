/**
 * Measures the hot paths of `MvccStore` on LevelDB under load: applying writes with checkpoints, point reads from the
 * memtable and the engine, short and long scans, and validation. It also shows whether memory stays within its bound.
 * Disk durability, contention and higher layers are not measured.
 *
 * Caveats: all data fits in the block cache, and one process has the machine to itself.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { makeAttemptId, nodeId, rangeId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, pointSpan } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { encodeChunk } from '../../storage/codec/write-chunk.ts';
import { LevelEngine } from '../../storage/engine/level-engine.ts';
import { stagedKey } from '../../storage/mvcc/mvcc-key.ts';
import { MvccStore } from '../../storage/mvcc/mvcc-store.ts';
import type { Scheduler } from '../../base/env/env.ts';

/** Deferred work runs in the next event-loop iteration, and timers never fire. */
const immediateScheduler: Scheduler = {
  after: () => ({ cancel: () => undefined }),
  defer: (fn) => void setImmediate(fn),
  deferLast: (fn) => void setImmediate(fn),
  sleep: () => Promise.reject(new Error('not used')),
};

const ROWS = Number(process.argv[2] ?? 200_000);

const directory = mkdtempSync(join(tmpdir(), 'quorate-bench-'));
const engine = new LevelEngine(directory);
await engine.open();
let running: Promise<void> | undefined;
const checkpoint = (): void => {
  running ??= store.checkpoint(() => []).finally(() => (running = undefined));
};
const store = await MvccStore.open(immediateScheduler, engine, {
  onCheckpointNeeded: () => setImmediate(checkpoint),
});

function name(row: number): Key {
  return `\x10\x01\x02\x01\x01${String(row).padStart(8, '0')}\x01` as Key;
}

function report(label: string, count: number, startMs: number): void {
  const ms = performance.now() - startMs;
  const { heapUsed, external, rss } = process.memoryUsage();
  const mib = [heapUsed, external, rss].map((bytes) => Math.round(bytes / (1 << 20)));
  console.log(
    `${label.padEnd(34)} ${((ms * 1000) / count).toFixed(2).padStart(9)} us/op` +
      `   heap ${mib[0]} external ${mib[1]} rss ${mib[2]} MiB`,
  );
}

async function settled(): Promise<void> {
  while (running !== undefined) await running;
}

let ts = 1;
const id = makeAttemptId(1 as Timestamp, nodeId(1), 1);
const value = Buffer.alloc(100, 'v');

for (const pass of ['load', 'overwrite']) {
  ts++;
  const parts: Key[] = [];
  for (let row = 0; row < ROWS;) {
    const writes = Array.from({ length: 8000 }, () => ({ key: name(row++), value }));
    const part = stagedKey(rangeId(1), id, parts.length);
    parts.push(part);
    if (store.isFull()) await store.whenNotFull();
    store.stage(part, encodeChunk(writes));
  }
  const started = performance.now();
  await store.applyStaged(parts, ts as Timestamp, id);
  for (const part of parts) store.unstage(part);
  report(`${pass}, staged parts`, ROWS, started);
  await settled();
  report(`${pass}, with its checkpoints`, ROWS, started);
}

let seed = 1;
function random(): number {
  seed = (seed * 1103515245 + 12345) % 2147483648;
  return seed % ROWS;
}

let started = performance.now();
for (let i = 0; i < 100_000; i++) await store.get(name(random()), ts as Timestamp);
report('get, mostly engine', 100_000, started);

started = performance.now();
for (let i = 0; i < 100_000; i++)
  store.apply([{ key: name(random()), value }], ++ts as Timestamp, id);
report('apply of one row, random', 100_000, started);
started = performance.now();
checkpoint();
await settled();
report('checkpoint of the applied rows', 100_000, started);

started = performance.now();
for (let i = 0; i < 100_000; i++) void store.get(name(random()), ts as Timestamp);
report('get, half in memory', 100_000, started);

started = performance.now();
for (let i = 0; i < 200_000; i++) store.newerInMemory(pointSpan(name(random())), ts as Timestamp);
report('validation of a point read', 200_000, started);

started = performance.now();
for (let i = 0; i < 2_000; i++) {
  await store.scan({ start: name(random()), end: KEY_MAX }, ts as Timestamp, { limitRows: 10 });
}
report('scan of 10 rows', 2_000, started);

started = performance.now();
let count = 0;
for (let start: Key | undefined = KEY_MIN; start !== undefined;) {
  const { rows, resume } = await store.scan({ start, end: KEY_MAX }, ts as Timestamp);
  count += rows.length;
  start = resume;
}
report('full scan, per row', count, started);

await engine.close();
rmSync(directory, { recursive: true });
