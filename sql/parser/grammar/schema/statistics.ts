/** CREATE, ALTER and DROP STATISTICS. */
import type { AlterStatistics } from '../../ast/ast-maintenance.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { nameGrammar } from '../names.ts';
import type { Parser } from '../parser.ts';
import { addDropOf } from './drop.ts';
import { optionGrammar } from './options.ts';
import { tuningGrammar } from './tuning.ts';

export function statisticsGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const tuningRules = $.use(tuningGrammar);

  const rules = $.rules({
    createStatistics: (position: number): Statement => {
      $.CONSUME(K.statistics);
      const ifNotExists = $.SUBRULE(optionRules.ifNotExists);
      const name = $.OPTION1(() => $.SUBRULE(nameRules.qualifiedName));
      if (ifNotExists && name === undefined) throw $.syntaxErrorAt($.LA(1));
      const named = $.OPTION(() => $.SUBRULE(nameRules.parenthesizedNames)) ?? [];
      $.CONSUME(K.on);
      const expressions = $.SUBRULE(expressionRules.expressionList);
      $.CONSUME(K.from);
      const table = $.SUBRULE1(nameRules.qualifiedName);
      const kinds = $.list(named).map((each) => each.name);
      return { kind: 'create statistics', name, ifNotExists, kinds, expressions, table, position };
    },

    alterStatistics: (position: number): Statement => {
      $.CONSUME(K.statistics);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const name = $.SUBRULE(nameRules.qualifiedName);
      const change = $.OR<AlterStatistics['change']>([
        {
          GATE: () => $.isSecond(K.statistics),
          ALT: () => {
            $.CONSUME(K.set);
            return { kind: 'set statistics', target: $.SUBRULE(tuningRules.statisticsTarget) };
          },
        },
        { ALT: () => $.SUBRULE(optionRules.objectMove) },
      ]);
      return { kind: 'alter statistics', name, ifExists, change, position };
    },
  });

  dispatch.addCreate(rules.createStatistics);
  dispatch.addAlter(rules.alterStatistics);
  addDropOf($, 'statistics', K.statistics);
}
