/** Tests the disk port on a real directory. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { NodeDisk } from '../../../base/env/node/disk/node-disk.ts';
import { LACKS } from '../../support/systems.ts';

let dir = '';

beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-disk-'));
});
afterEach(() => {
  fs.rmSync(dir, { recursive: true });
});

/** Blocks the event loop long enough that the next write is done in a thread instead of inline. */
function keepLoopBusy(): void {
  const until = performance.now() + 100;
  while (performance.now() < until);
}

/** Returns the path of one of this process's file descriptors, or undefined if it is closed. */
function pathOf(fd: string): string | undefined {
  try {
    return fs.readlinkSync(`/proc/self/fd/${fd}`);
  } catch {
    return undefined;
  }
}

describe('files', () => {
  it('do not end the process if they are dropped without being closed', () => {
    const module = new URL('../../../base/env/node/disk/node-disk.ts', import.meta.url);
    const script = `
      import { NodeDisk } from ${JSON.stringify(module)};
      const disk = new NodeDisk(${JSON.stringify(dir)});
      const files = [new WeakRef(await disk.create('a', 1)), new WeakRef(await disk.open('a'))];
      do await gc({ execution: 'async' });
      while (files.some((file) => file.deref() !== undefined));
      await gc({ execution: 'async' });
      await disk.list();`;
    const args = ['--expose-gc', '--input-type=module', '--eval', script];
    expect(spawnSync(process.execPath, args, { encoding: 'utf8' })).toMatchObject({
      status: 0,
      stderr: '',
    });
  });

  it('are preallocated with zeros, written at any offset, and read back', async () => {
    const disk = new NodeDisk(dir);
    const size = (1 << 20) + 77;
    const file = await disk.create('log-1', size);
    expect(await file.size()).toBe(size);
    // The blocks must be allocated, so the file must not be sparse.
    expect(fs.statSync(path.join(dir, 'log-1')).blocks * 512).toBeGreaterThanOrEqual(size);
    await file.writeDurably(1000, Buffer.from('hello'));
    expect((await file.read(999, 7)).toString('latin1')).toBe('\0hello\0');
    expect(await file.read(size - 3, 100)).toHaveLength(3);
    await file.close();
    const again = await disk.open('log-1');
    expect((await again.read(1000, 5)).toString()).toBe('hello');
    await again.close();
  });

  it('are written durably whether created or opened, and whether the event loop is idle or busy', async () => {
    const disk = new NodeDisk(dir);
    const made = await disk.create('log-1', 64);
    await made.writeDurably(8, Buffer.from('made'));
    await made.close();
    const file = await disk.open('log-1');
    await file.writeDurably(16, Buffer.from('idle'));
    keepLoopBusy();
    await file.writeDurably(24, Buffer.from('busy'));
    const text = fs.readFileSync(path.join(dir, 'log-1'), 'latin1');
    expect(text.replace(/\0+/g, ' ')).toBe(' made idle busy ');
    await file.close();
  });

  it.skipIf(LACKS.durableDsync)('finish a short write before they are closed', async () => {
    const disk = NodeDisk.inBackground(dir);
    await (await disk.create('log-1', 8)).close();
    const file = await disk.open('log-1');
    const { write } = fs;
    const oneByte = (
      fd: number,
      bytes: Buffer,
      from: number,
      _: number,
      at: number,
      done: () => void,
    ) => write(fd, bytes, from, 1, at, done);
    const spy = vi.spyOn(fs, 'write').mockImplementation(oneByte as typeof write);
    await Promise.all([file.writeDurably(2, Buffer.from('short')), file.close()]);
    expect(spy).toHaveBeenCalledTimes(5);
    expect(fs.readFileSync(path.join(dir, 'log-1'), 'latin1')).toBe('\0\0short\0');
  });

  it.skipIf(LACKS.fullDevice)('report the cause of a failed write', async () => {
    const disk = new NodeDisk(dir);
    fs.symlinkSync('/dev/full', path.join(dir, 'log-1'));
    const file = await disk.open('log-1');
    const failure = { code: 'disk_full', message: 'cannot write and sync log-1: ENOSPC' };
    const write = (): Promise<void> => file.writeDurably(0, Buffer.from('x'));
    await expect(write()).rejects.toMatchObject({ code: 'disk_full' });
    keepLoopBusy();
    await expect(write()).rejects.toMatchObject(failure);
    await file.close();
  });

  it.skipIf(LACKS.procFiles)('are opened with O_DSYNC', async () => {
    const disk = new NodeDisk(dir);
    await (await disk.create('log-1', 64)).close();
    const file = await disk.open('log-1');
    const fds = fs.readdirSync('/proc/self/fd').filter((fd) => pathOf(fd)?.endsWith('/log-1'));
    expect(fds).toHaveLength(1);
    const info = fs.readFileSync(`/proc/self/fdinfo/${fds[0]}`, 'utf8');
    const flags = Number.parseInt(/flags:\s+(\d+)/.exec(info)?.[1] ?? '', 8);
    expect(flags & fs.constants.O_DSYNC).toBe(fs.constants.O_DSYNC);
    await file.close();
  });

  it('are replaced, renamed, removed and listed', async () => {
    const disk = new NodeDisk(dir);
    await disk.replace('b', Buffer.from('one'));
    await disk.replace('b', Buffer.from('two'));
    await disk.replace('a', Buffer.from('x'));
    expect(await disk.list()).toEqual(['a', 'b']);
    await disk.rename('b', 'c');
    await disk.remove('a');
    await disk.remove('a');
    expect(await disk.list()).toEqual(['c']);
    expect((await disk.readAll('c'))?.toString()).toBe('two');
    expect(await disk.readAll('b')).toBeUndefined();
  });

  it('that are missing cause disk_missing errors', async () => {
    const disk = new NodeDisk(dir);
    await expect(disk.open('nothing')).rejects.toMatchObject({ code: 'disk_missing' });
    await expect(disk.rename('nothing', 'x')).rejects.toMatchObject({ code: 'disk_missing' });
  });

  it('left half-created by a crash are not listed, and are deleted', async () => {
    fs.writeFileSync(path.join(dir, 'log-2.part'), 'half');
    const disk = new NodeDisk(dir);
    expect(await disk.list()).toEqual([]);
    expect(fs.readdirSync(dir)).toEqual([]);
  });

  it.skipIf(LACKS.fullDevice)('fail with disk_full when there is no free space', async () => {
    const disk = new NodeDisk(dir);
    fs.symlinkSync('/dev/full', path.join(dir, 'full'));
    const file = await disk.open('full');
    await expect(file.writeDurably(0, Buffer.from('x'))).rejects.toMatchObject({
      code: 'disk_full',
    });
    await file.close();
  });
});
