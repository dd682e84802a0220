/** Checks that trimming the Raft log frees its files, and loses nothing that a restart needs. */
import { expect, it } from 'vitest';
import { rangeId } from '../../../../base/ids.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { silentLogger } from '../../../../src/app/sim/world.ts';
import { SimDisk } from '../../../../src/app/sim/disk.ts';
import type { LogOptions, OpenedLog } from '../../../../storage/raftlog/raft-log-store.ts';
import { RaftLogStore } from '../../../../storage/raftlog/raft-log-store.ts';
import { ManualScheduler } from '../../../support/manual-scheduler.ts';

const [BUSY, QUIET] = [rangeId(1), rangeId(2)];

function open(disk: SimDisk, options: Partial<LogOptions> = {}): Promise<OpenedLog> {
  const ports = {
    scheduler: new ManualScheduler('automatic'),
    log: silentLogger,
    clock: nodeClock,
  };
  return RaftLogStore.open(disk, { segmentBytes: 4096, segmentsMax: 100, ...options }, ports);
}

function append(
  store: RaftLogStore,
  range: typeof BUSY,
  index: number,
  size: number,
): Promise<void> {
  const entries = [{ index, term: 1, data: Buffer.alloc(size, index) }];
  const hardState = index === 1 ? { term: 1, vote: 1 } : undefined;
  return store.append({
    ranges: [{ rangeId: range, truncateFrom: undefined, entries, hardState }],
  });
}

it('keeps the live entries, votes and clock ceiling', async () => {
  const disk = new SimDisk();
  const { store } = await open(disk);
  await store.append({ ranges: [], clockCeiling: 500 as Timestamp });
  await append(store, QUIET, 1, 10);
  for (let index = 1; index <= 40; index++) await append(store, BUSY, index, 900);
  store.compact(BUSY, 30);
  await store.trim();
  expect(store.segmentCount()).toBe(3);
  expect(await store.read(BUSY, { from: 30, to: 31, bytesMax: 1 })).toHaveLength(1);
  store.compact(BUSY, 41);
  await store.trim();
  await store.close();
  expect(await disk.list()).toHaveLength(1);
  const { ranges, clockCeiling } = await open(disk);
  expect(clockCeiling).toBeGreaterThanOrEqual(500);
  expect([BUSY, QUIET].map((range) => ranges.get(range)?.hardState.term)).toEqual([1, 1]);
  expect(ranges.get(QUIET)?.entries.map(({ index }) => index)).toEqual([1]);
});

it('makes smaller segments while the disk is short of space', async () => {
  const disk = new SimDisk();
  const { store } = await open(disk, { segmentBytesMax: () => 1024 });
  await append(store, BUSY, 1, 10);
  const [name = ''] = await disk.list();
  expect((await disk.readAll(name))?.length).toBe(1024);
});

it('begins each start with a small segment, and prepares one of full size when that is half full', async () => {
  const disk = new SimDisk();
  for (const [i, entryBytes] of [10, 4 << 20].entries()) {
    const { store } = await open(disk, { segmentBytes: 9 << 20 });
    await append(store, BUSY, i + 1, entryBytes);
    await store.close();
  }
  const files = await Promise.all((await disk.list()).map((name) => disk.readAll(name)));
  expect(files.map((bytes) => bytes?.length)).toEqual([8 << 20, 8 << 20, 9 << 20]);
});
