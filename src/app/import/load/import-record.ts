/**
 * Records the progress of an import in the table `quorate_imports`, in the target table's schema. The transaction that
 * writes a batch of rows also updates the record. So an interrupted import resumes where it stopped, and writes each
 * row exactly once.
 *
 * A record is deleted after its import has reported success. The table is dropped with its last record.
 */
import type { WireClient } from '../../client/wire-client.ts';
import { quoteLiteral } from '../../../../sql/parser/print/print.ts';
import type { TableName } from './target-table.ts';
import { printTableName } from './target-table.ts';

const RECORDS = 'quorate_imports';
const UNDEFINED_TABLE = '42P01';

export interface Progress {
  readonly rowCount: number;
  /** Hash of the first `rowCount` rows as read from the file. It detects a different file with the same name. */
  readonly digest: string;
}

export class ImportRecord {
  readonly #records: string;
  /** SQL condition that selects this import's record. */
  readonly #condition: string;
  readonly #key: string;

  constructor(table: TableName, file: string) {
    this.#records = printTableName({ schema: table.schema, name: RECORDS });
    const [target, name] = [quoteLiteral(table.name), quoteLiteral(file)];
    this.#key = `${target}, ${name}`;
    this.#condition = `target = ${target} AND file = ${name}`;
  }

  /** Returns the recorded progress, or undefined if this import has no record. */
  async read(client: WireClient): Promise<Progress | undefined> {
    const [found] = await client
      .query(`SELECT row_count, digest FROM ${this.#records} WHERE ${this.#condition}`)
      .catch(ifTableIsMissing);
    const [rowCount, digest] = found?.rows[0] ?? [];
    if (rowCount === undefined) return undefined;
    return { rowCount: Number(rowCount), digest: digest ?? '' };
  }

  /** Creates the record, or resets it to zero rows. The statements in `before` run in the same transaction. */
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

  /**
   * Advances the record from `from` to `to`. Must run in the transaction that writes those rows. Returns false, and
   * changes nothing, if the record is not at `from`.
   */
  async advance(client: WireClient, from: Progress, to: Progress): Promise<boolean> {
    const [result] = await client.query(
      `UPDATE ${this.#records} SET row_count = ${to.rowCount}, digest = ${quoteLiteral(to.digest)}
        WHERE ${this.#condition} AND row_count = ${from.rowCount}`,
    );
    return result?.tag === 'UPDATE 1';
  }

  async forget(client: WireClient): Promise<void> {
    // The deletion commits first, because a replication slot forbids dropping a table with uncommitted changes.
    await client
      .query(`DELETE FROM ${this.#records} WHERE ${this.#condition}`)
      .catch(ifTableIsMissing);
    await client.query('BEGIN');
    const results = await client
      .query(`SELECT count(*) FROM ${this.#records}`)
      .catch(ifTableIsMissing);
    const isLast = results.at(-1)?.rows[0]?.[0] === '0';
    await client.query(isLast ? `DROP TABLE ${this.#records}; COMMIT` : 'COMMIT');
  }
}

/**
 * Treats a missing `quorate_imports` table as empty. Another import may drop the table whenever it holds no records.
 */
function ifTableIsMissing(error: unknown): readonly never[] {
  if ((error as { code?: string }).code === UNDEFINED_TABLE) return [];
  throw error;
}
