/** Tests that copies and refreshes finish beside the writers of their sources, and when those must wait (TXN-48). */
import { expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { Stage, increment } from './mutants/stage.ts';
import { RIGHT } from './reshaping.ts';
import { PROPERTY_SEED } from '../support/property-runs.ts';

/** A query during which the writers commit several times. */
const SLOW = 'SELECT id, n FROM t WHERE pg_sleep(0.1) IS NOT NULL';
const REFRESH = 'REFRESH MATERIALIZED VIEW';
const COPY = 'CREATE TABLE c AS TABLE t';
const HISTORICAL = 'SET historical_copies = on';
const SERIALIZABLE = 'BEGIN ISOLATION LEVEL SERIALIZABLE';
const MOVE = 'UPDATE t SET n = n + sign(id - 50) WHERE id IN (1, 101)';
const LONE_COPIES = [
  `CREATE TABLE c AS ${SLOW}`,
  `CREATE TABLE c AS SELECT now(), nextval('runs'), * FROM (${SLOW}) s`,
  `SELECT * INTO c FROM (${SLOW}) s`,
  `CREATE TEMP TABLE c AS ${SLOW}`,
  `CREATE MATERIALIZED VIEW c AS ${SLOW}`,
];
const BLOCKS = [
  ...LONE_COPIES.map((text) => [text]),
  [`${REFRESH} v`],
  [`DO $$ BEGIN CREATE TABLE c AS ${SLOW}; END $$`],
  ['CREATE TABLE c (id int PRIMARY KEY, n int, s serial UNIQUE)', `INSERT INTO c ${SLOW}`],
  ['CREATE TEMP TABLE c (id int, n int)', `INSERT INTO c ${SLOW}`],
  ['CREATE TEMP TABLE c (id int, n int)', 'INSERT INTO c SELECT * FROM slow()', 'NOTIFY copied'],
  [
    `CREATE TABLE c AS ${SLOW}`,
    'TABLE c',
    'ALTER TABLE c ADD PRIMARY KEY (id)',
    'CREATE INDEX ON c (n)',
    'ANALYZE c',
  ],
  ['SELECT pg_advisory_xact_lock(1)', `${REFRESH} v`, `${REFRESH} w`],
  [`${REFRESH} w`, `${REFRESH} v`, 'INSERT INTO log SELECT n FROM v'],
  [`CREATE TEMP TABLE c AS ${SLOW}`, 'INSERT INTO log SELECT n FROM c', 'NOTIFY copied'],
  [`CREATE TABLE c AS ${SLOW}`, 'ALTER TABLE log RENAME TO old', 'ALTER TABLE old RENAME TO log'],
].map((texts) => ['BEGIN', ...texts, 'COMMIT']);

/** Without seals, an idle block's sources can change. SERIALIZABLE would also keep a refresh from reading the past. */
const unsealed =
  <A extends unknown[]>(test: (...args: A) => Promise<void>) =>
  (...args: A): Promise<void> =>
    withBroken('TXN-63', () => test(...args));

async function start(): Promise<Stage> {
  const stage = await Stage.start(3);
  await stage.sql(
    1,
    `CREATE MATERIALIZED VIEW v AS ${SLOW}; CREATE UNIQUE INDEX ON v (id);
     CREATE MATERIALIZED VIEW w AS TABLE t; CREATE TABLE log (n int); CREATE SEQUENCE runs;
     CREATE FUNCTION slow() RETURNS TABLE (i int, m int) LANGUAGE plpgsql AS 'BEGIN RETURN QUERY ${SLOW}; END';
     CREATE FUNCTION logged(n int) RETURNS int LANGUAGE sql AS 'INSERT INTO log VALUES (n) RETURNING n'`,
  );
  return stage;
}

/** Runs `work` while a client moves units between two ranges. Also returns the longest time that a move took. */
async function besideWriter<T>(stage: Stage, work: () => Promise<T>, move = [MOVE]) {
  const writer = await stage.connect(2);
  const state = { isOver: false, longestMs: 0 };
  const writing = (async () => {
    while (!state.isOver) {
      const startMs = stage.world.nowMs;
      expect(await writer.send(...move)).toMatch(/^(UPDATE 2|COMMIT)$/);
      state.longestMs = Math.max(state.longestMs, stage.world.nowMs - startMs);
      await writer.send('SELECT pg_sleep(random() / 5)');
    }
  })();
  const result = await work();
  state.isOver = true;
  await stage.world.settle(writing);
  return { result, longestMs: state.longestMs };
}

/** Runs each script beside a writer. It must commit at its first run, and store one snapshot. */
async function expectFirstRuns(
  setup: string,
  scripts: readonly (readonly string[])[],
  writers: 'wait' | 'continue',
): Promise<void> {
  const stage = await start();
  const client = await stage.connect(3, setup);
  const reruns = (): unknown => {
    const { txnRetries, txnReplays } = stage.at.node(3).status().counters;
    return [txnRetries, txnReplays];
  };
  for (const texts of scripts) {
    const [label, before] = [texts.join('; '), reruns()];
    const target = label.includes(REFRESH) ? 'v' : 'c';
    const { result, longestMs } = await besideWriter(stage, () =>
      client.run(...texts, `SELECT count(*), sum(n) FROM ${target}`),
    );
    expect([result, reruns()], label).toEqual(['5 0', before]);
    expect(longestMs < 200 ? 'continue' : 'wait', label).toBe(writers);
    if (target === 'c')
      await client.run(`DROP ${label.includes('VIEW') ? 'MATERIALIZED VIEW' : 'TABLE'} c`);
  }
}

it('a copy reserves its sources from its first run', () =>
  expectFirstRuns(
    'RESET ALL',
    [
      ...BLOCKS,
      [`${REFRESH} v`],
      [`DO $$ BEGIN CREATE TABLE c AS ${SLOW}; END $$`],
      [`CREATE TABLE c AS WITH l AS (INSERT INTO log VALUES (1)) ${SLOW}`],
      [SERIALIZABLE, `${REFRESH} CONCURRENTLY v`, 'COMMIT'],
      ['BEGIN', `${REFRESH} CONCURRENTLY v`, `${REFRESH} v`, 'COMMIT'],
      ['SET default_transaction_isolation = serializable', `${REFRESH} CONCURRENTLY v`],
      ['BEGIN', 'RESET ALL', `${REFRESH} CONCURRENTLY v`, 'COMMIT'],
      ['RESET ALL', 'SET backdate_commits = off', `${REFRESH} CONCURRENTLY v`],
      [`CREATE TABLE c AS ${SLOW}`],
    ],
    'wait',
  ));

it('a lone copy reserves its sources as soon as one of its functions writes', async () => {
  const stage = await start();
  const copy = 'CREATE TABLE c AS SELECT logged(n) AS n, pg_sleep(0.1) IS NULL AS b FROM t';
  const copying = (await stage.connect(3)).send(copy);
  await stage.untilBlocked();
  await stage.sql(2, increment(1));
  expect(await stage.sql(2, 'SELECT count(*), sum(n) FROM c')).toBe('5 0');
  await stage.world.settle(copying);
});

it('a lone copy into a new table and a concurrent refresh delay no writer', () =>
  expectFirstRuns(
    'RESET ALL',
    [
      ...LONE_COPIES.map((text) => [text]),
      ['CREATE TEMP TABLE c (id int, n int)', `INSERT INTO c ${SLOW}`],
      ['CREATE TEMP TABLE c (id int, n int)', 'BEGIN READ ONLY', `INSERT INTO c ${SLOW}`, 'END'],
      [`${REFRESH} CONCURRENTLY v`],
      ['BEGIN', `${REFRESH} CONCURRENTLY v`, MOVE, 'COMMIT'],
      ['BEGIN', `${REFRESH} CONCURRENTLY v`, 'SELECT pg_advisory_xact_lock(1)', 'COMMIT'],
      ['BEGIN', `CREATE TEMP TABLE c AS SELECT * FROM t AS OF SYSTEM TIME '-1ms'`, SLOW, 'COMMIT'],
      [
        `CREATE FUNCTION staged() RETURNS SETOF int LANGUAGE plpgsql AS $$ BEGIN
         CREATE TEMP TABLE stage ON COMMIT DROP AS ${SLOW}; RETURN QUERY SELECT n FROM stage; END $$`,
        'CREATE TABLE c AS SELECT * FROM staged() n',
      ],
      ['BEGIN', `${REFRESH} CONCURRENTLY v`, 'INSERT INTO log SELECT n FROM v', 'COMMIT'],
      [
        `DO $$ BEGIN PERFORM pg_advisory_lock(1); ${REFRESH} CONCURRENTLY v;
         PERFORM logged(1), pg_advisory_unlock(1); END $$`,
      ],
      ['SET default_transaction_isolation = serializable', `CREATE TABLE c AS ${SLOW}`],
    ],
    'continue',
  ));

it('historical copies delay no writer', () =>
  expectFirstRuns(
    HISTORICAL,
    [...BLOCKS, [`${REFRESH} v`], [SERIALIZABLE, `${REFRESH} CONCURRENTLY v`, 'COMMIT']],
    'continue',
  ));

it('concurrent refreshes that wait for each other delay no writer', async () => {
  const stage = await start();
  const clients = [await stage.connect(1), await stage.connect(2), await stage.connect(3)];
  const { result, longestMs } = await besideWriter(stage, () =>
    stage.world.settle(Promise.all(clients.map((each) => each.send(`${REFRESH} CONCURRENTLY v`)))),
  );
  expect(result).toEqual([REFRESH, REFRESH, REFRESH]);
  expect(longestMs).toBeLessThan(200);
});

it('a copy in a block finishes beside writers that use its sources in the opposite order', async () => {
  const stage = await start();
  await stage.sql(1, 'INSERT INTO log VALUES (0)');
  const client = await stage.connect(3);
  const pause = 'SELECT pg_sleep(0.3)';
  const changeLog = 'UPDATE log SET n = n + 1';
  for (const move of [
    [increment(101), pause, increment(1)],
    [changeLog, pause, increment(1)],
    [increment(1), pause, changeLog],
  ])
    for (let round = 0; round < 3; round++) {
      const copy = `CREATE TABLE c AS SELECT n FROM (${SLOW}) s UNION ALL TABLE log`;
      const { result } = await besideWriter(
        stage,
        () => client.run(pause, 'BEGIN', copy, 'DROP TABLE c', 'NOTIFY copied', 'COMMIT'),
        ['BEGIN', ...move, 'COMMIT'],
      );
      expect(result, move.join('; ')).toBe('COMMIT');
    }
});

it('a copy does not wait for another one whose block has written the source', async () => {
  const stage = await start();
  const first = await stage.connect(2, 'BEGIN', increment(1), 'CREATE TEMP TABLE c AS TABLE t');
  const second = await stage.connect(3, 'BEGIN');
  const startMs = stage.world.nowMs;
  expect(await second.run('CREATE TEMP TABLE c AS SELECT * FROM t WHERE id > 1', 'COMMIT')).toBe(
    'COMMIT',
  );
  expect(stage.world.nowMs - startMs).toBeLessThan(200);
  expect(await first.run('COMMIT')).toBe('COMMIT');
});

it('a copy reserves all rows that a join can add to the filter of a scan', async () => {
  const stage = await start();
  await stage.sql(
    1,
    `INSERT INTO t SELECT g, 0, 'x' FROM generate_series(1000, 4000) g`,
    'INSERT INTO log VALUES (1)',
    'ANALYZE',
    // The planner expects one lookup, and the executor switches to a scan after many.
    'INSERT INTO log SELECT generate_series(1000, 4000)',
  );
  const copy = 'CREATE TABLE c AS SELECT t.* FROM log JOIN t ON log.n = t.id';
  for (const id of [1001, 3999]) {
    const client = await stage.connect(3, 'BEGIN', copy, 'DROP TABLE c', `NOTIFY copied_${id}`);
    const writing = (await stage.connect(2)).send(increment(id));
    await stage.untilBlocked();
    expect(await client.run('COMMIT')).toBe('COMMIT');
    await stage.world.settle(writing);
  }
});

it.each([
  ['BEGIN', ''],
  ['BEGIN', 'CONCURRENTLY'],
  [SERIALIZABLE, ''],
  [SERIALIZABLE, 'CONCURRENTLY'],
])('a writer that consults the view is ordered with %s; REFRESH %s', async (begin, how) => {
  const stage = await start();
  for (const idleMs of [200, 3000]) {
    await stage.sql(1, 'UPDATE t SET n = 0', `${REFRESH} v`, increment(1));
    const refresher = await stage.connect(3, begin, `${REFRESH} ${how} v`);
    const writer = await stage.connect(2);
    const writing = writer.send(`${increment(2)} AND NOT EXISTS (SELECT FROM v WHERE n > 0)`);
    await stage.world.run(idleMs);
    const results = [await refresher.run('COMMIT'), await stage.world.settle(writing)];
    const isProtected = idleMs < 1000 || begin !== SERIALIZABLE;
    expect(results).toEqual(isProtected ? ['COMMIT', 'UPDATE 0'] : ['40001', 'UPDATE 1']);
  }
});

it('it is too late to ask for SERIALIZABLE after a concurrent refresh', async () => {
  const stage = await start();
  const client = await stage.connect(3, 'BEGIN', `${REFRESH} CONCURRENTLY v`);
  expect(await client.run('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE')).toBe('25001');
  expect(await client.run('ROLLBACK', `${REFRESH} CONCURRENTLY v; ${SERIALIZABLE}`)).toBe('25001');
});

/** Returns the result of the block's COMMIT after it has lost its reservations, and a row of `t` has changed. */
async function commitAfterWrite(stage: Stage, texts: readonly string[]): Promise<string> {
  const client = await stage.connect(3, 'DROP TABLE IF EXISTS c', 'BEGIN', ...texts);
  await stage.sql(2, increment(1));
  return client.run('COMMIT');
}

it(
  'only a transaction that changes nothing but its new relations is ordered at its snapshot',
  unsealed(async () => {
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
      `${REFRESH} w`,
    ];
    for (const texts of [
      ...others.map((text) => [COPY, text]),
      ['CREATE TABLE c AS SELECT logged(n) FROM t'],
      ['CREATE TEMP TABLE c AS TABLE t', 'INSERT INTO log SELECT n FROM c'],
      ['TABLE t', 'CREATE TABLE c ()'],
      ['SET backdate_commits = off', COPY],
    ])
      expect(await commitAfterWrite(stage, texts), texts.join('; ')).toBe('40001');
    for (const texts of [
      [COPY, 'SAVEPOINT s', 'SELECT logged(1)', 'ROLLBACK TO s'],
      ['SET TRANSACTION ISOLATION LEVEL SERIALIZABLE', 'TABLE t', COPY, 'TABLE t'],
    ])
      expect(await commitAfterWrite(stage, texts), texts.join('; ')).toBe('COMMIT');
    const skewed = [
      'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE',
      COPY,
      'INSERT INTO log SELECT n FROM c',
    ];
    expect(await withBroken('TXN-48', () => commitAfterWrite(stage, skewed))).toBe('COMMIT');
  }),
);

it(
  'the other reads of a transaction that reads the past are validated',
  unsealed(async () => {
    const stage = await start();
    await stage.sql(
      1,
      `CREATE FUNCTION bumped() RETURNS int LANGUAGE sql AS '${increment(2)} RETURNING n'`,
    );
    for (const texts of [
      ['TABLE t', `${REFRESH} CONCURRENTLY v`],
      [`${REFRESH} CONCURRENTLY v`, 'SELECT n FROM t WHERE id = 1'],
      [HISTORICAL, 'CREATE TABLE c AS SELECT n, bumped() FROM t'],
      [HISTORICAL, 'CREATE TABLE c AS SELECT 1', 'INSERT INTO log SELECT n FROM t, c'],
    ])
      expect(await commitAfterWrite(stage, texts), texts.join('; ')).toBe('40001');
  }),
);

it(
  'a rerun does not read the past',
  unsealed(async () => {
    const stage = await start();
    const client = await stage.connect(3);
    const block = ['BEGIN', `${REFRESH} CONCURRENTLY v`, SLOW, 'COMMIT'];
    const { result } = await besideWriter(stage, async () => [
      await client.run(...block),
      await client.run(...block),
    ]);
    expect(result).toEqual(['40001', 'COMMIT']);
  }),
);

it.each([
  ['RESET ALL', 'BEGIN', '40001'],
  [HISTORICAL, 'BEGIN ISOLATION LEVEL REPEATABLE READ', '40001'],
  [HISTORICAL, 'BEGIN', '2'],
])(
  "a copy after an advisory lock has its previous holder's commit: %s; %s",
  unsealed(async (setup, begin, ifChanged) => {
    const stage = await start();
    const lock = 'SELECT pg_advisory_xact_lock(1)';
    const client = await stage.connect(3, setup);
    for (const [meanwhile, end] of [
      ['SELECT', '1'],
      [increment(1), ifChanged],
    ] as const) {
      await client.run('DROP TABLE IF EXISTS c, d', begin, COPY);
      await stage.sql(2, meanwhile, 'BEGIN', lock, 'INSERT INTO log VALUES (1)', 'COMMIT');
      const rest = [lock, 'CREATE TABLE d AS TABLE log', 'COMMIT', 'SELECT count(*) FROM d'];
      expect(await client.run(...rest)).toBe(end);
    }
  }),
);

it.each([
  ['', 'COMMIT 1'],
  ['ISOLATION LEVEL REPEATABLE READ', '40001 0'],
])(
  'a routine that refreshes after an advisory lock follows its holder: BEGIN %s',
  async (level, end) => {
    const stage = await start();
    await stage.sql(
      1,
      'CREATE MATERIALIZED VIEW logs AS TABLE log; CREATE UNIQUE INDEX ON logs (n)',
    );
    const holder = await stage.connect(2, 'BEGIN', 'SELECT pg_advisory_xact_lock(1)');
    const client = await stage.connect(3, `BEGIN ${level}`, 'SELECT');
    const refreshing = client.send(
      `DO $$ BEGIN ${REFRESH} CONCURRENTLY v; PERFORM pg_advisory_xact_lock(1); ${REFRESH} CONCURRENTLY logs; END $$`,
      'COMMIT',
    );
    await stage.world.run(1000);
    await holder.run(increment(1), 'INSERT INTO log VALUES (1)', 'COMMIT');
    const result = await stage.world.settle(refreshing);
    expect(`${result} ${await stage.sql(1, 'SELECT count(*) FROM logs')}`).toBe(end);
  },
);

it('a procedure that has copied still finishes beside a writer', async () => {
  const stage = await start();
  const client = await stage.connect(3, HISTORICAL);
  const call = `DO $$ BEGIN CREATE TEMP TABLE c AS TABLE t; COMMIT; INSERT INTO log SELECT n FROM (${SLOW}) s; END $$`;
  expect((await besideWriter(stage, () => client.run(call))).result).toBe('DO');
});

it('a refresh never replaces one with a newer snapshot', async () => {
  const race = async (older: string, newer: string, newest: number): Promise<string> => {
    const stage = await start();
    await stage.sql(2, 'UPDATE t SET n = 1');
    const client = await stage.connect(3, HISTORICAL, 'BEGIN', `${REFRESH} w`);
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

it(
  'a new view conflicts with a schema change of its source',
  unsealed(async () => {
    const stage = await start();
    const client = await stage.connect(3, 'BEGIN', 'CREATE MATERIALIZED VIEW c AS TABLE log');
    await stage.sql(2, 'DROP TABLE log');
    expect(await client.run('COMMIT')).toBe('40001');
  }),
);

it.each(['RESET ALL', 'SET backdate_commits = off', HISTORICAL])(
  'random blocks store the rows of their commit, or one snapshot: %s',
  unsealed(async (setup) => {
    const stage = await start();
    const random = seededRandom(PROPERTY_SEED);
    const client = await stage.connect(3, setup);
    const steps = Object.entries({
      c: COPY,
      d: 'CREATE TABLE d (LIKE t); INSERT INTO d TABLE t',
      v: `${REFRESH} v`,
      w: `${REFRESH} w`,
      log: 'INSERT INTO log SELECT n FROM t',
    });
    let newest = 0;
    for (let round = 0; round < 12; round++) {
      // After a failure, a block would count as a rerun, and would not read the past.
      const left = steps.filter(([name]) => setup !== HISTORICAL || name !== 'log');
      const chosen = [0, 1].flatMap(() => left.splice(random.int(0, left.length - 1), 1));
      const names = chosen.map(([name]) => name);
      const exempt = { 'RESET ALL': ['c', 'd'], [HISTORICAL]: ['c', 'd', 'v', 'w'] }[setup] ?? [];
      const isExempt = names.every((name) => exempt.includes(name));
      const first = newest;
      await client.run('DROP TABLE IF EXISTS c, d; TRUNCATE log', 'BEGIN');
      for (const [, text] of chosen) {
        await client.run(text);
        if (random.int(0, 2) === 0) await stage.sql(2, `UPDATE t SET n = ${++newest}`);
      }
      const label = `round ${round}: ${chosen.join('; ')}`;
      const isCommitted = (await client.run('COMMIT')) === 'COMMIT';
      expect(isCommitted || (!isExempt && newest > first), label).toBe(true);
      const stored = names.map((name) => `SELECT n FROM ${name}`).join(' UNION ');
      if (isCommitted) expect(await client.run(stored), label).toBe(`${isExempt ? first : newest}`);
    }
  }),
);

it('a copy whose commit is undecided delays neither writers nor sequences', async () => {
  const stage = await start();
  const writer = await stage.connect(2);
  const view = 'CREATE MATERIALIZED VIEW c AS TABLE t; CREATE UNIQUE INDEX ON c (id)';
  const client = await stage.connect(1, HISTORICAL, 'BEGIN', view);
  stage.holdPrepares(RIGHT);
  const committing = client.send('COMMIT');
  await stage.untilBlocked();
  const startMs = stage.world.nowMs;
  expect(await writer.run(`UPDATE t SET n = nextval('runs') WHERE id = -1`)).toBe('UPDATE 1');
  expect(stage.world.nowMs - startMs).toBeLessThan(200);
  expect(await stage.finish(committing)).toBe('COMMIT');
});
