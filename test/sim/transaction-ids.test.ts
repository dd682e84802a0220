/**
 * Tests transaction ids, snapshots and row versions across nodes (XID-1 to XID-3). The workload `outbox` adds faults.
 */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { Setting } from './setting.ts';

const READY = 'SELECT n FROM events WHERE tx < pg_snapshot_xmin(pg_current_snapshot()) ORDER BY tx';

async function start(seed: number) {
  const at = await Setting.start(seed);
  const open = async (node: number) => {
    const client = await at.world.settle(at.connect(node));
    return async (...texts: string[]) =>
      must((await at.all(client, texts)).at(-1)).replace(/^SELECT \d+ ?/, '');
  };
  const [node, other] = at.others;
  const [slow, fast, reader] = [await open(node), await open(at.leader), await open(other)];
  await fast('CREATE TABLE events (n int PRIMARY KEY, tx xid8 DEFAULT pg_current_xact_id())');
  return { at, node, slow, fast, reader };
}

describe('the horizon', () => {
  it('waits for a long transaction, and passes it with its commit', async () => {
    const { at, node, slow, fast, reader } = await start(1);
    const older = must(at.cluster.kv(node)).uniqueInt();
    await at.world.run(1);
    expect(
      await slow('BEGIN', 'INSERT INTO events VALUES (1)', `SELECT txid_current() > ${older}`),
    ).toBe('t');
    await fast('INSERT INTO events VALUES (2)');
    for (let i = 0; i < 4; i++) {
      expect(await reader(READY)).toBe('');
      await at.world.run(4000);
    }
    expect(await slow('COMMIT')).toBe('COMMIT');
    expect(await reader(READY)).toBe('1 2');
  });

  async function commitAfterSilence(first: string): Promise<string> {
    const { at, node, slow, fast, reader } = await start(2);
    const id = await slow('BEGIN', first, 'SELECT txid_current()');
    await slow('TABLE events LIMIT 0');
    const process = must(at.cluster.at(node).process);
    process.pause();
    await fast('INSERT INTO events VALUES (2)');
    expect(await reader(READY)).toBe('');
    await at.world.run(12_000);
    expect([await reader(READY), await reader(`SELECT txid_status(${id})`)]).toEqual([
      '2',
      'aborted',
    ]);
    process.resume();
    await at.world.run(2000);
    return slow('INSERT INTO events VALUES (1)', 'COMMIT');
  }

  it.each(['SELECT 1', 'SELECT FROM events WHERE n = 0'])(
    'passes a silent node, which then cannot commit: %s',
    async (first) => {
      expect(await commitAfterSilence(first)).toBe('40001');
    },
  );

  it('passes the ids of a restarted node even if no reader has asked', async () => {
    const { at, node, slow, reader } = await start(5);
    await slow('BEGIN', 'SELECT txid_current()');
    at.cluster.crash(node);
    await at.cluster.boot(node);
    await at.world.run(3000);
    await at.all(await at.world.settle(at.connect(node)), ['INSERT INTO events VALUES (1)']);
    await at.world.run(5000);
    expect(await reader(READY)).toBe('1');
  });

  it('would miss that commit without XID-1', async () => {
    expect(await withBroken('XID-1', () => commitAfterSilence('SELECT 1'))).toBe('COMMIT');
  });
});

it('the snapshot of a consumer tells which transactions of the stream it contains', async () => {
  const { at, slow, fast, reader } = await start(3);
  await fast("SELECT pg_create_logical_replication_slot('s', 'test_decoding')");
  await slow('BEGIN', 'INSERT INTO events VALUES (0)');
  const writer = await at.world.settle(at.connect(at.leader));
  const writing = (async () => {
    for (let n = 1; n <= 40; n++)
      await writer.run(`INSERT INTO events VALUES (${n}); SELECT pg_sleep(0.03)`);
  })();
  await at.world.run(100);
  const snapshot = await reader(
    'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY',
    'SELECT pg_current_snapshot()',
  );
  await at.world.settle(writing);
  await slow('COMMIT');
  const copied = await reader('SELECT n FROM events ORDER BY n');
  expect(copied).not.toBe('');
  expect(
    await fast(`SELECT n FROM events WHERE pg_visible_in_snapshot(tx, '${snapshot}') ORDER BY n`),
  ).toBe(copied);
  for (const bound of snapshot.split(':', 2)) {
    const before =
      await fast(`SELECT substring(data FROM ':(\\d+)') FROM pg_logical_slot_peek_changes('s', NULL, NULL)
      WHERE data LIKE 'table%' AND (xid::text::bigint - ${bound}) & 2147483648 <> 0`);
    expect(before).toBe(copied);
  }
});

it('xmin is the same at every node after a bulk write, a split and a restart', async () => {
  const { at, node, slow, fast, reader } = await start(4);
  await fast('CREATE TABLE t (id int PRIMARY KEY, pad text)');
  const insert = (from: number): string =>
    `INSERT INTO t SELECT i, repeat('x', 600) FROM generate_series(${from}, ${from + 1999}) i`;
  const returned = await slow(
    `WITH r AS (${insert(0)} RETURNING xmin) SELECT DISTINCT xmin FROM r`,
  );
  await fast(insert(2000));
  const versions = 'SELECT xmin, count(*) FROM t GROUP BY xmin ORDER BY min(id)';
  const before = await reader(versions);
  expect(before).toMatch(new RegExp(`^${returned} 2000 \\d+ 2000$`));
  await fast('ALTER TABLE t SPLIT AT VALUES (1000), (3000)', 'VACUUM t');
  await at.cluster.stop(node);
  await at.cluster.boot(node);
  await at.world.run(3000);
  const restarted = await at.world.settle(at.connect(node));
  expect(await at.all(restarted, [versions])).toEqual([`SELECT 2 ${before}`]);
});

it('writers that wait for one row get ids in their order, and store the snapshots that they read', async () => {
  const { at, fast } = await start(6);
  await fast(
    'CREATE TABLE head (id int PRIMARY KEY, n int, counted int, seen pg_snapshot)',
    "INSERT INTO head VALUES (1, 0, 0, '1:1:')",
  );
  const bump = 'UPDATE head SET n = n + 1 WHERE id = 1';
  const append = 'INSERT INTO events SELECT n FROM head WHERE id = 1';
  const count = `UPDATE head SET seen = pg_current_snapshot(),
    counted = counted + (SELECT count(*) FROM events WHERE NOT pg_visible_in_snapshot(tx, seen))
    WHERE pg_current_snapshot() IS NOT NULL`;
  const script = [
    `DO $$ BEGIN PERFORM txid_current(); ${bump}; ${append}; END $$`,
    `WITH h AS (${bump} AND txid_current() > 0 RETURNING n) INSERT INTO events TABLE h`,
    `SELECT txid_current() > 0; ${bump}; ${append}`,
    count,
  ];
  const block = ['BEGIN ISOLATION LEVEL SERIALIZABLE', 'SELECT txid_current() > 0', bump, append];
  const write = async (node: number): Promise<void> => {
    const client = await at.connect(node);
    const run = async (texts: readonly string[]): Promise<void> => {
      for (const text of texts) expect(await client.run(text), text).not.toMatch(/^\d/);
    };
    for (let round = 0; round < 2; round++) {
      await run(script);
      // The block may have shown its id, so it fails if its commit meets the reservation of an older `count`.
      for (let outcome = '40001'; outcome !== 'COMMIT'; outcome = await client.run('COMMIT')) {
        expect(outcome).toBe('40001');
        await run(block);
      }
    }
  };
  await at.world.settle(Promise.all([at.leader, ...at.others, ...at.others].map(write)));
  expect(await fast(READY)).toBe(Array.from({ length: 40 }, (_, i) => i + 1).join(' '));
  expect(await fast(`${count} RETURNING counted`)).toBe('UPDATE 1 40');
});
