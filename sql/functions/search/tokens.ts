/**
 * The `default` text search parser, which splits text into words, numbers, addresses, paths, tags and blanks. A
 * hyphenated word or a URL is emitted whole, followed by its parts. Letters are defined by Unicode.
 */
import { lazy } from '../../../base/lazy.ts';

/** Token types and their descriptions, in the order of their ids, which start at 1. */
export const TOKEN_KINDS = {
  asciiword: 'Word, all ASCII',
  word: 'Word, all letters',
  numword: 'Word, letters and digits',
  email: 'Email address',
  url: 'URL',
  host: 'Host',
  sfloat: 'Scientific notation',
  version: 'Version number',
  hword_numpart: 'Hyphenated word part, letters and digits',
  hword_part: 'Hyphenated word part, all letters',
  hword_asciipart: 'Hyphenated word part, all ASCII',
  blank: 'Space symbols',
  tag: 'XML tag',
  protocol: 'Protocol head',
  numhword: 'Hyphenated word, letters and digits',
  asciihword: 'Hyphenated word, all ASCII',
  hword: 'Hyphenated word, all letters',
  url_path: 'URL path',
  file: 'File or path name',
  float: 'Decimal notation',
  int: 'Signed integer',
  uint: 'Unsigned integer',
  entity: 'XML entity',
} as const;

export type TokenKind = keyof typeof TOKEN_KINDS;

export const KINDS_IN_ORDER = Object.keys(TOKEN_KINDS) as readonly TokenKind[];

export interface Token {
  readonly kind: TokenKind;
  readonly text: string;
}

type Pattern = RegExp | (() => RegExp);

/** Compiles the regular expression on first use, because Unicode character classes are slow to build. */
function sticky(source: string): Pattern {
  return lazy(() => new RegExp(source, 'uy'));
}

const ALNUM = String.raw`\p{Alphabetic}\p{Nd}`;
const IN_WORD = String.raw`[${ALNUM}\p{M}]`;
/** Limits repetition, which bounds the work wasted on a match that fails. */
const PARTS_MAX = 200;
const PARTS = `{0,${PARTS_MAX}}`;
const LABELS = `[A-Za-z0-9]+(?:[._\\-][A-Za-z0-9]+)${PARTS}`;

const WORD = sticky(`[${ALNUM}]${IN_WORD}*`);
/** Matches the next part of a hyphenated word. A part that is all digits does not qualify. */
const NEXT_PART = sticky(`-(?=[${ALNUM}])[0-9]*(?![0-9])${IN_WORD}+`);
const HYPHEN = sticky(`-(?=${IN_WORD})`);
const MAILBOX = sticky(`${LABELS}@`);
const HOST = sticky(`${LABELS}\\.[A-Za-z]{2,}(?![A-Za-z0-9])(?::[0-9]+)?`);
const URL_PATH = /\/[!#-;=?-[\]_a-z~]+/y;
const SIGN_OF_VERSION = /[-+](?=\d+\.\d+\.\d)/y;
const VERSION = new RegExp(String.raw`\d+(?:\.\d+){2,${PARTS_MAX}}`, 'y');
const SCIENTIFIC = /[-+]?\d+(?:\.\d+)?[eE][-+]?\d+/y;
const WHOLE_SCIENTIFIC = /\d+[eE][-+]?\d+/y;
const DECIMAL = /[-+]?\d+\.\d+/y;
const SIGNED = /[-+]\d+/y;
const ENTITY = sticky(`&(?:[A-Za-z:_][${ALNUM}:_.\\-]*|#[0-9]+|#[xX][0-9a-fA-F]+);`);
const BLANK = sticky(`[^][^${ALNUM}<\\-+&/]*`);
const TAG_START = sticky(`<(?:(?:/[A-Za-z]|[A-Za-z:_])[${ALNUM}:_.\\-]*(?=/>|[>\\s])|\\?x|![dD])`);
const IN_TAG = /[\w=\-#/:.&?%~\s]/;

const NAME = String.raw`\w[\w\-]*(?:\.\w[\w\-]*)${PARTS}`;
/** One component of a file path, after a slash. */
const STEP = String.raw`(?:(?:\.\.?/|~/)${PARTS}(?:[.~]?${NAME}|\.\.(?=[/\s]|$)))`;
const STEPS = `(?:/${STEP})${PARTS}`;
const PATH = sticky(`(?:/${STEP}|(?=[.~])(?!\\.\\w)${STEP})${STEPS}`);
const PATH_AFTER_WORD = sticky(`(?:\\.${NAME}|/${STEP})${STEPS}`);

const ASCII_LETTERS = /^[A-Za-z]+$/;
const DIGITS = /^\d+$/;

function kindAmong(text: string, [ascii, letters, mixed]: readonly TokenKind[]): TokenKind {
  if (/\d/.test(text)) return mixed ?? 'numword';
  return (/^[A-Za-z-]+$/.test(text) ? ascii : letters) ?? 'word';
}

const WORDS = ['asciiword', 'word', 'numword'] as const;
const COMPOUNDS = ['asciihword', 'hword', 'numhword'] as const;
const COMPOUND_PARTS = ['hword_asciipart', 'hword_part', 'hword_numpart'] as const;

class Tokenizer {
  readonly #text: string;
  #at = 0;
  /** True inside a `<script>` or `<style>` element, whose content is skipped. */
  #isIgnoring = false;
  /**
   * Remaining number of characters that may be scanned in search of the end of a tag. The limit avoids quadratic time
   * on unclosed tags.
   */
  #tagScanBudget: number;

  constructor(text: string) {
    this.#text = text;
    this.#tagScanBudget = 10_000 + text.length * 10;
  }

  /** Returns the next token, followed by its parts if it is a compound. Returns undefined at the end of the text. */
  next(): readonly Token[] | undefined {
    const text = this.#text;
    if (this.#at >= text.length) return undefined;
    const tag = text[this.#at] === '<' ? this.#tagEnd() : undefined;
    if (tag !== undefined) return this.#upTo(tag, 'tag');
    if (this.#isIgnoring) {
      const end = text.indexOf('<', this.#at + 1);
      return this.#upTo(end < 0 ? text.length : end, 'blank');
    }
    const end = this.#end(WORD);
    if (end !== undefined) return this.#fromWord(end);
    return (
      (text[this.#at] === ' ' ? undefined : this.#fromSymbol()) ??
      this.#upTo(this.#end(BLANK) ?? text.length, 'blank')
    );
  }

  #fromSymbol(): Token[] | undefined {
    return (
      this.#take(SIGN_OF_VERSION, 'blank') ??
      this.#take(SCIENTIFIC, 'sfloat') ??
      this.#take(DECIMAL, 'float') ??
      this.#take(SIGNED, 'int') ??
      this.#take(ENTITY, 'entity') ??
      this.#take(PATH, 'file')
    );
  }

  /** Reads a token that starts with letters or digits. `end` is the offset after that initial run. */
  #fromWord(end: number): Token[] {
    const text = this.#text;
    const word = text.slice(this.#at, end);
    const isNumber = DIGITS.test(word);
    const kind = isNumber ? 'uint' : kindAmong(word, WORDS);
    if (text[end] === ' ' && kind === 'asciiword') return this.#upTo(end, kind);
    const found =
      this.#take(WHOLE_SCIENTIFIC, 'sfloat') ??
      this.#address(kind === 'numword' && text[end] === '@' ? end + 1 : this.#end(MAILBOX)) ??
      this.#take(VERSION, 'version') ??
      this.#take(SCIENTIFIC, 'sfloat') ??
      this.#take(DECIMAL, 'float');
    if (found !== undefined) return found;
    if (ASCII_LETTERS.test(word) && text.startsWith('://', end)) {
      return this.#upTo(end + '://'.length, 'protocol');
    }
    const mayBeFile = kind !== 'word' && !(isNumber && text[end] === '.');
    const file = mayBeFile ? this.#end(PATH_AFTER_WORD, end) : undefined;
    if (file !== undefined) return this.#upTo(file, 'file');
    return (isNumber ? undefined : this.#compound(end)) ?? this.#upTo(end, kind);
  }

  /**
   * Tries to read an email address, a host name or a URL. `domain` is the offset after the `@`, if the text starts like
   * an email address.
   */
  #address(domain: number | undefined): Token[] | undefined {
    const isHost = domain !== undefined && this.#end(WHOLE_SCIENTIFIC, domain) === undefined;
    const email = isHost ? this.#end(HOST, domain) : undefined;
    if (email !== undefined) return this.#upTo(email, 'email');
    const host = this.#take(HOST, 'host');
    const path = host && this.#take(URL_PATH, 'url_path');
    if (host === undefined || path === undefined) return host;
    const parts = [...host, ...path];
    return [{ kind: 'url', text: parts.map(({ text }) => text).join('') }, ...parts];
  }

  #compound(first: number): Token[] | undefined {
    let end = first;
    for (let next = this.#end(NEXT_PART, end); next; next = this.#end(NEXT_PART, end)) end = next;
    if (end === first) return undefined;
    const whole = this.#text.slice(this.#at, end);
    const parts = whole.split(/(-)/).map((text): Token => {
      return { kind: text === '-' ? 'blank' : kindAmong(text, COMPOUND_PARTS), text };
    });
    const tokens = this.#upTo(end, kindAmong(whole, COMPOUNDS));
    return tokens.concat(parts, this.#take(HYPHEN, 'blank') ?? []);
  }

  #tagEnd(): number | undefined {
    if (this.#tagScanBudget < 0) return undefined;
    const text = this.#text;
    if (text.startsWith('<!--', this.#at)) {
      const end = text.indexOf('-->', this.#at + '<!--'.length);
      if (end < 0) this.#tagScanBudget -= text.length - this.#at;
      return end < 0 ? undefined : end + '-->'.length;
    }
    const start = this.#end(TAG_START);
    if (start === undefined) return undefined;
    const [, slash] = /^<(\/?)(?:script|style)$/i.exec(text.slice(this.#at, start)) ?? [];
    if (slash !== undefined && text[start] !== '/') this.#isIgnoring = slash === '';
    let quote = '';
    for (let at = start; at < text.length; at++, this.#tagScanBudget--) {
      const char = text.charAt(at);
      if (quote !== '') {
        if (char === '\\') at++;
        else if (char === quote) quote = '';
      } else if (char === '>') return at + 1;
      else if (char === '"' || char === "'") quote = char;
      else if (!IN_TAG.test(char)) break;
    }
    return undefined;
  }

  #end(pattern: Pattern, from = this.#at): number | undefined {
    const regExp = typeof pattern === 'function' ? pattern() : pattern;
    regExp.lastIndex = from;
    return regExp.test(this.#text) ? regExp.lastIndex : undefined;
  }

  #take(pattern: Pattern, kind: TokenKind): Token[] | undefined {
    const end = this.#end(pattern);
    return end === undefined ? undefined : this.#upTo(end, kind);
  }

  #upTo(end: number, kind: TokenKind): Token[] {
    const text = this.#text.slice(this.#at, end);
    this.#at = end;
    return [{ kind, text }];
  }
}

export function* tokensOf(text: string): Iterable<Token> {
  const tokenizer = new Tokenizer(text);
  for (let tokens = tokenizer.next(); tokens; tokens = tokenizer.next()) yield* tokens;
}
