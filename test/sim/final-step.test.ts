/** TXN-53: a commit that waits for another transaction holds no lock that unrelated transactions need. */
import { describe, expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { Actor } from './mutants/stage.ts';
import { Stage, read } from './mutants/stage.ts';
import { RIGHT } from './reshaping.ts';

const INSERT = 'INSERT INTO t VALUES (3, 0), (103, 0)';

/** Each gives the blocker's statements, and the waiter's. The waiter meets the blocker only in its COMMIT. */
const OBSTACLES = {
  'a reservation': ['CREATE TEMP TABLE c AS TABLE t', INSERT],
  'a table lock': ['LOCK TABLE log IN SHARE MODE', 'INSERT INTO log VALUES (1)'],
  'an optimistic lock': ['INSERT INTO t VALUES (3, 0)', INSERT],
  'the lock of a referenced key': ['DELETE FROM parent', 'INSERT INTO child VALUES (1)'],
} as const;
type Obstacle = readonly [blocker: string, waiter: string];

async function start(): Promise<Stage> {
  const stage = await Stage.startUnsealed(3, { contentionOff: ['lock-history', 'new'] });
  await stage.sql(
    1,
    `CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1); CREATE TABLE other (n int);
     CREATE TABLE child (id int REFERENCES parent); CREATE TABLE log (n int); CREATE ROLE reader`,
  );
  return stage;
}

/** Lets a block that has run `own` wait in its COMMIT. */
async function blockCommit(stage: Stage, [blocking, blocked]: Obstacle, own: readonly string[]) {
  const blocker = await stage.connect(1, 'BEGIN', blocking);
  const waiter = await stage.connect(3, 'BEGIN', read(2), blocked, ...own);
  const outcomes: string[] = [];
  const committing = waiter.send('COMMIT').then((tag) => outcomes.push(`waiter ${tag}`));
  await stage.untilBlocked();
  expect(outcomes).toEqual([]);
  return { blocker, committing, outcomes };
}

/** Runs `unrelated` during that wait. Returns the outcomes in their order. */
async function play(
  stage: Stage,
  obstacle: Obstacle,
  own: readonly string[],
  unrelated: readonly string[],
): Promise<string[]> {
  const bystander = await stage.connect(2);
  const { blocker, committing, outcomes } = await blockCommit(stage, obstacle, own);
  const passing = bystander.send(...unrelated).then((tag) => outcomes.push(`bystander ${tag}`));
  await stage.untilBlocked();
  outcomes.push('blocker ends');
  await blocker.run('ROLLBACK');
  await stage.finish(Promise.all([committing, passing]));
  expect(stage.cluster.fatal).toEqual([]);
  return outcomes;
}

const heard = ({ session }: Actor): string[] =>
  session.notifications().map(({ payload }) => payload);
const passed = (tag: string): string[] => [`bystander ${tag}`, 'blocker ends', 'waiter COMMIT'];

describe.each(Object.entries(OBSTACLES))('a commit that waits for %s', (_, obstacle) => {
  const unrelated = ["NOTIFY a, 'alone'", "INSERT INTO other VALUES (1); NOTIFY a, 'with a row'"];

  it('delays no NOTIFY, and its own arrive once and in commit order', async () => {
    const stage = await start();
    const listener = await stage.connect(3, 'LISTEN a');
    const own = ["NOTIFY a, 'first'", "NOTIFY a, 'second'"];
    expect(await play(stage, obstacle, own, unrelated)).toEqual(passed('INSERT 0 1; NOTIFY'));
    await stage.untilBlocked();
    expect(heard(listener)).toEqual(['alone', 'with a row', 'first', 'second']);
  });

  it('would block them with the lock of the queue', async () => {
    const stage = await start();
    await stage.connect(3, 'LISTEN a');
    const outcomes = await withBroken('TXN-53', () =>
      play(stage, obstacle, ['NOTIFY a'], unrelated),
    );
    expect(outcomes[0]).toBe('blocker ends');
  });
});

it.each([
  [undefined, true],
  ['TXN-53', false],
] as const)('a NOTIFY passes a commit behind a large one, broken: %s', async (broken, passes) => {
  const stage = await start();
  const bystander = await stage.connect(3, 'LISTEN a');
  const own = ['BEGIN', read(2), 'INSERT INTO t VALUES (51, 0)', "NOTIFY a, 'own'"];
  const [loader, waiter] = [await stage.connect(1), await stage.connect(3, ...own)];
  stage.holdPrepares(RIGHT);
  const load = "INSERT INTO t SELECT 2 * i, 0, repeat('x', 40000) FROM generate_series(2, 49) i";
  await withBroken(broken, async () => {
    const loading = loader.send(`${load}; INSERT INTO t VALUES (103, 0)`);
    await stage.untilBlocked();
    const committing = waiter.send('COMMIT');
    await stage.untilBlocked();
    const notifying = bystander.send("NOTIFY a, 'other'");
    await stage.finish(Promise.all([loading, committing, notifying]));
  });
  await stage.untilBlocked();
  expect(heard(bystander)).toEqual(passes ? ['other', 'own'] : ['own', 'other']);
});

describe('a commit that waits for a reservation', () => {
  const obstacle = OBSTACLES['a reservation'];

  it('delays no change of a role, and keeps both changes', async () => {
    const stage = await start();
    const own = ['CREATE SCHEMA s AUTHORIZATION reader'];
    expect(await play(stage, obstacle, own, ['CREATE ROLE r'])).toEqual(passed('CREATE ROLE'));
    expect(
      await stage.sql(
        3,
        "SELECT nspowner::regrole, 'r'::regrole FROM pg_namespace WHERE nspname = 's'",
      ),
    ).toBe('reader r');
  });

  it.each(['CREATE SCHEMA s AUTHORIZATION reader', 'ALTER TABLE other OWNER TO reader'])(
    'checks the roles again for %s',
    async (text) => {
      const outcomes = await play(await start(), obstacle, [text], ['DROP ROLE reader']);
      expect(outcomes).toEqual(['bystander DROP ROLE', 'blocker ends', 'waiter 40001']);
    },
  );

  it("delays no write to an extension's table that it has changed", async () => {
    const stage = await start();
    await stage.sql(1, 'CREATE EXTENSION coord');
    const own = ['GRANT SELECT ON coord.leases TO reader'];
    const lease = "SELECT coord.grant_lease('10s') IS NOT NULL";
    expect(await play(stage, obstacle, own, [lease])).toEqual(passed('t'));
  });

  it('ends its transaction id, and notifies after a schema change', async () => {
    const stage = await start();
    const listener = await stage.connect(3, 'LISTEN a');
    const own = ['CREATE TABLE ids AS SELECT pg_current_xact_id() AS id', "NOTIFY a, 'own'"];
    expect(await play(stage, obstacle, own, ["NOTIFY a, 'other'"])).toEqual(passed('NOTIFY'));
    expect(await stage.sql(1, 'SELECT pg_xact_status(id) FROM ids')).toBe('committed');
    expect(heard(listener)).toEqual(['other', 'own']);
  });

  it('notifies a session that has begun to listen meanwhile', async () => {
    const stage = await start();
    const { blocker, committing, outcomes } = await blockCommit(stage, obstacle, ["NOTIFY a, 'x'"]);
    const listener = await stage.connect(2, 'LISTEN a');
    await blocker.run('ROLLBACK');
    await stage.finish(committing);
    await stage.untilBlocked();
    expect([outcomes, heard(listener)]).toEqual([['waiter COMMIT'], ['x']]);
  });

  it('does not deadlock with a holder that notifies too', async () => {
    const stage = await start();
    const listener = await stage.connect(3, 'LISTEN a');
    const own = ["NOTIFY a, 'waiter'"];
    const { blocker, committing, outcomes } = await blockCommit(stage, obstacle, own);
    expect(await blocker.run("NOTIFY a, 'holder'", 'COMMIT')).toBe('COMMIT');
    await stage.finish(committing);
    await stage.untilBlocked();
    expect([outcomes, heard(listener)]).toEqual([['waiter COMMIT'], ['holder', 'waiter']]);
  });

  it('is replayed if a read has changed meanwhile, and notifies once', async () => {
    const stage = await start();
    const listener = await stage.connect(3, 'LISTEN a');
    const own = ['SELECT count(*) < 9 FROM other', "NOTIFY a, 'own'"];
    const change = ["INSERT INTO other VALUES (1); NOTIFY a, 'other'"];
    expect(await play(stage, obstacle, own, change)).toEqual(passed('INSERT 0 1; NOTIFY'));
    await stage.untilBlocked();
    expect([heard(listener), await stage.sql(3, read(3, 103))]).toEqual([['other', 'own'], '0 0']);
  });
});
