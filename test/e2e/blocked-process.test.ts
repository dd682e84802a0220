/** Tests what `doctor` learns from the kernel about a process that holds a data directory and does not answer. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { blockageOf } from '../../src/app/admin/blocked-process.ts';
import { diagnose } from '../../src/app/admin/diagnose.ts';
import { until } from '../support/process-cluster.ts';

/** After a line of input, it reads from a named pipe, which blocks like a file on a hung disk. */
const PROGRAM = `
  import fs from 'node:fs';
  import { lockDirectory } from '${new URL('../../src/app/host/directory/directory-lock.ts', import.meta.url).href}';
  globalThis.lock = await lockDirectory(process.argv[1]);
  console.log('locked');
  process.stdin.on('data', () => fs.readSync(fs.openSync(process.argv[2], 'r+'), Buffer.alloc(1)));
`;

it.skipIf(!fs.existsSync('/proc/self/syscall'))(
  'tells a hung disk from an idle and a stopped process',
  async () => {
    const dataDir = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-blocked-')));
    const file = path.join(dataDir, 'segment');
    execFileSync('mkfifo', [file]);
    const child = spawn(process.execPath, [
      '--input-type=module',
      '--eval',
      PROGRAM,
      dataDir,
      file,
    ]);
    onTestFinished(() => {
      child.kill('SIGKILL');
      fs.rmSync(dataDir, { recursive: true });
    });
    await once(child.stdout, 'data');
    expect(await blockageOf(dataDir)).toBeUndefined();
    const findings = async (): Promise<string> => {
      const blockage = await until('a blockage', () => blockageOf(dataDir));
      const report = diagnose([{ address: 'node', isFrozen: true, dataDir, blockage }]);
      return report.findings.map(({ id, text }) => `${id}: ${text}`).join('\n');
    };
    child.stdin.write('\n');
    expect(await findings()).toContain(
      `hung-disk: node: its disk hangs: process ${child.pid} waits in the kernel for ${file}`,
    );
    child.kill('SIGSTOP');
    expect(await findings()).toMatch(/^node-down: .* kill -CONT \d+$/);
  },
);
