/** Tests the store of `file:` locations on a real directory. Failures of the file system are injected. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { NodeBackupPorts } from '../../../src/app/host/stores/node-backup-ports.ts';
import type { ObjectStore } from '../../../base/env/object-store.ts';
import {
  NEVER,
  namesIn,
  objectStoreContract,
  put,
  textOf,
} from '../../support/object-store-contract.ts';
import { LACKS, withSlashes } from '../../support/systems.ts';

let dir: string;
let root: string;
let store: ObjectStore;

const portsOf = () => new NodeBackupPorts({ backupDir: root }, dir);
const tree = () =>
  fs.readdirSync(root, { recursive: true, encoding: 'utf8' }).map(withSlashes).sort();
const failure = (code: string) => Object.assign(new Error(code), { code });

beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-stores-'));
  root = path.join(dir, 'new', 'backups');
  store = portsOf().open('file:a');
});

afterEach(() => {
  vi.useRealTimers();
  fs.rmSync(dir, { recursive: true });
});

describe('the contract', () => {
  objectStoreContract('file:', portsOf);
});

describe('the contract without hard links', () => {
  beforeEach(() => void vi.spyOn(fs.promises, 'link').mockRejectedValue(failure('EPERM')));
  objectStoreContract('file:', portsOf);
});

it('without hard links, a writer that pauses before its rename overwrites nothing', async () => {
  vi.spyOn(fs.promises, 'link').mockRejectedValue(failure('ENOTSUP'));
  const { rename } = fs.promises;
  vi.spyOn(fs.promises, 'rename').mockImplementationOnce(async (from, to) => {
    expect(await put(portsOf().open('file:a'), 'x', 'other')).toBe(true);
    return rename(from, to);
  });
  expect(await put(store, 'x', 'paused')).toBe(false);
  expect(await textOf(store, 'x')).toBe('other');
  expect(tree()).toEqual(['a', 'a/x']);
});

it('syncs the file before it gets its name, and its folders afterward', async () => {
  await put(store, 'first');
  const synced: string[] = [];
  const { open } = fs.promises;
  vi.spyOn(fs.promises, 'open').mockImplementation(async (file, ...rest) => {
    const handle = await open(file, ...rest);
    const name = withSlashes(path.relative(root, String(file))).replace(/~.*/, '~');
    vi.spyOn(handle, 'sync').mockImplementation(() => {
      synced.push(`${name} ${fs.existsSync(path.join(root, 'a/b/x'))}`);
      return Promise.resolve();
    });
    return handle;
  });
  await put(store, 'b/x');
  const afterward = LACKS.directorySync ? ['a/b/x true'] : ['a/b true', 'a true', ' true'];
  expect(synced).toEqual(['a/~ false', ...afterward]);
});

it('keeps files private, and removes empty folders', async () => {
  await put(store, 'b/c/x');
  for (const name of LACKS.fileModes ? [] : ['', ...tree()])
    expect(fs.statSync(path.join(root, name)).mode & 0o77).toBe(0);
  await store.remove('b/c/x', NEVER);
  expect(tree()).toEqual([]);
});

it.for([
  [failure('ENOSPC'), 'store_full'],
  [Object.assign(failure('UNKNOWN'), { errno: -os.constants.errno.EDQUOT }), 'store_full'],
  [failure('EROFS'), 'store_denied'],
  [failure('EIO'), 'store_unavailable'],
] as const)('%s gives %s and leaves nothing behind', async ([error, code], { skip }) => {
  skip(LACKS.quotaErrors && error.code === 'UNKNOWN');
  vi.spyOn(fs.promises, 'link').mockRejectedValue(error);
  const message = expect.stringContaining('"file:a/b/x"');
  await expect(put(store, 'b/x')).rejects.toMatchObject({ code, message });
  expect(tree()).toEqual([]);
});

it("stops before it takes the space that is reserved for the node's data", async () => {
  const space = Object.assign(fs.statfsSync(dir), {
    bsize: 1 << 20,
    frsize: 1 << 20,
    blocks: 100_000,
    bavail: 769,
  });
  vi.spyOn(fs.promises, 'statfs').mockResolvedValue(space);
  await expect(store.create('x', [Buffer.alloc(2 << 20)], NEVER)).rejects.toMatchObject({
    code: 'store_full',
  });
  expect(tree()).toEqual([]);
  expect(await put(store, 'small')).toBe(true);
});

it('removes stale temporary files, and lists no foreign ones', async () => {
  const temporary = (digit: string) => `a/~${digit.repeat(16)}.${digit.repeat(16)}.tmp`;
  fs.mkdirSync(path.join(root, 'a'), { recursive: true });
  for (const name of [temporary('0'), temporary('1'), 'a/my notes']) {
    fs.writeFileSync(path.join(root, name), '');
    if (name !== temporary('1')) fs.utimesSync(path.join(root, name), 0, 0);
  }
  await put(store, 'x');
  expect(tree()).toEqual(['a', 'a/my notes', 'a/x', temporary('1')]);
  expect(await namesIn(store)).toEqual(['x']);
});

it.skipIf(LACKS.symlinks)('does not follow symbolic links below the directory', async () => {
  const outside = path.join(dir, 'outside');
  fs.mkdirSync(outside);
  fs.writeFileSync(path.join(outside, 'x'), 'private');
  await put(store, 'own');
  for (const link of ['link', 'a/link']) fs.symlinkSync(outside, path.join(root, link));
  fs.symlinkSync(path.join(outside, 'x'), path.join(root, 'a/file'));
  const error = { code: 'bad_location' };
  for (const [linked, folder] of [
    [portsOf().open('file:link'), ''],
    [store, 'link/'],
  ] as const) {
    await expect(put(linked, `${folder}new/y`)).rejects.toMatchObject(error);
    await expect(textOf(linked, `${folder}x`)).rejects.toMatchObject(error);
    await expect(linked.remove(`${folder}x`, NEVER)).rejects.toMatchObject(error);
    await expect(namesIn(linked, folder)).rejects.toMatchObject(error);
  }
  await expect(textOf(store, 'file')).rejects.toMatchObject(error);
  expect(await put(store, 'file')).toBe(false);
  expect(await namesIn(store)).toEqual(['own']);
  expect(fs.readdirSync(outside)).toEqual(['x']);
  expect(fs.readFileSync(path.join(outside, 'x'), 'utf8')).toBe('private');
});

it('a hung file system occupies one thread, fails its callers, and can recover', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  let resume = (): void => undefined;
  const hung = new Promise<never>((_, reject) => (resume = () => reject(failure('EIO'))));
  const lstat = vi.spyOn(fs.promises, 'lstat').mockReturnValueOnce(hung);
  const controller = new AbortController();
  const outcomes = Promise.allSettled([
    store.create('x', [], controller.signal),
    put(store, 'y'),
    namesIn(store),
  ]);
  controller.abort(new Error('cancelled'));
  await vi.advanceTimersByTimeAsync(30_000);
  const stalled = { code: 'store_unavailable' };
  expect(await outcomes).toMatchObject([
    { reason: { message: 'cancelled' } },
    { reason: stalled },
    { reason: stalled },
  ]);
  await expect(textOf(store, 'x')).rejects.toMatchObject(stalled);
  expect(lstat).toHaveBeenCalledTimes(1);
  resume();
  await vi.advanceTimersByTimeAsync(0);
  expect(await put(store, 'z')).toBe(true);
  expect(tree()).toEqual(['a', 'a/z']);
});
