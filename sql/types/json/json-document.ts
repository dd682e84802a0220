/**
 * The JSON parser. One pass over the text records the kind, start and end of every value. The result validates `json`
 * input, serves the `json` functions, and is the input for building `jsonb`. The parser uses an explicit stack, so deep
 * nesting causes an SQL error and never a stack overflow.
 */
import type { Datum } from '../datum.ts';
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { JsonProblem } from './json-errors.ts';
import { jsonError } from './json-errors.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { threshold } from '../../../base/thresholds.ts';

export const MAX_JSON_DEPTH = 1000;

export type JsonKind = 'null' | 'false' | 'true' | 'number' | 'string' | 'array' | 'object';

/** The common read interface of `json` and `jsonb` values. */
export interface JsonValue {
  readonly kind: JsonKind;
  /** Number of elements of an array, or of pairs of an object. */
  readonly count: number;
  /** This value as a datum of the document's type (`json` or `jsonb`). */
  readonly datum: Datum;
  /** The text that `->>` returns: a string has no quotes, and JSON null is SQL NULL. */
  readonly shown: string | null;
  find(key: string): JsonValue | undefined;
  /** Returns the array element at index `i`. A negative index counts from the end. */
  findElement(i: number): JsonValue | undefined;
  elements(): Iterable<JsonValue>;
  entries(): Iterable<readonly [string, JsonValue]>;
}

const KINDS: readonly JsonKind[] = ['null', 'false', 'true', 'number', 'string', 'array', 'object'];
const [NULL, FALSE, TRUE, NUMBER, STRING, ARRAY, OBJECT] = [0, 1, 2, 3, 4, 5, 6] as const;
/** Punctuation tokens, encoded as negative numbers derived from the character code. `NONE` is the end of the input. */
const [NONE, COMMA, COLON, BRACKET, BRACE, OPEN_BRACKET, OPEN_BRACE] = [
  0, 44, 58, 93, 125, 91, 123,
].map((code) => -code - 1) as [number, number, number, number, number, number, number];
/** Flag added to the kind of a string that contains escapes. */
const ESCAPED = 8;
const NODE = 4;

export function tooDeep(): SqlError {
  return new SqlError(SQLSTATE.STATEMENT_TOO_COMPLEX, 'stack depth limit exceeded', {
    detail: `JSON can be nested at most ${MAX_JSON_DEPTH} levels deep.`,
  });
}

/**
 * A parsed JSON text. Its values are nodes numbered in document order, and node 0 is the root. In an object, key nodes
 * and value nodes alternate.
 */
export class JsonDocument {
  readonly text: string;
  /**
   * Four integers per node: its kind, its start and end offsets in the text, and the number of the first node after its
   * subtree.
   */
  readonly #nodes: Int32Array;

  constructor(text: string, nodes: Int32Array) {
    this.text = text;
    this.#nodes = nodes;
  }

  kindOf(node: number): JsonKind {
    return must(KINDS[this.#at(node, 0) & 7]);
  }

  sourceOf(node: number): string {
    return this.text.slice(this.#at(node, 1), this.#at(node, 2));
  }

  /** Returns the content of a string or key, with its escapes decoded. */
  stringOf(node: number): string {
    const content = this.text.slice(this.#at(node, 1) + 1, this.#at(node, 2) - 1);
    return (this.#at(node, 0) & ESCAPED) === 0 ? content : unescaped(content);
  }

  /**
   * Returns the element nodes of an array, or the key nodes of an object. The value of key node `n` is node `n + 1`.
   */
  members(node: number): readonly number[] {
    const end = this.#at(node, 3);
    const isObject = this.#at(node, 0) === OBJECT;
    const members: number[] = [];
    for (let at = node + 1; at < end; at = this.#at(isObject ? at + 1 : at, 3)) members.push(at);
    return members;
  }

  #at(node: number, field: number): number {
    return this.#nodes[node * NODE + field] ?? 0;
  }
}

const ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
};

function unescaped(text: string): string {
  return text.replace(/\\(?:u(.{4})|(.))/g, (_all, code: string | undefined, letter: string) =>
    code === undefined ? (ESCAPES[letter] ?? letter) : String.fromCharCode(parseInt(code, 16)),
  );
}

/**
 * Parses a JSON text. Throws 22P02 if it is malformed. With `isRead`, strings will be decoded later, so their Unicode
 * escapes must be valid characters. Input of the `json` type skips this check, because it keeps escapes as written.
 */
export function parseJson(text: string, isRead = true): JsonDocument {
  return new Reader(text, isRead).read();
}

let scratch = new Int32Array(1024);
const SCRATCH_KEPT = threshold('json-document.SCRATCH_KEPT', 1 << 18, 16);

class Reader {
  readonly #text: string;
  readonly #decodesStrings: boolean;
  #nodes = scratch;
  #count = 0;
  /** The current token: a value kind, or a negative punctuation code such as `COMMA`. */
  #token: number = NONE;
  #start = 0;
  #end = 0;

  constructor(text: string, isRead: boolean) {
    this.#text = text;
    this.#decodesStrings = isRead;
  }

  read(): JsonDocument {
    const open: number[] = [];
    this.#next();
    do {
      this.#value(open);
      this.#closeAfterValue(open);
    } while (open.length > 0);
    if (this.#token !== NONE) throw this.#unexpected('end of input');
    const nodes = this.#nodes.slice(0, this.#count * NODE);
    if (this.#nodes.length <= SCRATCH_KEPT.value) scratch = this.#nodes;
    return new JsonDocument(this.#text, nodes);
  }

  /** Starts a value. It opens nested arrays and objects until it has read a scalar or reached an empty container. */
  #value(open: number[]): void {
    for (;;) {
      const token = this.#token;
      if (token >= 0) {
        this.#add(token);
        this.#next();
        return;
      }
      if (token !== OPEN_BRACE && token !== OPEN_BRACKET) throw this.#unexpected('JSON value');
      if (open.length >= MAX_JSON_DEPTH) throw tooDeep();
      const isObject = token === OPEN_BRACE;
      open.push(this.#add(isObject ? OBJECT : ARRAY));
      this.#next();
      if (this.#token === (isObject ? BRACE : BRACKET)) return;
      if (!isObject) continue;
      if ((this.#token & 7) !== STRING || this.#token < 0) throw this.#unexpected('string or "}"');
      this.#name();
    }
  }

  /** Closes the containers that end here, and advances to the next value. */
  #closeAfterValue(open: number[]): void {
    for (let at = open.at(-1); at !== undefined; at = open.at(-1)) {
      const isObject = this.#nodes[at * NODE] === OBJECT;
      // An empty container that was just opened also closes here. `#value` has already rejected a comma after an
      // opening bracket.
      if (this.#token === COMMA) {
        this.#next();
        if (isObject) this.#name();
        return;
      }
      if (this.#token !== (isObject ? BRACE : BRACKET)) {
        throw this.#unexpected(isObject ? '"," or "}"' : '"," or "]"');
      }
      this.#nodes[at * NODE + 2] = this.#end;
      this.#nodes[at * NODE + 3] = this.#count;
      open.pop();
      this.#next();
    }
  }

  #name(): void {
    if (this.#token < 0 || (this.#token & 7) !== STRING) throw this.#unexpected('string');
    this.#add(this.#token);
    this.#next();
    if (this.#token !== COLON) throw this.#unexpected('":"');
    this.#next();
  }

  #add(kind: number): number {
    const at = this.#count++;
    const offset = at * NODE;
    if (offset + NODE > this.#nodes.length) {
      // Reserve heap for the grown array, its final copy, and the lists that `members` builds.
      requireHeap(this.#nodes.byteLength * 4);
      const grown = new Int32Array(this.#nodes.length * 2);
      grown.set(this.#nodes);
      this.#nodes = grown;
    }
    this.#nodes[offset] = kind;
    this.#nodes[offset + 1] = this.#start;
    this.#nodes[offset + 2] = this.#end;
    this.#nodes[offset + 3] = this.#count;
    return at;
  }

  #next(): void {
    const text = this.#text;
    let at = this.#end;
    let code = text.charCodeAt(at);
    while (code === 32 || code === 10 || code === 13 || code === 9) code = text.charCodeAt(++at);
    this.#start = at;
    this.#end = at + 1;
    if (code === 34) this.#string();
    else if (code === 45 || (code >= 48 && code <= 57)) this.#number(code === 45);
    else if (Number.isNaN(code)) {
      this.#end = at;
      this.#token = NONE;
    } else if (PUNCTUATION.has(code)) this.#token = -code - 1;
    else this.#word();
  }

  #word(): void {
    this.#end = this.#skipWord(this.#start);
    const word = this.#text.slice(this.#start, this.#end);
    const kind = WORDS.get(word);
    if (kind === undefined) {
      this.#end = Math.max(this.#end, this.#start + 1);
      throw this.#error({ kind: 'token' });
    }
    this.#token = kind;
  }

  /** Returns the offset after a run of letters, digits, underscores and non-ASCII characters. */
  #skipWord(from: number): number {
    WORD.lastIndex = from;
    return WORD.test(this.#text) ? WORD.lastIndex : from;
  }

  #number(isNegative: boolean): void {
    const text = this.#text;
    let at = this.#start + (isNegative ? 1 : 0);
    const digits = (): boolean => {
      const first = at;
      for (let code = text.charCodeAt(at); code >= 48 && code <= 57;) code = text.charCodeAt(++at);
      return at > first;
    };
    let isGood = true;
    if (text.charCodeAt(at) === 48) at++;
    else isGood = digits();
    if (text.charCodeAt(at) === 46) {
      at++;
      isGood = digits() && isGood;
    }
    if ((text.charCodeAt(at) | 32) === 101) {
      at++;
      const sign = text.charCodeAt(at);
      if (sign === 43 || sign === 45) at++;
      isGood = digits() && isGood;
    }
    const end = this.#skipWord(at);
    this.#end = end;
    if (!isGood || end > at) throw this.#error({ kind: 'token' });
    this.#token = NUMBER;
  }

  #string(): void {
    const text = this.#text;
    let at = this.#start + 1;
    let flag = 0;
    let high = false;
    for (;;) {
      const code = text.charCodeAt(at);
      if (high && code !== 92 && !Number.isNaN(code)) throw this.#surrogate(at, 'low');
      if (code === 34) break;
      if (code === 92) {
        flag = ESCAPED;
        const escape = this.#escape(at + 1, high);
        high = escape.isHigh;
        at = escape.end;
      } else if (code >= 32) at++;
      else {
        this.#end = Math.min(at, text.length);
        throw this.#error(Number.isNaN(code) ? { kind: 'token' } : { kind: 'control', code });
      }
    }
    this.#end = at + 1;
    this.#token = STRING + flag;
  }

  /** Validates the escape after a backslash. In the result, `isHigh` means that the escape was a high surrogate. */
  #escape(at: number, afterHigh: boolean): { readonly end: number; readonly isHigh: boolean } {
    const letter = this.#text[at];
    if (letter === undefined) {
      this.#end = at;
      throw this.#error({ kind: 'token' });
    }
    if (letter !== 'u') {
      if (afterHigh) throw this.#surrogate(at, 'low');
      if (!'"\\/bfnrt'.includes(letter)) {
        this.#start = at;
        throw this.#errorAfter(at, { kind: 'escape' });
      }
      return { end: at + 1, isHigh: false };
    }
    let code = 0;
    for (let i = at + 1; i <= at + 4; i++) {
      const digit = HEX.indexOf(this.#text.charAt(i).toLowerCase());
      if (i >= this.#text.length) {
        this.#end = i;
        throw this.#error({ kind: 'token' });
      }
      if (digit < 0) throw this.#errorAfter(i, { kind: 'hexadecimal' });
      code = code * 16 + digit;
    }
    const end = at + 5;
    if (!this.#decodesStrings) return { end, isHigh: false };
    const half = code & 0xfc00;
    if (half === 0xd800) {
      if (afterHigh) throw this.#surrogate(end - 1, 'high');
      return { end, isHigh: true };
    }
    if ((half === 0xdc00) !== afterHigh) throw this.#surrogate(end - 1, 'low');
    if (code === 0) throw this.#errorAfter(end - 1, { kind: 'zero' });
    return { end, isHigh: false };
  }

  #surrogate(at: number, half: 'high' | 'low'): SqlError {
    return this.#errorAfter(at, { kind: half });
  }

  /** Returns an error whose quoted input ends with the character at offset `at`. */
  #errorAfter(at: number, problem: JsonProblem): SqlError {
    const size = (this.#text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1;
    this.#end = Math.min(at + size, this.#text.length);
    return this.#error(problem);
  }

  #unexpected(wanted: string): SqlError {
    return this.#error(this.#token === NONE ? { kind: 'end' } : { kind: 'unexpected', wanted });
  }

  #error(problem: JsonProblem): SqlError {
    const isEnd = problem.kind === 'end';
    return jsonError(problem, { text: this.#text, start: this.#start, end: this.#end, isEnd });
  }
}

const HEX = '0123456789abcdef';
const WORD = /[\w\u0080-\uffff]+/y;
const PUNCTUATION = new Set([44, 58, 91, 93, 123, 125]);
const WORDS = new Map<string, number>([
  ['null', NULL],
  ['false', FALSE],
  ['true', TRUE],
]);
