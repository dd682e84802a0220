/**
 * Parses COPY input in the text and CSV formats, by PostgreSQL's rules. It takes bytes in arbitrary chunks and returns
 * records whose fields are text or null. The caller converts the fields to their types. Records are parsed one at a
 * time, so that the first of several errors is reported.
 */
import { SqlError, badCopyFormat } from '../../errors/sql-error.ts';
import { UTF8, decodeUtf8 } from '../../types/text/encoding.ts';
import { CopyLines } from './copy-lines.ts';
import type { TextCopyFormat } from './copy-options.ts';

export interface CopyRecord {
  /** The 1-based number of the line on which the record ends. */
  readonly line: number;
  /** The record's original text, for the context of an error. */
  readonly text: string;
  readonly fields: readonly (string | null)[];
  /** The indexes of the fields that are the DEFAULT marker, if any. */
  readonly marked?: readonly number[] | undefined;
}

const SIMPLE_ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
};

/** Limits the blank lines that are buffered. After this many runs, they count as rows. */
const BLANK_RUNS_MAX = 100;

export class CopyReader {
  readonly #format: TextCopyFormat;
  /** The names of the columns that COPY reads, for HEADER MATCH and the FORCE options. */
  readonly #columns: readonly string[];
  readonly #lines: CopyLines;
  #isHeaderDue: boolean;
  #record: string | undefined;
  #marked: number[] | undefined;
  /** The header line that the HEADER option skipped, if any. */
  header: string | undefined;
  /** Runs of equal blank lines, which are ignored unless a row follows. `line` is the first line of a run. */
  readonly #blankRuns: { line: number; count: number; readonly text: string }[] = [];
  /** The line that follows `#blankRuns`. It is returned after them. */
  #afterBlanks: string | undefined;

  constructor(format: TextCopyFormat, columns: readonly string[]) {
    this.#format = format;
    this.#columns = columns;
    this.#lines = new CopyLines(format);
    this.#isHeaderDue = format.header !== false;
  }

  push(chunk: Uint8Array): void {
    this.#lines.push(chunk);
  }

  /** Signals that all input has been pushed. */
  finish(): void {
    this.#lines.finish();
  }

  /** The location of an error that `next` threw: the line number, and the line's text if it could be decoded. */
  get place(): { readonly line: number; readonly text: string | undefined } {
    return { line: this.#lines.line, text: this.#record };
  }

  /** The raw bytes of the last record, for diagnosing an encoding error. */
  get bytes(): Uint8Array {
    return this.#lines.bytes;
  }

  /** The number of the line that is being read or will be read next. */
  get nextLine(): number {
    return this.#lines.nextLine;
  }

  /** Returns the next record, or undefined if more input is needed or the data has ended. */
  next(): CopyRecord | undefined {
    this.#record = undefined;
    let text = this.#afterBlanks ?? this.#lines.next();
    if (this.#isHeaderDue) {
      if (text === undefined && !this.#lines.isOver) return undefined;
      this.#isHeaderDue = false;
      this.header = text;
      // Check the header even if the input is empty, in which case its columns are reported as missing.
      if (this.#format.header === 'match') this.#checkHeader(text ?? '');
      text = this.#lines.next();
    }
    while (text !== undefined && this.#afterBlanks === undefined && this.#buffersBlank(text))
      text = this.#lines.next();
    if (text === undefined) return undefined;
    const run = this.#blankRuns.at(0);
    this.#afterBlanks = run && text;
    if (run === undefined) return this.#recordOf(this.#lines.line, text);
    if (--run.count === 0) this.#blankRuns.shift();
    return this.#recordOf(run.line++, run.text);
  }

  #recordOf(line: number, text: string): CopyRecord {
    this.#record = text;
    this.#marked = undefined;
    const fields = this.#fieldsOf(text);
    return { line, text, fields, marked: this.#marked };
  }

  #buffersBlank(text: string): boolean {
    const runs = this.#blankRuns;
    if (!this.#isBlank(text) || runs.length === BLANK_RUNS_MAX) return false;
    const last = runs.at(-1);
    if (last?.text === text) last.count++;
    else runs.push({ line: this.#lines.line, count: 1, text });
    return true;
  }

  #isBlank(text: string): boolean {
    const isOneField = !text.includes(this.#format.delimiter);
    return isOneField && this.#columns.length > 1 && text.trim() === '';
  }

  #fieldsOf(text: string): (string | null)[] {
    return this.#format.format === 'csv' ? this.#csvFields(text) : this.#textFields(text);
  }

  #checkHeader(text: string): void {
    this.#record = text;
    const fields = this.#fieldsOf(text);
    const columns = this.#columns;
    if (fields.length !== columns.length) {
      throw badCopyFormat(
        `wrong number of fields in header line: got ${fields.length}, ` +
          `expected ${columns.length}`,
      );
    }
    columns.forEach((expected, i) => {
      const field = fields[i] ?? null;
      if (field === expected) return;
      const got = field === null ? `null value ("${this.#format.null}")` : `"${field}"`;
      throw badCopyFormat(
        `column name mismatch in header line field ${i + 1}: got ${got}, expected "${expected}"`,
      );
    });
    this.#record = undefined;
  }

  #textFields(line: string): (string | null)[] {
    const { delimiter, null: nullText, default: marker } = this.#format;
    const isPlain = !line.includes('\\');
    const fields: (string | null)[] = isPlain
      ? split(line, delimiter)
      : splitEscaped(line, delimiter);
    for (let i = 0; i < fields.length; i++) {
      const field = fields[i] ?? null;
      if (field === nullText) fields[i] = null;
      else if (marker !== undefined && field === marker) (this.#marked ??= []).push(i);
      else if (!isPlain && field !== null) fields[i] = unescape(field);
    }
    return fields;
  }

  #csvFields(text: string): (string | null)[] {
    const { delimiter, quote, null: nullText, default: marker } = this.#format;
    if (!text.includes(quote)) {
      const fields: (string | null)[] = split(text, delimiter);
      for (let i = 0; i < fields.length; i++) {
        if (fields[i] === nullText) fields[i] = this.#nullField(i, false);
        else if (marker !== undefined && fields[i] === marker) (this.#marked ??= []).push(i);
      }
      return fields;
    }
    const fields: (string | null)[] = [];
    for (let at = 0; at <= text.length;) {
      const isQuoted = text[at] === quote;
      const end = isQuoted ? this.#closingQuote(text, at + 1) : undefined;
      let value: string;
      let wasQuoted = isQuoted;
      if (end !== undefined) {
        value = text.slice(at + 1, end);
        at = end + 2;
      } else [value, wasQuoted, at] = this.#mixedField(text, at);
      if (!wasQuoted && value === marker) (this.#marked ??= []).push(fields.length);
      fields.push(value === nullText ? this.#nullField(fields.length, wasQuoted) : value);
    }
    return fields;
  }

  /**
   * Returns the value of a CSV field that equals the NULL string, according to its quoting, FORCE_NULL and
   * FORCE_NOT_NULL.
   */
  #nullField(index: number, wasQuoted: boolean): string | null {
    const { null: nullText, forceNull, forceNotNull } = this.#format;
    const column = this.#columns[index] ?? '';
    if (wasQuoted) return forceNull === '*' || forceNull.has(column) ? null : nullText;
    return forceNotNull === '*' || forceNotNull.has(column) ? nullText : null;
  }

  /**
   * Fast path for a fully quoted field without escapes, which is the common case. Returns the index of its closing
   * quote, or undefined for other fields.
   */
  #closingQuote(text: string, from: number): number | undefined {
    const { delimiter, quote, escape } = this.#format;
    const end = text.indexOf(quote, from);
    if (end < 0 || (end + 1 < text.length && text[end + 1] !== delimiter)) return undefined;
    if (escape !== quote && text.slice(from, end).includes(escape)) return undefined;
    return end;
  }

  /** Parses any CSV field. Returns its value, whether any part of it was quoted, and the start of the next field. */
  #mixedField(text: string, from: number): [value: string, wasQuoted: boolean, next: number] {
    const { delimiter, quote, escape } = this.#format;
    const pieces: string[] = [];
    let isQuoted = false;
    let wasQuoted = false;
    let start = from;
    let at = from;
    for (; at < text.length; at++) {
      const c = text[at];
      if (isQuoted && c === escape && (text[at + 1] === escape || text[at + 1] === quote)) {
        pieces.push(text.slice(start, at));
        start = ++at;
      } else if (c === quote) {
        pieces.push(text.slice(start, at));
        start = at + 1;
        isQuoted = !isQuoted;
        wasQuoted = true;
      } else if (c === delimiter && !isQuoted) break;
    }
    if (isQuoted) throw badCopyFormat('unterminated CSV quoted field');
    pieces.push(text.slice(start, at));
    return [pieces.join(''), wasQuoted, at + 1];
  }
}

/** Parses a single line into its fields. Returns undefined if the line is malformed. */
export function fieldsOfLine(
  text: string,
  format: TextCopyFormat,
): CopyRecord['fields'] | undefined {
  const reader = new CopyReader({ ...format, header: false, encoding: UTF8 }, []);
  reader.push(UTF8.encode(text));
  reader.finish();
  try {
    return reader.next()?.fields;
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

/** Replaces `String.split`, which calls into the V8 runtime and takes twice as long for short lines. */
function split(line: string, delimiter: string): string[] {
  const pieces: string[] = [];
  let start = 0;
  for (let end; (end = line.indexOf(delimiter, start)) >= 0; start = end + 1)
    pieces.push(line.slice(start, end));
  pieces.push(line.slice(start));
  return pieces;
}

/** Splits a line at its unescaped delimiters. The escape sequences stay in the pieces. */
function splitEscaped(line: string, delimiter: string): string[] {
  const pieces: string[] = [];
  let start = 0;
  for (let i = 0; i < line.length; i++) {
    const c = line[i];
    if (c === '\\') i++;
    else if (c === delimiter) {
      pieces.push(line.slice(start, i));
      start = i + 1;
    }
  }
  pieces.push(line.slice(start));
  return pieces;
}

/** Decodes the escape sequences of the text format. A trailing backslash is dropped. */
function unescape(raw: string): string {
  if (!raw.includes('\\')) return raw;
  if (/\\(?:[0-7]|x[0-9a-fA-F])/.test(raw)) return unescapeBytes(raw);
  return raw.replaceAll(/\\([\s\S]?)/g, (_, c: string) => SIMPLE_ESCAPES[c] ?? c);
}

/** Decodes a field with octal or hexadecimal escapes, which denote UTF-8 bytes. */
function unescapeBytes(raw: string): string {
  const pattern = /\\(?:([0-7]{1,3})|x([0-9a-fA-F]{1,2})|([\s\S]?))/g;
  const pieces: Buffer[] = [];
  let last = 0;
  for (const match of raw.matchAll(pattern)) {
    pieces.push(Buffer.from(raw.slice(last, match.index)));
    const [whole, octal, hex, c] = match;
    if (octal !== undefined) pieces.push(Buffer.of(parseInt(octal, 8) & 255));
    else if (hex !== undefined) pieces.push(Buffer.of(parseInt(hex, 16)));
    else pieces.push(Buffer.from(SIMPLE_ESCAPES[c ?? ''] ?? c ?? ''));
    last = match.index + whole.length;
  }
  pieces.push(Buffer.from(raw.slice(last)));
  return decodeUtf8(Buffer.concat(pieces));
}
