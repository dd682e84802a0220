/** Tests the lock that allows only one process per data directory. */
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { lockDirectory } from '../../../src/app/host/directory/directory-lock.ts';
import { ROOT } from '../../support/project-root.ts';

let dir = '';

beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-lock-'));
});
afterEach(() => {
  fs.rmSync(dir, { recursive: true });
});

it('is exclusive, and can be acquired again after release', async () => {
  const first = await lockDirectory(dir);
  expect(first).toBeDefined();
  expect(await lockDirectory(dir)).toBeUndefined();
  await first?.release();
  const second = await lockDirectory(dir);
  expect(second).toBeDefined();
  await second?.release();
});

it('is recreated when its files are corrupt', async () => {
  await (await lockDirectory(dir))?.release();
  fs.writeFileSync(path.join(dir, 'lock', 'CURRENT'), 'nonsense');
  const lock = await lockDirectory(dir);
  expect(lock).toBeDefined();
  expect(await lockDirectory(dir)).toBeUndefined();
  await lock?.release();
});

/** The second prefix runs the process in its own network namespace, like a container, if this machine allows that. */
const PREFIXES = process.platform === 'linux' ? [[], ['unshare', '-U', '-r', '-n']] : [[]];

it.each(PREFIXES)(
  'is released when its process exits, even if killed (%s ...)',
  async (...prefix) => {
    const module = path.join(ROOT, 'src/app/host/directory/directory-lock.ts');
    const script = `
    import { lockDirectory } from ${JSON.stringify(pathToFileURL(module))};
    const lock = await lockDirectory(${JSON.stringify(dir)});
    process.stdout.write(lock === undefined ? 'refused' : 'locked');
    setInterval(() => undefined, 1000);`;
    const command = [...prefix, process.execPath, '--input-type=module', '-e', script];
    const child = spawn(command[0] ?? '', command.slice(1), {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const ended = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    const output = await Promise.race([
      new Promise<string>((resolve) =>
        child.stdout.once('data', (bytes: Buffer) => resolve(bytes.toString())),
      ),
      ended.then(() => 'no namespaces here'),
    ]);
    if (prefix.length > 0 && output === 'no namespaces here') return;
    expect(output).toBe('locked');
    expect(await lockDirectory(dir)).toBeUndefined();
    child.kill('SIGKILL');
    await ended;
    const lock = await lockDirectory(dir);
    expect(lock).toBeDefined();
    await lock?.release();
  },
);
