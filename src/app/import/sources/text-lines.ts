/** Reads a text file line by line, for the formats that have no quoting. */
import { ImportError } from '../import-error.ts';
import { decodedText } from './text-encoding.ts';

const LINE_CHARS_MAX = 16 * 1024 * 1024;
export const LINE_BREAK = /\r\n?|\n/;

export interface TextLine {
  /** Counted from 1. */
  readonly line: number;
  readonly text: string;
}

export async function* textLines(
  file: string,
  encoding: string,
): AsyncIterable<readonly TextLine[]> {
  let rest = '';
  let line = 1;
  let isAfterReturn = false;
  for await (const piece of decodedText(file, encoding)) {
    const texts = piece.slice(isAfterReturn && piece.startsWith('\n') ? 1 : 0).split(LINE_BREAK);
    isAfterReturn = piece.endsWith('\r');
    texts[0] = rest + (texts[0] ?? '');
    rest = texts.pop() ?? '';
    yield texts.map((text) => ({ line: line++, text }));
    checkLength(rest, line);
  }
  if (rest !== '') yield [{ line, text: rest }];
}

export function checkLength(text: string, line: number): void {
  if (text.length > LINE_CHARS_MAX)
    throw new ImportError(`the row is longer than ${LINE_CHARS_MAX} characters`, { line });
}
