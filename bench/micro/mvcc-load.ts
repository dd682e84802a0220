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
import process from 'node:process';
import type { Scheduler } from '../../base/env/env.ts';
import { makeAttemptId, nodeId, rangeId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, pointSpan } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { encodeChunk } from '../../storage/codec/write-chunk.ts';
import { LevelEngine } from '../../storage/engine/level-engine.ts';
import { stagedKey } from '../../storage/mvcc/mvcc-key.ts';
import { MvccStore } from '../../storage/mvcc/mvcc-store.ts';
import { startTable } from '../table.ts';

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

const COLUMNS = ['µs per operation', 'heap MiB', 'external MiB', 'resident MiB'];
const printRow = startTable(['operation'.padEnd(32), ...COLUMNS]);

async function repeat(label: string, count: number, operation: () => unknown): Promise<void> {
  const startMs = performance.now();
  for (let i = 0; i < count; i++) {
    const result = operation();
    if (result instanceof Promise) await result;
  }
  report(label, count, startMs);
}

function report(label: string, count: number, startMs: number): void {
  const ms = performance.now() - startMs;
  const { heapUsed, external, rss } = process.memoryUsage();
  const mib = [heapUsed, external, rss].map((bytes) => Math.round(bytes / (1 << 20)));
  printRow([label, ((ms * 1000) / count).toFixed(2), ...mib.map(String)]);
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

const key = (): Key => name(random());
const now = (): Timestamp => ts as Timestamp;

await repeat('get, mostly engine', 100_000, () => store.get(key(), now()));
await repeat('apply of one row, random', 100_000, () =>
  store.apply([{ key: key(), value }], ++ts as Timestamp, id),
);
let started = performance.now();
checkpoint();
await settled();
report('checkpoint of the applied rows', 100_000, started);

await repeat('get, half in memory', 100_000, () => void store.get(key(), now()));
await repeat('validation of a point read', 200_000, () =>
  store.newerInMemory(pointSpan(key()), now()),
);
await repeat('scan of 10 rows', 2_000, () =>
  store.scan({ start: key(), end: KEY_MAX }, now(), { limitRows: 10 }),
);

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
