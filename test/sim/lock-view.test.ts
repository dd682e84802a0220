/** Checks that lock waits are visible from any node in `pg_locks`, `pg_blocking_pids()` and `pg_stat_activity`. */
import { expect, it } from 'vitest';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

/** Joins each waiting session with the session that holds the lock. */
const WHO_WAITS = `SELECT w.locktype, a.query, b.query
  FROM pg_locks w
  JOIN pg_locks h ON h.granted AND h.pid <> w.pid AND h.locktype = w.locktype
    AND (h.database, h.relation, h.page, h.tuple, h.transactionid, h.classid, h.objid, h.objsubid)
      IS NOT DISTINCT FROM
      (w.database, w.relation, w.page, w.tuple, w.transactionid, w.classid, w.objid, w.objsubid)
  JOIN pg_stat_activity a ON a.pid = w.pid
  JOIN pg_stat_activity b ON b.pid = h.pid
  WHERE NOT w.granted`;
const BLOCKED = `SELECT a.query, a.wait_event_type, b.query FROM pg_stat_activity a
  CROSS JOIN unnest(pg_blocking_pids(a.pid)) AS p JOIN pg_stat_activity b ON b.pid = p`;

it.each(['in a block', 'alone'])(
  "shows which session waits for which session's row lock: %s",
  async (how) => {
    const setting = await Setting.start(12);
    const { world } = setting;
    const connect = async (id: number): Promise<(text: string) => Promise<string>> => {
      const client = await world.settle(setting.connect(id));
      return (text) => client.run(text);
    };
    const [one, two, three] = [await connect(1), await connect(2), await connect(3)];
    await world.settle(one('CREATE TABLE t (id int PRIMARY KEY, v int)'));
    await world.settle(one('INSERT INTO t VALUES (1, 1), (2, 2)'));
    expect(await world.settle(three(WHO_WAITS))).toBe('SELECT 0');
    await world.settle(one('BEGIN'));
    await world.settle(one('UPDATE t SET v = 3 WHERE id = 1'));
    if (how === 'in a block') await world.settle(two('BEGIN'));
    const waiting = two('UPDATE t SET v = 4 WHERE id = 1');
    await world.run(300);
    const [held, waits] = ['UPDATE t SET v = 3 WHERE id = 1', 'UPDATE t SET v = 4 WHERE id = 1'];
    expect(await world.settle(three(WHO_WAITS))).toBe(`SELECT 1 transactionid ${waits} ${held}`);
    expect(await world.settle(three(BLOCKED))).toBe(`SELECT 1 ${waits} Lock ${held}`);
    await world.settle(one('COMMIT'));
    await world.settle(waiting);
    expect(await world.settle(three(BLOCKED))).toBe('SELECT 0');
    await world.settle(two('ROLLBACK'));
  },
);

it('identifies a contended row alike on all nodes, by a number that does not depend on its key', async () => {
  const pagesFor = async (keys: readonly [string, string]): Promise<string> => {
    const at = await Setting.start(12);
    const connect = (pid: number): Promise<Client> =>
      at.world.settle(at.connect((pid % 3) + 1, 'quorate', 'u', pid));
    const holder = await connect(1);
    const rows = keys.map((key) => `('${key}')`).join();
    const fill = `CREATE TABLE t (k text PRIMARY KEY); INSERT INTO t VALUES ${rows}`;
    await at.all(holder, [fill, 'BEGIN', 'SELECT FROM t FOR UPDATE']);
    const waiting: Promise<string>[] = [];
    for (const [i, key] of [...keys, keys[0]].entries()) {
      waiting.push((await connect(2 + i)).run(`DELETE FROM t WHERE k = '${key}'`));
      await at.world.run(100);
    }
    const pages = "SELECT page FROM pg_locks WHERE locktype = 'tuple' ORDER BY pid";
    const [seen = ''] = await at.all(await connect(5), [pages]);
    expect(await at.all(await connect(6), [pages])).toEqual([seen]);
    await at.all(holder, ['COMMIT']);
    await at.world.settle(Promise.all(waiting));
    return seen;
  };
  const seen = await pagesFor(['code-1', 'code-2']);
  const [first, second, third] = seen.split(' ').slice(2);
  expect(third).toBe(first);
  expect(second).not.toBe(first);
  expect(await pagesFor(['code-5', 'code-9'])).toBe(seen);
});
