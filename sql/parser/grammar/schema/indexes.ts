/** CREATE, ALTER and DROP INDEX. */
import type { CreateIndex } from '../../ast/ast-schema.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { QualifiedName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import type { Persistence } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import type { Parser } from '../parser.ts';
import { changeGrammar } from '../queries/change.ts';
import { queryGrammar } from '../queries/query.ts';
import { alterTableGrammar } from './alter-table.ts';
import { createTableGrammar } from './create-table.ts';
import { addDropOf } from './drop.ts';
import { optionGrammar } from './options.ts';
import { partitionGrammar } from './partition.ts';
import { tableGrammar } from './table.ts';

export function indexGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const alterTableRules = $.use(alterTableGrammar);
  const changeRules = $.use(changeGrammar);
  const createTableRules = $.use(createTableGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const partitionRules = $.use(partitionGrammar);
  const queryRules = $.use(queryGrammar);
  const tableRules = $.use(tableGrammar);

  const rules = $.rules({
    createIndex: (position: number, orReplace: boolean, persistence: Persistence): CreateIndex => {
      const isUnique = $.OPTION(() => $.CONSUME(K.unique)) !== undefined;
      const token = $.CONSUME(K.index);
      if (!$.RECORDING_PHASE && (orReplace || persistence !== 'permanent')) {
        throw $.syntaxErrorAt(token);
      }
      const concurrently = $.OPTION1(() => $.CONSUME(K.concurrently)) !== undefined;
      const ifNotExists = $.SUBRULE(optionRules.ifNotExists);
      const name = $.OPTION2(() => $.SUBRULE(nameRules.identifier).name);
      if (ifNotExists && name === undefined && !$.RECORDING_PHASE) {
        throw $.syntaxErrorAt($.LA(1));
      }
      $.CONSUME(K.on);
      const only = $.OPTION3(() => $.CONSUME(K.only)) !== undefined;
      const table = $.SUBRULE(nameRules.qualifiedName);
      const method = $.OPTION4(() => {
        $.CONSUME(K.using);
        return $.SUBRULE1(nameRules.identifier).name;
      });
      const elements = $.SUBRULE(changeRules.indexElements);
      const include = $.OPTION5(() => $.SUBRULE(tableRules.includeClause)) ?? [];
      const nullsNotDistinct = $.SUBRULE(tableRules.nullsDistinct);
      const storage = $.OPTION6(() => {
        $.CONSUME(K.with);
        return $.SUBRULE(optionRules.storageParameters);
      });
      const tablespace = $.OPTION7(() => $.SUBRULE(createTableRules.tablespace));
      const where = $.OPTION8(() => $.SUBRULE(queryRules.whereClause));
      return {
        kind: 'create index',
        isUnique,
        concurrently,
        ifNotExists,
        name,
        table,
        only,
        method: method ?? 'btree',
        elements,
        include,
        nullsNotDistinct,
        storage: storage ?? [],
        tablespace,
        where,
        position,
      };
    },

    /** `ALTER INDEX [t@]i SPLIT AT VALUES ...`, or ALTER INDEX with one of the actions of ALTER TABLE. */
    alterIndex: (position: number): Statement => {
      $.CONSUME(K.index);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const first = $.SUBRULE(nameRules.qualifiedName);
      let table: QualifiedName | undefined;
      let index = first;
      $.OPTION({
        GATE: () => $.LA(1).image === '@',
        DEF: () => {
          $.CONSUME(T.Operator);
          table = first;
          index = $.SUBRULE1(nameRules.qualifiedName);
        },
      });
      return $.OR<Statement>([
        {
          GATE: () => $.LA(1).image.toLowerCase() === 'split',
          ALT: () => {
            $.CONSUME(T.Identifier);
            const rows = $.SUBRULE(alterTableRules.splitPoints);
            return { kind: 'alter index split', table, index, rows, position };
          },
        },
        {
          GATE: () => $.isNext(K.attach),
          ALT: () => {
            const actions = [$.SUBRULE(partitionRules.familyAction)];
            const parent = { objectType: 'index', table: index, ifExists, only: false } as const;
            return { kind: 'alter table', ...parent, actions, position };
          },
        },
        {
          ALT: () => {
            const actions = [$.SUBRULE(alterTableRules.alterAction)];
            const altered = { objectType: 'index', table: index, ifExists, only: false } as const;
            return { kind: 'alter table', ...altered, actions, position };
          },
        },
      ]);
    },
  });

  dispatch.addCreate(rules.createIndex);
  dispatch.addAlter(rules.alterIndex);
  addDropOf($, 'index', K.index);
}
