/** A row source for one sheet of an xlsx workbook. */
import type { RowSource } from '../../cell.ts';
import { isFilled } from '../../cell.ts';
import { ImportError } from '../../import-error.ts';
import { quoteForMessage } from '../../../terminal/printable.ts';
import { WorkbookArchive } from './workbook-archive.ts';
import { SheetRows } from './sheet-rows.ts';
import type { Sheet, Workbook } from './workbook.ts';
import { readWorkbook } from './workbook.ts';

/** Limit on a sheet's uncompressed XML. It allows for a million rows with dozens of columns. */
const SHEET_BYTES_MAX = 8 * 1024 * 1024 * 1024;
/** A sheet with more rows than this is never treated as a cover page. */
const COVER_ROWS_MAX = 10;

/** Opens the sheet named `sheetName`, or by default the first sheet that is neither hidden nor empty. */
export async function openXlsx(file: string, sheetName?: string): Promise<RowSource> {
  const parts = await WorkbookArchive.open(file);
  const workbook = await readWorkbook(parts).finally(() => parts.close());
  if (workbook.sheets.length === 0) throw new ImportError('the workbook has no sheets with cells');
  const sheet =
    sheetName === undefined ? await firstSheet(file, workbook) : sheetNamed(workbook, sheetName);
  const others = workbook.sheets
    .filter((each) => each !== sheet)
    .map(({ name }) => quoteForMessage(name));
  return {
    description: `sheet ${quoteForMessage(sheet.name)}${others.length === 0 ? '' : ` (not imported: ${others.join(', ')})`}`,
    rows: () => rowsOf(file, workbook, sheet),
  };
}

function sheetNamed({ sheets }: Workbook, wanted: string): Sheet {
  const sheet = sheets.find(({ name }) => name === wanted);
  if (sheet !== undefined) return sheet;
  const names = sheets.map(({ name }) => quoteForMessage(name)).join(', ');
  throw new ImportError(
    `the workbook has no sheet ${quoteForMessage(wanted)}; use --sheet with one of ${names}`,
  );
}

/**
 * Chooses the default sheet. Throws an error that asks for `--sheet` if the first non-empty sheet looks like a cover
 * page and a later one like a table.
 */
async function firstSheet(file: string, workbook: Workbook): Promise<Sheet> {
  const visible = workbook.sheets.filter(({ isHidden }) => !isHidden);
  let cover: Sheet | undefined;
  for (const sheet of visible) {
    const counts = await cellCounts(file, workbook, sheet);
    const isTable = counts.filter((count) => count > 1).length > 1;
    if (cover === undefined) {
      if (isTable || counts.length > COVER_ROWS_MAX) return sheet;
      if (counts.length > 0) cover = sheet;
    } else if (isTable) {
      throw new ImportError(
        `the sheet ${quoteForMessage(cover.name)} looks like a cover page, and ${quoteForMessage(sheet.name)} looks like a table; ` +
          'use --sheet NAME to choose one',
      );
    }
  }
  return cover ?? visible[0] ?? (workbook.sheets[0] as Sheet);
}

/** Counts the filled cells in each of the sheet's first non-empty rows. */
async function cellCounts(file: string, workbook: Workbook, sheet: Sheet): Promise<number[]> {
  const counts: number[] = [];
  for await (const rows of rowsOf(file, workbook, sheet)) {
    for (const { cells } of rows) {
      if (cells.some(isFilled)) counts.push(cells.filter(isFilled).length);
    }
    if (counts.length > COVER_ROWS_MAX) break;
  }
  return counts;
}

async function* rowsOf(
  file: string,
  workbook: Workbook,
  sheet: Sheet,
): AsyncIterable<ReturnType<SheetRows['take']>> {
  const parts = await WorkbookArchive.open(file);
  try {
    const pieces = parts.read(sheet.part, new SheetRows(workbook), SHEET_BYTES_MAX);
    for await (const rows of pieces) yield rows.take();
  } finally {
    parts.close();
  }
}
