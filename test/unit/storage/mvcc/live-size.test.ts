/** Compares the measured live rows of a span with the truth, on LevelDB, wherever the rows are stored. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { makeAttemptId, nodeId } from '../../../../base/ids.ts';
import type { Key } from '../../../../base/span.ts';
import { prefixSpan } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { TS_MAX } from '../../../../base/timestamp.ts';
import { LevelEngine } from '../../../../storage/engine/level-engine.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';
import { liveSizeOf } from '../../../../storage/mvcc/scan/live-size.ts';
import { ManualScheduler } from '../../../support/manual-scheduler.ts';

const ROWS = 80_000;
const VALUE = Buffer.from('a value that compresses well');

function keyOf(row: number): Key {
  return `\x10t${String(row).padStart(6, '0')}` as Key;
}

it('counts a small span, and estimates a large one from a part of its rows, also after mass deletes', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-live-size-'));
  const engine = new LevelEngine(directory);
  await engine.open();
  onTestFinished(async () => {
    await engine.close();
    rmSync(directory, { recursive: true });
  });
  const store = await MvccStore.open(new ManualScheduler('automatic'), engine);
  let now = 0;
  const write = (from: number, to: number, value: Buffer | null): void => {
    const ts = ++now as Timestamp;
    const writes = Array.from({ length: to - from }, (_, i) => ({ key: keyOf(from + i), value }));
    store.apply(writes, ts, makeAttemptId(ts, nodeId(1), 1));
  };
  let rowsRead = 0;
  const measure = () =>
    liveSizeOf(
      {
        headBytes: (span, precision) => store.headBytes(span, precision),
        async scan(span, options) {
          const found = await store.scan(span, TS_MAX, options);
          rowsRead += found.rows.length;
          return found;
        },
      },
      prefixSpan('\x10t' as Key),
    );
  const rowBytes = keyOf(0).length + VALUE.length;
  const expectNear = async (truth: number): Promise<void> => {
    rowsRead = 0;
    const { rows, bytes, isExact } = await measure();
    expect(isExact).toBe(false);
    expect(Math.abs(rows / truth - 1)).toBeLessThan(0.1);
    expect(Math.abs(bytes / (truth * rowBytes) - 1)).toBeLessThan(0.1);
    expect(rowsRead).toBeLessThan(ROWS / 2);
  };

  write(0, 9000, VALUE);
  write(0, 10, null);
  expect(await measure()).toEqual({ rows: 8990, bytes: 8990 * rowBytes, isExact: true });
  write(0, ROWS, VALUE);
  await expectNear(ROWS);
  await store.checkpoint(() => []);
  await expectNear(ROWS);
  write(5000, 65_000, null);
  await expectNear(ROWS - 60_000);
});
