/**
 * Decides what a first line without a separator is, when later lines have one. `Report` above `name, city` is a title.
 * `name` above `Stone, Ada` names the only column, and the commas belong to its values.
 */
import type { Row } from '../cell.ts';
import { isFilled, textOf } from '../cell.ts';
import { isUsualName, looksLikeTitle } from '../columns/column-words.ts';
import {
  hasGapBetween,
  hasOnlyNames,
  hasUsualNames,
  isComment,
  isLowerCaseAbove,
  namesTypedColumn,
  usualNameShare,
} from '../layout/header-heuristics.ts';
import { ImportError } from '../import-error.ts';

/**
 * Decides whether the file has only one column. Returns an error that asks the user if the rows are inconclusive.
 * `isProse` is true if a space follows each separator, as in a sentence.
 */
export function isOneColumn(
  all: readonly Row[],
  separator: string,
  isProse: boolean,
): boolean | ImportError {
  const rows = all.filter(({ cells }) => cells.some(isFilled));
  const at = rows.findIndex(({ cells }) => cells.length > 1);
  const wide = rows[at];
  if (wide === undefined || separator === '\t') return false;
  const first = possibleName(rows.slice(0, at), wide);
  if (first === undefined) return false;
  const text = textOf(first.cells[0]);
  const isNamed = isColumnName(first);
  const below = rows.slice(at + 1);
  const question = new ImportError(
    `this line could be a title or the header of a single column; use --header ${wide.line} if it is a title, or --separator none if the file has one column`,
    { line: first.line, value: text },
  );
  const [isTyped, isUsual] = [namesTypedColumn(wide, below), hasUsualNames(wide, below)];
  if (isTyped || isUsual || isLowerCaseAbove(wide, below)) {
    const isClear = isTyped ? isUsual || !isProse : usualNameShare(wide) === 1;
    return isNamed && !isClear ? question : false;
  }
  const isTitle = !isNamed && looksLikeTitle(text);
  const isRagged = below.some(({ cells }) => cells.length !== wide.cells.length);
  if (isProse) {
    const isName = isNamed || (!isTitle && /^\p{Ll}\S*$/u.test(text));
    return isName || isRagged || (!isTitle && !hasOnlyNames(wide)) || question;
  }
  // If the row has values in place of names, header detection reports that later.
  if (!hasOnlyNames(wide) || isTitle) return false;
  const isPair = separator === ',' && wide.cells.length === 2;
  const isBareWord = !text.includes(' ') && (isPair || /^\p{Ll}/u.test(text));
  return isNamed || isRagged || isBareWord ? question : false;
}

/**
 * Returns the line that would be the header of the only column. A line set apart from the rest by an empty line is a
 * title instead.
 */
function possibleName(above: readonly Row[], wide: Row): Row | undefined {
  const start = above.findLastIndex((row, i) => hasGapBetween(row, above[i + 1] ?? wide)) + 1;
  const block = above.slice(start).filter((row) => !isComment(row));
  return block.find(isColumnName) ?? block[0];
}

/** Returns true if the row's first cell is a common column name, such as `Address` or `Home address`. */
function isColumnName({ cells }: Row): boolean {
  const text = textOf(cells[0]);
  return !looksLikeTitle(text) && isUsualName(text.replace(/^\S+ /, ''));
}
