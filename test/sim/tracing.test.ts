/** Tests `quorate_trace` and the wait times of `pg_stat_queries` on a simulated cluster. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { Trace } from '../../base/trace.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { Setting } from './setting.ts';

const add = (id: number): string => `UPDATE t SET v = v + 4711 WHERE id = ${id}`;

/** The traced session's gateway leads neither of the table's two ranges. */
async function start(size = 3) {
  const at = await Setting.start(1, {}, size);
  const {
    leader,
    others: [gateway, third],
  } = at;
  const client = await at.world.settle(at.connect(gateway));
  const other = await at.world.settle(at.connect(third));
  const run = async (...texts: string[]): Promise<string> =>
    must((await at.all(client, texts)).at(-1));
  await run(
    'CREATE TABLE t (id int PRIMARY KEY, v int)',
    'INSERT INTO t VALUES (1, 0), (2, 0), (200, 0)',
    'ALTER TABLE t SPLIT AT VALUES (100)',
    `ALTER RANGE 2 TRANSFER LEADER TO ${third}`,
    'SELECT * FROM t',
    'SET transaction_trace = on',
  );
  const select = async (query: string): Promise<string> =>
    (await run(`SELECT ${query}`)).replace(/^SELECT \d+ ?/, '');
  const of = (event: string, columns = 'detail'): Promise<string> =>
    select(`${columns} FROM quorate_trace WHERE event ~ '^(${event})$' ORDER BY range_id, step`);
  /** Runs a statement, and lets the other session commit after `ms`. */
  const blocked = async (text: string, ms: number): Promise<string> => {
    const waiting = client.run(text);
    await at.world.run(ms);
    await at.all(other, ['COMMIT']);
    return at.world.settle(waiting);
  };
  return { at, client, other, leader, gateway, third, run, select, of, blocked };
}

it('shows both phases of a commit at their leaders, and no constant', async () => {
  const { at, run, of, leader, gateway, third } = await start();
  await run('BEGIN', add(1), add(200), 'COMMIT', 'SHOW work_mem');
  await at.world.run(200);
  const update = 'UPDATE t SET v = v + $1 WHERE id = $2';
  expect(await of('statement')).toBe(`BEGIN ${update} ${update} COMMIT`);
  expect(await of('prepare', 'sent_by, node_id, range_id')).toBe(
    `${gateway} ${leader} 1 ${gateway} ${third} 2`,
  );
  expect(await of('vote|resolve')).toBe('yes committed yes committed');
  expect(await of('sync', 'node_id, range_id, detail')).toContain(`${third} 2 the leader's log`);
  expect(await of('.*lock', 'range_id')).toMatch(/^1.*2$/);
  expect(await of('lock wait|replay|error')).toBe('');
});

it('shows opening rounds and follower reads', async () => {
  const { run, of, gateway } = await start();
  await run('SELECT * FROM t', 'SELECT * FROM t');
  expect(await of('opening round')).toMatch(/^ok/);
  expect(await of('plan')).toContain(
    'snapshot by opening round, wait for closing: a local replica',
  );
  expect(await of('plan')).toContain('read at replica: the range is closed at the snapshot');
  expect(await of('follower read', 'node_id')).toBe(`${gateway} ${gateway}`);
});

it('shows the clock rounds of five nodes', async () => {
  const { run, of } = await start(5);
  await run('INSERT INTO t VALUES (3, 0), (300, 0)');
  expect(await of('clock round', 'duration_ms > 0')).toMatch(/^t/);
});

it("reports a row program's lock wait from its leader, and counts it as waiting", async () => {
  const { at, other, run, of, select, blocked, leader } = await start();
  await run(add(1), add(1), add(1), 'SELECT pg_stat_reset_queries()');
  await at.all(other, ['BEGIN', 'SELECT * FROM t WHERE id = 1 FOR UPDATE']);
  expect(await blocked(add(1), 300)).toBe('UPDATE 1');
  expect(await of('row program')).toMatch(/^committed/);
  expect(await of('lock wait', 'node_id, duration_ms BETWEEN 280 AND 330')).toBe(`${leader} t`);
  await run('SELECT 1 AS idle');
  const waits = `round(wait_time / 100) FROM pg_stat_queries WHERE query ~ '^UPDATE|idle' ORDER BY 1`;
  expect(await select(waits)).toBe('0 3');
});

it('shows a reservation wait', async () => {
  const { at, other, run, of, blocked, leader } = await start();
  const read = 'SELECT v FROM t WHERE id = 1';
  await at.all(other, ['BEGIN', read, add(1), 'COMMIT']);
  await at.world.run(500);
  await at.all(other, ['BEGIN', read]);
  await run('BEGIN');
  await blocked(read, 40);
  await run('COMMIT');
  expect(await of('reservation wait', 'node_id, duration_ms > 20')).toBe(`${leader} t`);
});

it.each([
  ['count(*) > 0', 'COMMIT', ''],
  ['count(*)', '40001', '40001 serialization failure'],
])('names the cause of a replay after reading %s', async (read, outcome, error) => {
  const { at, other, run, of } = await start();
  await run(
    'SET read_reservations = off',
    'BEGIN ISOLATION LEVEL SERIALIZABLE',
    `SELECT ${read} FROM t`,
    add(1),
  );
  await at.all(other, ['INSERT INTO t VALUES (201, 0)']);
  expect(await run('COMMIT')).toBe(outcome);
  expect(await of('vote')).toContain('no');
  expect(await of('replay')).toMatch(/^another transaction changed data, read by: SELECT count/);
  expect(await of('error')).toBe(error);
});

it('continues after EXPLAIN ANALYZE and a timeout, and ends at COMMIT AND CHAIN', async () => {
  const { run, of } = await start();
  await run('BEGIN', `EXPLAIN ANALYZE ${add(1)}`, 'SAVEPOINT s', 'SET statement_timeout = 50');
  await run('SELECT pg_sleep(1)', 'ROLLBACK TO s', add(200), 'COMMIT AND CHAIN');
  expect(await of('error')).toMatch(/^57014/);
  expect(await of('vote')).toBe('yes yes');
});

it('keeps a pipelined batch in one trace', async () => {
  const {
    at,
    client: { session },
    of,
  } = await start();
  await session.parse('add', add(1), []);
  await at.world.settle(Promise.resolve(session.describeStatement('add')));
  const batch = Array.from({ length: 3 }, () => ({ statement: 'add', parameters: [] }));
  const sink = { begin: () => new CollectingSink(() => session.format()), end: () => true };
  for (let i = 0; i < 3; i++) await at.world.settle(session.pipeline(batch, sink));
  expect(await of('row program', 'range_id')).toBe('1 1 1');
});

it('keeps the trace when tracing is off, asks for no reports then, and discards it', async () => {
  const { at, run, of, gateway } = await start();
  await run('SELECT 1', 'SET transaction_trace = off');
  const names = new Set<string>();
  must(at.cluster.at(gateway).node).transport.onSent = ({ name }) => void names.add(name);
  await run(add(1));
  expect([names.has('range'), names.has('range.traced')]).toEqual([true, false]);
  expect(await of('.*')).toBe('SELECT $1');
  await run('DISCARD ALL');
  expect(await of('.*')).toBe('');
});

it("hides passwords, other roles' traces, and the ranges of protected tables", async () => {
  const { run, of } = await start();
  await run("CREATE ROLE ann PASSWORD 'secret'; GRANT INSERT ON t TO ann");
  expect(await of('statement')).toMatch(/^CREATE ROLE(?!.*secret)/);
  await run('SET ROLE ann');
  expect(await of('.*')).toBe('42501');
  const placesAfter = async (change: string, id: number): Promise<string> => {
    await run('RESET ROLE', change, 'SET ROLE ann', `INSERT INTO t VALUES (${id}), (${id + 100})`);
    return of('vote', 'num_nonnulls(range_id, node_id)');
  };
  expect(await placesAfter('CREATE POLICY p ON t USING (true)', 5)).toBe('0 0');
  expect(await placesAfter('GRANT SELECT ON t TO ann', 6)).toBe('2 2');
  expect(await placesAfter('ALTER TABLE t ENABLE ROW LEVEL SECURITY', 7)).toBe('0 0');
});

/** The role `ann` may read `t`. It may not read `secret`, whose rows share a range with those of `t` from 100 on. */
async function startWithSecret() {
  const started = await start();
  await started.run(
    'CREATE TABLE secret (id int PRIMARY KEY, pick int); INSERT INTO secret VALUES (1, 200)',
    `CREATE FUNCTION peek() RETURNS int SECURITY DEFINER LANGUAGE plpgsql AS $$
      DECLARE picked int := (SELECT pick FROM secret WHERE id = 1);
      BEGIN RETURN (SELECT v FROM t WHERE id = picked); END $$`,
    `CREATE FUNCTION audit() RETURNS trigger SECURITY DEFINER LANGUAGE plpgsql AS
      'BEGIN UPDATE secret SET pick = 200 WHERE id = 1; RETURN new; END'`,
    'CREATE TRIGGER audit AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION audit()',
    'CREATE VIEW picked AS SELECT v FROM t WHERE id = (SELECT pick FROM secret WHERE id = 1)',
    'CREATE TABLE own (id int PRIMARY KEY); INSERT INTO own VALUES (1)',
    'ALTER TABLE own ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON own USING (true)',
    'CREATE ROLE ann; GRANT ALL ON t, picked, own TO ann; GRANT INSERT ON secret TO ann',
  );
  const places = (): Promise<string> =>
    started.select(
      `count(range_id), count(node_id) FILTER (WHERE sent_by IS NOT NULL) FROM quorate_trace`,
    );
  return { ...started, places };
}

it.each([
  ['a SECURITY DEFINER function', 'SELECT peek()'],
  ['a trigger', 'INSERT INTO t VALUES (300, 0)'],
  ['a view', 'SELECT * FROM picked'],
  ['a write in the range of a readable table', `${add(200)}; INSERT INTO secret VALUES (2)`],
  ['row security', `${add(200)}; DELETE FROM own`],
])('hides all ranges and leaders if %s has used protected rows', async (_, text) => {
  const { run, of, places } = await startWithSecret();
  await run('SET ROLE ann', add(200));
  expect(await places()).toMatch(/^[1-9]\d* [1-9]/);
  expect(await run(text)).toMatch(/^[A-Z]/);
  expect(await places()).toBe('0 0');
  expect(await of('plan')).toBe('');
  expect(await of('.*')).not.toMatch(/pick FROM|SET pick|200/);
  await run('RESET ROLE');
  expect(await places()).toMatch(/^[1-9]/);
});

it('truncates a long trace', async () => {
  const { run, of } = await start();
  await run('SELECT 1;'.repeat(1100));
  expect(await of('truncated', 'step, detail')).toMatch(/^1000 .* 101$/);
});

it('stops when memory is refused, and gives all of it back', () => {
  let free = 1000;
  const trace = new Trace(
    { monotonicMs: () => 0 },
    {
      take: (bytes) => bytes <= free && (free -= bytes) >= 0,
      giveBack: (bytes) => void (free += bytes),
    },
  );
  for (let i = 0; i < 5; i++) trace.add({ name: 'read' });
  expect([trace.events.length, trace.droppedCount]).toEqual([3, 2]);
  trace.release();
  expect(free).toBe(1000);
});
