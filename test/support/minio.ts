/**
 * Runs a MinIO server on a free loopback port, as a real S3 server for tests. The program is found through the `MINIO`
 * variable or on the PATH. Its update check, web console and call home are disabled.
 */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { AwsClient } from 'aws4fetch';
import { freePort } from './free-ports.ts';
import { ProcessGuard } from './process-cluster-guard.ts';
import { until } from './process-cluster.ts';

const MISSING = 'MinIO, which is not on the PATH (MINIO may name it)';

export const MINIO_USER = 'test-access-key';
export const MINIO_PASSWORD = 'test/secret+key';

function findMinio(): string | undefined {
  const dirs = (process.env.PATH ?? '').split(path.delimiter);
  return process.env.MINIO ?? dirs.map((dir) => path.join(dir, 'minio')).find(fs.existsSync);
}

/** Returns whether S3 tests should run, and prints a notice if they are skipped. In CI they always run. */
export function wantsMinio(): boolean {
  if (findMinio() !== undefined || process.env.CI === 'true') return true;
  process.stderr.write(`skipped: tests that need ${MISSING}\n`);
  return false;
}

export class Minio {
  readonly port: number;
  readonly endpoint: string;
  readonly credentialsFile: string;
  /** The flags that let a node use this server. */
  readonly flags: readonly string[];
  readonly #dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-minio-'));
  readonly #guard = new ProcessGuard();
  readonly #child: ChildProcess;
  readonly #exit: Promise<unknown>;
  #output = '';

  /** Resolves once the server has an empty bucket named `backups`. */
  static async start(): Promise<Minio> {
    const program = findMinio();
    if (program === undefined) throw new Error(`this needs ${MISSING}`);
    const minio = new Minio(program, await freePort());
    try {
      await until('MinIO to start', async () => {
        if (minio.#child.exitCode !== null) throw new Error(`MinIO exited: ${minio.#output}`);
        return (await minio.request('PUT', 'backups').catch(() => undefined))?.ok;
      });
      return minio;
    } catch (error) {
      await minio.stop();
      throw error;
    }
  }

  private constructor(program: string, port: number) {
    const dir = this.#dir;
    this.port = port;
    this.endpoint = `http://127.0.0.1:${port}`;
    this.credentialsFile = path.join(dir, 'credentials');
    this.flags = [
      '--backup-s3-endpoint',
      this.endpoint,
      '--backup-s3-credentials',
      this.credentialsFile,
    ];
    fs.writeFileSync(
      this.credentialsFile,
      `[default]\naws_access_key_id = ${MINIO_USER}\naws_secret_access_key = ${MINIO_PASSWORD}\n`,
    );
    const env = {
      HOME: dir,
      MINIO_ROOT_USER: MINIO_USER,
      MINIO_ROOT_PASSWORD: MINIO_PASSWORD,
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
      MINIO_CALLHOME_ENABLE: 'off',
    };
    const args = ['server', '--quiet', '--address', `127.0.0.1:${port}`, path.join(dir, 'data')];
    const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (text) => (this.#output = `${this.#output}${text}`.slice(-2000)));
    }
    this.#child = child;
    this.#exit = once(child, 'exit').catch((error: unknown) => (this.#output = String(error)));
    this.#guard.watchDirectory(dir);
    if (child.pid !== undefined) this.#guard.watch(child.pid);
  }

  /** Sends a signed request as the administrator. `target` is a bucket, optionally followed by a key. */
  async request(method: string, target: string, body = ''): Promise<{ ok: boolean; text: string }> {
    const keys = { accessKeyId: MINIO_USER, secretAccessKey: MINIO_PASSWORD };
    const client = new AwsClient({ ...keys, service: 's3', region: 'us-east-1', retries: 0 });
    const init = body === '' ? { method } : { method, body };
    const response = await client.fetch(`${this.endpoint}/${target}`, init);
    return { ok: response.ok, text: await response.text() };
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exit;
    if (this.#child.pid !== undefined) this.#guard.forget(this.#child.pid);
    fs.rmSync(this.#dir, { recursive: true, force: true });
    this.#guard.release();
  }
}
