/** Turns the lines of a printed table into rows. A line that may hold data is never skipped: it is a row or an error. */
import { ImportError } from '../../import-error.ts';
import type { SkippedRow } from '../../cell.ts';
import { rowCountIn } from '../../layout/row-count.ts';
import type { TextLine } from '../text-lines.ts';
import { checkLength } from '../text-lines.ts';
import type { PrintedTable } from './find-table.ts';
import type { Piece } from './grid.ts';
import { isRule } from './grid.ts';
import { displayWidth } from '../../../terminal/output.ts';

/** Skipped lines beyond this number are not reported. */
const SKIPPED_MAX = 1000;
/** Lines that follow a result: timings, a code fence or a prompt. */
const TRAILER = /^(?:Time: \d.* ms|Completion time: |```|\w+=[*!]?[#>](?: |$)|mysql>)/;
const USE_CSV = 'export the data as CSV instead, for example with psql --csv';
const MISFIT = `the line does not fit the columns of the table; a value may contain a separator or an unmarked line break, or a second table may start here; ${USE_CSV}`;
const SECOND_TABLE = 'the file has a second table; save each table in its own file';

export interface PrintedRow {
  readonly line: number;
  readonly values: readonly string[];
}

export class TableReader {
  names: readonly string[] = [];
  readonly skipped: SkippedRow[] = [];
  /** The line with the row count. */
  footer: string | undefined;
  readonly #table: PrintedTable;
  /** The row that continues in the next line, as psql has marked. */
  #open: { readonly line: number; readonly pieces: readonly Piece[] } | undefined;
  /** The lines of a row whose frame is not closed yet. mysql prints line breaks unchanged. */
  #unclosed: TextLine | undefined;
  #firstNote: TextLine | undefined;
  #lastRuleLine = 0;
  #rowCount = 0;
  #blankCount = 0;

  constructor(table: PrintedTable) {
    this.#table = table;
  }

  /** Returns the data row that ends with this line, if there is one. */
  add(next: TextLine): PrintedRow | undefined {
    const { grid, ruleLine } = this.#table;
    const before = this.#unclosed;
    if ((before ?? this.#open) === undefined && this.#trySkip(next)) return undefined;
    const { line, text } =
      before === undefined ? next : { line: before.line, text: `${before.text}\n${next.text}` };
    const pieces = grid.split(text);
    this.#unclosed = undefined;
    if (pieces === undefined) {
      if (!grid.hasFrame || grid.style !== 'bars' || /[|│║]$/.test(text))
        throw new ImportError(MISFIT, { line, value: text });
      checkLength(text, line);
      this.#unclosed = { line, text };
      return undefined;
    }
    const row = this.#join(line, pieces);
    if (row === undefined) return undefined;
    if (line < ruleLine) {
      this.names = row.values;
      return undefined;
    }
    this.#rowCount++;
    if (row.values.every((value) => value === '')) this.#skip(next, 'an empty row');
    return row;
  }

  end(): void {
    const line = (this.#unclosed ?? this.#open)?.line;
    if (line !== undefined)
      throw new ImportError(`the file ends in the middle of this row; ${USE_CSV}`, { line });
  }

  #join(line: number, added: readonly Piece[]): PrintedRow | undefined {
    const open = this.#open;
    const pieces = added.map(({ text, joint }, i): Piece => {
      const own = joint === '' ? text : text.trimEnd();
      const before = open?.pieces[i];
      if (before === undefined) return { text: own.trimStart(), joint };
      if (before.joint === undefined && own !== '')
        throw new ImportError(MISFIT, { line, value: own });
      checkLength(before.text, line);
      if (before.joint === '') return { text: unwrapped(before.text, own), joint };
      return { text: before.text + (before.joint ?? '') + own, joint };
    });
    const start = open?.line ?? line;
    this.#open = pieces.some(({ joint }) => joint !== undefined)
      ? { line: start, pieces }
      : undefined;
    return this.#open === undefined
      ? { line: start, values: pieces.map(({ text }) => text) }
      : undefined;
  }

  /** Handles a line that belongs to neither the header nor a row. Returns false for any other. */
  #trySkip(next: TextLine): boolean {
    const { grid, namesLine, ruleLine } = this.#table;
    const { line, text } = next;
    if (line >= namesLine && line <= ruleLine) return line === ruleLine;
    const count = rowCountIn(grid.width > 1 ? text.trim() : text);
    if (text.trim() === '') this.#blankCount += line > ruleLine ? 1 : 0;
    else if (line < namesLine) {
      if (count !== undefined) throw new ImportError(SECOND_TABLE, { line: namesLine });
      if (!isRule(text)) this.#skip(next, 'above the header');
    } else if (count !== undefined) this.#checkCount(next, count);
    else return this.#trySkipRule(next) || this.#trySkipNote(next);
    return true;
  }

  #trySkipRule({ line, text }: TextLine): boolean {
    const { grid } = this.#table;
    if (!isRule(text) || !/[-=─━═]{2}[ :]*[^-=─━═: ]|[-─] [-─]{2}|[-─]{2} [-─]/.test(text))
      return false;
    const isAfterEnd = (this.footer ?? this.#firstNote) !== undefined || this.#blankCount > 0;
    if (isAfterEnd || line === this.#lastRuleLine + 1)
      throw new ImportError(SECOND_TABLE, { line });
    if (grid.mayBeRow(text)) return false;
    this.#lastRuleLine = line;
    return true;
  }

  #trySkipNote(next: TextLine): boolean {
    const { grid } = this.#table;
    const { line, text } = next;
    const note = this.#firstNote;
    if (this.footer === undefined && !TRAILER.test(text) && grid.mayBeRow(text)) {
      if (note === undefined) return false;
      throw new ImportError(MISFIT, { line: note.line, value: note.text });
    }
    if (
      grid.style !== 'spaces' &&
      grid.width > 1 &&
      !TRAILER.test(text) &&
      grid.split(text) !== undefined
    )
      throw new ImportError(SECOND_TABLE, { line });
    this.#firstNote ??= next;
    this.#skip(next, 'a note');
    return true;
  }

  #checkCount(footer: TextLine, count: number): void {
    const { line, text } = footer;
    const note = this.#firstNote;
    if (this.footer !== undefined) throw new ImportError(SECOND_TABLE, { line });
    if (note !== undefined) throw new ImportError(MISFIT, { line: note.line, value: note.text });
    // Without bars, a row of NULLs is a blank line.
    const { style, width } = this.#table.grid;
    const emptyMax = style === 'spaces' || width === 1 ? this.#blankCount : 0;
    if (count < this.#rowCount || count > this.#rowCount + emptyMax) {
      throw new ImportError(
        `the number of rows above this line is ${this.#rowCount}; if that is intended, delete the line; if values contain line breaks, ${USE_CSV}`,
        { line, value: text },
      );
    }
    this.footer = text.trim();
    this.#skip(
      footer,
      count === this.#rowCount ? 'a row count' : 'a row count that includes empty rows',
    );
  }

  #skip({ line, text }: TextLine, why: SkippedRow['why']): void {
    if (this.skipped.length < SKIPPED_MAX) this.skipped.push({ line, why, text: text.trim() });
  }
}

/** Joins two lines of a wrapped value, without the padding of a right-aligned number or of a split wide character. */
function unwrapped(start: string, rest: string): string {
  if (/^ +[\d.]+$/.test(rest) && /^-?[\d.]+$/.test(start)) return start + rest.trimStart();
  const isPadded =
    displayWidth(rest.charAt(0)) === 2 &&
    start.endsWith(' ') &&
    displayWidth(start.slice(-2)) === 3;
  return (isPadded ? start.slice(0, -1) : start) + rest;
}
