/** Compares the rows of tables in two snapshots, one in each database. */
import { quoteAlways, quoteLiteral } from '../../../../sql/parser/print/print.ts';
import type { Migration } from '../migration.ts';
import { counted, listed } from '../migration.ts';
import type { Table } from '../relations.ts';
import type { ServerName, Session } from '../server.ts';
import { BUCKET_COUNT, Checksum, bucketOf, digestOf, splitRows } from './checksum.ts';

/** A table with more rows is not read again to find the rows that differ. */
const SEARCHED_ROWS_MAX = 10_000_000;
/** About this many rows are kept in memory during that search. */
const KEPT_ROWS = 100_000;
const PROGRESS_ROWS = 1024;
const SHOWN_ROWS_MAX = 5;
const SHOWN_KEY_BYTES = 200;

/** Two sessions, each in a transaction that has its snapshot. */
export interface Snapshots {
  readonly postgres: Session;
  readonly quorate: Session;
}

export interface Comparison {
  readonly tableCount: number;
  readonly rowCount: number;
  /** A description of each table that differs. */
  readonly mismatches: readonly string[];
  /** The tables that were truncated or rewritten in PostgreSQL. Its older snapshots see such a table as empty. */
  readonly unreadable: readonly Table[];
}

export async function compareTables(
  { progress }: Pick<Migration, 'progress'>,
  snapshots: Snapshots,
  tables: readonly Table[],
): Promise<Comparison> {
  const mismatches: string[] = [];
  const unreadable: Table[] = [];
  let rowCount = 0;
  await snapshots.postgres.run('SAVEPOINT unlocked');
  for (const [i, table] of tables.entries()) {
    const sums = { PostgreSQL: new Checksum(), Quorate: new Checksum() };
    const what = `Comparing table ${i + 1} of ${tables.length}, ${table.name}`;
    await readBoth(snapshots, table, (row, server) => {
      sums[server].add(row);
      if (sums[server].rowCount % PROGRESS_ROWS === 1) {
        progress.showText(`${what}: ${counted(sums.Quorate.rowCount, 'row')}`);
      }
    });
    const buckets = sums.PostgreSQL.differingBuckets(sums.Quorate);
    if (buckets.length === 0) rowCount += sums.Quorate.rowCount;
    else if (await isRewritten(snapshots.postgres, table)) unreadable.push(table);
    else {
      const [there, here] = [sums.PostgreSQL.rowCount, sums.Quorate.rowCount];
      const examples = await findExamples(snapshots, table, buckets, Math.max(there, here));
      const head = `table ${table.name} differs: ${counted(there, 'row')} in PostgreSQL, ${counted(here, 'row')} in Quorate`;
      mismatches.push([head, ...examples].join('\n  '));
    }
    // This releases the table's lock, so that the application's TRUNCATE need not wait for the other tables.
    await snapshots.postgres.run('ROLLBACK TO unlocked');
  }
  return { tableCount: tables.length - unreadable.length, rowCount, mismatches, unreadable };
}

export function describeComparison(comparison: Comparison): string {
  const { tableCount, rowCount, mismatches, unreadable } = comparison;
  const equal = `The checksums are equal: ${counted(tableCount, 'table')}, ${counted(rowCount, 'row')}.`;
  const lines = mismatches.length === 0 ? [equal] : [...mismatches];
  if (unreadable.length > 0) {
    const names = listed(unreadable.map(({ name }) => name));
    lines.push(`Not compared, because they were truncated or rewritten meanwhile: ${names}.`);
  }
  return lines.join('\n');
}

async function readBoth(
  { postgres, quorate }: Snapshots,
  { sql, columns }: Table,
  onRow: (row: Buffer, server: ServerName) => void,
): Promise<void> {
  const copy = `COPY (SELECT ${columns.map(({ name }) => quoteAlways(name)).join()} FROM ONLY ${sql}) TO STDOUT`;
  await Promise.all(
    [postgres, quorate].map((session) =>
      session.copyOut(
        copy,
        splitRows((row) => onRow(row, session.name)),
      ),
    ),
  );
}

/** `pg_class` is read in the snapshot, and the function returns the present file. */
async function isRewritten(postgres: Session, { sql }: Table): Promise<boolean> {
  const table = `${quoteLiteral(sql)}::regclass`;
  const answer = await postgres.value(
    `SELECT relfilenode = pg_relation_filenode(oid) FROM pg_class WHERE oid = ${table}`,
  );
  return answer === 'f';
}

/** Reads the table again, and describes some rows of the differing buckets that only one database has. */
async function findExamples(
  snapshots: Snapshots,
  table: Table,
  buckets: readonly number[],
  rowCount: number,
): Promise<string[]> {
  if (rowCount > SEARCHED_ROWS_MAX) return [];
  const searched = new Set(buckets.slice(0, (KEPT_ROWS * BUCKET_COUNT) / rowCount));
  const keyColumns = table.columns.filter(({ isKey }) => isKey);
  const shown = keyColumns.length > 0 ? keyColumns : table.columns;
  /** `surplus` is the number of copies in PostgreSQL minus that in Quorate. */
  const rows = new Map<string, { key: string; surplus: number }>();
  await readBoth(snapshots, table, (row, server) => {
    const digest = digestOf(row);
    if (!searched.has(bucketOf(digest))) return;
    const id = digest.toString('latin1');
    const entry = rows.get(id) ?? {
      key: row.toString('utf8', 0, SHOWN_KEY_BYTES).split('\t', shown.length).join(', '),
      surplus: 0,
    };
    entry.surplus += server === 'PostgreSQL' ? 1 : -1;
    if (entry.surplus === 0) rows.delete(id);
    else rows.set(id, entry);
  });
  const places = new Map<string, string>();
  // If some buckets were not searched, one of them may have the other version of a row.
  const absent = searched.size < buckets.length ? 'is missing or different' : 'is missing';
  for (const { key, surplus } of rows.values()) {
    const lacking = surplus > 0 ? 'Quorate' : 'PostgreSQL';
    places.set(key, places.has(key) ? 'has different values' : `${absent} in ${lacking}`);
  }
  const names = shown.map(({ name }) => name).join(', ');
  return [...places]
    .sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }))
    .slice(0, SHOWN_ROWS_MAX)
    .map(([key, place]) => `the row (${names})=(${key}) ${place}`);
}
