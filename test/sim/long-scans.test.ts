/** Tests scans of a table with many ranges, whose leaders are spread over three nodes. */
import { describe, expect, it, vi } from 'vitest';
import { TxnCursor } from '../../cluster/gateway/reads/txn-cursor.ts';
import { CALM_LINKS } from '../../src/app/sim/switch.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const RANGES = 24;
const ROWS = 240;

async function start(seed: number): Promise<{ readonly at: Setting; readonly client: Client }> {
  const at = await Setting.start(seed);
  const client = await at.world.settle(at.connect(at.leader));
  const points = Array.from({ length: RANGES - 1 }, (_, i) => `(${(i + 1) * 10})`);
  await at.all(client, [
    'CREATE TABLE t (k int PRIMARY KEY, v int)',
    `INSERT INTO t SELECT i, i FROM generate_series(0, ${ROWS - 1}) i`,
    `ALTER TABLE t SPLIT AT VALUES ${points.join()}`,
    'SELECT count(*) FROM t',
  ]);
  return { at, client };
}

/** Returns how long a statement takes, in virtual milliseconds. */
async function msOf(at: Setting, client: Client, text: string): Promise<number> {
  const before = at.world.nowMs;
  await at.all(client, [text]);
  return at.world.nowMs - before;
}

describe('a scan of many ranges', () => {
  it('queries the range leaders in parallel', async () => {
    const { at, client } = await start(1);
    // Give every message the same delay.
    at.cluster.net.faults = { ...CALM_LINKS, delayMinMs: CALM_LINKS.delayMaxMs };
    const one = await msOf(at, client, 'SELECT count(*) FROM t WHERE k BETWEEN 11 AND 12');
    const all = await msOf(at, client, 'SELECT count(*) FROM t');
    expect(all).toBeLessThan((RANGES / 3) * one);
  });

  it("returns every row once, in both directions, including its transaction's own writes", async () => {
    const { at, client } = await start(2);
    const output = await at.all(client, [
      'BEGIN',
      'DELETE FROM t WHERE k % 100 <> 5',
      'INSERT INTO t VALUES (999, 1)',
      'SELECT k FROM t ORDER BY k',
      'SELECT k FROM t ORDER BY k DESC',
      'COMMIT',
      'SELECT count(*), sum(k) FROM t',
    ]);
    expect(output.slice(3)).toEqual([
      'SELECT 4 5 105 205 999',
      'SELECT 4 999 205 105 5',
      'COMMIT',
      'SELECT 1 4 1314',
    ]);
  });

  it('reads many entries of a secondary index packed, with own and later writes', async () => {
    const at = await Setting.start(3);
    const client = await at.world.settle(at.connect(at.others[0]));
    const packed = vi.spyOn(TxnCursor.prototype, 'nextPacked');
    await at.all(client, [
      'CREATE TABLE t (k text PRIMARY KEY, a int, b int, v int)',
      'CREATE INDEX ON t (a)',
      'CREATE INDEX ON t (b) INCLUDE (a)',
      `INSERT INTO t SELECT repeat('k', CASE WHEN i < 20 THEN 240 + i ELSE 1 END) || i, i / 100, i / 100, i
       FROM generate_series(0, 1999) i`,
    ]);
    for (const column of ['a', 'b']) {
      const byIndex = `SELECT count(*), sum(v) FROM t WHERE ${column} = 0`;
      const changes = [
        'BEGIN',
        `DELETE FROM t WHERE k = (SELECT max(k) FROM t WHERE a + 0 = 0)`,
        `INSERT INTO t VALUES ('${column}', 0, 0, 5000)`,
        'COMMIT',
      ];
      await at.all(client, [byIndex]);
      for (const change of changes) {
        const [, expected] = await at.all(client, [change, `${byIndex} * v`]);
        packed.mockClear();
        expect(await at.all(client, [byIndex])).toEqual([expected]);
        expect(packed).toHaveBeenCalled();
      }
    }
    packed.mockRestore();
  });

  it('reads columns from row pages that were built before a split', async () => {
    const at = await Setting.start(4);
    const client = await at.world.settle(at.connect(at.leader));
    const sum = 'SELECT sum(k), sum(v) FROM t';
    const output = await at.all(client, [
      'CREATE TABLE t (k int PRIMARY KEY, v int)',
      'INSERT INTO t SELECT i, 1 FROM generate_series(1, 2000) i',
      'ANALYZE',
      sum,
      'ALTER TABLE t SPLIT AT VALUES (500)',
      ...Array<string>(4).fill(sum),
    ]);
    expect(output.slice(5)).toEqual(Array(4).fill('SELECT 1 2001000 2000'));
  });

  it('continues when ranges are split before it reaches them', async () => {
    const { at, client } = await start(3);
    const other = await at.world.settle(at.connect(at.others[0]));
    const cuts = Array.from({ length: 12 }, (_, i) => `(${i * 20 + 5})`);
    const count = 'SELECT count(*), sum(k) FROM t';
    let isCut = false;
    const cut = other
      .run(`ALTER TABLE t SPLIT AT VALUES ${cuts.join()}`)
      .then(() => (isCut = true));
    const counts = new Set<string>();
    const counting = async (): Promise<void> => {
      while (!isCut) counts.add(await client.run(count));
    };
    await at.world.settle(Promise.all([cut, counting()]));
    expect([...counts]).toEqual([`SELECT 1 ${ROWS} ${(ROWS * (ROWS - 1)) / 2}`]);
  });
});
