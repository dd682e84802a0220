/** Checks that the total memory of all statements on a node is limited, and is released however they end. */
import { expect, it } from 'vitest';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { SessionMemory } from '../../../../sql/session/state/session-memory.ts';
import { LocalKv } from '../../../support/local-kv.ts';
import { VirtualTime, harnessOver } from '../../../support/sql-harness.ts';

const MIB = 2 ** 20;
/** A sort that the memory budget counts as about 4 MiB. */
const SORTED =
  "SELECT i, repeat('x', 1000 + i % 2) AS x FROM generate_series(1, 3000) AS i ORDER BY x, i";

async function execute(session: Session, sql: string): Promise<string | undefined> {
  try {
    await session.simpleQuery(sql, new CollectingSink(() => session.format()));
    return undefined;
  } catch (error) {
    return (error as { sqlState: string }).sqlState;
  }
}

function nodeWith(memory: NodeMemory): () => Promise<Session> {
  const time = new VirtualTime();
  const kv = new LocalKv({ after: (delayMs, fn) => time.after(delayMs, fn) });
  const harness = harnessOver(kv, time, memory);
  return () => harness.open();
}

it("a statement fails while others use all the node's memory, and succeeds after they end", async () => {
  const open = nodeWith(new NodeMemory(10 * MIB));
  const sessions = [await open(), await open(), await open()];
  const hold = `BEGIN; DECLARE c CURSOR FOR ${SORTED}; FETCH 1 FROM c`;
  const answers: (string | undefined)[] = [];
  for (const session of sessions) answers.push(await execute(session, hold));
  expect(answers).toEqual([undefined, undefined, '53200']);
  const [first, , last] = sessions;
  expect(await execute(last!, 'ROLLBACK; SELECT 1')).toBeUndefined();
  first!.close();
  expect(await execute(last!, hold)).toBeUndefined();
});

it.each(['', 'ORDER BY id DESC'])(
  'a paused scan is charged for the rows that it has fetched: %s',
  async (order) => {
    const memory = new NodeMemory(10 * MIB);
    const session = await nodeWith(memory)();
    await execute(
      session,
      "CREATE TABLE wide (id int PRIMARY KEY, pad text); INSERT INTO wide SELECT g, repeat('x', 1000) FROM generate_series(1, 3000) g",
    );
    const scan = `SELECT id FROM wide WHERE pad <> '' ${order}`;
    expect(
      await execute(session, `BEGIN; DECLARE c NO SCROLL CURSOR FOR ${scan}; FETCH 1500 FROM c`),
    ).toBeUndefined();
    expect(memory.heldBytes).toBeGreaterThan(MIB / 4);
    await execute(session, 'COMMIT');
    expect(memory.heldBytes).toBe(0);
  },
);

it.each<[sql: string, error?: string]>([
  [SORTED],
  [`${SORTED} LIMIT 2500`],
  [`SELECT x, count(*), array_agg(i) FROM (${SORTED}) AS s GROUP BY x, i`],
  [`SELECT DISTINCT i, x FROM (${SORTED}) AS s`],
  [`(${SORTED}) INTERSECT (${SORTED})`],
  [`SELECT * FROM (${SORTED}) AS a JOIN (${SORTED}) AS b USING (i)`],
  [`SELECT count(*) FROM (SELECT 1 LIMIT 3) AS a JOIN (${SORTED}) AS b ON b.i > 0`],
  [`SELECT i, lag(x) OVER (ORDER BY x, i), sum(i) OVER () FROM (${SORTED}) AS s`],
  [`WITH s AS MATERIALIZED (${SORTED}) SELECT count(*) FROM s AS a, s AS b WHERE a.i = b.i`],
  [
    `WITH RECURSIVE r AS (SELECT 1 AS i, '' AS x UNION SELECT i + 1, repeat('x', 1000) FROM r
    WHERE i < 3000) SELECT count(*) FROM r`,
  ],
  [`INSERT INTO t ${SORTED} RETURNING *`],
  [`INSERT INTO t ${SORTED}; UPDATE t SET x = x || 'y' RETURNING *; DELETE FROM t RETURNING *`],
  [`SELECT 1 / (i - 3000) FROM (${SORTED}) AS s`, '22012'],
  [`SELECT 1 / (i - 1) FROM (${SORTED}) AS s`, '22012'],
  [`COPY (${SORTED}) TO STDOUT`],
  [`BEGIN; DECLARE c SCROLL CURSOR FOR ${SORTED}; FETCH ALL FROM c; COMMIT`],
  [`DECLARE c CURSOR WITH HOLD FOR ${SORTED}; FETCH 5 FROM c; CLOSE c`],
])('%s releases all its memory', async (sql: string, error?: string) => {
  let mostBytes = 0;
  class Watched extends NodeMemory {
    override take(bytes: number): boolean {
      const isTaken = super.take(bytes);
      mostBytes = Math.max(mostBytes, this.heldBytes);
      return isTaken;
    }
  }
  const memory = new Watched();
  const session = await nodeWith(memory)();
  await execute(session, 'CREATE TABLE t (i int PRIMARY KEY, x text)');
  expect(await execute(session, sql)).toBe(error);
  expect(mostBytes).toBeGreaterThan(2 * MIB);
  expect(memory.heldBytes).toBe(0);
});

it('reports when statements start and stop holding many rows in memory', async () => {
  const reported: boolean[] = [];
  const session = await nodeWith(
    new NodeMemory(Infinity, (holdsMany) => reported.push(holdsMany)),
  )();
  const sorted = (count: number): string =>
    `SELECT i FROM generate_series(1, ${count}) AS i ORDER BY -i`;
  await execute(session, sorted(10_000));
  expect(reported).toEqual([]);
  await execute(session, `BEGIN; DECLARE c CURSOR FOR ${sorted(50_000)}; FETCH 1 FROM c`);
  expect(reported).toEqual([true]);
  await execute(session, 'COMMIT');
  expect(reported).toEqual([true, false]);
});

it('charges busy connections a fixed amount, and keeps a third for other work', () => {
  const memory = new NodeMemory(30 * MIB);
  memory.busyConnections = 32;
  expect(memory.freeBytes).toBe(27 * MIB);
  memory.busyConnections = 1000;
  expect([memory.take(11 * MIB), memory.take(10 * MIB)]).toEqual([false, true]);
});

it('lets some statements finish when all grow at once, and the refused ones begin again', () => {
  const node = new NodeMemory(100 * MIB);
  const begin = () => ({ memory: new SessionMemory(node).forStatement(), mib: 0 });
  const running = Array.from({ length: 50 }, begin);
  let finished = 0;
  for (let round = 0; round < 200; round++) {
    for (const [i, statement] of running.entries()) {
      const hasGrown = statement.memory.take(MIB);
      if (hasGrown && ++statement.mib < 60) continue;
      finished += Number(hasGrown);
      statement.memory.end();
      running[i] = begin();
    }
    expect(node.heldBytes).toBeLessThanOrEqual(115 * MIB);
  }
  expect(finished).toBeGreaterThanOrEqual(2);
});

it('charges the syntax tree of a long statement', async () => {
  const memory = new NodeMemory(30 * MIB);
  const session = await nodeWith(memory)();
  const long = `SELECT 1 WHERE 5 IN (${Array.from({ length: 20_000 }, (_, i) => i).join()})`;
  memory.take(25 * MIB);
  expect([await execute(session, long), await execute(session, 'SELECT 1')]).toEqual([
    '53200',
    undefined,
  ]);
  memory.giveBack(25 * MIB);
  expect([await execute(session, long), memory.heldBytes]).toEqual([undefined, 0]);
});

it('keeps the plans of busy connections in a full budget', async () => {
  const memory = new NodeMemory(30 * MIB);
  await execute(await nodeWith(memory)(), SORTED);
  const { cacheBytes } = memory;
  memory.busyConnections = 100;
  expect(memory.take(memory.freeBytes)).toBe(true);
  expect([cacheBytes > 0, memory.cacheBytes]).toEqual([true, cacheBytes]);
});
