/**
 * A recursive descent parser for SQL/JSON paths, following PostgreSQL's grammar. It distinguishes conditions
 * (predicates) from expressions: the operands of a comparison must be expressions, and those of `&&` must be
 * conditions.
 */
import { must } from '../../../base/assert.ts';
import { SqlError, invalidTextRepresentation, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { Regex } from '../../regex/regex.ts';
import { formatDecimal, parseDecimal } from '../numeric/decimal.ts';
import { compactNumber } from './json-number.ts';
import type {
  JsonPath,
  JsonPathItem,
  JsonPathMethod,
  JsonPathOperator,
  JsonPathRange,
} from './json-path.ts';
import { LAST_LEVEL, formatJsonPath, JSON_PATH_METHODS } from './json-path.ts';
import type { JsonPathToken } from './json-path-tokens.ts';
import { jsonPathTokens, pathSyntaxError } from './json-path-tokens.ts';

export interface ParsedJsonPath {
  readonly path: JsonPath;
  readonly isStrict: boolean;
}

const MAX_PATH_DEPTH = 500;

export function parseJsonPath(text: string): ParsedJsonPath {
  if (text === '') throw invalidTextRepresentation('jsonpath', text);
  const parser = new Parser(jsonPathTokens(text));
  const parsed = parser.whole();
  check(parsed.path, { isFiltered: false, isSubscript: false }, 0);
  return parsed;
}

/** Returns the canonical text of a path, which is the datum of type `jsonpath`. */
export function normalizeJsonPath(text: string): string {
  const { path, isStrict } = parseJsonPath(text);
  return formatJsonPath(path, isStrict);
}

const METHODS = new Set<string>(JSON_PATH_METHODS);
/** Keywords that are recognized only in lower case. */
const EXACT_WORDS = new Set(['null', 'true', 'false']);
const COMPARISONS = new Map<string, JsonPathOperator>([
  ...(['==', '!=', '<', '<=', '>', '>='] as const).map((each) => [each, each] as const),
  ['<>', '!='],
]);
const SUMS = ['+', '-'] as const;
const PRODUCTS = ['*', '/', '%'] as const;

interface Parsed {
  readonly path: JsonPath;
  readonly isCondition: boolean;
  /** True if the node was in parentheses. Only such a condition may be followed by `is unknown`. */
  readonly isApart?: boolean;
}

class Parser {
  readonly #tokens: readonly JsonPathToken[];
  #at = 0;
  #depth = 0;

  constructor(tokens: readonly JsonPathToken[]) {
    this.#tokens = tokens;
  }

  whole(): ParsedJsonPath {
    const isStrict = this.#takeWord('strict');
    if (!isStrict) this.#takeWord('lax');
    const { path } = this.#any();
    if (this.#token.kind !== 'end') throw this.#error();
    return { path, isStrict };
  }

  get #token(): JsonPathToken {
    return must(this.#tokens[this.#at]);
  }

  #error(): SqlError {
    return pathSyntaxError(this.#token.near);
  }

  #isSign(text: string): boolean {
    return this.#token.kind === 'sign' && this.#token.text === text;
  }

  #takeSign(text: string): boolean {
    const isNext = this.#isSign(text);
    if (isNext) this.#at++;
    return isNext;
  }

  #expectSign(text: string): void {
    if (!this.#takeSign(text)) throw this.#error();
  }

  /** Returns whether the current token is this keyword. Keywords and unquoted keys are both `word` tokens. */
  #isWord(word: string): boolean {
    const { kind, text } = this.#token;
    return kind === 'word' && (EXACT_WORDS.has(word) ? text : text.toLowerCase()) === word;
  }

  #takeWord(word: string): boolean {
    const isNext = this.#isWord(word);
    if (isNext) this.#at++;
    return isNext;
  }

  #expectWord(word: string): void {
    if (!this.#takeWord(word)) throw this.#error();
  }

  /** Parses a condition or an expression. */
  #any(): Parsed {
    if (++this.#depth > MAX_PATH_DEPTH) throw tooLong();
    const parsed = this.#joined('||');
    this.#depth--;
    return parsed;
  }

  /** The recursion uses no closures, because the stack must hold the frames of `MAX_PATH_DEPTH` levels. */
  #joined(operator: '||' | '&&'): Parsed {
    let left = operator === '||' ? this.#joined('&&') : this.#compared();
    while (this.#isSign(operator)) {
      if (!left.isCondition) throw this.#error();
      this.#at++;
      const right = operator === '||' ? this.#joined('&&') : this.#compared();
      if (!right.isCondition) throw this.#error();
      left = condition({ kind: 'operation', operator, left: left.path, right: right.path });
    }
    return left;
  }

  #condition(): Parsed {
    const parsed = this.#any();
    if (!parsed.isCondition) throw this.#error();
    return parsed;
  }

  #expression(): JsonPath {
    const parsed = this.#any();
    if (parsed.isCondition) throw this.#error();
    return parsed.path;
  }

  #compared(): Parsed {
    if (this.#takeSign('!')) {
      const isEnclosed = this.#isSign('(');
      if (!isEnclosed && !this.#isWord('exists')) throw this.#error();
      const { path } = isEnclosed ? this.#enclosed(() => this.#condition()) : this.#exists();
      return condition({ kind: 'not', operand: path });
    }
    const left = this.#calculated(SUMS);
    if (left.isCondition) {
      if (left.isApart !== true || !this.#takeWord('is')) return left;
      this.#expectWord('unknown');
      return condition({ kind: 'is unknown', operand: left.path });
    }
    const { kind, text } = this.#token;
    const operator = kind === 'sign' ? COMPARISONS.get(text) : undefined;
    if (operator !== undefined) {
      this.#at++;
      const right = this.#calculated(SUMS);
      if (right.isCondition) throw this.#error();
      return condition({ kind: 'operation', operator, left: left.path, right: right.path });
    }
    if (this.#takeWord('starts')) {
      this.#expectWord('with');
      const { kind: initial, text: start } = this.#token;
      if (initial !== 'string' && initial !== 'variable') throw this.#error();
      this.#at++;
      const right = [{ kind: initial, text: start }] as const;
      return condition({ kind: 'operation', operator: 'starts with', left: left.path, right });
    }
    return this.#takeWord('like_regex') ? this.#likeRegex(left.path) : left;
  }

  #likeRegex(operand: JsonPath): Parsed {
    const pattern = this.#string();
    const flags = this.#takeWord('flag') ? this.#string() : '';
    return condition({ kind: 'like_regex', operand, pattern, flags: checkedFlags(pattern, flags) });
  }

  #string(): string {
    const { kind, text } = this.#token;
    if (kind !== 'string') throw this.#error();
    this.#at++;
    return text;
  }

  #calculated(operators: typeof SUMS | typeof PRODUCTS): Parsed {
    let left = operators === SUMS ? this.#calculated(PRODUCTS) : this.#signed();
    for (;;) {
      const operator = operators.find((each) => this.#isSign(each));
      if (operator === undefined || left.isCondition) return left;
      this.#at++;
      const right = operators === SUMS ? this.#calculated(PRODUCTS) : this.#signed();
      if (right.isCondition) throw this.#error();
      const item = { kind: 'operation', operator, left: left.path, right: right.path } as const;
      left = { path: [item], isCondition: false };
    }
  }

  #signed(): Parsed {
    const sign = SUMS.find((each) => this.#isSign(each));
    if (sign === undefined) return this.#steps();
    if (++this.#depth > MAX_PATH_DEPTH) throw tooLong();
    this.#at++;
    const { path, isCondition } = this.#signed();
    this.#depth--;
    if (isCondition) throw this.#error();
    const [number, more] = path;
    if (number?.kind !== 'number' || more !== undefined) {
      return { path: [{ kind: 'sign', sign, operand: path }], isCondition };
    }
    const text = sign === '+' ? number.text : compactNumber(negated(number.text));
    return { path: [{ kind: 'number', text }], isCondition };
  }

  #enclosed(content: () => Parsed): Parsed {
    this.#expectSign('(');
    const parsed = content();
    this.#expectSign(')');
    return { ...parsed, isApart: true };
  }

  #exists(): Parsed {
    this.#expectWord('exists');
    const { path } = this.#enclosed(() => ({ path: this.#expression(), isCondition: false }));
    return condition({ kind: 'exists', operand: path });
  }

  /** Parses a primary expression and the accessors that follow it. */
  #steps(): Parsed {
    if (this.#isWord('exists')) return this.#exists();
    const first: Parsed = this.#isSign('(')
      ? this.#enclosed(() => this.#any())
      : { path: [this.#first()], isCondition: false };
    const steps: JsonPathItem[] = [];
    for (let step = this.#step(); step !== undefined; step = this.#step()) steps.push(step);
    if (steps.length === 0) return first;
    return { path: [...first.path, ...steps], isCondition: false };
  }

  #first(): JsonPathItem {
    const token = this.#token;
    const { kind, text } = token;
    const word = ['null', 'true', 'false', 'last'].find((each) => this.#isWord(each));
    const sign = ['$', '@'].find((each) => this.#isSign(each));
    const plain = word ?? sign;
    if (plain === undefined && (kind === 'sign' || kind === 'word' || kind === 'end')) {
      throw this.#error();
    }
    this.#at++;
    if (plain !== undefined) return { kind: plain as '$' };
    if (kind === 'string' || kind === 'variable') return { kind, text };
    return { kind: 'number', text: compactNumber(formatDecimal(parseDecimal(text))) };
  }

  #step(): JsonPathItem | undefined {
    if (this.#takeSign('[')) return this.#subscripts();
    if (this.#takeSign('?')) {
      const { path } = this.#enclosed(() => this.#condition());
      return { kind: 'filter', condition: path };
    }
    if (!this.#takeSign('.')) return undefined;
    if (this.#takeSign('*')) return { kind: '*' };
    if (this.#takeSign('**')) return this.#levels();
    const { kind, text } = this.#token;
    if (kind !== 'word' && kind !== 'string') throw this.#error();
    this.#at++;
    const name = text.toLowerCase();
    if (kind === 'word' && METHODS.has(name) && this.#takeSign('(')) {
      return this.#method(name as JsonPathMethod);
    }
    return { kind: 'key', text };
  }

  #method(name: JsonPathMethod): JsonPathItem {
    if ((name === 'decimal' || name.startsWith('time')) && !this.#isSign(')')) {
      const args = [this.#integer(name === 'decimal')];
      while (name === 'decimal' && this.#takeSign(',')) args.push(this.#integer(true));
      this.#expectSign(')');
      if (args.length <= 2) return { kind: 'method', name, args };
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'invalid input syntax for type jsonpath', {
        detail: '.decimal() can only have an optional precision[,scale].',
      });
    }
    const hasTemplate = name === 'datetime' && this.#token.kind === 'string';
    const template = hasTemplate ? this.#string() : undefined;
    this.#expectSign(')');
    return template === undefined ? { kind: 'method', name } : { kind: 'method', name, template };
  }

  #integer(isSigned: boolean): string {
    const isNegative = isSigned && !this.#takeSign('+') && this.#takeSign('-');
    const { kind, text } = this.#token;
    if (kind !== 'integer') throw this.#error();
    this.#at++;
    return isNegative && text !== '0' ? `-${text}` : text;
  }

  #subscripts(): JsonPathItem {
    if (this.#takeSign('*')) {
      this.#expectSign(']');
      return { kind: '[*]' };
    }
    const ranges: JsonPathRange[] = [];
    do {
      const from = this.#expression();
      ranges.push({ from, to: this.#takeWord('to') ? this.#expression() : undefined });
    } while (this.#takeSign(','));
    this.#expectSign(']');
    return { kind: 'subscripts', ranges };
  }

  #levels(): JsonPathItem {
    if (!this.#takeSign('{')) return { kind: '**', first: 0, last: LAST_LEVEL };
    const first = this.#level();
    const last = this.#takeWord('to') ? this.#level() : first;
    this.#expectSign('}');
    return { kind: '**', first, last };
  }

  #level(): number {
    if (this.#takeWord('last')) return LAST_LEVEL;
    const text = this.#integer(false);
    if (Number(text) < 2 ** 31) return Number(text);
    throw new SqlError('22003', `value "${text}" is out of range for type integer`);
  }
}

function condition(item: JsonPathItem): Parsed {
  return { path: [item], isCondition: true };
}

function negated(number: string): string {
  return number.startsWith('-') ? number.slice(1) : `-${number}`;
}

const FLAGS = 'ismxq';

/**
 * Validates the flags of `like_regex` and returns them in canonical order, without duplicates. The pattern is compiled
 * only to report its errors.
 */
function checkedFlags(pattern: string, flags: string): string {
  const unknown = Array.from(flags).find((flag) => !FLAGS.includes(flag));
  if (unknown !== undefined) {
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'invalid input syntax for type jsonpath', {
      detail: `Unrecognized flag character "${unknown}" in LIKE_REGEX predicate.`,
    });
  }
  const given = Array.from(FLAGS)
    .filter((flag) => flags.includes(flag))
    .join('');
  new Regex(pattern, regexFlags(given));
  return given;
}

/** Converts the XQuery flags of `like_regex` to the flags of the SQL regular expression functions. */
export function regexFlags(flags: string): string {
  const fold = flags.includes('i') ? 'i' : '';
  if (flags.includes('q')) return `${fold}q`;
  if (flags.includes('x')) {
    throw notSupported('XQuery "x" flag (expanded regular expressions) is not implemented');
  }
  const [dot, lines] = [flags.includes('s'), flags.includes('m')];
  return fold + (dot ? (lines ? 'w' : 's') : lines ? 'n' : 'p');
}

interface PathContext {
  readonly isFiltered: boolean;
  readonly isSubscript: boolean;
}

/** Checks the nesting depth, and that `@` appears only in filters and `last` only in subscripts. */
function check(path: JsonPath, place: PathContext, depth: number): void {
  if (depth + path.length > MAX_PATH_DEPTH) throw tooLong();
  const inner = (part: JsonPath, there = place): void => {
    check(part, there, depth + path.length);
  };
  for (const item of path) {
    switch (item.kind) {
      case '@':
        if (!place.isFiltered) throw misplaced('@ is not allowed in root expressions');
        break;
      case 'last':
        if (!place.isSubscript) throw misplaced('LAST is allowed only in array subscripts');
        break;
      case 'operation':
        inner(item.left);
        inner(item.right);
        break;
      case 'filter':
        inner(item.condition, { ...place, isFiltered: true });
        break;
      case 'subscripts':
        for (const { from, to } of item.ranges) {
          inner(from, { ...place, isSubscript: true });
          if (to !== undefined) inner(to, { ...place, isSubscript: true });
        }
        break;
      case 'sign':
      case 'not':
      case 'exists':
      case 'is unknown':
      case 'like_regex':
        inner(item.operand);
        break;
      default:
        break;
    }
  }
}

function tooLong(): SqlError {
  return new SqlError(SQLSTATE.STATEMENT_TOO_COMPLEX, 'stack depth limit exceeded', {
    detail: `A JSON path can have at most ${MAX_PATH_DEPTH} nested steps and operations.`,
  });
}

function misplaced(message: string): SqlError {
  return new SqlError(SQLSTATE.SYNTAX_ERROR, message);
}
