/**
 * Connects with psql and with drivers for five languages, using `sslmode=verify-full` and a password, to a node whose
 * certificate comes from `quorate cert`. Each client must accept a host name that is in the certificate and reject any
 * other. Clients that are not installed are skipped.
 */
import { execFile, execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { NodeCertificates } from '../../base/env/node/net/node-certificates.ts';
import { nodeClock } from '../../base/env/node/node-clock.ts';
import { nodeScheduler } from '../../base/env/node/node-scheduler.ts';
import { silentLogger } from '../../src/app/sim/world.ts';
import type { LocalServer } from '../support/local-server.ts';
import { startLocalServer } from '../support/local-server.ts';
import { runCommandLine } from '../support/command-line.ts';

const FOLDER = path.join(import.meta.dirname, 'verify-full');
const SQL = 'SELECT version FROM pg_stat_ssl WHERE ssl AND pid = pg_backend_pid()';
const PYTHON = `import asyncio, asyncpg, sys
async def main():
    connection = await asyncpg.connect(sys.argv[1])
    print(await connection.fetchval(sys.argv[2]))
asyncio.run(main())`;
const NODE = `import pg from 'pg';
const client = new pg.Client(process.argv[1]);
await client.connect();
console.log((await client.query(process.argv[2])).rows[0].version);
await client.end();`;
const GO = ['GO111MODULE=off', 'GOPATH=/usr/share/gocode', 'go', 'run'];

interface Driver {
  readonly name: string;
  /** The program and its arguments. The URL and the query are appended. */
  readonly command: readonly string[];
  /** A command that succeeds if the driver is installed. Omitted for a driver that is always available. */
  readonly probe?: readonly string[];
  readonly scheme?: string;
}

const DRIVERS: readonly Driver[] = [
  { name: 'psql', command: ['psql', '-XAtd'], probe: ['psql', '--version'] },
  { name: 'Node.js: pg', command: [process.execPath, '--input-type=module', '-e', NODE] },
  {
    name: 'Python: asyncpg',
    command: ['/usr/bin/python3', '-c', PYTHON],
    probe: ['/usr/bin/python3', '-c', 'import asyncpg'],
  },
  {
    name: 'Ruby: pg',
    command: ['ruby', '-rpg', '-e', 'puts PG.connect(ARGV[0]).exec(ARGV[1]).getvalue(0, 0)'],
    probe: ['ruby', '-rpg', '-e', '1'],
  },
  {
    name: 'Go: lib/pq',
    command: ['env', ...GO, path.join(FOLDER, 'main.go')],
    probe: ['test', '-d', '/usr/share/gocode/src/github.com/lib/pq'],
  },
  {
    name: 'Java: pgjdbc',
    command: ['java', '-cp', '/usr/share/java/postgresql.jar', path.join(FOLDER, 'Verify.java')],
    probe: ['test', '-f', '/usr/share/java/postgresql.jar'],
    scheme: 'jdbc:postgresql',
  },
];

function exists({ probe }: Driver): boolean {
  if (probe === undefined) return true;
  try {
    execFileSync(probe[0] ?? '', probe.slice(1), { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

let dir: string;
let certificates: NodeCertificates;
let server: LocalServer;

beforeAll(async () => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-verify-'));
  await runCommandLine('cert', 'ca', '--certs', dir);
  await runCommandLine('cert', 'node', 'localhost', '--certs', dir);
  const ports = { clock: nodeClock, scheduler: nodeScheduler, log: silentLogger };
  certificates = await NodeCertificates.open(dir, 'localhost', ports);
  const rules = 'host all postgres 127.0.0.1/32 trust\nhostssl all all all scram-sha-256';
  server = await startLocalServer({ rules, certificates });
  const admin = new pg.Client({ host: '127.0.0.1', port: server.port, user: 'postgres' });
  await admin.connect();
  await admin.query("CREATE ROLE ann LOGIN PASSWORD 'secret'");
  await admin.end();
});

afterAll(async () => {
  await server.close();
  certificates.close();
  fs.rmSync(dir, { recursive: true });
});

async function versionBy({ command, scheme = 'postgres' }: Driver, host: string): Promise<string> {
  const [program = '', ...args] = command;
  const login = scheme === 'postgres' ? 'ann:secret@' : '';
  const rest = scheme === 'postgres' ? '' : '&user=ann&password=secret';
  const tls = `sslmode=verify-full&sslrootcert=${path.join(dir, 'ca.crt')}`;
  const url = `${scheme}://${login}${host}:${server.port}/postgres?${tls}${rest}`;
  const query = program === 'psql' ? ['-c', SQL] : [SQL];
  const { stdout } = await promisify(execFile)(program, [...args, url, ...query]);
  return stdout.trim();
}

const MINUTES = 300_000;
for (const driver of DRIVERS) {
  it.skipIf(!exists(driver))(
    driver.name,
    async () => {
      expect(await versionBy(driver, 'localhost')).toBe('TLSv1.3');
      // The node also listens on this address, but its certificate does not list the address.
      await expect(versionBy(driver, '127.0.0.1')).rejects.toThrow(/127\.0\.0\.1/);
    },
    MINUTES,
  );
}
