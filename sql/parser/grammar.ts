/**
 * The whole grammar: which word begins which statement, and statements separated by semicolons. It extends, from the
 * bottom: names, types, expressions, windows, calls, operands, FROM, queries, changes, tables, enum types, policies,
 * CREATE, ALTER, settings, COPY, the other statements, and roles, each in a file of its own.
 *
 * One serves a process, since it keeps no state between two calls.
 */
import type { ParsedStatement, Statement } from './ast-statement.ts';
import type { GrammarOptions, Rule } from './grammar-base.ts';
import { RoutineGrammar } from './grammar-routine.ts';
import type { SqlToken } from './tokens.ts';
import { intoTable } from './into-table.ts';
import * as T from './tokens.ts';
import { K } from './tokens.ts';
import type { Expr } from './ast.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { LongList, ParserInput } from './long-lists.ts';

/** Tokens between two chances to yield. */
export const STEP_TOKENS = 512;

export class Grammar extends RoutineGrammar {
  constructor(options: GrammarOptions) {
    super(options);
    if ('recorder' in options) this.performSelfAnalysis();
    else this.selfAnalysisDone = true;
  }

  /**
   * Adds the statements from the token `start` on to `found`, until `STEP_TOKENS` are passed. Returns the index of the next
   * token. Throws nothing but `SqlError`, and RangeError when the JavaScript stack is nearly full already.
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
    this.parseLaterParts();
    if (!this.isNext(T.Semicolon) && !this.isAtEnd()) throw this.syntaxErrorAt(this.LA(1));
    const { parameterCount, asOf } = this;
    const parsed = { statement, start, end: this.behind(), parameterCount };
    return asOf.length === 0 ? parsed : { ...parsed, asOf };
  }

  /** Parses some more items of a long list. Returns false if the rest is left to the statement. */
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

  /** One expression and nothing else. */
  parseExpression(text: string, tokens: SqlToken[]): Expr {
    this.open({ text, tokens });
    try {
      const expr = this.expr();
      this.parseLaterParts();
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
