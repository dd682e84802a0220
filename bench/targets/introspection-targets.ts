/**
 * Measures catalog introspection of a large schema on Quorate and on PostgreSQL with two standbys. One client runs
 * psql's `\d` on one table, the queries that an ORM uses to read all tables, and migrations that change the schema
 * and inspect it by turns.
 */
import { endpointOf, runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import { meanTimeUs } from '../driver/wait.ts';
import { runClient } from '../peers/client-programs.ts';
import type { Data } from '../runner.ts';
import { numbered } from '../workloads/support.ts';
import type { Group, Heading } from './benchmark-target.ts';
import { againstPostgres, serverOf } from './postgres-comparison.ts';

const TABLES = 1000;
/** Number of `\d` commands per psql process, enough to amortize its startup time. */
const DESCRIPTIONS = 50;

const COLUMNS = `id serial PRIMARY KEY, name text NOT NULL, email varchar(100) UNIQUE, price numeric(8, 2),
  amount integer DEFAULT 1, is_paid boolean NOT NULL DEFAULT false, made timestamptz DEFAULT now(),
  day date, note text, owner integer`;

/** Queries that list all tables, columns, keys, foreign keys and indexes, as an ORM does. */
const ORM_QUERIES: readonly string[] = [
  `SELECT table_schema, table_name, table_type FROM information_schema.tables
    WHERE table_schema = 'public' ORDER BY table_name`,
  `SELECT table_name, column_name, data_type, is_nullable, column_default, character_maximum_length
    FROM information_schema.columns WHERE table_schema = 'public' ORDER BY table_name, ordinal_position`,
  `SELECT t.table_name, t.constraint_name, t.constraint_type, k.column_name
    FROM information_schema.table_constraints t
    JOIN information_schema.key_column_usage k USING (constraint_schema, constraint_name)
    WHERE t.table_schema = 'public' ORDER BY t.table_name, t.constraint_name, k.ordinal_position`,
  `SELECT conrelid::regclass, conname, pg_get_constraintdef(oid) FROM pg_constraint
    WHERE contype = 'f' AND connamespace = 'public'::regnamespace`,
  `SELECT tablename, indexname, indexdef FROM pg_indexes WHERE schemaname = 'public'`,
];

const MIGRATION: readonly string[] = [
  `CREATE TABLE next_step (${COLUMNS})`,
  `SELECT column_name, data_type FROM information_schema.columns WHERE table_name = 'next_step'`,
  `DROP TABLE next_step`,
];

/** The queries with which migration tools look at one table between their steps. */
const INSPECTION: readonly string[] = [
  `SELECT * FROM information_schema.columns WHERE table_name = 'migrated' AND table_schema = 'public'`,
  `SELECT constraint_name FROM information_schema.table_constraints
    WHERE table_name = 'migrated' AND table_schema = 'public'`,
  `SELECT a.attname, format_type(a.atttypid, a.atttypmod), pg_get_expr(d.adbin, d.adrelid)
    FROM pg_attribute a LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
    WHERE a.attrelid = 'migrated'::regclass AND a.attnum > 0`,
  `SELECT i.relname, pg_get_indexdef(x.indexrelid) FROM pg_class t JOIN pg_index x ON x.indrelid = t.oid
    JOIN pg_class i ON i.oid = x.indexrelid WHERE t.relname = 'migrated'`,
];

const MIGRATION_CHANGES: readonly string[] = [
  `CREATE TABLE migrated (${COLUMNS})`,
  `ALTER TABLE migrated ADD COLUMN state text NOT NULL DEFAULT 'new'`,
  `CREATE INDEX ON migrated (owner)`,
  `ALTER TABLE migrated ADD FOREIGN KEY (owner) REFERENCES t0`,
  `ALTER TABLE migrated RENAME COLUMN note TO remark`,
];

const INSPECTED_MIGRATION: readonly string[] = [
  ...MIGRATION_CHANGES.flatMap((change) => [change, ...INSPECTION]),
  `DROP TABLE migrated`,
];
const IN_BLOCK = ['BEGIN', ...INSPECTED_MIGRATION, 'COMMIT'];

function createTable(i: number): string {
  const reference = i === 0 ? '' : `, FOREIGN KEY (owner) REFERENCES t${i - 1}`;
  return `CREATE TABLE t${i} (${COLUMNS}${reference})`;
}

const SCHEMA: Data = {
  name: 'tables',
  load: (_, target) => runSql(target, ...numbered(0, TABLES, createTable)),
};

/** One call of `work` performs the task `count` times. */
function task(name: string, title: string, work: (target: Target) => Promise<unknown>, count = 1) {
  return againstPostgres({ name, title, unit: 'microseconds' }, async (runner, system, run) => {
    const target = await runner.load(await serverOf(runner, system), SCHEMA);
    if (run.warmUpSeconds > 0) await meanTimeUs(run.warmUpSeconds * 1000, () => work(target));
    return { value: (await meanTimeUs(run.seconds * 1000, () => work(target))) / count };
  });
}

function describeTables(target: Target): Promise<unknown> {
  const commands = numbered(0, DESCRIPTIONS, (i) => `--command=\\d t${i * 7}`);
  return runClient('psql', endpointOf(target), ['-X', '-q', '-v', 'ON_ERROR_STOP=1', ...commands]);
}

const READS = { limits: { bar: 3, aim: 1 } };
const CHANGES = { limits: { bar: 1.5, aim: 1 } };
const AMONG = `among ${TABLES} tables`;

function queries(
  name: string,
  title: string,
  texts: readonly string[],
  more: Partial<Heading> = {},
) {
  return { ...task(name, title, (target) => runSql(target, ...texts)), ...more };
}

export const INTROSPECTION_GROUP: Group = [
  {
    ...task(
      'describe-table',
      `psql's \\d of one of ${TABLES} tables`,
      describeTables,
      DESCRIPTIONS,
    ),
    ...READS,
    needs: ['psql', 'postgres'],
  },
  queries('introspection', `all columns, keys and indexes of ${TABLES} tables`, ORM_QUERIES, READS),
  queries('migration-step', `create, inspect and drop a table ${AMONG}`, MIGRATION),
  queries('migration', `a migration with catalog queries ${AMONG}`, INSPECTED_MIGRATION, CHANGES),
  queries('migration-block', 'the same migration in one transaction', IN_BLOCK, CHANGES),
];
