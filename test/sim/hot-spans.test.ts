/** TXN-44: blocks that keep forming cycles take turns, so that few of them fail without any retry. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Database, Sql } from '../../bench/driver/database.ts';
import { simulate } from '../../bench/layouts/simulated-cluster.ts';
import type { Pattern, Queries } from '../../bench/no-retry/pattern.ts';
import { PatternRun, inBlock } from '../../bench/no-retry/pattern.ts';

const CLIENTS = 9;
const PAUSE_MS = 2;
const ITEMS = `CREATE TABLE item (id int PRIMARY KEY, n int);
  INSERT INTO item SELECT generate_series(1, 1000), 0`;
const BALANCED = 'SELECT sum(n) = 0 FROM item';

/** Reads two ranges of 14 rows, and moves a unit from a row of the first to a row of the second. */
async function move(sql: Queries, from: number, to: number, offset: number): Promise<void> {
  for (const id of [from, to]) await sql`SELECT n FROM item WHERE id BETWEEN ${id} AND ${id + 13}`;
  await sql`UPDATE item SET n = n - 1 WHERE id = ${from + offset}`;
  await sql`UPDATE item SET n = n + 1 WHERE id = ${to + offset}`;
}

const RANGES: Pattern = {
  name: 'overlapping ranges',
  setup: ITEMS,
  operation: inBlock((sql, { random }) =>
    move(sql, random.between(1, 60), random.between(1, 60), random.between(0, 13)),
  ),
  bystander: inBlock((sql) => move(sql, 500, 600, 0)),
  invariant: BALANCED,
};

const DRAWN_IDS: Pattern = {
  name: 'a scan after a drawn id',
  setup: 'CREATE TABLE run (id serial PRIMARY KEY, pool int, place int)',
  operation: inBlock(async (sql, { random }) => {
    const pool = random.between(1, 3);
    const id = Number(await sql.value`INSERT INTO run (pool) VALUES (${pool}) RETURNING id`);
    const place =
      await sql.value`SELECT count(*) FROM run WHERE pool = ${pool} AND id > ${id - 50}`;
    await sql`UPDATE run SET place = ${place} WHERE id = ${id}`;
  }),
  invariant: 'SELECT bool_and(place > 0) FROM run',
};

/** A block that only locks has no reservations. Its cycles end as deadlocks. */
const DEADLOCKS: Pattern = {
  name: 'locks in any order',
  setup: ITEMS,
  operation: inBlock(async (sql, { random }) => {
    for (const change of [1, -1])
      await sql`UPDATE item SET n = n + ${change} WHERE id = ${random.between(1, 4)} RETURNING n`;
  }),
  invariant: BALANCED,
};

interface Stage {
  readonly run: PatternRun;
  readonly clients: readonly Sql[];
  readonly bystander: Sql;
  readonly database: Database;
}

function withPattern<T>(pattern: Pattern, work: (stage: Stage) => Promise<T>): Promise<T> {
  return simulate(1, {}, async (database) => {
    const clients: Sql[] = [];
    for (let i = 0; i <= CLIENTS; i++) {
      const { sql } = await database.connect(i);
      clients.push(async (text, ...values) => {
        const rows = await sql(text, ...values);
        await database.sleep(PAUSE_MS);
        return rows;
      });
    }
    const bystander = must(clients.pop());
    const run = new PatternRun(pattern, bystander);
    await run.load();
    const result = await work({ run, clients, bystander, database });
    expect(await run.isInvariantTrue()).toBe(true);
    return result;
  });
}

it.each([RANGES, DRAWN_IDS, DEADLOCKS])('few blocks fail with $name', async (pattern) => {
  const [cold, warm] = await withPattern(pattern, async ({ run, clients }) => [
    await run.run(clients, 150),
    await run.run(clients, 300),
  ]);
  expect(cold.failed).toBeGreaterThan(0);
  expect(cold.failed).toBeLessThanOrEqual(15);
  expect(warm.failed).toBeLessThanOrEqual(3);
});

it('blocks on other rows of the table do not wait for the turns', async () => {
  const [alone, beside] = await withPattern(RANGES, async (stage) => {
    const { run, clients, bystander, database } = stage;
    const inOneSecond = async (others: readonly Sql[]): Promise<number> => {
      const endMs = database.nowMs() + 1000;
      const isOver = (): boolean => database.nowMs() >= endMs;
      const [outcome] = await Promise.all([
        run.runBystanders([bystander], isOver),
        run.run(others, Infinity, isOver),
      ]);
      return outcome.succeeded;
    };
    const count = await inOneSecond([]);
    await run.run(clients, 60);
    return [count, await inOneSecond(clients)];
  });
  expect(beside).toBeGreaterThan(0.8 * must(alone));
});

it('a block shows why it waits, and a read-only block does not wait', async () => {
  await withPattern(RANGES, async ({ run, clients, bystander }) => {
    await run.run(clients, 60);
    const [holder, reader] = [must(clients[0]), must(clients[1])];
    const query = 'SELECT n FROM item WHERE id BETWEEN $1 AND $2';
    await holder('BEGIN');
    await holder(query, 20, 33);
    await reader('BEGIN READ ONLY');
    await reader(query, 20, 33);
    const reasons = await bystander(
      'SELECT reservation_reason FROM pg_stat_activity WHERE reservation_reason IS NOT NULL',
    );
    expect(reasons).toEqual([[expect.stringContaining('hot spans')]]);
    for (const client of [holder, reader]) await client('COMMIT');
  });
});
