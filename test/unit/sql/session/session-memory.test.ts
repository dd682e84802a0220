/** Checks that session state and row batches count against the node's memory budget, and are released again. */
import { afterEach, expect, it } from 'vitest';
import { installHeapGauge } from '../../../../base/heap-gauge.ts';
import { budgetWithin } from '../../../../src/app/node/memory-shares.ts';
import { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { harnessOver, linesOf, makeHarness } from '../../../support/sql-harness.ts';
import { settle } from '../../../support/manual-scheduler.ts';

const MIB = 2 ** 20;
const FULL = { sqlState: '53200' };
const LONG = 'x'.repeat(100_000);

function nodeOf(bytes: number): { memory: NodeMemory; open: () => Promise<Session> } {
  const { kv, time } = makeHarness();
  const memory = new NodeMemory(bytes);
  const harness = harnessOver(kv, time, memory);
  return { memory, open: () => harness.open() };
}

async function repeated(
  session: Session,
  count: number,
  sql: (i: number) => string,
): Promise<void> {
  for (let i = 0; i < count; i++) await linesOf(session, sql(i));
}

afterEach(() => installHeapGauge(undefined));

const DEFERRED = `CREATE TABLE t (v text);
  CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
  CREATE CONSTRAINT TRIGGER c AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION f();
  COMMIT; BEGIN`;

it.each<[what: string, before: string, each: (i: number) => string, release: string]>([
  ['settings', '', (i) => `SET app.v${i} = '${LONG}'`, 'RESET ALL'],
  ['prepared statements', '', (i) => `PREPARE p${i} AS SELECT '${LONG}'`, 'DEALLOCATE ALL'],
  ['cursors', '', (i) => `DECLARE c${i} CURSOR WITH HOLD FOR SELECT 1 /* ${LONG} */`, 'CLOSE ALL'],
  ['savepoints', 'BEGIN', (i) => `SET app.v = '${i}${LONG}'; SAVEPOINT s`, 'ROLLBACK'],
  [
    'notifications',
    'BEGIN',
    (i) => `SELECT pg_notify('c${i}', repeat('x', 7000) || g) FROM generate_series(1, 15) g`,
    'ROLLBACK',
  ],
])('limits %s, and releases them', async (_what, before, each, release) => {
  const { memory, open } = nodeOf(4 * MIB);
  const session = await open();
  await linesOf(session, before);
  await repeated(session, 5, each);
  expect(memory.sessionBytes).toBeGreaterThan(400_000);
  await expect(repeated(session, 30, (i) => each(i + 5))).rejects.toMatchObject(FULL);
  expect(await linesOf(await open(), 'PREPARE p AS SELECT 1; EXECUTE p')).toEqual(['1']);
  await linesOf(session, release);
  expect([memory.sessionBytes, memory.heldBytes]).toEqual([0, 0]);
});

it('counts deferred events until their transaction or session ends', async () => {
  const { memory, open } = nodeOf(4 * MIB);
  const session = await open();
  await linesOf(session, DEFERRED);
  for (const closes of [false, true]) {
    await repeated(session, 5, () => `INSERT INTO t VALUES ('${LONG}')`);
    expect(memory.heldBytes).toBeGreaterThan(400_000);
    if (closes) session.close();
    else await linesOf(session, 'ROLLBACK; BEGIN');
    expect(memory.heldBytes).toBe(0);
  }
});

it('shares one budget among sessions, and reclaims the memory of a closed session', async () => {
  const { open } = nodeOf(4 * MIB);
  const [first, second] = [await open(), await open()];
  const fill = (session: Session): Promise<void> =>
    repeated(session, 15, (i) => `SET app.v${i} = '${LONG}'`);
  await fill(first);
  await expect(fill(second)).rejects.toMatchObject(FULL);
  first.close();
  await fill(second);
});

it('evicts cached plans that exceed their part of the budget', async () => {
  const { memory, open } = nodeOf(MIB);
  await repeated(await open(), 300, (i) => `SELECT 1 AS c${i}`);
  expect(memory.cacheBytes).toBeGreaterThan(MIB / 8);
  expect(memory.cacheBytes).toBeLessThanOrEqual(MIB / 4);
});

it('charges a cached plan that locks rows for each node of its algebra tree', async () => {
  const { memory, open } = nodeOf(64 * MIB);
  const session = await open();
  await linesOf(session, 'CREATE TABLE t (k int PRIMARY KEY)');
  await linesOf(session, 'TABLE t');
  const bytesOf = async (sql: string): Promise<number> => {
    const before = memory.caches.statements.bytes;
    for (let run = 0; run < 2; run++) await linesOf(session, sql);
    return memory.caches.statements.bytes - before;
  };
  const bytesOfLocking = async (joins: number): Promise<number> => {
    const tables = Array.from({ length: joins }, (_, i) => `, t t${i}`).join('');
    const sql = `SELECT t.k FROM t${tables}`;
    return (await bytesOf(`${sql} FOR UPDATE OF t`)) - (await bytesOf(sql));
  };
  await bytesOfLocking(0);
  expect((await bytesOfLocking(6)) - (await bytesOfLocking(1))).toBeGreaterThan(1000);
});

it('charges a cached plan for the unused columns of its table', async () => {
  const { memory, open } = nodeOf(64 * MIB);
  const session = await open();
  const bytesWith = async (count: number): Promise<number> => {
    const columns = Array.from({ length: count }, (_, i) => `c${i} int`).join();
    await linesOf(session, `CREATE TABLE t${count} (${columns})`);
    const before = memory.caches.statements.bytes;
    await repeated(session, 2, () => `SELECT c0 FROM t${count}`);
    return memory.caches.statements.bytes - before;
  };
  await bytesWith(1);
  expect((await bytesWith(502)) - (await bytesWith(2))).toBeGreaterThan(500 * 80);
});

const WIDE = `repeat('x', 50000) || g`;

it.each([
  `SELECT ${WIDE} FROM generate_series(1, 200) g`,
  `SELECT unnest(ARRAY[${WIDE}]) FROM generate_series(1, 200) g`,
  `SELECT v FROM (SELECT ${WIDE} AS v FROM generate_series(1, 200) g OFFSET 0) s LEFT JOIN (VALUES ('')) o (w) ON v = w`,
  `SELECT first_value(${WIDE}) OVER (ROWS CURRENT ROW) FROM generate_series(1, 200) g`,
])('streams rows that together exceed the budget: %s', async (sql) => {
  const { memory, open } = nodeOf(2 * MIB);
  const session = await open();
  await linesOf(session, `BEGIN; DECLARE c NO SCROLL CURSOR FOR ${sql}; MOVE 1 IN c`);
  expect(memory.heldBytes).toBeGreaterThan(0);
  expect(await linesOf(session, 'MOVE 198 IN c; FETCH ALL FROM c; COMMIT')).toHaveLength(1);
  expect(memory.heldBytes).toBe(0);
});

const HALF = `(SELECT repeat('x', 2500000) AS v OFFSET 0) s`;

it.each([
  `SELECT max(length(w)) FROM ${HALF}, LATERAL (SELECT v AS w OFFSET 0) l`,
  `SELECT length(m) FROM (SELECT max(v) AS m FROM ${HALF} OFFSET 0) a`,
])('counts a wide value once: %s', async (sql) => {
  const { memory, open } = nodeOf(4 * MIB);
  expect(await linesOf(await open(), sql)).toEqual(['2500000']);
  expect(memory.heldBytes).toBe(0);
});

it.each([
  `SELECT repeat('x', 2500000), repeat('y', 2500000) FROM generate_series(1, 2)`,
  `SELECT array_agg(${WIDE}) FROM generate_series(1, 200) g`,
  `SELECT count(w) FROM generate_series(1, 2) h, LATERAL (SELECT ${WIDE} || h AS w FROM generate_series(1, 200) g OFFSET 0) l`,
])('releases everything after 53200: %s', async (sql) => {
  const { memory, open } = nodeOf(4 * MIB);
  await expect(linesOf(await open(), sql)).rejects.toMatchObject(FULL);
  expect([memory.sessionBytes, memory.heldBytes]).toEqual([0, 0]);
});

it('releases everything when a client disconnects during a statement', async () => {
  const { memory, open } = nodeOf(16 * MIB);
  const session = await open();
  await linesOf(
    session,
    `SET app.v = '${LONG}'; BEGIN; DECLARE c CURSOR FOR SELECT v FROM ${HALF}, generate_series(1, 2); MOVE 1 IN c`,
  );
  const cursorBytes = memory.heldBytes;
  const running = linesOf(
    session,
    `SELECT pg_sleep(9), v FROM (SELECT ${WIDE} AS v FROM generate_series(1, 50) g ORDER BY 1) s`,
  );
  await settle();
  expect(
    Math.min(cursorBytes, memory.heldBytes - cursorBytes, memory.sessionBytes),
  ).toBeGreaterThan(0);
  session.close();
  await expect(running).rejects.toThrow();
  expect([memory.sessionBytes, memory.heldBytes]).toEqual([0, 0]);
});

const STRINGS = `'[' || repeat('"' || repeat('x', 1000) || '",', 400) || '"y"]'`;
const OBJECT = `jsonb_build_object('k', repeat('x', 400000))`;

it.each([
  `SELECT 1 WHERE ${OBJECT} @> '{}'`,
  `SELECT regexp_count(repeat('x', 400000) || 'y', 'y')`,
  `SELECT count(*) FROM string_to_table(repeat('x', 400000), ',')`,
  `SELECT count(*) FROM jsonb_object_keys(${OBJECT})`,
  `SELECT count(*) FROM jsonb_each_text(${OBJECT})`,
  `SELECT count(*) FROM json_array_elements((${STRINGS})::json) WHERE length(value::text) < 9`,
])('needs little more memory than its arguments: %s', async (sql) => {
  const session = await nodeOf(Infinity).open();
  installHeapGauge({ hasRoomFor: (bytes) => bytes < 12 * MIB, isExhausted: () => false });
  expect(await linesOf(session, sql)).toEqual(['1']);
});

it('aborts a statement when the heap is exhausted, and no exception handler catches that', async () => {
  const session = await nodeOf(Infinity).open();
  installHeapGauge({ hasRoomFor: () => true, isExhausted: () => true });
  const sql = `DO $$ BEGIN FOR i IN 1..20000 LOOP NULL; END LOOP; EXCEPTION WHEN OTHERS THEN END $$`;
  await expect(linesOf(session, sql)).rejects.toMatchObject(FULL);
  expect(await linesOf(session, 'SELECT 1')).toEqual(['1']);
});

it('pauses a long statement while the heap cannot be measured', async () => {
  const harness = makeHarness();
  const session = await harness.open();
  installHeapGauge({ hasRoomFor: () => true, isExhausted: () => undefined });
  const lines: string[] = [];
  const running = linesOf(session, 'SELECT count(*) FROM generate_series(1, 20000)');
  void running.then((found) => lines.push(...found));
  await settle();
  expect(lines).toEqual([]);
  installHeapGauge(undefined);
  harness.time.advance(50);
  expect(await running).toEqual(['20000']);
});

it.each([
  `repeat('x', 9000000)`,
  `rpad('x', 9000000)`,
  `array_fill(1, ARRAY[2000000])`,
  `array_to_string(array_fill(1, ARRAY[3000]), repeat('x', 3000))`,
  `replace(repeat('x', 3000), 'x', repeat('y', 3000))`,
  `format(repeat('%1$s', 3000), repeat('x', 3000))`,
  `string_to_array(repeat('x ', 200000), ' ')`,
])('checks for free heap before computing %s', async (value) => {
  const session = await nodeOf(Infinity).open();
  installHeapGauge({ hasRoomFor: (bytes) => bytes < 8 * MIB, isExhausted: () => false });
  await expect(linesOf(session, `SELECT ${value} IS NULL`)).rejects.toMatchObject(FULL);
});

it('accepts a row by its size, however full the heap is', async () => {
  const session = await nodeOf(Infinity).open();
  await linesOf(session, 'CREATE TABLE t (id int PRIMARY KEY, v text)');
  const hasRoomFor = (bytes: number) => bytes < 8 * MIB;
  installHeapGauge({ heapBytes: 40 * MIB, hasRoomFor, isExhausted: () => false });
  const insert = (bytes: number) =>
    linesOf(
      session,
      `INSERT INTO t SELECT i, repeat('x', i / 40 * ${bytes}) FROM generate_series(1, 40) i`,
    );
  await expect(insert(2 * MIB + 1)).rejects.toMatchObject({ sqlState: '54000' });
  await insert(2 * MIB);
});

it.each<[limitMib: number, nodeCount: number, budgetMib: number | undefined]>([
  [0, 1, undefined],
  [2 ** 44, 1, undefined],
  [512, 1, 512],
  [5120, 1, 4096],
  [7680, 3, 2048],
])('a container of %d MiB for %d nodes gives each %s MiB', (limitMib, nodeCount, budgetMib) => {
  const bytes = budgetWithin({ limitBytes: limitMib * MIB, machineBytes: 2 ** 36 }, nodeCount);
  expect(bytes === undefined ? undefined : bytes / MIB).toBe(budgetMib);
});
