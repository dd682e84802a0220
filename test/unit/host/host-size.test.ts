/** Tests how `--nodes-per-host` chooses the number of nodes, and that a later start keeps it. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { nodeDirOf } from '../../../src/app/host/directory/host-nodes.ts';
import { saveConfig } from '../../../src/app/host/directory/node-file.ts';
import { nodeCountFor } from '../../../src/app/host/supervisor/host-size.ts';
import { DEFAULT_SETTINGS } from '../../../src/app/node/config.ts';
import { hostOptionsOf } from '../../../src/bin/commands/start-host.ts';
import { runCommandLine, startFlags } from '../../support/command-line.ts';

const GIB = 2 ** 30;
const root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-host-'));
afterAll(() => fs.rmSync(root, { recursive: true }));

function directoryWith(files: Readonly<Record<string, string>> = {}): string {
  const dir = fs.mkdtempSync(path.join(root, 'data-'));
  for (const [name, text] of Object.entries(files)) {
    fs.mkdirSync(path.dirname(path.join(dir, name)), { recursive: true });
    fs.writeFileSync(path.join(dir, name), text);
  }
  return dir;
}

it.each([
  [16, 64, true, 8],
  [16, 10, true, 4],
  [1, 0.5, true, 1],
  [5, 64, true, 1],
  [5, 64, false, 2],
  [256, 1024, false, 32],
])('%s cores and %s GiB (whole cluster: %s) suit %s nodes', (cores, gib, isWhole, count) => {
  expect(nodeCountFor({ cores, memoryBytes: gib * GIB }, 2 * GIB, isWhole)).toBe(count);
});

describe('the plan of a host', () => {
  function planOf(dir: string, ...flags: string[]) {
    vi.spyOn(os, 'availableParallelism').mockReturnValue(64);
    vi.spyOn(os, 'totalmem').mockReturnValue(1024 * GIB);
    vi.spyOn(process, 'constrainedMemory').mockReturnValue(20 * GIB);
    const options = hostOptionsOf(startFlags(['--data', dir, '--nodes-per-host', ...flags]));
    vi.restoreAllMocks();
    const { nodes, plannedNodes, sharedPort } = options;
    return [nodes.map(({ id }) => id), plannedNodes, sharedPort];
  }

  const MEMBERS = ['--init-nodes', '1=127.0.0.1:7532,2=127.0.0.2:7532,3=127.0.0.3:7532'];

  it.each([
    [['auto'], [[1, 2, 3], 8, 7431]],
    [
      ['auto', '--memory', '4GiB', '--shared-port', 'off'],
      [[1, 2, 3], 4, 'off'],
    ],
    [
      ['auto', '--memory', '8GiB', '--sql-port', '6000'],
      [[1], undefined, 5999],
    ],
    [
      ['auto', '--host', '127.0.0.2', ...MEMBERS],
      [[2], 8, 7431],
    ],
    [['5'], [[1, 2, 3, 4, 5], undefined, undefined]],
    [
      ['12', '--shared-port', '5432'],
      [[1, 2, 3], 12, 5432],
    ],
  ])('at the first start with %j is %j', (flags, plan) => {
    expect(planOf(directoryWith(), ...flags)).toEqual(plan);
  });

  it('keeps the nodes and the shared port of an earlier start, whatever the hardware', () => {
    const dir = directoryWith({ 'host.json': '{ "sharedPort": 5432 }' });
    const members = [{ id: 1, host: '127.0.0.1', peerPort: 7532 }];
    const ports = { sqlPort: 7432, httpPort: 7480, peerPort: 7532 };
    const config = { nodeId: 1, host: '127.0.0.1', clusterId: 'c', members, ...ports };
    fs.mkdirSync(nodeDirOf(dir, 1));
    saveConfig(nodeDirOf(dir, 1), { ...config, settings: DEFAULT_SETTINGS });
    expect(planOf(dir, 'auto')).toEqual([[1], undefined, 5432]);
  });

  it.each([
    [['--shared-port', '5432'], '--shared-port requires --nodes-per-host'],
    [['--nodes-per-host', '33'], 'takes a whole number from 1 to 32, or auto, not "33"'],
    [['--nodes-per-host', '3', '--shared-port', 'on'], '--shared-port takes a whole number'],
    [['--nodes-per-host', '3', '--shared-port', '7432'], '7432 is also a port of node 1'],
    [['--nodes-per-host', 'auto', '--host', '127.0.0.9', ...MEMBERS], 'names no node on 127.0.0.9'],
    [
      ['--nodes-per-host', '1', '--init-nodes', '1=127.0.0.1:7532,2=node2.invalid:7532'],
      'the nodes communicate without certificates',
    ],
    [
      ['--id', '1', '--init-nodes', '1=127.0.0.1:7532,2=node2.invalid:7532'],
      'the nodes communicate without certificates',
    ],
  ])('is refused for %j', async (flags, message) => {
    await expect(runCommandLine('start', '--data', directoryWith(), ...flags)).rejects.toThrow(
      message,
    );
  });
});
