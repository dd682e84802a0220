/**
 * A workload with a hot spot: it reads and updates by key within the first 5 % of a large table that is not split
 * manually.
 */
import { differences } from '../driver/queries.ts';
import type { Workload } from '../workload.ts';
import { ExpectedSum, clientsRunning } from '../workloads/support.ts';

export const TABLE = 'bench_placement';

const READ = { name: 'hot-read', text: `SELECT n FROM ${TABLE} WHERE id = $1` };
const CHANGE = { name: 'hot-change', text: `UPDATE ${TABLE} SET n = n + 1 WHERE id = $1` };
const CHANGE_SHARE = 0.1;
const HOT_SHARE = 0.05;

export function hotKeys(rows: number): Workload {
  const increments = new ExpectedSum();
  return {
    name: 'hot-keys',
    load: async (session) => {
      await session.query(`CREATE TABLE ${TABLE} (id int PRIMARY KEY, n int, filler text)`);
      await session.query(
        `INSERT INTO ${TABLE} SELECT i, 0, repeat('x', 120) FROM generate_series(1, ${rows}) i`,
      );
    },
    client: clientsRunning((session, random) => {
      const id = [String(random.between(1, Math.ceil(rows * HOT_SHARE)))];
      if (random.next() >= CHANGE_SHARE) return session.execute(READ, id).then(() => 'read');
      return increments.add(1, () => session.execute(CHANGE, id)).then(() => 'change');
    }),
    check: async (session) => {
      const [result] = await session.query(`SELECT count(*), sum(n) FROM ${TABLE}`);
      const [count, sum = 0] = (result?.rows[0] ?? []).map(Number);
      return [...differences('rows', count, rows), ...increments.check('increments', sum)];
    },
  };
}
