/** Follows the manifest of a real LevelDB database. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { must } from '../../../../base/assert.ts';
import { NodeDisk } from '../../../../base/env/node/disk/node-disk.ts';
import { LevelEngine } from '../../../../storage/engine/level-engine.ts';
import { LiveTables } from '../../../../storage/engine/live-tables.ts';
import { ManifestParser } from '../../../../storage/engine/manifest.ts';

async function start() {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-manifest-'));
  const db = new LevelEngine(dir);
  onTestFinished(async () => {
    await db.close();
    fs.rmSync(dir, { recursive: true });
  });
  await db.open();
  /** A table's record has two keys, so long ones make records that cross the manifest's blocks. */
  const addTable = async (number: number): Promise<void> => {
    const key = `${number % 7}`.padEnd(9000 + number, 'k');
    await db.batch([{ key, value: Buffer.from('v') }], { sync: false });
    await db.compact('0', '9');
  };
  const onDisk = (): string[] => fs.readdirSync(dir).filter((name) => name.endsWith('.ldb'));
  return { dir, db, addTable, onDisk, live: new LiveTables(new NodeDisk(dir)) };
}

it('parses each byte of a growing manifest once, and starts again with a new one', async () => {
  const { db, addTable, onDisk, live } = await start();
  const add = vi.spyOn(ManifestParser.prototype, 'add');
  onTestFinished(() => add.mockRestore());
  for (let number = 0; number < 20; number++) {
    await addTable(number);
    expect((await live.read())?.tables.toSorted()).toEqual(onDisk());
  }
  const last = must(await live.read());
  expect(await live.read()).toBe(last);
  expect(last.manifestBytes).toBeGreaterThan(300_000);
  expect(add.mock.calls.reduce((sum, [bytes]) => sum + bytes.length, 0)).toBe(last.manifestBytes);
  await db.close();
  await db.open();
  await addTable(20);
  expect((await live.read())?.tables.toSorted()).toEqual(onDisk());
});

it('gives the same tables wherever the bytes are cut', async () => {
  const { dir, addTable, live } = await start();
  for (let number = 0; number < 20; number++) await addTable(number);
  const { manifest, tables } = must(await live.read());
  const bytes = fs.readFileSync(path.join(dir, manifest));
  for (const step of [997, 32_765, 32_768]) {
    const parser = new ManifestParser();
    for (let end = step; end < bytes.length + step; end += step)
      expect(parser.add(bytes.subarray(parser.offset, end))).toBe(true);
    expect([...parser.tables]).toEqual(tables.map((name) => parseInt(name, 10)));
  }
});
