/** The queries with which the initial copy reads tables of a publisher, all from one snapshot. */
import type { PublisherConnection } from '../../../base/publishers.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { quoteAlways, quoteLiteral } from '../../parser/print/print.ts';
import { parseLsn } from '../../catalog/replication/lsn.ts';
import { malformed } from './source-messages.ts';

interface Named {
  readonly schema: string;
  readonly name: string;
}

/** What the publications send of a table. */
export interface PublishedTable extends Named {
  readonly isPartitioned: boolean;
  readonly columns: readonly string[];
  /** The row filter of each publication that has the table. Null stands for all rows. */
  readonly filters: readonly (string | null)[];
  /** Whether the publications disagree about the columns. */
  readonly isAmbiguous: boolean;
}

export class SourceSnapshot {
  /** The snapshot contains exactly the transactions whose commit record lies below this position. */
  readonly lsn: bigint;
  readonly #connection: PublisherConnection;
  readonly #tables: ReadonlyMap<string, PublishedTable>;

  private constructor(
    connection: PublisherConnection,
    lsn: bigint,
    tables: ReadonlyMap<string, PublishedTable>,
  ) {
    this.#connection = connection;
    this.lsn = lsn;
    this.#tables = tables;
  }

  /**
   * Begins a transaction with the snapshot of a new temporary slot. The tables are locked as pg_dump locks them, because
   * a table that is rewritten later would look empty.
   */
  static async open(
    connection: PublisherConnection,
    {
      slotName,
      publications,
    }: { readonly slotName: string; readonly publications: readonly string[] },
    wanted: readonly Named[],
  ): Promise<SourceSnapshot> {
    await connection.query('BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ');
    const create = `CREATE_REPLICATION_SLOT ${slotName} TEMPORARY LOGICAL pgoutput USE_SNAPSHOT`;
    const [slot] = await connection.query(create, { mayBlock: true });
    const lsn = parseLsn(slot?.[1] ?? '');
    if (lsn === undefined) throw malformed('the new slot has no position');
    const tables = await publishedTables(connection, publications);
    const locked = wanted.flatMap((table) => tables.get(quotedName(table)) ?? []).map(relationOf);
    if (locked.length > 0) {
      await connection.query(`LOCK TABLE ${locked.join(', ')} IN ACCESS SHARE MODE`, {
        mayBlock: true,
      });
    }
    return new SourceSnapshot(connection, lsn, tables);
  }

  published(table: Named): PublishedTable {
    const published = this.#tables.get(quotedName(table));
    const name = `"${table.schema}.${table.name}"`;
    if (published === undefined) {
      throw new SqlError(
        SQLSTATE.UNDEFINED_TABLE,
        `table ${name} is not in the publications on the publisher`,
        {
          hint: 'Run ALTER SUBSCRIPTION ... REFRESH PUBLICATION.',
        },
      );
    }
    if (!published.isAmbiguous) return published;
    const message = `cannot use different column lists for table ${name} in different publications`;
    throw new SqlError(SQLSTATE.FEATURE_NOT_SUPPORTED, message);
  }

  /** Yields these columns of the published rows, in COPY's text format. */
  rows(table: PublishedTable, columns: readonly string[]): AsyncIterable<Buffer> {
    const { filters } = table;
    const where = filters.includes(null)
      ? ''
      : ` WHERE ${filters.map((each) => `(${each ?? ''})`).join(' OR ')}`;
    const query = `SELECT ${columns.map((name) => quoteAlways(name)).join(', ')} FROM ${relationOf(table)}${where}`;
    return this.#connection.copyOut(`COPY (${query}) TO STDOUT`);
  }
}

function quotedName({ schema, name }: Named): string {
  return quoteAlways(schema, name);
}

/** The children of a table with plain inheritance are published under their own names. */
function relationOf(table: PublishedTable): string {
  return `${table.isPartitioned ? '' : 'ONLY '}${quotedName(table)}`;
}

async function publishedTables(
  connection: PublisherConnection,
  publications: readonly string[],
): Promise<ReadonlyMap<string, PublishedTable>> {
  const { version } = connection;
  const conditions = ['a.attrelid = c.oid', 'a.attnum > 0', 'NOT a.attisdropped'];
  if (version >= 15) conditions.push('a.attname = ANY (t.attnames)');
  // These releases never send generated columns, although `attnames` may list them.
  if (version >= 12 && version < 18) conditions.push("a.attgenerated = ''");
  const rows = await connection.query(
    `SELECT t.schemaname, t.tablename, c.relkind, ${version >= 15 ? 't.rowfilter' : 'NULL'},
       (SELECT pg_catalog.json_agg(a.attname ORDER BY a.attnum) FROM pg_catalog.pg_attribute a
        WHERE ${conditions.join(' AND ')})
     FROM pg_catalog.pg_publication_tables t
     JOIN pg_catalog.pg_namespace n ON n.nspname = t.schemaname
     JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid AND c.relname = t.tablename
     WHERE t.pubname IN (${publications.map(quoteLiteral).join(', ')})`,
  );
  const tables = new Map<string, PublishedTable>();
  for (const [schema, name, kind, filter = null, list] of rows) {
    const named = { schema: schema ?? '', name: name ?? '' };
    const columns = JSON.parse(list ?? '[]') as string[];
    const known = tables.get(quotedName(named));
    tables.set(quotedName(named), {
      ...named,
      isPartitioned: kind === 'p',
      columns,
      filters: [...(known?.filters ?? []), filter],
      isAmbiguous:
        known !== undefined &&
        (known.isAmbiguous || JSON.stringify(known.columns) !== JSON.stringify(columns)),
    });
  }
  return tables;
}
