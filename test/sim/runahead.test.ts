/** Counts the round trips of loops on a gateway without replicas, and compares their results without prefetching. */
import { afterEach, beforeAll, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { ClusterTxn } from '../../cluster/gateway/cluster-txn.ts';
import { ForeignKeyLink } from '../../sql/exec/constraints/foreign-key-link.ts';
import { ReadSet } from '../../cluster/gateway/reads/read-set.ts';
import { withoutRewrites } from '../../sql/optimize/rewrites.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';

let at: Setting;
let client: Client;
let other: Client;

const run = async (...texts: string[]): Promise<string> =>
  must((await at.all(client, texts)).at(-1));
const listOf = (count: number, item: (i: number) => string | number, separator = ', '): string =>
  Array.from({ length: count }, (_, i) => item(i + 1)).join(separator);
const sequentially = <T>(work: () => Promise<T>): Promise<T> =>
  withoutRewrites(
    ['runahead', 'batched upserts', 'batched key checks', 'gathered row fetches'],
    work,
  );

const spoke = (i: number): string => `
  CREATE TABLE spoke${i} (id int PRIMARY KEY, hub int REFERENCES hub ${i > 2 ? 'ON DELETE CASCADE' : ''}, v int);
  CREATE INDEX ON spoke${i} (hub);
  INSERT INTO spoke${i} VALUES (1, ${i > 2 ? 1 : 2}), (2, 2)`;

beforeAll(async () => {
  at = await Setting.start(1, {}, 6);
  client = other = await at.world.settle(at.connect(1));
  await run('ALTER CLUSTER SET (replicas = 3)');
  const created = await run(`
    CREATE TABLE p (id int PRIMARY KEY, n int);
    CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE, v int, pad text);
    CREATE INDEX ON c (p);
    CREATE TABLE e (id int PRIMARY KEY, p int) PARTITION BY HASH (id);
    ${listOf(16, (i) => `CREATE TABLE e${i} PARTITION OF e FOR VALUES WITH (MODULUS 16, REMAINDER ${i - 1})`, ';')};
    CREATE TABLE tag (id serial PRIMARY KEY, name int UNIQUE, n int, words int[]);
    INSERT INTO tag (name, words) SELECT i, ARRAY[i - 100] FROM generate_series(101, 300) i;
    CREATE INDEX ON tag USING gin (words);
    CREATE SEQUENCE s;
    CREATE FUNCTION counted(x int) RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN PERFORM nextval(''s''); RETURN x; END';
    INSERT INTO p SELECT i, i FROM generate_series(1, 2000) i;
    INSERT INTO c SELECT i, (i + 1) / 2, i FROM generate_series(1, 4000) i;
    CREATE TABLE item (id serial PRIMARY KEY, sku int UNIQUE, p int REFERENCES p, n int, at timestamptz);
    CREATE INDEX ON item (n);
    INSERT INTO item (sku, p, n) SELECT i, 1000 + i, i FROM generate_series(1, 40) i;
    CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS
      'BEGIN IF NEW.n < 0 THEN RAISE ''negative''; END IF; NEW.at := now(); NEW.sku := abs(NEW.sku); RETURN NEW; END';
    CREATE TRIGGER touch BEFORE INSERT OR UPDATE ON item FOR EACH ROW EXECUTE FUNCTION touch();
    CREATE ROLE member;
    GRANT ALL ON item, c, item_id_seq TO member;
    ALTER TABLE item ENABLE ROW LEVEL SECURITY;
    CREATE POLICY own ON item USING (true) WITH CHECK (EXISTS (SELECT FROM c WHERE c.id = sku + 99));
    CREATE TABLE slot (item int REFERENCES item ON UPDATE CASCADE, id int, place int UNIQUE DEFERRABLE,
      during int4range, PRIMARY KEY (item, id), EXCLUDE USING gist (during WITH &&));
    INSERT INTO slot SELECT 1, i, i, int4range(9 * i, 9 * i + 2) FROM generate_series(1, 30) i;
    CREATE TABLE hub (id int PRIMARY KEY);
    INSERT INTO hub VALUES (1), (2);
    ${listOf(6, spoke, ';')};
    INSERT INTO e SELECT i, i FROM generate_series(1, 64) i`);
  expect(created).toMatch(/64$/);
  await run('ANALYZE', 'ALTER TABLE c SPLIT AT VALUES (30)');
  let gateway: number | undefined;
  for (let i = 0; i < 60 && gateway === undefined; i++) {
    await at.world.run(2000);
    gateway = at.cluster.machines.find(({ node }) =>
      node?.status().ranges.every(({ rangeId }) => rangeId === 1),
    )?.id;
  }
  await at.world.run(5000);
  client = await at.world.settle(at.connect(must(gateway), 'quorate', 'u', 100));
  await run('BEGIN', 'SELECT count(*) FROM c, e WHERE c.id = e.id', 'COMMIT');
}, 60_000);

afterEach(() => {
  vi.restoreAllMocks();
});

/** Runs statements in a transaction that is rolled back. Returns their results, and the round trips in a row. */
async function traced(text: string): Promise<{ result: string; trips: number }> {
  const result = await run('SET transaction_trace = on', 'BEGIN', text);
  await run('ROLLBACK', 'SET transaction_trace = off');
  const events = await run(
    `SELECT start_ms || '/' || duration_ms FROM quorate_trace
     WHERE sent_by <> node_id AND duration_ms > 0 ORDER BY start_ms`,
  );
  let [trips, endMs] = [0, -1];
  for (const event of events.split(' ').slice(2)) {
    const [startMs = 0, durationMs = 0] = event.split('/').map(Number);
    if (startMs >= endMs - 0.002) [trips, endMs] = [trips + 1, startMs + durationMs];
  }
  return { result, trips };
}

const LIST = listOf(30, (i) => 3 * i);
const FEW = '(SELECT * FROM p WHERE id <= 30 OFFSET 0) p';
const latest = (columns: string): string =>
  `LATERAL (SELECT ${columns} FROM c WHERE c.p = p.id ORDER BY id DESC LIMIT 1) l`;
const UPSERT = `INSERT INTO c VALUES ${listOf(40, (i) => `(${3980 + i}, NULL, 1)`)}
  ON CONFLICT (id) DO UPDATE SET v = c.v + 1 RETURNING v`;

const LOOPS = {
  list: `SELECT v FROM c WHERE p IN (${LIST})`,
  'reverse list': `SELECT v FROM c WHERE p IN (${LIST}) ORDER BY p DESC LIMIT 50`,
  'list below a subquery': `SELECT (SELECT v FROM c d WHERE d.id = c.v + 99) FROM c WHERE p IN (${listOf(20, (i) => i)})`,
  lateral: `SELECT l.v FROM ${FEW}, ${latest('v')}`,
  'nested subqueries': `SELECT (SELECT sum((SELECT v FROM c d WHERE d.id = c.v + 99)) FROM c WHERE c.p = p.id) FROM ${FEW}`,
  filter: `SELECT id FROM p WHERE id <= 30 AND (n = 2 OR (SELECT sum(v) FROM c WHERE c.p = p.id) > 9)`,
  'shared subquery': `SELECT (SELECT sum(v) FROM c WHERE c.p = p.id + (SELECT v FROM c WHERE id = 99)) FROM ${FEW}`,
  'stable functions': `SELECT l.* FROM ${FEW}, ${latest("to_json(now() > '2000-01-01'), current_user, v")}`,
  union: listOf(15, (i) => `SELECT v FROM c WHERE p = ${20 + i}`, ' UNION ALL '),
  partitions: 'SELECT (SELECT v FROM c WHERE id = e.p + 99) FROM e WHERE id < 40',
  'merged partitions': 'SELECT id FROM e ORDER BY id LIMIT 3',
  assignment: 'UPDATE p SET n = (SELECT sum(v) FROM c WHERE c.p = p.id) WHERE id <= 30 RETURNING n',
  cascade: `DELETE FROM p WHERE id IN (${LIST}); SELECT count(*) FROM c WHERE id < 200`,
  'inverted index': `SELECT name FROM tag WHERE words && ARRAY[${LIST}]`,
  'new unique keys': 'UPDATE tag SET name = -name WHERE id <= 40 RETURNING name',
  'upsert by a secondary key': `INSERT INTO tag (name) SELECT generate_series(90, 130)
    ON CONFLICT (name) DO UPDATE SET n = 1 RETURNING name, n`,
  upsert: UPSERT,
  'upsert in a CTE': `WITH changed AS (${UPSERT}) TABLE changed`,
  'merge that alternates': `MERGE INTO c USING generate_series(101, 140) i ON id = i + i % 2 * 5000
    WHEN MATCHED THEN UPDATE SET p = 1 WHEN NOT MATCHED THEN INSERT VALUES (5000 + i, i) RETURNING c.*`,
  'upsert with ordinary locks': `SET LOCAL lock_timeout = '9s'; ${UPSERT}`,
  'upsert with a serial key': `INSERT INTO tag (name, n) SELECT i % 30, i FROM generate_series(1, 40) i
    ON CONFLICT (name) DO NOTHING RETURNING name, n`,
};

it('searches all foreign keys of a deleted row together', async () => {
  const text = 'DELETE FROM hub WHERE id = 1; TABLE spoke6';
  await traced(text);
  const [together, plain] = [await traced(text), await sequentially(() => traced(text))];
  expect(together.result).toBe(plain.result);
  expect(together.trips).toBeLessThanOrEqual(plain.trips - 6);
  expect((await traced('DELETE FROM hub WHERE id = 2')).result).toBe('23503');
});

const sumAt = (value: string): string => `(SELECT sum(v) FROM c d WHERE d.p = ${value})`;
const upsertItems = (
  last: number,
): string => `INSERT INTO item (sku, n) SELECT -i, i FROM generate_series(25, ${last}) i
  ON CONFLICT (sku) DO UPDATE SET n = item.n + 1 RETURNING sku, n`;
const BOOKINGS =
  'INSERT INTO slot SELECT 2, i, NULL, int4range(9 * i + 3, 9 * i + 5) FROM generate_series(1, 20) i';

const WRITES = {
  'upsert with a trigger': upsertItems(55),
  'upsert with a policy': `SET LOCAL ROLE member; ${upsertItems(55).replace('-i', 'i')}`,
  'ignored conflicts with a policy': `SET LOCAL ROLE member; INSERT INTO item (sku) SELECT generate_series(25, 55) ON CONFLICT DO NOTHING`,
  'upsert into partitions': `INSERT INTO e SELECT generate_series(50, 80) ON CONFLICT (id) DO UPDATE SET p = -e.p RETURNING p`,
  'upsert from a volatile source': `INSERT INTO tag (id, name) SELECT -i - floor(random()), i FROM generate_series(90, 110) i
    ON CONFLICT (name) DO UPDATE SET n = 1 RETURNING id`,
  'insert into partitions': 'INSERT INTO e SELECT generate_series(100, 180)',
  'moves between partitions': 'UPDATE e SET id = id + 100 WHERE p <= 30 RETURNING id',
  'key update with a trigger': 'UPDATE item SET sku = sku + 100 RETURNING sku',
  'key update from a subquery': `UPDATE tag SET name = -${sumAt('tag.id')} WHERE id <= 20 RETURNING name`,
  'key update by a cascade': 'UPDATE item SET id = -1 WHERE id = 1',
  'merge with a trigger and new keys': `MERGE INTO item USING generate_series(1, 30) i ON id = i
    WHEN MATCHED THEN UPDATE SET sku = sku + 100 RETURNING sku`,
  'merge between foreign keys': `MERGE INTO item USING generate_series(1, 40) i ON id = i + i % 2 * 5000
    WHEN MATCHED THEN UPDATE SET n = 0 WHEN NOT MATCHED THEN INSERT VALUES (-i, 100 + i, i) RETURNING sku`,
  'deferrable key': 'UPDATE slot SET place = 31 - place RETURNING place',
  'deferred key':
    'SET CONSTRAINTS ALL DEFERRED; UPDATE slot SET place = place + 1; SET CONSTRAINTS ALL IMMEDIATE',
  exclusion: BOOKINGS,
  'exclusion as an arbiter': `${BOOKINGS} ON CONFLICT ON CONSTRAINT slot_during_excl DO NOTHING`,
  'policy of an update': 'SET LOCAL ROLE member; UPDATE item SET n = 0',
  'returning of an insert': `INSERT INTO p SELECT -i, i FROM generate_series(1, 20) i RETURNING ${sumAt('n')}`,
  'returning of an update': `UPDATE p SET n = n + 99 WHERE id <= 20 RETURNING ${sumAt('n')}`,
  'returning of a delete': `DELETE FROM tag WHERE id <= 20 RETURNING ${sumAt('name')}`,
  'subquery of an upsert': `INSERT INTO p SELECT generate_series(1, 20) ON CONFLICT (id) DO UPDATE SET n = ${sumAt('p.n')} RETURNING n`,
  'subquery of a merge': `MERGE INTO p USING generate_series(1, 20) i ON id = i
    WHEN MATCHED AND ${sumAt('i')} > 9 THEN UPDATE SET n = ${sumAt('i + 99')} RETURNING n`,
  'condition of a lookup join': `SELECT c.id FROM ${FEW} LEFT JOIN c ON c.p = p.id AND ${sumAt('c.v + n')} > 99`,
  'condition of a hash join': `SELECT n, i FROM ${FEW} FULL JOIN generate_series(1, 20) i ON i = n AND ${sumAt('i + n')} > 99`,
};

it.each(Object.entries({ ...LOOPS, ...WRITES }))('batches the reads of: %s', async (_, text) => {
  const plain = await sequentially(() => traced(text));
  const { result, trips } = await traced(text);
  expect(result).toBe(plain.result);
  expect(result).not.toMatch(/^\w{5}$/);
  expect(plain.trips).toBeGreaterThan(14);
  expect(trips).toBeLessThanOrEqual(12);
});

it('predicts the keys of a cascade without running the checks of their domain', async () => {
  await run(`CREATE DOMAIN noisy AS int CHECK (counted(VALUE) > 0);
    CREATE TABLE shelf (id bigint PRIMARY KEY);
    CREATE TABLE book (shelf noisy REFERENCES shelf ON UPDATE CASCADE, n int, PRIMARY KEY (shelf, n));
    INSERT INTO shelf VALUES (1);
    INSERT INTO book SELECT 1, generate_series(1, 20)`);
  const drawn = async (): Promise<number> => Number((await run("SELECT currval('s')")).slice(9));
  const before = await drawn();
  const predicted = vi.spyOn(ForeignKeyLink.prototype, 'redirected');
  expect((await traced('UPDATE shelf SET id = 2')).result).toBe('UPDATE 1');
  expect(predicted.mock.calls.length).toBeGreaterThan(30);
  expect((await drawn()) - before).toBe(20);
  expect(await at.all(client, ['UPDATE shelf SET id = -1', 'UPDATE shelf SET id = 1e10'])).toEqual([
    '23514',
    '22003',
  ]);
});

it('charges the rows that it locks ahead, and locks one by one without memory', async () => {
  const lock = vi.spyOn(ClusterTxn.prototype, 'lock');
  const text = `SET LOCAL lock_timeout = '9s'; ${UPSERT}`;
  const { result } = await traced(text);
  const room = must((lock.mock.contexts[0] as ClusterTxn).services.writeRoom.shared);
  const { freeBytes } = room;
  await run('BEGIN', text);
  expect(room.freeBytes).toBeLessThan(freeBytes - 4000);
  await run('ROLLBACK');
  expect(room.freeBytes).toBe(freeBytes);
  room.freeBytes = 0;
  const starved = await traced(text);
  room.freeBytes = freeBytes;
  expect(starved.result).toBe(result);
  expect(starved.trips).toBeGreaterThan(30);
});

it('upserts hundreds of rows in a few round trips', async () => {
  const { result, trips } = await traced(`SET LOCAL lock_timeout = '9s'; ${upsertItems(624)}`);
  expect(result).toMatch(/INSERT 0 600/);
  expect(trips).toBeLessThanOrEqual(15);
});

it('writes the same rows and raises the same errors, with random keys', async () => {
  const pick = (count: number): number => Math.floor(at.world.random.next() * count);
  for (let i = 0; i < 24; i++) {
    const rows = `(VALUES ${listOf(3 + pick(5), () => `(${pick(90) - 10}, ${pick(50) - 1})`)}) v (a, b)`;
    const change = [
      `INSERT INTO item (sku, n) SELECT * FROM ${rows} ON CONFLICT (sku) DO UPDATE SET sku = excluded.n + 35`,
      `INSERT INTO e SELECT * FROM ${rows} ON CONFLICT (id) DO UPDATE SET p = excluded.p`,
      `MERGE INTO item USING ${rows} ON id = a WHEN MATCHED THEN UPDATE SET sku = b + 38
        WHEN NOT MATCHED THEN INSERT VALUES (a, b + 38)`,
      `UPDATE slot SET place = (place * ${pick(5)} + ${pick(5)}) % 7 WHERE id < ${6 + pick(3)}`,
    ][i % 4];
    const outcome = (): Promise<string[]> =>
      at.all(client, [
        `BEGIN; SET LOCAL lock_timeout = ${i < 12 ? 0 : 9000}`,
        must(change),
        'SELECT sum(sku * n), (SELECT sum(id * p) FROM e), (SELECT sum(id * place) FROM slot) FROM item',
        'ROLLBACK',
      ]);
    expect(await outcome(), change).toEqual(await sequentially(outcome));
  }
});

it.each([
  ["currval('s')", '101 102'],
  ['counted(0) + NEW.id', '101 103'],
])('does not compute rows ahead of a trigger that calls %s', async (call, expected) => {
  const result = await run(
    `BEGIN; SELECT setval('s', 100); CREATE TABLE t (id int DEFAULT nextval('s'), k int UNIQUE, n int);
     INSERT INTO t VALUES (0, 1), (0, 2);
     CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.n := ${call}; RETURN NEW; END$$;
     CREATE TRIGGER f BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION f()`,
    'INSERT INTO t (k) SELECT generate_series(1, 2) ON CONFLICT (k) DO UPDATE SET id = excluded.id RETURNING n',
  );
  await run('ROLLBACK');
  expect(result).toBe(`INSERT 0 2 ${expected}`);
});

it('reports the duplicate of a deferrable key whose first row is written first', async () => {
  // Place 3 is a duplicate from row 1 on, although row 3 gives it up before row 4 takes it.
  const result = await run(
    `BEGIN; DO $$DECLARE detail text; BEGIN
      UPDATE slot SET place = (ARRAY[3, 9, 99, 3])[id] WHERE item = 1 AND id <= 4;
    EXCEPTION WHEN unique_violation THEN
      GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL; PERFORM set_config('my.detail', detail, true);
    END$$`,
    'SHOW my.detail',
  );
  await run('ROLLBACK');
  expect(result).toContain('(place)=(3)');
});

it('releases the lock of a predicted key that no row has claimed', async () => {
  await run(
    "BEGIN ISOLATION LEVEL SERIALIZABLE; SET LOCAL lock_timeout = '9s'",
    'UPDATE item SET sku = CASE id WHEN 3 THEN -3 ELSE 100 + id END WHERE id <= 3',
  );
  const results = await at.all(other, [
    "BEGIN; SET LOCAL lock_timeout = '50ms'; SET LOCAL session_replication_role = replica",
    'INSERT INTO item VALUES (-3, -3)',
    'ROLLBACK',
  ]);
  await run('ROLLBACK');
  expect(results[1]).toBe('INSERT 0 1');
});

it('raises only the errors of rows that are reached', async () => {
  const failing = `SELECT l.* FROM ${FEW}, ${latest('8 / (8 - v)')}`;
  expect(await run(`${failing} LIMIT 3`)).toBe('SELECT 3 1 2 4');
  expect(await run(failing)).toBe('22012');
  const twice =
    'INSERT INTO c VALUES (50), (51), (50), (NULL) ON CONFLICT (id) DO UPDATE SET v = 0';
  expect(await run(twice)).toBe('21000');
});

it.each(["nextval('s')", 'counted(v)'])('calls %s once for each row', async (call) => {
  await run("SELECT setval('s', 100)", `SELECT l.* FROM ${FEW}, ${latest(call)}`);
  expect(await run("SELECT currval('s')")).toBe('SELECT 1 130');
});

it('keeps the results and the read set, with random writes, limits and memory', async () => {
  const pick = (count: number): number => 1 + Math.floor(at.world.random.next() * count);
  const spans = vi.spyOn(ReadSet.prototype, 'addSpan');
  const points = vi.spyOn(ReadSet.prototype, 'addPoints');
  const observe = async (text: string): Promise<unknown> => {
    spans.mockClear();
    points.mockClear();
    const result = await run(text);
    return [
      result,
      spans.mock.calls.map(([span]) => span),
      points.mock.calls.flatMap(([keys]) => keys),
    ];
  };
  for (let i = 0; i < 16; i++) {
    const ids = (): string => listOf(pick(20), () => pick(60));
    const text = must(
      [
        `SELECT v FROM c WHERE p IN (${ids()}) ORDER BY p DESC`,
        `SELECT v FROM c WHERE p IN (${ids()}) AND v % 3 > 0`,
        `SELECT l.* FROM ${FEW}, ${latest('v, length(pad)')}`,
        LOOPS['nested subqueries'],
      ][i % 4],
    );
    const limited = `${text} LIMIT ${pick(25)}`;
    await run(
      `BEGIN; SET LOCAL work_mem = ${pick(3) === 1 ? 64 : 4096}`,
      `DELETE FROM c WHERE id IN (${ids()})`,
      `UPDATE c SET p = ${pick(30)}, v = -v WHERE id IN (${ids()})`,
    );
    expect(await observe(limited), limited).toEqual(await sequentially(() => observe(limited)));
    expect(await run('SELECT 1')).toBe('SELECT 1 1');
    await run('ROLLBACK');
  }
});

it('does not use prefetched rows after the snapshot has moved', async () => {
  await run(`CREATE FUNCTION locked(x int) RETURNS int LANGUAGE plpgsql AS
    'BEGIN IF x = 103 THEN PERFORM FROM c WHERE id = 3000 FOR UPDATE; END IF; RETURN x; END'`);
  await at.all(other, ['BEGIN', 'UPDATE c SET v = 0 WHERE id IN (210, 3000)']);
  const reading = client.run(
    'SELECT locked(i), (SELECT v FROM c WHERE id = 2 * i) FROM generate_series(101, 105) i',
  );
  await at.world.run(300);
  await at.all(other, ['COMMIT']);
  expect(await at.world.settle(reading)).toMatch(/104 208 105 0$/);
});

it('holds no later row while an upsert waits for a lock', async () => {
  const update = (id: number): string =>
    `SELECT FROM c WHERE id = ${id} FOR UPDATE NOWAIT; UPDATE c SET v = 0 WHERE id = ${id}`;
  await at.all(other, ['BEGIN', update(3983)]);
  await run("BEGIN; SET LOCAL lock_timeout = '9s'");
  const upserting = client.run(UPSERT);
  await at.world.run(100);
  expect(await at.all(other, [update(3985), 'COMMIT'])).toEqual(['SELECT 1; UPDATE 1', 'COMMIT']);
  expect(await at.world.settle(upserting)).toMatch(/^INSERT 0 40 3982 3983 1 3985 1 3987/);
  await run('ROLLBACK');
});

it('releases later rows before an upsert waits for a key that it has not predicted', async () => {
  const begin = "BEGIN; SET LOCAL lock_timeout = '9s'";
  await at.all(other, [begin, 'INSERT INTO c VALUES (-503)']);
  await run(begin);
  const upserting = client.run(`INSERT INTO c SELECT generate_series(501, 509)
    ON CONFLICT (id) DO UPDATE SET id = CASE c.id WHEN 503 THEN -503 ELSE c.id END`);
  await at.world.run(100);
  const later = await at.all(other, ['SELECT FROM c WHERE id = 505 FOR UPDATE', 'ROLLBACK']);
  const upserted = await at.world.settle(upserting);
  await run('ROLLBACK');
  expect([...later, upserted]).toEqual(['SELECT 1', 'ROLLBACK', 'INSERT 0 9']);
});

it('writes the inserts of a merge before it frees one of their keys', async () => {
  for (const action of ['DELETE', 'UPDATE SET name = 0']) {
    const { result } = await traced(`MERGE INTO tag USING (VALUES (0), (1)) v (i) ON id = i
      WHEN MATCHED THEN ${action} WHEN NOT MATCHED THEN INSERT VALUES (0, 101)`);
    expect(result).toBe('23505');
  }
});

it('checks the foreign key of a merged row before a later cascade reaches it', async () => {
  const result = await run(
    `BEGIN; CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree ON DELETE CASCADE);
      INSERT INTO tree VALUES (1)`,
    `MERGE INTO tree USING (VALUES (0), (1)) v (i) ON id = i
      WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (0, 1)`,
  );
  await run('ROLLBACK');
  expect(result).toBe('23503');
});

it('scans the same rows in fewer round trips with larger remote batches', async () => {
  const id = (): number => 1 + Math.floor(at.world.random.next() * 4000);
  for (const order of ['ASC', 'DESC']) {
    const text = `DELETE FROM c WHERE id IN (${listOf(9, id)});
      SELECT md5(array_agg(v)::text) FROM (SELECT v FROM c ORDER BY id ${order} OFFSET 1) s`;
    const small = await withBulkSizes({ remoteBatchRows: 1000 }, () => traced(text));
    const { result, trips } = await traced(text);
    expect(result).toBe(small.result);
    if (order === 'DESC') expect(trips).toBeLessThan(small.trips);
  }
});

it('locks ahead in several ranges, and gives all back if one lock is taken', async () => {
  await run('ALTER TABLE tag SPLIT AT VALUES (100)', 'SELECT count(*) FROM tag');
  const upsert = `SET LOCAL lock_timeout = '9s';
    INSERT INTO tag (id, name) SELECT -i, i FROM generate_series(91, 120) i
    ON CONFLICT (name) DO UPDATE SET n = 1 RETURNING id`;
  const plain = await sequentially(() => traced(upsert));
  const { result, trips } = await traced(upsert);
  expect(result).toBe(plain.result);
  expect(plain.trips).toBeGreaterThan(40);
  expect(trips).toBeLessThanOrEqual(16);

  await at.all(other, [
    "BEGIN; SET LOCAL lock_timeout = '50ms'",
    'INSERT INTO tag VALUES (-1, 94)',
  ]);
  await run('BEGIN');
  const upserting = client.run(upsert);
  await at.world.run(100);
  expect(await at.all(other, ['INSERT INTO tag VALUES (-97, 97)', 'COMMIT'])).toEqual([
    'INSERT 0 1',
    'COMMIT',
  ]);
  expect(await at.world.settle(upserting)).toBe(result.replace('-94', '-1'));
  expect(await run('COMMIT')).toBe('COMMIT');
});

it('reads rows that are too wide to be prefetched', async () => {
  await at.all(other, ["UPDATE c SET pad = repeat('x', 1100000) WHERE id = 40"]);
  expect(await run(`SELECT sum(l.n), count(*) FROM ${FEW}, ${latest('length(pad) AS n')}`)).toBe(
    'SELECT 1 1100000 30',
  );
});
