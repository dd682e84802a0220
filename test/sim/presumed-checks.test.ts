/** Autocommit statements whose keys lie in several ranges leave their checks to the commit (TXN-34, TXN-1). */
import { beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { addMs } from '../../base/timestamp.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { placeLeaders } from './place-leaders.ts';

const SCHEMA = [
  `CREATE TABLE teams (id int PRIMARY KEY); INSERT INTO teams VALUES (1), (2), (3);
   CREATE TABLE users (id int PRIMARY KEY, email int UNIQUE, team int REFERENCES teams, boss int REFERENCES users,
     n int NOT NULL DEFAULT 1, ticket serial);
   CREATE INDEX ON users (team);
   CREATE TABLE tenants (id int PRIMARY KEY) PARTITION BY HASH (id);
   CREATE TABLE notes (tenant int REFERENCES tenants, id int, team int REFERENCES teams INITIALLY DEFERRED,
     PRIMARY KEY (tenant, id)) PARTITION BY HASH (tenant);`,
  ...['tenants', 'notes'].flatMap((table) =>
    [0, 1].map(
      (i) =>
        `CREATE TABLE ${table}_${i} PARTITION OF ${table} FOR VALUES WITH (MODULUS 2, REMAINDER ${i})`,
    ),
  ),
  'INSERT INTO tenants VALUES (1), (2), (3)',
  'ALTER TABLE teams SPLIT AT VALUES (2)',
  'ALTER TABLE users SPLIT AT VALUES (0), (1000000)',
  'ALTER TABLE notes_1 SPLIT AT VALUES (0)',
];

async function start(settings: Partial<NodeSettings> = {}) {
  const at = await Setting.start(1, settings);
  const { leader, others } = at;
  const client = await at.world.settle(at.connect(others[0]));
  expect((await at.all(client, SCHEMA)).filter((each) => /^\w{5}$/.test(each))).toEqual([]);
  await placeLeaders(at, (position) => (position % 2 === 0 ? leader : others[1]));
  return { at, client, gateway: others[0], leader };
}

describe('a statement whose keys lie in several ranges', () => {
  let started: Awaited<ReturnType<typeof start>>;
  beforeAll(async () => {
    started = await start();
  });

  it.each([
    ['INSERT INTO users VALUES (#1, #1, 3)', 0],
    ['INSERT INTO users VALUES (#2, #2, 1, #3), (#3, #3, 3, NULL) RETURNING id', 0],
    ['INSERT INTO notes VALUES (1, #1, 1), (2, #1, 2), (3, #1, 3)', 0],
    ['INSERT INTO notes VALUES (3, #4, 3)', 0],
    ['UPDATE users SET email = #4, team = 1 WHERE id = #1', 1],
    ['INSERT INTO users VALUES (#5, #5, 1) ON CONFLICT (id) DO UPDATE SET n = 2', 1],
  ])('reads only the row that it changes: %s', async (text, locks) => {
    const { at, client, gateway } = started;
    await at.all(client, [text.replaceAll('#', '1'), text.replaceAll('#', '2')]);
    await at.world.run(100);
    let response = '';
    const counted = await at.counted(gateway, async () => {
      response = await client.run(text.replaceAll('#', '3'));
    });
    expect(response).toMatch(/^(INSERT|UPDATE)/);
    expect(counted).toMatchObject({
      txnsTwoPhase: 1,
      rangeLocksRemote: locks,
      rangeReadsRemote: 0,
    });
    // An optimistic lock reads its row from the local replica.
    expect(counted['rangeReadsSettled']).toBeLessThanOrEqual(locks);
  });

  it('waits for a block that has inserted the same key, and does not abort it', async () => {
    const { at, client, leader } = started;
    const other = await at.world.settle(at.connect(leader));
    const answers: string[] = [];
    for (const [id, end] of [
      [50, 'COMMIT'],
      [60, 'ROLLBACK'],
    ] as const) {
      await at.all(other, ['BEGIN', `INSERT INTO users VALUES (${id}, ${id})`]);
      const waiting = client.run(`INSERT INTO users VALUES (${id + 1}, ${id}, 3)`);
      await at.world.run(500);
      answers.push(...(await at.all(other, [end])), await at.world.settle(waiting));
    }
    expect(answers).toEqual(['COMMIT', '23505', 'ROLLBACK', 'INSERT 0 1']);
  });

  it('waits for LOCK TABLE', async () => {
    const { at, client, leader } = started;
    const other = await at.world.settle(at.connect(leader));
    await at.all(other, ['BEGIN', 'LOCK TABLE users IN EXCLUSIVE MODE']);
    const texts = ['SET lock_timeout = 100', 'INSERT INTO users VALUES (70, 70, 3)'];
    const startMs = at.world.nowMs;
    expect(await at.all(client, texts)).toEqual(['SET', '55P03']);
    expect(at.world.nowMs - startMs).toBeLessThan(200);
    await at.all(other, ['ROLLBACK']);
    await at.all(client, ['RESET lock_timeout']);
  });
});

/** Returns what the client receives, including the rows before an error. */
async function responseOf(at: Setting, { session }: Client, text: string): Promise<unknown> {
  const sink = new CollectingSink(() => session.format());
  const error = await at.world
    .settle((async () => session.simpleQuery(text, sink))())
    .catch((failure: unknown) => {
      if (!(failure instanceof SqlError)) throw failure;
      return [failure.sqlState, failure.message, failure.detail];
    });
  return { text, error, results: sink.results.flatMap(({ tag, rows }) => [tag, ...rows]) };
}

it('gives the same responses, errors and sequence numbers as the ordinary checks', async () => {
  const random = seededRandom(7);
  const pick = (...values: readonly (string | number)[]): string =>
    String(values[random.int(0, values.length - 1)]);
  const id = (): number => random.int(1, 30);
  const team = (): string => pick(1, 2, 3, 1, 2, 3, 4, 'NULL');
  const user = (): string =>
    `(${id()}, ${id()}, ${team()}, ${pick('NULL', 'NULL', id())}, ${pick(1, 1, 1, 1, 1, 1, 0, 'NULL')})`;
  const note = (): string => `(${pick(1, 2, 3, 1, 2, 3, 4)}, ${random.int(1, 12)}, ${team()})`;
  const rows = (row: () => string): string => Array.from({ length: random.int(1, 3) }, row).join();
  const moves = [
    () => `INSERT INTO users VALUES ${rows(user)} RETURNING ticket, 1 / n`,
    () => `INSERT INTO users VALUES ${user()} RETURNING ticket, 1 / n`,
    () => `INSERT INTO notes VALUES ${rows(note)} RETURNING id`,
    () => `UPDATE users SET email = ${id()}, team = ${team()} WHERE id = ${id()} RETURNING 1 / n`,
    () =>
      `INSERT INTO users VALUES ${user()} ON CONFLICT (${pick('id', 'email')}) DO UPDATE SET team = ${team()}`,
    () => `DELETE FROM users WHERE id BETWEEN ${id()} AND ${id()} AND id % 2 = 0`,
  ];
  const texts = Array.from({ length: 240 }, (_, i) => must(moves[i % moves.length])());
  texts.push('SELECT * FROM users ORDER BY id', 'SELECT * FROM notes ORDER BY 1, 2');
  const runs: unknown[][] = [];
  for (const shortcutsOff of [[], ['presumed-checks']] as const) {
    const { at, client } = await start({ shortcutsOff });
    const responses: unknown[] = [];
    for (const text of texts) responses.push(await responseOf(at, client, text));
    runs.push(responses);
  }
  expect(runs[0]).toEqual(runs[1]);
  for (const state of ['23505', '23503', '23502', '22012'])
    expect(JSON.stringify(runs[0])).toContain(state);
});

it('does not overwrite a row whose key was presumed unused (TXN-34)', async () => {
  const insertTwice = async (): Promise<string[]> => {
    const { at, client } = await start();
    await at.all(client, [
      'INSERT INTO users VALUES (1, 1, 3)',
      'INSERT INTO users VALUES (2, 2, 3)',
    ]);
    await at.world.run(100);
    return at.all(client, [
      'INSERT INTO users VALUES (1, 80, 3)',
      'SELECT email FROM users WHERE id = 1',
    ]);
  };
  expect(await insertTwice()).toEqual(['23505', 'SELECT 1 1']);
  expect(await withBroken('TXN-34 presumed', insertTwice)).toEqual(['INSERT 0 1', 'SELECT 1 80']);
});

it('commits above a timestamp that its gateway and leaders have not heard of (TXN-1)', async () => {
  const isAbove = async (rule?: Rule): Promise<boolean> => {
    const { at, client, gateway, leader } = await start();
    await placeLeaders(at, (position) => (position === 0 ? leader : gateway));
    const insert = (id: number): string => `INSERT INTO users VALUES (${id}, ${id}, 3, NULL, 1, 0)`;
    await at.all(client, [insert(1), insert(2)]);
    for (const id of [1, 2, 3]) at.cluster.net.clog(nodeId(id), nodeId(gateway), 100);
    await at.world.run(2);
    const kv = must(at.cluster.kv(leader));
    const published = addMs(kv.now(), 400);
    await at.world.settle(kv.advanceClock(published));
    await withBroken(rule, () => at.all(client, [insert(3)]));
    const [revision] = await at.all(client, ['SELECT row_revision FROM users WHERE id = 3']);
    return Number(revision?.split(' ')[2]) > published;
  };
  expect([await isAbove(), await isAbove('TXN-1 commit')]).toEqual([true, false]);
});
