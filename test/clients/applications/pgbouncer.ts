/** A PgBouncer in front of one database, configured as in docs/guide/migrating.md. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import { freePort } from '../../support/free-ports.ts';
import { until } from '../../support/process-cluster.ts';
import type { Harness } from './harness.ts';

const HOST = '127.0.0.1';

export interface Pooled {
  /** The name of the database, and of its role. */
  readonly name: string;
  readonly password: string;
  readonly ports: Readonly<Record<'postgres' | 'quorate', number>>;
}

export interface PgBouncer {
  readonly url: string;
  /** Returns the flags with which a cut-over points the pooler at a server. */
  flagsToReach(server: keyof Pooled['ports']): string[];
  removeFiles(): void;
}

export async function startPgBouncer(
  harness: Harness,
  { name, password, ports }: Pooled,
): Promise<PgBouncer> {
  const port = await freePort();
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-pgbouncer-'));
  // PgBouncer does not run as root, and must be able to read its files again.
  fs.chmodSync(dir, 0o755);
  const asUser = process.getuid?.() === 0 ? ['--user', 'nobody'] : [];
  const files = {
    'postgres.ini': `${name} = host=${HOST} port=${ports.postgres}`,
    'quorate.ini': `${name} = host=${HOST} port=${ports.quorate}`,
    'current.ini': `${name} = host=${HOST} port=${ports.postgres}`,
    'userlist.txt': `"${name}" "${password}"\n"admin" "${password}"`,
    'pgbouncer.ini': [
      '[databases]',
      `%include ${dir}/current.ini`,
      '[pgbouncer]',
      `listen_addr = ${HOST}`,
      `listen_port = ${port}`,
      'unix_socket_dir =',
      'pool_mode = transaction',
      'auth_type = scram-sha-256',
      `auth_file = ${dir}/userlist.txt`,
      'admin_users = admin',
    ].join('\n'),
  };
  for (const [file, text] of Object.entries(files)) {
    fs.writeFileSync(path.join(dir, file), `${text}\n`, { mode: 0o644 });
  }
  harness.start({ command: ['/usr/sbin/pgbouncer', ...asUser, path.join(dir, 'pgbouncer.ini')] });
  const login = { host: HOST, port, user: name, database: name, password };
  (await until('PgBouncer', () => WireClient.connect(login).catch(() => undefined))).close();

  const admin = `psql -q -v ON_ERROR_STOP=1 postgres://admin:${password}@${HOST}:${port}/pgbouncer`;
  const resume = `-c 'RESUME ${name}'`;
  return {
    url: `postgres://${name}:${password}@${HOST}:${port}/${name}`,
    flagsToReach: (server) => [
      `--on-pause=${admin} -c 'PAUSE ${name}'`,
      `--on-switch=cp ${dir}/${server}.ini ${dir}/current.ini && ${admin} -c RELOAD ${resume}`,
      `--on-abort=${admin} ${resume}`,
    ],
    removeFiles: () => fs.rmSync(dir, { recursive: true, force: true }),
  };
}
