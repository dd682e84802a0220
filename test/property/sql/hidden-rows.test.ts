/** Checks that no rewrite shows an expression the rows that a view, a policy or a correlated condition removes. */
import { beforeAll, expect, it } from 'vitest';
import { REWRITES, withoutRewrites } from '../../../sql/optimize/rewrites.ts';
import type { Session } from '../../../sql/session/session-api.ts';
import { CollectingSink } from '../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../support/sql-harness.ts';

let session: Session;

async function ask(text: string): Promise<string> {
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(text, sink);
  return sink.results.flatMap(({ rows }) => rows.map((row) => row.join('|'))).join('\n');
}

/** A second plan would conceal that the first one has failed for a hidden row. */
const count = (from: string): Promise<string> =>
  withoutRewrites(['defer errors'], () => ask(`SELECT count(*) FROM ${from}`));

// The even items are hidden, and their `n` and `list` make expressions fail.
beforeAll(async () => {
  session = await makeHarness().open();
  await ask(`
    CREATE TABLE item (id int PRIMARY KEY, kind int, n bigint, list jsonb);
    INSERT INTO item SELECT i, i, i, '[1]' FROM generate_series(1, 200, 2) i;
    INSERT INTO item SELECT i, i, 9e18, '1' FROM generate_series(2, 200, 2) i;
    CREATE TABLE kind (id int PRIMARY KEY, is_shown bool);
    INSERT INTO kind SELECT id, n = id FROM item;
    CREATE TABLE few AS SELECT id AS i, n AS m FROM item WHERE id <= 4;
    CREATE TABLE odd AS SELECT id AS i FROM item WHERE n = id;
    CREATE TABLE nothing (i int);
    CREATE TABLE secured (LIKE item INCLUDING ALL);
    INSERT INTO secured TABLE item;
    ALTER TABLE secured ENABLE ROW LEVEL SECURITY;
    CREATE POLICY shown ON secured USING ((SELECT is_shown FROM kind k WHERE k.id = kind));
    CREATE VIEW shown AS SELECT item.* FROM item JOIN kind k ON k.id = kind WHERE is_shown;
    CREATE VIEW barrier WITH (security_barrier) AS TABLE shown;
    CREATE VIEW filtered WITH (security_barrier) AS
      SELECT * FROM item WHERE (SELECT is_shown FROM kind k WHERE k.id = kind);
    CREATE SEQUENCE drawn;
    CREATE DOMAIN small AS bigint CHECK (VALUE < 1000);
    CREATE ROLE reader;
    GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader;
    GRANT ALL ON drawn TO reader;
    GRANT ALL ON filtered TO reader;
    CREATE TABLE secret (i int);
    CREATE MATERIALIZED VIEW unfilled AS SELECT 1;
    CREATE FUNCTION secrets(int) RETURNS SETOF int STABLE LANGUAGE sql AS 'TABLE secret';
    CREATE FUNCTION unfilled(int) RETURNS SETOF int STABLE LANGUAGE sql AS 'TABLE unfilled';
    CREATE FUNCTION unset(int) RETURNS SETOF int STABLE LANGUAGE sql
      AS $$SELECT id FROM item WHERE id = $1 AND current_setting('app.user') = 'a'$$;
    CREATE FUNCTION secured() RETURNS SETOF secured STABLE LANGUAGE sql AS 'TABLE secured';
    REFRESH MATERIALIZED VIEW unfilled WITH NO DATA;
    GRANT SELECT ON unfilled TO reader`);
  await ask('ANALYZE item, kind, few, odd, secured');
  await ask('SET ROLE reader');
});

it.each([
  'n::int >= i',
  'n + n >= i',
  'n::small >= i',
  'n::numeric(5) >= i',
  'exp(n) >= i',
  "list - 'a' <> to_jsonb(i)",
  'm::int >= kind',
])('tests only the rows of a view for %s', async (condition) => {
  expect(await count(`few JOIN shown ON id = i AND ${condition}`)).toBe('2');
});

it('raises the error of a search key only for a row that has a match', async () => {
  const from = 'few LEFT JOIN shown ON id = m::int AND kind % i WHERE i = 2 HAVING count(n) >= 0';
  expect(await count(from.replace('%', '='))).toBe('1');
  await expect(count(from.replace('%', '>'))).rejects.toThrow(/out of range/);
});

it.each([
  '(SELECT i FROM few)',
  '(SELECT 1 / (min(i) - 1) FROM few)',
  "current_setting('app.id')::int",
])('does not reveal a hidden row by the error of %s', async (value) => {
  expect(await count(`barrier WHERE n > 1000 AND n = ${value}`)).toBe('0');
});

it('looks up the rows of a view that guards a condition', async () => {
  const plan = await ask('EXPLAIN SELECT FROM few JOIN shown ON id = i AND n::int >= i');
  expect(plan).not.toMatch(/Scan on (item|kind)/);
});

it.each([
  'shown, jsonb_array_elements(list)',
  'odd LEFT JOIN item ON id = i WHERE jsonb_array_length(list) > 0',
  'odd, LATERAL (SELECT FROM item WHERE kind = i AND n::int > 0) s',
  'odd, LATERAL (SELECT n FROM item WHERE kind = i) s WHERE n::int > 0',
  'odd WHERE EXISTS (SELECT FROM item WHERE id = i AND n::int > 0 LIMIT 1)',
  '(SELECT id, jsonb_array_length(list) AS l FROM item) s, odd WHERE id IN (i, -i) HAVING min(l) = 1',
])('evaluates only matching rows in %s', async (from) => {
  expect(await count(from)).toBe('100');
});

it.each([
  ['secrets', /permission denied for table secret/],
  ['unfilled', /has not been populated/],
  ['unset', /unrecognized configuration parameter/],
])('raises the error of %s only if it is called', async (name, error) => {
  expect(await count(`nothing, ${name}(i)`)).toBe('0');
  await expect(count(`few, ${name}(i)`)).rejects.toThrow(error);
});

/** Each finds the items 1 and 3 in the relation `%`. */
const SHAPES = [
  '% v WHERE n::int < 5',
  '% v WHERE id = 2 OR id < 5 AND n::int > 0',
  'few JOIN % v ON id = i AND n::int > 0',
  'few JOIN % v ON id = i AND n::int >= i',
  'few LEFT JOIN % v ON id = i AND n::int > 0 WHERE id IS NULL',
  'few FULL JOIN % v ON id = i WHERE i > 0 AND n::int > 0',
  'few WHERE i IN (SELECT n::int FROM % v)',
  'few WHERE i NOT IN (SELECT id FROM % v)',
  'few WHERE EXISTS (SELECT FROM % v WHERE id = i LIMIT 1)',
  'few, LATERAL (SELECT FROM % v WHERE id = i) s',
  'few JOIN (SELECT id, max(n::int) FROM % v GROUP BY id) s ON id = i AND max > 0',
  '(SELECT n FROM % v ORDER BY id, n::int LIMIT 3) s WHERE n < 5',
  'few WHERE i >= (SELECT min(id) FROM % v WHERE id > 1)',
];

it.each(['barrier', 'filtered', 'secured', 'secured()'])('hides the rows of %s', async (source) => {
  for (const [i, shape] of SHAPES.entries()) {
    const from = shape.replace('%', source);
    for (const off of [[], REWRITES.filter((_, at) => at % SHAPES.length === i)])
      expect(await withoutRewrites(off, () => count(from)), from).toBe('2');
  }
});

it.each(['UPDATE filtered SET kind = kind FROM', 'DELETE FROM filtered USING'])(
  'hides rows from the join of %s',
  async (change) => {
    const sql = `BEGIN; ${change} few WHERE id = i AND n::int >= i RETURNING id`;
    const rows = withoutRewrites(['defer errors'], () => ask(sql));
    expect(await rows.finally(() => ask('ROLLBACK'))).toBe('1\n3');
    // A condition on the view alone is not otherwise guarded.
    const alone = withoutRewrites(['defer errors'], () => ask(sql.replace('>= i', '> 0')));
    expect(await alone.finally(() => ask('ROLLBACK'))).toBe('1\n3');
  },
);

it('calls a volatile function once for each row of its subquery', async () => {
  const drawing = "(SELECT id, nextval('drawn') AS d FROM item) s";
  for (const from of [
    `few JOIN ${drawing} ON id = i`,
    `few LEFT JOIN ${drawing} ON id = i`,
    `few, ${drawing} WHERE d > i AND d + d > 0`,
    `few WHERE i IN (SELECT id FROM ${drawing})`,
  ]) {
    await ask("SELECT setval('drawn', 1000)");
    await count(from);
    expect(await ask("SELECT currval('drawn')"), from).toBe('1200');
  }
});
