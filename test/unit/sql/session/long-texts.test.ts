/** Long lists and scripts are parsed, bound and planned in parts, and give the same results as short ones. */
import { beforeAll, describe, expect, it } from 'vitest';
import type { Session } from '../../../../sql/session/session-api.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../../support/sql-harness.ts';

function list(item: (i: number) => string, count = 600, separator = ', '): string {
  return Array.from({ length: count }, (_, i) => item(i)).join(separator);
}

const NUMBERS = list(String);
const ROWS = list((i) => `(${i})`);

describe('results', () => {
  let session: Session;

  beforeAll(async () => {
    session = await sessionWith(virtualEnv(new VirtualTime()), {});
    await linesOf(
      session,
      `CREATE TABLE t (id int PRIMARY KEY, k serial, s text);
       INSERT INTO t VALUES ${list((i) => `(${i}, DEFAULT, 'v' || ${i})`, 1200)}`,
    );
  });

  const count = (condition: string): string => `SELECT count(*) FROM t WHERE ${condition}`;
  const sum = (rows: string): string => `SELECT sum(column1) FROM (VALUES ${rows}) v`;

  it.each([
    ['defaults', 'SELECT max(k), max(s) FROM t', '1200|v999'],
    ['keys', count(`id IN (${list((i) => `${i % 1100}`, 1500)}, NULL, 99999999999)`), '1100'],
    ['NOT IN with NULL', count(`id NOT IN (${NUMBERS}, NULL)`), '0'],
    ['a column among the items', count(`id IN (${NUMBERS}, k - 1)`), '1200'],
    ['many lists', count(list((i) => `id IN (${NUMBERS}, ${600 + i})`, 18, ' OR ')), '618'],
    ['a late wider type', sum(`${ROWS}, (1.5), (NULL), ('3')`), '179704.5'],
    ['similar lists', `SELECT (${sum(ROWS)}), (${sum(`${ROWS}, (1)`)})`, '179700|179701'],
    ['an outer column', `SELECT (${sum(`${ROWS}, (id)`)}) FROM t WHERE id = 7`, '179707'],
    ['a parameter', `PREPARE p AS ${sum(`${ROWS}, ($1)`)}; EXECUTE p (5)`, '179705'],
    ['nested arrays', `SELECT array_dims(ARRAY[${list((i) => `[${i}, 1]`)}])`, '[1:600][1:2]'],
  ])('%s', async (_name, sql, expected) => {
    expect(await linesOf(session, sql)).toEqual([expected]);
  });

  it.each([
    ['a trailing comma', `SELECT ARRAY[${NUMBERS},]`, '42601'],
    ['a bad literal', count(`id IN (${NUMBERS}, 'x')`), '22P02'],
    ['an uneven row', `VALUES ${ROWS}, (1, 2)`, '42601'],
    ['an unrelated type', `VALUES ${ROWS}, (true)`, '42804'],
  ])('%s', async (_name, sql, sqlState) => {
    await expect(linesOf(session, sql)).rejects.toMatchObject({ sqlState });
  });
});

/** How often a statement yields before it fails, if each look at the clock ends the time slice. */
async function yieldsBeforeError(sql: string): Promise<number> {
  const env = virtualEnv(new VirtualTime());
  let nowMs = 0;
  let turns = 0;
  const defer = (fn: () => void): void => {
    turns++;
    env.scheduler.defer(fn);
  };
  const clock = { ...env.clock, monotonicMs: () => (nowMs += 2) };
  const session = await sessionWith({ ...env, clock, scheduler: { ...env.scheduler, defer } }, {});
  await expect(linesOf(session, sql)).rejects.toHaveProperty('position');
  return turns;
}

const LONG_ROWS = list((i) => `(${i})`, 4000);

it.each([
  ['parsing a script', `${list((i) => `SELECT ${i}`, 4000, '; ')} FROM`],
  ['parsing a list', `VALUES ${LONG_ROWS} FROM`],
  ['binding a list', `SELECT missing FROM (VALUES ${list((i) => `(${i})`, 2000)}) v`],
])('%s yields', async (_name, sql) => {
  expect(await yieldsBeforeError(sql)).toBeGreaterThan(30);
});
