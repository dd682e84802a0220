/**
 * Short runs of `npm run chaos`: faults are injected and healed, and the clients' history must be strictly
 * serializable.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { NO_NAMESPACES, privateNetworkCommand } from '../hosts/host-network.ts';
import { hasPrlimit } from '../support/memory-cap.ts';
import { ROOT } from '../support/project-root.ts';

const MAIN = path.join(ROOT, 'test/chaos/main.ts');

const hasNamespaces = privateNetworkCommand() !== undefined;
if (!hasNamespaces) console.log(`chaos: skipping the network scenario: ${NO_NAMESPACES}`);

/** Returns the output of a run in which everything held. */
async function chaos(...args: readonly string[]): Promise<string> {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-chaos-test-'));
  const { stdout, stderr } = await new Promise<{ stdout: string; stderr: string }>((resolve) => {
    const child = execFile(process.execPath, [MAIN, ...args, '--dir', dir], (_, stdout, stderr) =>
      resolve({ stdout, stderr }),
    );
    onTestFinished(() => void child.kill());
  });
  expect(stdout + stderr).toMatch(/\neverything held\n/);
  if (!args.includes('overload')) {
    expect(stdout).toContain('\nstrictly serializable\n');
    expect(fs.readdirSync(dir)).toContain('history.jsonl');
  }
  fs.rmSync(dir, { recursive: true });
  return stdout;
}

it('serves while a leader is killed, its clock jumps, its disk breaks or it has no descriptors', async () => {
  const faults = 'leader killed,clock jump,read-only disk,out of descriptors';
  const output = await chaos('--short', '--pgbench', 'off', '--seed', '2', '--faults', faults);
  expect(output).toMatch(/^\| leader killed +\| 1 /m);
});

it.skipIf(!hasNamespaces)(
  'serves and recovers when packets are dropped, and when a node is killed in a schema change',
  { timeout: 600_000 },
  async () => {
    const faults = [
      'leader isolated',
      'one-way link',
      'bridge',
      'connections forgotten',
      'killed in schema change',
    ];
    const output = await chaos('--scenario', 'network', '--short', '--faults', faults.join(','));
    for (const fault of faults) expect(output).toMatch(new RegExp(`^\\| ${fault} +\\| 1 `, 'm'));
  },
);

it.skipIf(!hasPrlimit)(
  'stays within 512 MiB and serves while all connections ask for too much',
  { timeout: 600_000 },
  async () => {
    const output = await chaos('--scenario', 'overload', '--short', '--nodes', '1');
    expect(output).toMatch(/^ {2}scan: [1-9]\d* served, [1-9]\d* refused$/m);
  },
);

it('rejects an unknown fault name', async () => {
  const run = promisify(execFile)(process.execPath, [MAIN, '--faults', 'flood']);
  await expect(run).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining('flood') });
});
