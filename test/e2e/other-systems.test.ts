/** Runs a demo whose processes imitate Windows or macOS. `npm run test:windows` runs the real Node.js for Windows. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { expect, it, onTestFinished } from 'vitest';
import { signalChild } from '../../base/env/node/child-signals.ts';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { nodesIn } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { httpRequest } from '../support/http-client.ts';
import { ProcessGuard } from '../support/process-cluster-guard.ts';
import { MAIN, until } from '../support/process-cluster.ts';
import { ROOT } from '../support/project-root.ts';
import { imitate } from '../support/systems.ts';

async function startDemo(system: NodeJS.Platform) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-systems-'));
  const ports = await freePorts(4);
  const flags = ['sql', 'http', 'peer', 'console'].map((name, i) => `--${name}-port=${ports[i]}`);
  const preload = path.join(ROOT, 'test/support/imitated-system.cjs');
  const args = ['-r', preload, MAIN, 'demo', '--nodes=1', `--data=${dir}`, ...flags];
  const env = { ...process.env, IMITATED_SYSTEM: system };
  const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'inherit', 'ipc'] });
  const guard = new ProcessGuard();
  guard.watchSupervisor(child.pid ?? 0);
  guard.watchDirectory(dir);
  onTestFinished(() => guard.release());
  let output = '';
  child.stdout?.on('data', (text: Buffer) => (output += String(text)));
  await until('the greeting', () => output.includes('Ctrl-C'));
  imitate(system);
  const [port = 0, , , consolePort = 0] = ports;
  const login = { host: '127.0.0.1', port, user: 'quorate', database: 'quorate' };
  return {
    dir,
    child,
    client: await WireClient.connect(login),
    fault: async (kind: string): Promise<void> => {
      const { status, text } = await httpRequest({
        port: consolePort,
        method: 'POST',
        path: '/console/api/fault',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ kind, node: 1 }),
      });
      expect(status, text).toBe(200);
    },
    stop: async (): Promise<void> => {
      const [{ pid } = { pid: 0 }] = nodesIn(dir);
      signalChild(child, 'SIGTERM');
      expect(await once(child, 'exit')).toEqual([0, null]);
      expect(() => process.kill(pid, 0)).toThrow('ESRCH');
      expect(fs.readFileSync(path.join(dir, 'node1/log'), 'utf8')).toContain('node: stopping');
    },
  };
}

it('on Windows, pauses and resumes a node, and stops it gracefully even if it is paused', async () => {
  const { dir, client, fault, stop } = await startDemo('win32');
  const [{ pid } = { pid: 0 }] = nodesIn(dir);
  // The main thread of a paused node waits in a read of descriptor 4. A running one waits in epoll.
  const isPaused = (): boolean => /^\d+ 0x4 \S+ 0x1 /.test(String(readSystemCall(pid)));
  await fault('pause');
  await until('the pause', isPaused);
  const answer = client.query('SELECT 1');
  await fault('resume');
  expect((await answer)[0]?.rows).toEqual([['1']]);
  await fault('pause');
  await until('the second pause', isPaused);
  await stop();
  client.destroy();
});

function readSystemCall(pid: number): Buffer {
  return fs.readFileSync(`/proc/${pid}/syscall`);
}

it('on macOS, keeps a flushed copy of the state', async () => {
  const { dir, client, stop } = await startDemo('darwin');
  await client.query('CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (1)');
  client.destroy();
  await stop();
  const files = (folder: string): string[] =>
    fs.readdirSync(path.join(dir, 'node1', folder)).filter((name) => /^(\d|MANIFEST)/.test(name));
  expect(files('state/flushed')).toEqual(files('state'));
});
