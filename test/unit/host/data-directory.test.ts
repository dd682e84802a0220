/**
 * Checks that other users have no access to a data directory, whether it is new or an older version left it readable.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { makeDataDirectory } from '../../../src/app/host/directory/data-directory.ts';
import { LACKS } from '../../support/systems.ts';

const withModes = it.skipIf(LACKS.fileModes);
let dir = '';

beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-modes-'));
});
afterEach(() => {
  vi.restoreAllMocks();
  fs.rmSync(dir, { recursive: true });
});

function modesOf(...names: string[]): string[] {
  return names.map((name) => (fs.statSync(path.join(dir, name)).mode & 0o7777).toString(8));
}

function fillAsOlderVersion(mode: number): void {
  fs.mkdirSync(path.join(dir, 'raft'));
  fs.chmodSync(path.join(dir, 'raft'), 0o755);
  for (const name of ['raft/log-1', 'node.json', 'notes.txt']) {
    fs.writeFileSync(path.join(dir, name), '');
    fs.chmodSync(path.join(dir, name), 0o644);
  }
  fs.chmodSync(dir, mode);
}

withModes('creates a directory and its parents for the owner only', () => {
  makeDataDirectory(path.join(dir, 'a/b'));
  expect(modesOf('a', 'a/b')).toEqual(['700', '700']);
});

withModes(
  "restricts permissions on an existing directory and its data, but not on the user's files",
  () => {
    fillAsOlderVersion(0o755);
    makeDataDirectory(dir);
    expect(modesOf('.', 'raft', 'raft/log-1', 'node.json')).toEqual(['700', '700', '600', '600']);
    expect(modesOf('notes.txt')).toEqual(['644']);
  },
);

withModes("keeps a shared directory's permissions, restricts the data in it, and warns", () => {
  fillAsOlderVersion(0o1777);
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  makeDataDirectory(dir);
  expect(modesOf('.', 'raft', 'node.json')).toEqual(['1777', '700', '600']);
  expect(write).toHaveBeenCalledWith(expect.stringContaining(`other users can list ${dir}`));
});

withModes('restricts the data in a directory that is already private', () => {
  fillAsOlderVersion(0o700);
  makeDataDirectory(dir);
  expect(modesOf('raft', 'raft/log-1', 'node.json')).toEqual(['700', '600', '600']);
});

withModes('restricts the target of a symlinked entry, but changes nothing inside it', () => {
  fillAsOlderVersion(0o755);
  fs.mkdirSync(path.join(dir, 'data'));
  fs.symlinkSync('../raft', path.join(dir, 'data/raft'));
  fs.symlinkSync('../notes.txt', path.join(dir, 'raft/notes'));
  fs.symlinkSync('missing', path.join(dir, 'data/state'));
  fs.symlinkSync('log', path.join(dir, 'data/log'));
  makeDataDirectory(path.join(dir, 'data'));
  expect(modesOf('raft', 'raft/log-1', 'notes.txt', '.')).toEqual(['700', '644', '644', '755']);
});

withModes('keeps the permissions of a shared directory that a symlink points to, and warns', () => {
  fillAsOlderVersion(0o1777);
  fs.mkdirSync(path.join(dir, 'data'));
  fs.symlinkSync('..', path.join(dir, 'data/raft'));
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  makeDataDirectory(path.join(dir, 'data'));
  expect(modesOf('.', 'notes.txt')).toEqual(['1777', '644']);
  expect(write).toHaveBeenCalledWith(expect.stringContaining('other users can list'));
});

withModes.each(['EPERM', 'ENOSYS', 'no error'])(
  'warns and starts if chmod does nothing (%s)',
  (code) => {
    fillAsOlderVersion(0o755);
    vi.spyOn(fs, 'chmodSync').mockImplementation(() => {
      if (code !== 'no error') throw Object.assign(new Error(code), { code, syscall: 'chmod' });
    });
    const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    makeDataDirectory(dir);
    expect(write).toHaveBeenCalledExactlyOnceWith(expect.stringContaining(`can list ${dir}:`));
  },
);
