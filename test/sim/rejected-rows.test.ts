/** Tests that a statement keeps the locks of the rows that it accepts, and no new lock on the others. */
import { beforeAll, describe, expect, it } from 'vitest';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const MISS = 'UPDATE t SET n = 0 WHERE id = 1 AND v = 0';
/** Statements of a block, and the rows that they leave locked. A `~` marks a lock that can be shared. */
const CASES: readonly (readonly [statements: string, locked: string])[] = [
  [MISS, ''],
  ['UPDATE t SET n = 0 WHERE id = 1 AND v = 1', '1'],
  ['DELETE FROM t WHERE id = 1 AND v = 0', ''],
  ['SELECT FROM t WHERE id = 1 AND v = 0 FOR UPDATE', ''],
  ['SELECT FROM t WHERE id = 1 AND v = 1 FOR UPDATE', '1'],
  ['SELECT FROM t WHERE id IN (1, 2, 3) AND v = 2 FOR SHARE', '~2'],
  ['UPDATE t SET n = 0 WHERE id IN (1, 2, 3) AND v > 1', '2 3'],
  ['DELETE FROM t WHERE (id = 1 AND v = 0) OR (id = 3 AND v = 3)', '3'],
  ['UPDATE t SET n = 0 WHERE id = 1 AND row_revision = 1', ''],
  ['SELECT FROM t WHERE id IN (1, 2) AND is_two(v) FOR UPDATE', '2'],
  ['DELETE FROM t WHERE id = 1 AND v = (SELECT max(v) FROM t)', ''],
  ['DELETE FROM t WHERE id = 1 AND EXISTS (SELECT FROM t u WHERE u.v < t.v)', ''],
  [`DO $$ BEGIN ${MISS}; END $$`, ''],
  [`DO $$ BEGIN ${MISS}; PERFORM FROM t WHERE v = 1 FOR UPDATE SKIP LOCKED; END $$`, '1'],
  [`SELECT FROM t WHERE id = 1 FOR UPDATE|${MISS}`, '1'],
  [`SELECT FROM t WHERE id = 1 FOR SHARE|${MISS}`, '~1'],
  [`${MISS}|SELECT FROM t WHERE id = 1 FOR NO KEY UPDATE`, '1'],
  [`SELECT FROM t WHERE id = 1 FOR SHARE|SAVEPOINT s|${MISS}|ROLLBACK TO s`, '~1'],
  [
    'DECLARE c CURSOR FOR SELECT FROM t WHERE id IN (1, 2, 3) AND NOT is_two(v) FOR UPDATE|FETCH c|FETCH c',
    '1 3',
  ],
];

describe.each([
  ['always', 'locking'],
  ['always', 'optimistic'],
  ['off', 'locking'],
])('with row programs %s in the mode %s', (programs, mode) => {
  let at: Setting;
  let one: Client;
  let two: Client;

  async function run(client: Client, ...texts: string[]): Promise<string[]> {
    const output = await at.all(client, texts);
    expect(output.filter((each) => /^\d/.test(each))).toEqual([]);
    return output;
  }

  async function lockedRows(): Promise<string> {
    await at.world.run(20);
    const [unlocked = '', shareable = ''] = await run(
      two,
      ...['UPDATE', 'SHARE'].map((how) => `SELECT '#' || id FROM t FOR ${how} SKIP LOCKED`),
    );
    return [1, 2, 3]
      .filter((id) => !unlocked.includes(`#${id}`))
      .map((id) => (shareable.includes(`#${id}`) ? `~${id}` : id))
      .join(' ');
  }

  beforeAll(async () => {
    at = await Setting.startUnsealed(1);
    one = await at.world.settle(at.connect(at.others[0]));
    two = await at.world.settle(at.connect(at.others[1]));
    await run(
      one,
      `CREATE TABLE t (id int PRIMARY KEY, v int, n int) WITH (concurrency_mode = ${mode})`,
      'INSERT INTO t VALUES (1, 1, 0), (2, 2, 0), (3, 3, 0)',
      'ALTER TABLE t SPLIT AT VALUES (3)',
      'CREATE FUNCTION is_two(v int) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RETURN v = 2; END $$',
      `SET row_programs = ${programs}; SET read_reservations = off`,
    );
  });

  it.each(CASES)('%s', async (statements, expected) => {
    await run(one, 'BEGIN', 'SELECT FROM t WHERE id = 2', ...statements.split('|'));
    const locked = await lockedRows();
    await run(one, 'ROLLBACK');
    expect(locked).toBe(expected);
  });

  it('a scan releases a row that matched only at its first snapshot', async () => {
    await run(one, 'BEGIN', 'SELECT FROM t WHERE id = 2');
    await run(two, 'UPDATE t SET n = 5 WHERE id = 1');
    await run(one, 'SELECT FROM t WHERE n = 0 FOR UPDATE');
    expect(await lockedRows()).toBe('2 3');
    await run(one, 'ROLLBACK');
  });

  it.each([
    [7, 'COMMIT'],
    [0, '40001'],
  ])('a rejected row is still validated: a change to %i gives %s', async (v, outcome) => {
    await run(one, 'BEGIN', MISS, 'UPDATE t SET n = n + 1 WHERE id = 2');
    await run(two, `UPDATE t SET v = ${v}, n = (SELECT n FROM t WHERE id = 2) WHERE id = 1`);
    expect(await at.all(one, ['COMMIT'])).toEqual([outcome]);
  });
});
