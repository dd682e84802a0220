/** Tests, with real packet drops, that a node releases the locks of clients that vanish without closing their sockets. */
import { execFile, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { MAIN } from '../support/process-cluster.ts';

const SCRIPT = path.join(import.meta.dirname, 'vanished-clients.mjs');
const NAMESPACE = ['--user', '--map-root-user', '--net'];
const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
const trial = spawnSync('unshare', [...NAMESPACE, 'sh', '-c', 'ip link && nft add table t'], {
  env,
});
if (trial.status !== 0)
  process.stderr.write(
    'skipped: vanished clients, which need network namespaces, iproute2 and nftables\n',
  );

it.runIf(trial.status === 0)(
  'a node releases vanished clients, and keeps idle and slow ones',
  async ({ signal }) => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-vanished-'));
    onTestFinished(() => fs.rmSync(dir, { recursive: true }));
    const args = [...NAMESPACE, process.execPath, SCRIPT, MAIN, dir];
    const { stdout } = await promisify(execFile)('unshare', args, { env, signal });
    expect(JSON.parse(stdout)).toEqual(['idle', 'slow reader']);
  },
);
