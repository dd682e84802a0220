/** The grammar of CREATE TABLE, CREATE TABLE AS and DROP TABLE. */
import type { CreateTable } from '../../ast/ast-schema.ts';
import type { Execute, Statement } from '../../ast/ast-statement.ts';
import type { QualifiedName, Query } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { utilityGrammar } from '../commands/utility.ts';
import { dispatchGrammar } from '../dispatch.ts';
import type { Persistence } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { queryGrammar } from '../queries/query.ts';
import { addDropOf } from './drop.ts';
import { optionGrammar } from './options.ts';
import { partitionGrammar } from './partition.ts';
import { tableGrammar } from './table.ts';
import type { TableElements } from './table.ts';

export function createTableGrammar($: Parser) {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const partitionRules = $.use(partitionGrammar);
  const queryRules = $.use(queryGrammar);
  const tableRules = $.use(tableGrammar);
  const utilityRules = $.use(utilityGrammar);

  const rules = $.rules({
    createTable: (position: number, orReplace: boolean, persistence: Persistence): Statement => {
      const token = $.CONSUME(K.table);
      if (!$.RECORDING_PHASE && orReplace) throw $.syntaxErrorAt(token);
      const ifNotExists = $.SUBRULE(optionRules.ifNotExists);
      const name = $.SUBRULE(nameRules.qualifiedName);
      return $.OR<Statement>([
        {
          GATE: () => isCreateTableAsNext($),
          ALT: () =>
            $.SUBRULE(rules.createTableAs, { ARGS: [position, persistence, ifNotExists, name] }),
        },
        {
          ALT: () =>
            $.SUBRULE(rules.createTableColumns, {
              ARGS: [position, persistence, ifNotExists, name],
            }),
        },
      ]);
    },

    createTableColumns: (
      position: number,
      persistence: Persistence,
      ifNotExists: boolean,
      name: QualifiedName,
    ): Statement => {
      let ofType: CreateTable['ofType'];
      let partitionOf: CreateTable['partitionOf'];
      const elements = $.OR<TableElements>([
        { ALT: () => $.SUBRULE(tableRules.tableElements) },
        {
          ALT: () => {
            $.CONSUME(K.of);
            const type = $.SUBRULE(nameRules.qualifiedName);
            const { columns, constraints } = $.SUBRULE(partitionRules.optionElements);
            ofType = { type, columns };
            return { columns: [], constraints, like: [] };
          },
        },
        {
          ALT: () => {
            partitionOf = $.SUBRULE(partitionRules.partitionOf);
            return { columns: [], constraints: [], like: [] };
          },
        },
      ]);
      const inherits = $.OPTION(() => {
        const token = $.CONSUME(K.inherits);
        if (!$.RECORDING_PHASE && (partitionOf ?? ofType) !== undefined)
          throw $.syntaxErrorAt(token);
        $.CONSUME(T.LeftParen);
        const parents = $.SUBRULE(nameRules.qualifiedNameList);
        $.CONSUME(T.RightParen);
        return parents;
      });
      const partitionBy = $.OPTION1(() => $.SUBRULE(partitionRules.partitionBy));
      const accessMethod = $.OPTION2(() => $.SUBRULE(rules.accessMethod));
      const storage = $.OPTION3(() => $.SUBRULE(rules.tableStorage));
      const onCommit = $.OPTION4(() => $.SUBRULE(tableRules.onCommit));
      const tablespace = $.OPTION5(() => $.SUBRULE(rules.tablespace));
      return {
        kind: 'create table',
        name,
        ifNotExists,
        persistence,
        columns: elements.columns,
        constraints: elements.constraints,
        like: elements.like,
        inherits: inherits ?? [],
        partitionOf,
        ofType,
        partitionBy,
        storage: storage ?? [],
        accessMethod,
        onCommit,
        tablespace,
        position,
      };
    },

    /** `WITH (...)` or the old WITHOUT OIDS. */
    tableStorage: (): CreateTable['storage'] =>
      $.OR<CreateTable['storage']>([
        {
          ALT: () => {
            $.CONSUME(K.with);
            return $.SUBRULE(optionRules.storageParameters);
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.without);
            $.CONSUME(K.oids);
            return [];
          },
        },
      ]),

    accessMethod: (): string => {
      $.CONSUME(K.using);
      return valueOf($.CONSUME(T.ColumnName));
    },

    tablespace: (): string => {
      $.CONSUME(K.tablespace);
      return $.SUBRULE(nameRules.identifier).name;
    },

    createTableAs: (
      position: number,
      persistence: Persistence,
      ifNotExists: boolean,
      name: QualifiedName,
    ): Statement => {
      const columns = $.OPTION(() => $.SUBRULE(nameRules.parenthesizedNames)) ?? [];
      const accessMethod = $.OPTION4(() => $.SUBRULE(rules.accessMethod));
      const storage = $.OPTION1(() => $.SUBRULE(rules.tableStorage)) ?? [];
      const onCommit = $.OPTION2(() => $.SUBRULE(tableRules.onCommit));
      const tablespace = $.OPTION3(() => $.SUBRULE(rules.tablespace));
      $.CONSUME(K.as);
      const query = $.OR<Query | Execute>([
        { ALT: () => $.SUBRULE(utilityRules.execute) },
        { ALT: () => $.SUBRULE(queryRules.query) },
      ]);
      const withData = $.SUBRULE(rules.withData);
      const names = $.list(columns).map((column) => column.name);
      const given = { name, ifNotExists, persistence, columns: names, storage, onCommit };
      return {
        kind: 'create table as',
        ...given,
        accessMethod,
        tablespace,
        query,
        withData,
        position,
      };
    },

    withData: (): boolean => {
      let withData = true;
      $.OPTION(() => {
        $.CONSUME(K.with);
        $.OPTION1(() => {
          $.CONSUME(K.no);
          withData = false;
        });
        $.CONSUME(K.data);
      });
      return withData;
    },
  });

  dispatch.addCreate(rules.createTable);
  addDropOf($, 'table', K.table);
  return rules;
}

/** Checks whether the statement is CREATE TABLE AS, which may have a list of column names without types. */
function isCreateTableAsNext($: Parser): boolean {
  if (!$.isNext(T.LeftParen)) return !$.isNext(K.partition) && !$.isNext(K.of);
  const third = $.LA(3).tokenType;
  return third === T.Comma || (third === T.RightParen && !$.isSecond(T.RightParen));
}
