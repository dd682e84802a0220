/**
 * How far a file has got, kept in the database by the same transactions that write its rows: `quorate_imports`, beside
 * the table. So an import that breaks goes on where it stopped, with no row twice and none missing. An entry is gone once
 * its import has said that it is complete, and the table with the last entry.
 */
import type { WireClient } from '../client/wire-client.ts';
import { quoteLiteral } from '../../sql/parser/print.ts';
import type { TableName } from './target-table.ts';
import { printTableName } from './target-table.ts';

const RECORDS = 'quorate_imports';
const UNDEFINED_TABLE = '42P01';

export interface Progress {
  readonly rowCount: number;
  /** Of those rows, as the file has them: another file of the same name is told by it. */
  readonly digest: string;
}

export class ImportRecord {
  readonly #records: string;
  /** Of this import. */
  readonly #condition: string;
  readonly #key: string;

  constructor(table: TableName, file: string) {
    this.#records = printTableName({ schema: table.schema, name: RECORDS });
    const [target, name] = [quoteLiteral(table.name), quoteLiteral(file)];
    this.#key = `${target}, ${name}`;
    this.#condition = `target = ${target} AND file = ${name}`;
  }

  /** Undefined: nothing was begun. */
  async read(client: WireClient): Promise<Progress | undefined> {
    const [found] = await client
      .query(`SELECT row_count, digest FROM ${this.#records} WHERE ${this.#condition}`)
      .catch(ifTableIsMissing);
    const [rowCount, digest] = found?.rows[0] ?? [];
    if (rowCount === undefined) return undefined;
    return { rowCount: Number(rowCount), digest: digest ?? '' };
  }

  /** At no rows. `before`: statements that are to succeed with it, or not at all. */
  async begin(client: WireClient, before: readonly string[]): Promise<void> {
    const statements = [
      ...before,
      `CREATE TABLE IF NOT EXISTS ${this.#records} (target text, file text, row_count bigint NOT NULL, ` +
        'digest text NOT NULL, PRIMARY KEY (target, file))',
      `INSERT INTO ${this.#records} VALUES (${this.#key}, 0, '')
         ON CONFLICT (target, file) DO UPDATE SET row_count = 0, digest = ''`,
    ];
    await client.query(statements.join(';\n'));
  }

  /** For the transaction that writes the rows between. Says whether it was there that the import stood. */
  async advance(client: WireClient, from: Progress, to: Progress): Promise<boolean> {
    const [result] = await client.query(
      `UPDATE ${this.#records} SET row_count = ${to.rowCount}, digest = ${quoteLiteral(to.digest)}
        WHERE ${this.#condition} AND row_count = ${from.rowCount}`,
    );
    return result?.tag === 'UPDATE 1';
  }

  async forget(client: WireClient): Promise<void> {
    await client.query('BEGIN');
    const results = await client
      .query(
        `DELETE FROM ${this.#records} WHERE ${this.#condition}; SELECT count(*) FROM ${this.#records}`,
      )
      .catch(ifTableIsMissing);
    const isLast = results.at(-1)?.rows[0]?.[0] === '0';
    await client.query(isLast ? `DROP TABLE ${this.#records}; COMMIT` : 'COMMIT');
  }
}

/** Another import may drop the table at any time, unless it has an entry. */
function ifTableIsMissing(error: unknown): readonly never[] {
  if ((error as { code?: string }).code === UNDEFINED_TABLE) return [];
  throw error;
}
