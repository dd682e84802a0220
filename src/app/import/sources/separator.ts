/**
 * Detects the field separator of a text file. A `sep=` line at the start of the file specifies it. Otherwise it is the
 * candidate that splits the most rows into the same number of fields.
 */
import type { Row } from '../cell.ts';
import { isFilled } from '../cell.ts';
import type { Dialect } from './delimited-text.ts';
import { DelimitedText } from './delimited-text.ts';
import { isOneColumn } from './first-line.ts';
import { ImportError } from '../import-error.ts';

/** Candidate separators, with the names used by `--separator` and in the report. */
const NAMES = new Map([
  ['\t', 'tab'],
  [';', 'semicolon'],
  ['|', 'pipe'],
  [',', 'comma'],
]);

/** Matches the first line with which Excel files can declare their separator, such as `sep=;`. */
const SEP_DIRECTIVE = /^"?sep=(.)"?(\r\n?|\n)/i;

export interface Separator {
  /** The separator, or an empty string if the file has a single column. */
  readonly character: string;
  /** Length of the `sep=` line before the first row, or 0 if there is none. */
  readonly skippedChars: number;
}

interface SeparatorOptions {
  readonly separator?: string | undefined;
  readonly quotes?: Dialect['quotes'];
  readonly header?: number | undefined;
}

/**
 * Detects the separator from `sample`, the beginning of the file. `isWhole` is true if the sample is the entire file.
 */
export function detectSeparator(
  sample: string,
  isWhole: boolean,
  { separator: chosen, quotes = 'csv', header }: SeparatorOptions,
): Separator {
  const directive = SEP_DIRECTIVE.exec(sample);
  const skippedChars = directive?.[0].length ?? 0;
  if (chosen !== undefined) return { character: separatorNamed(chosen), skippedChars };
  if (directive !== null) return { character: directive[1] ?? ',', skippedChars };
  let best: { character: string; rowCount: number; question?: ImportError | false } = {
    character: '',
    rowCount: 0,
  };
  let failure: unknown;
  const candidates = [...NAMES.keys()].filter((character) => sample.includes(character));
  for (const character of candidates) {
    try {
      const rows = rowsOf(sample, isWhole, { separator: character, quotes });
      const rowCount = countConsistentRows(rows);
      if (rowCount <= best.rowCount) continue;
      const verdict =
        header === undefined
          ? isOneColumn(rows, character, isProse(sample, character))
          : rows.find(({ line }) => line === header)?.cells.length === 1;
      if (verdict !== true) best = { character, rowCount, question: verdict };
    } catch (error) {
      // A wrong candidate makes quotes appear misplaced. Report the parse error only if no candidate works.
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

export function separatorNamed(chosen: string): string {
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

/** Checks whether a comma or semicolon is used as punctuation: a space always follows it, except within a number. */
function isProse(sample: string, character: string): boolean {
  if (character !== ',' && character !== ';') return false;
  const text = sample.replace(/(?<=\d),(?=\d{3}\b)/g, '');
  return text.includes(`${character} `) && !new RegExp(`${character}\\S`).test(text);
}

/**
 * Counts the rows that have the most frequent number of fields. Returns 0 if they are a minority of the rows from the
 * first of them onward.
 */
function countConsistentRows(all: readonly Row[]): number {
  const widths = all.filter(({ cells }) => cells.some(isFilled)).map(({ cells }) => cells.length);
  const counts = new Map<number, number>();
  for (const width of widths) if (width > 1) counts.set(width, (counts.get(width) ?? 0) + 1);
  const [width, count] = [...counts].reduce((a, b) => (b[1] > a[1] ? b : a), [0, 0]);
  const behindTitles = widths.length - widths.indexOf(width);
  return count * 2 >= behindTitles ? count : 0;
}
