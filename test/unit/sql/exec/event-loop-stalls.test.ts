/**
 * Checks that no statement blocks the event loop for long. Time is virtual, and advances with each call of `random()`
 * or each comparison.
 */
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { run } from '../../../../base/steps.ts';
import { drain } from '../../../../sql/exec/operator.ts';
import { RowsOperator } from '../../../../sql/exec/operators/row-operators.ts';
import { SortOperator } from '../../../../sql/exec/operators/sort-operator.ts';
import { TimeSlice } from '../../../../sql/exec/time-slice.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import type { SessionEnv } from '../../../../sql/exec/session-env.ts';
import type { Datum, Row } from '../../../../sql/types/datum.ts';
import { MemoryScratch } from '../../../../src/app/sim/memory-scratch.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../../support/sql-harness.ts';

const time = new VirtualTime();
/** Time worked in the current event-loop iteration. Timers see it once the iteration ends. */
let heldMs = 0;
let longestMs = 0;

function work(ms: number): void {
  heldMs += ms;
  longestMs = Math.max(longestMs, heldMs);
}

function endTurn(): void {
  time.advance(heldMs);
  heldMs = 0;
}

const plain = virtualEnv(time);
const env: SessionEnv = {
  ...plain,
  clock: { ...plain.clock, monotonicMs: () => time.nowMs + heldMs },
  random: {
    ...plain.random,
    next: () => {
      work(0.5);
      return plain.random.next();
    },
  },
  scheduler: {
    ...plain.scheduler,
    defer: (fn) =>
      void setImmediate(() => {
        endTurn();
        fn();
      }),
  },
};

let session: Session;

beforeAll(async () => {
  session = await sessionWith(env, {});
  await linesOf(
    session,
    'CREATE TABLE t (id int PRIMARY KEY, v float8); INSERT INTO t SELECT generate_series(1, 400), 0',
  );
});

beforeEach(() => {
  endTurn();
  longestMs = 0;
});

describe.each([
  ['a filter', 'SELECT count(*) FROM t WHERE random() < id'],
  ['a projection', 'SELECT random() FROM t'],
  ['an aggregate', 'SELECT sum(random()) FROM t GROUP BY id % 3'],
  ['HAVING', 'SELECT id FROM t GROUP BY id HAVING count(*) > random()'],
  [
    'one row with many partners',
    'SELECT count(*) FROM (VALUES (1)) a (n) LEFT JOIN t ON n + id > random()',
  ],
  [
    'rows without partners',
    'SELECT sum(random()) FROM generate_series(0, 0) n FULL JOIN t ON n = id',
  ],
  ['short subqueries', 'SELECT (SELECT random() + id) FROM t'],
  ['a window', 'SELECT sum(random()) OVER () FROM t'],
  ['functions that give no rows', 'SELECT generate_series(2, random()::int) FROM t'],
  [
    'recursion',
    'WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n + random() < 400) TABLE r',
  ],
  ['UPDATE', 'UPDATE t SET v = random()'],
])('%s', (_name, sql) => {
  it('yields within 20 ms', async () => {
    const startMs = time.nowMs;
    await linesOf(session, sql);
    expect(time.nowMs - startMs).toBeGreaterThan(150);
    expect(longestMs).toBeLessThan(20);
  });

  it('ends soon after its statement_timeout', async () => {
    const startMs = time.nowMs;
    const done = linesOf(session, `SET LOCAL statement_timeout = 50; ${sql}`);
    await expect(done).rejects.toMatchObject({ sqlState: '57014' });
    expect(env.clock.monotonicMs() - startMs).toBeLessThan(70);
  });
});

it('a message of many short statements can be cancelled', async () => {
  time.after(50, () => session.cancel());
  await expect(linesOf(session, 'SELECT random();'.repeat(400))).rejects.toMatchObject({
    sqlState: '57014',
  });
  expect(longestMs).toBeLessThan(20);
});

it('a long statement can be canceled before it is planned', async () => {
  const list = Array.from({ length: 2000 }, (_, i) => i).join();
  const clock = { ...plain.clock, monotonicMs: () => (heldMs += 2) };
  const slow = await sessionWith({ ...env, clock }, {});
  const done = linesOf(slow, `SELECT nothing WHERE 1 IN (${list})`);
  slow.cancel();
  await expect(done).rejects.toMatchObject({ sqlState: '57014' });
});

it.each([1 << 30, 1 << 18])('a sort in %d bytes yields, and is stable', async (workMemBytes) => {
  const rows = Array.from({ length: 10_000 }, (_, i): [number, number] => [(i * 7919) % 1009, i]);
  const compare = (a: Datum, b: Datum): number => {
    work(0.002);
    return Number(a) - Number(b);
  };
  const key = {
    compare,
    evaluate: (row: Row) => row[0]!,
    isDescending: false,
    isNullsFirst: false,
  };
  const sort = new SortOperator(new RowsOperator(rows), [key], {
    workMemBytes,
    signal: new AbortController().signal,
    scratch: new MemoryScratch(),
    slice: new TimeSlice(env),
    pause: () => new Promise((resolve) => env.scheduler.defer(resolve)),
  });
  expect(await run(drain(sort))).toEqual(rows.toSorted(([a], [b]) => a - b));
  expect(longestMs).toBeLessThan(20);
});
