/**
 * Reads the data rows of a file: those between the header and any footer, such as a total or a note. Possible footer
 * rows are buffered, because only the end of the file shows whether more data follows them.
 */
import type { Column, Header, Row, RowSource, SkippedRow } from '../cell.ts';
import { isFilled, textOf } from '../cell.ts';
import { columnsNamed, findHeader, skippedRow } from './header.ts';
import { hasSameTexts } from './header-line.ts';
import { ImportError } from '../import-error.ts';
import { TotalCheck, hasTotalForm } from './totals.ts';
import { rowCountIn } from './row-count.ts';

/** Header detection reads about this many rows from the start of the file. */
const HEADER_ROWS_MAX = 100;
/** Maximum number of rows that are buffered as a possible footer. */
const FOOTER_ROWS_MAX = 20;

export interface TableOptions {
  readonly header?: number | undefined;
  /** Set by `--all-rows`: import totals and notes as data too. */
  readonly areAllRows?: boolean | undefined;
}

export async function readHeader(source: RowSource, options: TableOptions): Promise<Header> {
  if (source.header !== undefined) return source.header;
  if (source.names !== undefined) {
    return {
      hasNames: true,
      line: 0,
      namesLine: 0,
      columns: columnsNamed(source.names, 0),
      skipped: [],
    };
  }
  const first: Row[] = [];
  for await (const rows of source.rows()) {
    first.push(...rows.slice(0, HEADER_ROWS_MAX));
    if (first.length >= HEADER_ROWS_MAX) break;
  }
  return findHeader(first, options.header, source.separator !== undefined);
}

export class TableRows {
  readonly #source: RowSource;
  readonly #header: Header;
  readonly #areAllRows: boolean;
  /** Skipped rows below the header. The list is complete once all rows have been read. */
  readonly below: SkippedRow[] = [];
  /** How many of the possible footer rows at the end of the file are data. The first complete read computes it. */
  #trailingDataCount: number | undefined;

  constructor(source: RowSource, header: Header, options: TableOptions) {
    this.#source = source;
    this.#header = header;
    // A source that supplies its own column names (JSON Lines) is machine-written and has no totals or notes.
    this.#areAllRows =
      options.areAllRows === true || source.hasOnlyData === true || source.names !== undefined;
  }

  async *read(): AsyncIterable<readonly Row[]> {
    this.below.length = 0;
    const { columns, line: headerLine } = this.#header;
    const { separator } = this.#source;
    let names: Row | undefined;
    let held: Row[] = [];
    let isBehindGap = false;
    for await (const rows of this.#source.rows()) {
      const ready: Row[] = [];
      for (const row of rows) {
        if (row.line === this.#header.namesLine) names = row;
        if (row.line <= headerLine) continue;
        if (!row.cells.some(isFilled)) {
          isBehindGap = true;
          continue;
        }
        const why =
          this.#areAllRows || names === undefined ? undefined : partOfHeader(row, names, columns);
        if (why !== undefined) {
          this.below.push(skippedRow(row, why));
          continue;
        }
        const isHeld =
          !this.#areAllRows &&
          held.length < FOOTER_ROWS_MAX &&
          (hasTotalForm(row, columns.length) ||
            isTrailer(row) ||
            ((isBehindGap || held.length > 0) && isNote(row, columns)));
        if (isHeld) {
          held.push(row);
          continue;
        }
        for (const each of held) ready.push(checked(each, columns, separator));
        ready.push(checked(row, columns, separator));
        held = [];
        isBehindGap = false;
      }
      if (ready.length > 0) yield ready;
    }
    this.#trailingDataCount ??= await this.#countData(held);
    const data = held.splice(0, this.#trailingDataCount);
    if (data.length > 0) yield data.map((row) => checked(row, columns, separator));
    for (const row of held)
      this.below.push(skippedRow(row, hasTotalForm(row, columns.length) ? 'a total' : 'a note'));
  }

  /**
   * Returns how many of the buffered last rows are data. If one of them may be a total, this reads the file again to
   * sum its columns. Other files avoid that cost.
   */
  async #countData(held: readonly Row[]): Promise<number> {
    const { columns, line: headerLine } = this.#header;
    if (!held.some((row) => hasTotalForm(row, columns.length))) return 0;
    const check = new TotalCheck(columns.length);
    let dataCount = 0;
    let isAfterGap = false;
    // An empty line marks a total only if the data rows above have no empty lines between them.
    let hasInnerGaps = false;
    let hasData = false;
    for await (const rows of this.#source.rows()) {
      for (const row of rows) {
        const at = held.findIndex(({ line }) => line === row.line);
        const isEmpty = !row.cells.some(isFilled);
        const isSetApart: boolean = isAfterGap && !hasInnerGaps;
        const isData: boolean =
          at === -1
            ? row.line > headerLine && !isEmpty
            : hasTotalForm(row, columns.length) && !isSetApart && !check.isTotal(row);
        if (isData) check.add(row);
        if (isData && at !== -1) dataCount = at + 1;
        hasInnerGaps ||= isData && isAfterGap && hasData;
        hasData ||= isData;
        isAfterGap = isEmpty;
      }
    }
    return dataCount;
  }
}

/** Checks whether a row looks like a note: text in only the first cell, in a table of three or more columns. */
function isNote({ cells }: Row, columns: readonly Column[]): boolean {
  return columns.length > 2 && /\p{L}/u.test(textOf(cells[0])) && !cells.slice(1).some(isFilled);
}

function partOfHeader(
  row: Row,
  names: Row,
  columns: readonly Column[],
): SkippedRow['why'] | undefined {
  if (columns.length > 1 && hasSameTexts(row, names)) return 'repeated header';
  if (row.line !== names.line + 1) return undefined;
  // Fewer dashes than the name has letters stand for a missing value.
  const texts = row.cells.map(textOf);
  const isRule = texts.every(
    (text, i) =>
      /^[-=+:]*$/.test(text) && text.length >= Math.min(textOf(names.cells[i]).length, 3),
  );
  return isRule && texts.some((text) => /--|==/.test(text)) ? 'a rule' : undefined;
}

/** Checks whether a row is a Markdown code fence or the row count of a query, which were copied with the table. */
function isTrailer({ cells }: Row): boolean {
  return (
    (cells[0] === '```' || rowCountIn(textOf(cells[0])) !== undefined) &&
    !cells.slice(1).some(isFilled)
  );
}

function checked(row: Row, columns: readonly Column[], separator: string | undefined): Row {
  const { line, cells } = row;
  const extra = cells.findIndex((cell, i) => i >= columns.length && isFilled(cell));
  if (extra === -1) return row;
  const cause =
    separator === undefined
      ? 'add a name for the column'
      : 'quote values that contain the separator';
  throw new ImportError(
    `the row has a value in column ${extra + 1}, but the header ends at column ${columns.length}; ` +
      `${cause}, or use --header LINE if the header is in another line`,
    { line, value: textOf(cells[extra]) },
  );
}
