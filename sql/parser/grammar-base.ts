/**
 * What all parts of the grammar share: the chevrotain parser set up for this grammar, errors worded as Postgres words
 * them, the bound on nesting, and names.
 *
 * The grammar is LL(1) except where a GATE looks further, so a mismatch is found exactly at the first token that
 * cannot continue the statement: the token that Postgres' LALR(1) parser reports. Chevrotain's three ways of
 * reporting are overridden to throw `SqlError` at once; nothing is recovered, and its messages are never computed.
 *
 * Rules run once with dummy tokens to find the choices (chevrotain records them), so their actions must bear
 * dummies and change nothing outside the rule but the counters that `open` resets.
 */
import { EmbeddedActionsParser, EOF, tokenMatcher } from './chevrotain.ts';
import type { ILookaheadStrategy, IToken, ParserMethod, TokenType } from 'chevrotain';
import {
  errorPosition,
  notSupported,
  SqlError,
  statementTooComplex,
  syntaxError,
} from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { AsOf, Expr, Identifier, QualifiedName } from './ast.ts';
import type { Choices, Lookahead } from './lookahead.ts';
import { lookaheadOf } from './lookahead.ts';
import type { LaterPart } from './later-parts.ts';
import { LaterParts } from './later-parts.ts';
import { ColumnLabel, ColumnName, Comma, Dot, Invalid, LeftParen } from './tokens.ts';
import { RightBracket, RightParen } from './tokens.ts';
import type { SqlToken } from './tokens.ts';
import type { LongList, ParserInput } from './long-lists.ts';

/** A rule of the grammar. */
export type Rule<Result, Args extends unknown[] = []> = ParserMethod<Args, Result>;

/** Other levels of the tree: casts in a row, joins. */
export const TREE_HEIGHT_MAX = 500;
/** Operators in a row, and queries of one UNION. */
export const CHAIN_MAX = 10_000;
/** Nested constructs, parentheses above all. */
export const NESTING_MAX = 1500;
/** Nested constructs being parsed at once: each takes several frames of the JavaScript stack. */
const NESTING_AT_ONCE_MAX = 200;
/** From so many on, what stands in parentheses waits: see `LaterParts`. */
const NESTING_AT_ONCE = 80;
/** The protocol counts parameters in 16 bits. */
const PARAMETER_INDEX_MAX = 65535;

/** A grammar is made to parse, or to find the choices that this needs (`choices.ts`). */
export type GrammarOptions =
  | { readonly choices: Choices }
  | { readonly recorder: ILookaheadStrategy; readonly validates: boolean };

/** What a token stands for; empty while rules are recorded. */
export function valueOf(token: IToken): string {
  return (token as Partial<SqlToken>).value ?? '';
}

export class GrammarBase extends EmbeddedActionsParser {
  /** Chevrotain's own, not among its published types: the index of the last token consumed. */
  declare protected readonly exportLexerState: () => number;
  declare protected readonly importLexerState: (index: number) => void;
  declare readonly lookAheadFuncsCache: Map<number, Lookahead>;
  declare private readonly defineRule: (name: string, body: unknown, config: object) => unknown;
  declare private readonly skipValidations: boolean;
  declare private readonly definedRulesNames: string[];
  declare protected selfAnalysisDone: boolean;
  /** Overrides chevrotain, which takes categories into account only if its vocabulary has some. */
  protected readonly tokenMatcher = tokenMatcher;
  readonly #choices: Choices;
  #source = '';
  #lists: ParserInput['lists'];
  #nesting = 0;
  /** Of what is parsed now: the nesting that it began with. */
  #nestingBefore = 0;
  readonly #laterParts = new LaterParts();
  #height = 0;
  /** The highest `$n` since `beginStatement`. */
  #parameterCount = 0;
  /** Of the statement, since `beginStatement`. */
  #asOf: AsOf[] = [];

  constructor(options: GrammarOptions) {
    const recording =
      'recorder' in options
        ? { lookaheadStrategy: options.recorder, skipValidations: !options.validates }
        : { skipValidations: true };
    // NB: no vocabulary, which it would number and link once more.
    super([EOF], { maxLookahead: 1, ...recording });
    this.#choices = 'choices' in options ? options.choices : {};
  }

  /** Overrides chevrotain, which compares each name with all before it. The field of a rule has the rule's name. */
  protected override RULE<Body extends (...args: never[]) => unknown>(
    name: string,
    body: Body,
  ): Rule<ReturnType<Body>, Parameters<Body>> {
    if (!this.skipValidations) return super.RULE(name, body);
    this.definedRulesNames.push(name);
    return this.defineRule(name, body, {}) as Rule<ReturnType<Body>, Parameters<Body>>;
  }

  /** Overrides chevrotain, which has made the functions of all choices beforehand. */
  protected getLaFuncFromCache(key: number): Lookahead {
    return this.lookAheadFuncsCache.get(key) ?? this.#meetChoice(key);
  }

  #meetChoice(key: number): Lookahead {
    const choice = this.#choices[key];
    if (choice === undefined) throw new Error(`the grammar has no choice ${key}`);
    const lookahead = lookaheadOf(choice);
    this.lookAheadFuncsCache.set(key, lookahead);
    return lookahead;
  }

  /** Overrides chevrotain, which records an error when the outermost rule leaves tokens. */
  protected isAtEndOfInput(): boolean {
    return true;
  }

  /** `start`: index of the first token to parse. */
  protected open({ text, tokens, lists }: ParserInput, start = 0): void {
    this.input = tokens;
    this.importLexerState(start - 1);
    this.#lists = lists;
    this.#source = text;
    this.#nesting = 0;
    this.#nestingBefore = 0;
    this.#height = 0;
  }

  /** Lets go of the text, so that an idle parser holds no memory. */
  protected close(): void {
    this.input = [];
    this.#lists = undefined;
    this.#source = '';
    this.#laterParts.clear();
  }

  protected beginStatement(): void {
    this.#parameterCount = 0;
    this.#asOf = [];
  }

  protected get asOf(): readonly AsOf[] {
    return this.#asOf;
  }

  protected addAsOf(time: Expr, position: number): AsOf {
    const clause = { time, index: this.#asOf.length, position };
    this.#asOf.push(clause);
    return clause;
  }

  protected get parameterCount(): number {
    return this.#parameterCount;
  }

  protected get source(): string {
    return this.#source;
  }

  // -- Errors ---------------------------------------------------------------------------------------------------

  /** Overrides chevrotain: no alternative of an OR fits. */
  protected raiseNoAltException(): never {
    throw this.syntaxErrorAt(this.LA(1));
  }

  /** Overrides chevrotain: a list that needs an element has none. */
  protected raiseEarlyExitException(): never {
    throw this.syntaxErrorAt(this.LA(1));
  }

  /** Overrides chevrotain: another token was expected. */
  protected consumeInternalError(_expected: TokenType, actual: IToken): never {
    throw this.syntaxErrorAt(actual);
  }

  protected syntaxErrorAt(token: IToken): SqlError {
    if (token.tokenType === Invalid) {
      const { error } = token as SqlToken;
      if (error !== undefined) return error;
    }
    if (token.tokenType === EOF) {
      const position = errorPosition(this.#source, this.#source.length);
      return syntaxError('syntax error at end of input', position);
    }
    const position = errorPosition(this.#source, token.startOffset);
    return syntaxError(`syntax error at or near "${token.image}"`, position);
  }

  /** 42601 with a message of its own. */
  protected errorAt(offset: number, message: string, hint?: string): SqlError {
    return syntaxError(message, errorPosition(this.#source, offset), hint);
  }

  /** 0A000 at a token or offset. Throws, except while the grammar is recorded. */
  protected refuse(offset: number, what: string, hint?: string): void {
    this.refuseAs(offset, `${what} is not supported`, hint);
  }

  /** The same in words of its own. */
  protected refuseAs(offset: number, message: string, hint?: string): void {
    if (this.RECORDING_PHASE) return;
    throw notSupported(message, hint, errorPosition(this.#source, offset));
  }

  // -- Bounds ---------------------------------------------------------------------------------------------------

  /** Begins a nested construct; `leave` takes what this returns. */
  protected enter(): number {
    const nesting = ++this.#nesting;
    if (nesting > NESTING_MAX || nesting - this.#nestingBefore > NESTING_AT_ONCE_MAX) {
      throw statementTooComplex();
    }
    const outer = this.#height;
    this.#height = 0;
    return outer;
  }

  protected leave(outer: number): void {
    this.#nesting--;
    this.grow();
    if (outer > this.#height) this.#height = outer;
  }

  /** One more level above everything parsed since the last `enter`. */
  protected grow(): void {
    if (++this.#height > TREE_HEIGHT_MAX) throw statementTooComplex();
  }

  /**
   * Within parentheses that have just been opened: what `parse` would find up to their end is left for later if it is
   * deep, and `standIn` stands for it. With `isOne` a list is not.
   */
  protected maybeLater<T extends object>(
    parse: () => T,
    standIn: T,
    isOne: boolean,
  ): T | undefined {
    const isShallow = this.#nesting - this.#nestingBefore < NESTING_AT_ONCE;
    if (isShallow || this.RECORDING_PHASE || this.LA(0).tokenType !== LeftParen) return undefined;
    const opening = this.exportLexerState();
    const closing = this.#laterParts.closingOf(this.input as SqlToken[], opening);
    if (closing === undefined || closing.index === opening + 1) return undefined;
    if (isOne && closing.hasComma) return undefined;
    this.#laterParts.add({
      start: opening + 1,
      end: closing.index,
      nesting: this.#nesting,
      parse,
      standIns: [standIn],
    });
    this.importLexerState(closing.index - 1);
    return standIn;
  }

  protected isLater(node: object): boolean {
    return this.#laterParts.isWaiting(node);
  }

  /** Parses what has been left; the next token is the same afterwards. */
  protected parseLaterParts(): void {
    const state = this.exportLexerState();
    for (let part = this.#laterParts.take(); part; part = this.#laterParts.take()) {
      this.#parseLater(part);
    }
    this.importLexerState(state);
    this.#nesting = this.#nestingBefore = 0;
  }

  #parseLater(part: LaterPart): void {
    this.importLexerState(part.start - 1);
    this.#nesting = this.#nestingBefore = part.nesting;
    this.#height = 0;
    const result = part.parse();
    if (this.exportLexerState() + 1 !== part.end) throw this.syntaxErrorAt(this.LA(1));
    this.#laterParts.done(part, result);
  }

  /** Of an error and those in parts that stand before it and have not been parsed yet: the first in the text. */
  protected firstError(error: SqlError): SqlError {
    let first = error;
    for (let part = this.#laterParts.take(); part; part = this.#laterParts.take()) {
      try {
        this.#parseLater(part);
      } catch (other) {
        if (!(other instanceof SqlError)) throw other;
        if ((other.position ?? 0) < (first.position ?? 0)) first = other;
      }
    }
    return first;
  }

  /** One more link of a chain; `length` counts them. */
  protected checkChain(length: number): void {
    if (length > CHAIN_MAX) throw statementTooComplex();
  }

  /** The index of a parameter token. */
  protected parameterIndex(token: IToken): number {
    if (this.RECORDING_PHASE) return 0;
    const index = Number(valueOf(token));
    if (index < 1 || index > PARAMETER_INDEX_MAX) {
      const position = errorPosition(this.#source, token.startOffset);
      const message = `there is no parameter ${token.image}`;
      throw new SqlError(SQLSTATE.UNDEFINED_PARAMETER, message, { position });
    }
    if (index > this.#parameterCount) this.#parameterCount = index;
    return index;
  }

  // -- Long lists -----------------------------------------------------------------------------------------------

  /** If a list that was parsed ahead begins at the next token, skips its finished items and returns it. */
  protected takeLongList(isOfRows: boolean): LongList | undefined {
    const list = this.#lists?.get(this.exportLexerState() + 1);
    if (list?.isOfRows !== isOfRows) return undefined;
    this.importLexerState(list.next - 1);
    this.#parameterCount = Math.max(this.#parameterCount, list.parameterCount);
    this.#height = Math.max(this.#height, list.height);
    return list;
  }

  /** Adds items to `items` until the token `end` is passed. Returns false if no further item can be parsed ahead. */
  protected extendList<T>(list: LongList, items: T[], parse: () => T, end: number): boolean {
    this.beginStatement();
    while (list.next < end) {
      const item = parse();
      // These clauses are numbered within their statement, and deep parts wait for its end.
      if (this.#asOf.length > 0 || !this.#laterParts.isEmpty) return false;
      // The last item is left to the list's own rule, which must not accept a trailing comma.
      if (!this.isNext(Comma) || this.isSecond(RightBracket)) return false;
      items.push(item);
      this.importLexerState(this.exportLexerState() + 1);
      list.next = this.exportLexerState() + 1;
      list.parameterCount = Math.max(list.parameterCount, this.#parameterCount);
      list.height = Math.max(list.height, this.#height);
    }
    return true;
  }

  // -- Looking ahead --------------------------------------------------------------------------------------------

  protected isNext(type: TokenType): boolean {
    return this.LA(1).tokenType === type;
  }

  protected isSecond(type: TokenType): boolean {
    return this.LA(2).tokenType === type;
  }

  /** The offset of the next token: where the node begun now stands. */
  protected here(): number {
    return this.LA(1).startOffset;
  }

  /** The offset just behind the last token consumed. */
  protected behind(): number {
    return (this.LA(0).endOffset ?? -1) + 1;
  }

  // -- Names ----------------------------------------------------------------------------------------------------

  /** A name of a column, table, cursor, ... */
  protected readonly identifier: Rule<Identifier> = this.RULE('identifier', (): Identifier => {
    const token = this.CONSUME(ColumnName);
    return { name: valueOf(token), position: token.startOffset };
  });

  protected readonly identifierList: Rule<Identifier[]> = this.RULE(
    'identifierList',
    (): Identifier[] => {
      const names: Identifier[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: Comma,
        DEF: () => {
          names.push(this.SUBRULE(this.identifier));
        },
      });
      return names;
    },
  );

  /** `(a, b)` */
  protected readonly parenthesizedNames: Rule<Identifier[]> = this.RULE(
    'parenthesizedNames',
    (): Identifier[] => {
      this.CONSUME(LeftParen);
      const names = this.SUBRULE(this.identifierList);
      this.CONSUME(RightParen);
      return names;
    },
  );

  /** `a.b.c` as its parts. */
  protected readonly dottedName: Rule<string[]> = this.RULE('dottedName', (): string[] => {
    const parts = [valueOf(this.CONSUME(ColumnName))];
    this.MANY(() => {
      this.CONSUME(Dot);
      parts.push(valueOf(this.CONSUME(ColumnLabel)));
    });
    return parts;
  });

  protected readonly qualifiedName: Rule<QualifiedName> = this.RULE(
    'qualifiedName',
    (): QualifiedName => {
      const position = this.here();
      return this.toQualifiedName(this.SUBRULE(this.dottedName), position);
    },
  );

  protected readonly qualifiedNameList: Rule<QualifiedName[]> = this.RULE(
    'qualifiedNameList',
    (): QualifiedName[] => {
      const names: QualifiedName[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: Comma,
        DEF: () => {
          names.push(this.SUBRULE(this.qualifiedName));
        },
      });
      return names;
    },
  );

  protected toQualifiedName(parts: readonly string[], position: number): QualifiedName {
    if (this.RECORDING_PHASE) return { catalog: undefined, schema: undefined, name: '', position };
    if (parts.length > 3) {
      const dotted = parts.join('.');
      throw this.errorAt(position, `improper qualified name (too many dotted names): ${dotted}`);
    }
    // As the catalog shows the schema of a session's temporary objects.
    const schema = parts.at(-2) === 'pg_temp_1' ? 'pg_temp' : parts.at(-2);
    return { catalog: parts.at(-3), schema, name: parts.at(-1) ?? '', position };
  }
}
