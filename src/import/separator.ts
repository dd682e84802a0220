/** What separates the cells of a text file: said by its first line, or that which gives most rows the same width. */
import type { Row } from './cell.ts';
import { isFilled } from './cell.ts';
import type { Dialect } from './delimited-text.ts';
import { DelimitedText } from './delimited-text.ts';
import { isOneColumn } from './first-line.ts';
import { ImportError } from './import-error.ts';

/** The names that the user and the report have for them. */
const NAMES = new Map([
  ['\t', 'tab'],
  [';', 'semicolon'],
  ['|', 'pipe'],
  [',', 'comma'],
]);

/** Excel's: `sep=;` */
const SAID = /^"?sep=(.)"?(\r\n?|\n)/i;

export interface Separator {
  /** Empty where there is a single column. */
  readonly character: string;
  /** Of the text before the first row. */
  readonly skippedChars: number;
}

interface SeparatorOptions {
  readonly separator?: string | undefined;
  readonly quotes?: Dialect['quotes'];
  readonly header?: number | undefined;
}

/** `sample`: what the file begins with, and whether that is all of it. */
export function detectSeparator(
  sample: string,
  isWhole: boolean,
  { separator: chosen, quotes = 'csv', header }: SeparatorOptions,
): Separator {
  const said = SAID.exec(sample);
  const skippedChars = said?.[0].length ?? 0;
  if (chosen !== undefined) return { character: separatorNamed(chosen), skippedChars };
  if (said !== null) return { character: said[1] ?? ',', skippedChars };
  let best: { character: string; rowCount: number; question?: ImportError | false } = {
    character: '',
    rowCount: 0,
  };
  let failure: unknown;
  const candidates = [...NAMES.keys()].filter((character) => sample.includes(character));
  for (const character of candidates) {
    try {
      const rows = rowsOf(sample, isWhole, { separator: character, quotes });
      const rowCount = rowsAlike(rows);
      if (rowCount <= best.rowCount) continue;
      const verdict =
        header === undefined
          ? isOneColumn(rows, character, isProse(sample, character))
          : rows.find(({ line }) => line === header)?.cells.length === 1;
      if (verdict !== true) best = { character, rowCount, question: verdict };
    } catch (error) {
      // Quotes are in wrong places if this separates nothing.
      failure ??= error;
    }
  }
  if (best.rowCount === 0 && failure !== undefined) throw failure as Error;
  if (best.question instanceof ImportError) throw best.question;
  return { character: best.character, skippedChars };
}

export function describeSeparator({ character }: Separator): string {
  if (character === '') return 'one column';
  return `separated by ${NAMES.get(character) ?? character}`;
}

function separatorNamed(chosen: string): string {
  if (chosen === 'none') return '';
  const named = [...NAMES].find(([, name]) => name === chosen)?.[0] ?? chosen;
  if (/^[^"\r\n]$/.test(named)) return named;
  throw new ImportError('--separator takes one character, tab, or none');
}

function rowsOf(sample: string, isWhole: boolean, dialect: Dialect): readonly Row[] {
  const text = new DelimitedText(dialect);
  const rows = text.push(sample);
  return isWhole ? [...rows, ...text.end()] : rows;
}

/** Whether a character is used like punctuation: a space follows it, except within a number. */
function isProse(sample: string, character: string): boolean {
  if (character !== ',' && character !== ';') return false;
  const text = sample.replace(/(?<=\d),(?=\d{3}\b)/g, '');
  return text.includes(`${character} `) && !new RegExp(`${character}\\S`).test(text);
}

/** The rows of the most frequent width; none if most of those behind the first of them have another. */
function rowsAlike(all: readonly Row[]): number {
  const widths = all.filter(({ cells }) => cells.some(isFilled)).map(({ cells }) => cells.length);
  const counts = new Map<number, number>();
  for (const width of widths) if (width > 1) counts.set(width, (counts.get(width) ?? 0) + 1);
  const [width, count] = [...counts].reduce((a, b) => (b[1] > a[1] ? b : a), [0, 0]);
  const behindTitles = widths.length - widths.indexOf(width);
  return count * 2 >= behindTitles ? count : 0;
}
