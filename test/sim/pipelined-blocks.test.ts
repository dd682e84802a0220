/** The statements that a client sends together share their round trips, and behave as if they ran one by one. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { sqlOf } from '../../bench/driver/database.ts';
import { SeededRandom } from '../../bench/driver/random.ts';
import { placeLeaders } from '../../bench/layouts/layouts.ts';
import { SimulatedCluster } from '../../bench/layouts/simulated-cluster.ts';
import { Machines } from '../../bench/machines/machines.ts';
import type { Call, Random, Result, Session } from '../../bench/workload.ts';
import { TEST_SCALE } from '../../bench/workloads/tpcc/scale.ts';
import { Tpcc } from '../../bench/workloads/tpcc/tpcc.ts';
import { scaledSeeds } from '../support/property-runs.ts';

const RTT_MS = 20;

const STATEMENTS = {
  point: 'SELECT n FROM t WHERE g = $1 AND id = $2',
  sum: 'SELECT sum(n) FROM t WHERE g = $1 AND id >= $2',
  byTag: 'SELECT g, id, n FROM t WHERE tag = $1 * 10 + $2 ORDER BY 1, 2',
  first: 'SELECT id, n FROM t WHERE g = $1 AND id >= $2 ORDER BY id LIMIT 1 FOR UPDATE',
  share: 'SELECT id, n FROM t WHERE g = $1 AND id <= $2 AND n % 2 = 0 ORDER BY id FOR SHARE',
  add: 'UPDATE t SET n = n + 1 WHERE g = $1 AND id = $2 RETURNING n',
  addIfEven: 'UPDATE t SET n = n + 1 WHERE g = $1 AND id = $2 AND n % 2 = 0',
  addAll: 'UPDATE t SET n = n + 1 WHERE g = $1 AND id BETWEEN $2 AND $2 + 2',
  addByTag: 'UPDATE t SET n = n + 1 WHERE tag = $1 * 10 + $2',
  retag: 'UPDATE t SET tag = tag + 1 WHERE g = $1 AND id = $2',
  joined:
    'UPDATE t SET n = t.n + u.n % 3 FROM t u WHERE u.g = $1 AND u.id = $2 AND t.g = 9 - $1 AND t.id = u.id',
  follow: `SELECT id FROM t WHERE g = 9 - $1 AND id BETWEEN $2 AND $2 + 1
    AND (SELECT sum(n) FROM t WHERE g = $1) % 2 = $2 % 2 ORDER BY id FOR UPDATE`,
  followShare: `SELECT id FROM t WHERE g = 9 - $1 AND id BETWEEN $2 AND $2 + 1
    AND (SELECT sum(n) FROM t WHERE g = $1) % 2 <> $2 % 2 ORDER BY id FOR SHARE`,
  take: `DELETE FROM t WHERE g = $1 AND id = (SELECT min(id) FROM t WHERE g = $1 AND id >= $2) RETURNING id`,
  put: 'INSERT INTO t VALUES ($1, $2, 0, 0) ON CONFLICT DO NOTHING',
  fail: 'UPDATE t SET n = n / (id - 5) WHERE g = $1 AND id > $2 + 3',
};
type Name = keyof typeof STATEMENTS;
type Step = readonly [name: Name, g: number, id: number];
const NAMES = Object.keys(STATEMENTS) as Name[];
/** These often change the rows that a later one locks, so that its prediction is wrong. */
const DEPENDENT: readonly Name[] = [
  'add',
  'add',
  'addAll',
  'follow',
  'follow',
  'followShare',
  'share',
  'take',
];
const FORMS = ['named', 'unnamed', 'message'] as const;
type Form = (typeof FORMS)[number];

const FILL = `DELETE FROM t; INSERT INTO t
  SELECT g, id, g * 10 + id, id FROM generate_series(0, 9) g, generate_series(0, 5) id`;

async function send(session: Session, form: Form, steps: readonly Step[]): Promise<Result[]> {
  return (await sendAs(session, form, steps)).map(({ rows, tag }) => ({ rows, tag }));
}

function sendAs(session: Session, form: Form, steps: readonly Step[]): Promise<Result[]> {
  if (form === 'message') {
    const texts = steps.map(([name, g, id]) =>
      STATEMENTS[name].replaceAll('$1', `${g}`).replaceAll('$2', `${id}`),
    );
    return session.query(texts.join(';'));
  }
  return session.pipeline(
    steps.map(([name, g, id]): Call => {
      const text = STATEMENTS[name].replaceAll(/\$\d/g, '$&::int');
      return [{ name: form === 'named' ? name : '', text }, [`${g}`, `${id}`]];
    }),
  );
}

async function oneByOne(session: Session, steps: readonly Step[]): Promise<Result[]> {
  const results: Result[] = [];
  for (const step of steps) results.push(...(await send(session, 'named', [step])));
  return results;
}

function drawSteps(random: Random, names: readonly Name[], groups: number): Step[] {
  return Array.from({ length: random.between(2, 7) }, (): Step => [
    must(names[random.between(0, names.length - 1)]),
    (random.between(1, groups) * 3) % 10,
    random.between(0, 5),
  ]);
}

/** The table has three ranges. The last node leads none, and on six nodes it has no replica. */
const UNSEALED = 'SET default_transaction_isolation = serializable';

async function start(seed: number, nodes: number, isOptimistic = false) {
  const simulated = await SimulatedCluster.start(seed, nodes, {
    autovacuum: false,
    autoSplit: false,
    shortcutsOff: isOptimistic ? [] : ['optimistic-locks'],
  });
  simulated.stopPlacement();
  const machines = new Machines(simulated);
  await machines.withSession(async (session) => {
    await session.query(`CREATE TABLE t (g int, id int, tag int, n int, PRIMARY KEY (g, id));
      CREATE INDEX ON t (tag); CREATE TABLE position (n int); INSERT INTO position VALUES (0); ${FILL}`);
    await session.query('ALTER TABLE t SPLIT AT VALUES (3), (7)');
    await placeLeaders(
      simulated,
      sqlOf(session),
      (all) => new Map(all.map(({ id }, i) => [id, 1 + (i % 2)])),
    );
  });
  const connect = async (node: number): Promise<Session> => {
    const session = await machines.connect(node);
    // This caches the plans, and ends the reservations of new statements.
    for (const form of FORMS) {
      await session.query('BEGIN');
      for (const name of NAMES) await send(session, form, [[name, 0, 5]]);
      await session.query('ROLLBACK');
    }
    return session;
  };
  return { simulated, connect };
}

it.each([3, 6])(
  'a pipeline on %i nodes takes a few round trips, whatever its length',
  async (nodes) => {
    const { simulated, connect } = await start(1, nodes);
    const session = await simulated.run(connect(nodes));
    await simulated.run(session.query('SET reservation_timeout = 0'));
    await simulated.run(session.query(UNSEALED));
    simulated.setLatency(RTT_MS / 2);
    const trips: Record<string, number> = {};
    for (const name of [
      'point',
      'sum',
      'byTag',
      'first',
      'share',
      'add',
      'addAll',
      'addByTag',
      'take',
    ] as const) {
      for (const form of FORMS) {
        for (const isExplicit of [true, false]) {
          const steps = Array.from({ length: 10 }, (_, g): Step => [name, g, 1]);
          await simulated.run(session.query(FILL));
          await simulated.run(simulated.sleep(200));
          const startMs = simulated.nowMs();
          if (isExplicit) await simulated.run(session.query('BEGIN'));
          await simulated.run(send(session, form, steps));
          if (isExplicit) await simulated.run(session.query('COMMIT'));
          const count = Math.round((simulated.nowMs() - startMs) / RTT_MS);
          trips[name] = Math.max(trips[name] ?? 0, count);
        }
      }
    }
    // A locking scan asks each range once before it reads its own replica.
    expect(trips).toEqual(
      nodes === 3
        ? {
            point: 1,
            sum: 1,
            byTag: 1,
            first: 6,
            share: 6,
            add: 3,
            addAll: 3,
            addByTag: 3,
            take: 3,
          }
        : {
            point: 2,
            sum: 2,
            byTag: 3,
            first: 10,
            share: 10,
            add: 5,
            addAll: 5,
            addByTag: 7,
            take: 6,
          },
    );
  },
);

it('Delivery and New-Order take at most five round trips through a follower', async () => {
  const { simulated, connect } = await start(1, 3);
  const session = await simulated.run(connect(3));
  const scale = { ...TEST_SCALE, warehouses: 1 };
  const tpcc = new Tpcc({ scale, isPipelined: true, isSplit: false });
  await simulated.run(tpcc.load(session));
  await simulated.run(session.query(UNSEALED));
  simulated.setLatency(RTT_MS / 2);
  const terminal = tpcc.client(0, new SeededRandom(2));
  const trips = new Map<unknown, number>();
  for (let i = 0; i < 69; i++) {
    const startMs = simulated.nowMs();
    const kind = await simulated.run(terminal.run(session));
    trips.set(kind, Math.round((simulated.nowMs() - startMs) / RTT_MS));
  }
  for (const kind of ['delivery', 'neworder']) expect(trips.get(kind)).toBeLessThanOrEqual(5);
});

it.each(scaledSeeds(2))(
  'has the results, errors and locks of single statements (seed %i)',
  async (seed) => {
    const nodes = seed % 2 === 0 ? 3 : 6;
    const { simulated, connect } = await start(seed, nodes);
    const random = new SeededRandom(seed);
    const run = async (): Promise<void> => {
      const [session, holder, observer] = [
        await connect(nodes),
        await connect(1),
        await connect(2),
      ];
      await session.query("SET lock_timeout = '200ms'; SET reservation_timeout = 0");
      await holder.query('SET reservation_timeout = 0');
      const freeRows = (): Promise<Result[]> =>
        observer.query(`SELECT g, id FROM t ORDER BY 1, 2 FOR SHARE SKIP LOCKED;
          SELECT g, id FROM t ORDER BY 1, 2 FOR UPDATE SKIP LOCKED`);
      const outcomeOf = async (work: () => Promise<Result[]>): Promise<unknown> => {
        await session.query('BEGIN');
        const working = work().catch(String);
        await simulated.sleep(100);
        // The session is now idle, or waits for the holder.
        const free = (await freeRows()).map(({ rows }) => rows.join(' '));
        const results = await working;
        await session.query('ROLLBACK');
        await simulated.sleep(50);
        return { results, free };
      };
      const rounds = Array.from({ length: 120 }, (_, round) => ({
        steps: round < 30 ? drawSteps(random, NAMES, 3) : drawSteps(random, DEPENDENT, 2),
        held: drawSteps(random, ['first', 'add', 'share'], 2).slice(0, round % 2),
      }));
      for (const [round, { steps, held }] of rounds.entries()) {
        await holder.query('BEGIN');
        await oneByOne(holder, held);
        const form = must(FORMS[round % FORMS.length]);
        const expected = await outcomeOf(() => oneByOne(session, steps));
        expect(
          await outcomeOf(() => send(session, form, steps)),
          `${form} ${steps.join(' ')}`,
        ).toEqual(expected);
        await holder.query('ROLLBACK');
      }
    };
    await simulated.run(run());
  },
);

// On one of these nodes, the row is local and its request does not look ahead.
it.each([1, 2])('releases later locks before an unpredicted wait on node %i', async (node) => {
  const { simulated, connect } = await start(1, 3);
  const run = async (): Promise<void> => {
    const [session, holder] = [await connect(node), await connect(3)];
    await session.query('SET reservation_timeout = 0; BEGIN');
    await holder.query('SET reservation_timeout = 0; BEGIN');
    await oneByOne(holder, [['first', 9, 0]]);
    const steps: Step[] = [
      ['point', 3, 0],
      ['add', 3, 0],
      ['add', 0, 0],
      ['follow', 0, 0],
      ['add', 3, 5],
    ];
    const sent = send(session, 'named', steps);
    await simulated.sleep(100);
    await holder.query('SELECT FROM t WHERE g = 3 AND id = 5 FOR UPDATE NOWAIT; ROLLBACK');
    expect((await sent)[3]?.rows).toHaveLength(2);
  };
  await simulated.run(run());
});

// The first statement changes the rows that the second locks. One of them has been locked ahead, and one is not free.
it.each([
  {
    request: 'a scan',
    held: 'id = 0 FOR UPDATE',
    statements: [
      'SELECT id FROM t WHERE g = 6 AND id <= (SELECT n FROM t WHERE g = 3 AND id = 0) * 2 - 1 FOR UPDATE',
      'SELECT id FROM t WHERE g = 6 AND id >= 1 FOR UPDATE',
    ],
    ids: [0, 1],
  },
  {
    request: 'a lookup of several keys',
    held: 'id = 0 FOR UPDATE',
    statements: [
      'SELECT id FROM t WHERE g = 6 AND id IN ((SELECT n - 1 FROM t WHERE g = 3 AND id = 0), 1) FOR UPDATE',
    ],
    ids: [0, 1],
  },
  {
    request: 'a stronger lock',
    held: 'id = 1 FOR SHARE',
    statements: [
      'SELECT id FROM t WHERE g = 6 AND id = (SELECT n FROM t WHERE g = 3 AND id = 0) FOR UPDATE',
      'SELECT id FROM t WHERE g = 6 AND id >= 1 FOR SHARE',
    ],
    ids: [1],
  },
])('releases the predicted part of $request before it waits', async ({ held, statements, ids }) => {
  const { simulated, connect } = await start(1, 3);
  const message = ['UPDATE t SET n = n + 1 WHERE g = 3 AND id = 0', ...statements].join(';');
  const run = async (): Promise<void> => {
    const [session, holder] = [await connect(3), await connect(1)];
    await session.query(`SET reservation_timeout = 0; BEGIN; ${message}; ROLLBACK`);
    // The look-ahead needs a snapshot.
    await session.query('BEGIN; SELECT n FROM position');
    await holder.query(`SET reservation_timeout = 0; BEGIN; SELECT FROM t WHERE g = 6 AND ${held}`);
    const sent = session.query(message);
    await simulated.sleep(100);
    await holder.query('SELECT FROM t WHERE g = 6 AND id = 1 FOR UPDATE NOWAIT; ROLLBACK');
    expect((await sent)[1]?.rows.map(Number)).toEqual(ids);
  };
  await simulated.run(run());
});

it.each([
  ['SHARE', 'SHARE'],
  ['KEY SHARE', 'NO KEY UPDATE'],
  ['NO KEY UPDATE', 'KEY SHARE'],
])('keeps only FOR %s of a row that was wrongly locked ahead FOR UPDATE', async (own, other) => {
  const { simulated, connect } = await start(1, 3);
  const message = `UPDATE t SET n = n + 1 WHERE g = 3 AND id = 0;
    SELECT FROM t WHERE g = 6 AND id = (SELECT n - 1 FROM t WHERE g = 3 AND id = 0) FOR ${own};
    SELECT FROM t WHERE g = 6 AND id = (SELECT n FROM t WHERE g = 3 AND id = 0) FOR UPDATE`;
  const run = async (): Promise<void> => {
    const [session, observer] = [await connect(3), await connect(1)];
    await session.query(`SET reservation_timeout = 0; BEGIN; ${message}; ROLLBACK`);
    await session.query('BEGIN; SELECT n FROM position');
    await session.query(message);
    const free = await observer.query(
      `SELECT min(id) FROM (SELECT id FROM t WHERE g = 6 FOR ${other} SKIP LOCKED) s;
      SELECT min(id) FROM (SELECT id FROM t WHERE g = 6 FOR UPDATE SKIP LOCKED) s`,
    );
    expect(free.map(({ rows }) => rows.join())).toEqual(['0', '2']);
  };
  await simulated.run(run());
});

it.each(scaledSeeds(2))('reads one snapshot beside a later commit (seed %i)', async (seed) => {
  const nodes = seed % 2 === 0 ? 3 : 6;
  const { simulated, connect } = await start(seed, nodes);
  const random = new SeededRandom(seed);
  const run = async (): Promise<void> => {
    const [session, writer] = [await connect(nodes), await connect(1)];
    await session.query('SET reservation_timeout = 0');
    const rolledBack = async (steps: readonly Step[]): Promise<Result[]> => {
      await writer.query('BEGIN');
      return oneByOne(writer, steps).finally(() => writer.query('ROLLBACK'));
    };
    for (let round = 0; round < 20; round++) {
      const steps = drawSteps(random, ['add', 'add', 'first', 'point', 'sum'], 3);
      const before = await rolledBack(steps);
      await session.query('BEGIN; SELECT n FROM position');
      await writer.query('UPDATE t SET n = n + 10');
      const results = await send(session, must(FORMS[round % FORMS.length]), steps).catch(
        (error: unknown) => {
          expect(error).toMatchObject({ sqlState: '40001' });
          return before;
        },
      );
      // A commit would validate the reads, and so conceal a wrong result.
      await session.query('ROLLBACK');
      expect([before, await rolledBack(steps)], steps.join(' ')).toContainEqual(results);
    }
  };
  await simulated.run(run());
});

it.each(scaledSeeds(3))(
  'is equal to a serial order beside other writers (seed %i)',
  async (seed) => {
    const nodes = seed % 2 === 0 ? 3 : 6;
    const { simulated, connect } = await start(seed, nodes, seed % 3 === 0);
    const committed: { position: number; steps: Step[]; results: Result[] }[] = [];
    const client = async (session: Session, random: Random): Promise<void> => {
      for (let round = 0; round < 15; round++) {
        const steps = drawSteps(random, NAMES.slice(0, -1), 10);
        try {
          await session.query('BEGIN');
          const results = await send(session, must(FORMS[round % FORMS.length]), steps);
          const [last] = await session.query('UPDATE position SET n = n + 1 RETURNING n; COMMIT');
          committed.push({ position: Number(last?.rows[0]?.[0]), steps, results });
        } catch (error) {
          expect(error).toMatchObject({ sqlState: expect.stringMatching(/^40(001|P01)$/) });
          await session.query('ROLLBACK');
        }
      }
    };
    const run = async (): Promise<void> => {
      const sessions: Session[] = [];
      for (const node of [nodes, nodes, 1, 3]) sessions.push(await connect(node));
      await Promise.all(sessions.map((each, i) => client(each, new SeededRandom(seed * 10 + i))));
      expect(committed.length).toBeGreaterThan(20);
      const serial = must(sessions[2]);
      const table = (): Promise<Result[]> => serial.query('SELECT * FROM t ORDER BY g, id');
      const final = await table();
      await serial.query(FILL);
      for (const { steps, results } of committed.sort((a, b) => a.position - b.position))
        expect(results, steps.join(' ')).toEqual(await oneByOne(serial, steps));
      expect(final).toEqual(await table());
    };
    await simulated.run(run());
  },
);
