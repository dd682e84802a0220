/**
 * Checks that long lists and scripts are parsed, bound and planned incrementally, with the same results as short ones.
 */
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { RowEnv } from '../../../../sql/compile/row-env.ts';
import { findLongLists } from '../../../../sql/parser/grammar/long-lists.ts';
import { scan } from '../../../../sql/parser/lexer/scanner.ts';
import { runToCompletion } from '../../../../base/work.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { StatementNames } from '../../../../sql/session/catalog/planner-names.ts';
import {
  VirtualTime,
  linesOf,
  makeHarness,
  sessionWith,
  virtualEnv,
} from '../../../support/sql-harness.ts';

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

  it('compiles rows once, however often a subquery reads them', async () => {
    const rows = list((i) => `(${i} + 1)`);
    const inner = `SELECT max(column1 + id) FROM (VALUES ${rows}) v`;
    const compile = vi.spyOn(RowEnv.prototype, 'compile');
    expect(await linesOf(session, `SELECT sum((${inner})) FROM t WHERE id < 4`)).toEqual(['2406']);
    const { length } = compile.mock.calls;
    compile.mockRestore();
    expect(length).toBeLessThan(1200);
  });

  it('EXECUTE runs the text that it parsed, although parsing yields', async () => {
    // Each evaluation gives a text of another length. PREPARE slices its query out of the text, so a second evaluation
    // would break it.
    const text = `repeat(' ', (random() * 1000)::int) || 'PREPARE e AS SELECT 1' || repeat(';', 17000)`;
    expect(await linesOf(session, `DO $$ BEGIN EXECUTE ${text}; END $$; EXECUTE e`)).toEqual(['1']);
  });
});

it("does not pre-parse an array's inner lists, which would build a syntax error for each array", () => {
  expect(runToCompletion(findLongLists(scan(`ARRAY[${list((i) => `[${i}]`)}]`)))).toEqual([]);
});

/** Returns how often a statement yields before it fails, when every clock reading ends the time slice. */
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

it('does not cache a plan if a role was revoked during binding', async () => {
  const harness = makeHarness();
  const [admin, user] = [await harness.open(), await harness.open()];
  await linesOf(
    admin,
    'CREATE TABLE t (a int); CREATE ROLE g; CREATE ROLE r IN ROLE g; GRANT INSERT ON t TO g',
  );
  await linesOf(user, 'SET ROLE r; INSERT INTO t VALUES (abs(1))');
  let nowMs = 0;
  vi.spyOn(harness.time, 'nowMs', 'get').mockImplementation(() => (nowMs += 2));
  let revoked: Promise<unknown> | undefined;
  // Revoke the role in mid-bind. The binder reads the privileges at its start, and again for the function call in the
  // last row.
  const spy = vi.spyOn(StatementNames.prototype, 'relation');
  spy.mockImplementationOnce(function (this: StatementNames, schema, name) {
    spy.mockRestore();
    revoked = Promise.resolve().then(() => linesOf(admin, 'REVOKE g FROM r'));
    return this.relation(schema, name);
  });
  const sql = `INSERT INTO t VALUES ${list(() => '(1)')}, (abs(1))`;
  await Promise.allSettled([linesOf(user, sql)]);
  await revoked;
  await expect(linesOf(user, sql)).rejects.toMatchObject({ sqlState: '42501' });
});
