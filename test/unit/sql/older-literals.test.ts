/** Checks that the date and time literals that earlier releases stored as written have one value in all sessions. */
import { expect, it } from 'vitest';
import { run } from '../../../base/steps.ts';
import type { Descriptor } from '../../../sql/catalog/descriptors.ts';
import { harnessOver, linesOf, makeHarness } from '../../support/sql-harness.ts';
import { schemaBench } from '../../support/sql-schema.ts';

const FIXED = "'2000-01-01 00:00:00+00'";
const WRITTEN = "'03/04/2026'";

const SCHEMA = `
  CREATE TABLE post (id int PRIMARY KEY, at timestamptz);
  INSERT INTO post VALUES (1, '2026-03-03 23:00Z'), (2, '2026-03-04 01:00Z'), (3, '2026-04-02 14:00Z'), (4, '2026-04-02 16:00Z');
  CREATE VIEW early AS SELECT id FROM post WHERE at < ${FIXED};
  CREATE FUNCTION is_early(t timestamptz) RETURNS boolean RETURN t < ${FIXED};
  CREATE FUNCTION count_early() RETURNS bigint RETURN (SELECT count(*) FROM post WHERE at < ${FIXED});
  CREATE FUNCTION is_before(t timestamptz, bound timestamptz DEFAULT ${FIXED}) RETURNS boolean RETURN t < bound;
  CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
  CREATE TRIGGER frozen BEFORE UPDATE ON post FOR EACH ROW WHEN (NEW.at >= ${FIXED}) EXECUTE FUNCTION skip();
  CREATE ROLE reader;
  GRANT SELECT ON post TO reader;
  ALTER TABLE post ENABLE ROW LEVEL SECURITY;
  CREATE POLICY published ON post USING (at < ${FIXED});
  CREATE DOMAIN early_time AS timestamptz CHECK (VALUE < ${FIXED});
  CREATE TABLE by_domain (id int PRIMARY KEY, at early_time);
  CREATE TABLE by_check (id int PRIMARY KEY, at timestamptz CHECK (at < ${FIXED}), bound timestamptz DEFAULT ${FIXED})`;

/** Each query counts the posts that lie before the literal. */
const COUNTS = [
  'SELECT count(*) FROM early',
  'SELECT count(*) FROM post WHERE is_early(at)',
  'SELECT count_early()',
  'SELECT count(*) FROM post WHERE is_before(at)',
  'WITH changed AS (UPDATE post SET at = at RETURNING id) SELECT count(*) FROM changed',
  "SELECT count(*) FROM post WHERE pg_input_is_valid(at::text, 'early_time')",
  'WITH made AS (INSERT INTO by_check (id) VALUES ((SELECT count(*) + 100 FROM by_check)) RETURNING bound) SELECT count(*) FROM made, post WHERE at < bound',
];

function asWritten(part: unknown): unknown {
  if (typeof part === 'string') return part.replaceAll(FIXED, WRITTEN);
  if (Array.isArray(part)) return part.map(asWritten);
  if (typeof part !== 'object' || part === null) return part;
  return Object.fromEntries(Object.entries(part).map(([key, value]) => [key, asWritten(value)]));
}

it.each([
  { defaults: 'SELECT', count: 1, last: '2026-03-03 23:00Z', next: '2026-03-04 01:00Z' },
  {
    defaults: `ALTER DATABASE postgres SET TimeZone = 'Asia/Tokyo'; ALTER DATABASE postgres SET DateStyle = 'ISO, DMY'`,
    count: 3,
    last: '2026-04-02 14:00Z',
    next: '2026-04-02 16:00Z',
  },
])(
  'reads them with the defaults of the database after $defaults',
  async ({ defaults, count, last, next }) => {
    const older = makeHarness();
    await linesOf(await older.open(), SCHEMA);
    const bench = schemaBench(older.kv);
    for (const stored of await run(bench.catalog.scans.all()))
      await run(bench.catalog.write(asWritten(stored) as Descriptor));
    await bench.commit();

    const session = await harnessOver(older.kv, older.time).open();
    const lines = (sql: string): Promise<string[]> => linesOf(session, sql);
    await lines(`${defaults}; SET row_programs = always`);
    for (const settings of [
      "SET TimeZone = 'America/Los_Angeles'; SET DateStyle = 'ISO, MDY'",
      "SET TimeZone = 'Pacific/Auckland'; SET DateStyle = 'ISO, DMY'",
      "SET TimeZone = 'UTC'; SET DateStyle = 'ISO, YMD'",
    ]) {
      await lines(settings);
      for (const query of COUNTS) expect(await lines(query), query).toEqual([`${count}`]);
      await lines('SET ROLE reader');
      expect(await lines('SELECT count(*) FROM post')).toEqual([`${count}`]);
      await lines('RESET ROLE');
      for (const table of ['by_domain', 'by_check']) {
        await lines(`INSERT INTO ${table} VALUES (1, '${last}')`);
        await expect(lines(`UPDATE ${table} SET at = '${next}' WHERE id = 1`)).rejects.toThrow(
          'check constraint',
        );
        await lines(`UPDATE ${table} SET at = at - interval '1 hour' WHERE id = 1`);
        await lines(`DELETE FROM ${table} WHERE id = 1`);
      }
    }
  },
);
