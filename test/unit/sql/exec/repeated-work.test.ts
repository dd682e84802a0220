/** Bounds the fixed work of a SQL function that is called for each row, and of the subqueries in its body. */
import { expect, it, vi } from 'vitest';
import { BatchMeter } from '../../../../sql/exec/batch-meter.ts';
import { Yielder } from '../../../../sql/exec/operator.ts';
import { Planner } from '../../../../sql/plan/planner.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

const ROWS = 100;

it('calls a SQL function with a subquery without planning it, and with few operators', async () => {
  const session = await makeHarness().open();
  await linesOf(
    session,
    `CREATE TABLE post (id int PRIMARY KEY, tags int[]);
    INSERT INTO post SELECT i, ARRAY[i % 2, 10 + i % 5, 100 + i] FROM generate_series(1, ${ROWS}) i;
    CREATE FUNCTION shared(a int[], b int[]) RETURNS bigint LANGUAGE sql IMMUTABLE STRICT
      AS 'SELECT (SELECT count(*) FROM unnest(a) x WHERE x IN (SELECT unnest(b)))'`,
  );
  const query = `SELECT count(*) FROM post WHERE shared(tags, '{1,12}') = 2`;
  await linesOf(session, query);
  const spies = [
    vi.spyOn(Planner.prototype, 'plan'),
    vi.spyOn(BatchMeter.prototype, 'reset'),
    vi.spyOn(Yielder.prototype, 'isDue'),
  ];
  expect(await linesOf(session, query)).toEqual(['10']);
  const [plans, batches, steps] = spies.map(({ mock }) => Math.floor(mock.calls.length / ROWS));
  expect(plans).toBe(0);
  expect(batches).toBeLessThanOrEqual(12);
  expect(steps).toBeLessThanOrEqual(13);
});
