/** `quorate_leader` tells an application which node leads a tenant's rows. */
import { beforeAll, describe, expect, it } from 'vitest';
import { advertisedAddressOf } from '../../src/app/node/listen-addresses.ts';
import { DEFAULT_SETTINGS } from '../../src/app/node/config.ts';
import { Stage } from './mutants/stage.ts';
import { LEFT } from './reshaping.ts';

const leader = (args: string, columns = 'node_id'): string =>
  `SELECT ${columns} FROM quorate_leader(${args})`;

it('names the leader through every node, and follows a transfer', async () => {
  const stage = await Stage.start(3);
  const ask = async (node: number, id: number): Promise<string> =>
    stage.sql(node, leader(`'t', ${id}`, "concat_ws(' ', node_id, host)"));
  for (const node of [1, 2, 3])
    expect([await ask(node, 1), await ask(node, 101), await ask(node, -1)]).toEqual([
      '1 sim',
      '2 sim',
      '3 sim',
    ]);
  await stage.at.lead(LEFT, 2);
  await stage.untilBlocked();
  for (const node of [1, 2, 3]) expect(await ask(node, 1)).toBe('2 sim');
});

it.each([
  [['127.0.0.1', '192.168.1.5:6000'], { host: '192.168.1.5', port: 6000 }],
  [['/run/quorate', '*'], { host: '10.0.0.1', port: 7432 }],
  [['127.0.0.1'], { host: '127.0.0.1', port: 7432 }],
  [['/run/quorate'], undefined],
])('a node that listens on %j reports %j', (listen, address) => {
  const config = { host: '10.0.0.1', sqlPort: 7432, settings: { ...DEFAULT_SETTINGS, listen } };
  expect(advertisedAddressOf(config, config.host)).toEqual(address);
});

describe('with tenants', () => {
  const UUID = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11';
  let stage: Stage;
  const rangesOf = (args: string): Promise<string> =>
    stage.sql(2, `${leader(args, 'range_id')} ORDER BY 1`);

  beforeAll(async () => {
    stage = await Stage.start(3);
    await stage.sql(
      1,
      'CREATE TABLE h (tenant int, id int, PRIMARY KEY (tenant, id)) PARTITION BY HASH (tenant)',
      ...[0, 1].map(
        (i) => `CREATE TABLE h${i} PARTITION OF h FOR VALUES WITH (MODULUS 2, REMAINDER ${i})`,
      ),
      'INSERT INTO h SELECT generate_series(1, 8), 1',
      'ALTER TABLE h1 SPLIT AT VALUES (0)',
      'CREATE TABLE l (region text, day date, PRIMARY KEY (region, day)) PARTITION BY LIST (region)',
      "CREATE TABLE eu PARTITION OF l FOR VALUES IN ('eu') PARTITION BY RANGE (day)",
      "CREATE TABLE eu_old PARTITION OF eu FOR VALUES FROM (MINVALUE) TO ('2020-01-01')",
      'CREATE TABLE u (tenant uuid, day date, secret text, PRIMARY KEY (tenant, day))',
      `ALTER TABLE u SPLIT AT VALUES ('${UUID}', '2020-01-01')`,
      'CREATE TABLE named (name regclass PRIMARY KEY)',
      'CREATE VIEW v AS TABLE u',
      'CREATE ROLE ann',
    );
  });

  it('finds the partition that holds the rows', async () => {
    const h0 = await rangesOf("'h0', 1");
    const h1 = [await rangesOf("'h1', -1"), await rangesOf("'h1', 1")]
      .toSorted((a, b) => Number(a) - Number(b))
      .join(' ');
    expect(h0).not.toBe(h1);
    const seen = new Set();
    for (let tenant = 1; tenant <= 8; tenant++) {
      const name = await stage.sql(1, `SELECT tableoid::regclass FROM h WHERE tenant = ${tenant}`);
      expect(await rangesOf(`'h', ${tenant}`)).toBe(name === 'h0' ? h0 : h1);
      seen.add(name);
    }
    expect(seen.size).toBe(2);
  });

  it('looks into subpartitions, and has no row for a key without a partition', async () => {
    expect(await rangesOf("'l', 'eu'")).toBe(await rangesOf("'eu_old', 'eu'"));
    expect(await stage.sql(1, leader("'l', 'eu'", 'count(*)'))).toBe('1');
    expect(await stage.sql(1, leader("'l', 'us'", 'count(*)'))).toBe('0');
  });

  it('has a row for each range of a key prefix', async () => {
    const halves = [
      await rangesOf(`'u', '${UUID}', '2019-12-31'`),
      await rangesOf(`'u', '${UUID}', '2020-01-01'`),
    ];
    expect(new Set(halves).size).toBe(2);
    expect((await rangesOf(`'u', '${UUID}'::uuid`)).split(' ').toSorted()).toEqual(
      halves.toSorted(),
    );
    expect(await stage.sql(1, leader("'named', 'u'", 'count(*)'))).toBe('1');
  });

  it.each(['NULL::int', 'VARIADIC ARRAY[NULL]::bigint[]'])('has no row for %s', async (key) => {
    expect(await stage.sql(1, leader(`'t', ${key}`, 'count(*)'))).toBe('0');
  });

  it('answers for many tenants in one statement', async () => {
    const all = "SELECT count(DISTINCT i) FROM generate_series(1, 300) i, quorate_leader('h', i)";
    expect(await stage.sql(3, all)).toBe('300');
  });

  it.each([
    ["'h', 1, 1", '22023'],
    ["'t', 1, 1", '22023'],
    ["'t', VARIADIC '{}'::bigint[]", '22023'],
    ["'h', 'x'", '22P02'],
    ["'h', 3000000000", '22003'],
    ["'v', 1", '42809'],
    ["'pg_class', 1", '42809'],
    ["'missing', 1", '42P01'],
  ])('refuses (%s) with %s', async (args, code) => {
    expect(await (await stage.connect(1)).run(leader(args))).toBe(code);
  });

  it('needs the right to read the keys', async () => {
    const ann = await stage.connect(1, 'SET ROLE ann');
    const both = async (): Promise<string[]> => [
      await ann.run(leader("'h', 1", 'count(*) > 0')),
      await ann.run(leader(`'u', '${UUID}'`, 'count(*) > 0')),
    ];
    expect(await both()).toEqual(['42501', '42501']);
    await stage.sql(1, 'GRANT SELECT (id) ON h TO ann', 'GRANT SELECT (secret) ON u TO ann');
    expect(await both()).toEqual(['t', '42501']);
    await stage.sql(1, 'GRANT SELECT ON u TO ann');
    expect(await both()).toEqual(['t', 't']);
    await stage.sql(
      1,
      ...['h', 'u'].map((name) => `ALTER TABLE ${name} ENABLE ROW LEVEL SECURITY`),
    );
    expect(await both()).toEqual(['t', '42501']);
  });
});
