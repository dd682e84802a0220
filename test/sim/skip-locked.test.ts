/**
 * Tests a job queue from which many workers take jobs with SKIP LOCKED, both at the leader's node and at other nodes.
 */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { TICK_MS } from '../../base/responsive-clock.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const JOBS = 400;
const WORKERS = 12;
const WANTED = "state = 'new' ORDER BY id";

interface Tally {
  readonly done: number[];
  readonly errors: string[];
  /** Highest latency of a statement that takes jobs, in virtual milliseconds. */
  slowestMs: number;
  transactions: number;
}

async function start(): Promise<Setting> {
  const at = await Setting.start(1);
  const admin = await at.world.settle(at.connect(at.leader));
  await at.all(admin, [
    'CREATE TABLE jobs (id int PRIMARY KEY, state text)',
    `INSERT INTO jobs SELECT i, 'new' FROM generate_series(1, ${JOBS}) i`,
  ]);
  return at;
}

/** Takes and completes jobs until the query finds none. */
async function work(at: Setting, client: Client, limit: number, tally: Tally): Promise<void> {
  for (;;) {
    await client.run('BEGIN');
    const from = at.world.nowMs;
    const output = await client.run(
      `SELECT id FROM jobs WHERE ${WANTED} LIMIT ${limit} FOR UPDATE SKIP LOCKED`,
    );
    tally.slowestMs = Math.max(tally.slowestMs, at.world.nowMs - from);
    tally.transactions++;
    const ids = output.split(' ').slice(2).map(Number);
    if (ids.length > 0) {
      await client.run(`UPDATE jobs SET state = 'done' WHERE id IN (${ids.join()})`);
    }
    const end = await client.run('COMMIT');
    if (end !== 'COMMIT') tally.errors.push(`${output}: ${end}`);
    else if (output === 'SELECT 0') return;
    else tally.done.push(...ids);
  }
}

function lockRequests({ cluster }: Setting): number {
  return cluster.machines.reduce((sum, { node }) => {
    const { counters } = must(node).status();
    return sum + (counters['rangeLocksLocal'] ?? 0) + (counters['rangeLocksRemote'] ?? 0);
  }, 0);
}

describe('SKIP LOCKED', () => {
  it.each([1, 3])(
    'gives each of many workers unlocked rows without waiting, %d at a time',
    async (limit) => {
      const at = await start();
      const nodes = [at.leader, ...at.others];
      const workers = await at.world.settle(
        Promise.all(Array.from({ length: WORKERS }, (_, i) => at.connect(must(nodes[i % 3])))),
      );
      const tally: Tally = { done: [], errors: [], slowestMs: 0, transactions: 0 };
      const before = lockRequests(at);
      await at.world.settle(Promise.all(workers.map((client) => work(at, client, limit, tally))));
      expect(tally.errors).toEqual([]);
      expect(tally.done.sort((a, b) => a - b)).toEqual(
        Array.from({ length: JOBS }, (_, i) => i + 1),
      );
      expect(tally.slowestMs).toBeLessThan(TICK_MS / 2);
      expect((lockRequests(at) - before) / tally.transactions).toBeLessThan(4);
    },
  );

  it('skips thousands of locked rows in a few requests, and skips no unlocked row', async () => {
    const at = await start();
    const [one, two] = at.others;
    const holder = await at.world.settle(at.connect(one));
    await at.all(holder, ['BEGIN', `SELECT id FROM jobs WHERE id < ${JOBS} FOR UPDATE`]);
    const worker = await at.world.settle(at.connect(two));
    const take = `SELECT id FROM jobs WHERE ${WANTED} LIMIT 2 FOR UPDATE SKIP LOCKED`;
    const before = lockRequests(at);
    expect(await at.all(worker, [take])).toEqual([`SELECT 1 ${JOBS}`]);
    expect(lockRequests(at) - before).toBeLessThan(5);
    // Once ROLLBACK or COMMIT has returned, every other session must find the rows unlocked.
    for (const end of ['ROLLBACK', 'COMMIT']) {
      expect(await at.all(holder, [end])).toEqual([end]);
      expect(await at.all(worker, [take])).toEqual(['SELECT 2 1 2']);
      await at.all(holder, ['BEGIN', 'SELECT id FROM jobs FOR UPDATE']);
    }
  });

  it('does not mistake an in-progress two-range commit for a lock', async () => {
    const at = await start();
    const [one, two] = at.others;
    const holder = await at.world.settle(at.connect(one));
    const worker = await at.world.settle(at.connect(two));
    await at.all(holder, ['ALTER TABLE jobs SPLIT AT VALUES (200)']);
    await at.all(holder, [`ALTER RANGE 2 TRANSFER LEADER TO ${one}`]);
    await at.world.run(1000);
    const change = "UPDATE jobs SET state = 'new' WHERE id IN (1, 300)";
    for (let i = 0; i < 10; i++) {
      expect(await at.all(holder, ['BEGIN', change, 'COMMIT'])).toEqual([
        'BEGIN',
        'UPDATE 2',
        'COMMIT',
      ]);
      const rows = 'SELECT id FROM jobs WHERE id IN (1, 300) FOR UPDATE';
      expect(await at.all(worker, [`${rows} NOWAIT`])).toEqual(['SELECT 2 1 300']);
      expect(await at.all(holder, ['BEGIN', change, 'COMMIT'])).toContain('COMMIT');
      expect(await at.all(worker, [`${rows} SKIP LOCKED`])).toEqual(['SELECT 2 1 300']);
    }
  });
});
