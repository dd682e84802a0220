/** Checks that taking a job from a queue table costs the same however many jobs were deleted before it. */
import { describe, expect, it } from 'vitest';
import { Setting } from './setting.ts';

const FIRST = 'ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED';
const QUEUES = {
  'by primary key': [`DELETE FROM jobs WHERE id = (SELECT id FROM jobs ${FIRST})`],
  'by an index, with a status update': [
    `UPDATE jobs SET state = 'running' WHERE id = (SELECT id FROM jobs WHERE state = 'new' ${FIRST})`,
    `DELETE FROM jobs WHERE id = (SELECT id FROM jobs WHERE state = 'running' ${FIRST})`,
  ],
  'in random key order': [
    'DELETE FROM jobs WHERE id = (SELECT id FROM jobs ORDER BY token LIMIT 1 FOR UPDATE SKIP LOCKED)',
  ],
};
const JOBS = 10;

describe('a queue table', () => {
  it.each(Object.entries(QUEUES))('scans past few deleted rows: %s', async (_, take) => {
    const setting = await Setting.start(3, { memoryTableBytes: 300_000, checkpointSpreadMs: 0 });
    const client = await setting.world.settle(setting.connect(setting.others[0]));
    await setting.all(client, [
      'CREATE TABLE jobs (id int PRIMARY KEY, state text, token text)',
      'CREATE INDEX ON jobs (state, id)',
      'CREATE INDEX ON jobs (token)',
    ]);
    let next = 0;
    const insert = (count: number): string =>
      `INSERT INTO jobs SELECT i, 'new', md5(i::text) FROM generate_series(${next + 1}, ${(next += count)}) i`;
    const stepped = (): number =>
      setting.cluster.machines.reduce(
        (sum, { node }) => sum + node!.status().counters.deadKeysScanned!,
        0,
      );
    const work = async (): Promise<number> => {
      const before = stepped();
      for (let job = 0; job < JOBS; job++) {
        const tags = await setting.all(client, [insert(1), ...take]);
        expect(tags.at(-1)).toBe('DELETE 1');
      }
      return (stepped() - before) / JOBS;
    };
    for (let round = 0; round < 2; round++) {
      await setting.all(client, [
        insert(400),
        "UPDATE jobs SET state = 'running'",
        'DELETE FROM jobs',
      ]);
      // The first jobs after a mass deletion still have to scan its tombstones once.
      await work();
      // Each replica that loads a row page scans them once more, at any time, so take the best of three periods.
      const periods = [await work(), await work(), await work()];
      expect(Math.min(...periods)).toBeLessThan(10);
    }
    expect(setting.cluster.fatal).toEqual([]);
  });
});

describe('ten times the churn', () => {
  const READS = [
    'SELECT id FROM jobs ORDER BY due LIMIT 3',
    'SELECT count(*) FROM jobs',
    'SELECT id FROM workers ORDER BY seen LIMIT 1',
    'SELECT sum(seen) FROM workers',
  ];

  it('does not make reads step over more deleted keys', async () => {
    const setting = await Setting.start(3, { memoryTableBytes: 100_000, checkpointSpreadMs: 0 }, 1);
    const client = await setting.world.settle(setting.connect(1));
    await setting.all(client, [
      'CREATE TABLE jobs (id serial PRIMARY KEY, due int); CREATE INDEX ON jobs (due)',
      'INSERT INTO jobs (due) SELECT 1000 + i FROM generate_series(1, 5) i',
      'CREATE TABLE workers (id int PRIMARY KEY, seen int); CREATE INDEX ON workers (seen)',
      'INSERT INTO workers SELECT i, 0 FROM generate_series(1, 20) i',
    ]);
    const stepsAfter = async (rounds: number): Promise<number[]> => {
      for (let round = 0; round < rounds; round++) {
        await setting.all(client, [
          'INSERT INTO jobs (due) SELECT i FROM generate_series(1, 300) i',
          'DELETE FROM jobs WHERE due < 1000',
          ...Array.from({ length: 10 }, () => 'UPDATE workers SET seen = seen + 1'),
        ]);
      }
      // A node steps over new tombstones once.
      await setting.all(client, [...READS, ...READS]);
      const steps: number[] = [];
      for (const read of READS)
        steps.push((await setting.counted(1, () => client.run(read)))['deadKeysScanned']!);
      return steps;
    };
    const [little, much] = [await stepsAfter(3), await stepsAfter(27)];
    expect(await setting.all(client, READS.slice(1))).toEqual([
      'SELECT 1 5',
      'SELECT 1 1',
      'SELECT 1 6000',
    ]);
    for (const [i, steps] of much.entries()) expect(steps).toBeLessThanOrEqual(little[i]!);
  });
});
