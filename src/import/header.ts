/** Where the columns of a file have their names, and what stands above them: a title, or when it was exported. */
import type { Row } from './cell.ts';
import { COLUMNS_MAX, isFilled, textOf, widthOf } from './cell.ts';
import { findHeaderLine } from './header-line.ts';
import { ImportError } from './import-error.ts';

export interface Column {
  /** Its place in the rows, from 0. */
  readonly index: number;
  /** Unique in the file. */
  readonly name: string;
  /** In the file, though another column may have the same name. */
  readonly isNamed: boolean;
}

export interface SkippedRow {
  readonly line: number;
  readonly why: 'above the names' | 'the names again' | 'units' | 'a total' | 'a note';
  readonly text: string;
}

export interface Header {
  /** The columns have names. */
  readonly isThere: boolean;
  /** The rows of the table are behind this line. */
  readonly line: number;
  /** The line that has the names, or 0. A line of units may follow it. */
  readonly namesLine: number;
  readonly columns: readonly Column[];
  readonly skipped: readonly SkippedRow[];
}

/** The longest that PostgreSQL's names can be. */
const NAME_BYTES_MAX = 63;

/** `rows`: the first of the file. `chosen`: the line that the user says, 0 for none. `isText`: the file is delimited text. */
export function findHeader(
  rows: readonly Row[],
  chosen: number | undefined,
  isText: boolean,
): Header {
  const filled = rows.filter(({ cells }) => cells.some(isFilled));
  const width = Math.max(0, ...filled.map(({ cells }) => widthOf(cells)));
  if (filled.length === 0) throw new ImportError('the file is empty');
  if (width > COLUMNS_MAX) {
    throw new ImportError(`the file has ${width} columns, and a table at most ${COLUMNS_MAX}`);
  }
  if (chosen === 0) {
    return { isThere: false, line: 0, namesLine: 0, columns: columnsNamed([], width), skipped: [] };
  }
  const header = chosen === undefined ? findHeaderLine(filled, isText) : rowAt(filled, chosen);
  const above = filled.slice(0, filled.indexOf(header));
  return {
    isThere: true,
    line: header.line,
    namesLine: header.line,
    columns: columnsNamed(header.cells.slice(0, COLUMNS_MAX).map(textOf), widthOf(header.cells)),
    skipped: above.map((row) => skippedRow(row, 'above the names')),
  };
}

export function skippedRow({ line, cells }: Row, why: SkippedRow['why']): SkippedRow {
  return { line, why, text: cells.filter(isFilled).map(textOf).join(' ') };
}

/** Names as they can be in a table, each once. `width`: columns there are, named or not. */
export function columnsNamed(names: readonly string[], width: number): Column[] {
  const taken = new Set<string>();
  return Array.from({ length: Math.max(width, names.length) }, (_, index) => {
    const written = fitName(names[index] ?? '');
    const first = written === '' ? `column_${index + 1}` : written;
    let name = first;
    for (let i = 2; taken.has(name.toLowerCase()); i++) name = cut(first, `_${i}`);
    taken.add(name.toLowerCase());
    return { index, name, isNamed: written !== '' };
  });
}

/** A text as a name in the database. */
export function fitName(text: string): string {
  const oneLine = text.normalize('NFC').replace(/[\p{Cc}\p{Cf}\s]+/gu, ' ');
  return cut(oneLine.trim());
}

function cut(name: string, ending = ''): string {
  let kept = name.slice(0, NAME_BYTES_MAX + 1);
  while (Buffer.byteLength(kept + ending) > NAME_BYTES_MAX) {
    kept = Array.from(kept).slice(0, -1).join('');
  }
  return kept + ending;
}

function rowAt(filled: readonly Row[], line: number): Row {
  const row = filled.find((each) => each.line === line);
  if (row === undefined) throw new ImportError(`line ${line} has no names of columns`);
  return row;
}
