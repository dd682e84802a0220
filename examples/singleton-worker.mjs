// A singleton worker: two workers campaign, and only the leader sends invoices. The other takes over when it crashes.
// Run `npm start`, and then: node examples/singleton-worker.mjs [URL]
import pg from 'pg';
import { campaign } from 'quorate/coord';

const connectionString = process.argv[2] ?? 'postgres://quorate@127.0.0.1:7432/postgres';
const pool = new pg.Pool({ connectionString });
await pool.query(`
  CREATE EXTENSION IF NOT EXISTS coord;
  DROP TABLE IF EXISTS example_invoices;
  CREATE TABLE example_invoices (id int PRIMARY KEY, sent_by text);
  INSERT INTO example_invoices SELECT generate_series(1, 4);
  ALTER TABLE example_invoices SET (fenced_by = 'example-billing')`);

async function becomeLeader(name, ownPool) {
  const leadership = await campaign(ownPool, 'example-billing', name, { ttlMs: 3000 });
  console.log(`${name} is the leader`);
  return leadership;
}

async function sendInvoice(name, leadership) {
  const { rows } = await leadership.transaction((tx) =>
    tx.query(
      `UPDATE example_invoices SET sent_by = $1
       WHERE id = (SELECT min(id) FROM example_invoices WHERE sent_by IS NULL) RETURNING id`,
      [name],
    ),
  );
  if (rows.length > 0) console.log(`${name} sent invoice ${rows[0].id}`);
  return rows.length > 0;
}

const poolOfA = new pg.Pool({ connectionString });
const a = await becomeLeader('worker A', poolOfA);
const standby = becomeLeader('worker B', pool);
await sendInvoice('worker A', a);
await sendInvoice('worker A', a);

console.log('worker A loses its connections, so its lease expires');
await poolOfA.end();
const b = await standby;

// Worker A's token is now useless, even on a new connection.
await pool
  .query(
    "UPDATE example_invoices SET sent_by = 'worker A' WHERE id = 3 AND coord.fence('example-billing', $1)",
    [a.token],
  )
  .catch((error) => console.log(`a late write of worker A is refused with ${error.code}`));

while (await sendInvoice('worker B', b));
await b.resign();
console.log('worker B resigned');

await pool.query('DROP TABLE example_invoices');
await pool.end();
