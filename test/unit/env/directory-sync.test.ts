/**
 * Tests which files are synced on Linux, macOS and Windows. The syncs are real, and only the platform name is faked.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { syncDirectoryNow } from '../../../base/env/node/disk/directory-sync.ts';
import { NodeDisk } from '../../../base/env/node/disk/node-disk.ts';
import { LACKS, imitate } from '../../support/systems.ts';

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

it.for([
  ['linux', ['a.part w+', '. r', '. r', '. r']],
  ['darwin', ['a.part w+', '. r', '. r', '. r']],
  ['win32', ['a.part w+', 'a r+', 'b r+']],
] as const)(
  'makes new, renamed and removed files durable on %s',
  async ([system, expected], { skip }) => {
    skip(LACKS.directorySync && system !== 'win32');
    imitate(system);
    const disk = new NodeDisk(dir);
    await disk.replace('a', Buffer.from('x'));
    await disk.rename('a', 'b');
    await disk.remove('b');
    expect(synced).toEqual(expected);
  },
);

it('opens no directory on Windows when it syncs in place', () => {
  const file = path.join(dir, 'a');
  fs.writeFileSync(file, '');
  const open = vi.spyOn(fs, 'openSync');
  imitate('win32');
  syncDirectoryNow({ directory: dir });
  syncDirectoryNow({ directory: dir, file });
  expect(open.mock.calls).toEqual([[file, 'r+']]);
});

it.skipIf(LACKS.directorySync)('opens the directory on Linux when it syncs in place', () => {
  const open = vi.spyOn(fs, 'openSync');
  imitate('linux');
  syncDirectoryNow({ directory: dir, file: path.join(dir, 'a') });
  expect(open.mock.calls).toEqual([[dir, 'r']]);
});
