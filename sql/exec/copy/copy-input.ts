/** The input of COPY FROM in any format. It takes bytes in arbitrary chunks and produces rows of values. */
import type { ColumnDescriptor } from '../../catalog/descriptors.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import type { Datum } from '../../types/datum.ts';
import type { CopyRecord } from './copy-reader.ts';
import type { ReadContext } from '../../types/format-context.ts';

/** Where a row is in the input. */
export interface CopyPlace {
  /** The 1-based number of the line on which the row ends, or the row's number in the binary format. */
  readonly line: number;
  /** The line's original text. Undefined in the binary format. */
  readonly text?: string | undefined;
}

export interface CopyRow extends CopyPlace {
  /** The values of the columns that COPY reads, in input order. With ON_ERROR ignore, they end before an invalid one. */
  readonly values: readonly Datum[];
  /** The fields of a text or CSV row, if COPY has the option DEFAULT or ON_ERROR ignore. */
  readonly record?: CopyRecord;
}

/**
 * Rows are parsed one at a time, so that the first of several errors is reported. Every error includes its location in
 * the data.
 */
export interface CopyInput {
  push(chunk: Uint8Array): void;
  /** Signals that all input has been pushed. */
  finish(): void;
  /** Returns the next row, or undefined if more input is needed or the data has ended. */
  next(): CopyRow | undefined;
  /** Adds the current location to an error that interrupted the client's data stream. */
  withLocation(error: SqlError): SqlError;
  /**
   * Adds the location to an error from inserting the row at `place`. `isEmpty` means that all of its values are NULL.
   */
  withRowLocation(error: SqlError, place: CopyPlace, isEmpty: boolean): SqlError;
  /** Returns a warning about input that was read successfully but looks wrong, if any. */
  warning(): { readonly message: string; readonly hint: string } | undefined;
}

export interface CopySource {
  readonly table: string;
  /** The columns that COPY reads, in input order. */
  readonly columns: readonly ColumnDescriptor[];
  readonly values: ReadContext;
  /** The default of each column, if it has one and COPY has the option DEFAULT. */
  readonly defaults?: readonly ((() => Datum) | undefined)[] | undefined;
}
