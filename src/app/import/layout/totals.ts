/** Recognizes total rows, which sum up other rows. Importing them as data would count every value twice. */
import type { Row } from '../cell.ts';
import { isFilled, textOf } from '../cell.ts';
import type { DecimalMark } from '../columns/numbers.ts';
import { readNumber } from '../columns/numbers.ts';
import { isMissing } from '../columns/words.ts';

const WORDS =
  '(?:grand |sub-? ?|sous-)?totals?|total (?:général|general|geral)|sum(?: total)?|summe|summa|zwischensumme|endsumme|' +
  'gesamt(?:summe|ergebnis|betrag)?|insgesamt|totaux|somme|totale|suma|razem|totaal|celkem|toplam|yhteensä|i alt|' +
  'ukupno|összesen|spolu|kokku|itogo|итого|всего|合計|合计|总计|小計|小计|합계';
/** Matches the label of a total row, optionally followed by a year or a remark in parentheses. */
const TOTAL = new RegExp(`^(?:${WORDS})(?: \\d{4}| ?\\(.*\\))?\\s*:?$`, 'iu');
/** Matches one-word labels that may also be names: Total is a company, Suma a person and Somme a region. */
const ONE_WORD = /^(?!sub|zwischen|end|gesamt|insgesamt|totals|totaux)\p{Script=Latin}+$/iu;
/** Matches labels that may mark a total, such as "Total sales" and "North total", but also "Total Recall". */
const PERHAPS_TOTAL = new RegExp(
  `^(?:${WORDS}|average|mean|overall)(?![\\p{L}\\p{N}])|^[*_=-]+ ?(?:${WORDS})\\b|\\s(?:${WORDS})\\s*:?$`,
  'iu',
);
/** Matches a number, optionally with a percent sign, a currency or a one-word unit. */
const FIGURE =
  /^(\p{Lu}{3} |[^\p{L}\p{N}]{0,4})(\d(?:[\d\s.,':’]*\d)?(?:[eE][-+]?\d+)?)\s?[^\p{N}\s]{0,12}$/u;
/** Cells longer than this are treated as neither labels nor numbers. */
const CHARS_MAX = 60;
/** Relative difference allowed between a total and the sum of the rounded values above it. */
const ROUNDING = 0.01;

/**
 * Checks whether a row has a label such as "Total", alone or followed only by numbers. `TotalCheck` then decides
 * whether the row really is a total.
 */
export function hasTotalForm(row: Row, columnCount: number): boolean {
  return besideLabel(row, columnCount, TOTAL)?.every(isFigureOrMissing) ?? false;
}

export function mayBeTotal(row: Row, columnCount: number): boolean {
  const texts = besideLabel(row, columnCount, PERHAPS_TOTAL);
  if (texts?.some(isFigure) !== true) return false;
  return texts.every(isFigureOrMissing) || besideLabel(row, columnCount, TOTAL) !== undefined;
}

export function hasOnlyFigures({ cells }: Row): boolean {
  return cells.map(textOf).every(isFigureOrMissing);
}

/** Decides whether a row that looks like a total really is one, by comparing it with the rows above it. */
export class TotalCheck {
  readonly #columns: readonly ColumnSums[];
  #rowCount = 0;
  #hasOtherTotals = false;

  constructor(columnCount: number) {
    this.#columns = Array.from({ length: columnCount }, () => new ColumnSums());
  }

  add(row: Row): void {
    if (hasTotalForm(row, this.#columns.length)) {
      this.#hasOtherTotals ||= !ONE_WORD.test(textOf(row.cells.find(isFilled)));
      return;
    }
    this.#rowCount++;
    this.#columns.forEach((column, i) => column.add(textOf(row.cells[i])));
  }

  /** A last row such as `Total,200` is a total only if it cannot be an ordinary row, or if its numbers add up. */
  isTotal({ cells }: Row): boolean {
    const at = cells.findIndex(isFilled);
    const label = textOf(cells[at]);
    if (!ONE_WORD.test(label) || this.#hasOtherTotals) return true;
    // A data row would not have a word in a column of numbers or dates, or leave an always-filled first column empty.
    if (this.#columns[at]?.isMostlyDigits === true) return true;
    if (at > 0 && this.#columns[0]?.valueCount === this.#rowCount) return true;
    const texts = cells.map(textOf);
    if (!texts.some(isFigure))
      return /^total$/i.test(label) && this.#columns.some((column) => column.isMostlyDigits);
    return this.#columns.some((column, i) => column.isSummedUpBy(texts[i] ?? ''));
  }
}

/** Tracks the sum and the largest magnitude of a column's numbers, separately for each decimal mark. */
class ColumnSums {
  valueCount = 0;
  #digitsCount = 0;
  #figureCount = 0;
  readonly #readings = (['.', ','] as const).map((mark) => ({ mark, sum: 0, max: 0 }));

  /** True if most values are numbers, dates or numeric codes. */
  get isMostlyDigits(): boolean {
    return this.#digitsCount * 2 > this.valueCount;
  }

  add(text: string): void {
    if (isMissing(text)) return;
    this.valueCount++;
    if (isFigure(text)) this.#figureCount++;
    if (/^\P{L}*\d/u.test(text)) this.#digitsCount++;
    for (const reading of this.#readings) {
      const value = valueOf(text, reading.mark) ?? 0;
      reading.sum += value;
      reading.max = Math.max(reading.max, Math.abs(value));
    }
  }

  /**
   * Checks whether `text` is this column's total: the sum for a numeric column, or the number of values for a text
   * column.
   */
  isSummedUpBy(text: string): boolean {
    if (this.#figureCount * 2 <= this.valueCount)
      return !this.isMostlyDigits && valueOf(text, '.') === this.valueCount;
    return this.#readings.some(({ mark, sum, max }) => {
      const value = valueOf(text, mark);
      if (value === undefined || max === 0) return false;
      if (Math.abs(value - sum) <= Math.abs(sum) * ROUNDING + max * 1e-9) return true;
      // A total may include rows that are not in the file. Accept a number that is far above every single value.
      return this.#figureCount > 2 && sum >= 2 * max && value >= (sum + max) / 2;
    });
  }
}

/** Returns the texts to the right of the first filled cell, or undefined if that cell does not match `pattern`. */
function besideLabel({ cells }: Row, columnCount: number, pattern: RegExp): string[] | undefined {
  if (columnCount < 2) return undefined;
  const at = cells.findIndex(isFilled);
  const label = cells[at];
  if (typeof label !== 'string' || label.length > CHARS_MAX || !pattern.test(label.trim()))
    return undefined;
  return cells.slice(at + 1).map(textOf);
}

function isFigure(text: string): boolean {
  return text.length <= CHARS_MAX && FIGURE.test(text);
}

function isFigureOrMissing(text: string): boolean {
  return isMissing(text) || isFigure(text);
}

/** Parses a number that may have a unit or currency. A duration such as `1:30` is converted to its smallest unit. */
function valueOf(text: string, mark: DecimalMark): number | undefined {
  const [, prefix = '', digits] = (text.length <= CHARS_MAX && FIGURE.exec(text)) || [];
  if (digits === undefined) return undefined;
  const parts = digits.split(':').map((part) => Number(readNumber(part, mark)));
  const value = parts.reduce((sum, part) => sum * 60 + part);
  if (!Number.isFinite(value)) return undefined;
  return /[-\u2212(]/.test(prefix) || text.endsWith('-') ? -value : value;
}
