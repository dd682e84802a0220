/**
 * A short run of `npm run chaos`: faults are injected and healed, and the clients' history must be strictly
 * serializable.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { ROOT } from '../support/project-root.ts';

const MAIN = path.join(ROOT, 'dist/test/chaos/main.js');

it('survives a network partition, a killed leader and a clock jump, and reports the results', async () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-chaos-test-'));
  const faults = 'leader killed,one-way cut,clock jump';
  const args = [
    MAIN,
    '--minutes',
    '0',
    '--seed',
    '2',
    '--pgbench',
    'off',
    '--think',
    '200',
    '--faults',
    faults,
    '--dir',
    dir,
  ];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(stdout).toMatch(/node \d \(leader of \d ranges\) killed: nothing committed for/);
  expect(stdout).toMatch(/messages from node \d to node \d dropped/);
  expect(stdout).toContain('\nstrictly serializable\n');
  expect(stdout).toContain('commits resume after kill -9 of a leader');
  expect(stdout.trim().endsWith('everything held')).toBe(true);
  expect(fs.readdirSync(dir)).toContain('history.jsonl');
  fs.rmSync(dir, { recursive: true });
});

it('rejects an unknown fault name', async () => {
  const run = promisify(execFile)(process.execPath, [MAIN, '--faults', 'flood']);
  await expect(run).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining('flood') });
});
