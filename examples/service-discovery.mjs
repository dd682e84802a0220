// Service discovery: each server registers a row under its lease, and a load balancer follows the table.
// Run `npm start`, and then: node examples/service-discovery.mjs [URL]
import pg from 'pg';
import { lease, watch } from 'quorate/coord';

const connectionString = process.argv[2] ?? 'postgres://quorate@127.0.0.1:7432/postgres';
const pool = new pg.Pool({ connectionString });
await pool.query(`
  CREATE EXTENSION IF NOT EXISTS coord;
  DROP TABLE IF EXISTS example_servers;
  CREATE TABLE example_servers (
    address text PRIMARY KEY,
    lease bigint NOT NULL REFERENCES coord.leases ON DELETE CASCADE
  )`);

async function startServer(address) {
  const ownPool = new pg.Pool({ connectionString });
  const { id, revoke } = await lease(ownPool, { ttlMs: 3000 });
  await ownPool.query('INSERT INTO example_servers VALUES ($1, $2)', [address, id]);
  return {
    stop: () => revoke().finally(() => ownPool.end()),
    // Without its pool the server cannot renew the lease, as if its process had died.
    crash: () => ownPool.end(),
  };
}

let first, second;
const events = [
  ['web-1 starts', async () => (first = await startServer('web-1:80'))],
  ['web-2 starts', async () => (second = await startServer('web-2:80'))],
  ['web-1 shuts down and revokes its lease', () => first.stop()],
  ['web-2 crashes, so its lease expires', () => second.crash()],
];

const addresses = new Set();
for await (const { changes } of watch(pool, 'example_servers')) {
  for (const change of changes) {
    if (change.op === 'truncate') addresses.clear();
    if (change.old) addresses.delete(change.old.address);
    if (change.new) addresses.add(change.new.address);
  }
  console.log(`  load balancer: [${[...addresses].join(', ')}]`);

  if (events.length === 0) break;
  const [description, happen] = events.shift();
  console.log(description);
  await happen();
}

await pool.query('DROP TABLE example_servers');
await pool.end();
