/** Tests what a SKIP LOCKED scan depends on (TXN-23): everything that it read, with exceptions below SERIALIZABLE. */
import { beforeAll, describe, expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const LAYOUTS = {
  'without an index': [],
  'with an index': ['CREATE INDEX ON jobs (state, rank)'],
  'split over ranges': ['CREATE INDEX ON jobs (state)', 'ALTER TABLE jobs SPLIT AT VALUES (25)'],
};
const READY = "SELECT id FROM jobs WHERE state = 'ready'";
const claim = (limit: number): string =>
  `${READY} ORDER BY rank LIMIT ${limit} FOR UPDATE SKIP LOCKED`;
const add = (id: number): string => `INSERT INTO jobs VALUES (${id}, 'ready', ${id})`;
const finish = (id: number): string => `UPDATE jobs SET state = 'done' WHERE id = ${id}`;

describe.each(Object.entries(LAYOUTS))('SKIP LOCKED on a table %s', (_, layout) => {
  let at: Setting;
  let ann: Client;
  let ben: Client;
  const run = async (client: Client, text: string): Promise<string> =>
    at.world.settle(client.run(text));

  async function fill(...ids: number[]): Promise<void> {
    await at.all(ben, ['ROLLBACK']);
    await at.all(ann, ['ROLLBACK', 'DELETE FROM jobs; UPDATE flag SET n = 0', ...ids.map(add)]);
  }

  /** Ann scans and then raises the flag. Meanwhile Ben, who has seen the flag down, runs `change`. */
  async function skew(scan: string, change: string, also = 'SELECT'): Promise<string> {
    // `setval` rules out a replay. An index entry whose row is in another range cannot be filtered, and needs one.
    const first = layout.length < 2 ? "SELECT setval('once', 1)" : 'SELECT';
    await at.all(ann, ['BEGIN', first, scan]);
    expect(await run(ben, `BEGIN; SELECT n FROM flag; ${change}; COMMIT`)).toMatch(/COMMIT$/);
    return (await run(ann, `${also}; UPDATE flag SET n = 1; COMMIT`)).replace(/.*; /, '');
  }

  beforeAll(async () => {
    at = await Setting.start(1);
    ann = await at.world.settle(at.connect(at.others[0]));
    ben = await at.world.settle(at.connect(at.leader));
    await at.all(ann, [
      'CREATE TABLE flag (id int PRIMARY KEY, n int); INSERT INTO flag VALUES (1, 0)',
      'CREATE TABLE jobs (id int PRIMARY KEY, state text, rank int); CREATE SEQUENCE once',
      ...layout,
    ]);
    for (const client of [ann, ben]) await run(client, 'SET read_reservations = off');
  });

  it.each([
    ['no limit', [10], `${READY} FOR UPDATE SKIP LOCKED`],
    ['no row', [], claim(1)],
    ['a shared lock', [10], `${READY} ORDER BY rank LIMIT 1 FOR SHARE SKIP LOCKED`],
  ])('conflicts with a new row, given %s', async (__, ids, scan) => {
    await fill(...ids);
    expect(await skew(scan, add(5))).toBe('40001');
    await fill(...ids);
    expect(await withBroken('TXN-23', () => skew(scan, add(5)))).toBe('COMMIT');
  });

  it('conflicts with an update of a row that its condition rejected', async () => {
    await fill(10);
    await run(ann, finish(10));
    expect(await skew(claim(1), "UPDATE jobs SET state = 'ready' WHERE id = 10")).toBe('40001');
  });

  it('does not conflict with changes to the rows that it skipped', async () => {
    await fill(10, 20, 30);
    await at.all(ben, ['BEGIN', 'SELECT FROM jobs WHERE id IN (10, 30) FOR UPDATE']);
    await at.all(ann, ['BEGIN', 'SELECT random()']);
    expect(await run(ann, `${READY} FOR UPDATE SKIP LOCKED`)).toBe('SELECT 1 20');
    await at.all(ben, [
      'SELECT n FROM flag',
      finish(10),
      'DELETE FROM jobs WHERE id = 30',
      'COMMIT',
    ]);
    const counters = await at.counted(at.others[0], async () => {
      expect(await ann.run('UPDATE flag SET n = 1; COMMIT')).toBe('UPDATE 1; COMMIT');
    });
    expect(counters['txnReplays']).toBe(0);
  });

  describe('at a requested SERIALIZABLE', () => {
    /** Ben has seen the flag down, and holds row 10 while Ann scans. He ends first, and Ann then raises the flag. */
    async function skip(scan: string, ...end: string[]): Promise<string> {
      await fill(10, 20);
      await at.all(ben, ['BEGIN', 'SELECT FROM jobs, flag WHERE jobs.id = 10 FOR UPDATE OF jobs']);
      await at.all(ann, ['BEGIN ISOLATION LEVEL SERIALIZABLE']);
      expect(await run(ann, scan)).toBe('SELECT 1 20');
      await at.all(ben, end);
      return (await run(ann, 'UPDATE flag SET n = 1; COMMIT')).replace(/.*; /, '');
    }
    const SCAN = `${READY} FOR UPDATE SKIP LOCKED`;
    // No read filter and no index notices this change.
    const TOUCH = 'UPDATE jobs SET rank = rank + (SELECT n FROM flag) WHERE id = 10';

    it.each([SCAN, claim(1), `${READY} FOR SHARE SKIP LOCKED`])(
      'conflicts with any change of a row that it skipped: %s',
      async (scan) => {
        expect(await skip(scan, TOUCH, 'COMMIT')).toBe('40001');
      },
    );

    it('has write skew if that rule is broken', async () => {
      expect(await withBroken('TXN-23 skipped', () => skip(SCAN, TOUCH, 'COMMIT'))).toBe('COMMIT');
    });

    it('commits if the skipped row stays unchanged, or a replay gives the same rows', async () => {
      expect(await skip(SCAN, 'COMMIT')).toBe('COMMIT');
      expect(await skip(SCAN, TOUCH, 'ROLLBACK')).toBe('COMMIT');
      expect(await skip(claim(1), finish(10), 'COMMIT')).toBe('COMMIT');
    });

    it('does not wait for a skipped row when it runs again', async () => {
      for (let i = 0; i < 3; i++) expect(await skip(SCAN, TOUCH, 'COMMIT')).toBe('40001');
      await at.all(ben, ['BEGIN', TOUCH]);
      await at.all(ann, ['BEGIN ISOLATION LEVEL SERIALIZABLE']);
      const counters = await at.counted(at.others[0], async () => {
        expect(await ann.run(SCAN)).toBe('SELECT 1 20');
      });
      expect(counters['txnsHeldBack']).toBe(0);
    });
  });

  it('lets a claim miss a new row', async () => {
    await fill(10);
    expect(await skew(claim(3), add(5), finish(10))).toBe('COMMIT');
  });

  it('makes no such exception if the client asks for SERIALIZABLE', async () => {
    await fill(10);
    await run(ann, 'SET default_transaction_isolation = serializable');
    const end = await skew(claim(3), add(5), finish(10));
    await run(ann, 'RESET default_transaction_isolation');
    expect(end).toBe('40001');
  });

  it('ends that exemption if the transaction writes another row of the table', async () => {
    await fill(10);
    expect(await skew(claim(3), add(20), add(40))).toBe('40001');
    await fill(10);
    expect(await skew(claim(1), add(5), add(40))).toBe('40001');
    await fill(10, 30);
    expect(await skew(claim(1), `${add(20)}; ${finish(30)}`, add(40))).toBe('COMMIT');
    await fill(10, 30);
    await run(ann, 'UPDATE jobs SET rank = 0');
    expect(await skew(claim(1), finish(30), add(40))).toBe('COMMIT');
  });

  it('validates the time over which the snapshot moved while the claim was exempt', async () => {
    await fill(10);
    await at.all(ann, ['BEGIN', claim(3)]);
    await run(ben, `${add(20)}; UPDATE flag SET n = 1`);
    expect(await run(ann, 'SELECT n FROM flag WHERE id = 1 FOR UPDATE')).toBe('SELECT 1 1');
    expect(await run(ann, `${add(40)}; COMMIT`)).toBe('40001');
  });

  it('keeps the filter of another read of the same table', async () => {
    const limited = `${READY} AND (SELECT count(*) FROM jobs WHERE state = 'busy') < 1
      LIMIT 3 FOR UPDATE SKIP LOCKED`;
    await fill(10);
    expect(await skew(limited, add(20), finish(10))).toBe('COMMIT');
    await fill(10);
    expect(await skew(limited, "INSERT INTO jobs VALUES (20, 'busy')", finish(10))).toBe('40001');
  });

  it.each([
    finish(10),
    'DELETE FROM jobs WHERE id = 10',
    'UPDATE jobs SET rank = 99 WHERE id = 10',
  ])('sees all of a transaction that has run: %s', async (change) => {
    for (const scan of [claim(1), `${READY} ORDER BY rank LIMIT 1 FOR SHARE SKIP LOCKED`]) {
      await fill(10, 20);
      await at.all(ann, ['BEGIN', 'SELECT FROM flag WHERE id = 2']);
      await run(ben, `${change}; UPDATE flag SET n = 1`);
      expect(await at.all(ann, [scan, 'SELECT n FROM flag'])).toEqual([
        'SELECT 1 20',
        'SELECT 1 1',
      ]);
    }
  });
});
