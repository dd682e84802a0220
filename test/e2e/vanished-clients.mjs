/**
 * Drops the packets of clients that hold advisory locks, takes their locks, and prints the sessions that remain.
 * `vanished-clients.test.ts` runs it in an empty network namespace, with the path of the program and a data directory.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import os from 'node:os';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const [main, data] = process.argv.slice(2);
const POLL_MS = 200;
const LARGE = "SELECT repeat('x', 100000) FROM generate_series(1, 10000)";
/** The first two stay reachable. The index is the key of the lock. */
const CLIENTS = ['idle', 'slow reader', 'answered', 'unacknowledged', 'stalled', 'pipelining'];

if (Object.keys(os.networkInterfaces()).length > 0) throw new Error('not in an empty namespace');
execFileSync('ip', ['link', 'set', 'lo', 'up']);
const flags = ['--id', '1', '--cluster-id', 'test', '--init-nodes', '1=127.0.0.1:7400'];
const node = spawn(process.execPath, [main, 'start', '--data', data, ...flags], {
  stdio: 'ignore',
});
process.on('exit', () => node.kill('SIGKILL'));
process.on('SIGTERM', () => process.exit(1));

async function until(attempt) {
  for (;;) {
    const result = await attempt().catch(() => undefined);
    if (result) return result;
    await sleep(POLL_MS);
  }
}

async function connect(name) {
  const client = new pg.Client(`postgres://postgres@127.0.0.1:7432?application_name=${name}`);
  await client.on('error', () => undefined).connect();
  return client;
}

const observer = await until(() => connect('observer'));
const names = async (condition) => {
  const text = `SELECT application_name AS name FROM pg_stat_activity WHERE ${condition} ORDER BY 1`;
  return (await observer.query(text)).rows.map(({ name }) => name);
};
await observer.query('SELECT pg_advisory_lock(100), pg_advisory_lock(101)');
const clients = {};
for (const [key, name] of CLIENTS.entries()) {
  const client = (clients[name] = await connect(name));
  await client.query(`SET tcp_keepalives_idle = 1; BEGIN; SELECT pg_advisory_xact_lock(${key})`);
}
const send = (name, text) => void clients[name].query(text).catch(() => undefined);
const socketOf = (name) => clients[name].connection.stream;
for (const name of ['slow reader', 'stalled']) {
  socketOf(name).pause();
  send(name, LARGE);
}
send('unacknowledged', 'SELECT pg_advisory_lock(100)');
send('pipelining', 'SELECT pg_advisory_lock(101)');
// So much input behind a waiting statement makes the node stop reading the socket.
socketOf('pipelining').write('H\0\0\0\x04'.repeat(1 << 18));
await until(async () => (await names('wait_event IS NOT NULL')).length === 4);

const ports = CLIENTS.slice(2).map((name) => socketOf(name).localPort);
const rules = `tcp sport { ${ports.join()} } drop; tcp dport { ${ports.join()} } drop;`;
execFileSync('nft', [`table ip t { chain c { type filter hook input priority 0; ${rules} }; }`]);
await observer.query('SELECT pg_advisory_unlock(100)');
await until(async () => (await names('true')).length <= 3);
for (const key of [2, 3, 4, 5, 100]) await observer.query(`SELECT pg_advisory_lock(${key})`);
process.stdout.write(JSON.stringify(await names("application_name <> 'observer'")));
node.kill('SIGKILL');
await once(node, 'exit');
process.exit(0);
