/**
 * The common representation of all import formats: rows of cells. Later stages do not depend on whether the file was
 * delimited text, a workbook or JSON.
 */

/**
 * A cell's value. A string is raw text that has not been interpreted yet. An empty cell is undefined, while `''` is an
 * explicit empty string, such as `""` in CSV.
 */
export type Cell = string | TypedCell | undefined;

/** A value whose type is given by the file format. Numbers use SQL syntax, regardless of the file's locale. */
export interface TypedCell {
  readonly kind: 'number' | 'json' | 'text';
  readonly text: string;
}

/** The most columns that a table can have. */
export const COLUMNS_MAX = 1600;

export interface Row {
  /** The line on which the row starts, counted from 1 as in editors and spreadsheets. */
  readonly line: number;
  readonly cells: readonly Cell[];
}

export interface Column {
  /** Zero-based position of the column in each row. */
  readonly index: number;
  /** Column name, made unique within the file. */
  readonly name: string;
  /** True if the file gives the column a name, even a duplicate one. False if `name` was generated. */
  readonly isNamed: boolean;
}

export interface SkippedRow {
  readonly line: number;
  readonly why:
    | 'above the header'
    | 'repeated header'
    | 'units'
    | 'a total'
    | 'a note'
    | 'a rule'
    | 'a row count'
    | 'a row count that includes empty rows'
    | 'an empty row';
  readonly text: string;
}

export interface Header {
  readonly hasNames: boolean;
  /** The data rows start after this line. */
  readonly line: number;
  /** Line that holds the column names, or 0 if no line does. A line of units may follow it. */
  readonly namesLine: number;
  readonly columns: readonly Column[];
  readonly skipped: readonly SkippedRow[];
}

/** A file whose rows can be read from the beginning any number of times. */
export interface RowSource {
  /** A description for the user: the encoding and separator, or the sheet. */
  readonly description: string;
  /** The column names, for a format that names each value. If omitted, they have to be found in a header row. */
  readonly names?: readonly string[];
  /**
   * True if strings in this format are deliberate, as in JSON, so that a string of digits is not a number. This does
   * not hold for workbooks, where numbers become text by accident.
   */
  readonly hasExplicitStrings?: boolean;
  /** The header and the lines that are not rows, for a format that marks them. */
  readonly header?: Header;
  /** True if a program has written the rows, so that none is a total, a note or a row of units. */
  readonly hasOnlyData?: boolean;
  /** True if backslashes are kept although they could be escapes. */
  readonly mayHaveEscapes?: boolean;
  /** Set for delimited text only. Empty if the file has a single column. */
  readonly separator?: string;
  /** Reads the rows from the beginning, in batches. */
  rows(): AsyncIterable<readonly Row[]>;
}

/** Returns the cell for a quoted string. A quoted `\N` is literal text, whereas an unquoted one means NULL. */
export function quotedCell(text: string): Cell {
  return text === '\\N' ? { kind: 'text', text } : text;
}

export function textOf(cell: Cell): string {
  return typeof cell === 'object' ? cell.text : (cell ?? '');
}

export function isFilled(cell: Cell): boolean {
  return cell !== undefined && cell !== '';
}

/** Returns the number of cells up to and including the last non-empty one. */
export function widthOf(cells: readonly Cell[]): number {
  return cells.findLastIndex(isFilled) + 1;
}
