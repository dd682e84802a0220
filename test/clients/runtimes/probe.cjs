// Uses every part of `quorate/testing` that depends on the runtime, and writes what it saw to the file named by
// PROBE_OUTPUT. runtimes.test.ts runs it in each environment. The environment is set up before this file loads Quorate.
const fs = require('node:fs');

const STATEMENTS = [
  'CREATE EXTENSION pgcrypto; CREATE EXTENSION "uuid-ossp"; CREATE EXTENSION vector',
  `CREATE TABLE files (id serial PRIMARY KEY, body bytea UNIQUE, size int CHECK (size >= 0) DEFAULT length('ab'))`,
  'INSERT INTO files (body) SELECT sha256(i::text::bytea) FROM generate_series(1, 900) i',
  "SELECT encode(body, 'hex') FROM files GROUP BY body ORDER BY body LIMIT 1",
  "SET work_mem = '64kB'; SELECT id FROM files ORDER BY reverse(body::text), body OFFSET 899",
  "SELECT md5('a'), encode(hmac('a', 'k', 'sha1'), 'hex'), uuid_generate_v5(uuid_ns_dns(), 'a')",
  "SELECT encode(encrypt('a', 'k', 'aes'), 'hex'), crypt('a', '$2a$04$abcdefghijklmnopqrstuu')",
  "SELECT pgp_sym_decrypt(pgp_sym_encrypt('secret', 'k', 'compress-algo=2'), 'k')",
  "CREATE ROLE reader PASSWORD 'secret'; SELECT left(rolpassword, 13) FROM pg_authid WHERE rolname = 'reader'",
  `CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
    CREATE TRIGGER keep BEFORE INSERT ON files FOR EACH ROW EXECUTE FUNCTION keep('a');
    SELECT tgargs::text FROM pg_trigger WHERE tgname = 'keep'`,
  "SELECT 'é' < 'f' COLLATE \"en-x-icu\" AS less, to_tsvector('german', 'Häuser')::text",
  "SELECT (timestamptz 'epoch' AT TIME ZONE 'Europe/London')::text AS epoch, '[1,2]'::vector <-> '[4,6]' AS distance",
  'SELECT pg_sleep(0.01)',
  'SET statement_timeout = 20; SELECT count(*) FROM generate_series(1, 1e15::int8)',
  'RESET statement_timeout',
  'INSERT INTO files (size) VALUES (-1)',
];

module.exports = async function probe({ createCluster, explore, DatabaseError }) {
  const seen = {};
  const cluster = await createCluster();
  for (const text of STATEMENTS) {
    seen[text] = await cluster.query(text).then(
      ({ rows }) => rows,
      (error) =>
        error instanceof DatabaseError && error instanceof Error ? error.code : error.stack,
    );
  }

  seen.latin9 = await cluster.query("SELECT convert_from('\\xa4', 'LATIN9') AS text").then(
    ({ rows }) => rows[0],
    ({ code }) => ({ code }),
  );

  const file = `${process.env.PROBE_OUTPUT}.image`;
  await cluster.saveImage(file);
  // Images and messages share a codec, which writes a `Buffer` as its JSON if it does not recognize it as bytes.
  seen.hasJsonBuffers = fs.readFileSync(file, 'latin1').includes('type\xa6Buffer');
  await cluster.close();
  const copy = await createCluster({ image: file });
  // The test that runs this file has saved that image with Node.js.
  const shared = await createCluster({ image: 'shared.image' });
  const clocks = await shared.query(
    'SELECT count(*) = 1 AND abs(extract(epoch FROM now()) - $1) < 3600 AS agree FROM saved',
    [Date.now() / 1000],
  );
  seen.clocks = clocks.rows;
  await shared.close();

  const fork = await copy.fork({ now: new Date(946_771_199_000) });
  await fork.crash(1);
  await fork.advance('1 s');
  const { rows } = await fork.query("SELECT date_trunc('day', now()) AS day, $1::bytea AS bytes", [
    new Uint8Array([1, 2]),
  ]);
  seen.values = [rows, rows[0].day instanceof Date, Buffer.isBuffer(rows[0].bytes)];

  // `pg` needs this global, which Jest's jsdom lacks.
  globalThis.TextEncoder ??= require('node:util').TextEncoder;
  const client = new (require('pg').Client)(fork.url);
  await client.connect();
  seen.driver = (
    await client.query('SELECT count(*), pg_sleep(0.01) FROM files WHERE id < $1', [9])
  ).rows;
  await client.end();

  const add = async (db) => {
    const [{ n }] = (await db.query('SELECT n FROM counter')).rows;
    await db.query('UPDATE counter SET n = $1', [n + 1]);
  };
  await fork.query('CREATE TABLE counter AS SELECT 0 AS n');
  const races = await fork.findRaces(() =>
    Promise.all([fork.transaction(add), fork.transaction(add)]),
  );
  seen.races = races.map(({ kind, table }) => ({ kind, table }));
  await copy.close();

  const scenario = {
    setup: (db) => db.query('CREATE TABLE counter AS SELECT 0 AS n'),
    clients: { a: add, b: add },
    invariant: async (db) => (await db.query('SELECT n FROM counter')).rows[0].n === 2,
  };
  seen.explored = await explore(scenario, { nodes: 1, faults: false }).catch(
    (error) => error.message,
  );
  fs.writeFileSync(process.env.PROBE_OUTPUT, JSON.stringify(seen));
};
