/** Recognizes a table that psql, sqlcmd or mysql has printed, or a Markdown table, by the rule below its header. */
import { ImportError } from '../../import-error.ts';
import { rowCountIn } from '../../layout/row-count.ts';
import { LINE_BREAK } from '../text-lines.ts';
import { Grid, isRule } from './grid.ts';

/** The rule must be among this many lines. */
const SEARCHED_LINES = 100;
const FIRST_RECORD = /^(?:[-+\u2500-\u257f]+\[ RECORD 1 \]|\* Record 1 *$|\*{3,} 1\. row \*{3,})/;

export interface PrintedTable {
  readonly grid: Grid;
  /** The first line of the header, counted from 1. */
  readonly namesLine: number;
  readonly ruleLine: number;
}

/** `sample` is the beginning of the file. */
export function findPrintedTable(sample: string): PrintedTable | undefined {
  const lines = sample.split(LINE_BREAK);
  let single: PrintedTable | undefined;
  let isQuoted = false;
  for (const [at, text] of lines.slice(0, SEARCHED_LINES).entries()) {
    // A value in a CSV file can contain a whole table.
    if (text.split('"').length % 2 === 0 && (isQuoted || /(?:^|[,;|\t] ?)"/.test(text)))
      isQuoted = !isQuoted;
    if (isQuoted) continue;
    if (FIRST_RECORD.test(text)) {
      throw new ImportError(
        'the file has expanded output, with one line for each value; print it again after \\x off in psql, or without \\G in mysql',
        { line: at + 1 },
      );
    }
    const table = isRule(text) ? tableAt(lines, at) : undefined;
    if (table === undefined) continue;
    if (table.grid.width > 1 || table.grid.hasFrame) return table;
    if (isOneColumn(table, lines)) single ??= table;
  }
  return single;
}

function tableAt(lines: readonly string[], at: number): PrintedTable | undefined {
  const [header = '', rule = ''] = [lines[at - 1], lines[at]];
  const grid = new Grid(rule, header, lines[at + 1] ?? '');
  const names = header.trim() === '' || !grid.mayBeRow(header) ? undefined : grid.split(header);
  if (names === undefined || names.some(({ joint }) => joint !== undefined)) return undefined;
  if (isFramedTitle(grid, lines.slice(at + 1))) return undefined;
  let first = at - 1;
  while (grid.split(lines[first - 1] ?? '')?.some(({ joint }) => joint === '\n') === true) first--;
  const above = lines[first - 1] ?? '';
  const isBelowRow = !isRule(above) && grid.mayBeRow(above) && grid.split(above) !== undefined;
  if (isBelowRow && grid.hasFrame && grid.style === 'bars') {
    throw new ImportError(
      'the table has no header, or several lines in its place; print it with one line of column names',
      { line: at },
    );
  }
  // In delimited text, dashes can stand for missing values or set off a total.
  if (grid.style === 'separated' && !rule.trimStart().startsWith('|')) {
    const dashes = rule.split(/[|,;\t]/);
    const separator = rule.charAt(dashes[0]?.length ?? 0);
    const hasRowAbove = lines.slice(0, first).some((line) => line.includes(separator));
    const isShort = names.some(
      ({ text }, i) => (dashes[i]?.length ?? 0) < Math.min(text.trim().length, 3),
    );
    if (
      hasRowAbove ||
      grid.hasFrame ||
      isShort ||
      lines.some((line) => /(?:^|[,;|\t])"/.test(line))
    )
      return undefined;
  }
  // A title can be underlined word by word.
  if (
    grid.style === 'spaces' &&
    !hasRowCount(lines) &&
    (!/[^ ]{2}/.test(rule) || grid.split(lines[at + 1] ?? '') === undefined)
  )
    return undefined;
  return { grid, namesLine: first + 1, ruleLine: at + 1 };
}

function isFramedTitle(grid: Grid, below: readonly string[]): boolean {
  if (!grid.hasFrame || grid.width > 1 || hasRowCount(below)) return false;
  const next = below.find((line) => line.trim() !== '');
  return next !== undefined && !isRule(next) && !grid.mayBeRow(next);
}

/** Distinguishes a table of one column from an underlined title. */
function isOneColumn({ grid, ruleLine }: PrintedTable, lines: readonly string[]): boolean {
  const [header = '', rule = '', firstRow = ''] = lines.slice(ruleLine - 2, ruleLine + 1);
  const isPadded = header.endsWith(' ') && header.length >= rule.length;
  return hasRowCount(lines) || (firstRow !== '' && (grid.style === 'bars' || isPadded));
}

function hasRowCount(lines: readonly string[]): boolean {
  return lines.some((line) => rowCountIn(line) !== undefined);
}
