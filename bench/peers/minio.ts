/** Runs MinIO on the loopback interface, as an S3 server with one empty bucket. */
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { AwsClient } from 'aws4fetch';
import { must } from '../../base/assert.ts';
import { Server, findProgram, startServers } from './programs.ts';

const BUCKET = 'backups';

export interface Minio {
  readonly pid: number;
  readonly bucket: string;
  /** The flags that let a node use this server. */
  readonly nodeFlags: readonly string[];
  stop(): Promise<void>;
}

function findMinio(): string | undefined {
  return process.env['MINIO'] ?? findProgram('minio');
}

export function whyNoMinio(): string | undefined {
  return findMinio() === undefined ? 'minio is not on the PATH (MINIO may name it)' : undefined;
}

export function startMinio(port: number): Promise<Minio> {
  return startServers('minio', async (dir, servers) => {
    const keys = { accessKeyId: 'bench', secretAccessKey: randomUUID() };
    const credentials = path.join(dir, 'credentials');
    fs.writeFileSync(
      credentials,
      `aws_access_key_id = ${keys.accessKeyId}\naws_secret_access_key = ${keys.secretAccessKey}\n`,
    );
    const env = {
      HOME: dir,
      MINIO_ROOT_USER: keys.accessKeyId,
      MINIO_ROOT_PASSWORD: keys.secretAccessKey,
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
      MINIO_CALLHOME_ENABLE: 'off',
    };
    const address = `127.0.0.1:${port}`;
    const args = ['server', '--quiet', '--address', address, path.join(dir, 'data')];
    const server = new Server(must(findMinio()), args, { env, log: path.join(dir, 'log') });
    servers.push(server);
    const client = new AwsClient({ ...keys, service: 's3', region: 'us-east-1', retries: 0 });
    await server.whenReady(async () => {
      const answer = await client.fetch(`http://${address}/${BUCKET}`, { method: 'PUT' });
      if (!answer.ok) throw new Error(await answer.text());
    });
    const nodeFlags = [
      `--backup-s3-endpoint=http://${address}`,
      `--backup-s3-credentials=${credentials}`,
    ];
    return { pid: server.pid, bucket: BUCKET, nodeFlags };
  });
}
