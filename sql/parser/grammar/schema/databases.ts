/** CREATE, ALTER and DROP DATABASE. */
import type { DatabaseChange, DatabaseOption } from '../../ast/ast-databases.ts';
import type { ResetVariable, SetVariable, Statement } from '../../ast/ast-statement.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { sessionGrammar } from '../commands/session.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from './options.ts';

export function databaseGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const sessionRules = $.use(sessionGrammar);

  const rules = $.rules({
    createDatabase: (): Statement => {
      const position = $.CONSUME(K.create).startOffset;
      $.CONSUME(K.database);
      const { name } = $.SUBRULE(nameRules.identifier);
      const options = $.SUBRULE(rules.databaseOptions);
      return { kind: 'create database', name, options, position };
    },

    databaseOptions: (): DatabaseOption[] => {
      $.OPTION(() => $.CONSUME(K.with));
      const options: DatabaseOption[] = [];
      $.MANY(() => {
        options.push($.SUBRULE(rules.databaseOption));
      });
      return options;
    },

    databaseOption: (): DatabaseOption => {
      const position = $.here();
      const name = $.OR<string>([
        {
          GATE: () => $.isSecond(K.limit),
          ALT: () => ($.CONSUME(K.connection), $.CONSUME(K.limit), 'connection_limit'),
        },
        { ALT: () => valueOf($.CONSUME(T.NonReservedWord)) },
      ]);
      $.OPTION(() => $.CONSUME(T.Equals));
      const value = $.OR1<Pick<DatabaseOption, 'value' | 'isNumber'>>([
        {
          GATE: () => $.isNext(K.default),
          ALT: () => ($.CONSUME(K.default), { value: undefined, isNumber: false }),
        },
        { ALT: () => ({ value: $.SUBRULE(optionRules.signedNumber), isNumber: true }) },
        { ALT: () => ({ value: valueOf($.CONSUME(T.StringLiteral)), isNumber: false }) },
        { ALT: () => ({ value: valueOf($.CONSUME(T.ColumnLabel)), isNumber: false }) },
      ]);
      return { name, ...value, position };
    },

    alterDatabase: (): Statement => {
      const position = $.CONSUME(K.alter).startOffset;
      $.CONSUME(K.database);
      const { name } = $.SUBRULE(nameRules.identifier);
      const change = $.OR<DatabaseChange>([
        {
          GATE: () => $.isNext(K.rename),
          ALT: () => {
            $.CONSUME(K.rename);
            $.CONSUME(K.to);
            return { kind: 'rename', to: $.SUBRULE2(nameRules.identifier).name };
          },
        },
        {
          GATE: () => $.isSecond(K.to),
          ALT: () => {
            $.CONSUME(K.owner);
            $.CONSUME2(K.to);
            return { kind: 'owner', owner: $.SUBRULE(nameRules.roleName) };
          },
        },
        {
          GATE: () => $.isSecond(K.tablespace),
          ALT: () => {
            $.CONSUME(K.set);
            return { kind: 'options', options: [$.SUBRULE(rules.databaseOption)] };
          },
        },
        {
          GATE: () => $.isNext(K.set),
          ALT: () => ({ kind: 'setting', setting: $.SUBRULE(sessionRules.set) as SetVariable }),
        },
        {
          GATE: () => $.isNext(K.reset),
          ALT: () => {
            return {
              kind: 'setting',
              setting: $.SUBRULE(sessionRules.resetVariable) as ResetVariable,
            };
          },
        },
        {
          GATE: () => $.isNext(K.refresh),
          ALT: () => {
            $.CONSUME(K.refresh);
            $.CONSUME(K.collation);
            $.CONSUME(K.version);
            return { kind: 'refresh' };
          },
        },
        { ALT: () => ({ kind: 'options', options: $.SUBRULE(rules.databaseOptions) }) },
      ]);
      return { kind: 'alter database', name, change, position };
    },

    dropDatabase: (): Statement => {
      const position = $.CONSUME(K.drop).startOffset;
      $.CONSUME(K.database);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const { name } = $.SUBRULE(nameRules.identifier);
      const force = $.OPTION(() => {
        $.OPTION2(() => $.CONSUME(K.with));
        $.CONSUME(T.LeftParen);
        $.AT_LEAST_ONE_SEP({ SEP: T.Comma, DEF: () => $.CONSUME(K.force) });
        return $.CONSUME(T.RightParen);
      });
      return { kind: 'drop database', name, ifExists, isForced: force !== undefined, position };
    },
  });

  // These rules parse their own first keyword, because CREATE DATABASE has no modifiers and is not a schema element.
  dispatch.addStatement(rules.createDatabase, () => $.isSecond(K.database));
  dispatch.addStatement(rules.alterDatabase, () => $.isSecond(K.database));
  dispatch.addStatement(rules.dropDatabase, () => $.isSecond(K.database));
}
