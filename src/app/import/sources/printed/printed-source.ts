/** A row source for a printed table. It reads the file once in advance, because the footer tells how NULL is printed. */
import type { RowSource } from '../../cell.ts';
import { columnsNamed } from '../../layout/header.ts';
import { textLines } from '../text-lines.ts';
import type { PrintedTable } from './find-table.ts';
import { TableReader } from './table-reader.ts';

export async function openPrinted(
  file: string,
  encoding: string,
  table: PrintedTable,
): Promise<RowSource> {
  const first = new TableReader(table);
  let hasNullWord = false;
  for await (const lines of textLines(file, encoding))
    for (const line of lines)
      if (first.add(line)?.values.includes('NULL') === true) hasNullWord = true;
  first.end();
  const { grid, namesLine, ruleLine } = table;
  const nullWord = hasNullWord && printsNull(table, first.footer) ? 'NULL' : '';
  return {
    description: `${encoding}, a printed table${nullWord === '' ? '' : ' in which NULL is a missing value'}`,
    header: {
      hasNames: true,
      line: ruleLine,
      namesLine,
      columns: columnsNamed(first.names, grid.width),
      skipped: first.skipped,
    },
    hasOnlyData: first.footer !== undefined || grid.style === 'bars',
    async *rows() {
      const reader = new TableReader(table);
      for await (const lines of textLines(file, encoding)) {
        yield lines
          .flatMap((line) => reader.add(line) ?? [])
          .map(({ line, values }) => ({
            line,
            cells: values.map((value) => (value === '' || value === nullWord ? undefined : value)),
          }));
      }
    },
  };
}

/** mysql and sqlcmd print NULL as a word. In the output of psql and in Markdown, that word is text. */
function printsNull({ grid }: PrintedTable, footer: string | undefined): boolean {
  if (footer !== undefined) return footer.split(' ').length > 2;
  return grid.hasFrame === (grid.style === 'bars');
}
