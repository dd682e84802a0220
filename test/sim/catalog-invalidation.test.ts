/**
 * Tests catalog cache invalidation. After one gateway changes the catalog, no other gateway may use stale cached state.
 */
import { beforeAll, describe, expect, it } from 'vitest';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

let setting: Setting;
let clients: readonly [Client, Client, Client];

beforeAll(async () => {
  setting = await Setting.start(11);
  const connect = (id: number): Promise<Client> => setting.world.settle(setting.connect(id));
  clients = [await connect(1), await connect(2), await connect(3)];
});

const at = (gateway: 0 | 1 | 2, text: string): Promise<string> =>
  setting.world.settle(clients[gateway].run(text));

/** Runs a statement at each gateway in turn, `rounds` times. Returns the results without their command tags. */
async function around(text: string, rounds = 2): Promise<string> {
  const output: string[] = [];
  for (let i = 0; i < rounds * 3; i++) {
    const answer = await at((i % 3) as 0 | 1 | 2, text);
    output.push(answer.replace(/^(SELECT 1|INSERT 0 1) /, ''));
  }
  return output.join(' ');
}

describe('a sequence', () => {
  it('restarts on all gateways when it is dropped and recreated', async () => {
    await at(0, 'CREATE SEQUENCE s');
    expect(await around("SELECT nextval('s')")).toBe('1 2 3 4 5 6');
    await at(0, 'DROP SEQUENCE s; CREATE SEQUENCE s');
    expect(await around("SELECT nextval('s')")).toBe('1 2 3 4 5 6');
    await at(1, 'DROP SEQUENCE s');
    expect(await around("SELECT nextval('s')", 1)).toBe('42P01 42P01 42P01');
    expect(await around("SELECT currval('s')", 1)).toBe('42P01 42P01 42P01');
    expect(await around('SELECT lastval()', 1)).toBe('55000 55000 55000');
  });

  it('owned by a column is dropped with its table, and restarts with TRUNCATE', async () => {
    const insert = 'INSERT INTO t (v) VALUES (0) RETURNING id';
    for (const type of ['serial', 'int GENERATED ALWAYS AS IDENTITY']) {
      await at(0, `CREATE TABLE t (id ${type} PRIMARY KEY, v int)`);
      expect(await around(insert)).toBe('1 2 3 4 5 6');
      await at(1, 'TRUNCATE t RESTART IDENTITY');
      expect(await around(insert)).toBe('1 2 3 4 5 6');
      await at(2, 'DROP TABLE t');
      expect(await around("SELECT nextval('t_id_seq')", 1)).toBe('42P01 42P01 42P01');
    }
  });

  it('continues from its last value when its replacement is rolled back', async () => {
    await at(0, 'CREATE SEQUENCE s');
    expect(await around("SELECT nextval('s')", 1)).toBe('1 2 3');
    await at(0, "BEGIN; DROP SEQUENCE s; CREATE SEQUENCE s; SELECT nextval('s'); ROLLBACK");
    expect(await around("SELECT nextval('s')", 1)).toBe('4 5 6');
    await at(0, 'DROP SEQUENCE s');
  });

  it('is looked up again by a gateway that was partitioned while it was replaced', async () => {
    await at(0, 'CREATE SEQUENCE s');
    expect(await around("SELECT nextval('s')", 1)).toBe('1 2 3');
    const { cluster, world, leader, others } = setting;
    const [one, two] = others;
    const gateway = (id: number): 0 | 1 | 2 => (id - 1) as 0 | 1 | 2;
    cluster.net.cut(cluster.at(one).id, cluster.at(two).id);
    await at(gateway(one), 'DROP SEQUENCE s; CREATE SEQUENCE s START 100');
    expect(await at(gateway(two), "SELECT nextval('s')")).toBe('SELECT 1 100');
    cluster.net.heal();
    await world.run(2000);
    expect(await at(gateway(leader), "SELECT nextval('s')")).toBe('SELECT 1 101');
  });
});

describe('a function', () => {
  const bodies = (n: number): string => `
    CREATE OR REPLACE FUNCTION called() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN ${n}; END';
    CREATE OR REPLACE FUNCTION inlined() RETURNS int LANGUAGE sql AS 'SELECT ${n}';
    CREATE OR REPLACE FUNCTION fired() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN NEW.n := ${n}; RETURN NEW; END'`;

  it('runs its new body on a gateway that was partitioned while it was replaced', async () => {
    const uses = ['SELECT called()', 'SELECT inlined()', 'INSERT INTO f VALUES (0) RETURNING n'];
    await at(0, `${bodies(1)}; CREATE TABLE f (n int)`);
    await at(0, 'CREATE TRIGGER t BEFORE INSERT ON f FOR EACH ROW EXECUTE FUNCTION fired()');
    for (const use of uses) expect(await around(use, 1)).toBe('1 1 1');
    const { cluster, world, others } = setting;
    const [one, two] = others;
    cluster.net.cut(cluster.at(one).id, cluster.at(two).id);
    await at((one - 1) as 0 | 1 | 2, bodies(2));
    for (const use of uses) expect(await at((two - 1) as 0 | 1 | 2, use)).toMatch(/ 1 2$/);
    cluster.net.heal();
    await world.run(2000);
  });
});

describe('a view', () => {
  it('changes on all gateways when it is replaced, dropped or recreated', async () => {
    await at(0, 'CREATE VIEW w AS SELECT 1 AS a');
    expect(await around('SELECT a FROM w', 1)).toBe('1 1 1');
    await at(1, 'CREATE OR REPLACE VIEW w AS SELECT 2 AS a');
    expect(await around('SELECT a FROM w', 1)).toBe('2 2 2');
    await at(2, 'DROP VIEW w');
    expect(await around('SELECT a FROM w', 1)).toBe('42P01 42P01 42P01');
    await at(0, 'CREATE TABLE w (a int); INSERT INTO w VALUES (3)');
    expect(await around('SELECT a FROM w', 1)).toBe('3 3 3');
    await at(1, 'DROP TABLE w');
  });

  it('is never read with its old definition on a gateway that missed the cache invalidation', async () => {
    await at(0, 'CREATE TABLE tv (a int); INSERT INTO tv VALUES (1)');
    await at(0, 'CREATE VIEW w AS SELECT a FROM tv; CREATE VIEW ww AS SELECT a FROM w');
    expect(await around('SELECT a FROM ww', 1)).toBe('1 1 1');
    const { cluster, world, others } = setting;
    const [one, two] = others;
    const gateway = (id: number): 0 | 1 | 2 => (id - 1) as 0 | 1 | 2;
    cluster.net.cut(cluster.at(one).id, cluster.at(two).id);
    await at(gateway(one), 'CREATE OR REPLACE VIEW w AS SELECT a + 10 AS a FROM tv');
    expect(await at(gateway(two), 'SELECT a FROM ww')).toBe('SELECT 1 11');
    await at(gateway(one), 'DROP VIEW w CASCADE');
    expect(await at(gateway(two), 'SELECT a FROM ww')).toBe('42P01');
    cluster.net.heal();
    await world.run(2000);
    await at(0, 'DROP TABLE tv');
  });
});

describe('a removed join', () => {
  const join = 'kept LEFT JOIN unread USING (a)';

  it.each([
    ['', `SELECT count(*) FROM ${join} WHERE a = 1`],
    [
      'PARTITION BY LIST (a); CREATE TABLE part PARTITION OF unread DEFAULT',
      `SELECT count(*) FROM ${join}`,
    ],
    [
      '',
      `SELECT 1 + count(a) * 999 FROM (SELECT unread.a FROM ${join} ORDER BY kept.a LIMIT 1 OFFSET 900) s`,
    ],
  ])(
    'returns on a gateway that missed the removal of its unique index: %s %s',
    async (parts, count) => {
      await at(0, 'DROP TABLE IF EXISTS kept, unread');
      await at(0, 'CREATE TABLE kept (a int PRIMARY KEY); INSERT INTO kept VALUES (1)');
      await at(0, `CREATE TABLE unread (a int) ${parts}; CREATE UNIQUE INDEX one_a ON unread (a)`);
      expect(await around(count, 1)).toBe('1 1 1');
      const { cluster, world, others } = setting;
      const [one, two] = others;
      cluster.net.cut(cluster.at(one).id, cluster.at(two).id);
      await at(
        (one - 1) as 0 | 1 | 2,
        'DROP INDEX one_a; INSERT INTO unread SELECT 1 FROM generate_series(1, 1000)',
      );
      expect(await at((two - 1) as 0 | 1 | 2, count)).toBe('SELECT 1 1000');
      cluster.net.heal();
      await world.run(2000);
    },
  );
});

describe('IS NULL on a NOT NULL column', () => {
  it('finds rows on a gateway that missed the removal of the constraint', async () => {
    const count = 'SELECT count(*) FROM required WHERE b IS NULL';
    await at(0, 'CREATE TABLE required (a int PRIMARY KEY, b int NOT NULL)');
    expect(await around(count, 1)).toBe('0 0 0');
    const { cluster, world, others } = setting;
    const [one, two] = others;
    cluster.net.cut(cluster.at(one).id, cluster.at(two).id);
    await at(
      (one - 1) as 0 | 1 | 2,
      'ALTER TABLE required ALTER b DROP NOT NULL; INSERT INTO required VALUES (1)',
    );
    expect(await at((two - 1) as 0 | 1 | 2, count)).toBe('SELECT 1 1');
    cluster.net.heal();
    await world.run(2000);
  });
});

describe('an unqualified name', () => {
  it('resolves to the first match in search_path, whatever the gateway has cached', async () => {
    await at(
      0,
      'CREATE SCHEMA one; CREATE TABLE public.x (v int); INSERT INTO public.x VALUES (1)',
    );
    await at(0, 'CREATE TABLE one.x (v int); INSERT INTO one.x VALUES (2)');
    expect(await around('SELECT v FROM x', 1)).toBe('1 1 1');
    const inOne = 'SET search_path = one, public; SELECT v FROM x; RESET search_path';
    expect(await at(1, inOne)).toBe('SET; SELECT 1 2; RESET');
    expect(await at(1, inOne.replace(/SELECT[^;]*/, 'UPDATE x SET v = v + 10'))).toContain(
      'UPDATE 1',
    );
    expect(await at(2, 'SELECT v FROM one.x')).toBe('SELECT 1 12');
  });

  it('resolves on all gateways to a new table or sequence earlier in search_path', async () => {
    await at(0, 'CREATE TABLE hidden (id int PRIMARY KEY, v int); CREATE SEQUENCE numbers');
    await at(0, 'INSERT INTO hidden VALUES (1, 1)');
    const read = 'SELECT v FROM hidden WHERE id = 1';
    // Run the query often enough for every gateway to cache its plan.
    expect(await around(read, 3)).toBe('1 1 1 1 1 1 1 1 1');
    expect(await around("SELECT nextval('numbers')", 1)).toBe('1 2 3');
    // The sessions belong to user `u`, so schema `u` comes first in their search path.
    await at(0, 'CREATE SCHEMA u; CREATE TABLE u.hidden (id int PRIMARY KEY, v int)');
    await at(0, 'INSERT INTO u.hidden VALUES (1, 2); CREATE SEQUENCE u.numbers START 50');
    expect(await around(read)).toBe('2 2 2 2 2 2');
    expect(await around("SELECT nextval('numbers')", 1)).toBe('50 51 52');
    await at(1, 'ALTER TABLE u.hidden RENAME TO seen');
    expect(await around(read)).toBe('1 1 1 1 1 1');
    await at(2, 'ALTER TABLE u.seen RENAME TO hidden');
    expect(await around(read)).toBe('2 2 2 2 2 2');
    await at(2, 'DROP SCHEMA u CASCADE');
    expect(await around(read, 1)).toBe('1 1 1');
  });

  it('is resolved again by a gateway that was partitioned from the node that created a table', async () => {
    const { cluster, world, others } = setting;
    const [one, two] = others.map((id) => (id - 1) as 0 | 1 | 2) as [0 | 1 | 2, 0 | 1 | 2];
    const read = 'SELECT v FROM hidden WHERE id = 1';
    expect(await around(read, 2)).toBe('1 1 1 1 1 1');
    cluster.net.cut(cluster.at(one + 1).id, cluster.at(two + 1).id);
    await at(one, 'CREATE SCHEMA u; CREATE TABLE u.hidden (id int PRIMARY KEY, v int)');
    await at(one, 'INSERT INTO u.hidden VALUES (1, 2)');
    await world.run(2000);
    cluster.net.heal();
    await world.run(2000);
    expect(await around(read, 1)).toBe('2 2 2');
    await at(0, 'DROP SCHEMA u CASCADE');
  });
});

describe('a statement that a gateway has planned or prepared', () => {
  it('uses the columns, indexes and defaults that another gateway has changed', async () => {
    await at(0, 'CREATE TABLE p (id int PRIMARY KEY, a int DEFAULT 1)');
    for (const gateway of [0, 1, 2] as const) {
      await at(gateway, 'PREPARE add_one (int) AS INSERT INTO p (id) VALUES ($1) RETURNING a');
      await at(gateway, 'PREPARE count_a (int) AS SELECT count(*) FROM p WHERE a = $1');
    }
    let id = 0;
    const add = async (): Promise<string> => {
      const output: string[] = [];
      for (const gateway of [0, 1, 2] as const) {
        output.push(await at(gateway, `EXECUTE add_one(${++id})`));
      }
      return output.join(' ').replaceAll('INSERT 0 1 ', '');
    };
    expect(await add()).toBe('1 1 1');
    await at(1, 'ALTER TABLE p ALTER a SET DEFAULT 2');
    expect(await add()).toBe('2 2 2');
    await at(2, 'CREATE INDEX ON p (a)');
    expect(await around('EXECUTE count_a(2)', 1)).toBe('3 3 3');
    await at(0, 'DROP INDEX p_a_idx');
    expect(await around('EXECUTE count_a(2)', 1)).toBe('3 3 3');
    await at(1, 'DROP TABLE p; CREATE TABLE p (id int PRIMARY KEY, a int DEFAULT 7)');
    expect(await add()).toBe('7 7 7');
    await at(1, 'ALTER TABLE p DROP COLUMN a');
    expect(await add()).toBe('42703 42703 42703');
  });
});

describe('an enum type', () => {
  it('shows new labels and names on all gateways, including in cached plans and tables', async () => {
    await at(
      0,
      "CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TABLE m (id int PRIMARY KEY, v mood)",
    );
    await at(0, "INSERT INTO m VALUES (1, 'ok')");
    expect(await around("SELECT max(v), 'sad'::mood FROM m", 1)).toBe('ok sad ok sad ok sad');
    await at(1, "ALTER TYPE mood ADD VALUE 'good'; INSERT INTO m VALUES (2, 'good')");
    expect(await around("SELECT max(v), 'good'::mood FROM m", 1)).toBe(
      'good good good good good good',
    );
    await at(2, "ALTER TYPE mood RENAME VALUE 'good' TO 'fine'");
    expect(await around("SELECT max(v), 'sad'::mood FROM m", 1)).toBe('fine sad fine sad fine sad');
    expect(await around("SELECT 'good'::mood", 1)).toBe('22P02 22P02 22P02');
    await at(0, 'DROP TYPE mood CASCADE');
    expect(await around("SELECT 'sad'::mood", 1)).toBe('42704 42704 42704');
    expect(await around('SELECT v FROM m', 1)).toBe('42703 42703 42703');
  });
});
