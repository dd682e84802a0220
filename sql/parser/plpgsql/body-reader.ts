/**
 * The tokens of a body in PL/pgSQL, and the variables that are declared so far. Few of its words are reserved, and the SQL
 * within ends where a word of the statement around it stands: so it is read by hand, and the SQL is handed to the grammar.
 */
import { SqlError, errorPosition, statementTooComplex } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SqlState } from '../../errors/sqlstate.ts';
import { parseStatements } from '../parse.ts';
import { scan } from '../scanner.ts';
import type { SqlToken } from '../tokens.ts';
import * as T from '../tokens.ts';
import type { Body, DeclaredType, Sql, Target } from './ast-plpgsql.ts';
import type { Names, Variable } from './names.ts';
import { findVariable } from './names.ts';

export const SELECT = 'SELECT ';
const NESTING_MAX = 500;

/** A piece of the body. */
export interface Piece {
  readonly text: string;
  readonly start: number;
}

export class BodyReader {
  readonly text: string;
  names: Names;
  slotCount: number;
  readonly types: DeclaredType[] = [];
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

  /** Of the next token. */
  get offset(): number {
    return this.peek()?.startOffset ?? this.text.length;
  }

  /** Likewise, from 1. */
  get line(): number {
    for (const end = this.offset; this.#lineOffset < end; this.#lineOffset++) {
      if (this.text[this.#lineOffset] === '\n') this.#line++;
    }
    return this.#line;
  }

  peek(ahead = 0): SqlToken | undefined {
    return this.#tokens[this.#at + ahead];
  }

  /** A word in lower case, or a sign; what is quoted has its quotes. Empty at the end. */
  word(ahead = 0): string {
    return this.peek(ahead)?.image.toLowerCase() ?? '';
  }

  next(): SqlToken {
    const token = this.peek();
    if (token === undefined) throw this.syntaxError();
    this.#at++;
    return token;
  }

  /** The one of the words that comes next, which is passed. */
  take<Word extends string>(...words: readonly Word[]): Word | undefined {
    const next = this.word();
    const found = words.find((word) => word === next);
    if (found !== undefined) this.#at++;
    return found;
  }

  /** Whether the word comes next, which is passed then. */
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

  /** Undefined where none comes next. */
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

  /** One that is to get a value. */
  target(): Target {
    const { offset } = this;
    const target = this.variable();
    if (target.variable.isConstant !== true) return target;
    const message = `variable "${target.variable.name}" is declared CONSTANT`;
    throw this.error(message, offset, SQLSTATE.ERROR_IN_ASSIGNMENT);
  }

  /** What `read` declares is forgotten behind it. */
  nested<Result>(read: () => Result): Result {
    if (++this.#nesting > NESTING_MAX) throw statementTooComplex();
    const { names } = this;
    const result = read();
    this.names = names;
    this.#nesting--;
    return result;
  }

  /** Up to the first of the words that stands outside of parentheses, which is the next one then. */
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

  /** The statement that the piece makes behind `before`. */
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
    const token = this.peek();
    const place = token === undefined ? 'at end of input' : `at or near "${token.image}"`;
    return this.error(`${message} ${place}`);
  }

  error(message: string, offset = this.offset, state: SqlState = SQLSTATE.SYNTAX_ERROR): SqlError {
    return new SqlError(state, message).at(this.text, offset);
  }
}
