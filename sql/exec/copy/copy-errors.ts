/**
 * Adds context to the errors of COPY FROM: the location in the data, in PostgreSQL's format, and a hint about the
 * likely cause.
 */
import type { ColumnDescriptor } from '../../catalog/descriptors.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { adviceOn, adviceOnBytes, adviceOnRow } from './copy-advice.ts';
import type { TextCopyFormat } from './copy-options.ts';
import type { CopyPlace } from './copy-input.ts';
import type { CopyReader, CopyRecord } from './copy-reader.ts';

const SHOWN_LENGTH_MAX = 100;
/** Lines longer than this are not analyzed for a hint. */
const ADVICE_LENGTH_MAX = 100_000;

export class CopyErrors {
  readonly #table: string;
  /** The columns that COPY reads, in input order. */
  readonly #columns: readonly ColumnDescriptor[];
  readonly #format: TextCopyFormat;
  readonly #reader: CopyReader;

  constructor(
    table: string,
    columns: readonly ColumnDescriptor[],
    format: TextCopyFormat,
    reader: CopyReader,
  ) {
    this.#table = table;
    this.#columns = columns;
    this.#format = format;
    this.#reader = reader;
  }

  /** Adds context to an error that interrupted the client's data stream. */
  ofInput(error: SqlError): SqlError {
    return this.#with(error, `line ${this.#reader.nextLine}`);
  }

  /** Adds context to an error that the `CopyReader` threw. */
  ofReading(error: SqlError): SqlError {
    const { line, text } = this.#reader.place;
    if (text !== undefined) return this.ofRecord(error, { line, text });
    const isEncoding = error.sqlState === SQLSTATE.CHARACTER_NOT_IN_REPERTOIRE;
    const advice = isEncoding ? adviceOnBytes(this.#reader.bytes, this.#format) : undefined;
    return this.#with(error, `line ${line}`, advice);
  }

  ofRecord(error: SqlError, record: Pick<CopyRecord, 'line' | 'text'>): SqlError {
    return this.#with(
      error,
      `line ${record.line}: "${truncated(record.text)}"`,
      this.#advice(record),
    );
  }

  ofValue(error: SqlError, record: CopyRecord, column: ColumnDescriptor, text: string): SqlError {
    const advice = this.#advice(record, { text, type: column.type });
    const where = `line ${record.line}, column ${column.name}: "${truncated(text)}"`;
    return this.#with(error, where, advice);
  }

  /** Adds context to an error from inserting a row. `isEmpty` means that all of its values are NULL. */
  ofRow(error: SqlError, { line, text }: CopyPlace, isEmpty: boolean): SqlError {
    const { header } = this.#reader;
    // PostgreSQL checks indexes after it has buffered the rows, and no longer has their text.
    const isOfIndex = error.sqlState === SQLSTATE.UNIQUE_VIOLATION;
    const shown = text === undefined || isOfIndex ? '' : `: "${truncated(text)}"`;
    return this.#with(
      error,
      `line ${line}${shown}`,
      adviceOnRow(this.#source, header, line, isEmpty),
    );
  }

  get #source(): { table: string; columns: readonly ColumnDescriptor[]; format: TextCopyFormat } {
    return { format: this.#format, table: this.#table, columns: this.#columns };
  }

  #advice(
    { line, text }: Pick<CopyRecord, 'line' | 'text'>,
    value?: Parameters<typeof adviceOn>[0]['value'],
  ): string | undefined {
    if (text.length > ADVICE_LENGTH_MAX) return undefined;
    const { header } = this.#reader;
    return adviceOn({
      ...this.#source,
      header,
      line,
      text,
      value,
    });
  }

  #with(error: SqlError, where: string, advice?: string): SqlError {
    return withCopyContext(this.#table, error, where, advice);
  }
}

/** Returns the error with its location in the data as context, and with `advice` appended to its hint. */
export function withCopyContext(
  table: string,
  error: SqlError,
  where: string,
  advice?: string,
): SqlError {
  const hints = [error.hint, advice].filter((hint) => hint !== undefined);
  return error.with({
    position: undefined,
    hint: hints.length === 0 ? undefined : hints.join(' '),
    context: `COPY ${table}, ${where}`,
    cause: error,
  });
}

/** Truncates a long text for an error's context, as PostgreSQL does. */
export function truncated(text: string): string {
  return text.length > SHOWN_LENGTH_MAX ? `${text.slice(0, SHOWN_LENGTH_MAX)}...` : text;
}
