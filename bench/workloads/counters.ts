/**
 * Two workloads that increment counters:
 * - `hot-row` updates a few rows that all clients share. It shows whether throughput holds up under contention.
 * - `read-modify-write` reads and then writes one of many rows, in a transaction of four round trips. It measures the
 *   cost of an interactive transaction, with or without row locks.
 *
 * The check verifies that each counter includes every acknowledged increment. Increments with an unknown outcome may or
 * may not be included.
 */
import { integer } from '../flags/common-flags.ts';
import type { Session, Workload } from '../workload.ts';
import { choice, define } from './definition.ts';
import {
  BEGIN,
  COMMIT,
  ExpectedSum,
  Violations,
  allRows,
  clientsRunning,
  numbered,
  recreateTable,
  statements,
} from './support.ts';

const TABLE = 'bench_counters';

const SQL = statements('counter', {
  increment: `UPDATE ${TABLE} SET n = n + 1 WHERE id = $1`,
  read: `SELECT n FROM ${TABLE} WHERE id = $1`,
  lock: `SELECT n FROM ${TABLE} WHERE id = $1 FOR UPDATE`,
  set: `UPDATE ${TABLE} SET n = $2 WHERE id = $1`,
});

/** Increments one counter, and returns the kind of the operation. */
type Increment = (session: Session, id: string, violations: Violations) => Promise<string>;

export const hotRow = define({
  name: 'hot-row',
  summary: 'UPDATE ... SET n = n + 1 of one of a few rows that all clients share.',
  parameters: {
    hot: integer('number of shared rows', 1, 1, 100_000),
    block: choice('BEGIN, UPDATE, COMMIT in three round trips instead of autocommit', 'no', 'yes'),
  },
  make: ({ hot, block }) =>
    counters('hot-row', hot, async (session, id, violations) => {
      if (block === 'yes') await session.execute(BEGIN, []);
      violations.expectTag(await session.execute(SQL.increment, [id]), 'UPDATE 1');
      if (block === 'yes') violations.expectTag(await session.execute(COMMIT, []), 'COMMIT');
      return 'increment';
    }),
});

export const readModifyWrite = define({
  name: 'read-modify-write',
  summary: 'BEGIN, SELECT, UPDATE, COMMIT of one row, each a round trip.',
  parameters: {
    rows: integer('number of rows in the table', 100_000, 1, 10_000_000),
    lock: choice('use FOR UPDATE; without it, a conflict aborts the commit', 'yes', 'no'),
  },
  make: ({ rows, lock }) =>
    counters('read-modify-write', rows, async (session, id, violations) => {
      await session.execute(BEGIN, []);
      const read = await session.execute(lock === 'yes' ? SQL.lock : SQL.read, [id]);
      const next = String(Number(read.rows[0]?.[0]) + 1);
      violations.expectTag(await session.execute(SQL.set, [id, next]), 'UPDATE 1');
      violations.expectTag(await session.execute(COMMIT, []), 'COMMIT');
      return 'read-modify-write';
    }),
});

function counters(name: string, rows: number, increment: Increment): Workload {
  const violations = new Violations();
  /** The increments of each row that has had any. */
  const sums = new Array<ExpectedSum | undefined>(rows);
  return {
    name,
    load: (session) => {
      const lines = numbered(0, rows, (id) => `${id}\t0`);
      return recreateTable(session, TABLE, 'id integer PRIMARY KEY, n bigint NOT NULL', lines);
    },
    client: clientsRunning((session, random) => {
      const id = random.between(0, rows - 1);
      const sum = (sums[id] ??= new ExpectedSum());
      return sum.add(1, () => increment(session, String(id), violations));
    }),
    check: async (session) => {
      const found = new Violations();
      let count = 0;
      for await (const [id, n] of allRows(session, TABLE, ['id', 'n'])) {
        count++;
        const sum = sums[Number(id)] ?? new ExpectedSum();
        for (const violation of sum.check(`counter ${id}`, Number(n))) found.add(violation);
      }
      if (count !== rows) found.add(`there are ${count} counters instead of ${rows}`);
      return [...violations.list, ...found.list];
    },
  };
}
