/** The tokenizer for SQL/JSON paths. As in PostgreSQL, an error quotes the last piece of text that was scanned. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';

export interface JsonPathToken {
  readonly kind: 'sign' | 'word' | 'string' | 'variable' | 'number' | 'integer' | 'end';
  /** The punctuation or word itself, the decoded content of a string, or the digits of a number. */
  readonly text: string;
  /** The text that an error message quotes. Empty means the end of the input. */
  readonly near: string;
}

const SKIPPED = /[ \t\n\r\f]+/y;
const SIGN = /&&|\|\||\*\*|<=|==|<>|!=|>=|[?%$.[\]{}()|&!=<>@#,*:\-+/]/y;
const VARIABLE = /\$([^?%$.[\]{}()|&!=<>@#,*:\-+/\\" \t\n\r\f]+)/y;
const DIGITS = String.raw`\d+(?:_\d+)*`;
const NUMBER = new RegExp(
  String.raw`0x[\da-f]+(?:_[\da-f]+)*|0o[0-7]+(?:_[0-7]+)*|0b[01]+(?:_[01]+)*|` +
    String.raw`(?:(?:0|${DIGITS})(?:\.(?:${DIGITS})?)?|\.${DIGITS})(?:e[+-]?${DIGITS})?`,
  'iy',
);
/** No `numeric` has more bits before its decimal point. The check avoids a slow conversion to decimal digits. */
const INTEGER_BITS_MAX = 435_412n;
const OTHER = /[^?%$.[\]{}()|&!=<>@#,*:\-+/\\" \t\n\r\f]/y;
const WORD = /[^?%$.[\]{}()|&!=<>@#,*:\-+/\\" \t\n\r\f]+/y;

export function jsonPathTokens(text: string): readonly JsonPathToken[] {
  return [...new Scanner(text).tokens()];
}

export function pathSyntaxError(near: string, message = 'syntax error'): SqlError {
  const place = near === '' ? 'at end' : `at or near "${near}"`;
  return new SqlError(SQLSTATE.SYNTAX_ERROR, `${message} ${place} of jsonpath input`);
}

class Scanner {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  *tokens(): Iterable<JsonPathToken> {
    for (;;) {
      this.#skip();
      const char = this.#text[this.#at];
      if (char === undefined) break;
      yield this.#token(char);
    }
    yield { kind: 'end', text: '', near: '' };
  }

  #skip(): void {
    while (this.#take(SKIPPED) !== undefined || this.#text.startsWith('/*', this.#at)) {
      if (!this.#text.startsWith('/*', this.#at)) continue;
      const end = this.#text.indexOf('*/', this.#at + 2);
      if (end < 0) throw pathSyntaxError('', 'unexpected end of comment');
      this.#at = end + 2;
    }
  }

  #token(char: string): JsonPathToken {
    if (char === '"') return this.#quoted('string');
    if (this.#text.startsWith('$"', this.#at)) {
      this.#at++;
      return this.#quoted('variable');
    }
    const variable = this.#take(VARIABLE);
    if (variable !== undefined)
      return { kind: 'variable', text: variable.slice(1), near: variable };
    const number = this.#take(NUMBER);
    if (number !== undefined) return this.#number(number);
    const sign = this.#take(SIGN);
    return sign === undefined ? this.#word() : { kind: 'sign', text: sign, near: sign };
  }

  #number(text: string): JsonPathToken {
    const junk = this.#take(OTHER);
    if (junk !== undefined) {
      throw pathSyntaxError(text + junk, 'trailing junk after numeric literal');
    }
    let digits = text.replaceAll('_', '');
    if (/^0[xob]/i.test(digits)) {
      const value = BigInt(digits);
      if (value >> INTEGER_BITS_MAX > 0n)
        throw new SqlError('22003', 'value overflows numeric format');
      digits = String(value);
    }
    return { kind: /^\d+$/.test(digits) ? 'integer' : 'number', text: digits, near: text };
  }

  #word(): JsonPathToken {
    let text = '';
    for (;;) {
      const part = this.#take(WORD);
      if (part !== undefined) text += part;
      else if (this.#text[this.#at] === '\\') text += this.#escape();
      else break;
    }
    // PostgreSQL's errors quote the whitespace after a word, not the word itself.
    return { kind: 'word', text, near: this.#take(SKIPPED) ?? '' };
  }

  #quoted(kind: 'string' | 'variable'): JsonPathToken {
    let text = '';
    this.#at++;
    for (;;) {
      const char = this.#text[this.#at];
      if (char === undefined) throw pathSyntaxError('', 'unexpected end of quoted string');
      if (char === '\\') text += this.#escape();
      else {
        this.#at++;
        if (char === '"') return { kind, text, near: '"' };
        text += char;
      }
    }
  }

  #escape(): string {
    const unicode = this.#take(UNICODES);
    if (unicode !== undefined) return charactersOf(unicode);
    const partial = this.#take(UNICODE_FAILED);
    if (partial !== undefined) throw pathSyntaxError(partial, 'invalid unicode sequence');
    const hex = this.#take(HEX);
    if (hex !== undefined) return characterOf(parseInt(hex.slice(2), 16));
    const failed = this.#take(HEX_FAILED);
    if (failed !== undefined) throw pathSyntaxError(failed, 'invalid hex character sequence');
    const letter = this.#text.codePointAt(this.#at + 1);
    if (letter === undefined) throw pathSyntaxError('\\', 'unexpected end after backslash');
    const character = String.fromCodePoint(letter);
    this.#at += 1 + character.length;
    return LETTERS[character] ?? character;
  }

  #take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    if (found !== undefined) this.#at += found.length;
    return found;
  }
}

const UNICODES = /(?:\\u(?:[\da-fA-F]{4}|\{[\da-fA-F]{1,6}\}))+/y;
const UNICODE_FAILED = /\\u(?:[\da-fA-F]{0,3}|\{[\da-fA-F]{0,6})/y;
const HEX = /\\x[\da-fA-F]{2}/y;
const HEX_FAILED = /\\x[\da-fA-F]{0,1}/y;
const LETTERS: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
};

function characterOf(code: number): string {
  if (code === 0) {
    throw new SqlError(SQLSTATE.UNTRANSLATABLE_CHARACTER, 'unsupported Unicode escape sequence', {
      detail: '\\u0000 cannot be converted to text.',
    });
  }
  if (code > 0x10ffff) throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'invalid Unicode code point');
  return String.fromCodePoint(code);
}

/** Decodes consecutive Unicode escapes, combining surrogate pairs. */
function charactersOf(escapes: string): string {
  let text = '';
  let high: number | undefined;
  const fail = (half: string): SqlError =>
    new SqlError(SQLSTATE.INVALID_TEXT_REPRESENTATION, 'invalid input syntax for type jsonpath', {
      detail:
        half === 'high'
          ? 'Unicode high surrogate must not follow a high surrogate.'
          : 'Unicode low surrogate must follow a high surrogate.',
    });
  for (const [, digits = ''] of escapes.matchAll(/u\{?([\da-fA-F]+)/g)) {
    const code = parseInt(digits, 16);
    const half = code > 0xffff ? 0 : code & 0xfc00;
    if (half === 0xd800) {
      if (high !== undefined) throw fail('high');
      high = code;
      continue;
    }
    if ((half === 0xdc00) !== (high !== undefined)) throw fail('low');
    text += high === undefined ? characterOf(code) : String.fromCharCode(high, code);
    high = undefined;
  }
  if (high !== undefined) throw fail('low');
  return text;
}
