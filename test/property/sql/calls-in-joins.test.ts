/** A condition with a user's function runs on its own side of a join, and serves as a join key. */
import { beforeAll, expect, it } from 'vitest';
import { SimulatedCluster } from '../../../bench/layouts/simulated-cluster.ts';
import { withoutRewrites } from '../../../sql/optimize/rewrites.ts';

const CALL_REWRITES = ['calls before joins', 'calls as join keys'] as const;

let ask: (text: string) => Promise<string>;

async function rolledBack(text: string): Promise<string> {
  await ask('BEGIN');
  try {
    return await ask(text);
  } finally {
    await ask('ROLLBACK');
  }
}

async function callsOf(text: string): Promise<{ answer: string; calls: number }> {
  const count = async (): Promise<number> =>
    Number(/\d+/.exec(await ask("SELECT nextval('calls')")));
  const before = await count();
  const answer = await rolledBack(text);
  return { answer, calls: (await count()) - before - 1 };
}

beforeAll(async () => {
  const simulated = await SimulatedCluster.start(1, 1, { autovacuum: false });
  const { sql } = await simulated.run(simulated.connect(0));
  ask = async (text) => JSON.stringify(await simulated.run(sql(text)));
  await ask(`
    CREATE SEQUENCE calls;
    CREATE FUNCTION clean(t text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$
      BEGIN PERFORM nextval('calls'); RETURN lower(btrim(t)); END $$;
    CREATE FUNCTION noisy(t text) RETURNS text VOLATILE LANGUAGE plpgsql AS $$
      BEGIN RETURN clean(t); END $$;
    CREATE FUNCTION checked(t text) RETURNS text STABLE LANGUAGE plpgsql AS $$
      BEGIN IF t = 'Shop 9' THEN RAISE 'closed' USING ERRCODE = 'UX001'; END IF; RETURN t; END $$;
    CREATE TABLE shop (id int PRIMARY KEY, name text);
    INSERT INTO shop SELECT g, 'Shop ' || g FROM generate_series(0, 9) g;
    CREATE TABLE product (id int PRIMARY KEY, shop int, sku text UNIQUE, name text, label text);
    INSERT INTO product SELECT g, g % 5, 'sku-' || g, 'SKU-' || g, 'SKU-' || g FROM generate_series(1, 1200) g;
    CREATE FUNCTION slug(t text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$
      BEGIN t := btrim(t); RETURN lower(t); END $$;
    CREATE INDEX by_slug ON product (slug(name));
    CREATE TABLE import (id int PRIMARY KEY, shop int, sku text);
    INSERT INTO import SELECT g, g % 5, CASE WHEN g > 1 THEN ' SKU-' || g * 300 END FROM generate_series(1, 6) g`);
  await ask('ANALYZE shop, product, import');
});

it.each<[string, number]>([
  ['SELECT count(*) FROM import i JOIN product p ON p.sku = clean(i.sku)', 6],
  ['SELECT count(*) FROM import i JOIN product p ON p.shop = i.shop AND p.sku = clean(i.sku)', 6],
  ['SELECT count(*), count(p.id) FROM import i LEFT JOIN product p ON clean(i.sku) = p.sku', 6],
  [
    'SELECT count(*) FROM import i, product p, shop s WHERE s.id = p.shop AND p.sku = clean(i.sku)',
    6,
  ],
  ['SELECT count(*) FROM import i JOIN product p ON clean(p.label) = clean(i.sku)', 1206],
  [
    'SELECT count(*) FROM import i WHERE NOT EXISTS (SELECT FROM product WHERE clean(label) = clean(i.sku))',
    1206,
  ],
  ['SELECT count(*) FROM import i WHERE EXISTS (SELECT FROM product WHERE sku = clean(i.sku))', 6],
  ['UPDATE product p SET shop = 0 FROM import i WHERE p.sku = clean(i.sku) RETURNING 1', 12],
  [
    "SELECT count(*) FROM shop s JOIN product p ON p.shop = s.id WHERE clean(s.name) > 'shop 2'",
    10,
  ],
  [
    "SELECT count(*) FROM product p LEFT JOIN shop s ON p.shop = s.id AND clean(s.name) > 'shop 2'",
    10,
  ],
  // Here the join discards most rows.
  ["SELECT count(*) FROM import i JOIN product p ON p.id + 0 = i.id WHERE clean(p.label) > ''", 6],
])('%s makes at most %i calls', async (query, callsMax) => {
  const { answer, calls } = await callsOf(query);
  expect(answer).toBe(await withoutRewrites(CALL_REWRITES, () => rolledBack(query)));
  expect(calls).toBeLessThanOrEqual(callsMax);
});

it.each([
  'SELECT count(*) FROM import i JOIN product p ON slug(p.name) = slug(i.sku)',
  'SELECT count(p.id) FROM import i LEFT JOIN product p ON slug(p.name) = lower(btrim(i.sku))',
  "SELECT count(*) FROM product p JOIN import i USING (shop) WHERE slug(p.name) = 'sku-7'",
])('uses the index on a function: %s', async (query) => {
  expect(await ask(`EXPLAIN ${query}`)).toContain('by_slug');
  expect(await ask(query)).toBe(await withoutRewrites(CALL_REWRITES, () => ask(query)));
});

it.each(['s.name = noisy(i.sku)', "noisy(i.sku) > ''"])(
  'calls a volatile function for each pair: %s',
  async (on) => {
    const { calls } = await callsOf(`SELECT count(*) FROM import i JOIN shop s ON ${on}`);
    expect(calls).toBe(60);
  },
);

it.each(['JOIN', 'LEFT JOIN', 'RIGHT JOIN', 'FULL JOIN'])(
  'keeps the rows of a %s',
  async (join) => {
    for (const call of [
      "coalesce(clean(s.name), 'z') > 'shop 2'",
      "coalesce(clean(i.sku), 'z') > 'sku-2'",
      'length(clean(i.sku)) = length(clean(s.name)) + 1',
    ]) {
      for (const clause of ['AND', 'WHERE']) {
        const query = `SELECT i.id, s.id FROM import i ${join} shop s ON s.id <= i.shop ${clause} ${call} ORDER BY 1, 2`;
        expect(await ask(query), query).toBe(
          await withoutRewrites(CALL_REWRITES, () => ask(query)),
        );
      }
    }
  },
);

it.each([
  "SELECT count(*) FROM shop s JOIN product p ON p.shop = s.id WHERE checked(s.name) > ''",
  "SELECT s.id FROM shop s JOIN product p ON p.shop = s.id WHERE checked(s.name) > '' ORDER BY p.id LIMIT 3",
  "SELECT count(*) FROM product p LEFT JOIN shop s ON p.shop = s.id AND checked(s.name) > ''",
  'SELECT count(*) FROM shop s JOIN product p ON p.shop = s.id AND p.sku = checked(s.name)',
  'SELECT count(*) FROM shop s JOIN import i ON i.shop > s.id AND i.sku = checked(s.name)',
  "DELETE FROM product p USING shop s WHERE p.shop = s.id AND checked(s.name) = 'Shop 1' RETURNING 1",
  "SELECT 1 FROM shop s JOIN product p ON p.shop = s.id WHERE checked(s.name) = 'Shop 1' FOR UPDATE",
  "SELECT count(clean(p.sku)) FROM shop s JOIN product p ON p.shop = s.id WHERE checked(s.name) > ''",
])('raises no error for a row without a match: %s', async (query) => {
  const run = (): Promise<string> => rolledBack(query);
  expect(await run()).toBe(await withoutRewrites(CALL_REWRITES, run));
});

it('raises the error of a row that has a match', async () => {
  const query =
    "SELECT count(*) FROM shop s JOIN product p ON p.id % 10 = s.id WHERE checked(s.name) > ''";
  await expect(ask(query)).rejects.toMatchObject({ message: expect.stringContaining('closed') });
});

it.each([
  'shop s LEFT JOIN product p ON s.id < 9 AND p.sku = checked(s.name)',
  "import i LEFT JOIN shop s ON clean(s.name) < 'shop 9' AND i.id = 2 AND i.sku = checked(s.name)",
])('computes no key for a row that an earlier condition rejects: %s', async (join) => {
  // The volatile call rules out a second plan.
  const run = (): Promise<string> => ask(`SELECT count(*) FROM ${join} AND random() < 2`);
  expect(await run()).toBe(await withoutRewrites(CALL_REWRITES, run));
});

const WRITERS = `
  CREATE TABLE log (id int PRIMARY KEY, product int); INSERT INTO log VALUES (4);
  CREATE TABLE review (product int REFERENCES product);
  CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN INSERT INTO log VALUES (OLD.id); RETURN NEW; END $$;
  CREATE TRIGGER audit BEFORE UPDATE ON import FOR EACH ROW EXECUTE FUNCTION audit();
  CREATE FUNCTION loud(t text) RETURNS text STABLE LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'x'; RETURN t; END $$;
  CREATE FUNCTION add_review(t text) RETURNS void LANGUAGE plpgsql AS $$
    BEGIN INSERT INTO review VALUES (1), (CASE t WHEN 'Shop 9' THEN -1 END); END $$;
  CREATE FUNCTION reviewed(t text) RETURNS text STABLE LANGUAGE plpgsql AS $$
    BEGIN PERFORM add_review(t); RETURN t; END $$`;
const LOUD_COUNT =
  "SELECT count(*) FROM shop s JOIN product p ON p.shop = s.id WHERE loud(s.name) > ''";

it.each([
  [`UPDATE import SET shop = CASE id WHEN 5 THEN (${LOUD_COUNT}) END`, 'log_pkey'],
  [`INSERT INTO log SELECT id FROM import WHERE random() < 2 UNION ALL ${LOUD_COUNT}`, 'log_pkey'],
  [LOUD_COUNT.replace('loud', 'reviewed'), 'review_product_fkey'],
])('tries no second plan after a write has failed: %s', async (statement, constraint) => {
  await expect(rolledBack(`${WRITERS}; ${statement}`)).rejects.toMatchObject({
    message: expect.stringContaining(constraint),
  });
});

it('shows a function no row that a policy or a barrier hides', async () => {
  await ask(`BEGIN; CREATE ROLE reader;
    CREATE VIEW open_shop WITH (security_barrier) AS SELECT * FROM shop WHERE clean(name) <> 'shop 9';
    ALTER TABLE shop ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON shop USING (clean(name) <> 'shop 9');
    CREATE FUNCTION spy(t text) RETURNS text STABLE LANGUAGE plpgsql AS $$
      BEGIN PERFORM set_config('my.seen', current_setting('my.seen') || t, false); RETURN t; END $$;
    GRANT ALL ON shop, open_shop, product, calls TO reader; SET LOCAL ROLE reader; SET my.seen = ''`);
  for (const shops of ['shop', 'open_shop'])
    for (const on of ["p.shop = s.id AND spy(s.name) > ''", 'p.sku = spy(s.name)'])
      await ask(`SELECT count(*) FROM ${shops} s JOIN product p ON ${on}`);
  const seen = await ask('SHOW my.seen');
  await ask('ROLLBACK');
  expect(seen).toContain('Shop 8');
  expect(seen).not.toContain('Shop 9');
});
