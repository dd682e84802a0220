// Live configuration: a server keeps its settings in memory, and follows an operator's changes.
// Run `npm start`, and then: node examples/live-configuration.mjs [URL]
import pg from 'pg';
import { watch } from 'quorate/coord';

const connectionString = process.argv[2] ?? 'postgres://quorate@127.0.0.1:7432/postgres';
const pool = new pg.Pool({ connectionString });
await pool.query(`
  CREATE EXTENSION IF NOT EXISTS coord;
  DROP TABLE IF EXISTS example_settings;
  CREATE TABLE example_settings (key text PRIMARY KEY, value text NOT NULL);
  INSERT INTO example_settings VALUES ('db/host', 'alpha'), ('db/port', '5432')`);

const operatorChanges = [
  "INSERT INTO example_settings VALUES ('log/level', 'debug')",
  // Both rows change in one revision, so the server never has the new host with the old port.
  `UPDATE example_settings SET value = CASE key WHEN 'db/host' THEN 'beta' ELSE '6432' END
   WHERE key LIKE 'db/%'`,
  "DELETE FROM example_settings WHERE key = 'log/level'",
];

const settings = new Map();
for await (const { isListing, changes } of watch(pool, 'example_settings')) {
  for (const change of changes) {
    if (change.op === 'truncate') settings.clear();
    else if (change.op === 'delete') settings.delete(change.old.key);
    else settings.set(change.new.key, change.new.value);
  }
  const shown = [...settings].map(([key, value]) => `${key}=${value}`).join(' ');
  console.log(`${isListing ? 'loaded' : 'changed'}: ${shown}`);

  const [statement] = operatorChanges.splice(0, 1);
  if (statement === undefined) break;
  await pool.query(statement);
}

await pool.query('DROP TABLE example_settings');
await pool.end();
