/**
 * Scripts that show the anomaly of each exception, and the isolation levels at which PostgreSQL permits it. One test
 * confirms those levels in PostgreSQL. Another requires that Quorate permits the anomaly at no other level.
 */
import { Connection, errorOf } from './connection.ts';
import type { Exception } from './exceptions.ts';
import { EXCEPTION } from './exceptions.ts';
import type { Server } from './patterns/schedule.ts';
import { requireSuccess } from './player.ts';
import type { Level } from './script.ts';
import { LEVELS } from './script.ts';

export interface Anomaly {
  readonly name: string;
  readonly exception: Exception;
  readonly create: string;
  /**
   * Lines of the form `session: statement => result`. The result is the first value, a command tag or a SQLSTATE. The
   * anomaly has occurred if every line has its result, and the lines without one succeed. `{last}` is the last value.
   */
  readonly script: string;
  readonly inPostgres: readonly Level[];
  /** Why Quorate permits the anomaly at a level at which PostgreSQL does not. */
  readonly beyondPostgres?: string;
  /** The script marks a limit of the exception, so Quorate does not permit its anomaly. */
  readonly isOutside?: boolean;
}

/** The exceptions, or their parts, that no script can show in PostgreSQL. */
export const NO_COUNTERPART: Readonly<Partial<Record<Exception, string>>> = {
  [EXCEPTION.leases]:
    'PostgreSQL has one node, and so needs no leases. The operator must ask for them.',
  [EXCEPTION.pastReads]:
    'PostgreSQL lacks AS OF SYSTEM TIME and `historical_copies`. The client must ask for either.',
};

const BELOW_SERIALIZABLE: readonly Level[] = ['READ COMMITTED', 'REPEATABLE READ'];
const ROWS = `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0);
  CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u VALUES (1, 0)`;
const VIEW = `${ROWS}; CREATE MATERIALIZED VIEW v AS SELECT 1 AS id, count(*) AS n FROM t;
  CREATE UNIQUE INDEX ON v (id); INSERT INTO t VALUES (3, 0)`;

/** The writer has seen the old view, so it is first. But the new view lacks its row. */
const refreshSkew = (how: string): string => `
  a: BEGIN
  a: REFRESH MATERIALIZED VIEW ${how} v
  b: BEGIN
  b: SELECT n FROM v => 2
  b: INSERT INTO t VALUES (4, 0)
  b: COMMIT => COMMIT
  a: COMMIT => COMMIT
  a: SELECT n FROM v => 3`;

/** The transaction with the earlier value commits later. */
const outOfOrder = `
  a: BEGIN
  a: INSERT INTO event (name) VALUES ('a') RETURNING position
  b: SELECT pg_sleep(0.005)
  b: INSERT INTO event (name) VALUES ('b')
  b: SELECT string_agg(name, '') FROM event => b
  a: COMMIT => COMMIT
  a: SELECT string_agg(name, '' ORDER BY position) FROM event => ab`;

export const ANOMALIES: readonly Anomaly[] = [
  {
    name: 'sequence numbers are not in commit order',
    exception: EXCEPTION.sequenceOrder,
    create: 'CREATE TABLE event (position serial, name text)',
    script: outOfOrder,
    inPostgres: LEVELS,
  },
  {
    name: 'a rollback leaves a gap',
    exception: EXCEPTION.sequenceOrder,
    create: 'CREATE SEQUENCE s',
    script: `
      a: BEGIN
      a: SELECT nextval('s') => 1
      a: ROLLBACK
      a: SELECT nextval('s') => 2`,
    inPostgres: LEVELS,
  },
  {
    name: 'times are not in commit order',
    exception: EXCEPTION.clockOrder,
    create: 'CREATE TABLE event (position timestamptz DEFAULT now(), name text)',
    script: outOfOrder,
    inPostgres: LEVELS,
  },
  {
    name: 'a scan leaves out a locked row',
    exception: EXCEPTION.skippedRows,
    create: ROWS,
    script: `
      a: BEGIN
      a: SELECT id FROM t WHERE id = 1 FOR UPDATE => 1
      b: SELECT id FROM t ORDER BY id FOR UPDATE SKIP LOCKED => 2
      a: COMMIT => COMMIT`,
    inPostgres: LEVELS,
  },
  {
    name: 'the change of a skipped row causes no conflict',
    exception: EXCEPTION.skippedRows,
    create: ROWS,
    script: `
      a: BEGIN
      a: SELECT n FROM t WHERE id = 1 FOR UPDATE => 0
      a: UPDATE t SET n = 1 + (SELECT n FROM u) WHERE id = 1 RETURNING n => 1
      b: BEGIN
      b: SELECT id FROM t ORDER BY id FOR UPDATE SKIP LOCKED => 2
      a: COMMIT => COMMIT
      b: UPDATE u SET n = 5
      b: COMMIT => COMMIT`,
    inPostgres: BELOW_SERIALIZABLE,
  },
  {
    name: 'a claim misses a job whose producer has seen the claimed job unchanged',
    exception: EXCEPTION.skippedRows,
    create: ROWS,
    script: `
      a: BEGIN
      a: SELECT id FROM t WHERE n = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED => 1
      b: INSERT INTO t SELECT 0, n FROM t WHERE id = 1 RETURNING n => 0
      a: UPDATE t SET n = 1 WHERE id = 1
      a: COMMIT => COMMIT`,
    inPostgres: BELOW_SERIALIZABLE,
  },
  {
    name: 'NOWAIT, a try lock and a timeout fail because of an open transaction',
    exception: EXCEPTION.lockFailures,
    create: ROWS,
    script: `
      a: BEGIN
      a: SELECT pg_advisory_xact_lock(1) FROM t WHERE id = 1 FOR UPDATE
      b: SELECT FROM t WHERE id = 1 FOR UPDATE NOWAIT => 55P03
      b: SELECT pg_try_advisory_xact_lock(1) => f
      b: SET lock_timeout = 1
      b: DELETE FROM t WHERE id = 1 => 55P03`,
    inPostgres: LEVELS,
  },
  {
    name: 'a block sees two catalogs',
    exception: EXCEPTION.catalogQueries,
    create: ROWS,
    script: `
      a: BEGIN
      a: SELECT count(*) FROM pg_tables WHERE schemaname = current_schema => 2
      b: CREATE TABLE w ()
      a: SELECT count(*) FROM pg_tables WHERE schemaname = current_schema => 3
      a: COMMIT => COMMIT`,
    inPostgres: ['READ COMMITTED'],
  },
  {
    name: 'a block finds no copy, and then makes a change that the copy lacks',
    exception: EXCEPTION.missingNames,
    create: ROWS,
    script: `
      a: BEGIN
      a: SELECT to_regclass('w') IS NULL => t
      a: SAVEPOINT probe
      a: TABLE w => 42P01
      a: ROLLBACK TO probe
      b: CREATE TABLE w AS TABLE u
      a: UPDATE u SET n = 1
      a: COMMIT => COMMIT
      a: SELECT n FROM w => 0`,
    inPostgres: LEVELS,
  },
  {
    name: 'a counter includes a scan that was rolled back',
    exception: EXCEPTION.statistics,
    create: 'CREATE TABLE t (id int)',
    script: `
      a: BEGIN
      a: INSERT INTO t VALUES (1)
      a: SELECT count(*) FROM t => 1
      a: ROLLBACK
      a: DO $$ BEGIN PERFORM pg_stat_force_next_flush(); EXCEPTION WHEN feature_not_supported THEN END $$
      a: SELECT seq_scan > 0 FROM pg_stat_user_tables WHERE relid = 't'::regclass => t`,
    inPostgres: LEVELS,
  },
  {
    name: 'a block calls two definitions of a function',
    exception: EXCEPTION.definitions,
    create: `${ROWS}; CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'`,
    script: `
      a: BEGIN
      a: SELECT f() FROM t => 1
      b: CREATE OR REPLACE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 2'
      a: SELECT f() FROM u => 2
      a: COMMIT => COMMIT`,
    inPostgres: LEVELS,
  },
  {
    name: 'a block loses a privilege that it has used',
    exception: EXCEPTION.definitions,
    create: `${ROWS}; DO $$ BEGIN CREATE ROLE clerk; EXCEPTION WHEN duplicate_object THEN NULL; END $$;
      GRANT SELECT ON t, u TO clerk`,
    script: `
      a: SET ROLE clerk
      a: BEGIN
      a: SELECT count(*) FROM t => 2
      b: REVOKE SELECT ON t FROM clerk
      a: SELECT count(*) FROM u, t => 42501`,
    inPostgres: LEVELS,
  },
  {
    name: 'a block reads a table without a new column, and writes after a reader that has the column',
    exception: EXCEPTION.definitions,
    create: ROWS,
    script: `
      a: BEGIN
      a: SELECT t FROM t WHERE id = 1 => (1,0)
      b: ALTER TABLE t ADD COLUMN extra int
      b: SELECT n FROM u => 0
      a: UPDATE u SET n = 1
      a: COMMIT => COMMIT`,
    inPostgres: [],
    isOutside: true,
  },
  {
    name: 'an imported snapshot lacks an acknowledged commit',
    exception: EXCEPTION.pastReads,
    create: ROWS,
    script: `
      a: BEGIN
      a: SELECT pg_export_snapshot()
      b: DELETE FROM u
      b: BEGIN
      b: SET TRANSACTION SNAPSHOT '{last}'
      b: SELECT count(*) FROM u => 1`,
    inPostgres: ['REPEATABLE READ', 'SERIALIZABLE'],
  },
  {
    name: 'write skew with a concurrent refresh',
    exception: EXCEPTION.concurrentRefresh,
    create: VIEW,
    script: refreshSkew('CONCURRENTLY'),
    inPostgres: BELOW_SERIALIZABLE,
    isOutside: true,
  },
  {
    name: 'a query sees the old view beside a row that the concurrent refresh lacks',
    exception: EXCEPTION.concurrentRefresh,
    create: VIEW,
    script: `
      a: BEGIN
      a: REFRESH MATERIALIZED VIEW CONCURRENTLY v
      b: INSERT INTO t VALUES (4, 0)
      b: SELECT n || ' ' || (SELECT count(*) FROM t) FROM v => 2 4
      a: COMMIT => COMMIT
      a: SELECT n FROM v => 3`,
    inPostgres: BELOW_SERIALIZABLE,
  },
  {
    name: 'write skew with a plain refresh',
    exception: EXCEPTION.concurrentRefresh,
    create: VIEW,
    script: refreshSkew(''),
    inPostgres: [],
    isOutside: true,
  },
  {
    name: 'an update counts a row that is newer than its snapshot',
    exception: EXCEPTION.rowCounts,
    create: ROWS,
    script: `
      a: BEGIN
      a: SELECT n FROM u => 0
      b: UPDATE u SET n = 1; INSERT INTO t VALUES (3, 0)
      a: UPDATE t SET n = n + 1 WHERE id = 3 => UPDATE 1
      a: ROLLBACK`,
    inPostgres: ['READ COMMITTED'],
    beyondPostgres:
      'PostgreSQL never defers an update. Such a block cannot commit, and a set mode disables deferral.',
  },
  {
    name: 'another transaction locks a row after the reply to its update',
    exception: EXCEPTION.unawaitedLocks,
    create: ROWS,
    script: `
      a: BEGIN
      a: SELECT n FROM u
      a: UPDATE t SET n = n + 1 WHERE id = 1 => UPDATE 1
      b: SELECT n FROM t WHERE id = 1 FOR UPDATE NOWAIT => 0
      a: COMMIT => COMMIT`,
    inPostgres: [],
    beyondPostgres:
      'PostgreSQL locks a row before it replies. The commits are still in a serial order.',
  },
];

/** Returns the levels at which the server permits the anomaly, and the results at each level. */
export async function levelsThatPermit(
  server: Server,
  anomaly: Anomaly,
): Promise<{ levels: Level[]; log: string }> {
  const levels: Level[] = [];
  const log: string[] = [];
  for (const [i, level] of LEVELS.entries()) {
    const differences = await play(
      server,
      anomaly,
      level,
      `anomaly_${ANOMALIES.indexOf(anomaly)}_${i}`,
    );
    if (differences.length === 0) levels.push(level);
    log.push(`${level}: ${differences.join('; ') || 'permitted'}`);
  }
  return { levels, log: log.join('\n') };
}

/** Returns the lines that had another result. A session that waits sends its further lines afterward. */
async function play(
  server: Server,
  { create, script }: Anomaly,
  level: Level,
  schema: string,
): Promise<string[]> {
  const connect = async (
    node: number,
    sql: string,
  ): Promise<{ connection: Connection; done: Promise<void> }> => {
    const connection = await Connection.open(server.endpoint(node), schema);
    requireSuccess(
      await connection.query(`SET default_transaction_isolation = '${level}'; ${sql}`),
      sql,
    );
    return { connection, done: Promise.resolve() };
  };
  const a = await connect(
    1,
    `CREATE SCHEMA ${schema}; GRANT USAGE ON SCHEMA ${schema} TO PUBLIC; ${create}`,
  );
  const b = await connect(2, '');
  const differences: string[] = [];
  const busy: object[] = [];
  let last = '';
  for (const line of script.trim().split(/\n\s*/)) {
    const session = line.startsWith('a') ? a : b;
    const [sql = '', expected] = line.slice('a: '.length).split(' => ');
    busy.push(session);
    session.done = session.done.then(async () => {
      const reply = await session.connection.query(sql.replace('{last}', last));
      const { rows = [], tag } = reply.responses.at(-1) ?? {};
      const code = reply.status === undefined ? 'no reply' : errorOf(reply)?.code;
      const result = code ?? rows[0]?.[0] ?? tag;
      last = rows[0]?.[0] ?? last;
      if (expected === undefined ? code !== undefined : result !== expected)
        differences.push(`${sql} gave ${result}`);
      busy.splice(busy.indexOf(session), 1);
    });
    await server.untilBlocked(() => new Set(busy).size);
  }
  await Promise.all([a.done, b.done]);
  for (const { connection } of [a, b]) {
    await connection.query('ROLLBACK');
    connection.close();
  }
  return differences;
}
