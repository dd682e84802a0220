/** Tests SCHEMA-2: a statement that begins after DDL has returned sees it, even on a node that has missed it. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { FIRST_KEYS } from '../../sql/catalog/store/catalog-keys.ts';
import { whileFrozen } from './mutants/confirmations.ts';
import { changeUnnoticed } from './mutants/definitions.ts';
import { Stage, increment, read } from './mutants/stage.ts';
import { SYSTEM } from './reshaping.ts';

const ENUM = "CREATE TYPE e AS ENUM ('a', 'z')";
const LABEL = "ALTER TYPE e ADD VALUE 'b'";
const LABELS = 'SELECT enum_range(NULL::e)';
const DOMAIN = 'CREATE DOMAIN d AS int';
const CHECK = 'ALTER DOMAIN d ADD CHECK (VALUE <> 1)';
const PATH = 'SET search_path = early, public';
const SHADOW =
  'CREATE TABLE early.t (id int PRIMARY KEY, n int); INSERT INTO early.t VALUES (1, 7), (3, 7)';
const routine = (name: string, type: string, language = 'sql'): string =>
  `CREATE FUNCTION ${name}(${type}) RETURNS text LANGUAGE ${language}
    AS $$ ${language === 'sql' ? `SELECT '${type}'` : `BEGIN RETURN '${type}'; END`} $$`;
const ASSERTION = 'BEGIN ASSERT cardinality(enum_range(NULL::e)) = 2; END';

type Case = readonly [setUp: string, change: string, texts: readonly string[], expected: string];

const CASES: readonly Case[] = [
  [ENUM, LABEL, [LABELS], '{a,z,b}'],
  [ENUM, LABEL, ['BEGIN', LABELS], '{a,z,b}'],
  [ENUM, LABEL, [`${LABELS} FROM t WHERE id = 1`], '{a,z,b}'],
  [ENUM, LABEL, ['SELECT max(enum_last(NULL::e)) FROM t'], 'b'],
  [ENUM, LABEL, ['BEGIN', `DECLARE c CURSOR FOR ${LABELS}`, 'FETCH c'], 'FETCH 1 {a,z,b}'],
  [ENUM, LABEL, ["SELECT lower('B')::e"], 'b'],
  [ENUM, LABEL, [`DO '${ASSERTION}'`], 'P0004'],
  [
    `${ENUM}; CREATE PROCEDURE p() LANGUAGE plpgsql AS '${ASSERTION}'`,
    LABEL,
    ['CALL p()'],
    'P0004',
  ],
  [`${ENUM}; CREATE VIEW v AS ${LABELS}`, LABEL, ['TABLE v'], '{a,z,b}'],
  [ENUM, "ALTER TYPE e RENAME VALUE 'a' TO 'c'", [LABELS], '{c,z}'],
  [ENUM, "ALTER TYPE e RENAME VALUE 'a' TO 'c'", ["SELECT 'a'::e"], '22P02'],
  [ENUM, 'DROP TYPE e', ["SELECT 'a'::e"], '42704'],
  [DOMAIN, CHECK, ['UPDATE t SET n = 1::d'], '23514'],
  [DOMAIN, CHECK, ['UPDATE t SET n = 1::d WHERE id = 1'], '23514'],
  [
    DOMAIN,
    CHECK,
    ["INSERT INTO t VALUES (3, 1::d, 'x') ON CONFLICT (id) DO UPDATE SET n = 1"],
    '23514',
  ],
  [DOMAIN, CHECK, ['BEGIN', 'UPDATE t SET n = 1::d WHERE id = 1'], '23514'],
  [
    `${DOMAIN} CONSTRAINT c CHECK (VALUE <> 1)`,
    'ALTER DOMAIN d DROP CONSTRAINT c',
    ['UPDATE t SET n = 1::d WHERE id = 1'],
    'UPDATE 1',
  ],
  [
    'CREATE TYPE p AS (x int)',
    'ALTER TYPE p ADD ATTRIBUTE y int',
    ["SELECT json_populate_record(NULL::p, '{}')"],
    '(,)',
  ],
  [
    'CREATE TABLE r (x int)',
    'ALTER TABLE r RENAME x TO y',
    ['SELECT to_json(ROW(1)::r)'],
    '{"y":1}',
  ],
  [routine('f', 'numeric'), routine('f', 'int'), ['SELECT f(1)'], 'int'],
  [routine('f', 'numeric', 'plpgsql'), routine('f', 'int'), ['SELECT f(1)'], 'int'],
  [routine('f', 'numeric'), routine('f', 'int'), ['SELECT f(n) FROM t WHERE id = 1'], 'int'],
  [
    'SELECT 1',
    routine('length', 'varchar'),
    ['SELECT length(n::varchar) FROM t WHERE id = 1'],
    'varchar',
  ],
  [
    "CREATE COLLATION own (provider = icu, locale = 'en')",
    `DROP COLLATION own; CREATE COLLATION own FROM "C"`,
    ["SELECT 'a' < 'B' COLLATE own"],
    'f',
  ],
  [
    'CREATE TEXT SEARCH CONFIGURATION c (COPY = english)',
    'ALTER TEXT SEARCH CONFIGURATION c ALTER MAPPING FOR asciiword WITH simple',
    ["SELECT to_tsvector('c', 'cats')"],
    "'cats':1",
  ],
  [
    `${routine('f', 'numeric')}; ${routine('f', 'int')}; CREATE OPERATOR @@@ (RIGHTARG = numeric, FUNCTION = f)`,
    'CREATE OPERATOR @@@ (RIGHTARG = int, FUNCTION = f)',
    ['SELECT @@@ 1'],
    'int',
  ],
  [
    `${ENUM}; CREATE FUNCTION f(e) RETURNS int LANGUAGE sql AS 'SELECT 7'; CREATE CAST (e AS int) WITH FUNCTION f(e)`,
    'DROP CAST (e AS int)',
    ["SELECT 'a'::e::int"],
    '42846',
  ],
  ['CREATE EXTENSION intarray', 'DROP EXTENSION intarray', ['SELECT ARRAY[1] + 2'], '42883'],
  ['CREATE EXTENSION hstore', 'DROP EXTENSION hstore', ["SELECT 'a=>1'::hstore::json"], '42704'],
  ['CREATE SCHEMA early', SHADOW, [read(1)], '7'],
  ['CREATE SCHEMA early', SHADOW, ['SELECT sum(n) FROM t'], '14'],
  ['CREATE SCHEMA early', SHADOW, [`${increment(1)} RETURNING n`], 'UPDATE 1 8'],
  ['CREATE SCHEMA early', SHADOW, [increment(3)], 'UPDATE 1'],
];

async function start(nodes: number, ...setUp: string[]): Promise<Stage> {
  const stage = await Stage.start(nodes);
  await stage.leadEverything(1);
  await stage.sql(1, ...setUp);
  return stage;
}

describe.each([3, 5])('the last of %i nodes', (nodes) => {
  it.each(CASES)(
    'after "%s" and a missed "%s", answers %j',
    async (setUp, change, texts, expected) => {
      const stage = await start(nodes, setUp);
      const client = await stage.connect(nodes, PATH);
      // This caches the plans.
      for (let i = 0; i < 2; i++) {
        expect(await client.run(...texts)).not.toBe(expected);
        await client.run('ROLLBACK');
      }
      await changeUnnoticed(stage, change);
      expect(await stage.finish(client.send(...texts))).toBe(expected);
      expect(stage.cluster.fatal).toEqual([]);
    },
  );
});

describe('a missed invalidation', () => {
  it('reaches a leader that was frozen', async () => {
    const stage = await start(3, ENUM);
    const client = await stage.connect(1, LABELS);
    await whileFrozen(stage, () => stage.sql(2, LABEL));
    expect(await stage.finish(client.send(LABELS))).toBe('{a,z,b}');
  });

  it("applies to the domain of a temporary table's column", async () => {
    const stage = await start(3, DOMAIN);
    const client = await stage.connect(
      3,
      'CREATE TEMP TABLE own (x d)',
      'INSERT INTO own VALUES (2)',
    );
    await changeUnnoticed(stage, CHECK);
    // As on any node, the table cannot follow a new constraint.
    expect(await stage.finish(client.send('INSERT INTO own VALUES (1)'))).toBe('0A000');
  });

  it('is not undone by a read that began before it', async () => {
    const stage = await start(5, ENUM);
    // A node with a replica of the catalog could read it without a request.
    await stage.at.move(SYSTEM, [1, 2, 3]);
    const oid = await (await stage.connect(1)).run("SELECT 'e'::regtype::oid");
    const key = FIRST_KEYS.descriptor(Number(oid));
    // The restart empties the node's cache.
    stage.cluster.crash(5);
    await stage.at.boot(5);
    await stage.world.run(5000);
    const [early, late] = [await stage.connect(5), await stage.connect(5, read(1))];
    let isReading = true;
    const release = stage.holdRequests(
      (request) => isReading && request.kind === 'get' && request.keys.includes(key),
    );
    const reading = early.send(LABELS);
    await stage.untilBlocked();
    isReading = false;
    await changeUnnoticed(stage, 'DROP TYPE e');
    stage.cluster.net.heal();
    await stage.untilBlocked();
    await late.run(read(1));
    release();
    await stage.world.settle(reading);
    expect(await late.run(LABELS)).toBe('42704');
  });

  it('is recorded promptly while a node is down and a block has changed a role', async () => {
    const stage = await start(3, ENUM);
    await stage.connect(2, 'BEGIN', 'CREATE ROLE bob');
    const admin = await stage.connect(1);
    stage.cluster.crash(3);
    await stage.world.run(10_000);
    const startMs = stage.world.nowMs;
    expect(await admin.run(LABEL)).toBe('ALTER TYPE');
    expect(stage.world.nowMs - startMs).toBeLessThan(100);
  });

  it('leaves the plans and blocks of the other nodes alone', async () => {
    const stage = await start(3, ENUM);
    const client = await stage.connect(2, 'SET transaction_replay = off', 'BEGIN', read(1));
    await changeUnnoticed(stage, LABEL);
    const { counters } = must(stage.cluster.at(2).process).env;
    const { sqlPlans } = counters;
    expect(await client.run(read(2), 'COMMIT')).toBe('COMMIT');
    expect(counters.sqlPlans).toBe(sqlPlans);
  });
});

it.each([
  'SELECT 1',
  "SELECT id FROM u WHERE id = 1 AND x = 'a'::e",
  "UPDATE u SET x = 'a'::e WHERE id = 1",
  "SELECT id FROM u WHERE id = 1 AND y = 'a'::citext",
])('%s waits for no confirmation', async (text) => {
  const table =
    "CREATE TABLE u (id int PRIMARY KEY, x e, y citext); INSERT INTO u VALUES (1, 'a', 'a')";
  const stage = await start(3, ENUM, 'CREATE EXTENSION citext', table);
  const client = await stage.connect(3);
  const costOf = async (statement: string): Promise<readonly number[]> => {
    await client.run(statement, statement);
    await stage.untilBlocked();
    const { counters } = must(stage.cluster.at(3).process).env;
    const [startMs, { routeLatestRow }] = [stage.world.nowMs, counters];
    await client.run(statement);
    return [Math.round(stage.world.nowMs - startMs), counters.routeLatestRow - routeLatestRow];
  };
  expect(await costOf(text)).toEqual(await costOf(text.replace(/::\w+/, '')));
});
