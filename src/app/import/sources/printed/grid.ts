/**
 * The columns of a printed table, as its rule shows them. A rule is a line of dashes, such as `----+-----` below the
 * header. A line is split at its separators, or by position if the values contain the separator too.
 */
import { displayWidth } from '../../../terminal/output.ts';

const DASHES = /[-=─━═]+/g;
const RULE = /^[-=+|:,;\t \u2500-\u257f]+$/;
/** psql ends a line of a cell with one of these if the value has a line break there, or is wrapped. */
const MARKS: Readonly<Record<string, Piece['joint']>> = { '+': '\n', '↵': '\n', '.': '', '…': '' };

/** One line of one cell. */
export interface Piece {
  readonly text: string;
  /** The text between this piece and the next one of the cell. Undefined if this is the last. */
  readonly joint?: '' | '\n' | undefined;
}

export function isRule(text: string): boolean {
  return RULE.test(text) && /--|==|[─━═]|^ *\|[ :]*-|:-|-:|^-( -)*$/.test(text);
}

export class Grid {
  /**
   * - `bars`: `a | b` above `--+--`, from psql and mysql.
   * - `spaces`: `a b` above `- -`, from psql without borders and from sqlcmd.
   * - `separated`: the rule has the same separator as the rows, in Markdown and from sqlcmd with `-s`.
   */
  readonly style: 'bars' | 'spaces' | 'separated';
  readonly hasFrame: boolean;
  readonly #indent: string;
  readonly #separator: RegExp;
  readonly #isMarkdown: boolean;
  /** Where each column starts and ends, in terminal cells. */
  readonly #columns: readonly (readonly [start: number, end: number])[];

  constructor(indentedRule: string, header: string, firstRow: string) {
    const rule = indentedRule.trim();
    this.#indent = indentedRule.slice(0, indentedRule.indexOf(rule));
    this.#columns = [...rule.matchAll(DASHES)].map(({ 0: { length }, index }) => [
      index,
      index + length,
    ]);
    this.hasFrame = /^[^-=─━═:]/.test(rule);
    const joints = rule.replace(DASHES, '');
    const hasBars =
      /[+\u2500-\u257f]/.test(joints) ||
      (joints === '' &&
        [header, firstRow].every((line) => line === '' || line.startsWith(`${this.#indent} `)));
    const separator = hasBars ? undefined : /[|,;\t]/.exec(joints)?.[0];
    this.style = hasBars ? 'bars' : separator === undefined ? 'spaces' : 'separated';
    this.#isMarkdown = separator === '|';
    const bars = /[│┃║]/.test(header) ? '│┃║' : '|';
    this.#separator = this.#isMarkdown
      ? /(?<!\\)\|/
      : new RegExp(`[${separator ?? (hasBars ? bars : ' ')}]`);
  }

  get width(): number {
    return this.#columns.length;
  }

  /** Returns false for a line that cannot even be a damaged row. */
  mayBeRow(line: string): boolean {
    if (this.hasFrame && !this.#isMarkdown) return this.#separator.test(line.trimStart().charAt(0));
    return (
      (this.width === 1 && !this.hasFrame) || this.style === 'spaces' || this.#separator.test(line)
    );
  }

  /** Returns undefined if the line does not have the table's columns. */
  split(indented: string): readonly Piece[] | undefined {
    const line = indented.startsWith(this.#indent) ? indented.slice(this.#indent.length) : indented;
    const cells =
      this.style === 'spaces'
        ? this.#byPosition(line)
        : (this.#bySeparator(line) ?? this.#byPosition(line));
    return cells?.map((cell, i) => this.#pieceOf(cell, i));
  }

  #bySeparator(line: string): readonly string[] | undefined {
    const cells = line.split(this.#separator);
    if (this.#isMarkdown) {
      // The outer bars are optional in every line.
      if ((this.hasFrame || cells.length > this.width) && cells[0]?.trim() === '') cells.shift();
      if (cells.length > this.width && cells.at(-1)?.trim() === '') cells.pop();
    } else if (this.hasFrame && (cells.shift()?.trim() !== '' || cells.pop()?.trim() !== ''))
      return undefined;
    return cells.length === this.width ? cells : undefined;
  }

  #byPosition(line: string): readonly string[] | undefined {
    const places = terminalCells(line);
    const cells: string[] = [];
    for (const [i, [start, end]] of this.#columns.entries()) {
      const next = this.#columns[i + 1]?.[0];
      const gap = places.slice(end, next).join('');
      if (this.style === 'spaces') {
        if (next !== undefined && (!/^[+↵.…]? *$/.test(gap) || places[end] === ''))
          return undefined;
        cells.push(places.slice(start, next).join(''));
        continue;
      }
      const isOpen = next === undefined && !this.hasFrame;
      if (isOpen ? gap.trim() !== '' : gap.trim().length > 1 || !this.#separator.test(gap))
        return undefined;
      cells.push(places.slice(start, end).join(''));
    }
    return cells;
  }

  #pieceOf(cell: string, column: number): Piece {
    if (this.style === 'separated')
      return { text: this.#isMarkdown ? cell.replaceAll('\\|', '|') : cell };
    const hasMargins = this.style === 'bars';
    if (hasMargins && !/^[ .…]/.test(cell)) return { text: cell };
    const text = hasMargins ? cell.slice(1) : cell;
    const joint = MARKS[cell.slice(-1)];
    if (joint === undefined) return { text };
    // A mark stands in the right margin. Without a bar after it, only its position distinguishes it from the value.
    const [start, end] = this.#columns[column] ?? [0, 0];
    const hasBar = hasMargins && (this.hasFrame || column < this.width - 1);
    const isMark = hasBar || displayWidth(cell) === end - start + (hasMargins ? 0 : 1);
    return isMark ? { text: text.slice(0, -1), joint } : { text };
  }
}

/** Returns the text in each terminal cell. The second cell of a wide character is empty. */
function terminalCells(line: string): readonly string[] {
  const places: string[] = [];
  for (const char of line) {
    const width = char < '\x7f' ? 1 : displayWidth(char);
    places.push(width === 0 ? (places.pop() ?? '') + char : char);
    if (width === 2) places.push('');
  }
  return places;
}
