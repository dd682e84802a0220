/** Backups, slots, rewrites and slow queries get whole rows, and pay only for the large values that have changed. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Random } from '../../base/env/env.ts';
import { installHeapGauge } from '../../base/heap-gauge.ts';
import { makeAttemptId, nodeId } from '../../base/ids.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import { TS_MAX } from '../../base/timestamp.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { withThresholds } from '../../src/app/sim/shrunk-thresholds.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { pieceSpanOf } from '../../storage/mvcc/large/piece-keys.ts';
import { scaledRuns, shiftedSeed } from '../support/property-runs.ts';
import { Setting } from './setting.ts';
import { StatementMemory } from '../../sql/exec/node-memory.ts';

const SEEDS = Array.from({ length: scaledRuns(3) }, (_, i) => shiftedSeed(i + 1));
const CHECK = 'SELECT problem FROM quorate_check_large_values()';

/** The text does not compress. */
const text = (seed: string | number, bytes = 6400): string =>
  `(SELECT string_agg(md5(${seed} || ' ' || k), '') FROM generate_series(1, ${bytes / 32}) k)`;
const checksum = (table: string): string =>
  `SELECT count(*), md5(string_agg(concat_ws(',', id, n, a, b), ';' ORDER BY id)) FROM ${table}`;

async function start(seed: number, settings: Partial<NodeSettings> = {}) {
  const at = await Setting.start(seed, settings);
  let client = await at.world.settle(at.connect(at.others[0]));
  const restart = async (): Promise<void> => {
    for (const { id } of at.cluster.machines) at.cluster.crash(id);
    await at.cluster.start();
    client = await at.world.settle(at.connect(at.others[0]));
  };
  const run = async (sql: string): Promise<string> => {
    const answer = await at.world.settle(client.run(sql));
    expect(answer, sql).toMatch(/^[A-Z]{2}[A-Z ]/);
    return answer.replace(/^SELECT \d+ ?/, '');
  };
  await run(`CREATE TABLE t (id int PRIMARY KEY, n int, a text, b text);
    INSERT INTO t SELECT i, 0, ${text('i')}, ${text('-i')} FROM generate_series(1, 4) i`);
  const fetched = (): number =>
    at.cluster.machines.reduce(
      (sum, { node }) => sum + (node?.status().counters['largeValuesRead'] ?? 0),
      0,
    );
  const pieces = async (id: number) => {
    const { mvcc } = must(at.cluster.at(id).node);
    return (
      await at.world.settle(Promise.resolve(mvcc.scan(must(pieceSpanOf(TABLES_SPAN)), TS_MAX, {})))
    ).rows;
  };
  return { at, world: at.world, client, run, fetched, pieces, restart };
}

/** Returns a change that has the same effect on any table with the same rows. */
function drawChange(random: Random): (table: string) => string {
  const [id, other, value] = [random.int(1, 5), random.int(1, 5), random.int(0, 1e6)];
  const set = (what: string) => (table: string) => `UPDATE ${table} SET ${what} WHERE id = ${id}`;
  const changes = [
    set('n = n + 1'),
    set('n = n + 1'),
    set(`a = ${text(value)}`),
    set(`b = ${text(value)}`),
    set('a = b, b = a'),
    set(value % 2 === 0 ? 'a = NULL' : "b = 'short'"),
    (table: string) => `DELETE FROM ${table} WHERE id = ${id} AND ${value % 3} = 0`,
    (table: string) =>
      `INSERT INTO ${table} VALUES (${id}, 0, ${text(value)}) ON CONFLICT DO NOTHING`,
    (table: string) =>
      `${set(`id = ${other}`)(table)} AND NOT EXISTS (SELECT FROM ${table} WHERE id = ${other})`,
  ];
  return must(changes[random.int(0, changes.length - 1)]);
}

it.each(SEEDS)('restores every moment of random changes (seed %i)', async (seed) => {
  const { world, run } = await start(seed);
  const random = seededRandom(seed);
  await run("BACKUP TO 'file:b' WITH (continuous)");
  const moments: (readonly [time: string, rows: string])[] = [];
  for (let step = 1; step <= 48; step++) {
    await run(drawChange(random)('t'));
    if (random.next() < 0.15) await run("BACKUP TO 'file:b' WITH (incremental)");
    if (step === 25) await run("BACKUP TO 'file:b'");
    if (step % 6 > 0) continue;
    await world.run(10);
    moments.push([await run('SELECT clock_timestamp()'), await run(checksum('t'))]);
    await world.run(10);
  }
  await run("BACKUP TO 'file:b' WITH (incremental)");
  await run("VERIFY BACKUP 'file:b' WITH (deep)");
  for (const [i, [time, rows]] of moments.entries()) {
    // Every other restore writes its rows value by value.
    await withThresholds(
      ({ name }) => (name === 'row-loader.HUGE_ROW_BYTES' && i % 2 === 0 ? 3000 : undefined),
      () => run(`RESTORE TABLE t AS copy${i} FROM 'file:b' AS OF SYSTEM TIME '${time}'`),
    );
    expect(await run(checksum(`copy${i}`))).toBe(rows);
  }
  expect(await run(CHECK)).toBe('');
});

it('a backup stores an unchanged value once', async () => {
  const { at, run } = await start(1);
  const objects = (): Buffer[] =>
    [...at.cluster.stores.objects.values()].map((each) => Buffer.from(each));
  await run("BACKUP TO 'file:b'");
  const before = Buffer.concat(objects()).length;
  for (let i = 0; i < 20; i++) await run('UPDATE t SET n = n + 1 WHERE id = 1');
  await run("BACKUP TO 'file:b' WITH (incremental)");
  const added = Buffer.concat(objects()).length - before;
  expect(added).toBeLessThan(5000);
  await run("RESTORE TABLE t AS copy FROM 'file:b'");
  expect(await run(checksum('copy'))).toBe(await run(checksum('t')));
});

it('a slot gets the unchanged values of an update', async () => {
  const { run } = await start(1);
  await run('ALTER TABLE t REPLICA IDENTITY FULL');
  await run("SELECT pg_create_logical_replication_slot('s', 'test_decoding')");
  await run('UPDATE t SET n = 1 WHERE id = 1');
  const values = await run(`SELECT format('a[text]:%L b[text]:%L', a, b) FROM t WHERE id = 1`);
  const changes = await run("SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL)");
  expect(changes.split(values)).toHaveLength(3);
});

it.each(['hex', 'escape'])(
  'plugins print long values in pieces as they do whole, with bytea_output %s',
  async (form) => {
    const { run } = await start(1);
    await run(`SET bytea_output = ${form}; CREATE DOMAIN blob AS bytea;
    CREATE TABLE v (id int PRIMARY KEY, t text, b bytea, d blob, j jsonb, bits varbit);
    ALTER TABLE v REPLICA IDENTITY FULL; CREATE PUBLICATION p FOR TABLE v`);
    for (const plugin of ['pgoutput', 'test_decoding', 'wal2json'])
      await run(`SELECT pg_create_logical_replication_slot('${plugin}', '${plugin}')`);
    await run(String.raw`INSERT INTO v SELECT i, t, convert_to(t, 'UTF8'), '\x005c7827ff', to_jsonb(t), B'10110'
    FROM generate_series(1, 5) i, concat(repeat('a', i), repeat(e'😀''"\\x\né', 9)) t`);
    await run("UPDATE v SET t = t || '.' WHERE id < 3");
    await run('UPDATE v SET j = NULL WHERE id = 3; DELETE FROM v WHERE id = 4');
    for (const [plugin, options] of [
      ['pgoutput', ", 'proto_version', '1', 'publication_names', 'p'"],
      ['test_decoding', ''],
      ['wal2json', ''],
      ['wal2json', ", 'format-version', '2', 'include-domain-data-type', '1'"],
      ['wal2json', ", 'write-in-chunks', '1', 'include-domain-data-type', '1'"],
    ]) {
      const peek = (): Promise<string> =>
        run(
          `SELECT data FROM pg_logical_slot_peek_binary_changes('${plugin}', NULL, NULL${options})`,
        );
      const whole = await peek();
      expect(whole.length).toBeGreaterThan(2000);
      const shrunk = {
        'long-values.PIECE_BYTES': 3,
        'characters.PIECE_LENGTH': 2,
        'row-change.LARGE_ROW_BYTES': 50,
        'bytes.KEPT_BYTES_MAX': 64,
      };
      const choose = ({ name }: { name: string }) => shrunk[name as keyof typeof shrunk];
      expect(await withThresholds(choose, peek), plugin).toBe(whole);
    }
  },
);

/** Sets the limit of a row to 1 MiB. */
function limitRows(): void {
  installHeapGauge({ heapBytes: 20 << 20, hasRoomFor: () => true, isExhausted: () => false });
  onTestFinished(() => installHeapGauge(undefined));
}

it.each([1, 5000])(
  'rewrites a row above the limit unless it grows, online from %i rows',
  async (onlineRowsMin) => {
    const { world, client, run } = await start(1);
    await run("INSERT INTO t VALUES (9, 0, repeat('x', 2 << 20))");
    limitRows();
    await withBulkSizes({ onlineRowsMin }, async () => {
      await run('ALTER TABLE t ALTER n TYPE bigint');
      const grow = client.run("ALTER TABLE t ALTER b TYPE text USING repeat('y', length(a) / 4)");
      expect(await world.settle(grow)).toBe('54000');
    });
  },
);

it('applies one limit to every way of writing a row', async () => {
  const { world, client, run } = await start(1);
  limitRows();
  await run('CREATE TABLE parts (id int PRIMARY KEY, a text) PARTITION BY HASH (id)');
  await run('CREATE TABLE part PARTITION OF parts FOR VALUES WITH (MODULUS 1, REMAINDER 0)');
  const writes = [
    'INSERT INTO t VALUES (9, 0, $)',
    'INSERT INTO t SELECT i, 0, CASE i WHEN 50 THEN $ END FROM generate_series(10, 50) i',
    'INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET a = $, b = NULL',
    'UPDATE t SET a = $, b = NULL WHERE id = 2',
    'UPDATE t SET a = left($, -6400) WHERE id = 3',
    'UPDATE t SET id = 5, a = $, b = NULL WHERE id = 4',
    'MERGE INTO t USING (VALUES (6)) v (id) ON t.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (6, 0, $)',
    'INSERT INTO parts VALUES (1, $)',
    'CREATE TABLE made AS SELECT $',
    'CREATE TEMP TABLE own AS SELECT $',
    'CREATE MATERIALIZED VIEW shown AS SELECT $',
  ];
  for (const write of writes) {
    const of = (bytes: number) => write.replace('$', `repeat('x', ${bytes})`);
    expect(await world.settle(client.run(of((1 << 20) + 1))), write).toBe('54000');
    await run(of(1 << 20));
  }
  await withBulkSizes({ batchedRows: 1 }, async () => {
    const grow = client.run("UPDATE t SET a = a || 'x' WHERE id > 9");
    expect(await world.settle(grow)).toBe('54000');
  });
  // The key of each row becomes an ordinary column.
  await run('CREATE TABLE kept AS TABLE t');
  expect(await run(checksum('kept'))).toBe(await run(checksum('t')));
});

const REWRITES = [
  'ALTER TABLE % ALTER n TYPE bigint',
  'ALTER TABLE % ALTER id TYPE bigint',
  'ALTER TABLE % ADD size int GENERATED ALWAYS AS (length(a)) STORED',
  'ALTER TABLE % ALTER b TYPE varchar(9000) USING b::varchar(9000)',
  "ALTER TABLE % ALTER n TYPE numeric, ADD CHECK (b <> '')",
];

it.each(SEEDS)('an online rewrite follows random changes (seed %i)', async (seed) => {
  const { at, world, run } = await start(seed);
  const random = seededRandom(seed);
  const writer = await world.settle(at.connect(at.others[1]));
  await run('CREATE TABLE twin (LIKE t INCLUDING ALL); INSERT INTO twin TABLE t');
  for (const rewrite of REWRITES) {
    const made: string[] = [];
    const state = { isOver: false };
    const writing = (async () => {
      while (!state.isOver && made.length < 40) {
        const change = drawChange(random);
        if (/^[A-Z]/.test(await writer.run(change('t')))) made.push(change('twin'));
      }
    })();
    await withBulkSizes({ onlineRowsMin: 1 }, () => run(rewrite.replace('%', 't')));
    state.isOver = true;
    await world.settle(writing);
    expect(made.length).toBeGreaterThan(1);
    for (const change of made) await run(change);
    expect(await run(checksum('t')), rewrite).toBe(await run(checksum('twin')));
  }
  expect(await run('SELECT count(*) FROM t WHERE size IS DISTINCT FROM length(a)')).toBe('0');
  expect(await run(CHECK)).toBe('');
});

it('an online rewrite fetches each value once, however often its row is updated', async () => {
  const { at, world, run, fetched } = await start(1);
  const writer = await world.settle(at.connect(at.others[1]));
  const state = { updates: 0, isOver: false };
  const writing = (async () => {
    for (; !state.isOver; state.updates++) await writer.run('UPDATE t SET n = n + 1');
  })();
  const before = fetched();
  await withBulkSizes({ onlineRowsMin: 1 }, () => run('ALTER TABLE t ALTER n TYPE bigint'));
  state.isOver = true;
  await world.settle(writing);
  expect(state.updates).toBeGreaterThan(2);
  expect(fetched() - before).toBe(8);
});

it('VACUUM FULL frees a dropped column, and sends a slot nothing', async () => {
  const { run } = await start(1);
  await run("SELECT pg_create_logical_replication_slot('s', 'test_decoding')");
  await run('ALTER TABLE t DROP a');
  const rows = await run('SELECT id, n, md5(b) FROM t');
  const size = async (): Promise<number> => Number(await run("SELECT pg_table_size('t')"));
  const before = await size();
  await run('VACUUM FULL t');
  expect(await size()).toBeLessThan(0.7 * before);
  expect(await run('SELECT id, n, md5(b) FROM t')).toBe(rows);
  const changes = await run("SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL)");
  expect(changes).not.toContain('table');
});

it('refuses the update that grows a row above the limit, but no other', async () => {
  const { world, client, run } = await start(1);
  await run("UPDATE t SET b = repeat('x', 2 << 20) WHERE id = 1");
  limitRows();
  for (const rows of ['id = 1', 'n >= 0']) {
    const grow = client.run(`UPDATE t SET a = ${text(0, 9600)} WHERE ${rows}`);
    expect(await world.settle(grow)).toBe('54000');
    await run(`UPDATE t SET n = length(a) WHERE ${rows} RETURNING md5(b)`);
    await run(`UPDATE t SET a = left(a, -100) WHERE ${rows}`);
    await run(`UPDATE t SET b = left(b, -100) WHERE ${rows}`);
  }
});

it('refuses a large value before it fetches it, if the budget has no room', async () => {
  const { world, client, run, fetched } = await start(1);
  await run("INSERT INTO t VALUES (5, 0, repeat('x', 5 << 20))");
  await run("UPDATE t SET a = repeat('x', 1 << 20) WHERE id = 1");
  vi.spyOn(StatementMemory.prototype, 'take').mockImplementation((bytes) => bytes < 8 << 20);
  vi.spyOn(StatementMemory.prototype, 'giveBack').mockReturnValue();
  const before = fetched();
  expect(await world.settle(client.run('SELECT md5(a) FROM t WHERE id = 5'))).toBe('53200');
  expect(fetched()).toBe(before);
  await run('SELECT md5(a) FROM t WHERE id = 1');
});

it('fetches the values of a lookup in small groups, after a query that needed none', async () => {
  const { run } = await start(1);
  await run(`CREATE INDEX ON t (n);
    INSERT INTO t SELECT i, 1, repeat(md5(i::text), 8000) FROM generate_series(10, 49) i`);
  await run('SET enable_seqscan = off; SELECT b FROM t WHERE n = 1');
  // The values take 10 MB together.
  const hasRoomFor = (bytes: number): boolean => bytes < 5 << 20;
  installHeapGauge({ hasRoomFor, isExhausted: () => false });
  onTestFinished(() => installHeapGauge(undefined));
  for (const rows of [
    'n = 1',
    'id = ANY (ARRAY(SELECT generate_series(10, 49)))',
    'n = 1 FOR UPDATE',
  ])
    expect(
      await run(`SELECT count(DISTINCT h) FROM (SELECT md5(a) h FROM t WHERE ${rows}) s`),
    ).toBe('40');
});

it('removes the orphans of version 7 after a start, and nothing else', async () => {
  const short = { historyMs: 0, retentionMs: 2000, checkpointSpreadMs: 0 };
  const { at, world, run, pieces, restart } = await start(1, short);
  await world.run(1000);
  const stored = await pieces(1);
  await run('DELETE FROM t WHERE id = 1; UPDATE t SET a = NULL WHERE id = 2');
  const rows = await run(checksum('t'));
  await world.run(1000);
  for (const { node, process } of at.cluster.machines) {
    const { mvcc } = must(node);
    // Version 7 could miss the tombstones of the values that a large transaction dropped.
    const dropped = stored.filter(({ key }) => !mvcc.newest(key)?.value);
    const ts = must(at.cluster.kv(1)).now();
    must(process).run(() => mvcc.apply(dropped, ts, makeAttemptId(ts, nodeId(1), 0)));
  }
  await run('UPDATE t SET n = 0');
  await world.run(20_000);
  expect(await run(CHECK)).toContain('orphaned');
  await restart();
  for (let second = 0; second < 30; second++) {
    await run('UPDATE t SET n = 0');
    await world.run(1000);
  }
  expect(await run(CHECK)).toBe('');
  for (const id of [1, 2, 3]) expect(await pieces(id)).toHaveLength(stored.length - 3);
  expect(await run(checksum('t'))).toBe(rows);
});
