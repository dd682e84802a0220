/** Collects warnings about rows that are imported unchanged but that the user should check. */
import type { Row, RowSource } from '../cell.ts';
import { isFilled, textOf } from '../cell.ts';
import { hasOnlyFigures, mayBeTotal } from './totals.ts';
import { looksEscaped } from '../sources/copy-text-source.ts';

export interface RowWarning {
  readonly what:
    | 'looks like a total'
    | 'has fewer values than the header'
    | 'keeps its backslashes (if they are escapes, use --escapes copy)'
    | 'spans several lines'
    | 'may be the header (if so, use --header with this line number)';
  /** Line of the first row with this warning. `count` is the number of rows that have it. */
  readonly line: number;
  count: number;
}

export class RowWarnings {
  readonly #columnCount: number;
  readonly #source: RowSource;
  readonly #found = new Map<RowWarning['what'], RowWarning>();
  #rowCount = 0;
  /** Number of rows whose first cell is empty. */
  #unlabelledCount = 0;
  #last: Row | undefined;

  constructor(columnCount: number, source: RowSource) {
    this.#columnCount = columnCount;
    this.#source = source;
  }

  add(row: Row): void {
    const { line, cells } = row;
    this.#last = row;
    this.#rowCount++;
    if (!isFilled(cells[0])) this.#unlabelledCount++;
    if (mayBeTotal(row, this.#columnCount)) this.#note('looks like a total', line);
    if (this.#source.mayHaveEscapes === true && cells.some((cell) => looksEscaped(textOf(cell))))
      this.#note('keeps its backslashes (if they are escapes, use --escapes copy)', line);
    // In delimited text, a stray quote or a missing separator can shift values into the wrong column.
    if (this.#source.separator === undefined) return;
    if (cells.length < this.#columnCount) this.#note('has fewer values than the header', line);
    if (cells.some((cell) => textOf(cell).includes('\n'))) this.#note('spans several lines', line);
  }

  /** Returns the warnings. Call it once, after the last row. */
  finish(): readonly RowWarning[] {
    const last = this.#last;
    const isOnlyUnlabelled = this.#unlabelledCount === 1 && !isFilled(last?.cells[0]);
    if (last !== undefined && this.#rowCount > 2 && isOnlyUnlabelled && hasOnlyFigures(last)) {
      this.#note('looks like a total', last.line);
    }
    return [...this.#found.values()];
  }

  #note(what: RowWarning['what'], line: number): void {
    const warning = this.#found.get(what) ?? { what, line, count: 0 };
    warning.count++;
    this.#found.set(what, warning);
  }
}
