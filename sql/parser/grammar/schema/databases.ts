/** CREATE, ALTER and DROP DATABASE. */
import type { DatabaseChange, DatabaseOption } from '../../ast/ast-databases.ts';
import type { ResetVariable, SetVariable, Statement } from '../../ast/ast-statement.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import { MaintenanceGrammar } from '../commands/maintenance.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

export abstract class DatabaseGrammar extends MaintenanceGrammar {
  protected readonly databaseStatement: Rule<Statement> = this.RULE(
    'databaseStatement',
    (): Statement =>
      this.OR<Statement>([
        { ALT: () => this.SUBRULE(this.createDatabase) },
        { ALT: () => this.SUBRULE(this.alterDatabase) },
        { ALT: () => this.SUBRULE(this.dropDatabase) },
      ]),
  );

  private readonly createDatabase: Rule<Statement> = this.RULE('createDatabase', (): Statement => {
    const position = this.CONSUME(K.create).startOffset;
    this.CONSUME(K.database);
    const { name } = this.SUBRULE(this.identifier);
    const options = this.SUBRULE(this.databaseOptions);
    return { kind: 'create database', name, options, position };
  });

  private readonly databaseOptions: Rule<DatabaseOption[]> = this.RULE('databaseOptions', () => {
    this.OPTION(() => this.CONSUME(K.with));
    const options: DatabaseOption[] = [];
    this.MANY(() => {
      options.push(this.SUBRULE(this.databaseOption));
    });
    return options;
  });

  private readonly databaseOption: Rule<DatabaseOption> = this.RULE('databaseOption', () => {
    const position = this.here();
    const name = this.OR<string>([
      {
        GATE: () => this.isSecond(K.limit),
        ALT: () => (this.CONSUME(K.connection), this.CONSUME(K.limit), 'connection_limit'),
      },
      { ALT: () => valueOf(this.CONSUME(T.NonReservedWord)) },
    ]);
    this.OPTION(() => this.CONSUME(T.Equals));
    const value = this.OR1<Pick<DatabaseOption, 'value' | 'isNumber'>>([
      {
        GATE: () => this.isNext(K.default),
        ALT: () => (this.CONSUME(K.default), { value: undefined, isNumber: false }),
      },
      { ALT: () => ({ value: this.SUBRULE(this.signedNumber), isNumber: true }) },
      { ALT: () => ({ value: valueOf(this.CONSUME(T.StringLiteral)), isNumber: false }) },
      { ALT: () => ({ value: valueOf(this.CONSUME(T.ColumnLabel)), isNumber: false }) },
    ]);
    return { name, ...value, position };
  });

  private readonly alterDatabase: Rule<Statement> = this.RULE('alterDatabase', (): Statement => {
    const position = this.CONSUME(K.alter).startOffset;
    this.CONSUME(K.database);
    const { name } = this.SUBRULE(this.identifier);
    const change = this.OR<DatabaseChange>([
      {
        GATE: () => this.isNext(K.rename),
        ALT: () => {
          this.CONSUME(K.rename);
          this.CONSUME(K.to);
          return { kind: 'rename', to: this.SUBRULE2(this.identifier).name };
        },
      },
      {
        GATE: () => this.isSecond(K.to),
        ALT: () => {
          this.CONSUME(K.owner);
          this.CONSUME2(K.to);
          return { kind: 'owner', owner: this.SUBRULE(this.roleName) };
        },
      },
      {
        GATE: () => this.isSecond(K.tablespace),
        ALT: () => {
          this.CONSUME(K.set);
          return { kind: 'options', options: [this.SUBRULE(this.databaseOption)] };
        },
      },
      {
        GATE: () => this.isNext(K.set),
        ALT: () => ({ kind: 'setting', setting: this.SUBRULE(this.set) as SetVariable }),
      },
      {
        GATE: () => this.isNext(K.reset),
        ALT: () => {
          return { kind: 'setting', setting: this.SUBRULE(this.resetVariable) as ResetVariable };
        },
      },
      {
        GATE: () => this.isNext(K.refresh),
        ALT: () => {
          this.CONSUME(K.refresh);
          this.CONSUME(K.collation);
          this.CONSUME(K.version);
          return { kind: 'refresh' };
        },
      },
      { ALT: () => ({ kind: 'options', options: this.SUBRULE(this.databaseOptions) }) },
    ]);
    return { kind: 'alter database', name, change, position };
  });

  private readonly dropDatabase: Rule<Statement> = this.RULE('dropDatabase', (): Statement => {
    const position = this.CONSUME(K.drop).startOffset;
    this.CONSUME(K.database);
    const ifExists = this.SUBRULE(this.ifExists);
    const { name } = this.SUBRULE(this.identifier);
    const force = this.OPTION(() => {
      this.OPTION2(() => this.CONSUME(K.with));
      this.CONSUME(T.LeftParen);
      this.AT_LEAST_ONE_SEP({ SEP: T.Comma, DEF: () => this.CONSUME(K.force) });
      return this.CONSUME(T.RightParen);
    });
    return { kind: 'drop database', name, ifExists, isForced: force !== undefined, position };
  });
}
