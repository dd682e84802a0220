/** Runs one member of a real etcd on free loopback ports. The program is found through `ETCD`, or on the PATH. */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { freePorts } from './free-ports.ts';
import { ProcessGuard } from './process-cluster-guard.ts';
import { until } from './process-cluster.ts';

const MISSING = 'etcd, which is not on the PATH (ETCD may name it)';

function findEtcd(): string | undefined {
  const dirs = (process.env.PATH ?? '').split(path.delimiter);
  return process.env.ETCD ?? dirs.map((dir) => path.join(dir, 'etcd')).find(fs.existsSync);
}

/** Returns whether tests with etcd should run, and prints a notice if they are skipped. In CI they always run. */
export function wantsEtcd(): boolean {
  if (findEtcd() !== undefined || process.env.CI === 'true') return true;
  process.stderr.write(`skipped: tests that need ${MISSING}\n`);
  return false;
}

export class RealEtcd {
  readonly port: number;
  readonly #dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-etcd-'));
  readonly #guard = new ProcessGuard();
  readonly #child: ChildProcess;
  readonly #exit: Promise<unknown>;

  static async start(): Promise<RealEtcd> {
    const program = findEtcd();
    if (program === undefined) throw new Error(`this needs ${MISSING}`);
    const [port = 0, peerPort = 0] = await freePorts(2);
    const etcd = new RealEtcd(program, port, peerPort);
    try {
      await until('etcd to start', async () => {
        if (etcd.#child.exitCode !== null) throw new Error('etcd exited');
        return (await fetch(`http://127.0.0.1:${port}/health`).catch(() => undefined))?.ok;
      });
      return etcd;
    } catch (error) {
      await etcd.stop();
      throw error;
    }
  }

  private constructor(program: string, port: number, peerPort: number) {
    this.port = port;
    const [client, peer] = [`http://127.0.0.1:${port}`, `http://127.0.0.1:${peerPort}`];
    const args = [
      `--data-dir=${this.#dir}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=default=${peer}`,
    ];
    this.#child = spawn(program, args, { env: {}, stdio: 'ignore' });
    this.#exit = once(this.#child, 'exit').catch(() => undefined);
    this.#guard.watchDirectory(this.#dir);
    if (this.#child.pid !== undefined) this.#guard.watch(this.#child.pid);
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exit;
    fs.rmSync(this.#dir, { recursive: true, force: true });
    this.#guard.release();
  }
}
