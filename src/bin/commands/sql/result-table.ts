/** Prints the result of a statement to standard output. */
import process from 'node:process';
import type { QueryResult } from '../../../app/client/wire-client.ts';
import { alignColumns, displayWidth, printableLines } from '../../../app/terminal/output.ts';

/** psql's `-A`, `-t` and `-q`. */
export interface ResultFormat {
  readonly isUnaligned?: boolean;
  readonly omitsHeader?: boolean;
  readonly omitsTags?: boolean;
  /** Set by `\d`, which prints its own footer. */
  readonly omitsCount?: boolean;
}

const LINES_PER_WRITE = 1000;

/** Values are written unchanged to a file or a pipe. On a terminal, control characters are escaped. */
export function printResult(
  { columns, rows, tag }: Pick<QueryResult, 'columns' | 'rows' | 'tag'>,
  {
    isUnaligned = false,
    omitsHeader = false,
    omitsTags = false,
    omitsCount = false,
  }: ResultFormat = {},
): void {
  if (columns.length === 0) {
    if (!omitsTags) process.stdout.write(`${tag}\n`);
    return;
  }
  const shown = (cell: string | null): string =>
    process.stdout.isTTY ? printableLines(cell ?? '') : (cell ?? '');
  const values = [columns, ...rows].map((row) => row.map(shown));
  const cells = isUnaligned
    ? values
    : alignColumns(values).map((row) => row.map((cell) => ` ${cell} `));
  const [header = '', ...body] = cells.map((row) => row.join('|'));
  const rule = (cells[0] ?? []).map((cell) => '-'.repeat(displayWidth(cell))).join('+');
  const count = omitsCount ? [] : [`(${rows.length} row${rows.length === 1 ? '' : 's'})`];
  const lines = omitsHeader ? body : [header, ...(isUnaligned ? [] : [rule]), ...body, ...count];
  for (let i = 0; i < lines.length; i += LINES_PER_WRITE) {
    process.stdout.write(`${lines.slice(i, i + LINES_PER_WRITE).join('\n')}\n`);
  }
}
