/** Decides which of a file's first rows has the column names. If two rows could, or none, it asks for `--header`. */
import type { Cell, Row } from './cell.ts';
import { isFilled, textOf, widthOf } from './cell.ts';
import { isFactLabel, isUsualName, looksLikeTitle } from './column-words.ts';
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
} from './header-signs.ts';
import { ImportError } from './import-error.ts';
import { shown } from './printable.ts';
import { isMissing, readBoolean } from './words.ts';

/** A title above a single column is looked for in this many lines. */
const TITLE_LINES_MAX = 4;
const ADVICE = 'say where the names are with --header LINE, or --header none if there are none';

/** `rows`: the first rows of the file that are not empty. `isText`: the file is delimited text. */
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
      `both this line and line ${Math.min(rival.line, header.line)} look like names of columns; ` +
        'say which has them with --header LINE, or if these are two tables, save each in its own file',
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

/** Leaves out leading comments, unless they may be part of the table, as in `# name,age` or `#fff,white`. */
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

/** Whether a row follows an empty line, or a title after one, and has names for the rows right below it. */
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

/** The first of `candidates` that is wider than all rows above it. */
function widerThanAbove(rows: readonly Row[], candidates: readonly Row[]): Row | undefined {
  let widest = 0;
  for (const row of rows) {
    if (filledCount(row) > widest && candidates.includes(row)) return row;
    widest = Math.max(widest, filledCount(row));
  }
  return undefined;
}

/** The first row of a table among the rows above the header. Skipping that table would lose data. */
function tableIn(above: readonly Row[]): Row | undefined {
  // Rows with holes are usually headings that span several columns.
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

/** A row right below the header that looks more like one, as `name,age` does below `Exported by,Kim`. */
function betterNames(header: Row, below: readonly Row[]): Row | undefined {
  const [next, ...others] = below;
  if (next === undefined || filledCount(next) < filledCount(header)) return undefined;
  const share = usualNameShare(next);
  const isBetter = share > usualNameShare(header) && hasUsualNames(next, others);
  const isTyped = namesTypedColumn(next, others);
  if (isBetter && isTyped) return next;
  // Titles are rarely written in lower case.
  if (isLowerCase(header)) return undefined;
  const standsOut = isLowerCaseAbove(next, others);
  if (isTyped) return standsOut && usualNameShare(header) === 0 ? next : undefined;
  // A glossary or a list of fields may begin with a word such as "name".
  const isWordList = columnOf(below, 0).every((cell) => /^\p{Ll}/u.test(textOf(cell)));
  const isLikeOthers = isWordList && !standsOut && !hasGapBetween(header, next);
  return isBetter && share === 1 && !isLikeOthers ? next : undefined;
}

/** In a file of one column, a name that an empty line separates from what may be a title. */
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

/** A cell of the header that suggests that the file has no header at all. */
function valueAmongNames(header: Row, below: readonly Row[]): Cell {
  if (namesTypedColumn(header, below) || isLowerCaseAbove(header, below)) return undefined;
  const values = header.cells.filter((cell, i) => isLikeValues(cell, columnOf(below, i)));
  const hasUsualName = header.cells.some(
    (cell) => isUsualName(textOf(cell)) && !values.includes(cell),
  );
  return hasUsualName || usualNameShare(header) === 1 ? undefined : values[0];
}

/** The first row of names that is about as wide as most rows. Titles and other lines above it are narrower. */
function firstRowOfNames(rows: readonly Row[], isText: boolean): Row {
  const usual = usualCount(rows.map(filledCount));
  const fullAt = rows.findIndex((row) => filledCount(row) >= usual);
  const full = rows[fullAt];
  if (full === undefined) throw new ImportError(`no row has names of columns; ${ADVICE}`);
  const below = rows.slice(fullAt + 1);
  const above = rows.slice(0, fullAt);
  const isAfterGap = full.line > (above.at(-1)?.line ?? 0) + 1;
  // Some columns may have no name.
  const partial = above.findLast((row) => filledCount(row) * 2 > usual && hasOnlyNames(row));
  // A line such as `,city,zip` stays the header even if the first row has only words.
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

/**
 * Whether a would-be name fits the values of its column: it recurs there, differs from all of them only in its digits, is
 * a street address as they are, or is `n/a` above numbers.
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

/** The median of the rows that are more than a title. */
function usualCount(counts: readonly number[]): number {
  const several = counts.filter((count) => count > 1).sort((a, b) => a - b);
  return several[several.length >> 1] ?? 1;
}
