/**
 * Reads JSON Lines files, which have one object per line. The objects' keys are the column names, so an extra pass over
 * the file collects them first.
 */
import type { Cell, Row, RowSource } from '../cell.ts';
import { COLUMNS_MAX, quotedCell } from '../cell.ts';
import { ImportError } from '../import-error.ts';
import type { FileLocation } from '../import-error.ts';
import { decodedText, detectEncoding } from './text-encoding.ts';

const LINE_CHARS_MAX = 16 * 1024 * 1024;

/** Number of decimal digits that a JavaScript number always preserves. */
const DIGITS = 15;
/**
 * Prefix that marks a number wrapped in a string, so that `JSON.parse` does not round it. It is used for long numbers
 * and numbers with an exponent. Real strings cannot start with it, because SQL text cannot contain NUL.
 */
const LONG_NUMBER_PREFIX = '\0';
/**
 * Matches a JSON string or number, and also `NaN` and `Infinity`, which Python writes although they are not valid JSON.
 * An unterminated string matches too, which keeps the search linear.
 */
const TEXT_OR_NUMBER =
  /"[^"\\]*(?:\\.[^"\\]*)*"?|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?|NaN|-?Infinity/g;
const NEEDS_SCAN = /\d[\d.]{15}|\d[eE]|NaN|Infinity|\\u0000/;
/** A CR at the end of a chunk does not match, because the next chunk may begin with its LF. */
const LINE_END = /\r?\n|\r(?!$)/;

type JsonObject = Readonly<Record<string, unknown>>;

export async function openJsonLines(file: string, chosen?: string): Promise<RowSource> {
  const encoding = await detectEncoding(file, chosen);
  const names = new Set<string>();
  for await (const { value, line } of objectsOf(file, encoding)) {
    for (const name of Object.keys(value)) names.add(name);
    if (names.size > COLUMNS_MAX) {
      throw new ImportError(`the objects have more than ${COLUMNS_MAX} different keys`, { line });
    }
  }
  return {
    description: `JSON Lines, ${encoding}`,
    names: [...names],
    hasExplicitStrings: true,
    async *rows() {
      let rows: Row[] = [];
      for await (const { value, line } of objectsOf(file, encoding)) {
        rows.push({ line, cells: Array.from(names, (name) => cellAt(value, name, line)) });
        if (rows.length < 1000) continue;
        yield rows;
        rows = [];
      }
      yield rows;
    },
  };
}

async function* objectsOf(
  file: string,
  encoding: string,
): AsyncIterable<{ value: JsonObject; line: number }> {
  let rest = '';
  let line = 0;
  for await (const piece of decodedText(file, encoding)) {
    const lines = (rest + piece).split(LINE_END);
    rest = lines.pop() ?? '';
    if (rest.length > LINE_CHARS_MAX) {
      throw new ImportError(
        'the line is too long; JSON Lines needs a line break after each object',
        { line: line + lines.length + 1 },
      );
    }
    for (const text of lines) {
      line++;
      if (text.trim() !== '') yield { value: objectIn(text, line), line };
    }
  }
  if (rest.trim() !== '') yield { value: objectIn(rest, line + 1), line: line + 1 };
}

function objectIn(text: string, line: number): JsonObject {
  let value: unknown;
  const prepared = withLongNumbers(text, line);
  try {
    value = JSON.parse(prepared);
  } catch (error) {
    throw new ImportError(`invalid JSON: ${(error as Error).message}`, { line, value: text });
  }
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    return value as JsonObject;
  throw new ImportError('the line is not a JSON object; JSON Lines needs one object per line', {
    line,
    value: text,
  });
}

function withLongNumbers(text: string, line: number): string {
  if (!NEEDS_SCAN.test(text)) return text;
  return text.replace(TEXT_OR_NUMBER, (part) => {
    if (!part.startsWith('"')) {
      const isExact = part.length <= DIGITS && /^[-\d.]+$/.test(part);
      return isExact ? part : `"\\u0000${part.replace('E', 'e')}"`;
    }
    if (!part.replaceAll('\\\\', '').includes('\\u0000')) return part;
    throw new ImportError('text cannot contain a NUL character', { line, value: part });
  });
}

function jsonText(value: object, place: FileLocation): string {
  let text: string;
  try {
    text = JSON.stringify(value);
  } catch {
    throw new ImportError('the value is nested too deeply', place);
  }
  return text.replace(/"\\u0000([^"]*)"/g, (_, number: string) => {
    if (/\d/.test(number)) return number;
    throw new ImportError(`jsonb cannot store ${number}; write null or a string instead`, place);
  });
}

function cellAt(object: JsonObject, name: string, line: number): Cell {
  const value = Object.hasOwn(object, name) ? object[name] : null;
  switch (typeof value) {
    case 'string':
      return value.startsWith(LONG_NUMBER_PREFIX)
        ? { kind: 'number', text: value.slice(1) }
        : quotedCell(value);
    case 'number':
      return { kind: 'number', text: String(value) };
    case 'boolean':
      return String(value);
    case 'object':
      if (value === null) return undefined;
      return { kind: 'json', text: jsonText(value, { line, column: name }) };
    default:
      return undefined;
  }
}
