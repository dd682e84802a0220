/** Tests the errors and retries of the only client of a cluster. Its aborts never come from a concurrent update. */
import { describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Random } from '../../base/env/env.ts';
import { LeaderChange } from '../../base/kv/kv-errors.ts';
import { ClusterTxn } from '../../cluster/gateway/cluster-txn.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { scaledSeeds } from '../support/property-runs.ts';

const TABLES = `CREATE TABLE a (id int PRIMARY KEY, n int NOT NULL);
  CREATE TABLE b (id serial PRIMARY KEY, a int REFERENCES a, u int UNIQUE);
  INSERT INTO a SELECT i, 0 FROM generate_series(1, 40) i`;
const LEADER_CHANGE = 'could not serialize access due to a leader change or timeout';

async function errorOf(at: Setting, { session }: Client, text: string, copied?: string) {
  const sink = new CollectingSink(() => session.format());
  if (copied !== undefined) sink.copyInput = [Buffer.from(copied)];
  try {
    await at.world.settle((async () => session.simpleQuery(text, sink))(), 300_000);
    return undefined;
  } catch (error) {
    if (error instanceof SqlError) return error;
    throw error;
  }
}

describe('a leader that fails after a statement has run for a long time', () => {
  async function crashDuring(text: string, copied?: string) {
    const at = await Setting.start(1);
    const client = await at.world.settle(at.connect(at.others[0]));
    await at.all(client, [
      TABLES,
      "CREATE FUNCTION slow(n int) RETURNS int LANGUAGE sql AS 'SELECT pg_sleep(0.5); SELECT n + 1'",
      'CREATE TABLE c (id int PRIMARY KEY CHECK (slow(id) > 0))',
    ]);
    const { leader } = at;
    const gateway = must(at.cluster.at(at.others[0]).node);
    at.world.after(12_000, () => at.cluster.crash(leader));
    const error = await errorOf(at, client, text, copied);
    const [sum] = await at.all(client, ['SELECT sum(n) FROM a']);
    const { txnRetries } = gateway.env.counters;
    return { error, sum, txnRetries };
  }

  it.each([
    ['UPDATE a SET n = 1; SELECT pg_sleep(20)', 40],
    ['BEGIN; UPDATE a SET n = n + 2; SELECT pg_sleep(20); COMMIT', 80],
    ['ALTER TABLE a ALTER n TYPE bigint USING slow(n)', 40],
    ['CREATE TABLE d AS SELECT slow(n) FROM (SELECT n FROM a FOR UPDATE) locked', 0],
  ])('causes a retry of: %s', async (text, sum) => {
    expect(await crashDuring(text)).toEqual({ sum: `SELECT 1 ${sum}`, txnRetries: 1 });
  });

  it('causes a retry of COPY FROM, with the data that the node has kept', async () => {
    const rows = Array.from({ length: 40 }, (_, i) => `${i}\n`).join('');
    const count = 'UPDATE a SET n = (SELECT count(*) FROM c) WHERE id = 1';
    const outcome = await crashDuring(`BEGIN; LOCK c; COPY c FROM STDIN; ${count}; COMMIT`, rows);
    expect(outcome).toEqual({ sum: 'SELECT 1 40', txnRetries: 1 });
  });

  it('is named in the error of a block that cannot run again', async () => {
    const { error } = await crashDuring(
      'BEGIN; LOCK c; PREPARE p AS SELECT; SELECT pg_sleep(20); INSERT INTO c VALUES (1); COMMIT',
    );
    expect(error).toMatchObject({
      sqlState: '40001',
      message: LEADER_CHANGE,
      detail: expect.stringContaining('the leader of their range changed') as string,
      hint: expect.stringContaining('quorate doctor') as string,
    });
  });
});

async function start(settings: Partial<NodeSettings> = {}) {
  const at = await Setting.start(1, settings);
  const client = await at.world.settle(at.connect(at.others[0]));
  await at.all(client, [
    TABLES,
    'ALTER TABLE a SPLIT AT VALUES (20)',
    'SET transaction_replay = off',
  ]);
  return { at, client };
}

describe("the prepare record of the client's previous transaction", () => {
  const WRITE = 'UPDATE a SET n = 2 WHERE id IN (1, 31)';

  /** Commits a transaction that reads row 1, and keeps its outcome from the ranges for 10 s. */
  async function leaveUnresolved() {
    const { at, client } = await start();
    const untilMs = at.world.nowMs + 10_000;
    for (const { node } of at.cluster.machines) {
      const { store } = must(node);
      const handle = store.handle.bind(store);
      store.handle = (request, ...rest) =>
        request.kind === 'resolve' && at.world.nowMs < untilMs
          ? { kind: 'unavailable', reason: 'the test withholds the outcome' }
          : handle(request, ...rest);
    }
    await at.all(client, ['UPDATE a SET n = 1 + (SELECT n FROM a WHERE id = 1) WHERE id = 30']);
    return { at, client };
  }

  it('is named in the error of a block', async () => {
    const { at, client } = await leaveUnresolved();
    await at.all(client, ['BEGIN ISOLATION LEVEL SERIALIZABLE', WRITE]);
    expect((await errorOf(at, client, 'COMMIT'))?.message).toBe(
      'could not serialize access due to an unfinished earlier commit',
    );
  });
});

describe('a statement whose commits keep failing with a leader change', () => {
  /** The pauses between its retries include the time from 2.3 to 2.8 s. */
  async function retried(setUp: string, text: string, cancelsAtMs?: number) {
    const { at, client } = await start();
    await at.all(client, [setUp]);
    const spy = vi.spyOn(ClusterTxn.prototype, 'commit').mockImplementation(function (
      this: ClusterTxn,
    ) {
      this.rollback();
      return Promise.reject(new LeaderChange('the test has failed the commit'));
    });
    const startMs = at.world.nowMs;
    if (cancelsAtMs !== undefined) at.world.after(cancelsAtMs, () => client.session.cancel());
    const error = await errorOf(at, client, text);
    const tenths = Math.round((at.world.nowMs - startMs) / 100);
    spy.mockRestore();
    // No timer of the failed statement or of its transaction is left.
    await at.world.run(10_000);
    expect(await at.all(client, ['SELECT sum(n) FROM a'])).toEqual(['SELECT 1 0']);
    return `${error?.message} after ${tenths / 10} s`;
  }

  it('can be canceled between two retries', async () => {
    expect(await retried("SET transaction_timeout = '5s'", 'UPDATE a SET n = 1', 2500)).toBe(
      'canceling statement due to user request after 2.5 s',
    );
  });

  it.each(['UPDATE a SET n = 1', 'UPDATE a SET n = 1 FROM pg_sleep(1)'])(
    'has one statement_timeout for all retries and pauses: %s',
    async (text) => {
      expect(await retried('SET statement_timeout = 2500', text)).toBe(
        'canceling statement due to statement timeout after 2.5 s',
      );
    },
  );
});

it('names an expired snapshot', async () => {
  const { at, client } = await start({ retentionMs: 1000, historyMs: 1000 });
  await at.all(client, ['BEGIN', 'UPDATE a SET n = n + 1 WHERE id IN (1, 31)']);
  await at.world.run(15_000);
  expect(await errorOf(at, client, 'COMMIT')).toMatchObject({
    sqlState: '40001',
    message: 'could not serialize access due to an expired snapshot',
  });
});

it.each([
  'SELECT last_value FROM b_id_seq',
  'ALTER SEQUENCE b_id_seq INCREMENT 2',
  'TRUNCATE b RESTART IDENTITY',
  'ALTER TABLE b ALTER id TYPE bigint',
  'ANALYZE; DROP TABLE b',
])('meets no conflict with background work while a block is open after: %s', async (text) => {
  const { at, client } = await start();
  for (const { sessions } of at.cluster.machines)
    must(sessions)
      .autoAnalyze({ isAnalyzing: true, onError: (error) => expect.fail(String(error)) })
      .start();
  const insert = 'INSERT INTO b (a) SELECT 1 FROM generate_series(1, 30)';
  await at.all(client, [insert, insert, insert, 'BEGIN', text, 'UPDATE a SET n = 1']);
  // The table is analyzed, and the unused sequence values are released.
  await at.world.run(35_000);
  expect(await errorOf(at, client, 'COMMIT')).toBeUndefined();
});

/** Returns the messages of one transaction. */
function transactionOf(random: Random, serial: number): readonly string[] {
  const [x, y] = [random.int(1, 40), random.int(1, 40)];
  const update = `UPDATE a SET n = n + 1 WHERE id IN (${x}, ${y})`;
  const insert = `INSERT INTO b (a, u) VALUES (${x}, ${serial})`;
  const choices = [
    [update],
    [insert],
    [`${update}; ${insert}`],
    ['UPDATE a SET n = n + 1'],
    [`DELETE FROM b WHERE a < ${x}`],
    [`INSERT INTO a VALUES (${x}, 0) ON CONFLICT (id) DO UPDATE SET n = a.n + 1`],
    ['BEGIN', 'SELECT sum(n) FROM a', update, insert, 'COMMIT'],
    ['BEGIN', `SELECT n FROM a WHERE id = ${x} FOR UPDATE`, insert, update, 'COMMIT'],
    ['BEGIN', 'SELECT count(*) FROM b', 'LOCK a', update, 'COMMIT'],
    ['BEGIN', insert, `ALTER TABLE b ALTER u SET DEFAULT ${x}`, 'COMMIT'],
    ['BEGIN', 'SELECT count(*) FROM b', 'TRUNCATE b RESTART IDENTITY', insert, 'COMMIT'],
    ['DROP TABLE IF EXISTS c; CREATE TABLE c AS SELECT * FROM a'],
    [`ALTER TABLE a ALTER n TYPE ${x % 2 === 0 ? 'int' : 'bigint'}`],
    ['DROP INDEX IF EXISTS by_n; CREATE INDEX by_n ON a (n)'],
    [`ALTER TABLE a SPLIT AT VALUES (${x})`],
    ['ANALYZE a'],
  ];
  return must(choices[random.int(0, choices.length - 1)]);
}

/** Begins a fault that heals by itself. None is a crash, which would end the client's session. */
function injectFault({ world, cluster }: Setting, random: Random, onHealed: () => void): void {
  const { id, process, node } = cluster.at(random.int(1, 3));
  const other = cluster.at(((id + random.int(0, 1)) % 3) + 1).id;
  const faults = [
    () => process?.pause(),
    () => cluster.net.isolate(id),
    () => cluster.net.cut(id, other),
    () => cluster.net.clog(id, other, 1200),
    () => cluster.net.reset(id, other),
    () => node?.store.transferLeaderships(() => true),
    () => node?.store.stepDown(),
  ];
  must(faults[random.int(0, faults.length - 1)])();
  world.after(random.int(50, 3500), () => {
    process?.resume();
    cluster.net.heal();
    onHealed();
  });
}

/** With the last seed, a leader steps down before it has resolved a schema change that the next block already uses. */
const SEEDS = [...new Set([...scaledSeeds(3), 15_847_878])];

it.each(SEEDS)('never reports a concurrent update under faults (seed %i)', async (seed) => {
  const at = await Setting.start(seed);
  const random = seededRandom(seed);
  const clients = [await at.world.settle(at.connect(1)), await at.world.settle(at.connect(2))];
  await at.all(must(clients[0]), [TABLES]);
  await at.all(must(clients[0]), [
    'ALTER TABLE a SPLIT AT VALUES (20)',
    'ALTER TABLE b SPLIT AT VALUES (5)',
  ]);
  const fault = { isActive: false };
  const messages: string[] = [];
  for (let serial = 0; serial < 60; serial++) {
    const client = must(clients[Math.floor(serial / 10) % 2]);
    const texts = transactionOf(random, serial);
    for (const text of texts) {
      if (!fault.isActive && random.next() < 0.5) {
        fault.isActive = true;
        // The fault begins while the statement runs, or just after it.
        at.world.after(8 * random.next(), () =>
          injectFault(at, random, () => (fault.isActive = false)),
        );
      }
      const error = await errorOf(at, client, text);
      if (error === undefined) continue;
      messages.push(`${error.message} ${error.detail} in ${text} of ${texts.join('; ')}`);
      if (texts.length === 1) expect(error.sqlState, messages.at(-1)).not.toBe('40001');
      await errorOf(at, client, 'ROLLBACK');
      // A commit with an unknown outcome may still take effect, and is then a real concurrent update.
      await at.world.run(error.ambiguous ? 20_000 : 0);
      break;
    }
    if (random.next() < 0.4) await at.world.run(5000, () => !fault.isActive);
  }
  expect(messages.filter((message) => message.includes('concurrent update'))).toEqual([]);
  expect(at.cluster.fatal).toEqual([]);
});
