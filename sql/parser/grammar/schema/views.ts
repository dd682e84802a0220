/** CREATE and DROP for views and materialized views. ALTER VIEW is in `alter-table.ts`. */
import type { CheckOption, CreateView } from '../../ast/ast-schema.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import type { Persistence } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import type { Parser } from '../parser.ts';
import { queryGrammar } from '../queries/query.ts';
import { createTableGrammar } from './create-table.ts';
import { addDropOf } from './drop.ts';
import { optionGrammar } from './options.ts';

export function viewGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const createTableRules = $.use(createTableGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const queryRules = $.use(queryGrammar);

  const rules = $.rules({
    createView: (position: number, orReplace: boolean, persistence: Persistence): CreateView => {
      const isRecursive = $.OPTION(() => $.CONSUME(K.recursive)) !== undefined;
      $.CONSUME(K.view);
      if (persistence === 'unlogged') {
        const message = 'views cannot be unlogged because they do not have storage';
        throw $.errorAt(position, message);
      }
      const name = $.SUBRULE(nameRules.qualifiedName);
      const columns = $.OPTION2(() => $.SUBRULE(nameRules.parenthesizedNames)) ?? [];
      const options = $.OPTION3(() => {
        $.CONSUME(K.with);
        return $.SUBRULE(optionRules.storageParameters);
      });
      $.CONSUME(K.as);
      const query = $.SUBRULE(queryRules.query);
      const check = $.OPTION4(() => $.SUBRULE(rules.viewCheck));
      return {
        kind: 'create view',
        name,
        orReplace,
        isTemporary: persistence === 'temporary',
        isRecursive,
        columns: $.list(columns).map((column) => column.name),
        options: options ?? [],
        checkOption: check,
        query,
        position,
      };
    },

    /** WITH [LOCAL | CASCADED] CHECK OPTION */
    viewCheck: (): CheckOption => {
      $.CONSUME(K.with);
      const scope = $.OPTION(() =>
        $.OR([{ ALT: () => $.CONSUME(K.local) }, { ALT: () => $.CONSUME(K.cascaded) }]),
      );
      $.CONSUME(K.check);
      $.CONSUME(K.option);
      return scope?.tokenType === K.local ? 'local' : 'cascaded';
    },

    createMaterialized: (
      position: number,
      orReplace: boolean,
      persistence: Persistence,
    ): Statement => {
      const token = $.CONSUME(K.materialized);
      if (orReplace || persistence === 'temporary') throw $.syntaxErrorAt(token);
      $.CONSUME(K.view);
      const ifNotExists = $.SUBRULE(optionRules.ifNotExists);
      const name = $.SUBRULE(nameRules.qualifiedName);
      const table = $.SUBRULE(createTableRules.createTableAs, {
        ARGS: [position, persistence, ifNotExists, name],
      });
      return table.kind === 'create table as' ? { ...table, isMaterialized: true } : table;
    },
  });

  dispatch.addCreate(rules.createView);
  dispatch.addCreate(rules.createMaterialized);
  addDropOf($, 'view', K.view);
  addDropOf($, 'materialized view', K.materialized, K.view);
}
