/**
 * The grammar of prepared statements, cursors, EXPLAIN, maintenance and notifications. It also recognizes some
 * unsupported statements, so that they are rejected by name.
 */
import type { IToken } from 'chevrotain';
import type { StorageParameter } from '../../ast/ast-schema.ts';
import type {
  DeclareCursor,
  Execute,
  FetchCursor,
  MaintenanceTarget,
  Statement,
} from '../../ast/ast-statement.ts';
import type { Identifier, QualifiedName, TypeName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { typeNameGrammar } from '../expressions/type-names.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { changeGrammar } from '../queries/change.ts';
import { queryGrammar } from '../queries/query.ts';
import { optionGrammar } from '../schema/options.ts';
import { unsupportedGrammar } from '../unsupported.ts';

type Movement = Pick<FetchCursor, 'direction' | 'count'>;

export function utilityGrammar($: Parser) {
  const dispatch = $.use(dispatchGrammar);
  const changeRules = $.use(changeGrammar);
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const queryRules = $.use(queryGrammar);
  const typeNameRules = $.use(typeNameGrammar);
  const unsupportedRules = $.use(unsupportedGrammar);

  const rules = $.rules({
    prepare: (): Statement => {
      const position = $.CONSUME(K.prepare).startOffset;
      return $.OR<Statement>([
        {
          GATE: () => $.isNext(K.transaction) && $.isSecond(T.StringLiteral),
          ALT: () => {
            $.CONSUME(K.transaction);
            $.SUBRULE(unsupportedRules.skipRest);
            return { kind: 'unsupported', phrase: 'PREPARE TRANSACTION', position };
          },
        },
        {
          ALT: () => {
            const { name } = $.SUBRULE(nameRules.identifier);
            const parameterTypes = $.OPTION(() => $.SUBRULE(rules.typeList)) ?? [];
            $.CONSUME(K.as);
            const statementStart = $.here();
            const statement = $.SUBRULE(queryRules.dataStatement);
            const statementEnd = $.consumedEnd();
            const slice = { statementStart, statementEnd };
            return { kind: 'prepare', name, parameterTypes, statement, ...slice, position };
          },
        },
      ]);
    },

    typeList: (): TypeName[] => {
      $.CONSUME(T.LeftParen);
      const types = $.commaSeparated(typeNameRules.typeName);
      $.CONSUME(T.RightParen);
      return types;
    },

    execute: (): Execute => {
      const position = $.CONSUME(K.execute).startOffset;
      const { name } = $.SUBRULE(nameRules.identifier);
      const args = $.OPTION(() => {
        $.CONSUME(T.LeftParen);
        const list = $.SUBRULE(expressionRules.expressionList);
        $.CONSUME(T.RightParen);
        return list;
      });
      return { kind: 'execute', name, args: args ?? [], position };
    },

    deallocate: (): Statement => {
      const position = $.CONSUME(K.deallocate).startOffset;
      $.OPTION({
        GATE: () => $.isSecond(K.all) || T.COLUMN_NAMES.has($.LA(2).tokenType),
        DEF: () => $.CONSUME(K.prepare),
      });
      return { kind: 'deallocate', name: $.SUBRULE(rules.nameOrAll), position };
    },

    nameOrAll: (): string | undefined =>
      $.OR<string | undefined>([
        { ALT: () => ($.CONSUME(K.all), undefined) },
        { ALT: () => $.SUBRULE(nameRules.identifier).name },
      ]),

    // -- Cursors --------------------------------------------------------------------------------------------------

    declareCursor: (): Statement => {
      const position = $.CONSUME(K.declare).startOffset;
      const { name } = $.SUBRULE(nameRules.identifier);
      let isBinary = false;
      let isInsensitive = false;
      let scroll: DeclareCursor['scroll'];
      $.MANY(() => {
        $.OR([
          {
            ALT: () => {
              $.CONSUME(K.binary);
              isBinary = true;
            },
          },
          { ALT: () => $.CONSUME(K.asensitive) },
          {
            ALT: () => {
              $.CONSUME(K.insensitive);
              isInsensitive = true;
            },
          },
          {
            ALT: () => {
              $.CONSUME(K.scroll);
              scroll = scroll === false ? 'both' : true;
            },
          },
          {
            ALT: () => {
              $.CONSUME(K.no);
              $.CONSUME1(K.scroll);
              scroll = scroll === true ? 'both' : false;
            },
          },
        ]);
      });
      $.CONSUME(K.cursor);
      const withHold = $.OPTION(() => {
        const isHeld = $.OR1([
          { ALT: () => ($.CONSUME(K.with), true) },
          { ALT: () => ($.CONSUME(K.without), false) },
        ]);
        $.CONSUME(K.hold);
        return isHeld;
      });
      $.CONSUME(K.for);
      const query = $.SUBRULE(queryRules.query);
      const options = { isBinary, isInsensitive, scroll, withHold: withHold === true };
      return { kind: 'declare cursor', name, ...options, query, position };
    },

    fetch: (): Statement => {
      const position = $.here();
      const isMove = $.OR([
        { ALT: () => ($.CONSUME(K.fetch), false) },
        { ALT: () => ($.CONSUME(K.move), true) },
      ]);
      // A direction keyword at the end of the statement is the cursor's name.
      const movement = $.OPTION({
        GATE: () => !isEndAt($, 2) || !T.COLUMN_NAMES.has($.LA(1).tokenType),
        DEF: () => $.SUBRULE(rules.movement),
      });
      $.OPTION1(() => $.OR1([{ ALT: () => $.CONSUME(K.from) }, { ALT: () => $.CONSUME(K.in) }]));
      const { name } = $.SUBRULE(nameRules.identifier);
      const { direction, count } = movement ?? { direction: 'forward', count: 1 };
      return { kind: 'fetch', isMove, name, direction, count, position };
    },

    movement: (): Movement =>
      $.OR<Movement>([
        { ALT: () => ($.CONSUME(K.next), { direction: 'forward', count: 1 }) },
        { ALT: () => ($.CONSUME(K.prior), { direction: 'backward', count: 1 }) },
        { ALT: () => ($.CONSUME(K.first), { direction: 'absolute', count: 1 }) },
        { ALT: () => ($.CONSUME(K.last), { direction: 'absolute', count: -1 }) },
        { ALT: () => ($.CONSUME(K.all), { direction: 'forward', count: 'all' }) },
        {
          ALT: () => ({ direction: 'forward', count: Number($.SUBRULE(optionRules.signedNumber)) }),
        },
        {
          ALT: () => {
            const direction = $.OR1<'absolute' | 'relative'>([
              { ALT: () => ($.CONSUME(K.absolute), 'absolute') },
              { ALT: () => ($.CONSUME(K.relative), 'relative') },
            ]);
            return { direction, count: Number($.SUBRULE1(optionRules.signedNumber)) };
          },
        },
        {
          ALT: () => {
            const direction = $.OR2<'forward' | 'backward'>([
              { ALT: () => ($.CONSUME(K.forward), 'forward') },
              { ALT: () => ($.CONSUME(K.backward), 'backward') },
            ]);
            const count = $.OPTION(() =>
              $.OR3<number | 'all'>([
                { ALT: () => ($.CONSUME1(K.all), 'all') },
                { ALT: () => Number($.SUBRULE2(optionRules.signedNumber)) },
              ]),
            );
            return { direction, count: count ?? 1 };
          },
        },
      ]),

    closeCursor: (): Statement => {
      const position = $.CONSUME(K.close).startOffset;
      return { kind: 'close', name: $.SUBRULE(rules.nameOrAll), position };
    },

    // -- EXPLAIN and maintenance ----------------------------------------------------------------------------------

    explain: (): Statement => {
      const position = $.CONSUME(K.explain).startOffset;
      const options: StorageParameter[] = [];
      $.OR([
        {
          GATE: () => $.isNext(T.LeftParen) && !isQueryAt($, 2),
          ALT: () => options.push(...$.list($.SUBRULE(rules.utilityOptions))),
        },
        {
          ALT: () => {
            $.OPTION(() => options.push(option($.SUBRULE(rules.analyzeWord))));
            $.OPTION1(() => options.push(option($.CONSUME(K.verbose))));
          },
        },
      ]);
      const statement = $.SUBRULE(dispatch.statement);
      return { kind: 'explain', options, statement, position };
    },

    analyzeWord: (): IToken =>
      $.OR([{ ALT: () => $.CONSUME(K.analyze) }, { ALT: () => $.CONSUME(K.analyse) }]),

    /** `(analyze, format json, parallel 2)` */
    utilityOptions: (): StorageParameter[] => {
      const options: StorageParameter[] = [];
      $.CONSUME(T.LeftParen);
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const token = $.OR([
            { ALT: () => $.CONSUME(T.NonReservedWord) },
            { ALT: () => $.SUBRULE(rules.analyzeWord) },
          ]);
          const value = $.OPTION(() => $.SUBRULE(optionRules.plainValue));
          options.push({ ...option(token), value });
        },
      });
      $.CONSUME(T.RightParen);
      return options;
    },

    vacuum: (): Statement => {
      const position = $.CONSUME(K.vacuum).startOffset;
      const options: StorageParameter[] = [];
      $.OR([
        {
          GATE: () => $.isNext(T.LeftParen),
          ALT: () => options.push(...$.list($.SUBRULE(rules.utilityOptions))),
        },
        {
          ALT: () => {
            $.OPTION(() => options.push(option($.CONSUME(K.full))));
            $.OPTION1(() => options.push(option($.CONSUME(K.freeze))));
            $.OPTION2(() => options.push(option($.CONSUME(K.verbose))));
            $.OPTION3(() => options.push(option($.SUBRULE(rules.analyzeWord))));
          },
        },
      ]);
      const tables = $.OPTION4(() => $.SUBRULE(rules.maintenanceTargets));
      return { kind: 'vacuum', options, tables: tables ?? [], position };
    },

    analyze: (): Statement => {
      const position = $.SUBRULE(rules.analyzeWord).startOffset;
      const options: StorageParameter[] = [];
      $.OPTION(() => {
        $.OR([
          { ALT: () => options.push(...$.list($.SUBRULE(rules.utilityOptions))) },
          { ALT: () => options.push(option($.CONSUME(K.verbose))) },
        ]);
      });
      const tables = $.OPTION1(() => $.SUBRULE(rules.maintenanceTargets));
      return { kind: 'analyze', options, tables: tables ?? [], position };
    },

    maintenanceTargets: (): MaintenanceTarget[] => {
      const targets: MaintenanceTarget[] = [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const isOnly = $.OPTION1(() => $.CONSUME(K.only)) !== undefined;
          const table: QualifiedName = $.SUBRULE(nameRules.qualifiedName);
          $.OPTION2({ GATE: () => !isOnly, DEF: () => $.CONSUME(T.Star) });
          const columns: readonly Identifier[] =
            $.OPTION(() => $.SUBRULE(nameRules.parenthesizedNames)) ?? [];
          targets.push({ table, columns, isOnly });
        },
      });
      return targets;
    },

    lockTable: (): Statement => {
      const position = $.CONSUME(K.lock).startOffset;
      $.OPTION(() => $.CONSUME(K.table));
      const tables = $.SUBRULE(changeRules.maintainedTables);
      const mode = $.OPTION1(() => {
        $.CONSUME(K.in);
        const words = $.SUBRULE(rules.lockMode);
        $.CONSUME(K.mode);
        return words;
      });
      const nowait = $.OPTION2(() => $.CONSUME(K.nowait)) !== undefined;
      return { kind: 'lock table', tables, mode: mode ?? 'access exclusive', nowait, position };
    },

    lockMode: (): string => {
      const words: string[] = [];
      $.AT_LEAST_ONE(() => {
        const token = $.OR([
          { ALT: () => $.CONSUME(K.access) },
          { ALT: () => $.CONSUME(K.exclusive) },
          { ALT: () => $.CONSUME(K.row) },
          { ALT: () => $.CONSUME(K.share) },
          { ALT: () => $.CONSUME(K.update) },
        ]);
        words.push(valueOf(token));
      });
      return words.join(' ');
    },

    // -- Notifications and the rest ------------------------------------------------------------------------------

    notifications: (): Statement => {
      const position = $.here();
      return $.OR<Statement>([
        {
          ALT: () => {
            $.CONSUME(K.listen);
            return { kind: 'listen', channel: $.SUBRULE(nameRules.identifier).name, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.notify);
            const channel = $.SUBRULE1(nameRules.identifier).name;
            const payload = $.OPTION(() => {
              $.CONSUME(T.Comma);
              return valueOf($.CONSUME(T.StringLiteral));
            });
            return { kind: 'notify', channel, payload, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.unlisten);
            const channel = $.OR1<string | undefined>([
              { ALT: () => ($.CONSUME(T.Star), undefined) },
              { ALT: () => $.SUBRULE2(nameRules.identifier).name },
            ]);
            return { kind: 'unlisten', channel, position };
          },
        },
      ]);
    },

    checkpoint: (): Statement => ({
      kind: 'checkpoint',
      position: $.CONSUME(K.checkpoint).startOffset,
    }),

    /** Recognizes an unsupported statement by its first keyword and skips the rest. */
    refusedStatement: (): Statement => {
      const token = $.OR([
        { ALT: () => $.CONSUME(K.import) },
        { ALT: () => $.CONSUME(K.load) },
        { ALT: () => $.CONSUME(K.security) },
      ]);
      $.SUBRULE(unsupportedRules.skipRest);
      const phrase = PHRASES.get(valueOf(token)) ?? valueOf(token).toUpperCase();
      return { kind: 'unsupported', phrase, position: token.startOffset };
    },
  });

  dispatch.addStatement(rules.prepare);
  dispatch.addStatement(rules.execute);
  dispatch.addStatement(rules.deallocate);
  dispatch.addStatement(rules.declareCursor);
  dispatch.addStatement(rules.fetch);
  dispatch.addStatement(rules.closeCursor);
  dispatch.addStatement(rules.explain);
  dispatch.addStatement(rules.vacuum);
  dispatch.addStatement(rules.analyze);
  dispatch.addStatement(rules.lockTable);
  dispatch.addStatement(rules.notifications);
  dispatch.addStatement(rules.checkpoint);
  dispatch.addStatement(rules.refusedStatement);
  return rules;
}

function isEndAt($: Parser, offset: number): boolean {
  const { tokenType } = $.LA(offset);
  return tokenType === T.Semicolon || tokenType.name === 'EOF';
}

function isQueryAt($: Parser, offset: number): boolean {
  let i = offset;
  while ($.LA(i).tokenType === T.LeftParen) i++;
  const type = $.LA(i).tokenType;
  return type === K.select || type === K.values || type === K.with || type === K.table;
}

const PHRASES: ReadonlyMap<string, string> = new Map([
  ['import', 'IMPORT FOREIGN SCHEMA'],
  ['security', 'SECURITY LABEL'],
]);

function option(token: IToken): StorageParameter {
  const name = valueOf(token);
  return {
    name: name === 'analyse' ? 'analyze' : name,
    value: undefined,
    position: token.startOffset,
  };
}
