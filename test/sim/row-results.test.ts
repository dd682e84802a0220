/** Tests RETURNING, the clock, triggers and `statement_timeout` in statements that run at the leader of their row. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const add = (k: number): string => `UPDATE t SET v = v + 1 WHERE k = ${k} RETURNING v, twice`;
const remove = (k: number): string => `DELETE FROM t WHERE k = ${k} RETURNING k, v`;
const upsert = (k: number): string =>
  `INSERT INTO t VALUES (${k}, 5) ON CONFLICT (k) DO UPDATE SET v = t.v + 1 RETURNING k, v`;
const append = (v: number): string => `INSERT INTO log VALUES (${v}) RETURNING v`;

interface Pair {
  readonly at: Setting;
  readonly gateway: NodeId;
  readonly leader: NodeId;
  /** Clients at `gateway` and at `leader`. */
  readonly far: Client;
  readonly near: Client;
}

/** Starts a cluster whose leader has the plans of the statements above. They are warmed up on rows from 10 on. */
async function start(seed: number): Promise<Pair> {
  const at = await Setting.start(seed);
  const [gateway, leader] = [at.others[0] as NodeId, at.leader as NodeId];
  const far = await at.world.settle(at.connect(gateway));
  const near = await at.world.settle(at.connect(leader));
  await at.all(far, [
    'CREATE TABLE t (k int PRIMARY KEY, v int, at timestamp, twice int GENERATED ALWAYS AS (2 * v) STORED)',
    'CREATE TABLE log (v int)',
    'INSERT INTO t SELECT g, 0 FROM generate_series(1, 20) g',
  ]);
  for (let k = 10; k < 16; k++) await at.all(far, [add(k), upsert(k), remove(k), append(k)]);
  return { at, gateway, leader, far, near };
}

/** Runs a statement, checks that it was one request to the leader, and returns its response. */
async function inOneRequest({ at, gateway, far }: Pair, text: string): Promise<string> {
  let output = '';
  const counted = await at.counted(gateway, async () => (output = await far.run(text)));
  expect(counted).toMatchObject({ routeRowAtLeader: 1, rangePreparesRemote: 1 });
  expect(counted).toMatchObject({ rangeLocksRemote: 0, rangeReadsRemote: 0, clockRounds: 0 });
  return output;
}

/** Pipelines a statement once for each key, and returns the rows or the SQLSTATE of each execution. */
async function pipelined({ session }: Client, keys: readonly number[]): Promise<string[]> {
  const text = 'UPDATE t SET v = v + 1 WHERE k = $1 RETURNING v';
  await session.parse('', text, []);
  await session.describeStatement('');
  const output: string[] = [];
  const sink = new CollectingSink(() => session.format());
  await session.pipeline(
    keys.map((k) => ({ statement: '', parameters: [k] })),
    {
      begin: () => sink,
      end: (error) => {
        output.push(
          error instanceof SqlError ? error.sqlState : must(sink.results.pop()).rows.join(),
        );
        return true;
      },
    },
  );
  return output;
}

describe('RETURNING at the leader', () => {
  it('takes one request', async () => {
    const pair = await start(1);
    const output: string[] = [];
    for (const text of [add(1), upsert(1), upsert(50), remove(1), append(3)]) {
      output.push(await inOneRequest(pair, text));
    }
    expect(output).toEqual([
      'UPDATE 1 1 2',
      'INSERT 0 1 1 2',
      'INSERT 0 1 50 5',
      'DELETE 1 1 2',
      'INSERT 0 1 3',
    ]);
    expect(await pair.at.all(pair.far, [add(1)])).toEqual(['UPDATE 0']);
  });

  it('changes nothing if it fails, and leaves a large row to the gateway', async () => {
    const { at, gateway, far, near } = await start(2);
    const divide = 'UPDATE t SET v = v + 1 WHERE k = 1 RETURNING 60 / (6 - v)';
    expect((await at.all(far, Array(7).fill(divide))).slice(4)).toEqual([
      'UPDATE 1 60',
      '22012',
      '22012',
    ]);
    expect(await at.all(near, [divide, divide, 'SELECT v FROM t WHERE k = 1'])).toEqual([
      '22012',
      '22012',
      'SELECT 1 5',
    ]);
    await at.all(far, [
      'CREATE TABLE w (k int PRIMARY KEY, n int, s text)',
      "INSERT INTO w VALUES (1, 0, repeat('x', 600000))",
    ]);
    const large = Array(5).fill('UPDATE w SET n = n + 1 WHERE k = 1 RETURNING s, s');
    const counted = await at.counted(gateway, () => at.all(far, large));
    expect(counted['routeRowAtLeader']).toBe(0);
    expect(await at.all(far, ['SELECT n FROM w'])).toEqual(['SELECT 1 5']);
  });

  it("needs the user's privilege on the returned columns", async () => {
    const { at, gateway, far } = await start(3);
    await at.all(far, ['CREATE ROLE ann LOGIN', 'GRANT SELECT (k, v), UPDATE ON t TO ann']);
    const ann = await at.world.settle(at.connect(gateway, 'quorate', 'ann', 9));
    await at.all(far, Array(5).fill(add(2)));
    expect(await at.all(ann, [add(1), add(1), add(1)])).toEqual(['42501', '42501', '42501']);
  });

  it('gives each pipelined statement its own row', async () => {
    const { at, gateway, far, near } = await start(4);
    for (let i = 0; i < 6; i++) await at.world.settle(pipelined(far, [20]));
    let output: string[] = [];
    const counted = await at.counted(
      gateway,
      async () => (output = await pipelined(far, [1, 1, 2, 1])),
    );
    expect(counted['sqlPipelined']).toBe(3);
    expect(output).toEqual(['1', '2', '1', '3']);
    expect(await at.world.settle(pipelined(near, [1, 99, 1, 1]))).toEqual(['4', '', '5', '6']);
  });

  it.each([
    [add(1), 'UPDATE 1 1 2', 'SELECT 1 2'],
    [upsert(1), 'INSERT 0 1 1 1', 'SELECT 1 2'],
    [remove(1), 'DELETE 1 1 0', 'SELECT 1 5'],
    [append(3), 'INSERT 0 1 3', 'SELECT 1 1'],
  ])('is computed again if the reply is lost: %s', async (text, response, after) => {
    const { at, gateway, leader, far, near } = await start(5);
    at.cluster.net.cut(leader, gateway);
    const running = far.run(text);
    await at.world.run(50);
    // The row changes again before the gateway learns the outcome.
    await at.all(near, [upsert(1)]);
    at.cluster.net.heal();
    expect(await at.world.settle(running)).toBe(response);
    expect(await at.all(near, ['SELECT v FROM t WHERE k = 1'])).toEqual([after]);
  });
});

describe('the clock at the leader', () => {
  it("is the session's, in the session's time zone", async () => {
    const pair = await start(6);
    const { at, far } = pair;
    const stamp = `UPDATE t SET at = now() WHERE k = 1
      RETURNING at - (current_timestamp AT TIME ZONE 'UTC'), at = localtimestamp, statement_timestamp() = now()`;
    await at.all(far, Array(6).fill(stamp));
    for (const [zone, offset] of [
      ["'Asia/Kolkata'", '05:30:00'],
      ['-3', '-03:00:00'],
      ["'UTC+2'", '-02:00:00'],
    ]) {
      const [, now] = await at.all(far, [`SET TIME ZONE ${zone}`, 'SELECT localtimestamp']);
      expect(await inOneRequest(pair, stamp)).toBe(`UPDATE 1 ${offset} t t`);
      const since = `SELECT at - '${must(now).slice('SELECT 1 '.length)}' BETWEEN '0' AND '1s' FROM t WHERE k = 1`;
      expect(await at.all(far, [since])).toEqual(['SELECT 1 t']);
    }
  });
});

describe('a BEFORE trigger at the leader', () => {
  const body = (text: string): string =>
    `CREATE OR REPLACE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${text}; RETURN NEW; END $$`;

  async function withTrigger(seed: number, text: string): Promise<Pair> {
    const pair = await start(seed);
    await pair.at.all(pair.far, [
      body(text),
      'CREATE TRIGGER f BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION f()',
    ]);
    await pair.at.all(pair.far, Array(12).fill(add(20)));
    return pair;
  }

  it('takes one request, in the newest version of its function', async () => {
    const pair = await withTrigger(9, 'NEW.at := now(); NEW.v := NEW.v + 10');
    const { at, far, near } = pair;
    expect(await inOneRequest(pair, add(1))).toBe('UPDATE 1 11 22');
    await at.all(near, [body('NEW.v := -1')]);
    expect(new Set(await at.all(far, Array(8).fill(add(1))))).toEqual(new Set(['UPDATE 1 -1 -2']));
    await at.all(far, ['SET session_replication_role = replica']);
    expect(await at.all(far, [add(1), add(1)])).toEqual(['UPDATE 1 0 0', 'UPDATE 1 1 2']);
  });

  it("needs the user's privileges on the functions that it calls", async () => {
    const pair = await withTrigger(12, 'NEW.v := NEW.v + ascii(chr(10))');
    const { at, far } = pair;
    const outcomes = async (): Promise<string[]> => [
      ...new Set(await at.all(far, Array(8).fill(add(1)))),
    ];
    await at.all(far, ['CREATE ROLE ann', 'GRANT ALL ON t TO ann', 'SET ROLE ann']);
    await outcomes();
    await inOneRequest(pair, add(1));
    await at.all(far, [
      'RESET ROLE',
      'REVOKE EXECUTE ON FUNCTION chr(int) FROM PUBLIC',
      'SET ROLE ann',
    ]);
    expect(await outcomes()).toEqual(['42501']);
    await at.all(far, [
      'RESET ROLE',
      'GRANT EXECUTE ON FUNCTION chr(int) TO PUBLIC',
      'CREATE SCHEMA private',
      'CREATE EXTENSION pgcrypto SCHEMA private',
      body("NEW.v := length(private.digest('a', 'md5'))"),
    ]);
    expect(await outcomes()).toEqual(['UPDATE 1 16 32']);
    await at.all(far, ['SET ROLE ann']);
    expect(await outcomes()).toEqual(['42501']);
  });

  it("makes the session's extra PL/pgSQL checks", async () => {
    const loop = 'FOREACH NEW.k, NEW.v IN ARRAY ARRAY[(NEW.k, 1, 2)] LOOP END LOOP';
    const pair = await withTrigger(13, loop);
    await inOneRequest(pair, add(1));
    await pair.at.all(pair.far, ["SET plpgsql.extra_errors = 'all'"]);
    expect(await pair.at.all(pair.far, [add(1), add(1)])).toEqual(['42804', '42804']);
  });

  it('runs again on the gateway if the reply is lost', async () => {
    const { at, gateway, leader, far } = await withTrigger(
      10,
      'NEW.at := now(); NEW.v := NEW.v + 10',
    );
    at.cluster.net.cut(leader, gateway);
    const running = far.run(add(1));
    await at.world.run(50);
    at.cluster.net.heal();
    expect(await at.world.settle(running)).toBe('UPDATE 1 11 22');
  });

  it.each([
    'INSERT INTO log VALUES (1)',
    'FOR i IN 1..1000 LOOP NEW.at := now(); END LOOP',
    'NEW.v := NEW.v + 0 * length(current_user)',
    'BEGIN NEW.at := clock_timestamp(); EXCEPTION WHEN others THEN NEW.v := -1; END',
    'NEW.at := CAST(now() AS moment)',
  ])('leaves the statement to the gateway: %s', async (text) => {
    const { at, leader, near } = await start(11);
    const trigger = 'CREATE TRIGGER f BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION f()';
    await at.all(near, ['CREATE DOMAIN moment AS timestamp', body(text), trigger]);
    let output: string[] = [];
    const counted = await at.counted(
      leader,
      async () => (output = await at.all(near, Array(6).fill(add(1)))),
    );
    expect(counted).toMatchObject({ routeRowAtLeader: 0, routeImplicitTxn: 6 });
    expect(output.at(-1)).toBe('UPDATE 1 6 12');
  });
});

describe('statement_timeout on a single-row route', () => {
  it.each([300, 7000])('ends a lock wait after %d ms, also across routes', async (timeoutMs) => {
    const pair = await start(7);
    const { at, far, near } = pair;
    for (let i = 0; i < 6; i++) await at.world.settle(pipelined(far, [20]));
    await at.all(far, [`SET statement_timeout = ${timeoutMs}`]);
    await inOneRequest(pair, add(2));
    await at.all(near, ['BEGIN', add(1)]);
    const attempts = [
      () => far.run(add(1)),
      async () => must((await pipelined(far, [1]))[0]),
      () => far.run('BEGIN').then(() => far.run(add(1))),
    ];
    for (const attempt of attempts) {
      const startMs = at.world.nowMs;
      expect(await at.world.settle(attempt())).toBe('57014');
      expect(Math.round((at.world.nowMs - startMs) / 100) * 100).toBe(timeoutMs);
    }
    await at.all(near, ['ROLLBACK']);
    expect(await at.all(far, ['ROLLBACK', add(1)])).toEqual(['ROLLBACK', 'UPDATE 1 1 2']);
  });

  it('does not fail a statement whose commit is in flight, or the next one', async () => {
    const { at, gateway, leader, far } = await start(8);
    await at.all(far, ['SET statement_timeout = 50']);
    at.cluster.net.cut(leader, gateway);
    const running = far.run(add(1));
    await at.world.run(40);
    at.cluster.net.heal();
    expect(await at.world.settle(running)).toBe('UPDATE 1 1 2');
    expect(await at.all(far, [add(1)])).toEqual(['UPDATE 1 2 4']);
  });
});
