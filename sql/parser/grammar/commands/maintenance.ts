/** REFRESH MATERIALIZED VIEW, REINDEX and CLUSTER. */
import type { Reindex } from '../../ast/ast-maintenance.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { createTableGrammar } from '../schema/create-table.ts';
import { utilityGrammar } from './utility.ts';

export function maintenanceGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const createTableRules = $.use(createTableGrammar);
  const nameRules = $.use(nameGrammar);
  const utilityRules = $.use(utilityGrammar);

  const rules = $.rules({
    refresh: (): Statement => {
      const position = $.CONSUME(K.refresh).startOffset;
      $.CONSUME(K.materialized);
      $.CONSUME(K.view);
      const isConcurrent = $.OPTION(() => $.CONSUME(K.concurrently)) !== undefined;
      const name = $.SUBRULE(nameRules.qualifiedName);
      return {
        kind: 'refresh',
        name,
        isConcurrent,
        withData: $.SUBRULE(createTableRules.withData),
        position,
      };
    },

    reindex: (): Statement => {
      const position = $.CONSUME(K.reindex).startOffset;
      const options = $.OPTION(() => $.SUBRULE(utilityRules.utilityOptions)) ?? [];
      const word = $.OR([
        { ALT: () => $.CONSUME(K.index) },
        { ALT: () => $.CONSUME(K.table) },
        { ALT: () => $.CONSUME(K.schema) },
        { ALT: () => $.CONSUME(K.database) },
        { ALT: () => $.CONSUME(K.system) },
      ]);
      const concurrently = $.OPTION1(() => $.CONSUME(K.concurrently)) !== undefined;
      const name = $.OPTION2(() => $.SUBRULE(nameRules.qualifiedName));
      const target = valueOf(word) as Reindex['target'];
      if (!$.RECORDING_PHASE && name === undefined && target !== 'database' && target !== 'system')
        throw $.syntaxErrorAt($.LA(1));
      return { kind: 'reindex', target, name, options, concurrently, position };
    },

    /** `CLUSTER t USING i`, or the older `CLUSTER i ON t`. */
    cluster: (): Statement => {
      const position = $.CONSUME(K.cluster).startOffset;
      $.OPTION(() => {
        $.OR<unknown>([
          { ALT: () => $.CONSUME(K.verbose) },
          { ALT: () => $.SUBRULE(utilityRules.utilityOptions) },
        ]);
      });
      let table = $.OPTION1(() => $.SUBRULE(nameRules.qualifiedName));
      let index = $.OPTION2(() => {
        $.CONSUME(K.using);
        return $.SUBRULE(nameRules.identifier).name;
      });
      $.OPTION3({
        GATE: () => table !== undefined && index === undefined,
        DEF: () => {
          $.CONSUME(K.on);
          index = table?.name;
          table = $.SUBRULE1(nameRules.qualifiedName);
        },
      });
      return { kind: 'cluster', table, index, position };
    },
  });

  dispatch.addStatement(rules.refresh);
  dispatch.addStatement(rules.reindex);
  dispatch.addStatement(rules.cluster);
}
