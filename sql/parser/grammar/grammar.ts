/**
 * The top of the SQL grammar. It dispatches on a statement's first keyword and parses lists of statements separated by
 * semicolons. The grammar is a chain of subclasses, one per file: from `GrammarBase` through types, expressions and
 * queries up to schema statements, roles and routines.
 *
 * One instance serves the whole process, because it keeps no state between calls.
 */
import type { ParsedStatement, Statement } from '../ast/ast-statement.ts';
import type { GrammarOptions, Rule } from './parser.ts';
import { RoutineGrammar } from './schema/routine.ts';
import type { SqlToken } from '../lexer/tokens.ts';
import { intoTable } from './into-table.ts';
import * as T from '../lexer/tokens.ts';
import { K } from '../lexer/tokens.ts';
import type { Expr } from '../ast/ast.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { LongList, ParserInput } from './long-lists.ts';

/** Number of tokens to parse between opportunities to yield. */
export const STEP_TOKENS = 512;

export class Grammar extends RoutineGrammar {
  constructor(options: GrammarOptions) {
    super(options);
    if ('recorder' in options) this.performSelfAnalysis();
    else this.selfAnalysisDone = true;
  }

  /**
   * Parses statements from token `start` into `found`, and stops after the statement that passes `STEP_TOKENS` tokens.
   * Returns the index of the next token. Throws only `SqlError`, or `RangeError` if the JavaScript stack was already
   * nearly full.
   */
  parseSomeStatements(input: ParserInput, start: number, found: ParsedStatement[]): number {
    this.open(input, start);
    try {
      while (!this.isAtEnd() && this.exportLexerState() < start + STEP_TOKENS) {
        if (this.isNext(T.Semicolon)) this.importLexerState(this.exportLexerState() + 1);
        else found.push(this.#parseStatement());
      }
      return this.exportLexerState() + 1;
    } catch (error) {
      throw error instanceof SqlError ? this.firstError(error) : error;
    } finally {
      this.close();
    }
  }

  #parseStatement(): ParsedStatement {
    this.beginStatement();
    const start = this.here();
    const statement = this.statement();
    this.parseDeferredParts();
    if (!this.isNext(T.Semicolon) && !this.isAtEnd()) throw this.syntaxErrorAt(this.LA(1));
    const { parameterCount, asOf } = this;
    const parsed = { statement, start, end: this.consumedEnd(), parameterCount };
    return asOf.length === 0 ? parsed : { ...parsed, asOf };
  }

  /**
   * Parses the next items of a long list ahead of its statement. Returns false if the remaining items must be parsed
   * with the statement.
   */
  parseSomeItems(input: ParserInput, list: LongList): boolean {
    this.open(input, list.next);
    const end = list.next + STEP_TOKENS;
    try {
      return list.isOfRows
        ? this.extendList(list, list.rows, () => this.valuesRow(), end)
        : this.extendList(list, list.expressions, () => this.expr(), end);
    } catch (error) {
      if (error instanceof SqlError) return false;
      throw error;
    } finally {
      this.close();
    }
  }

  /** Parses input that must consist of exactly one expression. */
  parseExpression(text: string, tokens: SqlToken[]): Expr {
    this.open({ text, tokens });
    try {
      const expr = this.expr();
      this.parseDeferredParts();
      if (!this.isAtEnd()) throw this.syntaxErrorAt(this.LA(1));
      return expr;
    } finally {
      this.close();
    }
  }

  private isAtEnd(): boolean {
    return this.LA(1).tokenType.name === 'EOF';
  }

  protected readonly statement: Rule<Statement> = this.RULE('statement', (): Statement =>
    this.OR<Statement>([
      {
        ALT: () => {
          const statement = this.SUBRULE(this.dataStatement);
          return this.RECORDING_PHASE ? statement : intoTable(statement);
        },
      },
      { ALT: () => this.SUBRULE(this.begin) },
      { ALT: () => this.SUBRULE(this.commit) },
      { ALT: () => this.SUBRULE(this.rollback) },
      { ALT: () => this.SUBRULE(this.savepoint) },
      { ALT: () => this.SUBRULE(this.release) },
      { ALT: () => this.SUBRULE(this.set) },
      { ALT: () => this.SUBRULE(this.show) },
      { ALT: () => this.SUBRULE(this.resetVariable) },
      { ALT: () => this.SUBRULE(this.discard) },
      { ALT: () => this.SUBRULE(this.prepare) },
      { ALT: () => this.SUBRULE(this.execute) },
      { ALT: () => this.SUBRULE(this.deallocate) },
      { ALT: () => this.SUBRULE(this.declareCursor) },
      { ALT: () => this.SUBRULE(this.fetch) },
      { ALT: () => this.SUBRULE(this.closeCursor) },
      { ALT: () => this.SUBRULE(this.copy) },
      { ALT: () => this.SUBRULE(this.explain) },
      { GATE: () => this.isRoleSecond(), ALT: () => this.SUBRULE(this.createRole) },
      { GATE: () => this.isRoleSecond(), ALT: () => this.SUBRULE(this.alterRole) },
      { GATE: () => this.isRoleSecond(), ALT: () => this.SUBRULE(this.dropRole) },
      { GATE: () => this.isSecond(K.database), ALT: () => this.SUBRULE(this.databaseStatement) },
      { GATE: () => this.isSecond(K.owned), ALT: () => this.SUBRULE(this.ownedObjects) },
      { GATE: () => this.isSecond(K.default), ALT: () => this.SUBRULE(this.alterDefaults) },
      { GATE: () => this.isRoutineSecond(), ALT: () => this.SUBRULE(this.routineStatement) },
      { ALT: () => this.SUBRULE(this.doBlock) },
      { ALT: () => this.SUBRULE(this.callStatement) },
      { ALT: () => this.SUBRULE(this.grant) },
      { ALT: () => this.SUBRULE(this.create) },
      { ALT: () => this.SUBRULE(this.drop) },
      { ALT: () => this.SUBRULE(this.alter) },
      { ALT: () => this.SUBRULE(this.truncate) },
      { ALT: () => this.SUBRULE(this.upkeep) },
      { ALT: () => this.SUBRULE(this.vacuum) },
      { ALT: () => this.SUBRULE(this.analyze) },
      { ALT: () => this.SUBRULE(this.lockTable) },
      { ALT: () => this.SUBRULE(this.comment) },
      { ALT: () => this.SUBRULE(this.notifications) },
      { ALT: () => this.SUBRULE(this.checkpoint) },
      { ALT: () => this.SUBRULE(this.refusedStatement) },
    ]),
  );
}
