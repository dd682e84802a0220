/** Checks that an unnamed statement that is parsed again reuses its plan, but only while that plan is valid. */
import { expect, it } from 'vitest';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

const READ = 'SELECT * FROM t WHERE k = 1';

async function run(session: Session, text: string): Promise<void> {
  await session.simpleQuery(text, new CollectingSink(() => session.format()));
}

/** Sends the messages of a driver. Returns the values of the result, or the SQLSTATE. */
async function unnamed(session: Session, text: string): Promise<string> {
  const sink = new CollectingSink(() => session.format());
  try {
    await session.parse('', text, []);
    session.bind('', '', []);
    await session.describePortal('');
    await session.execute('', 0, true, sink);
    return sink.results.flatMap(({ rows }) => rows.flat()).join(' ');
  } catch (error) {
    if (error instanceof SqlError) return error.sqlState;
    throw error;
  } finally {
    await session.sync();
  }
}

const SCHEMA = `CREATE TABLE t (k int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'public');
  CREATE SCHEMA s; CREATE TABLE s.t (k int PRIMARY KEY); INSERT INTO s.t VALUES (1);
  CREATE ROLE reader; GRANT SELECT ON t TO reader; CREATE ROLE stranger`;

it('takes a single-row route from its first execution, in any session', async () => {
  const harness = makeHarness();
  const [one, other] = [await harness.open(), await harness.open()];
  await run(one, SCHEMA);
  const before = harness.counters.routeLatestRow;
  for (const session of [one, one, other]) expect(await unnamed(session, READ)).toBe('1 public');
  expect(harness.counters.routeLatestRow - before).toBe(3);
});

it.each([
  ['own', 'SET ROLE stranger', '42501'],
  ['own', 'SET search_path = s', '1'],
  ['own', 'RESET ROLE; CREATE TEMP TABLE t AS SELECT 1 AS k, 7 AS v', '1 7'],
  ['own', 'RESET ROLE; BEGIN; ALTER TABLE t ADD w int DEFAULT 7', '1 public 7'],
  ['other', 'REVOKE SELECT ON t FROM reader', '42501'],
  ['other', 'ALTER TABLE t ENABLE ROW LEVEL SECURITY', ''],
  ['other', 'ALTER TABLE t ADD w int DEFAULT 7', '1 public 7'],
  ['other', 'DROP TABLE t', '42P01'],
] as const)('follows a change in the %s session: %s', async (where, change, expected) => {
  const harness = makeHarness();
  const sessions = { own: await harness.open(), other: await harness.open() };
  const { own } = sessions;
  await run(own, SCHEMA);
  await run(own, 'GRANT USAGE ON SCHEMA s TO reader; GRANT SELECT ON s.t TO reader');
  await run(own, 'SET ROLE reader');
  for (let i = 0; i < 3; i++) expect(await unnamed(own, READ)).toBe('1 public');
  await run(sessions[where], change);
  for (let i = 0; i < 3; i++) expect(await unnamed(own, READ)).toBe(expected);
});

it('rejects a cached statement without a plan at Parse if the block has failed', async () => {
  const session = await makeHarness().open();
  for (const text of ['BEGIN', 'COMMIT', 'BEGIN']) expect(await unnamed(session, text)).toBe('');
  expect(await unnamed(session, 'SELECT 1 / 0')).toBe('22012');
  await expect(async () => session.parse('', 'BEGIN', [])).rejects.toMatchObject({
    sqlState: '25P02',
  });
  await unnamed(session, 'COMMIT');
  expect(session.status).toBe('I');
});
