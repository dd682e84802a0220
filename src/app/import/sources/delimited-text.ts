/**
 * A streaming parser for CSV and other delimited text. Quoting follows RFC 4180: a quoted field may contain separators
 * and line breaks, and a quote inside it is doubled. Whitespace around a cell is trimmed unless it is inside the
 * quotes. Line breaks within a field are normalized to `\n`.
 */
import type { Cell, Row } from '../cell.ts';
import { quotedCell } from '../cell.ts';
import { ImportError } from '../import-error.ts';
import { looksLikeRows } from './stray-quotes.ts';

/** A longer row most likely has an unclosed quote. */
const ROW_CHARS_MAX = 16 * 1024 * 1024;

/** Exports write `="01067"`, so that Excel keeps the leading zero. */
const TEXT_FORMULA = /^="[^"]*"$/;

const NO_QUOTES = 'if quotes are ordinary characters in this file, use --quotes none';

export interface Dialect {
  readonly separator: string;
  /**
   * The value of `--quotes`. Undefined acts like `csv`, except that a quoted field which seems to contain whole rows is
   * an error.
   */
  readonly quotes: 'csv' | 'none' | undefined;
}

export class DelimitedText {
  readonly #dialect: Dialect;
  /** The buffered input, starting at the first incomplete row. */
  #text = '';
  #line: number;
  /**
   * Parsing resumes only when the buffer reaches this length. Doubling it keeps a long row from being rescanned for
   * every chunk.
   */
  #wantedChars = 0;
  /** The number of cells in the widest row so far. */
  #width = 0;

  constructor(dialect: Dialect, firstLine = 1) {
    this.#dialect = dialect;
    this.#line = firstLine;
  }

  /** Adds a chunk of text, and returns the complete rows parsed so far. */
  push(piece: string): readonly Row[] {
    this.#text += piece;
    if (this.#text.length < this.#wantedChars) return [];
    const rows = this.#takeRows(false);
    this.#wantedChars = 2 * this.#text.length;
    if (this.#text.length > ROW_CHARS_MAX) {
      throw new ImportError(`the row is too long, perhaps because of a stray quote; ${NO_QUOTES}`, {
        line: this.#line,
      });
    }
    return rows;
  }

  /** Returns the remaining rows at the end of the file. */
  end(): readonly Row[] {
    return this.#takeRows(true);
  }

  #takeRows(isEnd: boolean): readonly Row[] {
    const rows: Row[] = [];
    const scan = new RowScan(this.#text, this.#dialect, isEnd);
    for (let from = 0; from < this.#text.length; from = scan.position) {
      const cells = scan.row(this.#line);
      if (cells === undefined) {
        this.#text = this.#text.slice(from);
        return rows;
      }
      if (scan.lineCount > 1)
        this.#checkQuotes(this.#text.slice(from, scan.position), scan.lineCount, cells.length);
      this.#width = Math.max(this.#width, cells.length);
      rows.push({ line: this.#line, cells });
      this.#line += scan.lineCount;
    }
    this.#text = '';
    return rows;
  }

  #checkQuotes(row: string, lineCount: number, cellCount: number): void {
    const { separator, quotes } = this.#dialect;
    const width = this.#width > 1 ? Math.min(this.#width, cellCount) : cellCount;
    if (quotes !== undefined || !looksLikeRows(row, separator, width)) return;
    throw new ImportError(
      `a quoted value spans ${lineCount} lines that each look like a row; ${NO_QUOTES}; ` +
        'if the lines are one row, use --quotes csv',
      { line: this.#line },
    );
  }
}

/** Scans the rows of a text that starts at a row boundary. */
class RowScan {
  position = 0;
  /** The number of lines that the most recently scanned row spans. */
  lineCount = 0;
  readonly #text: string;
  readonly #separator: string;
  readonly #hasQuotes: boolean;
  readonly #isEnd: boolean;

  constructor(text: string, { separator, quotes }: Dialect, isEnd: boolean) {
    this.#hasQuotes = quotes !== 'none';
    this.#text = text;
    this.#separator = separator;
    this.#isEnd = isEnd;
  }

  /** Scans the next row. Returns undefined if the text ends before the row does. */
  row(line: number): Cell[] | undefined {
    const cells: Cell[] = [];
    this.lineCount = 1;
    for (;;) {
      this.#skipBlanks();
      const isQuoted = this.#hasQuotes && this.#text[this.position] === '"';
      const cell = isQuoted ? this.#quoted(line) : this.#plain();
      if (cell === undefined) return undefined;
      if (this.#hasQuotes && TEXT_FORMULA.test(cell)) cells.push(quotedCell(cell.slice(2, -1)));
      else if (isQuoted) cells.push(quotedCell(cell));
      else cells.push(cell === '' ? undefined : cell);
      const next = this.#text[this.position];
      if (next === undefined && !this.#isEnd) return undefined;
      this.position++;
      if (next === this.#separator) continue;
      if (next === '\r') {
        // Wait for more input if needed: only the next character shows whether this is a CRLF.
        if (this.position === this.#text.length && !this.#isEnd) return undefined;
        if (this.#text[this.position] === '\n') this.position++;
      }
      return cells;
    }
  }

  #plain(): string {
    const from = this.position;
    while (this.position < this.#text.length && !this.#isCellEnd()) this.position++;
    return this.#text.slice(from, this.position).trimEnd();
  }

  #quoted(rowLine: number): string | undefined {
    const line = rowLine + this.lineCount - 1;
    const start = this.position;
    let value = '';
    let from = start + 1;
    do {
      const end = this.#text.indexOf('"', this.position + 1);
      if (end === -1) {
        if (!this.#isEnd) return undefined;
        throw new ImportError(`a quoted value has no closing quote; ${NO_QUOTES}`, {
          line,
        });
      }
      value += this.#text.slice(from, end);
      this.position = end + 1;
      // In a doubled quote, the second one is part of the value.
      from = this.position;
    } while (this.#text[this.position] === '"');
    if (/[\r\n]/.test(value)) {
      value = value.replace(/\r\n?/g, '\n');
      this.lineCount += value.split('\n').length - 1;
    }
    this.#skipBlanks();
    if (this.position < this.#text.length && !this.#isCellEnd()) {
      throw new ImportError(
        `text follows the closing quote; double each quote inside a quoted value, or, ${NO_QUOTES}`,
        {
          line,
          value: this.#text.slice(start, start + 100).split(/[\r\n]/, 1)[0],
        },
      );
    }
    return value;
  }

  #skipBlanks(): void {
    while (this.#isBlank()) this.position++;
  }

  #isBlank(): boolean {
    const next = this.#text[this.position];
    return (next === ' ' || next === '\t' || next === '\u00a0') && next !== this.#separator;
  }

  #isCellEnd(): boolean {
    const next = this.#text[this.position];
    return next === this.#separator || next === '\n' || next === '\r';
  }
}
