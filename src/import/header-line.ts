/** Decides which of a file's first rows has the column names. If two rows could, or none, it asks for `--header`. */
import type { Cell, Row } from './cell.ts';
import { isFilled, textOf, widthOf } from './cell.ts';
import { DATE_ORDERS, readMoment } from './dates.ts';
import { ImportError } from './import-error.ts';
import { readNumber } from './numbers.ts';
import { shown } from './printable.ts';
import { isMissing, readBoolean } from './words.ts';

const YEAR = /^(?:19|20)\d\d$/;
/** Mail and web addresses, UUIDs, IP addresses and versions. */
const IDENTIFIER =
  /^(?:[^\s@]+@[^\s@.]+\.\S+|https?:\/\/\S+|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|\d+(?:\.\d+){2,})$/i;
const ADVICE = 'say where the names are with --header LINE, or --header none if there are none';

/** `rows`: the first rows of the file that are not empty. `isText`: the file is delimited text. */
export function findHeaderLine(rows: readonly Row[], isText: boolean): Row {
  const wider = rows.find((row, i) => beginsBlock(rows, i) && isWiderThan(row, rows.slice(0, i)));
  if (wider !== undefined) return wider;

  const header = firstRowOfNames(rows, isText);
  const at = rows.indexOf(header);
  const below = rows.slice(at + 1);
  const rival = rows.find((row, i) => i > at && beginsBlock(rows, i) && !hasSameTexts(row, header));
  if (rival !== undefined) {
    throw new ImportError(
      `both this line and line ${header.line} look like names of columns; say which has them with --header LINE`,
      { line: rival.line },
    );
  }
  if (namesColumnsOf(header, below)) return header;
  const values = below.filter((row) => !hasSameTexts(row, header));
  const value = header.cells.find((cell, i) => isLikeValues(cell, columnOf(values, i)));
  if (value !== undefined) throw notAName(value, header, false);
  const [first] = rows;
  const isRightAbove = at === 1 && first?.cells.length === 1 && first.line + 1 === header.line;
  if (isText && isRightAbove && !textOf(first.cells[0]).startsWith('```')) {
    throw new ImportError(
      `is this a title, or the name of the only column? Say --header ${header.line} for a title, else --separator none`,
      { line: first.line, value: textOf(first.cells[0]) },
    );
  }
  return header;
}

/** Whether a row has only names, one of them above a column that mostly has numbers, dates or the like. */
export function namesColumnsOf({ cells }: Row, below: readonly Row[]): boolean {
  if (!cells.filter(isFilled).every(isName)) return false;
  return cells.some((cell, i) => {
    const values = columnOf(below, i);
    const valueCount = values.filter((value) => !isName(value) || YEAR.test(textOf(value))).length;
    const isWord = !isMissing(textOf(cell)) && !YEAR.test(textOf(cell));
    return isWord && valueCount * 2 > values.length;
  });
}

export function hasSameTexts(a: Row, b: Row): boolean {
  return (
    a.cells.every((cell, i) => textOf(cell) === textOf(b.cells[i])) &&
    widthOf(a.cells) === widthOf(b.cells)
  );
}

/** Whether a row follows an empty line, and has names for the rows right below it. */
function beginsBlock(rows: readonly Row[], i: number): boolean {
  const [before, row, next] = [rows[i - 1], rows[i], rows[i + 1]];
  if (before === undefined || row === undefined || next === undefined) return false;
  const isAfterGap = row.line > before.line + lineCountOf(before);
  const isWide = countOf(row) > 1 && countOf(row) >= countOf(next);
  return (
    isAfterGap && isWide && next.line === row.line + 1 && namesColumnsOf(row, rows.slice(i + 1))
  );
}

/** Whether the rows above are a preamble: all narrower, and not a table with names of its own. */
function isWiderThan(row: Row, above: readonly Row[]): boolean {
  const isTable = above.some(
    (each, i) => countOf(each) > 2 && namesColumnsOf(each, above.slice(i + 1)),
  );
  return !isTable && above.every((each) => countOf(each) < countOf(row));
}

/** The first row of names that is about as wide as most rows. Titles and other lines above it are narrower. */
function firstRowOfNames(rows: readonly Row[], isText: boolean): Row {
  const usual = usualCount(rows.map(countOf));
  const fullAt = rows.findIndex((row) => countOf(row) >= usual);
  const full = rows[fullAt];
  if (full === undefined) throw new ImportError(`no row has names of columns; ${ADVICE}`);
  const below = rows.slice(fullAt + 1);
  const hasOnlyNames = ({ cells }: Row): boolean => cells.filter(isFilled).every(isName);
  const above = rows.slice(0, fullAt);
  const isAfterGap = full.line > (above.at(-1)?.line ?? 0) + 1;
  // Some columns may have no name.
  const partial = above.findLast((row) => countOf(row) * 2 > usual && hasOnlyNames(row));
  // A line such as `,city,zip` stays the header even if the first row has only words.
  const spansTable = !isAfterGap && partial !== undefined && widthOf(partial.cells) >= usual;
  if (!spansTable && namesColumnsOf(full, below)) return full;
  const isPreamble = isAfterGap && partial !== undefined && widthOf(partial.cells) < usual;
  if (partial !== undefined && !(isPreamble && hasOnlyNames(full))) return partial;
  const value = full.cells.find(
    (cell, i) => isFilled(cell) && !isName(cell) && !isBooleanName(cell, columnOf(below, i)),
  );
  if (value === undefined) return full;
  throw notAName(value, full, isText && above.length === 1 && above[0]?.cells.length === 1);
}

/** A word such as `true` is a name if its column has values, and none of them is a boolean. */
function isBooleanName(cell: Cell, values: readonly Cell[]): boolean {
  const isBoolean = (each: Cell): boolean => readBoolean(textOf(each)) !== undefined;
  return isBoolean(cell) && values.length > 0 && !values.some(isBoolean);
}

function notAName(cell: Cell, { line }: Row, mayBeOneColumn: boolean): ImportError {
  const other = mayBeOneColumn ? '; if the file has only one column, say --separator none' : '';
  return new ImportError(`${shown(textOf(cell))} is no name of a column; ${ADVICE}${other}`, {
    line,
  });
}

/** Whether a would-be name recurs in its column, or differs from all values only in its digits. */
function isLikeValues(cell: Cell, values: readonly Cell[]): boolean {
  const text = textOf(cell);
  const texts = values.map(textOf);
  if (text === '' || texts.length === 0) return false;
  if (YEAR.test(text)) return texts.every((each) => YEAR.test(each));
  const pattern = (each: string): string => each.replace(/\d+/g, '0');
  return texts.includes(text) || texts.every((each) => pattern(each) === pattern(text));
}

/** The median of the rows that are more than a title. */
function usualCount(counts: readonly number[]): number {
  const several = counts.filter((count) => count > 1).sort((a, b) => a - b);
  return several[several.length >> 1] ?? 1;
}

/** Years are names of columns, too. */
function isName(cell: Cell): boolean {
  const text = textOf(cell).trim();
  if (YEAR.test(text)) return true;
  if (typeof cell === 'object' || IDENTIFIER.test(text) || readBoolean(text) !== undefined)
    return false;
  return (
    readNumber(text, '.') === undefined &&
    readNumber(text, ',') === undefined &&
    DATE_ORDERS.every((order) => readMoment(text, order) === undefined)
  );
}

/** The values of a column, without empty cells and words such as "n/a". */
function columnOf(rows: readonly Row[], index: number): readonly Cell[] {
  return rows.map(({ cells }) => cells[index]).filter((cell) => !isMissing(textOf(cell)));
}

function countOf({ cells }: Row): number {
  return cells.filter(isFilled).length;
}

function lineCountOf({ cells }: Row): number {
  return cells.map(textOf).join('').split('\n').length;
}
