/**
 * Runs random schema changes on two equal schemas: in a transaction block on one, and online on the other. The errors,
 * the rows and the contents of the indexes must be the same.
 */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Random } from '../../base/env/env.ts';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { withProbes } from '../../src/app/sim/probes.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { Setting } from './setting.ts';
import { scaledRuns, shiftedSeed } from '../support/property-runs.ts';

/** Three seeds cover all of `TABLES`. */
const SEEDS = Array.from({ length: 3 * scaledRuns(2) }, (_, i) => shiftedSeed(i + 1));
const STATEMENTS = 14;
const COLUMNS = '(id int PRIMARY KEY, a int CHECK (a < 500), b text, c int, r int4range)';

const TABLES = [
  `CREATE TABLE t ${COLUMNS}; CREATE UNIQUE INDEX ON t (c) INCLUDE (a); CREATE INDEX ON t (lower(b)) WHERE a > 2`,
  `CREATE TABLE t ${COLUMNS} PARTITION BY RANGE (id);
   CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (MINVALUE) TO (4);
   CREATE TABLE t2 PARTITION OF t DEFAULT PARTITION BY HASH (id);
   CREATE TABLE t3 PARTITION OF t2 FOR VALUES WITH (MODULUS 2, REMAINDER 0);
   CREATE TABLE t4 PARTITION OF t2 FOR VALUES WITH (MODULUS 2, REMAINDER 1);
   CREATE INDEX ON t (c)`,
  `CREATE TABLE t ${COLUMNS}; CREATE TABLE extra (z int) INHERITS (t); CREATE INDEX ON extra (a);
   INSERT INTO extra SELECT g, g, 'x' || g, g FROM generate_series(100, 110) g`,
];

const ROWS = `
  INSERT INTO t SELECT g, nullif(g % 7, 6), (g * 37 % 41)::text, g * 3, int4range(g * 10, g * 10 + 9)
    FROM generate_series(1, 40) g;
  CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES t);
  INSERT INTO child SELECT g, g FROM generate_series(1, 20) g`;

const ACTIONS = [
  'ALTER a TYPE bigint',
  'ALTER a TYPE int USING a * 100',
  'ALTER a TYPE numeric USING 10 / (a - 3)',
  'ALTER a TYPE int USING coalesce(a, 0)',
  'ALTER b TYPE int USING b::int',
  'ALTER b TYPE varchar(1)',
  'ALTER b TYPE text USING b || id',
  'ALTER c TYPE numeric(8, 1)',
  'ALTER c TYPE int USING c / 6',
  'ALTER c TYPE int USING -c',
  'ALTER id TYPE bigint',
  'ALTER id TYPE int USING id + 1',
  'ALTER id TYPE int USING 41 - id',
  'ALTER id TYPE int USING id % 39',
  'ALTER a SET NOT NULL',
  'ADD s serial',
  'ADD i int GENERATED ALWAYS AS IDENTITY UNIQUE',
  'ADD v int DEFAULT (random() * 0 + 7) NOT NULL',
  'ADD w int DEFAULT nullif(random() * 0, 0) NOT NULL',
  'ADD g bigint GENERATED ALWAYS AS (c * 2) STORED',
  'ADD k int DEFAULT 5',
  'ADD CHECK (c <> 60)',
  'ADD UNIQUE (b, id)',
  'ADD UNIQUE (a)',
  'ADD UNIQUE (a) DEFERRABLE',
  'ADD UNIQUE (c, id) DEFERRABLE',
  'ADD EXCLUDE USING gist (r WITH &&)',
  'ALTER r TYPE int4range USING r + int4range(lower(r), upper(r) + 5)',
  'ADD FOREIGN KEY (a) REFERENCES child',
  'DROP CONSTRAINT t_pkey CASCADE',
  'DROP CONSTRAINT IF EXISTS t_pkey CASCADE, ADD PRIMARY KEY (b, id)',
  'DROP CONSTRAINT IF EXISTS t_pkey CASCADE, ADD PRIMARY KEY (a, id)',
  'DROP CONSTRAINT IF EXISTS t_pkey CASCADE, ADD PRIMARY KEY (c)',
  'DROP IF EXISTS s, DROP IF EXISTS g, DROP IF EXISTS k',
];

const OTHERS = [
  'CREATE INDEX ON t (a, c)',
  'CREATE UNIQUE INDEX ON t (id, c)',
  'CREATE UNIQUE INDEX ON t (a)',
  'CREATE INDEX ON t ((100 / (c - 30)))',
  'REINDEX TABLE t',
  'ALTER TABLE child ALTER parent TYPE bigint',
  'ALTER TABLE child ALTER parent TYPE int USING parent + 30',
];

const READS = [
  'SELECT t::text FROM t',
  'SELECT a::text FROM t WHERE a BETWEEN 0 AND 1000',
  'SELECT c::text || a FROM t WHERE c BETWEEN -1000 AND 1000',
  "SELECT id FROM t WHERE lower(b) > '' AND a > 2",
  'SELECT child::text FROM child',
  "SELECT replace(indexdef, schemaname, '') FROM pg_indexes WHERE schemaname = current_schema",
];

function drawStatement(random: Random): string {
  const pick = (from: readonly string[]): string => must(from[random.int(0, from.length - 1)]);
  if (random.next() < 0.2) return pick(OTHERS);
  return `ALTER TABLE t ${Array.from({ length: random.next() < 0.6 ? 1 : 2 }, () => pick(ACTIONS)).join(', ')}`;
}

async function outcomeOf(client: SimClient, text: string): Promise<string> {
  try {
    return (await client.query(text)).map(String).sort().join(' ');
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    // If several partitions violate a constraint, either may be reported.
    return `${error.sqlState} ${error.message.replace(/"t\d"/, '')} ${error.detail}`;
  }
}

it.each(['', 'BEGIN;'])('"%s ALTER TABLE" refills a whole-row index', async (begin) => {
  const { world, cluster } = await Setting.start(1, {}, 1);
  const change = async (): Promise<void> => {
    const client = await SimClient.connect(world, cluster, 1);
    await client.query(`CREATE TABLE t (k int PRIMARY KEY, u int);
      CREATE UNIQUE INDEX ON t (u) WHERE t IS NOT NULL; INSERT INTO t SELECT g, g FROM generate_series(1, 9) g`);
    // The new column is null, so the rows leave the index.
    await client.query(`${begin} ALTER TABLE t ADD w int DEFAULT nullif(random() * 0, 0)`);
    expect(await outcomeOf(client, 'INSERT INTO t VALUES (10, 1, 1)')).toBe('');
    expect(await outcomeOf(client, 'INSERT INTO t VALUES (11, 1, 1)')).toMatch(/^23505/);
  };
  await withBulkSizes({ onlineRowsMin: 2 }, () => world.settle(change()));
});

it('an online change refills an index whose function reads the names of the columns', async () => {
  const { world, cluster } = await Setting.start(1, {}, 1);
  const change = async (): Promise<void> => {
    const client = await SimClient.connect(world, cluster, 1);
    await client.query(`CREATE TABLE t (a int); CREATE TABLE nested (r t);
      CREATE FUNCTION f(r t) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN NULL; RETURN to_jsonb(r); END';
      CREATE UNIQUE INDEX ON t (f(t)); CREATE UNIQUE INDEX ON nested (f(r));
      INSERT INTO t SELECT generate_series(1, 9); INSERT INTO nested SELECT t FROM t`);
    for (const action of ['RENAME a TO b', 'ADD c int']) {
      await client.query(`ALTER TABLE t ${action}`);
      for (const table of ['t', 'nested'])
        expect(await outcomeOf(client, `INSERT INTO ${table} TABLE ${table}`)).toMatch(/^23505/);
    }
  };
  await withBulkSizes({ onlineRowsMin: 2 }, () => world.settle(change()));
});

let publishedRuns = 0;

it.each(SEEDS)(
  'online changes give the results and errors of one transaction (seed %i)',
  async (seed) => {
    const { world, cluster } = await Setting.start(seed, {}, 1);
    const random = seededRandom(seed);
    const open = async (schema: string): Promise<SimClient> => {
      const client = await SimClient.connect(world, cluster, 1);
      await client.query(`CREATE SCHEMA ${schema}; SET search_path = ${schema}`);
      await client.query(`${TABLES[seed % TABLES.length]}; ${ROWS}`);
      return client;
    };
    const compare = async (): Promise<void> => {
      const [inBlock, online] = [await open('one'), await open('other')];
      for (let i = 0; i < STATEMENTS; i++) {
        const statement = drawStatement(random);
        await inBlock.query('BEGIN');
        const expected = await outcomeOf(inBlock, statement);
        await inBlock.query('COMMIT');
        const actual = await outcomeOf(online, statement);
        // An online change checks all definitions before any row, so it can report the error of a later action.
        const hasTwoErrors =
          /^(22|23)/.test(expected) && /^(0A|42)/.test(actual) && /, [A-Z]/.test(statement);
        if (!hasTwoErrors) expect(actual, statement).toBe(expected);
        for (const read of expected === '' ? READS : []) {
          expect(await outcomeOf(online, read), `${statement}; ${read}`).toBe(
            await outcomeOf(inBlock, read),
          );
        }
      }
      expect(await online.query('SELECT * FROM quorate_check_catalog()')).toEqual([]);
    };
    const probes = new Set<Probe>();
    const sizes = {
      onlineRowsMin: 2,
      sortedRows: 7,
      pageRows: 8,
      partBytes: 300,
      extentBytesMin: 100,
    };
    await withProbes(probes, () => withBulkSizes(sizes, () => world.settle(compare())));
    if (probes.has('online: the copy was published')) publishedRuns++;
    expect(probes).not.toContain('online: the copy started over');
  },
);

it('some of those changes ran online', () => expect(publishedRuns).toBeGreaterThan(0));
