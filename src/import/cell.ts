/**
 * What every format is read as: rows of cells. From there on nobody knows whether a file was a text, a workbook or JSON.
 */

/**
 * A text is as somebody has written it, and yet to be understood. An empty cell is undefined; `''` is a text that its
 * writer has put there on purpose, as `""` in CSV.
 */
export type Cell = string | TypedCell | undefined;

/** A value whose type the format states. A number is written as in SQL, whatever the language of the file is. */
export interface TypedCell {
  readonly kind: 'number' | 'json' | 'text';
  readonly text: string;
}

/** The most columns that a table can have. */
export const COLUMNS_MAX = 1600;

export interface Row {
  /** Where it begins, counted from 1 as editors and spreadsheets do. */
  readonly line: number;
  readonly cells: readonly Cell[];
}

/** A file that can be read from its beginning as often as it takes. */
export interface RowSource {
  /** For people: the encoding and the separator, or the sheet. */
  readonly description: string;
  /** Of a format that names each value; missing: the names are in one of the rows. */
  readonly names?: readonly string[];
  /**
   * A text is one because a program wanted it so: no number, whatever it looks like. Of a workbook that cannot be said,
   * where numbers become texts by accident.
   */
  readonly tellsTexts?: boolean;
  /** Set for delimited text only. Empty if the file has a single column. */
  readonly separator?: string;
  /** In pieces, as they come. */
  rows(): AsyncIterable<readonly Row[]>;
}

/** A string that the file has in quotes. Without quotes, `\N` means NULL. */
export function quotedCell(text: string): Cell {
  return text === '\\N' ? { kind: 'text', text } : text;
}

export function textOf(cell: Cell): string {
  return typeof cell === 'object' ? cell.text : (cell ?? '');
}

export function isFilled(cell: Cell): boolean {
  return cell !== undefined && cell !== '';
}

/** The number of cells up to the last one that is filled. */
export function widthOf(cells: readonly Cell[]): number {
  return cells.findLastIndex(isFilled) + 1;
}
