/**
 * Tests partition groups: a tenant's transactions stay in one range, the fences of partitions confirm their parents
 * (RANGE-7), and none of this changes a result.
 */
import { expect, it, vi } from 'vitest';
import { SchemaInvalidations } from '../../cluster/gateway/schema-invalidations.ts';
import { must } from '../../base/assert.ts';
import { GROUP_IDS, tablePrefix } from '../../base/kv/keyspace.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { scaledSeeds } from '../support/property-runs.ts';

const TABLES = ['customer', 'orders'];
const partitions = (tenant: number): string =>
  TABLES.map(
    (t) => `CREATE TABLE ${t}_${tenant} PARTITION OF ${t} FOR VALUES IN (${tenant});`,
  ).join('');
const SCHEMA = `
  CREATE TABLE customer (t int, id int, email text, n int DEFAULT 0 CHECK (n < 90), PRIMARY KEY (t, id), UNIQUE (t, email))
    PARTITION BY LIST (t);
  CREATE TABLE orders (t bigint, id int, customer int, PRIMARY KEY (t, id),
    FOREIGN KEY (t, customer) REFERENCES customer ON DELETE CASCADE) PARTITION BY LIST (t);
  ${[1, 2, 3].map(partitions).join('')}
  CREATE INDEX ON orders (t, customer)`;

interface Nodes {
  readonly setting: Setting;
  readonly owner: Client;
  /** A session on a node that gets no cache invalidations from the owner's node. */
  readonly stale: Client;
}

async function start(
  settings: Partial<NodeSettings> = {},
  setup: readonly string[] = [],
): Promise<Nodes> {
  const setting = await Setting.start(1, settings);
  const { world, cluster, others } = setting;
  const owner = await world.settle(setting.connect(others[0]));
  const stale = await world.settle(setting.connect(others[1]));
  await setting.all(owner, [SCHEMA, ...setup]);
  cluster.net.cut(cluster.at(others[0]).id, cluster.at(others[1]).id);
  return { setting, owner, stale };
}

it("runs a tenant's statements in the range of its group, and single rows as row programs", async () => {
  const { setting, owner } = await start();
  const [gateway] = setting.others;
  setting.cluster.net.heal();
  const { kv } = must(setting.cluster.at(gateway).node);
  for (const group of [2, 1, 0]) {
    const at = tablePrefix(GROUP_IDS.first + group * GROUP_IDS.perGroup);
    await setting.world.settle(kv.splitAt(at, new AbortController().signal));
  }
  await setting.all(owner, ['TRUNCATE orders; ALTER TABLE customer ALTER n TYPE bigint']);
  await setting.world.run(3000);
  const rows = (t: number, id: number): string[] => [
    `INSERT INTO customer VALUES (${t}, ${id}, 'c${id}')`,
    `INSERT INTO orders VALUES (${t}, ${id}, ${id})`,
    `INSERT INTO orders VALUES (${t}, ${id}, ${id}) ON CONFLICT (t, id) DO UPDATE SET customer = ${id}`,
    `UPDATE customer SET n = n + 1 WHERE t = ${t} AND id = ${id}`,
    `SELECT n FROM customer WHERE t = ${t} AND id = ${id}`,
  ];
  const block = (t: number, id: number): string[] => [
    'BEGIN',
    ...rows(t, id),
    `INSERT INTO orders VALUES (${t}, -${id}, ${id}), (${t}, ${id + 100}, ${id})`,
    `SELECT count(*) FROM customer c JOIN orders o ON (o.t, o.customer) = (c.t, c.id) WHERE c.t = ${t} AND email = 'c${id}'`,
    `DELETE FROM customer WHERE t = ${t} AND id = ${id - 1}`,
    `SELECT count(*) FROM orders WHERE t = ${t} AND customer = ${id - 1}`,
    'COMMIT',
  ];
  const run = async (texts: readonly string[]): Promise<string[]> => {
    const output: string[] = [];
    for (const text of texts) output.push(await owner.run(text));
    return output;
  };
  await setting.all(
    owner,
    [1, 2, 3].flatMap((t) => [...block(t, 1), ...rows(t, 2)]),
  );
  const alone = await setting.counted(gateway, () => run([1, 2, 3].flatMap((t) => rows(t, 3))));
  expect(alone).toMatchObject({ routeRowAtLeader: 12, routeLatestRow: 3, sqlPlans: 0 });
  const join =
    'SELECT n FROM orders o JOIN customer c ON (c.t, c.id) = (o.t, o.customer) WHERE o.t = $1 AND c.t = $1';
  const [, plan] = await setting.all(owner, [`PREPARE j AS ${join}`, 'EXPLAIN EXECUTE j(2)']);
  expect(plan).toMatch(/^(?!.*Append).*customer_2/);
  const sink = new CollectingSink(() => owner.session.format());
  const orphan = async (): Promise<void> =>
    owner.session.simpleQuery('INSERT INTO orders VALUES (1, 9, 9)', sink);
  await expect(setting.world.settle(orphan())).rejects.toMatchObject({
    detail: 'Key (t, customer)=(1, 9) is not present in table "customer".',
  });
  let output: string[] = [];
  const inBlocks = await setting.counted(gateway, async () => {
    output = await run([1, 2, 3].flatMap((t) => block(t, 4)));
  });
  expect(output.slice(-4)).toEqual(['SELECT 1 3', 'DELETE 1', 'SELECT 1 0', 'COMMIT']);
  expect(inBlocks).toMatchObject({ txnsOnePhase: 3, txnsTwoPhase: 0 });
});

it('uses one partition of each table in a chain of joins, and reports one plan for all tenants', async () => {
  const { setting, owner } = await start();
  setting.cluster.net.heal();
  const join = `SELECT d.n FROM orders a JOIN customer b ON b.t = a.t JOIN customer c ON c.t = b.t
    JOIN customer d ON d.t = c.t WHERE b.t = `;
  const [, plan] = await setting.all(owner, [`PREPARE j AS ${join}$1`, 'EXPLAIN EXECUTE j(2)']);
  expect(plan).toMatch(/^(?!.*Append.*customer_1).*customer_2 d/);
  const reads = [1, 2, 3, 1].map((t) => `SELECT email FROM customer WHERE t = ${t} AND id > 5`);
  const changes = `SELECT plan_changed IS NULL FROM pg_stat_get_queries() WHERE query LIKE 'SELECT email%'`;
  expect((await setting.all(owner, [...reads, changes])).at(-1)).toBe('SELECT 1 t');
});

it('RANGE-7: a change of the parent alone reaches a node that has cached plans', async () => {
  const scenario = async (): Promise<string[]> => {
    const { setting, owner, stale } = await start();
    const insert = (id: number): string =>
      `INSERT INTO customer (t, id) VALUES (1, ${id}) RETURNING n`;
    // The stale node may load the table again while it has not noticed the cut.
    await setting.world.run(3000);
    const before = await setting.all(stale, [insert(1), insert(2)]);
    // Otherwise the stale node would learn that it has missed an invalidation (SCHEMA-2).
    vi.spyOn(SchemaInvalidations.prototype, 'broadcast').mockResolvedValueOnce();
    await setting.all(owner, ['ALTER TABLE ONLY customer ALTER n SET DEFAULT 7']);
    return [...before, ...(await setting.all(stale, [insert(3)]))];
  };
  expect(await scenario()).toEqual(['INSERT 0 1 0', 'INSERT 0 1 0', 'INSERT 0 1 7']);
  expect((await withBroken('RANGE-7', scenario)).at(-1)).toBe('INSERT 0 1 0');
});

it.each([
  ['detached', 'ALTER TABLE orders DETACH PARTITION orders_1', 1],
  [
    'narrowed',
    `CREATE TABLE o (LIKE orders); INSERT INTO o VALUES (9, 1, NULL); ALTER TABLE orders ATTACH PARTITION o FOR VALUES IN (9)`,
    9,
  ],
  ['below another name', 'ALTER TABLE orders RENAME TO purchases', 1],
])('a read through the parent conflicts if its partition is then %s', async (_, change, tenant) => {
  const { setting, owner, stale } = await start();
  await setting.all(owner, [
    'CREATE TABLE rest PARTITION OF orders DEFAULT; INSERT INTO orders VALUES (1, 1)',
  ]);
  await setting.all(stale, ['BEGIN', `SELECT count(*) FROM orders WHERE t = ${tenant} AND id = 1`]);
  expect((await setting.all(owner, [change])).join()).toMatch(/ALTER TABLE$/);
  expect(await setting.all(stale, ['INSERT INTO customer VALUES (2, 2)', 'COMMIT'])).toContain(
    '40001',
  );
});

it('LOCK TABLE ONLY blocks the writers on a node that it cannot reach', async () => {
  const { setting, owner, stale } = await start();
  await setting.all(owner, ['BEGIN', 'LOCK TABLE ONLY customer']);
  const texts = ["SET lock_timeout = '100ms'", 'BEGIN', 'INSERT INTO customer VALUES (1, 1)'];
  expect((await setting.all(stale, texts)).at(-1)).toBe('55P03');
});

it('LOCK TABLE ONLY in a mode that admits writers leaves the partitions unlocked', async () => {
  const { setting, owner, stale } = await start();
  await setting.all(owner, ['BEGIN', 'LOCK TABLE ONLY customer IN ROW EXCLUSIVE MODE']);
  const output = await setting.all(stale, ['BEGIN', 'LOCK TABLE customer_1 NOWAIT']);
  expect(output).toEqual(['BEGIN', 'LOCK TABLE']);
});

it('LOCK TABLE blocks the writers of a partition that its node has not heard of', async () => {
  const { setting, owner, stale } = await start();
  await setting.all(stale, ['SELECT count(*) FROM customer']);
  await setting.all(owner, [partitions(4)]);
  await setting.all(stale, ['BEGIN', 'LOCK TABLE customer IN SHARE MODE']);
  const texts = ["SET lock_timeout = '100ms'", 'BEGIN', 'INSERT INTO customer VALUES (4, 1)'];
  expect((await setting.all(owner, texts)).at(-1)).toBe('55P03');
});

it('applies changes of access to the parent to cached partition plans', async () => {
  const { setting, owner, stale } = await start({}, [
    'CREATE ROLE clerk; CREATE POLICY p ON customer USING (id < 0); INSERT INTO customer VALUES (1, 1)',
  ]);
  expect(await setting.all(stale, ['SET ROLE clerk'])).toEqual(['SET']);
  let id = 1;
  const texts = [
    () => 'SELECT id FROM customer WHERE t = 1 AND id = 1',
    () => 'UPDATE customer SET n = 1 WHERE t = 1 AND id = 1',
    () => `INSERT INTO customer VALUES (1, ${++id})`,
  ];
  const allowed = ['SELECT 1 1', 'UPDATE 1', 'INSERT 0 1'];
  const revoked = ['42501', '42501', '42501'];
  const filtered = ['SELECT 0', 'UPDATE 0', '42501'];
  const grant = 'GRANT ALL ON customer TO clerk';
  const security = (how: string): string => `ALTER TABLE customer ${how} ROW LEVEL SECURITY`;
  const policy = (test: string): string => `ALTER POLICY p ON customer USING (${test})`;
  const cases = [
    [grant, 'REVOKE ALL ON customer FROM clerk', revoked],
    [grant, 'DROP OWNED BY clerk', revoked],
    [`${grant}; ${security('DISABLE')}`, security('ENABLE'), filtered],
    [policy('id > 0'), policy('id < 0'), filtered],
  ] as const;
  for (const [allow, deny, expected] of cases) {
    for (const [i, text] of texts.entries()) {
      await setting.all(owner, [allow]);
      expect(await setting.all(stale, [text(), text()]), allow).toEqual([allowed[i], allowed[i]]);
      await setting.all(owner, [deny]);
      expect(await setting.all(stale, [text()]), deny).toEqual([expected[i]]);
    }
  }
});

it.each([{}, { shortcutsOff: ['partition-fences'] }] as const)(
  'enforces the foreign key of a partition whose detachment its node has not heard of, with %j',
  async (settings) => {
    const { setting, owner, stale } = await start(settings, [
      `CREATE TABLE shop (id int PRIMARY KEY);
       ALTER TABLE orders ADD shop int REFERENCES shop;
       INSERT INTO shop VALUES (1); INSERT INTO customer VALUES (2, 1); INSERT INTO orders VALUES (2, 1, 1, 1)`,
    ]);
    const deletes = ['DELETE FROM shop', 'DELETE FROM customer'];
    await setting.all(stale, ['BEGIN', ...deletes.toReversed(), 'ROLLBACK']);
    await setting.all(owner, ['ALTER TABLE orders DETACH PARTITION orders_2']);
    // This makes the node reload `orders`, but not the former partition.
    expect(await setting.all(stale, ['INSERT INTO orders VALUES (9, 1)'])).toEqual(['23514']);
    expect(await setting.all(stale, deletes)).toEqual(['23503', 'DELETE 1']);
    expect(await setting.all(owner, ['TABLE orders_2'])).toEqual(['SELECT 0']);
  },
);

/** Returns random statements. Those for the owner change the schema, and may fail. */
function script(seed: number): readonly (readonly ['owner' | 'stale', string])[] {
  const { random } = new SimWorld(seed);
  const pick = (texts: readonly string[]): string => texts[random.int(0, texts.length - 1)] ?? '';
  return Array.from({ length: 300 }, () => {
    const [t, other, id] = [random.int(1, 5), random.int(1, 5), random.int(1, 3)];
    const table = pick(TABLES);
    const change = [
      `CREATE TABLE ${table}_${t} PARTITION OF ${table} FOR VALUES IN (${t})`,
      partitions(random.int(4, 5)),
      `CREATE TABLE ${table}_rest PARTITION OF ${table} DEFAULT`,
      `ALTER TABLE ${table} DETACH PARTITION ${table}_${t}`,
      `ALTER TABLE ${table} ATTACH PARTITION ${table}_${t} FOR VALUES IN (${t})`,
      `DROP TABLE orders_${t}`,
      `ALTER TABLE ONLY customer ALTER n SET DEFAULT ${id * 40}`,
    ];
    const statements = [
      `INSERT INTO customer (t, id, email) VALUES (${t}, ${id}, 'c${other}') RETURNING n, tableoid::regclass`,
      `INSERT INTO customer (t, id) VALUES (${t}, ${id}) ON CONFLICT (t, id) DO UPDATE SET n = customer.n + 30 RETURNING n`,
      `INSERT INTO customer (t, id) VALUES (${t}, ${id}), (${other}, ${id}) ON CONFLICT DO NOTHING`,
      `INSERT INTO orders VALUES (${t}, ${other}, ${id})`,
      `INSERT INTO orders_${t} VALUES (${t}, ${other}, ${id})`,
      `UPDATE orders SET customer = ${id} WHERE t = ${t} AND id = ${other}`,
      `UPDATE orders SET t = ${other} WHERE t = ${t} AND id = ${id}`,
      `DELETE FROM customer WHERE t = ${t} AND id = ${id}`,
      `DELETE FROM customer_${t} WHERE id = ${id}`,
      `SELECT n FROM customer WHERE t = ${t} AND id = ${id} FOR UPDATE`,
      `SELECT id, customer FROM orders WHERE t IN (${t}, ${other}) ORDER BY t, id`,
      `SELECT count(*) FROM customer c JOIN orders o USING (t) WHERE t = ${t}`,
      `SELECT c.id, o.id FROM customer c LEFT JOIN orders o ON o.t = ${other} AND o.customer = c.id WHERE c.t = ${t} ORDER BY 1, 2`,
      `SELECT (SELECT count(*) FROM orders WHERE t = ${other}), count(*) FROM orders WHERE t = ${t}`,
      `SELECT count(*) FROM orders WHERE t = ${t} AND id IN (SELECT id FROM orders)`,
      `UPDATE customer c SET n = 1 FROM orders o WHERE c.t = ${t} AND (o.t, o.customer) = (c.t, c.id)`,
      `INSERT INTO orders SELECT ${other}, id, NULL FROM orders WHERE t = ${t} ON CONFLICT DO NOTHING`,
      'SELECT t, id, customer FROM orders ORDER BY t, id',
    ];
    if (random.int(0, 7) === 0) return ['owner', pick(change)];
    return [
      'stale',
      pick([pick(statements), `BEGIN; ${pick(statements)}; ${pick(statements)}; COMMIT`]),
    ];
  });
}

it.each(scaledSeeds(2))(
  'gives the same results with and without the shortcut, for seed %i',
  async (seed) => {
    const results = async (settings: Partial<NodeSettings>): Promise<string[]> => {
      const nodes = await start(settings);
      const output: string[] = [];
      for (const [who, text] of script(seed)) {
        const [result] = await nodes.setting.all(nodes[who], [text, 'ROLLBACK']);
        output.push(`${text}: ${result}`);
      }
      return output;
    };
    expect(await results({})).toEqual(await results({ shortcutsOff: ['partition-fences'] }));
  },
);
