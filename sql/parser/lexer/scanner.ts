/**
 * The lexer. It follows PostgreSQL's lexical rules (section 4.1 of its manual), in one linear pass over the character
 * codes. A lexical error is not thrown: scanning ends with an `Invalid` token that carries the error. The parser raises
 * the error when it reaches that token, so that an earlier syntax error takes precedence, as in PostgreSQL.
 */
import type { TokenType } from 'chevrotain';
import { errorPosition, syntaxErrorNear, SqlError } from '../../errors/sql-error.ts';
import { decodeUnicode } from './unicode-escapes.ts';
import { decodeEscapes, unicodeError } from './string-escapes.ts';
import * as T from './tokens.ts';
import { endOfDigits, endOfPrefixed, prefixedValue } from './number-syntax.ts';
import type { SqlToken } from './tokens.ts';
import { noteBuilt } from '../statement-size.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import type { Work } from '../../../base/work.ts';
import { runToCompletion } from '../../../base/work.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Identifiers are truncated to this many bytes, as in PostgreSQL (NAMEDATALEN - 1). */
const IDENTIFIER_BYTES_MAX = 63;

const WHITESPACE = 1;
const IDENTIFIER_START = 2;
const DIGIT = 4;
const OPERATOR = 8;

/** Estimated bytes per token: retained by the syntax tree, and needed at the peak of parsing and planning. */
const TREE_BYTES = 64;
const PLANNING_BYTES = 200;
/** Number of tokens to scan between opportunities to yield. */
const STEP_TOKENS = threshold('scanner.STEP_TOKENS', 512, 2);

/** Matches UESCAPE as a whole word. */
const UESCAPE = /^uescape(?![\w$\x80-\uffff])/i;

/** The character class of each ASCII code. */
const CLASSES = new Uint8Array(128);
for (const c of ' \t\n\r\f\v') CLASSES[c.charCodeAt(0)] = WHITESPACE;
for (const c of 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_') {
  CLASSES[c.charCodeAt(0)] = IDENTIFIER_START;
}
for (const c of '0123456789') CLASSES[c.charCodeAt(0)] = DIGIT;
for (const c of '~!@#^&|`?+-*/%<>=') CLASSES[c.charCodeAt(0)] = OPERATOR;

const PUNCTUATION: ReadonlyMap<string, TokenType> = new Map([
  ['(', T.LeftParen],
  [')', T.RightParen],
  ['[', T.LeftBracket],
  [']', T.RightBracket],
  [',', T.Comma],
  [';', T.Semicolon],
]);
const OPERATORS: ReadonlyMap<string, TokenType> = new Map([
  ['+', T.Plus],
  ['-', T.Minus],
  ['*', T.Star],
  ['/', T.Slash],
  ['%', T.Percent],
  ['^', T.Caret],
  ['<', T.Less],
  ['>', T.Greater],
  ['=', T.Equals],
  ['<=', T.LessEquals],
  ['>=', T.GreaterEquals],
  ['<>', T.NotEquals],
  ['!=', T.NotEquals],
  ['=>', T.EqualsGreater],
]);

const BASE_NAMES: ReadonlyMap<string, string> = new Map([
  ['x', 'hexadecimal'],
  ['o', 'octal'],
  ['b', 'binary'],
]);

function classOf(code: number): number {
  return code < 128 ? (CLASSES[code] ?? 0) : code > 127 ? IDENTIFIER_START : 0;
}

export function scan(text: string): SqlToken[] {
  return runToCompletion(scanInParts(text, undefined));
}

/**
 * A version of `scan` that can yield. `onCut` is called with the full and the truncated name of each identifier that is
 * too long. Without `hasStandardStrings`, backslashes are escapes in ordinary literals too.
 */
export function* scanInParts(
  text: string,
  onCut: ((name: string, left: string) => void) | undefined,
  hasStandardStrings = true,
): Work<SqlToken[]> {
  const scanner = new Scanner(text, onCut, hasStandardStrings);
  while (scanner.scanSome()) yield STEP_TOKENS.value;
  requireHeap(scanner.tokens.length * PLANNING_BYTES);
  return scanner.tokens;
}

class Scanner {
  readonly tokens: SqlToken[] = [];
  readonly #text: string;
  readonly #onTruncate: ((name: string, left: string) => void) | undefined;
  readonly #hasStandardStrings: boolean;
  #at = 0;
  /**
   * Caches the last run of operator characters that had none of `SPECIAL_OPERATOR_CODES`: its end offset, and the
   * offset of its trailing `+` and `-` signs.
   */
  #plainRunEnd = 0;
  #plainRunStop = 0;

  constructor(
    text: string,
    onCut: ((name: string, left: string) => void) | undefined,
    hasStandardStrings: boolean,
  ) {
    this.#text = text;
    this.#hasStandardStrings = hasStandardStrings;
    this.#onTruncate = onCut;
  }

  #truncateName(name: string): string {
    const left = truncateIdentifier(name);
    if (left !== name) this.#onTruncate?.(name, left);
    return left;
  }

  /** Scans up to `STEP_TOKENS` tokens. Returns false at the end of the text or after an error. */
  scanSome(): boolean {
    let count = 0;
    while (count < STEP_TOKENS.value && this.#skipBlanks() && this.#next()) count++;
    noteBuilt(count * TREE_BYTES);
    return count === STEP_TOKENS.value;
  }

  /** Skips whitespace and comments. Returns false at the end of the text and after an unterminated comment. */
  #skipBlanks(): boolean {
    const text = this.#text;
    for (;;) {
      const code = text.charCodeAt(this.#at);
      if (classOf(code) === WHITESPACE) this.#at++;
      else if (code === 45 && text.charCodeAt(this.#at + 1) === 45) this.#skipLine();
      else if (code === 47 && text.charCodeAt(this.#at + 1) === 42) {
        if (!this.#skipComment()) return false;
      } else return this.#at < text.length;
    }
  }

  #skipLine(): void {
    const text = this.#text;
    while (this.#at < text.length) {
      const code = text.charCodeAt(this.#at);
      if (code === 10 || code === 13) return;
      this.#at++;
    }
  }

  /** Skips a block comment. Block comments can be nested. */
  #skipComment(): boolean {
    const text = this.#text;
    const start = this.#at;
    let depth = 0;
    for (let i = start; i < text.length; i++) {
      const code = text.charCodeAt(i);
      const following = text.charCodeAt(i + 1);
      if (code === 47 && following === 42) {
        depth++;
        i++;
      } else if (code === 42 && following === 47) {
        i++;
        if (--depth === 0) {
          this.#at = i + 1;
          return true;
        }
      }
    }
    return this.#invalid(start, text.length, 'unterminated /* comment');
  }

  /** Scans one token. Returns false after a lexical error, which ends scanning. */
  #next(): boolean {
    const text = this.#text;
    const start = this.#at;
    const code = text.charCodeAt(start);
    const charClass = classOf(code);
    if (charClass === IDENTIFIER_START) return this.#word(start);
    if (charClass === DIGIT) return this.#number(start);
    if (charClass === OPERATOR) return this.#operator(start);
    switch (code) {
      case 39: // '
        return this.#string(start, start + 1, T.StringLiteral, !this.#hasStandardStrings);
      case 34: // "
        return this.#quotedIdentifier(start, start + 1);
      case 36: // $
        return this.#dollar(start);
      case 46: // .
        return this.#dot(start);
      case 58: // :
        return this.#colon(start);
      default:
        return this.#punctuation(start);
    }
  }

  #push(type: TokenType, start: number, end: number, value: string | undefined): true {
    const image = this.#text.slice(start, end);
    this.tokens.push({
      image,
      startOffset: start,
      endOffset: end - 1,
      tokenTypeIdx: type.tokenTypeIdx ?? 0,
      tokenType: type,
      value: value ?? image,
      error: undefined,
    });
    this.#at = end;
    return true;
  }

  /**
   * Ends scanning with an error in PostgreSQL's format, `message at or near "text"`, which quotes the text from `start`
   * to `end`.
   */
  #invalid(start: number, end: number, message: string): false {
    const position = errorPosition(this.#text, start);
    return this.#failWith(start, syntaxErrorNear(message, this.#text.slice(start, end), position));
  }

  #failWith(start: number, error: SqlError): false {
    this.#push(T.Invalid, start, this.#text.length, undefined);
    const last = this.tokens.pop();
    if (last !== undefined) this.tokens.push({ ...last, error });
    return false;
  }

  #word(start: number): boolean {
    const text = this.#text;
    let end = start + 1;
    let isLower = text.charCodeAt(start) >= 97;
    let isAscii = text.charCodeAt(start) <= 127;
    for (; end < text.length; end++) {
      const code = text.charCodeAt(end);
      if (code >= 97 && code <= 122) continue;
      if (code >= 65 && code <= 90) isLower = false;
      else if (code > 127) isAscii = false;
      else if (code !== 95 && code !== 36 && (code < 48 || code > 57)) break;
    }
    if (end - start <= 2 && this.#isPrefixedLiteral(start, end)) return this.#prefixed(start, end);
    const written = text.slice(start, end);
    const word = isLower ? written : isAscii ? written.toLowerCase() : foldCase(written);
    const keyword = T.KEYWORDS_BY_WORD.get(word);
    if (keyword === T.K.time) this.#endAsOf();
    if (keyword !== undefined) return this.#push(keyword, start, end, word);
    return this.#push(T.Identifier, start, end, this.#truncateName(word));
  }

  /**
   * Called before a TIME token is added. If the previous tokens are AS OF SYSTEM, retags the AS so that the grammar
   * does not take it for the start of an alias. No PostgreSQL statement has these four words in a row, and each word
   * keeps its usual meaning elsewhere.
   */
  #endAsOf(): void {
    const { tokens } = this;
    const at = tokens.length - 3;
    const as = tokens[at];
    if (as?.tokenType !== T.K.as || tokens[at + 1]?.tokenType !== T.K.of) return;
    if (tokens[at + 2]?.tokenType !== T.K.system) return;
    tokens[at] = { ...as, tokenType: T.AsOf, tokenTypeIdx: T.AsOf.tokenTypeIdx ?? 0 };
  }

  #isPrefixedLiteral(start: number, end: number): boolean {
    const quote = this.#text.charCodeAt(end);
    const letter = this.#text.charCodeAt(start) | 32;
    if (end - start > 1) return false;
    if (quote === 39) return letter === 101 || letter === 98 || letter === 120 || letter === 110;
    const afterAmpersand = this.#text.charCodeAt(end + 1);
    return letter === 117 && quote === 38 && (afterAmpersand === 39 || afterAmpersand === 34);
  }

  /** Scans a literal with a prefix: E'', B'', X'', N'' or U&. */
  #prefixed(start: number, end: number): boolean {
    const text = this.#text;
    switch (text.charCodeAt(start) | 32) {
      case 101:
        return this.#string(start, end + 1, T.StringLiteral, true);
      case 110:
        return this.#string(start, end + 1, T.StringLiteral, !this.#hasStandardStrings);
      case 117:
        return this.#unicode(start, end + 1);
      default:
        return this.#bitString(start, end + 1);
    }
  }

  /**
   * Scans U&'' or U&"", whose opening quote is at `quote`. A UESCAPE clause after the literal can change the escape
   * character.
   */
  #unicode(start: number, quote: number): boolean {
    const text = this.#text;
    const isString = text.charCodeAt(quote) === 39;
    const isRead = isString
      ? this.#string(start, quote + 1, T.StringLiteral, false)
      : this.#quotedIdentifier(start, quote + 1, (name) => name);
    const index = this.tokens.length - 1;
    const literal = this.tokens[index];
    if (!isRead || literal === undefined) return false;
    const escape = this.#uescape();
    if (escape === undefined) return false;
    const value = decodeUnicode(literal.value, escape);
    if (typeof value !== 'string') {
      this.tokens.length = index;
      return this.#failWith(start, unicodeError(value, errorPosition(text, start + 3 + value.at)));
    }
    this.tokens[index] = { ...literal, value: isString ? value : this.#truncateName(value) };
    return true;
  }

  /**
   * Returns the escape character of a following UESCAPE clause, or a backslash if there is none. For an invalid clause,
   * adds an `Invalid` token and returns undefined.
   */
  #uescape(): string | undefined {
    const text = this.#text;
    const isMore = this.#skipBlanks();
    if (!isMore || !UESCAPE.test(text.slice(this.#at, this.#at + 8))) return '\\';
    this.#at += 7;
    const count = this.tokens.length;
    if (this.#skipBlanks()) this.#next();
    const [token] = this.tokens.splice(count);
    const start = token?.startOffset ?? text.length;
    const end = start + (token?.image.length ?? 0);
    const value = token?.tokenType === T.StringLiteral ? token.value : undefined;
    if (value !== undefined && /^[!-~]$/.test(value) && !/[\da-f+'"]/i.test(value)) return value;
    const message =
      value === undefined
        ? 'UESCAPE must be followed by a simple string literal'
        : 'invalid Unicode escape character';
    this.#invalid(start, end, message);
    return undefined;
  }

  #bitString(start: number, from: number): boolean {
    const end = this.#text.indexOf("'", from);
    if (end < 0) {
      const isBit = (this.#text.charCodeAt(start) | 32) === 98;
      const what = isBit ? 'bit string' : 'hexadecimal string';
      return this.#invalid(start, this.#text.length, `unterminated ${what} literal`);
    }
    return this.#push(T.BitStringLiteral, start, end + 1, this.#text.slice(from, end));
  }

  /**
   * Scans a string literal, including its continuations on later lines. `from` is the offset after the opening quote.
   */
  #string(start: number, from: number, type: TokenType, escapes: boolean): boolean {
    const text = this.#text;
    let value = '';
    let partStart = from;
    for (;;) {
      const partEnd = endOfQuoted(text, partStart, 39, escapes);
      if (partEnd < 0) return this.#invalid(start, text.length, 'unterminated quoted string');
      value += this.#stringPart(partStart, partEnd);
      const next = this.#continuedString(partEnd + 1);
      if (next < 0) {
        if (!escapes) return this.#push(type, start, partEnd + 1, value);
        const decoded = decodeEscapes(value, text, from);
        if (typeof decoded !== 'string') return this.#failWith(start, decoded);
        return this.#push(type, start, partEnd + 1, decoded);
      }
      partStart = next;
    }
  }

  #stringPart(start: number, end: number): string {
    const raw = this.#text.slice(start, end);
    return raw.includes("'") ? raw.replaceAll("''", "'") : raw;
  }

  /**
   * Returns the offset at which the string continues, or -1. SQL concatenates two literals that are separated only by
   * whitespace with a line break.
   */
  #continuedString(from: number): number {
    const text = this.#text;
    let hasNewline = false;
    for (let i = from; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (code === 10 || code === 13) hasNewline = true;
      else if (code === 45 && text.charCodeAt(i + 1) === 45 && hasNewline) {
        while (i + 1 < text.length && text.charCodeAt(i + 1) !== 10) i++;
      } else if (code === 39) return hasNewline ? i + 1 : -1;
      else if (classOf(code) !== WHITESPACE) return -1;
    }
    return -1;
  }

  #quotedIdentifier(
    start: number,
    from: number,
    finish = (name: string): string => this.#truncateName(name),
  ): boolean {
    const text = this.#text;
    const end = endOfQuoted(text, from, 34, false);
    if (end < 0) return this.#invalid(start, text.length, 'unterminated quoted identifier');
    if (end === from) return this.#invalid(start, end + 1, 'zero-length delimited identifier');
    const written = text.slice(from, end);
    const name = written.includes('"') ? written.replaceAll('""', '"') : written;
    return this.#push(T.Identifier, start, end + 1, finish(name));
  }

  /** Scans a parameter such as `$1`, or a dollar-quoted string that starts with `$tag$`. */
  #dollar(start: number): boolean {
    const text = this.#text;
    let end = start + 1;
    if (classOf(text.charCodeAt(end)) === DIGIT) {
      while (classOf(text.charCodeAt(end)) === DIGIT) end++;
      if (classOf(text.charCodeAt(end)) === IDENTIFIER_START) {
        return this.#junk(start, end, 'trailing junk after parameter');
      }
      return this.#push(T.Parameter, start, end, text.slice(start + 1, end));
    }
    while (classOf(text.charCodeAt(end)) === IDENTIFIER_START || isDigitAfter(text, start, end)) {
      end++;
    }
    if (text.charCodeAt(end) !== 36) return this.#invalid(start, start + 1, 'syntax error');
    const tag = text.slice(start, end + 1);
    const close = text.indexOf(tag, end + 1);
    if (close < 0) return this.#invalid(start, text.length, 'unterminated dollar-quoted string');
    const value = text.slice(end + 1, close);
    return this.#push(T.StringLiteral, start, close + tag.length, value);
  }

  #dot(start: number): boolean {
    const following = this.#text.charCodeAt(start + 1);
    if (classOf(following) === DIGIT) return this.#number(start);
    if (following === 46) return this.#push(T.DotDot, start, start + 2, undefined);
    return this.#push(T.Dot, start, start + 1, undefined);
  }

  #colon(start: number): boolean {
    const following = this.#text.charCodeAt(start + 1);
    if (following === 58) return this.#push(T.TypeCast, start, start + 2, undefined);
    if (following === 61) return this.#push(T.ColonEquals, start, start + 2, undefined);
    return this.#push(T.Colon, start, start + 1, undefined);
  }

  #punctuation(start: number): boolean {
    const type = PUNCTUATION.get(this.#text.charAt(start));
    if (type !== undefined) return this.#push(type, start, start + 1, undefined);
    return this.#invalid(start, start + 1, 'syntax error');
  }

  /** Scans a number. The token's value is in plain decimal notation, which is also how stored SQL has it. */
  #number(start: number): boolean {
    const text = this.#text;
    let end = skipDigits(text, start);
    if (end === start + 1 && text[start] === '0') {
      const base = BASE_NAMES.get(text.charAt(end).toLowerCase());
      if (base !== undefined) return this.#prefixedInteger(start, base);
    }
    let type = T.IntegerLiteral;
    // `1..10` is a number and two dots.
    if (text.charCodeAt(end) === 46 && text.charCodeAt(end + 1) !== 46) {
      type = T.DecimalLiteral;
      end = skipDigits(text, end + 1);
    }
    if ((text.charCodeAt(end) | 32) === 101) {
      const sign = text.charCodeAt(end + 1);
      const digits = sign === 43 || sign === 45 ? end + 2 : end + 1;
      const stop = skipDigits(text, digits);
      if (stop === digits) return this.#junk(start, digits, 'trailing junk after numeric literal');
      type = T.DecimalLiteral;
      end = stop;
    }
    if (classOf(text.charCodeAt(end)) === IDENTIFIER_START) {
      return this.#junk(start, end, 'trailing junk after numeric literal');
    }
    const written = text.slice(start, end);
    return this.#push(
      type,
      start,
      end,
      written.includes('_') ? written.replaceAll('_', '') : written,
    );
  }

  #prefixedInteger(start: number, base: string): boolean {
    const text = this.#text;
    const digitsEnd = endOfPrefixed(text, start);
    const end = Math.max(digitsEnd, start + (text[start + 2] === '_' ? 3 : 2));
    if ((classOf(text.charCodeAt(end)) & (IDENTIFIER_START | DIGIT)) !== 0) {
      return this.#junk(start, end, 'trailing junk after numeric literal');
    }
    if (digitsEnd === start) return this.#invalid(start, end, `invalid ${base} integer`);
    const value = prefixedValue(text.slice(start, end));
    if (value !== undefined) return this.#push(T.IntegerLiteral, start, end, String(value));
    return this.#failWith(
      start,
      new SqlError('22003', 'value overflows numeric format').at(text, start),
    );
  }

  /**
   * Reports a number or parameter that is directly followed by letters. The error quotes all of the trailing
   * characters.
   */
  #junk(start: number, from: number, message: string): boolean {
    let end = from;
    while ((classOf(this.#text.charCodeAt(end)) & (IDENTIFIER_START | DIGIT)) !== 0) end++;
    return this.#invalid(start, end, message);
  }

  /**
   * Scans an operator: the longest run of operator characters that contains no comment start and obeys PostgreSQL's
   * rule for a trailing `+` or `-`.
   */
  #operator(start: number): boolean {
    const text = this.#text;
    const end = start < this.#plainRunEnd ? this.#plainRunStop : this.#endOfOperator(start);
    return this.#pushOperator(text.slice(start, Math.max(end, start + 1)), start);
  }

  /**
   * Returns the end of the operator at `start`. The run is cached, because rescanning a long run of signs for each of
   * its operators would take quadratic time.
   */
  #endOfOperator(start: number): number {
    const text = this.#text;
    let end = start;
    let isSpecial = false;
    while (classOf(text.charCodeAt(end)) === OPERATOR && !isCommentStart(text, end, start)) {
      if (SPECIAL_OPERATOR_CODES.has(text.charCodeAt(end))) isSpecial = true;
      end++;
    }
    // An operator may end in `+` or `-` only if it contains one of `SPECIAL_OPERATOR_CODES`, such as `~` or `@`. So
    // `=-` is two operators.
    if (isSpecial) return end;
    this.#plainRunEnd = end;
    while (end > start && isSign(text.charCodeAt(end - 1))) end--;
    this.#plainRunStop = end;
    return end;
  }

  #pushOperator(symbol: string, start: number): true {
    const type = OPERATORS.get(symbol) ?? T.Operator;
    return this.#push(type, start, start + symbol.length, symbol === '!=' ? '<>' : symbol);
  }
}

/** Checks whether a line comment or a block comment starts inside an operator, which ends the operator. */
function isCommentStart(text: string, at: number, operatorStart: number): boolean {
  if (at === operatorStart) return false;
  const code = text.charCodeAt(at);
  const following = text.charCodeAt(at + 1);
  return (code === 45 && following === 45) || (code === 47 && following === 42);
}

const SPECIAL_OPERATOR_CODES: ReadonlySet<number> = new Set(
  Array.from('~!@#^&|`?%', (c) => c.charCodeAt(0)),
);

function isSign(code: number): boolean {
  return code === 43 || code === 45;
}

function isDigitAfter(text: string, start: number, end: number): boolean {
  return end > start + 1 && classOf(text.charCodeAt(end)) === DIGIT;
}

function skipDigits(text: string, from: number): number {
  let end = from;
  while (classOf(text.charCodeAt(end)) === DIGIT) end++;
  return text.charCodeAt(end) === 95 ? endOfDigits(text, from) : end;
}

/**
 * Returns the offset of the closing quote, or -1 if there is none. Skips doubled quotes and, with `escapes`, any
 * character after a backslash.
 */
function endOfQuoted(text: string, from: number, quote: number, escapes: boolean): number {
  for (let i = from; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code === quote) {
      if (text.charCodeAt(i + 1) !== quote) return i;
      i++;
    } else if (escapes && code === 92) i++;
  }
  return -1;
}

/** Folds only ASCII letters to lower case, as PostgreSQL does in a UTF-8 database. */
export function foldCase(word: string): string {
  if (/^[\0-\x7f]*$/u.test(word)) return word.toLowerCase();
  return word.replaceAll(/[A-Z]+/gu, (part) => part.toLowerCase());
}

export function truncateIdentifier(name: string): string {
  // A UTF-16 code unit takes at most three bytes in UTF-8.
  if (name.length * 3 <= IDENTIFIER_BYTES_MAX) return name;
  if (Buffer.byteLength(name) <= IDENTIFIER_BYTES_MAX) return name;
  const bytes = Buffer.from(name, 'utf8');
  let end = IDENTIFIER_BYTES_MAX;
  // Back up to a character boundary. UTF-8 continuation bytes have the form 10xxxxxx.
  while (((bytes[end] ?? 0) & 0xc0) === 0x80) end--;
  return bytes.toString('utf8', 0, end);
}
