/** The kinds of sessions. Each one leaves its state behind for the node to release. They use the objects in `LIVES`. */

export interface SessionLife {
  readonly user?: string;
  readonly isReplication?: boolean;
  readonly statements?: readonly string[];
  /** A statement that is still running when the session ends. */
  readonly unfinished?: string;
  /** The SQLSTATE of the login or of the last statement. */
  readonly failure?: string;
}

export const SESSIONS: readonly SessionLife[] = [
  { user: 'reader', statements: ['TABLE t', "SET app.key = 'a'"] },
  {
    statements: [
      'CREATE TEMP TABLE own (id serial PRIMARY KEY)',
      'INSERT INTO own VALUES (1)',
      'TABLE pg_tables',
    ],
  },
  {
    statements: [
      'PREPARE q AS TABLE t',
      'EXECUTE q',
      'DECLARE c CURSOR WITH HOLD FOR TABLE t',
      'FETCH c',
    ],
  },
  { statements: ['LISTEN channel', 'NOTIFY channel', 'SELECT pg_advisory_lock(pg_backend_pid())'] },
  {
    statements: [
      'BEGIN',
      'SELECT pg_export_snapshot(), txid_current()',
      'SAVEPOINT a',
      'UPDATE t SET n = 2',
    ],
  },
  { statements: ['BEGIN', 'CREATE TABLE uncommitted ()', 'SELECT 1 / 0'], failure: '22012' },
  { statements: ['SET statement_timeout = 10', 'SELECT pg_sleep(60)'], failure: '57014' },
  { statements: ['SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)'], failure: '57P01' },
  { user: 'barred', failure: '28000' },
  {
    statements: ['COPY t TO STDOUT', "SELECT * FROM coord.watch('t', coord.revision(), '10 ms')"],
  },
  {
    isReplication: true,
    statements: ['CREATE_REPLICATION_SLOT changes TEMPORARY LOGICAL pgoutput'],
    unfinished:
      "START_REPLICATION SLOT changes LOGICAL 0/0 (proto_version '1', publication_names 'p')",
  },
];
