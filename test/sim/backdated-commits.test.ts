/**
 * Tests backdated commits (TXN-24). A worker scans for jobs with a lock, a producer adds one, and the worker commits
 * below the producer, unless something has seen the new job together with the worker's old rows.
 */
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import { must } from '../../base/assert.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { THINK_MIN_MS, simulate } from '../../src/app/sim/simulation.ts';
import { tallies } from '../../src/app/sim/workloads/tallies.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const LAYOUTS: Record<string, (at: Setting) => string[]> = {
  'one range': () => [],
  'a secondary index': () => ['CREATE INDEX ON jobs (state)'],
  'two leaders': (at) => [
    'CREATE INDEX ON jobs (state)',
    'ALTER TABLE jobs SPLIT AT VALUES (2)',
    `ALTER RANGE 2 TRANSFER LEADER TO ${at.others[1]}`,
  ],
};
const SCAN = "SELECT id FROM jobs WHERE state = 'ready' ORDER BY id LIMIT 9 FOR UPDATE NOWAIT";
const ADD = "INSERT INTO jobs VALUES (2, 'ready')";
const START = "UPDATE jobs SET state = 'busy' WHERE id = 1";
const STATES = 'SELECT state FROM jobs ORDER BY id';
const FIRST = 'SELECT state FROM jobs WHERE id = 1';

describe.each(Object.entries(LAYOUTS))('a commit after a locking scan, with %s', (_, layout) => {
  let at: Setting;
  let worker: Client;
  let producer: Client;
  let observer: Client;
  const run = async (client: Client, text: string): Promise<string> =>
    at.world.settle(client.run(text));

  /** `between` runs after the producer's commit. Returns the result of the worker's COMMIT. */
  async function race(between?: () => Promise<unknown>, before = 'SELECT'): Promise<string> {
    await at.all(worker, ['BEGIN', before, SCAN, START]);
    expect(await run(producer, ADD)).toBe('INSERT 0 1');
    await between?.();
    return run(worker, 'COMMIT');
  }

  async function reset(): Promise<void> {
    await run(observer, 'ROLLBACK');
    await run(
      producer,
      "DELETE FROM jobs; DELETE FROM notes; INSERT INTO jobs VALUES (1, 'ready')",
    );
  }

  beforeAll(async () => {
    at = await Setting.start(1);
    const connect = async (id: number): Promise<Client> => at.world.settle(at.connect(id));
    worker = await connect(at.others[0]);
    producer = await connect(at.leader);
    observer = await connect(at.others[1]);
    const output = await at.all(producer, [
      'CREATE TABLE notes (id int PRIMARY KEY)',
      'CREATE TABLE jobs (id int PRIMARY KEY, state text)',
      ...layout(at),
    ]);
    expect(output.filter((tag) => /^\d/.test(tag))).toEqual([]);
    for (const client of [worker, observer]) await run(client, 'SET read_reservations = off');
    await at.world.run(3000);
  });
  beforeEach(reset);

  it('is ordered before a concurrent insert', async () => {
    const backdated = (): number =>
      at.cluster.machines.reduce(
        (sum, { node }) => sum + must(must(node).status().counters['txnsBackdated']),
        0,
      );
    const before = backdated();
    expect(await race()).toBe('COMMIT');
    expect(backdated()).toBe(before + 1);
    expect(await run(observer, STATES)).toBe('SELECT 2 busy ready');
  });

  it('is not backdated if the session has turned that off, or holds an advisory lock', async () => {
    expect(await race(undefined, 'SET LOCAL backdate_commits = off')).toBe('40001');
    await reset();
    expect(await race(undefined, 'SELECT pg_advisory_xact_lock(1)')).toBe('40001');
    await reset();
    expect(await race(undefined, 'NOTIFY unheard')).toBe('40001');
    await reset();
    expect(await race(undefined, 'CREATE TABLE more (id int)')).toBe('40001');
  });

  it('is ordered before a write to another read, and after a scan that found nothing', async () => {
    await run(producer, `${START}; INSERT INTO notes VALUES (1)`);
    await at.all(worker, ['BEGIN', "SELECT count(*) FROM jobs WHERE state = 'busy'"]);
    expect(await run(worker, SCAN.replace('NOWAIT', 'SKIP LOCKED'))).toBe('SELECT 0');
    await at.all(producer, [ADD, "UPDATE jobs SET state = 'done' WHERE id = 1"]);
    expect(await run(worker, 'DELETE FROM notes WHERE id = 1; COMMIT')).toBe('DELETE 1; COMMIT');
  });

  it('stays hidden from a snapshot that is older than the insert', async () => {
    await at.all(worker, ['BEGIN', SCAN, START]);
    expect(await at.all(observer, ['BEGIN', STATES])).toContain('SELECT 1 ready');
    await run(producer, ADD);
    expect(await at.all(observer, [FIRST])).toEqual(['SELECT 1 ready']);
    expect(await run(worker, 'COMMIT')).toBe('COMMIT');
    expect(await run(observer, STATES)).toBe('SELECT 1 ready');
  });

  it('appears in a snapshot that has seen only the insert so far', async () => {
    const seeJob = async (): Promise<unknown> =>
      at.all(observer, ['BEGIN', 'SELECT FROM jobs WHERE id = 2']);
    const end = await race(seeJob);
    // A range that has not seen the insert does not hold back follower reads.
    if (end === 'COMMIT' || layout(at).length < 3) {
      expect(end).toBe('COMMIT');
      expect(await run(observer, FIRST)).toBe('SELECT 1 busy');
    } else expect(await run(observer, FIRST)).toBe('SELECT 1 ready');
  });

  it.each([
    ['a scan', [STATES]],
    ['a latest read', [FIRST]],
    ['a snapshot read', ['BEGIN', FIRST]],
    ['a second read of a snapshot', ['BEGIN', 'SELECT FROM notes', FIRST]],
  ])('aborts once %s has seen its old row after the insert', async (__, reads) => {
    const observe = async (): Promise<unknown> => at.all(observer, reads);
    expect(await race(observe)).toBe('40001');
    await reset();
    expect(await withBroken('TXN-24', () => race(observe))).toBe('COMMIT');
  });

  it.each([
    ['committed', 'INSERT INTO notes VALUES (1); COMMIT'],
    ['moved its snapshot', 'SELECT FROM jobs WHERE id = 2 FOR SHARE'],
  ])('aborts once an earlier reader of its row has %s', async (__, last) => {
    await at.all(observer, ['BEGIN', FIRST]);
    expect(await race(() => run(observer, last))).toBe('40001');
  });

  it('aborts if the producer has read its row', async () => {
    await at.all(worker, ['BEGIN', SCAN, START]);
    await run(producer, 'INSERT INTO jobs SELECT 2, state FROM jobs WHERE id = 1');
    expect(await run(worker, 'COMMIT')).toBe('40001');
  });

  it('aborts if a row program has relied on a row that it deletes', async () => {
    await run(
      producer,
      'CREATE TABLE parts (id int PRIMARY KEY, note int REFERENCES notes INITIALLY DEFERRED)',
    );
    await run(producer, 'INSERT INTO notes VALUES (1)');
    const refer = async (): Promise<unknown> =>
      expect(await run(producer, 'INSERT INTO parts VALUES (1, 1)')).toBe('INSERT 0 1');
    expect(await race(refer, 'DELETE FROM notes WHERE id = 1')).toBe('40001');
    await run(producer, 'DROP TABLE parts');
  });

  it('lets only one of two workers commit if each writes what the other has scanned', async () => {
    const scan = "SELECT FROM jobs WHERE state = 'late' FOR UPDATE";
    for (const client of [worker, observer]) await at.all(client, ['BEGIN', scan]);
    await run(producer, "INSERT INTO jobs VALUES (2, 'late')");
    expect(await run(worker, "INSERT INTO jobs VALUES (3, 'late'); COMMIT")).toMatch(/COMMIT$/);
    expect(await run(observer, "INSERT INTO jobs VALUES (4, 'late'); COMMIT")).toBe('40001');
  });

  it('holds back closed timestamps only for a while', async () => {
    expect(await race(() => at.world.run(1500))).toBe('COMMIT');
    await reset();
    expect(await race(() => at.world.run(4000))).toBe('40001');
  });
});

describe('the tallies workload', () => {
  it.each([
    { name: 'feeds', seed: 27, hasFeeds: true, faults: [] },
    {
      name: 'splits and new leaders',
      seed: 2,
      hasFeeds: false,
      faults: ['split', 'transfer', 'shuffle'],
    },
  ] as const)('finds no anomaly with $name', async ({ seed, hasFeeds, faults }) => {
    const options = { hasFeeds, faults, minutes: 0.1, calmMs: 1000, thinkMs: THINK_MIN_MS };
    let missing: Probe[] = ['commit: was backdated', 'commit: a later read prevented backdating'];
    // Not every run backdates a commit.
    for (let next: number = seed; missing.length > 0 && next < seed + 10; next++) {
      const run = await simulate({ ...options, seed: next, nodes: 3, workloads: [tallies()] });
      expect(run.failure).toBeUndefined();
      missing = missing.filter((probe) => ![...run.reached].includes(probe));
    }
    expect(missing).toEqual([]);
  });
});
