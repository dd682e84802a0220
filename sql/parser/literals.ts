/**
 * Automatic parameterization ("literal lifting") for the plan cache. `UPDATE t SET a = a + -5 WHERE id = 7` becomes
 * `UPDATE t SET a = a + $1 WHERE id = $2` with the values -5 and 7. Simple-protocol statements that differ only in
 * constants then share one syntax tree and plan. Lifting is a single pass over the characters, and is much cheaper than
 * the parser's scanner.
 *
 * The lifted form is equivalent to the original only if the caller follows two rules:
 * - Include `kinds` in the cache key, and give each parameter the type that its literal would have had: 'i' is int4,
 *   'l' is int8, 'n' is numeric and 's' is unspecified. A string literal gets its type from its context, exactly like
 *   an untyped parameter.
 * - Fall back to the original text if the lifted form cannot be parsed, bound or given its values. Only the original
 *   produces the right error and error position.
 *
 * Lifting applies to a single SELECT, INSERT, UPDATE or DELETE. A number or plain string is lifted if it directly
 * follows an operator, a comma, an opening parenthesis, or a keyword that must be followed by an expression. A minus
 * directly before a number is lifted with it where it can only be a sign. Leaving a literal in place is always correct,
 * and these stay as written:
 * - Typed and cast literals: `date '...'`, `'...'::type`, `interval '1' day`.
 * - Arguments of functions and types: `nextval('s')`, `varchar(10)`.
 * - Everything after ORDER, LIMIT, OFFSET, FETCH or FOR in a query, because it may be an ordinal or a row count.
 * - Everything between CONFLICT and SET, because it selects the arbiter index.
 * - Patterns of LIKE and `~` that do not start with a percent sign, because a fixed prefix may allow an index scan.
 *
 * A statement is not lifted at all if it has GROUP BY, DISTINCT, a set operation, WINDOW or INSERT ... SELECT. In
 * these, equal constants must remain recognizably equal, or untyped constants follow other typing rules. Text that
 * needs the full scanner is not lifted either: comments, prefixed strings such as E'', dollar quotes, parameters,
 * brackets and multiple statements.
 */
import { endOfDigits, endOfPrefixed, prefixedValue } from './lexer/number-syntax.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * A lifted literal: a number for int4, a bigint for int8, and a string for the text of a numeric or the content of a
 * string.
 */
export type LiftedValue = number | bigint | string;

export interface LiftedStatement {
  readonly text: string;
  /** One letter for each value: 'i' for int4, 'l' for int8, 'n' for numeric or 's' for a string. */
  readonly kinds: string;
  readonly values: readonly LiftedValue[];
}

/** Longer statements are usually bulk operations that do not repeat, so they are not lifted. */
const TEXT_LENGTH_MAX = threshold('literals.TEXT_LENGTH_MAX', 8192, 32);
const VALUES_MAX = threshold('literals.VALUES_MAX', 64, 1);
/** The argument of this call is lifted, because only a lifted statement can take a single-row route. */
const COUNTER_CALL = 'coord.next(';

// Character classes.
const OTHER = 0;
const BLANK = 1;
const WORD = 2;
const DIGIT = 3;
const SYMBOL = 4;

const CLASSES = new Uint8Array(128);
for (const c of ' \t\n\r\f\v') CLASSES[c.charCodeAt(0)] = BLANK;
for (const c of 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_')
  CLASSES[c.charCodeAt(0)] = WORD;
for (const c of '0123456789') CLASSES[c.charCodeAt(0)] = DIGIT;
for (const c of '~!@#^&|`?+-*/%<>=') CLASSES[c.charCodeAt(0)] = SYMBOL;

// The `BEFORE_` states describe the previous token. They determine whether a literal can be lifted, and what an opening
// parenthesis starts.
/** The previous token ends an operand, such as a value or a name. */
const BEFORE_NAME = 0;
/** An expression starts after the previous token. */
const BEFORE_EXPRESSION = 1;
/** The previous token is a keyword such as IN or VALUES, so a parenthesis after it holds expressions or a query. */
const BEFORE_LIST = 2;
/** The previous token is a NOT that follows an operand, so LIKE, IN or BETWEEN comes next. */
const BEFORE_MATCH = 3;
/** A pattern starts after the previous token. Its prefix may determine the bounds of an index scan. */
const BEFORE_PATTERN = 4;

// The roles of the keywords that affect lifting.
const EXPRESSION_WORD = 1;
const LIST_WORD = 2;
const STOP_WORD = 3;
const REFUSED_WORD = 4;
const CONFLICT_WORD = 5;
const SET_WORD = 6;
const SELECT_WORD = 7;
const NOT_WORD = 8;
const MATCH_WORD = 9;
const LIKE_WORD = 10;

const WORD_ROLES: ReadonlyMap<string, number> = new Map([
  ...'and case else having on or returning then when where'
    .split(' ')
    .map((word) => [word, EXPRESSION_WORD] as const),
  ...'exists from in join values'.split(' ').map((word) => [word, LIST_WORD] as const),
  ...'fetch for limit offset order'.split(' ').map((word) => [word, STOP_WORD] as const),
  ...'distinct except group intersect union window'
    .split(' ')
    .map((word) => [word, REFUSED_WORD] as const),
  ['conflict', CONFLICT_WORD],
  ['set', SET_WORD],
  ['select', SELECT_WORD],
  ['not', NOT_WORD],
  ['between', MATCH_WORD],
  ['ilike', MATCH_WORD],
  ['like', LIKE_WORD],
]);

/**
 * An open-addressing hash table of the keywords, keyed by the hash that `#word` computes while scanning. A hit is
 * confirmed by comparing the text.
 */
const HASH_SIZE = 1024;
const HASHED: (string | undefined)[] = new Array<string | undefined>(HASH_SIZE).fill(undefined);
const HASHED_ROLES = new Uint8Array(HASH_SIZE);
for (const [word, role] of WORD_ROLES) {
  let hash = 0;
  for (let i = 0; i < word.length; i++) hash = nextHash(hash, word.charCodeAt(i));
  while (HASHED[hash & (HASH_SIZE - 1)] !== undefined) hash++;
  HASHED[hash & (HASH_SIZE - 1)] = word;
  HASHED_ROLES[hash & (HASH_SIZE - 1)] = role;
}

function nextHash(hash: number, code: number): number {
  return (Math.imul(hash, 31) + (code | 32)) | 0;
}

function classOf(code: number): number {
  if (code < 128) return CLASSES[code] ?? OTHER;
  // Past the end of the text `code` is NaN, which fails both comparisons and gives OTHER.
  return code >= 128 ? WORD : OTHER;
}

const QUOTE = 39;
const COLON = 58;
const MINUS = 45;

/**
 * Returns the statement with its literals replaced by parameters. Returns undefined if it cannot be lifted or has
 * nothing to lift.
 */
export function liftLiterals(text: string): LiftedStatement | undefined {
  if (text.length > TEXT_LENGTH_MAX.value) return undefined;
  const lifter = new Lifter(text);
  return lifter.run();
}

class Lifter {
  readonly #text: string;
  readonly #values: LiftedValue[] = [];
  #kinds = '';
  #out = '';
  /** Offset up to which the text has been copied to `#out`. */
  #copied = 0;
  #at = 0;
  #before = BEFORE_NAME;
  /** Number of open parentheses. */
  #depth = 0;
  /** Depth of the outermost parenthesis whose contents are not lifted, or 0 if there is none. */
  #keptDepth = 0;
  /** Depth of the query whose ORDER, LIMIT, OFFSET, FETCH or FOR clause has begun, or -1 if there is none. */
  #stopDepth = -1;
  #isInConflict = false;
  #isInsert = false;
  #isFirstWord = true;

  constructor(text: string) {
    this.#text = text;
  }

  run(): LiftedStatement | undefined {
    const text = this.#text;
    while (this.#at < text.length) {
      const code = text.charCodeAt(this.#at);
      const charClass = classOf(code);
      if (charClass === BLANK) this.#at++;
      else if (this.#isFirstWord && charClass !== WORD) return undefined;
      else if (charClass === WORD) {
        if (!this.#word()) return undefined;
      } else if (charClass === DIGIT) {
        if (!this.#number(this.#at)) return undefined;
      } else if (charClass === SYMBOL) {
        if (!this.#symbol(code)) return undefined;
      } else if (!this.#punctuation(code)) return undefined;
    }
    if (this.#values.length === 0 || this.#depth !== 0) return undefined;
    const lifted = this.#out + text.slice(this.#copied);
    return { text: lifted, kinds: this.#kinds, values: this.#values };
  }

  #word(): boolean {
    const text = this.#text;
    const start = this.#at;
    let end = start;
    let hash = 0;
    for (;;) {
      const code = text.charCodeAt(end);
      const charClass = classOf(code);
      if (charClass !== WORD && charClass !== DIGIT) {
        // A dollar sign continues a name, and an adjacent quote makes the word a string prefix. Both need the full
        // scanner.
        if (code === 36 || code === QUOTE) return false;
        if (code === 38 && end === start + 1 && (text.charCodeAt(start) | 32) === 117) return false;
        break;
      }
      hash = nextHash(hash, code);
      end++;
    }
    this.#at = end;
    const before = this.#before;
    this.#before = BEFORE_NAME;
    if (start > 0 && text.charCodeAt(start - 1) === 46) {
      if (text.endsWith(COUNTER_CALL, end + 1)) this.#before = BEFORE_LIST;
      return true;
    }
    if (this.#isFirstWord) return this.#firstWord(text.slice(start, end).toLowerCase());
    return this.#role(this.#roleOf(hash, start, end), before);
  }

  /** Returns the role of the word from `start` to `end`, or 0 if it has none. */
  #roleOf(hash: number, start: number, end: number): number {
    for (let slot = hash & (HASH_SIZE - 1); ; slot = (slot + 1) & (HASH_SIZE - 1)) {
      const word = HASHED[slot];
      if (word === undefined) return 0;
      if (word.length !== end - start) continue;
      if (this.#text.slice(start, end).toLowerCase() === word) return HASHED_ROLES[slot] ?? 0;
    }
  }

  #firstWord(word: string): boolean {
    this.#isFirstWord = false;
    if (word === 'select') this.#before = BEFORE_EXPRESSION;
    this.#isInsert = word === 'insert';
    return word === 'select' || word === 'insert' || word === 'update' || word === 'delete';
  }

  #role(role: number, before: number): boolean {
    switch (role) {
      case EXPRESSION_WORD:
        this.#before = BEFORE_EXPRESSION;
        return true;
      case NOT_WORD:
        this.#before = before === BEFORE_NAME ? BEFORE_MATCH : BEFORE_EXPRESSION;
        return true;
      case MATCH_WORD:
        // Without an operand before it, the keyword is a type name, as in `select like 'a'`.
        if (before === BEFORE_NAME || before === BEFORE_MATCH) this.#before = BEFORE_EXPRESSION;
        return true;
      case LIKE_WORD:
        if (before === BEFORE_NAME || before === BEFORE_MATCH) this.#before = BEFORE_PATTERN;
        return true;
      case LIST_WORD:
        this.#before = BEFORE_LIST;
        return true;
      case STOP_WORD:
        if (this.#keptDepth === 0 && this.#stopDepth < 0) this.#stopDepth = this.#depth;
        return true;
      case REFUSED_WORD:
        return false;
      case CONFLICT_WORD:
        this.#isInConflict = true;
        return true;
      case SET_WORD:
        this.#isInConflict = false;
        return true;
      case SELECT_WORD:
        this.#before = BEFORE_EXPRESSION;
        return !this.#isInsert;
      default:
        return true;
    }
  }

  #isLiftable(): boolean {
    return (
      this.#before === BEFORE_EXPRESSION &&
      this.#keptDepth === 0 &&
      this.#stopDepth < 0 &&
      !this.#isInConflict
    );
  }

  /** Scans a number, and lifts it if possible. `start` is its minus sign or its first digit. */
  #number(start: number): boolean {
    const text = this.#text;
    const digits = text.charCodeAt(start) === MINUS ? start + 1 : start;
    let end = this.#digits(digits);
    let isInteger = true;
    let prefixed: bigint | undefined;
    if (classOf(text.charCodeAt(end)) === WORD && endOfPrefixed(text, digits) > end) {
      end = endOfPrefixed(text, digits);
      prefixed = prefixedValue(text.slice(digits, end));
      if (prefixed === undefined || /\w/.test(text.charAt(end))) return false;
    } else if (text.charCodeAt(end) === 46) {
      const fraction = this.#digits(end + 1);
      // `1.` and `1..2` are left to the real scanner.
      if (fraction === end + 1) return false;
      end = fraction;
      isInteger = false;
    }
    if ((text.charCodeAt(end) | 32) === 101) {
      const sign = text.charCodeAt(end + 1);
      const exponent = sign === 43 || sign === MINUS ? end + 2 : end + 1;
      const stop = this.#digits(exponent);
      if (stop === exponent) return false;
      end = stop;
      isInteger = false;
    }
    const next = text.charCodeAt(end);
    if (classOf(next) === WORD || next === 46 || next === 36) return false;
    const isLiftable = this.#isLiftable() && !this.#isCastNext(end);
    this.#at = end;
    this.#before = BEFORE_NAME;
    if (!isLiftable) return true;
    let written =
      prefixed === undefined ? text.slice(start, end) : `${text.slice(start, digits)}${prefixed}`;
    if (written.includes('_')) written = written.replaceAll('_', '');
    // Adding 0 turns -0 into 0, because SQL integers have no negative zero.
    const value = isInteger ? Number(written) + 0 : 0;
    if (!isInteger) return this.#lift(start, end, 'n', written);
    const magnitude = Math.abs(value);
    if (magnitude < 2 ** 31) return this.#lift(start, end, 'i', value);
    // At the limit of a type, a preceding minus sign changes the literal's type, as in `- -2147483648`.
    const isAtLimit = magnitude === 2 ** 31 || magnitude === 2 ** 63;
    if (isAtLimit && /-[\s(]*$/u.test(text.slice(this.#copied, start))) return true;
    if (value === -(2 ** 31)) return this.#lift(start, end, 'i', value);
    // Up to 18 digits always fit in int8. A literal that does not fit is numeric.
    if (written.length <= 18) return this.#lift(start, end, 'l', BigInt(written));
    const big = BigInt(written);
    const isInt8 = BigInt.asIntN(64, big) === big;
    return this.#lift(start, end, isInt8 ? 'l' : 'n', isInt8 ? big : written);
  }

  #digits(from: number): number {
    let end = from;
    while (classOf(this.#text.charCodeAt(end)) === DIGIT) end++;
    return this.#text.charCodeAt(end) === 95 ? endOfDigits(this.#text, from) : end;
  }

  /** Scans a string from its opening quote, and lifts it if possible. */
  #string(start: number): boolean {
    const text = this.#text;
    let end = start + 1;
    let hasQuote = false;
    for (; ; end++) {
      const close = text.indexOf("'", end);
      if (close < 0) return false;
      end = close + 1;
      if (text.charCodeAt(end) !== QUOTE) break;
      hasQuote = true;
    }
    const next = this.#skipBlanks(end);
    // A second quote may continue the string on the next line, which needs the full scanner.
    if (text.charCodeAt(next) === QUOTE) return false;
    // A pattern that starts with `%` has no prefix that an index could use, so it is lifted like any other value.
    if (this.#before === BEFORE_PATTERN && text[start + 1] === '%')
      this.#before = BEFORE_EXPRESSION;
    const isLiftable = this.#isLiftable() && !this.#isCastNext(end);
    this.#at = end;
    this.#before = BEFORE_NAME;
    if (!isLiftable) return true;
    const content = text.slice(start + 1, end - 1);
    return this.#lift(start, end, 's', hasQuote ? content.replaceAll("''", "'") : content);
  }

  #skipBlanks(from: number): number {
    let at = from;
    while (classOf(this.#text.charCodeAt(at)) === BLANK) at++;
    return at;
  }

  #isCastNext(end: number): boolean {
    return this.#text.charCodeAt(this.#skipBlanks(end)) === COLON;
  }

  #lift(start: number, end: number, kind: string, value: LiftedValue): boolean {
    if (this.#values.length === VALUES_MAX.value) return false;
    this.#values.push(value);
    this.#kinds += kind;
    this.#out += `${this.#text.slice(this.#copied, start)}$${this.#values.length}`;
    this.#copied = end;
    return true;
  }

  /** Scans an operator. A minus before a digit is treated as a sign where only an operand can follow. */
  #symbol(first: number): boolean {
    const text = this.#text;
    const start = this.#at;
    let end = start + 1;
    while (classOf(text.charCodeAt(end)) === SYMBOL) end++;
    if (end - start > 1) {
      const symbol = text.slice(start, end);
      if (symbol.includes('--') || symbol.includes('/*')) return false;
      // `=-1` contains two operators. Other symbols that end in a sign are left to the full scanner.
      if (symbol.endsWith('-') && /^[*/<>=+]+-$/u.test(symbol)) end--;
      else if (symbol.endsWith('-') || symbol.endsWith('+')) return false;
    } else if (first === MINUS && classOf(text.charCodeAt(end)) === DIGIT) {
      const isOperandNext = this.#before === BEFORE_EXPRESSION || this.#before === BEFORE_PATTERN;
      if (isOperandNext) return this.#number(start);
    }
    this.#before = text[end - 1] === '~' ? BEFORE_PATTERN : BEFORE_EXPRESSION;
    this.#at = end;
    return true;
  }

  #punctuation(code: number): boolean {
    const text = this.#text;
    const next = text.charCodeAt(this.#at + 1);
    switch (code) {
      case 40: // (
        this.#depth++;
        if (this.#before === BEFORE_NAME && this.#keptDepth === 0) this.#keptDepth = this.#depth;
        if (this.#before !== BEFORE_PATTERN) this.#before = BEFORE_EXPRESSION;
        break;
      case 41: // )
        if (this.#depth === this.#keptDepth) this.#keptDepth = 0;
        if (--this.#depth < 0) return false;
        if (this.#depth < this.#stopDepth) this.#stopDepth = -1;
        this.#before = BEFORE_NAME;
        break;
      case 44: // ,
        this.#before = BEFORE_EXPRESSION;
        break;
      case QUOTE:
        return this.#string(this.#at);
      case 34: // "
        return this.#quotedName();
      case 46: // .
        if (classOf(next) === DIGIT || next === 46) return false;
        this.#before = BEFORE_NAME;
        break;
      case COLON:
        if (next !== COLON) return false;
        this.#before = BEFORE_NAME;
        this.#at++;
        break;
      case 59: // ;
        if (this.#skipBlanks(this.#at + 1) !== text.length) return false;
        break;
      default:
        return false;
    }
    this.#at++;
    return true;
  }

  #quotedName(): boolean {
    const close = this.#text.indexOf('"', this.#at + 1);
    if (close < 0) return false;
    this.#at = close + 1;
    this.#before = BEFORE_NAME;
    return true;
  }
}
