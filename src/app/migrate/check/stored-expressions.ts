/**
 * Runs the functions of indexes, generated columns, partition keys and check constraints on a sample of real rows.
 * Quorate restricts what some of them may do, and notices a violation only when it writes a row.
 */
import { quoteAlways, quoteLiteral } from '../../../../sql/parser/print/print.ts';
import { splitRows } from '../compare/checksum.ts';
import type { Migration } from '../migration.ts';
import { listRelations } from '../relations.ts';
import { attempt } from '../schema/load-schema.ts';
import type { Queries } from '../server.ts';
import { StatementError } from '../server.ts';
import type { Finding } from './findings.ts';
import { problem, warning } from './findings.ts';

const SAMPLE_ROWS = 100;
const SAMPLE_ROW_BYTES_MAX = 64 << 10;
/** Unsupported features, exceeded limits, and names that the function cannot resolve where it runs. */
const REFUSED = /^(?:0A|54|42(?!P01|703|501))/;
/** The errors of values. They may also come from a function that reads a table, because all tables are still empty. */
const VIOLATED = /^(?:2[23]|P0)/;
const COPY_ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
};

/** The tables that have a stored expression with a user-defined function. Their partitions store the rows. */
const CALLS_FUNCTION = `relkind = 'r'
  AND ARRAY(SELECT c.oid UNION SELECT relid::oid FROM pg_partition_ancestors(c.oid)) && ARRAY(
  SELECT coalesce(indrelid, adrelid, conrelid, objid) FROM pg_depend d
    LEFT JOIN pg_index ON classid = 'pg_class'::regclass AND indexrelid = objid
    LEFT JOIN pg_attrdef a ON classid = 'pg_attrdef'::regclass AND a.oid = objid
    LEFT JOIN pg_constraint k ON classid = 'pg_constraint'::regclass AND k.oid = objid
  WHERE refclassid = 'pg_proc'::regclass AND classid::regclass::text IN ('pg_class', 'pg_attrdef', 'pg_constraint'))`;

/** `transaction` has created the schema in Quorate. The rows are rolled back, and fire no ordinary triggers. */
export async function checkStoredExpressions(
  migration: Migration,
  transaction: Queries,
  excluded: readonly string[],
): Promise<Finding[]> {
  const { postgres } = migration;
  const findings: Finding[] = [];
  for (const { oid, name, sql } of await listRelations(postgres, CALLS_FUNCTION)) {
    if (excluded.includes(name)) continue;
    const columns = await postgres.values(
      `SELECT attname FROM pg_attribute
       WHERE attrelid = ${oid} AND attnum > 0 AND NOT attisdropped AND attgenerated = ''`,
    );
    const target = `${sql} (${columns.map((column) => quoteAlways(column)).join()})`;
    const rows = await readSample(migration, target);
    const [table] = await postgres.rows<'schema' | 'owner'>(
      `SELECT relnamespace::regnamespace AS schema, relowner::regrole AS owner FROM pg_class WHERE oid = ${oid}`,
    );
    if (rows.length === 0 || table === undefined) continue;
    const insert = `INSERT INTO ${target} OVERRIDING SYSTEM VALUE VALUES ${rows.join()}`;
    const error = await attempt(transaction, [
      // A subscription writes a table with these settings, and as its owner. SET ROLE would let a function reset it.
      'SET LOCAL session_replication_role = replica',
      `SET LOCAL search_path = pg_catalog, ${table.schema}, pg_temp`,
      `CREATE FUNCTION pg_temp.write_sample() RETURNS void SECURITY DEFINER LANGUAGE sql AS ${quoteLiteral(insert)}`,
      `ALTER FUNCTION pg_temp.write_sample() OWNER TO ${table.owner}`,
      'SELECT pg_temp.write_sample()',
      'ROLLBACK TO attempt',
    ]);
    if (error === undefined) continue;
    const reason = [`${error.reason} (${error.code})`, error.hint ?? []].flat().join('\n');
    const advice =
      'Change the function in PostgreSQL, or leave the index or constraint that calls it behind with --skip.';
    if (REFUSED.test(error.code))
      findings.push(problem(`table ${name}`, `Quorate cannot store its rows: ${reason}`, advice));
    else if (VIOLATED.test(error.code))
      findings.push(warning(`table ${name}`, `A row may stop the copy: ${reason}`, advice));
  }
  return findings;
}

/**
 * Returns the first rows as SQL. It uses COPY, because planning a SELECT would evaluate the constant parts of the
 * table's index expressions, and so run the owner's functions with this session's privileges.
 */
async function readSample({ postgres, signal }: Migration, target: string): Promise<string[]> {
  const rows: string[] = [];
  let count = 0;
  await postgres.withSession(signal, async (session) => {
    const onRow = (row: Buffer): void => {
      if (++count > SAMPLE_ROWS) session.destroy();
      else if (row.length <= SAMPLE_ROW_BYTES_MAX)
        rows.push(`(${row.toString().split('\t').map(literalOf).join()})`);
    };
    try {
      await session.copyOut(`COPY ${target} TO STDOUT`, splitRows(onRow));
    } catch (error) {
      // Another check reports a table that the role cannot read.
      if (!(error instanceof StatementError) || (error.isTransient && count <= SAMPLE_ROWS))
        throw error;
    }
  });
  return rows;
}

function literalOf(field: string): string {
  if (field === String.raw`\N`) return 'NULL';
  return quoteLiteral(field.replace(/\\(.)/g, (_, char: string) => COPY_ESCAPES[char] ?? char));
}
