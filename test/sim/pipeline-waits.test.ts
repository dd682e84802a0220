/** TXN-60: a statement of a pipeline that has to wait holds no lock of a later statement. */
import { describe, expect, it } from 'vitest';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { sqlOf } from '../../bench/driver/database.ts';
import { placeLeaders } from '../../bench/layouts/layouts.ts';
import { SimulatedCluster } from '../../bench/layouts/simulated-cluster.ts';
import { Machines } from '../../bench/machines/machines.ts';
import type { Session } from '../../bench/workload.ts';

const RTT_MS = 20;
const SCHEMA = `
  CREATE TABLE product (id int PRIMARY KEY, n int);
  CREATE TABLE item (id int PRIMARY KEY, product int REFERENCES product);
  CREATE TABLE account (id int PRIMARY KEY, n int);
  CREATE TABLE stock (id int PRIMARY KEY, n int) WITH (concurrency_mode = 'reserving');
  CREATE TABLE note (id int PRIMARY KEY, n int) WITH (concurrency_mode = 'optimistic');
  ALTER TABLE product SET (concurrency_mode = 'locking');
  ALTER TABLE item SET (concurrency_mode = 'locking');
  ALTER TABLE account SET (concurrency_mode = 'locking');
  INSERT INTO product SELECT g, 0 FROM generate_series(1, 9) g;
  INSERT INTO item SELECT g, 1 FROM generate_series(1, 9) g;
  INSERT INTO account SELECT g, 0 FROM generate_series(1, 9) g;
  INSERT INTO stock VALUES (1, 0);
  INSERT INTO note VALUES (1, 0)`;

/** The look-ahead needs a snapshot. */
const BEGIN = 'BEGIN; SELECT FROM account WHERE id = 9';
const FIRST = 'SELECT FROM account WHERE id = 2 FOR UPDATE';
const LAST = 'UPDATE account SET n = n + 1 WHERE id = 1';
const LOCK_LAST = 'SELECT FROM account WHERE id = 1 FOR UPDATE NOWAIT';

interface Race {
  /** What the other block has done before the pipeline. */
  readonly held: string;
  readonly pipeline: readonly string[];
  /** What it does while the pipeline waits. */
  readonly next?: string;
}

const REFERENCE: Race = {
  held: 'DELETE FROM product WHERE id = 2',
  pipeline: ['SAVEPOINT s', FIRST, 'UPDATE item SET product = 2 WHERE id = 5', LAST],
};
const RESERVED_READ: Race = {
  held: 'SELECT n FROM stock WHERE id = 1',
  pipeline: [FIRST, 'SELECT n FROM stock WHERE id = 1', LAST],
};
const RACES: Record<string, Race> = {
  'an update of a reference': REFERENCE,
  'an insert of a reference': {
    held: REFERENCE.held,
    pipeline: ['SAVEPOINT s', FIRST, 'INSERT INTO item VALUES (10, 2)', LAST],
  },
  'the deletion of a referenced row': {
    held: 'SAVEPOINT s; INSERT INTO item VALUES (10, 2)',
    pipeline: [FIRST, 'DELETE FROM product WHERE id = 2', LAST],
    next: `${LOCK_LAST}; UPDATE product SET n = 1 WHERE id = 2`,
  },
  'a reserved read': RESERVED_READ,
  'an optimistic lock': {
    held: 'SELECT FROM account WHERE id = 9 FOR UPDATE; UPDATE note SET n = 1 WHERE id = 1',
    pipeline: ['UPDATE note SET n = 2 WHERE id = 1', 'INSERT INTO account VALUES (10, 0)', LAST],
  },
};

/** Node 1 leads all ranges. */
async function start(): Promise<{ simulated: SimulatedCluster; machines: Machines }> {
  const simulated = await SimulatedCluster.start(1, 3, { autovacuum: false, autoSplit: false });
  simulated.stopPlacement();
  const machines = new Machines(simulated);
  await machines.withSession(async (session) => {
    await session.query(SCHEMA);
    await placeLeaders(simulated, sqlOf(session), (all) => new Map(all.map(({ id }) => [id, 1])));
  });
  return { simulated, machines };
}

function outcomeOf(session: Session, text: string): Promise<string> {
  return session.query(text).then(
    () => 'ok',
    (error: unknown) => (error as { sqlState: string }).sqlState,
  );
}

async function play({ held, pipeline, next = LOCK_LAST }: Race, broken?: Rule): Promise<string[]> {
  const { simulated, machines } = await start();
  const run = async (): Promise<string[]> => {
    const [session, other] = [await machines.connect(2), await machines.connect(3)];
    const block = [BEGIN, ...pipeline].join(';');
    // The look-ahead needs cached plans.
    await session.query(`${block}; ROLLBACK`);
    await other.query(`BEGIN; ${held}`);
    const waiting = outcomeOf(session, `${block}; COMMIT`);
    await simulated.sleep(50);
    const meanwhile = await outcomeOf(other, next);
    await other.query('ROLLBACK');
    return [meanwhile, await waiting];
  };
  return withBroken(broken, () => simulated.run(run()));
}

describe('a pipeline holds no later lock', () => {
  it.each(Object.entries(RACES))('while it waits at %s', async (_, race) => {
    expect(await play(race)).toEqual(['ok', 'ok']);
  });

  it('unless the rule is broken', async () => {
    expect(await play(REFERENCE, 'TXN-60')).toEqual(['55P03', 'ok']);
    expect(await play(RESERVED_READ, 'TXN-60')).toEqual(['55P03', 'ok']);
  });
});

it.each([
  // Each reference needs its own constraint lock.
  { middle: [2, 3, 4].map((id) => `UPDATE item SET product = ${id} WHERE id = ${id}`), trips: 6 },
  // The later locks are taken a second time.
  { middle: ['SELECT n FROM stock WHERE id = 1'], trips: 5 },
])('keeps the look-ahead if $middle.0 does not wait', async ({ middle, trips }) => {
  const { simulated, machines } = await start();
  const session = await simulated.run(machines.connect(2));
  const updates = [3, 4, 5, 6, 7, 8].map((id) => `UPDATE account SET n = 1 WHERE id = ${id}`);
  const block = [BEGIN, 'SAVEPOINT s', FIRST, ...middle, ...updates].join(';');
  await simulated.run(session.query(`${block}; ROLLBACK`));
  simulated.setLatency(RTT_MS / 2);
  const startMs = simulated.nowMs();
  await simulated.run(session.query(`${block}; COMMIT`));
  expect(Math.round((simulated.nowMs() - startMs) / RTT_MS)).toBe(trips);
});
