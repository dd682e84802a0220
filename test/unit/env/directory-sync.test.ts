/**
 * Tests which files are synced on Linux, macOS and Windows. The syncs are real, and only the platform name is faked.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { driveCacheFlush, syncDirectoryNow } from '../../../base/env/node/disk/directory-sync.ts';
import { NodeDisk } from '../../../base/env/node/disk/node-disk.ts';
import { LEVEL_ENGINE_DEFAULTS, LevelEngine } from '../../../storage/engine/level-engine.ts';

let dir = '';
/** One entry for each sync: the file's path within `dir`, and the flags that it was opened with. */
let synced: string[] = [];

beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-sync-'));
  synced = [];
  const { open } = fs.promises;
  vi.spyOn(fs.promises, 'open').mockImplementation(async (file, flags, mode) => {
    const handle = await open(file, flags, mode);
    const sync = handle.sync.bind(handle);
    handle.sync = () => {
      synced.push(`${path.relative(dir, String(file)) || '.'} ${flags}`);
      return sync();
    };
    return handle;
  });
});
afterEach(() => {
  vi.restoreAllMocks();
  fs.rmSync(dir, { recursive: true });
});

it.each([
  ['linux', ['a.part w+', '. r', '. r', '. r']],
  ['darwin', ['a.part w+', '. r', '. r', '. r']],
  ['win32', ['a.part w+', 'a r+', 'b r+']],
] as const)('makes new, renamed and removed files durable on %s', async (platform, expected) => {
  const disk = new NodeDisk(dir, platform);
  await disk.replace('a', Buffer.from('x'));
  await disk.rename('a', 'b');
  await disk.remove('b');
  expect(synced).toEqual(expected);
});

it('opens no directory on Windows when it syncs in place', () => {
  const file = path.join(dir, 'a');
  fs.writeFileSync(file, '');
  const open = vi.spyOn(fs, 'openSync');
  syncDirectoryNow({ directory: dir }, 'win32');
  syncDirectoryNow({ directory: dir, file }, 'win32');
  syncDirectoryNow({ directory: dir, file }, 'linux');
  expect(open.mock.calls).toEqual([
    [file, 'r+'],
    [dir, 'r'],
  ]);
});

it.each([
  ['darwin', ['. r']],
  ['linux', []],
] as const)(
  "flushes the drive's cache after a synced batch if %s needs it",
  async (platform, expected) => {
    const afterSync = driveCacheFlush(dir, platform);
    const engine = new LevelEngine(dir, { ...LEVEL_ENGINE_DEFAULTS, afterSync });
    await engine.open();
    const writes = [{ key: 'k', value: Buffer.from('v') }];
    await engine.batch(writes, { sync: false });
    expect(synced).toEqual([]);
    await engine.batch(writes, { sync: true });
    expect(synced).toEqual(expected);
    await engine.close();
  },
);
