/** Formats the errors and notices of a server as psql does, with the SQLSTATE added. */
import { printable } from './printable.ts';
import { displayWidth, printableLines } from './output.ts';
import { mayContainPassword } from '../../../base/hide-passwords.ts';

interface ErrorFields {
  readonly severity?: string;
  readonly message?: string;
  readonly code?: string;
  readonly detail?: string;
  readonly hint?: string;
  readonly where?: string;
  /** The number of a character in the statement, starting at 1. */
  readonly position?: string;
  readonly internalPosition?: string;
  readonly internalQuery?: string;
}

/** A longer line is cut to this many columns around the caret. */
const EXCERPT_COLUMNS = 60;
const COLUMNS_AFTER_CARET = 10;
/** The number of UTF-16 code units on each side of the caret that are measured. */
const WINDOW_UNITS = 8 * EXCERPT_COLUMNS;

/**
 * With `statement`, the report shows the line that contains the error, unless the statement may contain a password.
 * Control characters are escaped.
 */
export function describeError(error: unknown, statement?: string): string {
  const fields = error as ErrorFields;
  const { severity = 'ERROR', message = String(error), code, position, internalQuery } = fields;
  const isError = ['ERROR', 'FATAL', 'PANIC'].includes(severity);
  const suffix = code === undefined || code === '00000' ? '' : ` (${code})`;
  const [text, at] =
    position === undefined ? [internalQuery, fields.internalPosition] : [statement, position];
  const labeled = {
    DETAIL: fields.detail,
    HINT: fields.hint,
    QUERY: internalQuery,
    CONTEXT: isError ? fields.where : undefined,
  };
  const lines = [
    `${severity}:  ${message}${suffix}`,
    ...(text === undefined || at === undefined || mayContainPassword(text)
      ? []
      : excerptAt(text, Number(at))),
    ...Object.entries(labeled).flatMap(([label, value]) =>
      value === undefined ? [] : `${label}:  ${value}`,
    ),
  ];
  return printableLines(lines.join('\n').replaceAll('\r\n', '\n'));
}

/** Returns the line of the statement on which the error lies, starting at 1. That is 1 if the error has no position. */
export function lineOfError(error: unknown, statement: string): number {
  return locate(statement, Number((error as ErrorFields).position ?? 1)).line;
}

interface Location {
  readonly line: number;
  /** Offsets in UTF-16 code units. */
  readonly lineStart: number;
  readonly offset: number;
}

function locate(text: string, position: number): Location {
  let [line, lineStart, offset] = [1, 0, 0];
  for (let count = 1; count < position && offset < text.length; count++) {
    const code = text.codePointAt(offset) ?? 0;
    offset += code > 0xffff ? 2 : 1;
    if (code === 0x0a || (code === 0x0d && text[offset] !== '\n')) {
      line++;
      lineStart = offset;
    }
  }
  return { line, lineStart, offset };
}

function excerptAt(text: string, position: number): readonly string[] {
  const { line, lineStart, offset } = locate(text, position);
  const start = Math.max(lineStart, offset - WINDOW_UNITS);
  const before = cellsOf(text.slice(start, offset).replace(/\r$/, ''));
  const after = cellsOf(text.slice(offset, offset + WINDOW_UNITS).replace(/[\r\n].*/s, ''));
  const widthOf = (cells: readonly string[]): number => displayWidth(cells.join(''));
  const room = Math.max(COLUMNS_AFTER_CARET, EXCERPT_COLUMNS - widthOf(before));
  const shownAfter = takeColumns(after, room);
  const shownBefore = takeColumns(before.toReversed(), EXCERPT_COLUMNS - widthOf(shownAfter));
  const isStartCut = start > lineStart || shownBefore.length < before.length;
  const head = `LINE ${line}: ${isStartCut ? '...' : ''}${shownBefore.reverse().join('')}`;
  const tail = shownAfter.join('') + (shownAfter.length < after.length ? '...' : '');
  return [head + tail, `${' '.repeat(displayWidth(head))}^`];
}

/** Returns each character as it is shown. A tab becomes one space, so that the caret lines up on every terminal. */
function cellsOf(text: string): string[] {
  return Array.from(text.replaceAll('\t', ' '), printable);
}

function takeColumns(cells: readonly string[], columns: number): string[] {
  let width = 0;
  return cells.filter((cell) => (width += displayWidth(cell)) <= columns);
}
