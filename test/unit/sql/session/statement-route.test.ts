/** Checks which execution route a statement takes, according to EXPLAIN and the counters. */
import { expect, it } from 'vitest';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { makeHarness } from '../../../support/sql-harness.ts';
import { INELIGIBLE, type Ineligibility } from '../../../../sql/plan/programs/eligibility.ts';

async function execute(session: Session, sql: string): Promise<CollectingSink> {
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(sql, sink);
  return sink;
}

async function routeOf(session: Session, sql: string): Promise<string | null | undefined> {
  const { results } = await execute(session, `EXPLAIN ${sql}`);
  return results[0]?.rows.at(-1)?.[0];
}

const ROUTES = [
  ['SELECT v FROM t WHERE k = 1', 'latest row', 'row in the block'],
  ['UPDATE t SET v = 2 WHERE k = 1', 'row at its leader', 'row in the block'],
  ['UPDATE t SET v = 2 WHERE k = 1 RETURNING v', 'row at its leader', 'row in the block'],
  ['DELETE FROM t WHERE k = 1 RETURNING (SELECT max(v) FROM t)', 'implicit transaction', 'block'],
  [
    "DELETE FROM t WHERE k = 1 RETURNING set_config('a.b', 'c', true)",
    'implicit transaction',
    'block',
  ],
  ['SELECT v FROM t WHERE k = 1 LIMIT 1', 'latest row', 'row in the block'],
  ['SELECT v FROM t WHERE k = 1 ORDER BY k LIMIT 1 OFFSET 0', 'latest row', 'row in the block'],
  ['SELECT v FROM t WHERE k = 1 LIMIT 1 FOR UPDATE', 'implicit transaction', 'row in the block'],
  ['SELECT v FROM t WHERE k > 1', 'latest read', 'block'],
  ['SELECT a.v FROM t a, t b', 'implicit transaction', 'block'],
] as const;

it('is shown by EXPLAIN, in autocommit mode and in a transaction block', async () => {
  const session = await makeHarness().open();
  await execute(session, 'CREATE TABLE t (k int PRIMARY KEY, v int)');
  for (const [sql, alone] of ROUTES) expect(await routeOf(session, sql)).toBe(`Route: ${alone}`);
  await execute(session, 'SET statement_timeout = 1000');
  expect(await routeOf(session, ROUTES[0][0])).toBe('Route: latest row');
  await execute(session, "SET client_encoding = 'LATIN1'");
  expect(await routeOf(session, ROUTES[2][0])).toBe('Route: implicit transaction');
  await execute(session, 'BEGIN');
  for (const [sql, , block] of ROUTES) expect(await routeOf(session, sql)).toBe(`Route: ${block}`);
});

it('has a reason if the statement has no row program', async () => {
  const session = await makeHarness().open();
  await execute(
    session,
    `CREATE SEQUENCE s; CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
     CREATE TABLE t (k int PRIMARY KEY, v int, a int UNIQUE, b int UNIQUE, d int UNIQUE DEFERRABLE);
     CREATE TABLE p (k int PRIMARY KEY) PARTITION BY RANGE (k); CREATE TABLE p1 PARTITION OF p DEFAULT;
     CREATE TABLE c (a int REFERENCES t (a), p int REFERENCES p); CREATE VIEW w AS TABLE t;
     CREATE TABLE x (k int CHECK (k < nextval('s'))); CREATE TEMP TABLE tmp (k int);
     CREATE TABLE g (k int); CREATE TRIGGER g BEFORE INSERT ON g FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()`,
  );
  const cases: [string, Ineligibility | undefined][] = [
    ['UPDATE t SET b = 1 WHERE k = 1', undefined],
    ['SELECT * FROM t', undefined],
    ['UPDATE t SET v = 1 WHERE a = 1', 'notOneRow'],
    ['INSERT INTO p VALUES (1)', undefined],
    ['INSERT INTO p VALUES ((random() * 9)::int)', 'inheritance'],
    ['SELECT (SELECT max(v) FROM t) FROM t WHERE k = 1', 'subquery'],
    ['SELECT v FROM w WHERE k = 1', 'view'],
    ['INSERT INTO tmp VALUES (1)', 'temporary'],
    ['UPDATE t SET v = f() WHERE k = 1', 'routine'],
    ["UPDATE t SET v = nextval('s') WHERE k = 1", 'waits'],
    ["SELECT set_config('a.b', 'c', true) FROM t WHERE k = 1", 'session'],
    ['SELECT xmin FROM t WHERE k = 1', 'rowVersion'],
    ['SELECT ctid FROM t WHERE k = 1', 'systemColumn'],
    ['INSERT INTO x VALUES (1)', 'check'],
    ['INSERT INTO g VALUES (1)', 'trigger'],
    ['UPDATE t SET k = 2 WHERE k = 1', 'primaryKey'],
    ['UPDATE t SET a = 2 WHERE k = 1', 'referenced'],
    ['UPDATE t SET d = 2 WHERE k = 1', 'deferrable'],
    ['INSERT INTO c VALUES (1, 1)', 'specialParent'],
    ['UPDATE t SET v = 1 WHERE k = 1 RETURNING old.v', 'oldRow'],
    ['UPDATE t SET v = 1 WHERE k = 1 RETURNING new.v', undefined],
  ];
  for (const [sql, reason] of cases) {
    const { rows } = (await execute(session, `EXPLAIN (COSTS OFF) ${sql}`)).results[0]!;
    const lines = rows.flat().filter((line) => line?.startsWith('No Row Program'));
    expect(lines, sql).toEqual(reason ? [`No Row Program: ${INELIGIBLE[reason]}`] : []);
  }
});

it("is counted in the node's metrics", async () => {
  const harness = makeHarness();
  const session = await harness.open();
  const counted = (): ReadonlyMap<string, number> => new Map(Object.entries(harness.counters));
  await execute(session, 'CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)');
  const run = async (sql: string): Promise<void> => {
    for (let i = 0; i < 3; i++) await execute(session, sql);
  };
  const before = counted();
  await run('SELECT v FROM t WHERE k = 1');
  await run('UPDATE t SET v = 2 WHERE k = 1');
  await execute(session, 'BEGIN');
  await run('SELECT v FROM t WHERE k = 2');
  await execute(session, 'COMMIT');
  const grown = [...counted()].flatMap(([name, count]) => {
    const more = count - (before.get(name) ?? 0);
    return name.startsWith('route') && more > 0 ? [`${name} ${more}`] : [];
  });
  expect(grown).toEqual(['routeLatestRow 3', 'routeRowAtLeader 3', 'routeRowInBlock 3']);
});

it('applies LIMIT and OFFSET parameters to a read by key', async () => {
  const harness = makeHarness();
  const session = await harness.open();
  await execute(session, 'CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 7)');
  await session.parse('s', 'SELECT v FROM t WHERE k = 1 LIMIT $1 OFFSET $2', []);
  const tagOf = async (limit: bigint | null, offset: bigint): Promise<string | undefined> => {
    const sink = new CollectingSink(() => session.format());
    session.bind('', 's', [limit, offset]);
    await session.execute('', 0, true, sink);
    return sink.results[0]?.tag;
  };
  await tagOf(1n, 0n);
  const tags = [
    await tagOf(5n, 0n),
    await tagOf(null, 0n),
    await tagOf(0n, 0n),
    await tagOf(1n, 1n),
  ];
  expect(tags).toEqual(['SELECT 1', 'SELECT 1', 'SELECT 0', 'SELECT 0']);
  expect(harness.counters.routeLatestRow).toBeGreaterThanOrEqual(4);
  await expect(tagOf(-1n, 0n)).rejects.toMatchObject({ sqlState: '2201W' });
});

it.each([
  ['SELECT v FROM t WHERE k = 1', 'SELECT'],
  ['UPDATE t SET v = v WHERE k = 1 RETURNING v', 'UPDATE'],
])('gives the same responses under a row limit on every route: %s', async (text, word) => {
  const harness = makeHarness();
  const session = await harness.open();
  await execute(session, 'CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 7)');
  await session.parse('s', text, []);
  const sink = new CollectingSink(() => session.format());
  await execute(session, 'BEGIN');
  for (const portal of ['off', 'always']) {
    await execute(session, `SET row_programs = ${portal}`);
    session.bind(portal, 's', []);
    await session.execute(portal, 1, true, sink);
    await session.execute(portal, 1, true, sink);
    await session.simpleQuery(`FETCH 1 FROM ${portal}`, sink);
  }
  session.bind('', 's', []);
  await session.execute('', 2, true, sink);
  const inParts = ['(suspended) 1', `${word} 0 0`, 'FETCH 0 0'];
  const responses = sink.results.map(({ tag, rows }) => `${tag} ${rows.length}`);
  expect(responses).toEqual([...inParts, ...inParts, `${word} 1 1`]);
  expect(harness.counters.routeRowInBlock).toBe(2);
});

it('is a latest read under a row limit, if a Sync follows', async () => {
  const harness = makeHarness();
  const session = await harness.open();
  await execute(session, 'CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)');
  await session.parse('s', 'SELECT k FROM t WHERE k > 0', []);
  const sink = new CollectingSink(() => session.format());
  session.bind('', 's', []);
  await session.execute('', 2, true, sink);
  await session.sync();
  expect(sink.results).toMatchObject([{ tag: '(suspended)', rows: [['1'], ['2']] }]);
  expect(harness.counters.routeLatestRead).toBe(1);
});
