/** Determines a file's column names, and which rows above them to skip, such as a title or an export date. */
import type { Column, Header, Row, SkippedRow } from '../cell.ts';
import { COLUMNS_MAX, isFilled, textOf, widthOf } from '../cell.ts';
import { findHeaderLine } from './header-line.ts';
import { ImportError } from '../import-error.ts';

/** PostgreSQL's limit on the length of an identifier. */
const NAME_BYTES_MAX = 63;

/**
 * Finds the header among `rows`, the first rows of the file. `chosen` is the line given with `--header`: 0 for no
 * header, or undefined to detect it. `isText` is true for delimited text.
 */
export function findHeader(
  rows: readonly Row[],
  chosen: number | undefined,
  isText: boolean,
): Header {
  const filled = rows.filter(({ cells }) => cells.some(isFilled));
  const width = Math.max(0, ...filled.map(({ cells }) => widthOf(cells)));
  if (filled.length === 0) throw new ImportError('the file is empty');
  if (width > COLUMNS_MAX) {
    throw new ImportError(
      `the file has ${width} columns, but a table can have at most ${COLUMNS_MAX}`,
    );
  }
  if (chosen === 0) {
    return {
      hasNames: false,
      line: 0,
      namesLine: 0,
      columns: columnsNamed([], width),
      skipped: [],
    };
  }
  const header = chosen === undefined ? findHeaderLine(filled, isText) : rowAt(filled, chosen);
  const above = filled.slice(0, filled.indexOf(header));
  return {
    hasNames: true,
    line: header.line,
    namesLine: header.line,
    columns: columnsNamed(header.cells.slice(0, COLUMNS_MAX).map(textOf), widthOf(header.cells)),
    skipped: above.map((row) => skippedRow(row, 'above the header')),
  };
}

export function skippedRow({ line, cells }: Row, why: SkippedRow['why']): SkippedRow {
  return { line, why, text: cells.filter(isFilled).map(textOf).join(' ') };
}

/** Builds columns with valid, unique names. `width` is the number of columns, including unnamed ones. */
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

/** Converts text to a column or table name: one line, with normalized whitespace, truncated to the identifier limit. */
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
  if (row === undefined)
    throw new ImportError(
      `line ${line} cannot be the header, because it is empty or is not one of the first rows; use --header with another line`,
    );
  return row;
}
