/**
 * Splits COPY input into records. It takes bytes in arbitrary chunks and returns the text of each record without its
 * line ending.
 *
 * All lines must end alike, in LF, CRLF or CR. The first unquoted line ending sets the style. A line ending is data if
 * it is quoted (CSV) or follows a backslash (text format). The end marker `\.` ends the data early. The rules and
 * messages are PostgreSQL's, except that a leading byte order mark is skipped.
 *
 * Only the incomplete record is buffered, up to `RECORD_BYTES_MAX`.
 */
import { SqlError, badCopyFormat } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TextEncoding } from '../../types/text/encoding.ts';
import type { TextCopyFormat } from './copy-options.ts';
import { threshold } from '../../../base/thresholds.ts';

type LineEnd = 'LF' | 'CRLF' | 'CR';

/** Some programs write a byte order mark at the start of a file. */
export const BYTE_ORDER_MARK = '\ufeff';
export const RECORD_BYTES_MAX = 64 * 1024 * 1024;
const INITIAL_BYTES = threshold('copy-lines.INITIAL_BYTES', 64 * 1024, 4);
const LF = 0x0a;
const CR = 0x0d;
const DOT = 0x2e;
const BACKSLASH = 0x5c;
const NONE = -1;
/** After this many ordinary bytes in a row, the next `SEARCH_BYTES` are searched natively. */
const LONG_TEXT_BYTES = threshold('copy-lines.LONG_TEXT_BYTES', 200, 1);
const SEARCH_BYTES = threshold('copy-lines.SEARCH_BYTES', 4096, 2);

export class CopyLines {
  readonly #isCsv: boolean;
  readonly #quote: number;
  /**
   * The CSV escape byte. It is `NONE` if the escape is the quote itself, because each quote then simply toggles
   * quoting.
   */
  readonly #escape: number;
  readonly #encoding: TextEncoding;
  #buffer = Buffer.allocUnsafe(INITIAL_BYTES.value);
  /** The end of the received bytes in `#buffer`. */
  #end = 0;
  /** `#start` is the offset of the current record, and `#at` is how far it has been scanned. */
  #start = 0;
  #at = 0;
  /** The offset of the record that was read last. */
  #last = 0;
  #isQuoted = false;
  #isEscaped = false;
  #lineEnd: LineEnd | undefined;
  #line: number;
  #isBegun = false;
  #isFirst = true;
  /** True once the client has sent all of its data. */
  #isComplete = false;
  /** True once the end marker or the end of the input is reached. Further input is ignored. */
  #isOver = false;

  constructor(format: TextCopyFormat) {
    this.#line = format.linesBefore ?? 0;
    this.#isCsv = format.format === 'csv';
    this.#quote = format.quote.charCodeAt(0);
    this.#escape = format.escape === format.quote ? NONE : format.escape.charCodeAt(0);
    this.#encoding = format.encoding;
  }

  /** True once the last record has been read. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** The 1-based number of the last line of the current or most recent record. */
  get line(): number {
    return this.#line;
  }

  /** The raw bytes of the record that was read last. They are valid until the next `push`. */
  get bytes(): Uint8Array {
    return this.#buffer.subarray(this.#last, this.#at);
  }

  get nextLine(): number {
    return this.#isBegun ? this.#line : this.#line + 1;
  }

  push(chunk: Uint8Array): void {
    if (this.#isOver) return;
    if (this.#end + chunk.length > this.#buffer.length) this.#makeRoom(chunk.length);
    this.#buffer.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /** Signals that all input has been pushed. The last line need not have a line ending. */
  finish(): void {
    this.#isComplete = true;
  }

  /** Returns the next record, or undefined if more input is needed or the data has ended. */
  next(): string | undefined {
    if (this.#isOver) return undefined;
    if (!this.#isBegun) {
      if (this.#start === this.#end && !this.#isComplete) return undefined;
      this.#isBegun = true;
      this.#line++;
    }
    const end = this.#isCsv ? this.#findCsvEnd() : this.#findTextEnd();
    if (end === undefined) {
      if (this.#end - this.#start > RECORD_BYTES_MAX) throw tooLong(this.#isQuoted);
      return undefined;
    }
    const start = this.#start;
    this.#last = start;
    this.#start = this.#at;
    this.#isBegun = false;
    if (this.isOver && end === start) return undefined;
    const text = this.#encoding.decode(this.#buffer, start, end, this.#end);
    const hasMark = this.#isFirst && text.startsWith(BYTE_ORDER_MARK);
    this.#isFirst = false;
    return hasMark ? text.slice(1) : text;
  }

  #makeRoom(count: number): void {
    const kept = this.#buffer.subarray(this.#start, this.#end);
    let size = this.#buffer.length;
    while (size < kept.length + count) size *= 2;
    const buffer = size === this.#buffer.length ? this.#buffer : Buffer.allocUnsafe(size);
    buffer.set(kept);
    this.#buffer = buffer;
    this.#at -= this.#start;
    this.#end -= this.#start;
    this.#start = 0;
  }

  /**
   * Returns the offset where the record's text ends, and moves `#at` past its line ending. Returns undefined if more
   * input is needed.
   */
  #findTextEnd(): number | undefined {
    const buffer = this.#buffer;
    for (let at = this.#at, plain = 0; at < this.#end; at++) {
      const c = buffer[at];
      if (c !== LF && c !== CR && c !== BACKSLASH) {
        if (++plain > LONG_TEXT_BYTES.value) at = this.#endOfPlainText(at) - 1;
        continue;
      }
      plain = 0;
      this.#at = at;
      if (c !== LF && !this.#has(at + 1)) return undefined;
      if (c !== BACKSLASH) return this.#passLineEnd(at);
      if (buffer[at + 1] === DOT && at + 1 < this.#end) {
        const isMarker = this.#takeEndMarker(at);
        if (isMarker === undefined) return undefined;
        if (isMarker) return at;
      }
      // Skip the byte after a backslash, which is always data.
      at++;
    }
    return this.#atInputEnd();
  }

  /** Skips bytes other than line endings and backslashes, with the native search. */
  #endOfPlainText(from: number): number {
    let plain = this.#buffer.subarray(from, Math.min(this.#end, from + SEARCH_BYTES.value));
    for (const byte of [LF, BACKSLASH, CR]) {
      const at = plain.indexOf(byte);
      if (at >= 0) plain = plain.subarray(0, at);
    }
    return from + plain.length;
  }

  #findCsvEnd(): number | undefined {
    const buffer = this.#buffer;
    const quote = this.#quote;
    const escape = this.#escape;
    let isQuoted = this.#isQuoted;
    let isEscaped = this.#isEscaped;
    for (let at = this.#at; at < this.#end; at++) {
      const c = buffer[at];
      if (c !== LF && c !== CR && c !== BACKSLASH && c !== quote && c !== escape) {
        isEscaped = false;
        continue;
      }
      const isFirst = at === this.#start;
      if ((c === CR || (c === BACKSLASH && isFirst)) && !this.#has(at + 1)) {
        this.#at = at;
        this.#isQuoted = isQuoted;
        this.#isEscaped = isEscaped;
        return undefined;
      }
      if (c === BACKSLASH && isFirst && buffer[at + 1] === DOT && at + 1 < this.#end) {
        this.#at = at;
        const isMarker = this.#takeEndMarker(at);
        if (isMarker === undefined) return undefined;
        if (isMarker) return at;
      }
      // The escape character applies only inside quotes, and not if it is itself escaped.
      if (isQuoted && c === escape) isEscaped = !isEscaped;
      if (c === quote && !isEscaped) isQuoted = !isQuoted;
      if (c !== escape) isEscaped = false;
      if (c !== LF && c !== CR) continue;
      if (isQuoted) {
        if (c === (this.#lineEnd === 'LF' ? LF : CR)) this.#line++;
        continue;
      }
      this.#isQuoted = false;
      this.#isEscaped = false;
      return this.#passLineEnd(at);
    }
    this.#isQuoted = isQuoted;
    this.#isEscaped = isEscaped;
    return this.#atInputEnd();
  }

  /** Checks that the byte at `at` has arrived, or that no more input will. */
  #has(at: number): boolean {
    return at < this.#end || this.#isComplete;
  }

  #atInputEnd(): number | undefined {
    this.#at = this.#end;
    if (!this.#isComplete) return undefined;
    this.#isOver = true;
    return this.#end;
  }

  #passLineEnd(at: number): number {
    const isPair = at + 1 < this.#end && this.#buffer[at + 1] === LF;
    if (this.#buffer[at] === CR) {
      this.#lineEnd ??= isPair ? 'CRLF' : 'CR';
      if (this.#lineEnd === 'LF' || (this.#lineEnd === 'CRLF' && !isPair)) {
        throw this.#unexpected('carriage return', '\\r');
      }
    } else {
      this.#lineEnd ??= 'LF';
      if (this.#lineEnd !== 'LF') throw this.#unexpected('newline', '\\n');
    }
    this.#at = at + (this.#lineEnd === 'CRLF' ? 2 : 1);
    return at;
  }

  /**
   * Checks for the end marker: `\.` followed by a line ending. In CSV, a line that merely starts with `\.` is data.
   * Returns undefined if more input is needed.
   */
  #takeEndMarker(at: number): boolean | undefined {
    const isPair = this.#lineEnd === 'CRLF';
    const last = at + (isPair ? 3 : 2);
    if (!this.#has(last)) return undefined;
    const isReturnMissing = isPair && this.#buffer[at + 2] !== CR;
    const c = last < this.#end ? this.#buffer[last] : 0;
    if (isReturnMissing || (c !== CR && c !== LF)) {
      if (this.#isCsv) return false;
      const isOther = isReturnMissing && this.#buffer[at + 2] === LF;
      throw badCopyFormat(isOther ? MARKER_OF_OTHER_STYLE : 'end-of-copy marker corrupt');
    }
    const expected = this.#lineEnd === 'CR' ? CR : LF;
    if (this.#lineEnd !== undefined && c !== expected) throw badCopyFormat(MARKER_OF_OTHER_STYLE);
    this.#isOver = true;
    return true;
  }

  #unexpected(what: string, escape: string): SqlError {
    const alike = `All lines must have the same line ending. The first line ends with ${this.#lineEnd ?? ''}.`;
    return this.#isCsv
      ? badCopyFormat(
          `unquoted ${what} found in data`,
          `Use quoted CSV field to represent ${what}. ${alike}`,
        )
      : badCopyFormat(
          `literal ${what} found in data`,
          `Use "${escape}" to represent ${what}. ${alike}`,
        );
  }
}

const MARKER_OF_OTHER_STYLE = 'end-of-copy marker does not match previous newline style';

export function tooLong(isQuoted: boolean): SqlError {
  return new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'a record of COPY data is too long', {
    detail: `The record is longer than ${RECORD_BYTES_MAX / 1024 ** 2} MiB.`,
    hint: isQuoted ? 'Check for a missing closing quote.' : undefined,
  });
}
