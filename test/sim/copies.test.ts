/** Tests that copies and refreshes commit beside the writers of their sources, and that nothing else does (TXN-48). */
import { expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { Stage, increment } from './mutants/stage.ts';
import { RIGHT } from './reshaping.ts';

/** A query during which the writers commit several times. */
const SLOW = 'SELECT id, n FROM t WHERE pg_sleep(0.1) IS NOT NULL';
const REFRESH = 'REFRESH MATERIALIZED VIEW';
const COPY = 'CREATE TABLE c AS TABLE t';

async function start(): Promise<Stage> {
  const stage = await Stage.start(3);
  await stage.sql(
    1,
    `CREATE MATERIALIZED VIEW v AS ${SLOW}; CREATE UNIQUE INDEX ON v (id);
     CREATE MATERIALIZED VIEW w AS TABLE t; CREATE TABLE log (n int); CREATE SEQUENCE runs;
     CREATE FUNCTION logged(n int) RETURNS int LANGUAGE sql AS 'INSERT INTO log VALUES (n) RETURNING n'`,
  );
  return stage;
}

/** Runs `work` while a client moves units between two ranges. Also returns the longest time that a move took. */
async function besideWriter<T>(stage: Stage, work: () => Promise<T>) {
  const writer = await stage.connect(2);
  const state = { isOver: false, longestMs: 0 };
  const writing = (async () => {
    while (!state.isOver) {
      const startMs = stage.world.nowMs;
      const move = 'UPDATE t SET n = n + sign(id - 50) WHERE id IN (1, 101)';
      expect(await writer.send(move)).toBe('UPDATE 2');
      state.longestMs = Math.max(state.longestMs, stage.world.nowMs - startMs);
      await writer.send('SELECT pg_sleep(random() / 5)');
    }
  })();
  const result = await work();
  state.isOver = true;
  await stage.world.settle(writing);
  return { result, longestMs: state.longestMs };
}

it('copies commit at their first run, store one snapshot, and delay no writer', async () => {
  const stage = await start();
  const client = await stage.connect(3);
  const statements = [
    `CREATE TABLE c AS ${SLOW}`,
    `CREATE TABLE c AS SELECT now(), nextval('runs'), * FROM (${SLOW}) s`,
    `SELECT * INTO c FROM (${SLOW}) s`,
    `CREATE TEMP TABLE c AS ${SLOW}`,
    `CREATE MATERIALIZED VIEW c AS ${SLOW}`,
    `DO $$ BEGIN CREATE TABLE c AS ${SLOW}; END $$`,
    `${REFRESH} v`,
    `${REFRESH} CONCURRENTLY v`,
  ];
  const blocks = [
    ...statements.map((text) => [text]),
    ['CREATE TABLE c (id int PRIMARY KEY, n int, s serial UNIQUE)', `INSERT INTO c ${SLOW}`],
    ['CREATE TEMP TABLE c (id int, n int)', `INSERT INTO c ${SLOW}`],
    [
      `CREATE TABLE c AS ${SLOW}`,
      'TABLE c',
      'ALTER TABLE c ADD PRIMARY KEY (id)',
      'CREATE INDEX ON c (n)',
      'ANALYZE c',
    ],
    ['SELECT pg_advisory_xact_lock(1)', `${REFRESH} CONCURRENTLY v`, `${REFRESH} w`],
  ];
  const scripts = [
    ...statements.map((text) => [text]),
    ...blocks.map((texts) => ['BEGIN', ...texts, 'COMMIT']),
  ];
  const reruns = (): unknown => {
    const { txnRetries, statementRestarts, txnReplays } = stage.at.node(3).status().counters;
    return [txnRetries, statementRestarts, txnReplays];
  };
  for (const texts of scripts) {
    const [label, before] = [texts.join('; '), reruns()];
    const target = label.includes(REFRESH) ? 'v' : 'c';
    const { result, longestMs } = await besideWriter(stage, () =>
      client.run(...texts, `SELECT count(*), sum(n) FROM ${target}`),
    );
    expect([result, reruns()], label).toEqual(['5 0', before]);
    expect(longestMs, label).toBeLessThan(200);
    if (target === 'c')
      await client.run(`DROP ${label.includes('VIEW') ? 'MATERIALIZED VIEW' : 'TABLE'} c`);
  }
  expect(await client.run('SELECT count(*) FROM v JOIN w USING (id, n)')).toBe('5');
});

it('refreshes that wait for each other delay no writer', async () => {
  const stage = await start();
  const clients = [await stage.connect(1), await stage.connect(2), await stage.connect(3)];
  const { result, longestMs } = await besideWriter(stage, () =>
    stage.world.settle(
      Promise.all(clients.map((each, i) => each.send(`${REFRESH} ${i ? '' : 'CONCURRENTLY'} v`))),
    ),
  );
  expect(result).toEqual([REFRESH, REFRESH, REFRESH]);
  expect(longestMs).toBeLessThan(200);
});

/** Returns the result of the block's COMMIT after a row of `t` has changed. */
async function commitAfterWrite(stage: Stage, texts: readonly string[]): Promise<string> {
  const client = await stage.connect(3, 'DROP TABLE IF EXISTS c', 'BEGIN', ...texts);
  await stage.sql(2, increment(1));
  return client.run('COMMIT');
}

it('a transaction with any other effect is validated', async () => {
  const stage = await start();
  const others = [
    increment(2),
    'SELECT logged(1)',
    'SELECT FROM t WHERE id = 2 FOR SHARE',
    'NOTIFY copied',
    'SELECT pg_current_xact_id()',
    `SELECT pg_logical_emit_message(true, 'a', 'b')`,
    'ALTER TABLE log RENAME TO old',
    'TRUNCATE log',
    'DROP TABLE log',
    'CREATE SCHEMA s',
    'CREATE ROLE r',
    'CREATE TABLE child () INHERITS (log)',
  ];
  for (const texts of [
    ...others.map((text) => [COPY, text]),
    [`${REFRESH} CONCURRENTLY v`, 'INSERT INTO log SELECT n FROM v'],
    ['CREATE TABLE c AS SELECT logged(n) FROM t'],
    ['CREATE TEMP TABLE c AS TABLE t', 'INSERT INTO log SELECT n FROM c'],
    ['TABLE t', 'CREATE TABLE c ()'],
    ['SET backdate_commits = off', COPY],
  ])
    expect(await commitAfterWrite(stage, texts), texts.join('; ')).toBe('40001');
  const undone = [COPY, 'SAVEPOINT s', 'SELECT logged(1)', 'ROLLBACK TO s'];
  expect(await commitAfterWrite(stage, undone)).toBe('COMMIT');
  const skewed = [COPY, 'INSERT INTO log SELECT n FROM c'];
  expect(await withBroken('TXN-48', () => commitAfterWrite(stage, skewed))).toBe('COMMIT');
});

it('the reads of other statements are validated', async () => {
  const stage = await start();
  const serializable = 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE';
  for (const texts of [
    ['TABLE t', 'CREATE TABLE c AS SELECT 0'],
    ['TABLE t', COPY],
    [`${REFRESH} w`, 'SELECT n FROM t WHERE id = 1'],
    [serializable, 'TABLE log', COPY],
    [serializable, 'CREATE TABLE c AS TABLE log', `${REFRESH} w`],
    [serializable, `DO $$ BEGIN ${COPY}; END $$`],
  ])
    expect(await commitAfterWrite(stage, texts), texts.join('; ')).toBe('40001');
  expect(await commitAfterWrite(stage, ['TABLE log', COPY])).toBe('COMMIT');
  expect(await commitAfterWrite(stage, [serializable, COPY])).toBe('COMMIT');
  const client = await stage.connect(3, 'DROP TABLE c');
  const { result } = await besideWriter(stage, async () => {
    for (let tries = 0; tries < 3; tries++) {
      if ((await client.run('BEGIN', SLOW, COPY, SLOW, 'COMMIT')) === 'COMMIT') return true;
      await client.run('ROLLBACK');
    }
    return false;
  });
  expect(result).toBe(true);
});

it('a refresh never replaces one with a newer snapshot', async () => {
  const stage = await start();
  const race = async (older: string, newer: string, newest: number): Promise<string> => {
    await stage.sql(2, 'UPDATE t SET n = 0', `${REFRESH} v`, 'UPDATE t SET n = 1');
    const client = await stage.connect(3, 'BEGIN', `${REFRESH} w`);
    await stage.sql(2, `UPDATE t SET n = ${newest}`, `${REFRESH} ${newer} v`);
    await client.run(`${REFRESH} ${older} v`);
    await client.run('COMMIT');
    return stage.sql(1, 'SELECT DISTINCT n FROM v');
  };
  for (const older of ['', 'CONCURRENTLY'])
    for (const newer of ['', 'CONCURRENTLY'])
      for (const n of [0, 2]) expect(await race(older, newer, n), `${older}/${newer}`).toBe(`${n}`);
  expect(await withBroken('TXN-48 order', () => race('', 'CONCURRENTLY', 2))).toBe('1');
});

it('a new view conflicts with a schema change of its source', async () => {
  const stage = await start();
  const client = await stage.connect(3, 'BEGIN', 'CREATE MATERIALIZED VIEW c AS TABLE log');
  await stage.sql(2, 'DROP TABLE log');
  expect(await client.run('COMMIT')).toBe('40001');
});

it.each(['on', 'off'])(
  'random blocks store one snapshot, with backdate_commits %s',
  async (setting) => {
    const stage = await start();
    const random = seededRandom(Number(process.env['SIM_SEED'] ?? 1));
    const client = await stage.connect(3, `SET backdate_commits = ${setting}`);
    const steps = Object.entries({
      c: COPY,
      d: 'CREATE TABLE d (LIKE t); INSERT INTO d TABLE t',
      v: `${REFRESH} CONCURRENTLY v`,
      w: `${REFRESH} w`,
      log: 'INSERT INTO log SELECT n FROM t',
    });
    let newest = 0;
    for (let round = 0; round < 12; round++) {
      const left = [...steps];
      const chosen = [0, 1].flatMap(() => left.splice(random.int(0, left.length - 1), 1));
      const isCopy = setting === 'on' && chosen.every(([name]) => name !== 'log');
      const first = newest;
      await client.run('DROP TABLE IF EXISTS c, d; TRUNCATE log', 'BEGIN');
      for (const [, text] of chosen) {
        await client.run(text);
        if (random.int(0, 2) === 0) await stage.sql(2, `UPDATE t SET n = ${++newest}`);
      }
      const label = `round ${round}: ${chosen.join('; ')}`;
      const isCommitted = (await client.run('COMMIT')) === 'COMMIT';
      expect(isCommitted || (!isCopy && newest > first), label).toBe(true);
      const stored = chosen.map(([name]) => `SELECT n FROM ${name}`).join(' UNION ');
      if (isCommitted) expect(await client.run(stored), label).toBe(`${isCopy ? first : newest}`);
    }
  },
);

it('a copy whose commit is undecided delays neither writers nor sequences', async () => {
  const stage = await start();
  const writer = await stage.connect(2);
  const view = 'CREATE MATERIALIZED VIEW c AS TABLE t; CREATE UNIQUE INDEX ON c (id)';
  const client = await stage.connect(1, 'BEGIN', view);
  stage.holdPrepares(RIGHT);
  const committing = client.send('COMMIT');
  await stage.untilBlocked();
  const startMs = stage.world.nowMs;
  expect(await writer.run(`UPDATE t SET n = nextval('runs') WHERE id = -1`)).toBe('UPDATE 1');
  expect(stage.world.nowMs - startMs).toBeLessThan(200);
  expect(await stage.finish(committing)).toBe('COMMIT');
});
