/** A hot row in a transaction that spans ranges. Its range votes last, and decides with one entry (TXN-8, TXN-34). */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { AttemptId } from '../../base/ids.ts';
import type { Shortcut } from '../../base/shortcuts.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { Stage, increment, read } from './mutants/stage.ts';
import { LEFT, RIGHT } from './reshaping.ts';
import { scaledSeeds } from '../support/property-runs.ts';

const insert = (id: number): string => `INSERT INTO t VALUES (${id}, 1, 'x')`;
/** Writes a new row in `RIGHT`, and the hot row in `LEFT`. */
const block = (id = 150): string[] => ['BEGIN', insert(id), increment(1)];

async function start(settings = {}): Promise<Stage> {
  const stage = await Stage.startUnsealed(3, { deferAfterWaits: 0, ...settings });
  for (const node of [1, 2, 3]) await stage.sql(node, increment(2), increment(2));
  return stage;
}

const countersOf = (stage: Stage, node: number) => stage.at.node(node).env.counters;

it('commits many updates of one row in the time of one', async () => {
  const stage = await start();
  const clients = [];
  for (let i = 0; i < 16; i++) clients.push(await stage.connect(3, ...block(150 + i)));
  const fromMs = stage.world.nowMs;
  const ends = await stage.world.settle(Promise.all(clients.map((each) => each.send('COMMIT'))));
  // A round trip takes 2 ms. With a lock, each commit would need at least one of its own.
  expect(stage.world.nowMs - fromMs).toBeLessThan(16);
  expect(new Set(ends)).toEqual(new Set(['COMMIT']));
  expect(countersOf(stage, 3)).toMatchObject({ changesDeferred: 16, deferralsUndone: 0 });
  expect(await stage.sql(2, read(1, 165))).toBe('16 1');
});

it('does not ask for the last vote after a refusal', async () => {
  const play = async (broken?: Rule): Promise<string[]> => {
    const stage = await start();
    const client = await stage.connect(3, 'BEGIN', read(101), increment(1));
    await stage.sql(2, increment(101));
    return [await withBroken(broken, () => client.run('COMMIT')), await stage.sql(1, read(1))];
  };
  expect(await play()).toEqual(['40001', '0']);
  expect(await play('TXN-8 last vote')).toEqual(['COMMIT', '1']);
});

it('knows that an attempt is aborted if it has not asked for the last vote', async () => {
  const stage = await start();
  const client = await stage.connect(3, ...block());
  let prepares = 0;
  stage.holdRequests(({ kind }) => kind === 'vote' || (kind === 'prepare' && prepares++ === 0));
  // The session can therefore replay the block.
  expect(await client.run('COMMIT')).toBe('COMMIT');
  stage.heal();
  expect(await stage.sql(1, read(1, 150))).toBe('1 1');
});

it('keeps the outcome until the other participant has learned it', async () => {
  const play = async (): Promise<string> => {
    const stage = await start();
    stage.holdCommitDecisions(RIGHT);
    const allowRecovery = stage.holdRequests(({ kind }) => kind === 'vote');
    const client = await stage.connect(3, ...block(), 'COMMIT');
    const rows = client.send(read(1, 150));
    await stage.world.run(2000);
    stage.leap(1, 120_000);
    await stage.sql(1, increment(2));
    allowRecovery();
    return stage.finish(rows);
  };
  expect(await play()).toBe('1 1');
  expect(await withBroken('TXN-12 last vote', play)).toBe('1');
});

it.each([
  { gateway: 'dies', rows: '0' },
  { gateway: 'survives', rows: '1 1' },
])(
  'rejects a last vote that recovery has overtaken, if the gateway $gateway',
  async ({ gateway, rows }) => {
    const stage = await start();
    const client = await stage.connect(3, ...block());
    stage.holdPrepares(LEFT);
    void client.send('COMMIT');
    await stage.untilBlocked();
    if (gateway === 'dies') stage.cluster.crash(3);
    expect(await stage.sql(2, read(150))).toBe('');
    stage.heal();
    await stage.world.run(3000);
    expect(await stage.sql(1, read(1, 150))).toBe(rows);
  },
);

it('frees the outcome of a last vote that its leader applies after the forget request', async () => {
  const stage = await start({ shortcutsOff: ['batched-decisions'] });
  const client = await stage.connect(3, ...block());
  const forgotten: AttemptId[] = [];
  stage.watchRequests((request) => {
    if (request.kind === 'forget') forgotten.push(request.attemptId);
  });
  stage.holdRaft(LEFT, ({ to }) => to === 1);
  expect(await stage.finish(client.send('COMMIT'))).toBe('COMMIT');
  await stage.untilBlocked();
  const { outcomes } = must(stage.at.replica(1, LEFT)).state;
  expect(outcomes.get(must(forgotten[0]))).toMatchObject({ isFree: true });
});

/** Every block adds 1 to the hot row and 1 to the other range. Returns the differences that were seen, and the rows. */
async function runBlocks(seed: number, shortcutsOff: Shortcut[]) {
  const stage = await start({ shortcutsOff });
  const difference = 'SELECT sum(CASE WHEN id = 1 THEN n WHEN id > 100 THEN -n END) FROM t';
  const seen = new Set<string>();
  let lastVotes = 0;
  stage.watchRequests((request) => {
    if (request.kind === 'prepare' && request.othersTs !== undefined) lastVotes++;
  });
  const clients = [];
  for (const node of [1, 2, 3, 1, 2, 3]) clients.push(await stage.connect(node));
  const work = Promise.all(
    clients.map(async (client, number) => {
      const random = seededRandom(100 * seed + number);
      for (let i = 0; i < 15; i++) {
        const other = random.next() < 0.5 ? insert(200 + 20 * number + i) : increment(101);
        const hot = random.next() < 0.2 ? `${increment(1)} RETURNING 0` : increment(1);
        for (let end = ''; end !== 'COMMIT';) {
          end = await client.send('BEGIN', other, hot, 'COMMIT');
          expect(end).toMatch(/^(COMMIT|40001)$/);
          seen.add(await client.send('ROLLBACK', difference));
        }
      }
    }),
  );
  const random = seededRandom(seed);
  for (const range of [LEFT, RIGHT, LEFT]) await stage.at.lead(range, random.int(1, 3));
  await stage.world.settle(work);
  return {
    result: { seen: [...seen], rows: await stage.sql(1, 'SELECT id, n FROM t ORDER BY id') },
    lastVotes,
  };
}

const SEEDS = scaledSeeds(3);

it.each(SEEDS)('gives the results of locking while leaders move (seed %i)', async (seed) => {
  const [on, off] = [await runBlocks(seed, []), await runBlocks(seed, ['last-vote'])];
  expect(on.result).toEqual(off.result);
  expect(on.result.seen).toEqual(['0']);
  expect(on.lastVotes).toBeGreaterThan(20);
  expect(off.lastVotes).toBe(0);
});
