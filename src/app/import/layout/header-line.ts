/**
 * Header detection: decides which of a file's first rows holds the column names. If two rows qualify, or none does, the
 * import fails with an error that asks for `--header`.
 */
import type { Cell, Row } from '../cell.ts';
import { isFilled, textOf, widthOf } from '../cell.ts';
import { isFactLabel, isUsualName, looksLikeTitle } from '../columns/column-words.ts';
import {
  COMPARED_ROWS_MAX,
  YEAR,
  columnOf,
  filledCount,
  hasGapBetween,
  hasOnlyNames,
  hasUsualNames,
  isComment,
  isLowerCase,
  isLowerCaseAbove,
  isName,
  namesTypedColumn,
  usualNameShare,
} from './header-heuristics.ts';
import { ImportError } from '../import-error.ts';
import { quoteForMessage } from '../../terminal/printable.ts';
import { isMissing, readBoolean } from '../columns/words.ts';

/** How many rows to search for the column name below the title of a single-column file. */
const TITLE_LINES_MAX = 4;
const ADVICE =
  'use --header LINE to specify the header, or --header none if the file has no header';

/**
 * Returns the header row, or throws if the choice is ambiguous. `all` holds the file's first non-empty rows. `isText`
 * is true for delimited text.
 */
export function findHeaderLine(all: readonly Row[], isText: boolean): Row {
  const rows = withoutComments(all);
  const blockStarts = rows.filter((_, i) => beginsBlock(rows, i));
  const header = widerThanAbove(rows, blockStarts) ?? firstRowOfNames(rows, isText);
  const at = rows.indexOf(header);
  const below = rows.slice(at + 1).filter((row) => !hasSameTexts(row, header));
  const rival =
    tableIn(rows.slice(0, at)) ??
    blockStarts.find((row) => below.includes(row)) ??
    betterNames(header, below) ??
    nameBelowTitle(header, below);
  if (rival !== undefined) {
    throw new ImportError(
      `both this line and line ${Math.min(rival.line, header.line)} look like a header; ` +
        'use --header LINE to choose one, or, if the file has two tables, save each in its own file',
      { line: Math.max(rival.line, header.line) },
    );
  }
  const value = valueAmongNames(header, below);
  if (value !== undefined) throw notAName(value, header, false);
  return header;
}

export function hasSameTexts(a: Row, b: Row): boolean {
  return (
    a.cells.every((cell, i) => textOf(cell) === textOf(b.cells[i])) &&
    widthOf(a.cells) === widthOf(b.cells)
  );
}

/** Drops leading comment lines, unless they may be part of the table, as in `# name,age` or `#fff,white`. */
function withoutComments(rows: readonly Row[]): readonly Row[] {
  const at = rows.findIndex((row) => !isComment(row));
  const [last, next] = [rows[at - 1], rows[at]];
  if (last === undefined || next === undefined) return rows;
  const below = rows.slice(at + 1);
  const isNextHeader =
    usualNameShare(next) >= usualNameShare(last) &&
    (namesTypedColumn(next, below) || hasUsualNames(next, below) || isLowerCaseAbove(next, below));
  const isNoName = last.cells.length === 1 && /^```|: /.test(textOf(last.cells[0]));
  if (isNextHeader || isNoName) return rows.slice(at);
  const isOtherWidth = ({ cells }: Row): boolean => cells.length !== last.cells.length;
  return rows.slice(rows.slice(0, at).findLastIndex(isOtherWidth) + 1);
}

/**
 * Checks whether `rows[i]` looks like the header of a new block. It must follow an empty line, optionally with a title
 * in between, and name the columns of the rows directly below it.
 */
function beginsBlock(rows: readonly Row[], i: number): boolean {
  const [earlier, before, row, next] = [rows[i - 2], rows[i - 1], rows[i], rows[i + 1]];
  if (before === undefined || row === undefined || next === undefined) return false;
  const isAfterTitle =
    earlier !== undefined && filledCount(before) === 1 && hasGapBetween(earlier, before);
  const isAfterGap = isAfterTitle || hasGapBetween(before, row);
  const isWide = filledCount(row) > 1 && filledCount(row) >= filledCount(next);
  if (!isAfterGap || !isWide || hasGapBetween(row, next)) return false;
  const below = rows.slice(i + 1, i + 1 + COMPARED_ROWS_MAX);
  return namesTypedColumn(row, below) || (usualNameShare(row) > 0.5 && hasUsualNames(row, below));
}

/** Returns the first of `candidates` that has more filled cells than every row above it. */
function widerThanAbove(rows: readonly Row[], candidates: readonly Row[]): Row | undefined {
  let widest = 0;
  for (const row of rows) {
    if (filledCount(row) > widest && candidates.includes(row)) return row;
    widest = Math.max(widest, filledCount(row));
  }
  return undefined;
}

/** Returns the first row of another table above the header, if there is one. Skipping that table would lose data. */
function tableIn(above: readonly Row[]): Row | undefined {
  // Ignore rows with many empty cells: they are usually headings that span several columns.
  const rows = above.filter(
    (row) =>
      filledCount(row) > 1 && filledCount(row) > widthOf(row.cells) * 0.75 && !isComment(row),
  );
  const [first, ...others] = rows;
  if (first === undefined || others.length === 0) return undefined;
  if (usualNameShare(first) === 1) return first;
  const labelCount = rows.filter(({ cells }) => isFactLabel(textOf(cells[0]))).length;
  if (labelCount * 2 > rows.length) return undefined;
  const isLarge = rows.length > 2 || rows.every((row) => filledCount(row) > 2);
  return isLarge || namesTypedColumn(first, others) ? first : undefined;
}

/**
 * Returns the row directly below `header` if that row looks more like a header, as `name,age` does below `Exported
 * by,Kim`.
 */
function betterNames(header: Row, below: readonly Row[]): Row | undefined {
  const [next, ...others] = below;
  if (next === undefined || filledCount(next) < filledCount(header)) return undefined;
  const share = usualNameShare(next);
  const isBetter = share > usualNameShare(header) && hasUsualNames(next, others);
  const isTyped = namesTypedColumn(next, others);
  if (isBetter && isTyped) return next;
  // Titles are rarely written in lower case, so a lower-case row is probably the real header.
  if (isLowerCase(header)) return undefined;
  const standsOut = isLowerCaseAbove(next, others);
  if (isTyped) return standsOut && usualNameShare(header) === 0 ? next : undefined;
  // In a glossary or a list of fields, the first data row may be a typical column name such as "name".
  const isWordList = columnOf(below, 0).every((cell) => /^\p{Ll}/u.test(textOf(cell)));
  const isLikeOthers = isWordList && !standsOut && !hasGapBetween(header, next);
  return isBetter && share === 1 && !isLikeOthers ? next : undefined;
}

/**
 * For a single-column file whose `header` may really be a title, returns the column name that follows it after an empty
 * line.
 */
function nameBelowTitle(header: Row, below: readonly Row[]): Row | undefined {
  if (filledCount(header) > 1) return undefined;
  const at = below
    .slice(0, TITLE_LINES_MAX)
    .findIndex((row, i) => hasGapBetween(below[i - 1] ?? header, row));
  const [name, next] = [below[at], below[at + 1]];
  if (name === undefined || next === undefined || hasGapBetween(name, next)) return undefined;
  const isAboveValues = namesTypedColumn(name, below.slice(at + 1));
  if (isAboveValues && below.slice(0, at).every(hasOnlyNames)) return name;
  // In a column of text, an empty line further down is usually a missing value.
  return at === 0 && hasOnlyNames(name) && looksLikeTitle(textOf(header.cells[0]))
    ? name
    : undefined;
}

/** Returns a header cell that looks like a data value, which suggests that the file has no header at all. */
function valueAmongNames(header: Row, below: readonly Row[]): Cell {
  if (namesTypedColumn(header, below) || isLowerCaseAbove(header, below)) return undefined;
  const values = header.cells.filter((cell, i) => isLikeValues(cell, columnOf(below, i)));
  const hasUsualName = header.cells.some(
    (cell) => isUsualName(textOf(cell)) && !values.includes(cell),
  );
  return hasUsualName || usualNameShare(header) === 1 ? undefined : values[0];
}

/**
 * Returns the first row of names that is about as wide as most rows. Titles and other lines above the header are
 * narrower.
 */
function firstRowOfNames(rows: readonly Row[], isText: boolean): Row {
  const usual = usualCount(rows.map(filledCount));
  const fullAt = rows.findIndex((row) => filledCount(row) >= usual);
  const full = rows[fullAt];
  if (full === undefined) throw new ImportError(`no row looks like a header; ${ADVICE}`);
  const below = rows.slice(fullAt + 1);
  const above = rows.slice(0, fullAt);
  const isAfterGap = full.line > (above.at(-1)?.line ?? 0) + 1;
  // The header may be narrower than the data, because some columns may have no name.
  const partial = above.findLast((row) => filledCount(row) * 2 > usual && hasOnlyNames(row));
  // A line such as `,city,zip` remains the header even if the first data row contains only words.
  const spansTable = !isAfterGap && partial !== undefined && widthOf(partial.cells) >= usual;
  const isUsual = hasUsualNames(full, [...above.filter((row) => row === partial), ...below]);
  if (!spansTable && (isUsual || namesTypedColumn(full, below))) return full;
  const isPreamble = isAfterGap && partial !== undefined && widthOf(partial.cells) < usual;
  if (partial !== undefined && !(isPreamble && hasOnlyNames(full))) return partial;
  const value = full.cells.find(
    (cell, i) => isFilled(cell) && !isName(cell) && !isBooleanName(cell, columnOf(below, i)),
  );
  if (value === undefined) return full;
  throw notAName(value, full, isText && above.length === 1 && above[0]?.cells.length === 1);
}

/**
 * Checks whether a word such as `true` is a column name. That is the case if its column has values and none of them is
 * a boolean.
 */
function isBooleanName(cell: Cell, values: readonly Cell[]): boolean {
  const isBoolean = (each: Cell): boolean => readBoolean(textOf(each)) !== undefined;
  return isBoolean(cell) && values.length > 0 && !values.some(isBoolean);
}

function notAName(cell: Cell, { line }: Row, mayBeOneColumn: boolean): ImportError {
  const other = mayBeOneColumn ? '; if the file has only one column, use --separator none' : '';
  return new ImportError(
    `${quoteForMessage(textOf(cell))} does not look like a column name; ${ADVICE}${other}`,
    {
      line,
    },
  );
}

/**
 * Checks whether a candidate column name resembles the values below it. For example, it recurs among them, differs from
 * them only in its digits, is a year or a street address like them, or is `n/a` above numbers.
 */
function isLikeValues(cell: Cell, values: readonly Cell[]): boolean {
  const text = textOf(cell);
  const texts = values.map(textOf);
  if (text === '' || texts.length === 0) return false;
  if (YEAR.test(text)) return texts.every((each) => YEAR.test(each));
  if (/^(?:#?n\/a|null|\W)$/i.test(text) && isMissing(text)) return !values.some(isName);
  if ([text, ...texts].every((each) => /^\d+\p{L}? \p{L}+ \p{L}/u.test(each))) return true;
  const pattern = (each: string): string => each.replace(/\d+/g, '0');
  return texts.includes(text) || texts.every((each) => pattern(each) === pattern(text));
}

/**
 * Returns the median number of filled cells per row. Rows with a single cell are ignored because they may be titles.
 */
function usualCount(counts: readonly number[]): number {
  const several = counts.filter((count) => count > 1).sort((a, b) => a - b);
  return several[several.length >> 1] ?? 1;
}
