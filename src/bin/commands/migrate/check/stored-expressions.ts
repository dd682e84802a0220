/**
 * Runs the functions of indexes, generated columns, partition keys and check constraints on a sample of real rows.
 * Quorate restricts what some of them may do, and notices a violation only when it writes a row.
 */
import { quoteAlways } from '../../../../../sql/parser/print/print.ts';
import { listRelations } from '../relations.ts';
import { attempt } from '../schema/load-schema.ts';
import type { Queries } from '../server.ts';
import { StatementError } from '../server.ts';
import type { Finding } from './findings.ts';
import { problem } from './findings.ts';

const SAMPLE_ROWS = 100;
const SAMPLE_ROW_BYTES_MAX = 64 << 10;
/** Unsupported features, exceeded limits, and names that the function cannot resolve where it runs. */
const REFUSED = /^(?:0A|54|42(?!P01|703))/;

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
  postgres: Queries,
  transaction: Queries,
  excluded: readonly string[],
): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const { oid, name, sql } of await listRelations(postgres, CALLS_FUNCTION)) {
    if (excluded.includes(name)) continue;
    const columns = await postgres.values(
      `SELECT attname FROM pg_attribute
       WHERE attrelid = ${oid} AND attnum > 0 AND NOT attisdropped AND attgenerated = ''`,
    );
    const list = columns.map((column) => quoteAlways(column)).join();
    const rows = await postgres
      .values(
        `SELECT row FROM (SELECT format('(${columns.map(() => '%L').join()})', ${list})
           FROM ONLY ${sql} LIMIT ${SAMPLE_ROWS}) s (row)
         WHERE octet_length(row) <= ${SAMPLE_ROW_BYTES_MAX}`,
      )
      .catch((error: unknown) => {
        // Another check reports a table that the role cannot read.
        if (error instanceof StatementError && !error.isTransient) return [];
        throw error;
      });
    if (rows.length === 0) continue;
    const schema = await postgres.value(
      `SELECT relnamespace::regnamespace FROM pg_class WHERE oid = ${oid}`,
    );
    const error = await attempt(transaction, [
      // A subscription writes a table with these settings.
      'SET LOCAL session_replication_role = replica',
      `SET LOCAL search_path = pg_catalog, ${schema}, pg_temp`,
      `INSERT INTO ${sql} (${list}) OVERRIDING SYSTEM VALUE VALUES ${rows.join()}`,
      'ROLLBACK TO attempt',
    ]);
    if (error === undefined || !REFUSED.test(error.code)) continue;
    findings.push(
      problem(
        `table ${name}`,
        [`Quorate cannot store its rows: ${error.reason} (${error.code})`, error.hint ?? []]
          .flat()
          .join('\n'),
        'Change the function in PostgreSQL, or leave the index or constraint that calls it behind with --skip.',
      ),
    );
  }
  return findings;
}
