/**
 * Checks that a role that has lost a privilege gets 42501, however the statement is run and whatever is cached for it.
 */
import { describe, expect, it } from 'vitest';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

const STATEMENTS = [
  'SELECT b FROM t WHERE a = $1',
  'SELECT count(*) FROM t WHERE b > $1',
  'INSERT INTO t VALUES ($1, 1) ON CONFLICT (a) DO UPDATE SET b = 2',
  'INSERT INTO t VALUES ($1 + nextval($$s$$), 1)',
  'UPDATE t SET b = 7 WHERE a = $1',
  'DELETE FROM t WHERE a = $1',
  'SELECT b FROM t WHERE a = $1 FOR UPDATE',
];

type Run = (session: Session, text: string, value: number) => Promise<void>;

const sinkOf = (session: Session): CollectingSink => new CollectingSink(() => session.format());

async function runText(session: Session, text: string): Promise<void> {
  await session.simpleQuery(text, sinkOf(session));
}

function literal(text: string, value: number): string {
  return text.replace('$1', String(value));
}

async function execute(session: Session, value: number, maxRows: number): Promise<void> {
  try {
    session.bind('', 'p', [value]);
    await session.execute('', maxRows, true, sinkOf(session));
  } finally {
    await session.sync();
  }
}

const WAYS: Readonly<Record<string, Run>> = {
  'a query': (session, text, value) => runText(session, literal(text, value)),
  'several queries': (session, text, value) =>
    runText(session, `SELECT 1; ${literal(text, value)}`),
  'a block': async (session, text, value) => {
    try {
      await runText(session, 'BEGIN');
      await runText(session, literal(text, value));
    } finally {
      await runText(session, 'COMMIT');
    }
  },
  'a prepared statement': (session, _, value) => execute(session, value, 0),
  'a prepared statement in a block': async (session, _, value) => {
    try {
      await runText(session, 'BEGIN');
      await execute(session, value, 0);
    } finally {
      await runText(session, 'COMMIT');
    }
  },
  'a portal with a limit': (session, _, value) => execute(session, value, 1),
  'a pipeline': async (session, _, value) => {
    const each = { statement: 'p', parameters: [value] };
    const errors: (Error | undefined)[] = [];
    await session.pipeline([each, each], {
      begin: () => sinkOf(session),
      end: (error) => {
        errors.push(error instanceof Error ? error : undefined);
        return true;
      },
    });
    if (errors[0] !== undefined) throw errors[0];
  },
  EXECUTE: (session, _, value) => runText(session, `EXECUTE q (${value})`),
  EXPLAIN: (session, text, value) => runText(session, `EXPLAIN ${literal(text, value)}`),
};

const LOSSES: Readonly<Record<string, readonly [grant: string, revoke: string]>> = {
  'privileges on the table': ['GRANT ALL ON t TO u', 'REVOKE ALL ON t FROM u'],
  'the role that has them': ['GRANT g TO u', 'REVOKE g FROM u'],
  'being a superuser': ['ALTER ROLE u SUPERUSER', 'ALTER ROLE u NOSUPERUSER'],
};

async function codeOf(work: Promise<void>): Promise<string> {
  try {
    await work;
    return 'done';
  } catch (error) {
    if (error instanceof SqlError) return error.sqlState;
    throw error;
  }
}

describe.each(Object.keys(LOSSES))('a role that has lost %s', (loss) => {
  const [grant, revoke] = LOSSES[loss] ?? ['', ''];
  it.each(Object.keys(WAYS))('is denied: %s', async (way) => {
    const run = WAYS[way] ?? runText;
    for (const text of STATEMENTS) {
      const harness = makeHarness();
      // Both sessions use the same search path, so that they could share cached plans.
      const parameters = new Map([['search_path', 'public']]);
      const admin = await harness.open(parameters);
      await runText(
        admin,
        `CREATE TABLE t (a int PRIMARY KEY, b int); INSERT INTO t VALUES (1, 1), (2, 2);
        CREATE SEQUENCE s START 100; CREATE ROLE u LOGIN; CREATE ROLE g;
        GRANT ALL ON t TO g; GRANT ALL ON s TO u; ${grant}`,
      );
      const session = await harness.factory.open({
        user: 'u',
        database: 'quorate',
        parameters,
        processId: 1,
        onFatal: () => undefined,
      });
      await session.parse('p', text, [23]);
      await session.sync();
      await runText(session, `PREPARE q (int) AS ${text}`);
      const codes: string[] = [];
      const next = async (value: number): Promise<void> => {
        codes.push(await codeOf(run(session, text, value)));
      };
      // The superuser caches a plan for the same text, which the other session must not be able to use.
      await codeOf(run(admin, literal(text, 3), 3));
      for (const value of [1, 2, 5]) await next(value);
      await runText(admin, revoke);
      for (const value of [1, 2]) await next(value);
      await codeOf(runText(admin, literal(text, 4)));
      await next(1);
      await runText(admin, grant);
      await next(6);
      const [done, denied] = ['done', '42501'];
      expect(codes, text).toEqual([done, done, done, denied, denied, denied, done]);
    }
  });
});

it('applies role settings over node settings, and client settings over both', async () => {
  const harness = makeHarness();
  await runText(
    await harness.open(),
    `CREATE ROLE u LOGIN; ALTER ROLE u SET work_mem = '8MB'; ALTER ROLE u SET TimeZone = 'Europe/Paris';
    ALTER ROLE ALL SET statement_timeout = 7`,
  );
  const session = await harness.factory.open({
    user: 'u',
    database: 'quorate',
    processId: 1,
    onFatal: () => undefined,
    defaults: new Map([
      ['work_mem', '1MB'],
      ['lock_timeout', '9'],
    ]),
    parameters: new Map([['timezone', 'UTC']]),
  });
  const sink = sinkOf(session);
  const names = ['work_mem', 'timezone', 'statement_timeout', 'lock_timeout'];
  await session.simpleQuery(names.map((name) => `SHOW ${name}`).join(';'), sink);
  expect(sink.results.map(({ rows }) => rows[0]?.[0])).toEqual(['8MB', 'UTC', '7ms', '9ms']);
});
