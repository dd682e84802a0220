/** A row source for the text format of `COPY`, which has backslash escapes instead of quotes. */
import type { Cell, RowSource } from '../cell.ts';
import { quotedCell } from '../cell.ts';
import { textLines } from './text-lines.ts';

const ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
};
const END_MARKER = '\\.';

/** This is only a reason to warn, because `C:\temp` and `CORP\bob` also look escaped. */
export function looksEscaped(text: string): boolean {
  return text.includes('\\') && !text.replace(/\\[\\bfnrtv]/g, '').includes('\\');
}

export function openCopyText(file: string, encoding: string, separator: string): RowSource {
  return {
    description: `${encoding}, with the backslash escapes of COPY`,
    separator,
    async *rows() {
      for await (const lines of textLines(file, encoding))
        yield lines.map(({ line, text }) => ({
          line,
          cells: text === END_MARKER ? [] : cellsOf(text, separator),
        }));
    },
  };
}

function cellsOf(text: string, separator: string): Cell[] {
  const cells: Cell[] = [];
  let start = 0;
  for (let at = 0; at < text.length; at++) {
    if (text[at] === '\\') at++;
    else if (text[at] === separator) {
      cells.push(unescaped(text.slice(start, at)));
      start = at + 1;
    }
  }
  return [...cells, unescaped(text.slice(start))];
}

function unescaped(field: string): Cell {
  if (field === '\\N') return field;
  const text = field.replace(
    /(?:\\[0-7]{1,3}|\\x[\dA-Fa-f]{1,2})+|\\(.)/gs,
    (codes, char?: string) => {
      if (char !== undefined) return ESCAPES[char] ?? char;
      const bytes = codes
        .slice(1)
        .split('\\')
        .map((code) => Number(code.startsWith('x') ? `0${code}` : `0o${code}`));
      return Buffer.from(bytes).toString();
    },
  );
  return quotedCell(text);
}
