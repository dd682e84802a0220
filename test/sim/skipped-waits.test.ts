/** TXN-64: a statement that is a whole transaction skips waits, and no client can tell except by the time. */
import { beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import type { Shortcut } from '../../base/shortcuts.ts';
import { SeededRandom } from '../../bench/driver/random.ts';
import { jobQueueOf } from '../../bench/layouts/job-queue.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { scaledRuns, shiftedSeed } from '../support/property-runs.ts';
import { withoutInvalidations } from './mutants/access.ts';
import { type Client, Setting } from './setting.ts';

const RTT_MS = 20;
const ALL: Shortcut[] = ['optimistic-clauses', 'kept-locks', 'snapshot-fences'];
/** Without the tables' history, every lone statement skips its waits, however often that has failed. */
const ALWAYS = { contentionOff: ['lock-history'] } as const;

const SCHEMA = `CREATE TABLE config (id int PRIMARY KEY); INSERT INTO config VALUES (1);
  CREATE TABLE mutex (id int PRIMARY KEY, n int DEFAULT 0); INSERT INTO mutex VALUES (1), (2), (3);
  CREATE TABLE log (id serial PRIMARY KEY, guard text, at timestamptz DEFAULT clock_timestamp());
  CREATE SEQUENCE counter;
  CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (7);
  CREATE TABLE child (id int REFERENCES parent INITIALLY DEFERRED)`;

async function start(settings: Partial<NodeSettings>, setUp: readonly string[], seed = 1) {
  const at = await Setting.start(seed, { autovacuum: false, ...settings });
  for (const { node } of at.cluster.machines) must(node).placement.stop();
  const connect = (id: number, pid: number): Promise<Client> =>
    at.world.settle(at.connect(id, undefined, undefined, pid));
  const [admin, caller] = [await connect(at.leader, 10), await connect(at.others[0], 11)];
  const run = (client: Client, text: string): Promise<string> => at.world.settle(client.run(text));
  await at.all(admin, setUp);
  await at.world.run(5000);
  const delays = { delayMinMs: RTT_MS / 2, delayMaxMs: RTT_MS / 2 };
  at.cluster.net.faults = { lossRate: 0, duplicateRate: 0, ...delays };
  return { at, admin, caller, connect, run };
}

/** The first read takes the snapshot, so that the locks of `body` can be optimistic. */
function block(body: string): string {
  return `DO $$ DECLARE v int; BEGIN PERFORM FROM config WHERE id = 1; ${body}; END $$`;
}

describe('the call of a job queue', () => {
  const tripsOf = async (shortcutsOff: Shortcut[], first = 'SELECT 1'): Promise<number[]> => {
    const { at, admin, caller, connect, run } = await start({ shortcutsOff }, jobQueueOf(2).setUp);
    await run(await connect(at.others[1], 12), first);
    const trips: number[] = [];
    for (const client of [admin, caller]) {
      const times: number[] = [];
      for (let i = 0; i < 9; i++) {
        const startMs = at.world.nowMs;
        expect(await run(client, `SELECT switch_job(${1 + trips.length})`)).toMatch(/^SELECT 1 /);
        times.push(Math.round((at.world.nowMs - startMs) / RTT_MS));
      }
      trips.push(must(times.toSorted((a, b) => a - b)[4]));
    }
    return trips;
  };

  it('takes 2 round trips at the leader and 4 through a follower, and one more there for a listener', async () => {
    expect([await tripsOf([]), await tripsOf([], 'LISTEN other')]).toEqual([
      [2, 4],
      [2, 5],
    ]);
  });

  it.each(ALL)('takes more without %s', async (name) => {
    expect((await tripsOf([name]))[1]).toBeGreaterThan(5);
  });
});

describe('a lone statement whose row is locked', () => {
  let started: Awaited<ReturnType<typeof start>>;
  beforeAll(async () => void (started = await start(ALWAYS, [SCHEMA])));
  const LOCK = 'SELECT n INTO v FROM mutex WHERE id = 1 FOR UPDATE';
  const SKIP = 'SELECT id INTO v FROM mutex ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED';

  /** Returns what the client has got before and after the holder's commit, which sets `n` to 7. */
  async function beside(text: string): Promise<[before: string, after: string]> {
    const { at, admin, caller, run } = started;
    await run(admin, "UPDATE mutex SET n = 0; TRUNCATE log; SELECT setval('counter', 1)");
    await run(caller, block(LOCK));
    await run(admin, 'BEGIN; UPDATE mutex SET n = 7 WHERE id = 1');
    const sink = new CollectingSink(() => caller.session.format());
    const seen: string[] = [];
    sink.notice = ({ message }) => void seen.push(message);
    const calling = (async () => caller.session.simpleQuery(text, sink))().then(
      () => seen.push(['done', ...sink.results.flatMap(({ rows }) => rows.flat())].join(' ')),
      (error: unknown) => seen.push((error as Error).message),
    );
    await at.world.run(30 * RTT_MS);
    const before = seen.splice(0).join();
    await run(admin, 'COMMIT');
    await at.world.settle(calling);
    return [before, seen.join()];
  }

  it.each([
    ['ends without a write', block(LOCK), 'done'],
    ['raises an error', block(`${LOCK}; RAISE 'saw %', v`), 'saw 7'],
    ['sends a notice', block(`${LOCK}; RAISE NOTICE 'saw %', v`), 'saw 7,done'],
    [
      'catches an error',
      block(`${LOCK}; BEGIN v = 1 / v; EXCEPTION WHEN OTHERS THEN RAISE 'caught'; END`),
      'done',
    ],
    [
      'locks it inside a handler',
      block(`BEGIN ${LOCK}; RAISE 'x'; EXCEPTION WHEN OTHERS THEN END; RAISE 'saw %', v`),
      'saw 7',
    ],
    ['checks a deferred constraint', block(`${LOCK}; INSERT INTO child VALUES (v)`), 'done'],
    ['sleeps', block(`${LOCK}; IF v = 0 THEN PERFORM pg_sleep(1e6); END IF`), 'done'],
    ['loops', block(`${LOCK}; WHILE v = 0 LOOP END LOOP`), 'done'],
    [
      'runs a long query',
      block(`${LOCK}; PERFORM count(*) FROM (SELECT generate_series(1, (7 - v) * 1e15::bigint)) g`),
      'done',
    ],
    [
      'reports its update under an advisory lock',
      block(`PERFORM pg_advisory_xact_lock(1); UPDATE mutex SET n = n + 1 WHERE id = 1 RETURNING n INTO v;
        RAISE 'saw %', v`),
      'saw 8',
    ],
    ['rolls back', block(`${LOCK}; ROLLBACK; RAISE 'saw %', v`), 'saw 7'],
    ['commits', block(`${LOCK}; COMMIT; RAISE 'saw %', v`), 'saw 7'],
    ['prepares a statement', block(`${LOCK}; PREPARE p AS SELECT 1; DEALLOCATE p`), 'done'],
    ['returns rows', 'SELECT n FROM mutex WHERE id = (SELECT id FROM config) FOR UPDATE', 'done 7'],
  ])('waits before it %s', async (_, text, result) => {
    expect(await beside(text)).toEqual(['', result]);
  });

  it.each(['FETCH c INTO v', 'CLOSE c'])('waits after %s, which no retry undoes', async (use) => {
    await started.run(started.caller, 'CLOSE ALL; DECLARE held CURSOR WITH HOLD FOR TABLE config');
    const text = block(`DECLARE c refcursor = 'held'; BEGIN ${use}; END; ${LOCK}`);
    expect(await beside(text)).toEqual(['', 'done']);
  });

  it('does not repeat a notice that it has sent before', async () => {
    const text = block(`RAISE NOTICE '%', nextval('counter'); ${LOCK}`);
    expect((await beside(text)).filter(Boolean).join()).toBe('2,done');
  });

  it.each([
    ['INSERT INTO log (guard) VALUES (v)', 'SELECT guard FROM log', '7'],
    [
      "PERFORM setval('counter', nextval('counter') + 10 * v)",
      "SELECT nextval('counter') / 10",
      '7',
    ],
    [
      'PERFORM pg_advisory_lock(v)',
      "SELECT objid FROM pg_locks WHERE locktype = 'advisory' AND pid = 11",
      '7',
    ],
  ])('runs %s with the new row only', async (statement, query, result) => {
    expect(await beside(block(`${LOCK}; ${statement}`))).toEqual(['', 'done']);
    expect(await started.run(started.admin, query)).toBe(`SELECT 1 ${result}`);
    await started.run(started.caller, 'SELECT pg_advisory_unlock_all()');
  });

  it.each(["RAISE 'took %', v", "UPDATE mutex SET n = 1 WHERE id = v; RAISE 'took %', v"])(
    'skips it without a wait before %s',
    async (statement) => {
      expect(await beside(block(`${SKIP}; ${statement}`))).toEqual(['took 2', '']);
    },
  );

  it('commits the next row instead, without a wait', async () => {
    const { admin, run } = started;
    const text = block(`${SKIP}; UPDATE mutex SET n = 1 WHERE id = v`);
    expect(await beside(text)).toEqual(['done', '']);
    expect(await run(admin, 'SELECT n FROM mutex ORDER BY id')).toBe('SELECT 3 7 1 0');
  });

  it('does not wait for it while it holds a later lock', async () => {
    const { at, admin, caller, run } = started;
    await run(admin, 'BEGIN; SELECT FROM mutex WHERE id = 1 FOR UPDATE');
    const calling = caller.run(block(`${LOCK}; UPDATE mutex SET n = 1 WHERE id = 2`));
    await at.world.run(30 * RTT_MS);
    expect(await run(admin, 'SELECT FROM mutex WHERE id = 2 FOR UPDATE NOWAIT; COMMIT')).toBe(
      'SELECT 1; COMMIT',
    );
    expect(await at.world.settle(calling)).toBe('DO');
  });
});

describe.each(['one range', 'two ranges'])('in %s, the holder of a row', (layout) => {
  it.each([
    ['FROM mutex WHERE id = 1 FOR UPDATE', 'id FROM mutex WHERE id = 1 FOR UPDATE NOWAIT', '1'],
    [
      'FROM mutex WHERE id = 1 FOR UPDATE',
      'id FROM mutex ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED',
      '1',
    ],
    ['1', 'id FROM mutex WHERE id = 1 FOR UPDATE NOWAIT', '1'],
    ['pg_advisory_xact_lock(5)', 'pg_try_advisory_xact_lock(5)', 't'],
  ])('does not see the later locks of its waiter: %s, %s', async (lock, probe, result) => {
    const split = layout === 'one range' ? [] : ['ALTER TABLE mutex SPLIT AT VALUES (2)'];
    const { at, admin, caller, connect, run } = await start(ALWAYS, [SCHEMA, ...split]);
    const call = block(`PERFORM FROM mutex WHERE id = 3 FOR UPDATE; PERFORM ${lock};
      UPDATE mutex SET n = n + 1 WHERE id = 1; PERFORM nextval('counter')`);
    const seen = new Set<string>();
    for (const holder of [admin, await connect(at.others[0], 12)]) {
      for (let ms = 5; ms < 5 * RTT_MS; ms += RTT_MS / 2) {
        // A lock that has had a rival is not kept for ten seconds.
        await at.world.run(11_000);
        for (let i = 0; i < 3; i++) await run(caller, call);
        await run(holder, 'BEGIN; SELECT FROM mutex WHERE id = 3 FOR UPDATE');
        const calling = caller.run(call);
        await at.world.run(ms);
        seen.add(await run(holder, `SELECT ${probe}`));
        await run(holder, 'ROLLBACK');
        seen.add(await at.world.settle(calling));
      }
    }
    expect([...seen]).toEqual([`SELECT 1 ${result}`, 'DO']);
  });
});

it('a lock that was taken and released before the request arrived orders the clock readings, unless TXN-64 is broken', async () => {
  const { at, admin, caller, run } = await start(ALWAYS, [SCHEMA]);
  const append = (guard: string, id: number): string =>
    `PERFORM FROM mutex WHERE id = 1 FOR UPDATE; INSERT INTO log VALUES (${id}, '${guard}')`;
  const order = async (id: number): Promise<string> => {
    await run(caller, block(append('warm', id)));
    await run(admin, 'DELETE FROM log');
    await at.world.run(5 * RTT_MS);
    const calling = caller.run(block(`PERFORM nextval('counter'); ${append('second', id + 1)}`));
    await at.world.run(1.75 * RTT_MS);
    at.cluster.net.hold(nodeId(at.others[0]), nodeId(at.leader));
    await at.world.run(3 * RTT_MS);
    await run(admin, block(append('first', id + 2)));
    at.cluster.net.heal();
    await at.world.settle(calling);
    return run(admin, 'SELECT guard FROM log ORDER BY at');
  };
  expect([await order(1), await withBroken('TXN-64', () => order(10))]).toEqual([
    'SELECT 2 first second',
    'SELECT 2 second first',
  ]);
});

it.each([
  ['reads nothing', 'RETURN $n'],
  ['reads', 'PERFORM FROM config; RETURN $n'],
  ['writes', "INSERT INTO log (guard) VALUES ('$n'); RETURN (SELECT max(guard) FROM log)"],
  ['loops', 'WHILE $n = 1 AND hangs LOOP END LOOP; RETURN 2'],
  ['fails', 'RETURN 2 / ($n - 1)'],
])(
  'a node that has missed an invalidation runs the new body of a routine that %s',
  async (_, body) => {
    const define = (n: number): string =>
      `CREATE OR REPLACE FUNCTION f(hangs bool = true) RETURNS int LANGUAGE plpgsql AS $$ BEGIN ${body.replace('$n', String(n))}; END $$`;
    const { admin, caller, run } = await start({}, [SCHEMA, define(1)]);
    await run(caller, 'SELECT f(false)');
    await run(admin, 'DELETE FROM log');
    await withoutInvalidations(() => run(admin, define(2)));
    expect(await run(caller, 'SELECT f()')).toBe('SELECT 1 2');
  },
);

it('such a node reports no error from the old body of a deferred trigger', async () => {
  const define = (
    id: number,
  ): string => `CREATE OR REPLACE FUNCTION f() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN IF NEW.id = ${id} THEN RAISE 'old body'; END IF; RETURN NEW; END $$`;
  const { admin, caller, run } = await start({}, [
    SCHEMA,
    define(3),
    `CREATE CONSTRAINT TRIGGER t AFTER INSERT ON config INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION f()`,
  ]);
  await run(caller, 'INSERT INTO config VALUES (2)');
  await withoutInvalidations(() => run(admin, define(0)));
  expect(await run(caller, 'INSERT INTO config VALUES (3)')).toBe('INSERT 0 1');
});

/** Each guard orders the rows that its holders add. No holder changes a row that the others read. */
const GUARDS: Record<string, string> = {
  row: 'PERFORM FROM mutex WHERE id = 1 FOR UPDATE',
  rows: 'PERFORM FROM mutex WHERE id = 2 FOR UPDATE; PERFORM FROM mutex WHERE id = 3 FOR UPDATE',
  advisory: 'PERFORM pg_advisory_xact_lock(1)',
  try: 'IF NOT pg_try_advisory_xact_lock(2) THEN RETURN; END IF',
  both: 'PERFORM FROM mutex WHERE id = 3 FOR UPDATE; PERFORM pg_advisory_xact_lock(3)',
};
const CLAIM = `SELECT id INTO STRICT v FROM jobs WHERE runs = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED;
  UPDATE jobs SET runs = runs + 1 WHERE id = v`;
const JOBS = `CREATE TABLE jobs (id int PRIMARY KEY, runs int DEFAULT 0); CREATE INDEX ON jobs (id) WHERE runs = 0;
  INSERT INTO jobs SELECT generate_series(1, 200)`;

/** Returns what must not depend on the shortcuts: the responses, the stored counts, and rows that appear out of order. */
async function randomCalls(seed: number, shortcutsOff: Shortcut[]) {
  const settings = { shortcutsOff, ...(seed % 2 === 0 ? ALWAYS : {}) };
  const { at, admin, connect, run } = await start(settings, [SCHEMA, JOBS], seed);
  at.cluster.net.faults = { lossRate: 0, duplicateRate: 0, delayMinMs: 1, delayMaxMs: RTT_MS / 2 };
  const pause = (ms: number) => new Promise((resolve) => at.world.after(ms, () => resolve(null)));
  const names = Object.keys(GUARDS);
  const clients: Client[] = [];
  for (let i = 0; i < 5; i++) clients.push(await connect(1 + (i % 3), 20 + i));
  let isOver = false;
  const late: string[] = [];
  const watch = async (): Promise<void> => {
    const [seen, highest] = [new Set<string>(), new Map<string, number>()];
    while (!isOver) {
      const rows = await admin.run("SELECT guard || ':' || id FROM log ORDER BY id");
      for (const row of rows.split(' ').slice(2)) {
        const [guard = '', id] = row.split(':');
        if (seen.has(row)) continue;
        if (Number(id) < (highest.get(guard) ?? 0)) late.push(row);
        highest.set(guard, Number(id));
        seen.add(row);
      }
    }
  };
  const watching = watch();
  const responses = await at.world.settle(
    Promise.all(
      clients.map(async (client, i) => {
        const random = new SeededRandom(seed, i);
        const own: string[] = [];
        for (let n = 0; n < 24; n++) {
          await pause(random.between(0, 3) === 0 ? random.between(0, 40 * RTT_MS) : 0);
          // A client repeats its kind of call, so that its node keeps the lock.
          const guard = names[(seed + i + (n >> 2)) % (names.length + 1)];
          const add = `INSERT INTO log (guard) VALUES ('${guard}')`;
          own.push(await client.run(block(guard ? `${GUARDS[guard]}; ${add}` : CLAIM)));
        }
        return own;
      }),
    ),
  );
  isOver = true;
  await at.world.settle(watching);
  const counts = await run(
    admin,
    `SELECT guard, count(*) FROM log WHERE guard <> 'try' GROUP BY 1 ORDER BY 1;
     SELECT runs, count(*) FROM jobs GROUP BY 1 ORDER BY 1`,
  );
  return { responses: [...new Set(responses.flat())], counts, late };
}

it.each(Array.from({ length: 2 * scaledRuns(2) }, (_, i) => shiftedSeed(i + 1)))(
  'concurrent calls have the same results with and without the shortcuts, with seed %i',
  async (seed) => {
    const plain = await randomCalls(seed, ALL);
    expect(plain).toMatchObject({ responses: ['DO'], late: [] });
    expect(await randomCalls(seed, [])).toEqual(plain);
  },
);
