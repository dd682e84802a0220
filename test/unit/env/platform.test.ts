/** Tests the code that differs between operating systems, by imitating each system's behavior. */
import childProcesses from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import process from 'node:process';
import { PassThrough } from 'node:stream';
import tty from 'node:tty';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { startCluster } from '../../../bench/driver/cluster.ts';
import { readOpenFilesLimit } from '../../../base/env/node/descriptors.ts';
import { NodeMemory } from '../../../sql/exec/node-memory.ts';
import type { OffloadedCall } from '../../../sql/functions/offloaded-call.ts';
import { CallPool } from '../../../src/app/host/workers/call-pool.ts';
import { promptForPassword } from '../../../src/bin/commands/connect/password-prompt.ts';
import { SuspendDetector } from '../../../cluster/clock/suspend-detector.ts';
import { killProcessTree } from '../../../base/env/node/child-signals.ts';
import {
  diskSpaceOf,
  readDiskSpace,
  watchDiskSpace,
} from '../../../base/env/node/disk/disk-space.ts';
import { NodeDisk } from '../../../base/env/node/disk/node-disk.ts';
import { renameNow } from '../../../base/env/node/disk/rename.ts';
import { realClock } from '../../../base/env/node/node-clock.ts';
import { passwordInFile } from '../../../src/app/client/password-file.ts';
import { replaceFile } from '../../../src/app/host/directory/node-file.ts';
import { imitate } from '../../support/systems.ts';

let dir = '';
beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-platform-'));
});
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  fs.rmSync(dir, { recursive: true });
});

describe('a lease', () => {
  it.each([
    ['linux', 10],
    ['win32', 15.625],
    ['darwin', 1000],
  ] as const)('stays valid on %s, whose uptime moves in steps of %d ms', (system, stepMs) => {
    imitate(system);
    let nowMs = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    vi.spyOn(Date, 'now').mockImplementation(() => 1e12 + nowMs);
    vi.spyOn(os, 'uptime').mockImplementation(() => (nowMs - (nowMs % stepMs)) / 1000);
    const detector = new SuspendDetector(realClock(), 50);
    const voidAt: number[] = [];
    for (; nowMs < 3000; nowMs += 37) {
      detector.sample();
      if (nowMs > 300 && detector.hasJumpedSince(nowMs - 300)) voidAt.push(nowMs);
    }
    expect(voidAt).toEqual([]);
  });

  it.each(['linux', 'win32'] as const)('ends on %s if only the uptime jumps', (system) => {
    imitate(system);
    let nowMs = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    vi.spyOn(Date, 'now').mockImplementation(() => 1e12 + nowMs);
    const uptime = vi.spyOn(os, 'uptime').mockImplementation(() => nowMs / 1000);
    const detector = new SuspendDetector(realClock(), 50);
    detector.sample();
    nowMs += 100;
    expect(detector.hasJumpedSince(0)).toBe(false);
    nowMs += 100;
    uptime.mockReturnValue(5);
    expect(detector.hasJumpedSince(0)).toBe(true);
  });
});

it.each(['darwin', 'win32'] as const)(
  'a durable write on %s is followed by a sync',
  async (system) => {
    imitate(system);
    const name = path.join(dir, 'log-1');
    fs.writeFileSync(name, 'old');
    const synced: string[] = [];
    vi.spyOn(fs, 'fdatasyncSync').mockImplementation(() =>
      synced.push(fs.readFileSync(name, 'utf8')),
    );
    const file = await new NodeDisk(dir, { next: () => true, note: () => undefined }).open('log-1');
    await file.writeDurably(0, Buffer.from('new'));
    expect(synced).toEqual(['new']);
    await file.close();
  },
);

describe('a rename over an open file', () => {
  const inUse = (): never => {
    throw Object.assign(new Error('EPERM'), { code: 'EPERM' });
  };

  it('is repeated on Windows until the reader has closed the file', async () => {
    imitate('win32');
    const file = path.join(dir, 'node.json');
    vi.spyOn(fs.promises, 'rename').mockImplementationOnce(inUse).mockImplementationOnce(inUse);
    await new NodeDisk(dir).replace('node.json', Buffer.from('first'));
    expect(fs.readFileSync(file, 'utf8')).toBe('first');
    vi.spyOn(fs, 'renameSync').mockImplementationOnce(inUse).mockImplementationOnce(inUse);
    replaceFile(file, 'second');
    expect(fs.readFileSync(file, 'utf8')).toBe('second');
  });

  it.each([
    ['win32', 251],
    ['linux', 1],
  ] as const)('that never closes fails on %s after %d tries', (system, tries) => {
    imitate(system);
    vi.spyOn(Atomics, 'wait').mockReturnValue('timed-out');
    const rename = vi.spyOn(fs, 'renameSync').mockImplementation(inUse);
    expect(() => renameNow('a', 'b')).toThrow('EPERM');
    expect(rename).toHaveBeenCalledTimes(tries);
  });
});

describe('the free space', () => {
  function report(sizes: Partial<fs.StatsFs>): void {
    const counts = Object.assign(fs.statfsSync(dir), { blocks: 1000, bavail: 10 }, sizes);
    vi.spyOn(fs, 'statfsSync').mockReturnValue(counts);
    vi.spyOn(fs.promises, 'statfs').mockResolvedValue(counts);
  }

  it.each([
    [
      { files: 100, ffree: 2 },
      { freeBytes: 2 << 20, limitedBy: 'inodes' },
    ],
    [{ files: 100, ffree: 50 }, { freeBytes: 10 << 20 }],
    [{ files: 0, ffree: 0 }, { freeBytes: 10 << 20 }],
  ])('is limited by the inodes %j', (inodes, expected) => {
    report({ bsize: 1 << 20, frsize: 1 << 20, ...inodes });
    expect(diskSpaceOf(dir)).toEqual({ sizeBytes: 1000 << 20, ...expected });
  });

  it.runIf(process.platform === 'linux')('is zero while a quota refuses writes', async () => {
    report({ bsize: 4 << 20, frsize: 4 << 20 });
    const open = vi.spyOn(fs.promises, 'open');
    open.mockRejectedValue(
      Object.assign(new Error('quota'), { errno: -os.constants.errno.EDQUOT }),
    );
    const space = watchDiskSpace(dir);
    await expect.poll(space).toMatchObject({ freeBytes: 0, limitedBy: 'quota' });
    // Not every file system can create a file without a name.
    open.mockRestore();
    const file = await fs.promises.open(path.join(dir, 'probe'), 'w');
    vi.spyOn(fs.promises, 'open').mockResolvedValueOnce(file);
    await expect.poll(space, { timeout: 20_000 }).toMatchObject({ freeBytes: 40 << 20 });
  });

  it.each([
    ['linux', 16_384],
    ['darwin', 1 << 20],
  ] as const)('on %s is counted in units of %d bytes', async (system, unit) => {
    imitate(system);
    report({ bsize: 1 << 20, frsize: 16_384 });
    const space = { freeBytes: 10 * unit, sizeBytes: 1000 * unit };
    expect([diskSpaceOf(dir), await readDiskSpace(dir)]).toEqual([space, space]);
  });
});

it('reads a password file on Windows, where every file seems open to all users', () => {
  imitate('win32');
  const file = path.join(dir, 'pgpass');
  fs.writeFileSync(file, '*:*:*:*:secret\r\n');
  fs.chmodSync(file, 0o666);
  const login = { host: 'db', port: 1, database: 'd', user: 'u' };
  expect(passwordInFile(file, login, expect.unreachable)).toBe('secret');
});

it.each([
  ['darwin', 256],
  ['win32', Number.NaN],
] as const)('the limit on open files on %s is %d', (system, limit) => {
  imitate(system);
  vi.spyOn(fs, 'readFileSync').mockImplementationOnce(() => expect.unreachable('no /proc'));
  const report = system === 'win32' ? {} : { userLimits: { open_files: { soft: 256 } } };
  const getReport = vi.spyOn(process.report, 'getReport').mockReturnValue(report);
  expect(readOpenFilesLimit()).toBe(limit);
  expect(getReport).toHaveBeenCalledTimes(system === 'win32' ? 0 : 1);
});

it.each([
  ['darwin', '/dev/tty'],
  ['win32', String.raw`\\.\CONIN$`],
] as const)('asks for a password on %s at %s', async (system, device) => {
  imitate(system);
  const { isTTY } = process.stderr;
  onTestFinished(() => void (process.stderr.isTTY = isTTY));
  process.stderr.isTTY = true;
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const open = vi.spyOn(fs, 'openSync').mockReturnValueOnce(-1);
  vi.spyOn(tty, 'ReadStream').mockImplementation(function () {
    return new PassThrough().end('secret\r');
  });
  expect(await promptForPassword('Password: ')).toBe('secret');
  expect(open).toHaveBeenCalledWith(device, 'r+');
});

/** Replaces a function that starts a process. The child exits at once with `code`. */
function exitAtOnce(name: 'fork' | 'spawn', code: number) {
  const start = vi.spyOn(childProcesses, name).mockImplementation(() => {
    const child = Object.assign(new childProcesses.ChildProcess(), { send: vi.fn() });
    queueMicrotask(() => child.emit('exit', code, null));
    return child;
  });
  syncBuiltinESMExports();
  return start;
}

it.each([
  ['win32', '53200'],
  ['linux', '58000'],
] as const)('a call whose worker exits with 134 on %s fails with %s', async (system, sqlState) => {
  imitate(system);
  exitAtOnce('fork', 134);
  const pool = new CallPool({ count: 1, heapBytes: 1 << 26 }, new NodeMemory(1 << 26), {
    warn: vi.fn(),
  });
  const call = { target: { memoryFactor: 1 }, args: [] } as unknown as OffloadedCall;
  expect(JSON.stringify(await pool.run(call, new AbortController().signal))).toContain(sqlState);
});

it.each([
  ['win32', true],
  ['linux', false],
] as const)("on %s, a benchmark's supervisor is detached: %s", async (system, detached) => {
  imitate(system);
  const spawn = exitAtOnce('spawn', 1);
  const ports = { 'sql-port': 0, 'http-port': 0, 'peer-port': 0 };
  await expect(startCluster(ports, { nodes: 1, program: 'quorate.js' })).rejects.toThrow(
    'did not start',
  );
  expect(spawn.mock.calls).toMatchObject([[process.execPath, expect.anything(), { detached }]]);
});

it('kills a process tree on Windows without a process group', () => {
  imitate('win32');
  const run = vi.spyOn(childProcesses, 'spawnSync').mockImplementation(vi.fn());
  const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
  syncBuiltinESMExports();
  killProcessTree(7);
  expect(run).toHaveBeenCalledWith('taskkill', ['/f', '/t', '/pid', '7'], expect.anything());
  expect(kill).not.toHaveBeenCalled();
});
