/**
 * The token stream of a PL/pgSQL body, with the variables declared so far. PL/pgSQL reserves few words, and embedded
 * SQL ends at a keyword of the enclosing statement. The body is therefore parsed by hand, and each piece of embedded
 * SQL is passed to the SQL grammar.
 */
import {
  SqlError,
  errorPosition,
  statementTooComplex,
  syntaxErrorNear,
} from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SqlState } from '../../errors/sqlstate.ts';
import { parseStatements } from '../parse.ts';
import { scan } from '../lexer/scanner.ts';
import type { SqlToken } from '../lexer/tokens.ts';
import * as T from '../lexer/tokens.ts';
import type { Body, Sql, Target } from './ast-plpgsql.ts';
import type { Names, Variable } from './names.ts';
import { findVariable } from './names.ts';

export const SELECT = 'SELECT ';
const NESTING_MAX = 500;

/** A substring of the body and its offset. */
export interface Piece {
  readonly text: string;
  readonly start: number;
}

export class BodyReader {
  readonly text: string;
  names: Names;
  slotCount: number;
  readonly types: Body['types'][number][] = [];
  readonly shadowing: Body['shadowing'][number][] = [];
  readonly #tokens: readonly SqlToken[];
  #at = 0;
  #nesting = 0;
  #line = 1;
  #lineOffset = 0;

  constructor(text: string, names: Names, slotCount: number) {
    this.text = text;
    this.names = names;
    this.slotCount = slotCount;
    this.#tokens = scan(text);
    const error = this.#tokens.at(-1)?.error;
    if (error !== undefined) throw error;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#tokens.length;
  }

  /** Offset of the next token, or the length of the text at its end. */
  get offset(): number {
    return this.peek()?.startOffset ?? this.text.length;
  }

  /** Line number of the next token, starting at 1. */
  get line(): number {
    for (const end = this.offset; this.#lineOffset < end; this.#lineOffset++) {
      if (this.text[this.#lineOffset] === '\n') this.#line++;
    }
    return this.#line;
  }

  peek(ahead = 0): SqlToken | undefined {
    return this.#tokens[this.#at + ahead];
  }

  /**
   * Returns a token's text in lower case, including any quotes, without consuming it. Returns an empty string at the
   * end.
   */
  word(ahead = 0): string {
    return this.peek(ahead)?.image.toLowerCase() ?? '';
  }

  next(): SqlToken {
    const token = this.peek();
    if (token === undefined) throw this.syntaxError();
    this.#at++;
    return token;
  }

  /** Consumes and returns the next token if it is one of `words`. */
  take<Word extends string>(...words: readonly Word[]): Word | undefined {
    const next = this.word();
    const found = words.find((word) => word === next);
    if (found !== undefined) this.#at++;
    return found;
  }

  /** Consumes the next token if it is one of `words`, and returns whether it did. */
  skip(...words: readonly string[]): boolean {
    return this.take(...words) !== undefined;
  }

  expect<Word extends string>(...words: readonly Word[]): Word {
    const found = this.take(...words);
    if (found === undefined) throw this.syntaxError();
    return found;
  }

  isName(ahead = 0): boolean {
    const type = this.peek(ahead)?.tokenType;
    return type === T.Parameter || type?.CATEGORIES?.includes(T.ColumnLabel) === true;
  }

  name(): string {
    if (!this.isName()) throw this.syntaxError();
    const token = this.next();
    return token.tokenType === T.Parameter ? token.image : token.value;
  }

  dottedName(): readonly string[] {
    const parts = [this.name()];
    while (this.skip('.')) parts.push(this.name());
    return parts;
  }

  /** Consumes a string literal and returns its value. Returns undefined if the next token is not a string. */
  string(): string | undefined {
    return this.peek()?.tokenType === T.StringLiteral ? this.next().value : undefined;
  }

  list<Item>(item: () => Item): Item[] {
    const items = [item()];
    while (this.skip(',')) items.push(item());
    return items;
  }

  newVariable(variable: Omit<Variable, 'slot'>): Variable {
    return { ...variable, slot: this.slotCount++ };
  }

  variable(): Target {
    const { offset } = this;
    const parts = this.dottedName();
    const found = findVariable(this.names, parts);
    if (found !== undefined) return found;
    throw this.error(`"${parts.join('.')}" is not a known variable`, offset);
  }

  /** Reads the target of an assignment, and rejects a CONSTANT variable. */
  target(): Target {
    const { offset } = this;
    const target = this.variable();
    if (target.variable.isConstant !== true) return target;
    const message = `variable "${target.variable.name}" is declared CONSTANT`;
    throw this.error(message, offset, SQLSTATE.ERROR_IN_ASSIGNMENT);
  }

  /** Runs `read` in a nested scope. Variables that it declares go out of scope afterward. */
  nested<Result>(read: () => Result): Result {
    if (++this.#nesting > NESTING_MAX) throw statementTooComplex();
    const { names } = this;
    const result = read();
    this.names = names;
    this.#nesting--;
    return result;
  }

  /** Consumes and returns the text up to the first of `ends` that is outside parentheses. That word is not consumed. */
  until(...ends: readonly string[]): Piece {
    const start = this.offset;
    let end = start;
    for (let depth = 0; depth > 0 || !ends.includes(this.word());) {
      const word = this.word();
      if (word === '(' || word === '[') depth++;
      if (word === ')' || word === ']') depth--;
      const isOver = this.isAtEnd || word === ';';
      if (depth < 0 || (isOver && depth > 0)) throw this.syntaxError('mismatched parentheses');
      if (isOver) {
        throw this.error(`missing "${ends[0]?.toUpperCase()}" at end of SQL expression`);
      }
      const token = this.next();
      end = token.startOffset + token.image.length;
    }
    return { text: this.text.slice(start, end), start };
  }

  expression(...ends: readonly string[]): Sql {
    const piece = this.until(...ends);
    if (piece.text === '') throw this.syntaxError('missing expression');
    return this.sql(piece, SELECT);
  }

  /**
   * Parses `before` followed by the piece as one SQL statement. Error positions are translated to positions in the
   * body.
   */
  sql({ text: piece, start }: Piece, before = ''): Sql {
    const text = before + piece;
    try {
      const [parsed] = parseStatements(text);
      if (parsed === undefined) throw this.syntaxError('missing SQL statement');
      return { text, parsed, names: this.names };
    } catch (error) {
      if (!(error instanceof SqlError) || error.position === undefined) throw error;
      const position = errorPosition(this.text, start) + error.position - 1 - before.length;
      throw error.with({ position });
    }
  }

  syntaxError(message = 'syntax error'): SqlError {
    return syntaxErrorNear(message, this.peek()?.image ?? '').at(this.text, this.offset);
  }

  error(message: string, offset = this.offset, state: SqlState = SQLSTATE.SYNTAX_ERROR): SqlError {
    return new SqlError(state, message).at(this.text, offset);
  }
}
