/**
 * The input of COPY FROM in the text and CSV formats. Each field is parsed with the text input function of its column's
 * type.
 */
import type { ColumnDescriptor } from '../../catalog/descriptors.ts';
import { SqlError, badCopyFormat } from '../../errors/sql-error.ts';
import type { Datum } from '../../types/datum.ts';
import { isStringCategory } from '../../types/type-registry.ts';
import { decodeText, textDecoderFor } from '../../types/text-format.ts';
import { warningForHeader } from './copy-advice.ts';
import { isInvalidInput } from '../../functions/soft-errors.ts';
import { CopyErrors } from './copy-errors.ts';
import type { CopyInput, CopyPlace, CopyRow, CopySource } from './copy-input.ts';
import type { TextCopyFormat } from './copy-options.ts';
import type { CopyRecord } from './copy-reader.ts';
import { CopyReader } from './copy-reader.ts';

export class TextCopyInput implements CopyInput {
  readonly #source: CopySource;
  readonly #format: TextCopyFormat;
  readonly #reader: CopyReader;
  readonly #errors: CopyErrors;
  readonly #decoders: readonly ReturnType<typeof textDecoderFor>[];

  constructor(source: CopySource, format: TextCopyFormat) {
    const { table, columns } = source;
    const names = columns.map((column) => column.name);
    this.#source = source;
    this.#format = format;
    this.#decoders = columns.map(({ type }) => textDecoderFor(type));
    this.#reader = new CopyReader(format, names);
    this.#errors = new CopyErrors(table, columns, format, this.#reader);
  }

  push(chunk: Uint8Array): void {
    this.#reader.push(chunk);
  }

  finish(): void {
    this.#reader.finish();
  }

  next(): CopyRow | undefined {
    const record = this.#nextRecord();
    if (record === undefined) return undefined;
    const { line, text, marked } = record;
    const values = this.#valuesOf(record);
    return (marked ?? this.#format.skipping) === undefined
      ? { line, text, values }
      : { line, text, values, record };
  }

  withLocation(error: SqlError): SqlError {
    return this.#errors.ofInput(error);
  }

  withRowLocation(error: SqlError, place: CopyPlace, isEmpty: boolean): SqlError {
    return this.#errors.ofRow(error, place, isEmpty);
  }

  /** Returns a warning if the skipped header line looks wrong. */
  warning(): ReturnType<typeof warningForHeader> {
    const { header } = this.#reader;
    if (header === undefined) return undefined;
    const { table, columns } = this.#source;
    // A string column accepts any text, so at least one column of another type is needed to recognize a data row.
    const hasTypedColumns = columns.some(({ type }) => !isStringCategory(type));
    return warningForHeader({ format: this.#format, table, columns }, header, (fields) =>
      columns.every((column, i) => hasTypedColumns && this.#isValidFor(column, fields[i] ?? null)),
    );
  }

  #isValidFor({ type }: ColumnDescriptor, field: string | null): boolean {
    try {
      if (field !== null) decodeText(type, field, this.#source.values);
      return true;
    } catch (error) {
      if (error instanceof SqlError) return false;
      throw error;
    }
  }

  #nextRecord(): CopyRecord | undefined {
    try {
      return this.#reader.next();
    } catch (error) {
      throw error instanceof SqlError ? this.#errors.ofReading(error) : error;
    }
  }

  #valuesOf(record: CopyRecord): Datum[] {
    const { fields, marked } = record;
    const { columns, defaults } = this.#source;
    // A row without columns is an empty line.
    if (fields.length > columns.length && record.text !== '') {
      throw this.#errors.ofRecord(badCopyFormat('extra data after last expected column'), record);
    }
    const lacking =
      marked && columns.find((_, i) => marked.includes(i) && defaults?.[i] === undefined);
    if (lacking !== undefined) {
      const detail = `Column "${lacking.name}" has no default value.`;
      throw this.#errors.ofRecord(
        badCopyFormat('unexpected default marker in COPY data').with({ detail }),
        record,
      );
    }
    let validCount = columns.length;
    const values = columns.map((column, i) => {
      if (i > validCount || marked?.includes(i) === true) return null;
      const field = fields[i];
      if (field === undefined) {
        throw this.#errors.ofRecord(
          badCopyFormat(`missing data for column "${column.name}"`),
          record,
        );
      }
      if (field === null) return null;
      try {
        return this.#decoders[i]?.(field, this.#source.values) ?? null;
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
        if (this.#format.skipping === undefined || !isInvalidInput(error))
          throw this.#errors.ofValue(error, record, column, field);
        validCount = i;
        return null;
      }
    });
    return validCount < values.length ? values.slice(0, validCount) : values;
  }
}
