/** Heuristics that distinguish a row of column names from a row of values. */
import type { Cell, Row } from '../cell.ts';
import { isFilled, textOf } from '../cell.ts';
import { isUsualName } from '../columns/column-words.ts';
import { DATE_ORDERS, readMoment } from '../columns/dates.ts';
import { readNumber } from '../columns/numbers.ts';
import { isMissing, readBoolean } from '../columns/words.ts';

export const YEAR = /^(?:19|20)\d\d$/;
/** Matches email addresses, URLs, UUIDs, IP addresses and version numbers. */
const IDENTIFIER =
  /^(?:[^\s@]+@[^\s@.]+\.\S+|https?:\/\/\S+|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|\d+(?:\.\d+){2,})$/i;
/** A row is compared with at most this many rows below it. */
export const COMPARED_ROWS_MAX = 20;

/** Classification of a cell. `typed` is a value that is not plain text, such as a number or a date. */
type Kind = 'missing' | 'typed' | 'word';

/** Cache of cell classifications. Parsing a cell is slow, and each row is compared with several rows above it. */
const kindsOfRows = new WeakMap<Row, readonly Kind[]>();

/**
 * Checks that a row contains only names, and that at least one of them is above a column of mostly typed values such as
 * numbers or dates.
 */
export function namesTypedColumn(row: Row, below: readonly Row[]): boolean {
  if (!hasOnlyNames(row)) return false;
  const kindsBelow = below.slice(0, COMPARED_ROWS_MAX).map(kindsOf);
  return kindsOf(row).some((kind, i) => {
    const count = (wanted: Kind): number => kindsBelow.filter((each) => each[i] === wanted).length;
    return kind === 'word' && count('typed') > count('word');
  });
}

/**
 * Returns the fraction (0 to 1) of a row's filled cells that are common column names. Returns 0 if any cell cannot be a
 * name.
 */
export function usualNameShare(row: Row): number {
  const texts = row.cells.filter(isFilled).map(textOf);
  const count = texts.filter(isUsualName).length;
  return count > 0 && hasOnlyNames(row) ? count / texts.length : 0;
}

/**
 * Checks that at least half of a row's cells are common column names, and that the rows below have a smaller fraction
 * of them.
 */
export function hasUsualNames(row: Row, below: readonly Row[]): boolean {
  const share = usualNameShare(row);
  return (
    share >= 0.5 && below.slice(0, COMPARED_ROWS_MAX).every((each) => usualNameShare(each) < share)
  );
}

export function isLowerCase({ cells }: Row): boolean {
  return cells.filter(isFilled).every((cell) => /^\p{Ll}[\p{Ll}\d_ ]*$/u.test(textOf(cell)));
}

/** Checks that a row is entirely lower case, while all values of some column below it begin with a capital letter. */
export function isLowerCaseAbove(row: Row, below: readonly Row[]): boolean {
  if (!isLowerCase(row)) return false;
  const compared = below.slice(0, COMPARED_ROWS_MAX);
  return row.cells.some((_, i) => {
    const values = columnOf(compared, i);
    return values.length > 0 && values.every((value) => /^\p{Lu}/u.test(textOf(value)));
  });
}

export function isComment({ cells }: Row): boolean {
  return /^(?:#|\/\/|```)/.test(textOf(cells[0]));
}

export function hasOnlyNames({ cells }: Row): boolean {
  return cells.filter(isFilled).every(isName);
}

/**
 * Checks whether a cell could be a column name. Numbers, dates, booleans and identifiers such as URLs cannot, but years
 * can.
 */
export function isName(cell: Cell): boolean {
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

/** Returns the values of a column, without empty cells and missing-value markers such as "n/a". */
export function columnOf(rows: readonly Row[], index: number): readonly Cell[] {
  return rows.map(({ cells }) => cells[index]).filter((cell) => !isMissing(textOf(cell)));
}

export function filledCount({ cells }: Row): number {
  return cells.filter(isFilled).length;
}

/** Checks whether there is an empty line between two rows. */
export function hasGapBetween(upper: Row, lower: Row): boolean {
  return lower.line > upper.line + upper.cells.map(textOf).join('').split('\n').length;
}

function kindsOf(row: Row): readonly Kind[] {
  const kinds = kindsOfRows.get(row) ?? row.cells.map(kindOf);
  kindsOfRows.set(row, kinds);
  return kinds;
}

function kindOf(cell: Cell): Kind {
  if (isMissing(textOf(cell))) return 'missing';
  return !isName(cell) || YEAR.test(textOf(cell)) ? 'typed' : 'word';
}
