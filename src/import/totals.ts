/** Recognizes rows that sum up other rows. Imported as data, they would count everything twice. */
import type { Row } from './cell.ts';
import { isFilled, textOf } from './cell.ts';
import { isMissing } from './words.ts';

const WORDS =
  '(?:grand |sub-? ?|sous-)?totals?|total (?:général|general|geral)|sum(?: total)?|summe|summa|zwischensumme|endsumme|' +
  'gesamt(?:summe|ergebnis|betrag)?|insgesamt|totaux|somme|totale|suma|razem|totaal|celkem|toplam|yhteensä|i alt|' +
  'itogo|итого|всего|合計|合计|总计|小計|小计|합계';
/** A year or a remark in brackets may follow the word. */
const TOTAL = new RegExp(`^(?:${WORDS})(?: \\d{4}| ?\\(.*\\))?\\s*:?$`, 'iu');
/** "Total sales" and "North total", but also "Total Recall". */
const PERHAPS_TOTAL = new RegExp(
  `^(?:${WORDS}|average|mean|overall)(?![\\p{L}\\p{N}])|\\s(?:${WORDS})\\s*:?$`,
  'iu',
);
/** A number, possibly with a percent sign, a currency or a unit. */
const FIGURE = /^(?:\p{Lu}{3} |[^\p{L}\p{N}]{0,4})\d[\d\s.,':’]*(?:[eE][-+]?\d+)?[^\p{N}]{0,12}$/u;
/** Longer cells are neither labels nor figures. */
const CHARS_MAX = 60;

/** The word for a total, alone or with figures beside it. */
export function isTotal(row: Row, columnCount: number): boolean {
  return hasLabel(row, columnCount, TOTAL);
}

export function mayBeTotal(row: Row, columnCount: number): boolean {
  return hasLabel(row, columnCount, PERHAPS_TOTAL) && row.cells.filter(isFilled).length > 1;
}

export function hasOnlyFigures({ cells }: Row): boolean {
  return cells.every((cell) => isFigure(textOf(cell)));
}

function hasLabel({ cells }: Row, columnCount: number, pattern: RegExp): boolean {
  if (columnCount < 2) return false;
  const at = cells.findIndex(isFilled);
  const label = cells[at];
  if (typeof label !== 'string' || label.length > CHARS_MAX || !pattern.test(label.trim()))
    return false;
  return cells.slice(at + 1).every((cell) => isFigure(textOf(cell)));
}

function isFigure(text: string): boolean {
  return isMissing(text) || (text.length <= CHARS_MAX && FIGURE.test(text));
}
