/**
 * INSERT, UPDATE, DELETE, MERGE and TRUNCATE.
 */
import type {
  ConflictColumns,
  ConflictConstraint,
  Delete,
  IndexElement,
  Insert,
  Merge,
  MergeAction,
  MergeCase,
  MergeMatch,
  OnConflict,
  ReturningAlias,
  ReturningClause,
  SetItem,
  TargetColumn,
  Truncate,
  Update,
} from '../../ast/ast-change.ts';
import type { Expr, Subscript, WithClause } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { callGrammar } from '../expressions/call.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { operandGrammar } from '../expressions/operand.ts';
import { windowGrammar } from '../expressions/window.ts';
import { forwardGrammar } from '../forward.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from '../schema/options.ts';
import { fromGrammar } from './from.ts';
import { queryGrammar, queryOf } from './query.ts';

type InsertSource = Pick<Insert, 'columns' | 'overriding' | 'source'>;

export function changeGrammar($: Parser) {
  const dispatch = $.use(dispatchGrammar);
  const callRules = $.use(callGrammar);
  const expressionRules = $.use(expressionGrammar);
  const forwardRules = $.use(forwardGrammar);
  const fromRules = $.use(fromGrammar);
  const nameRules = $.use(nameGrammar);
  const operandRules = $.use(operandGrammar);
  const optionRules = $.use(optionGrammar);
  const queryRules = $.use(queryGrammar);
  const windowRules = $.use(windowGrammar);

  const rules = $.rules({
    insert: (withClause: WithClause | undefined): Insert => {
      const position = $.CONSUME(K.insert).startOffset;
      $.CONSUME(K.into);
      const table = $.SUBRULE(nameRules.qualifiedName);
      const alias = $.OPTION(() => {
        $.CONSUME(K.as);
        return valueOf($.CONSUME(T.ColumnName));
      });
      const { columns, overriding, source } = $.SUBRULE(rules.insertSource);
      const onConflict = $.OPTION1(() => $.SUBRULE(rules.onConflict));
      const returning = $.OPTION2(() => $.SUBRULE(rules.returning));
      return {
        kind: 'insert',
        with: withClause,
        table,
        alias,
        columns,
        overriding,
        source,
        onConflict,
        returning: returning?.returning ?? [],
        returningAliases: returning?.returningAliases,
        position,
      };
    },

    insertSource: (): InsertSource =>
      $.OR<InsertSource>([
        {
          ALT: () => {
            $.CONSUME(K.default);
            $.CONSUME(K.values);
            return { columns: [], overriding: undefined, source: undefined };
          },
        },
        {
          // A parenthesis starts the column list, unless it encloses the query.
          GATE: () => !$.isNext(T.LeftParen) || isParenthesizedQueryNext($),
          ALT: () => {
            const overriding = $.OPTION(() => $.SUBRULE(rules.overriding));
            return { columns: [], overriding, source: $.SUBRULE(queryRules.query) };
          },
        },
        {
          ALT: () => {
            $.CONSUME(T.LeftParen);
            const columns = $.SUBRULE(rules.insertColumns);
            $.CONSUME(T.RightParen);
            const overriding = $.OPTION1(() => $.SUBRULE1(rules.overriding));
            return { columns, overriding, source: $.SUBRULE1(queryRules.query) };
          },
        },
      ]),

    insertColumns: (): TargetColumn[] => $.commaSeparated(rules.targetColumn),

    targetColumn: (): TargetColumn => {
      const column = $.SUBRULE(nameRules.identifier);
      const parts = [{ ...column, subscripts: [] as Subscript[] }];
      $.MANY(() => {
        $.OR([
          {
            ALT: () => {
              const subscript = $.SUBRULE(operandRules.subscript);
              parts.at(-1)?.subscripts.push(subscript);
            },
          },
          {
            ALT: () => {
              $.CONSUME(T.Dot);
              const token = $.CONSUME(T.ColumnLabel);
              parts.push({ name: valueOf(token), position: token.startOffset, subscripts: [] });
            },
          },
        ]);
      });
      return (parts as TargetColumn[]).reduceRight((field, part) => ({ ...part, field }));
    },

    overriding: (): 'system' | 'user' => {
      $.CONSUME(K.overriding);
      const which = $.OR<'system' | 'user'>([
        { ALT: () => ($.CONSUME(K.system), 'system') },
        { ALT: () => ($.CONSUME(K.user), 'user') },
      ]);
      $.CONSUME(K.value);
      return which;
    },

    onConflict: (): OnConflict => {
      const position = $.CONSUME(K.on).startOffset;
      $.CONSUME(K.conflict);
      let target: OnConflict['target'];
      $.OPTION(() => {
        target = $.OR<ConflictColumns | ConflictConstraint>([
          { ALT: () => $.SUBRULE(rules.conflictColumns) },
          {
            ALT: () => {
              $.CONSUME1(K.on);
              $.CONSUME(K.constraint);
              const { name, position: at } = $.SUBRULE(nameRules.identifier);
              return { kind: 'conflict constraint', name, position: at };
            },
          },
        ]);
      });
      $.CONSUME(K.do);
      return $.OR1<OnConflict>([
        {
          ALT: () => {
            $.CONSUME(K.nothing);
            return { target, action: 'nothing', set: [], where: undefined, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.update);
            const set = $.SUBRULE(rules.setClause);
            const where = $.OPTION1(() => $.SUBRULE(queryRules.whereClause));
            return { target, action: 'update', set, where, position };
          },
        },
      ]);
    },

    conflictColumns: (): ConflictColumns => {
      const columns = $.SUBRULE(rules.indexElements);
      const where = $.OPTION(() => $.SUBRULE(queryRules.whereClause));
      return { kind: 'conflict columns', columns, where };
    },

    /** `(a, lower(b) DESC, (c + 1))` */
    indexElements: (): IndexElement[] => {
      $.CONSUME(T.LeftParen);
      const elements = $.commaSeparated(rules.indexElement);
      $.CONSUME(T.RightParen);
      return elements;
    },

    indexElement: (): IndexElement => {
      const position = $.here();
      const { column, expr } = $.SUBRULE(rules.indexKey);
      const collation = $.OPTION(() => {
        $.CONSUME(K.collate);
        return $.SUBRULE(nameRules.qualifiedName);
      });
      // NULLS is also a valid identifier. Here it always starts NULLS FIRST or LAST, so an operator class of that name
      // must be quoted.
      const operatorClass = $.OPTION1({
        GATE: () => !$.isNext(K.nulls),
        DEF: () => $.SUBRULE1(nameRules.qualifiedName),
      });
      const classParameters = $.OPTION4({
        GATE: () => operatorClass !== undefined,
        DEF: () => $.SUBRULE(optionRules.storageParameters),
      });
      let descending = false;
      $.OPTION2(() => {
        descending = $.OR([
          { ALT: () => ($.CONSUME(K.asc), false) },
          { ALT: () => ($.CONSUME(K.desc), true) },
        ]);
      });
      const nullsFirst = $.OPTION3(() => $.SUBRULE(windowRules.nullsOrder));
      const ofClass = { operatorClass, classParameters };
      return { column, expr, collation, ...ofClass, descending, nullsFirst, position };
    },

    indexKey: (): Pick<IndexElement, 'column' | 'expr'> =>
      $.OR<Pick<IndexElement, 'column' | 'expr'>>([
        {
          ALT: () => {
            $.CONSUME(T.LeftParen);
            const expr = $.SUBRULE(expressionRules.expr);
            $.CONSUME(T.RightParen);
            return { column: undefined, expr };
          },
        },
        {
          GATE: () => $.isSecond(T.LeftParen),
          ALT: () => ({ column: undefined, expr: $.SUBRULE(callRules.specialCall) }),
          IGNORE_AMBIGUITIES: true,
        },
        { ALT: () => ({ column: undefined, expr: $.SUBRULE(operandRules.castCall) }) },
        {
          ALT: () => {
            const token = $.CONSUME(T.ColumnName);
            const name = valueOf(token);
            const expr = $.OPTION(() => {
              const parts = [name];
              $.MANY(() => {
                $.CONSUME(T.Dot);
                parts.push(valueOf($.CONSUME(T.ColumnLabel)));
              });
              return $.SUBRULE(callRules.callTail, { ARGS: [parts, token.startOffset] });
            });
            return { column: expr === undefined ? name : undefined, expr };
          },
        },
        {
          // Keywords such as LEFT can name a function but not a column.
          ALT: () => {
            const token = $.CONSUME(T.TypeFunctionKeyword);
            const args: [string[], number] = [[valueOf(token)], token.startOffset];
            return { column: undefined, expr: $.SUBRULE1(callRules.callTail, { ARGS: args }) };
          },
        },
      ]),

    setClause: (): SetItem[] => {
      $.CONSUME(K.set);
      return $.commaSeparated(rules.setItem);
    },

    setItem: (): SetItem =>
      $.OR<SetItem>([
        {
          ALT: () => {
            const column = $.SUBRULE(rules.targetColumn);
            $.CONSUME(T.Equals);
            return { kind: 'set column', column, value: $.SUBRULE(expressionRules.expr) };
          },
        },
        {
          ALT: () => {
            $.CONSUME(T.LeftParen);
            const columns = $.SUBRULE(rules.insertColumns);
            $.CONSUME(T.RightParen);
            $.CONSUME1(T.Equals);
            const value: Expr = $.SUBRULE1(expressionRules.expr);
            return { kind: 'set columns', columns, value };
          },
        },
      ]),

    update: (withClause: WithClause | undefined): Update => {
      const position = $.CONSUME(K.update).startOffset;
      const table = $.SUBRULE(fromRules.relation);
      const set = $.SUBRULE(rules.setClause);
      const from = $.OPTION(() => {
        $.CONSUME(K.from);
        return $.SUBRULE(fromRules.fromList);
      });
      const filter = $.OPTION1(() => $.SUBRULE(fromRules.rowFilter));
      const returning = $.OPTION2(() => $.SUBRULE(rules.returning));
      return {
        kind: 'update',
        with: withClause,
        table,
        set,
        from: from ?? [],
        where: filter?.where,
        whereCurrentOf: filter?.cursor,
        returning: returning?.returning ?? [],
        returningAliases: returning?.returningAliases,
        position,
      };
    },

    delete: (withClause: WithClause | undefined): Delete => {
      const position = $.CONSUME(K.delete).startOffset;
      $.CONSUME(K.from);
      const table = $.SUBRULE(fromRules.relation);
      const using = $.OPTION(() => {
        $.CONSUME(K.using);
        return $.SUBRULE(fromRules.fromList);
      });
      const filter = $.OPTION1(() => $.SUBRULE(fromRules.rowFilter));
      const returning = $.OPTION2(() => $.SUBRULE(rules.returning));
      return {
        kind: 'delete',
        with: withClause,
        table,
        using: using ?? [],
        where: filter?.where,
        whereCurrentOf: filter?.cursor,
        returning: returning?.returning ?? [],
        returningAliases: returning?.returningAliases,
        position,
      };
    },

    merge: (withClause: WithClause | undefined): Merge => {
      const position = $.CONSUME(K.merge).startOffset;
      $.CONSUME(K.into);
      const table = $.SUBRULE(fromRules.relation);
      $.CONSUME(K.using);
      const source = $.SUBRULE(fromRules.fromItem);
      $.CONSUME(K.on);
      const on = $.SUBRULE(expressionRules.expr);
      const cases: MergeCase[] = [];
      $.AT_LEAST_ONE(() => {
        cases.push($.SUBRULE(rules.mergeCase));
      });
      const returning = $.OPTION(() => $.SUBRULE(rules.returning)) ?? { returning: [] };
      return { kind: 'merge', with: withClause, table, source, on, cases, ...returning, position };
    },

    returning: (): ReturningClause => {
      $.CONSUME(K.returning);
      const returningAliases = $.OPTION(() => {
        $.CONSUME(K.with);
        $.CONSUME(T.LeftParen);
        const aliases = $.commaSeparated(rules.returningAlias);
        $.CONSUME(T.RightParen);
        return aliases;
      });
      return { returning: $.SUBRULE(queryRules.selectList), returningAliases };
    },

    returningAlias: (): ReturningAlias => {
      const position = $.here();
      const version = $.OR<ReturningAlias['version']>([
        { ALT: () => ($.CONSUME(K.old), 'old') },
        { ALT: () => ($.CONSUME(K.new), 'new') },
      ]);
      $.CONSUME(K.as);
      return { version, name: valueOf($.CONSUME(T.ColumnName)), position };
    },

    mergeCase: (): MergeCase => {
      $.CONSUME(K.when);
      const isMatched = $.OPTION(() => $.CONSUME(K.not)) === undefined;
      $.CONSUME(K.matched);
      const side = $.OPTION2({
        GATE: () => !isMatched,
        DEF: () => {
          $.CONSUME(K.by);
          return $.OR1<MergeMatch>([
            { ALT: () => ($.CONSUME(K.source), 'not matched by source') },
            { ALT: () => ($.CONSUME(K.target), 'not matched') },
          ]);
        },
      });
      const match = isMatched ? 'matched' : (side ?? 'not matched');
      const hasTarget = match !== 'not matched';
      const condition = $.OPTION1(() => {
        $.CONSUME(K.and);
        return $.SUBRULE(expressionRules.expr);
      });
      $.CONSUME(K.then);
      const action = $.OR<MergeAction>([
        {
          ALT: () => {
            $.CONSUME(K.do);
            $.CONSUME(K.nothing);
            return { kind: 'nothing' };
          },
        },
        { GATE: () => hasTarget, ALT: () => ($.CONSUME(K.delete), { kind: 'delete' }) },
        {
          GATE: () => hasTarget,
          ALT: () => {
            $.CONSUME(K.update);
            return { kind: 'update', set: $.SUBRULE(rules.setClause) };
          },
        },
        { GATE: () => !hasTarget, ALT: () => $.SUBRULE(rules.mergeInsert) },
      ]);
      return { match, condition, action };
    },

    /** Parses the INSERT action of MERGE, which takes a single row of values and not a query. */
    mergeInsert: (): MergeAction => {
      const position = $.CONSUME(K.insert).startOffset;
      const isDefault = $.OPTION(() => {
        $.CONSUME(K.default);
        return $.CONSUME(K.values);
      });
      if (!$.RECORDING_PHASE && isDefault !== undefined) {
        return { kind: 'insert', columns: [], overriding: undefined, source: undefined, position };
      }
      const columns = $.OPTION1(() => {
        $.CONSUME(T.LeftParen);
        const names = $.SUBRULE(rules.insertColumns);
        $.CONSUME(T.RightParen);
        return names;
      });
      const overriding = $.OPTION2(() => $.SUBRULE(rules.overriding));
      const at = $.CONSUME1(K.values).startOffset;
      $.CONSUME1(T.LeftParen);
      const row = $.SUBRULE(expressionRules.expressionList);
      $.CONSUME1(T.RightParen);
      const source = queryOf({ kind: 'values', rows: [row], position: at });
      return { kind: 'insert', columns: columns ?? [], overriding, source, position };
    },

    truncate: (): Truncate => {
      const position = $.CONSUME(K.truncate).startOffset;
      $.OPTION(() => $.CONSUME(K.table));
      const tables = $.SUBRULE(rules.maintainedTables);
      let restartIdentity = false;
      $.OPTION1(() => {
        restartIdentity = $.OR([
          { ALT: () => ($.CONSUME(K.restart), true) },
          { ALT: () => ($.CONSUME(K.continue), false) },
        ]);
        $.CONSUME(K.identity);
      });
      const cascade = $.SUBRULE(optionRules.dropBehavior);
      return { kind: 'truncate', tables, restartIdentity, cascade, position };
    },

    /** `[ONLY] a [*], b` */
    maintainedTables: (): Truncate['tables'] => {
      const tables: Truncate['tables'][number][] = [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const only = $.OPTION(() => $.CONSUME(K.only)) !== undefined;
          const name = $.SUBRULE(nameRules.qualifiedName);
          tables.push(only ? { ...name, only } : name);
          $.OPTION1(() => $.CONSUME(T.Star));
        },
      });
      return tables;
    },
  });

  forwardRules.insert = rules.insert;
  forwardRules.update = rules.update;
  forwardRules.delete = rules.delete;
  forwardRules.merge = rules.merge;
  dispatch.addStatement(rules.truncate);
  return rules;
}

function isParenthesizedQueryNext($: Parser): boolean {
  let i = 2;
  while ($.LA(i).tokenType === T.LeftParen) i++;
  const type = $.LA(i).tokenType;
  return type === K.select || type === K.values || type === K.with || type === K.table;
}
