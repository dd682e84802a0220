/** CREATE, ALTER and DROP SCHEMA. */
import type { Statement } from '../../ast/ast-statement.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import type { Parser } from '../parser.ts';
import { addDropOf } from './drop.ts';
import { optionGrammar } from './options.ts';
import { roleGrammar } from './roles.ts';

export function schemaGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const roleRules = $.use(roleGrammar);

  const rules = $.rules({
    createSchema: (position: number): Statement => {
      $.CONSUME(K.schema);
      const ifNotExists = $.SUBRULE(optionRules.ifNotExists);
      const name = $.OPTION({
        GATE: () => !$.isNext(K.authorization),
        DEF: () => $.SUBRULE(nameRules.identifier).name,
      });
      const authorization = $.OPTION1(() => {
        $.CONSUME(K.authorization);
        return $.SUBRULE(nameRules.roleName);
      });
      if (name === undefined && authorization === undefined && !$.RECORDING_PHASE) {
        throw $.syntaxErrorAt($.LA(1));
      }
      const elements: Statement[] = [];
      $.MANY(() => {
        const first = $.LA(1);
        const outer = $.enter();
        const element = $.OR([
          { ALT: () => $.SUBRULE(dispatch.create) },
          { ALT: () => $.SUBRULE(roleRules.grant) },
        ]);
        $.leave(outer);
        if (ifNotExists) {
          const message = 'CREATE SCHEMA IF NOT EXISTS cannot include schema elements';
          $.refuseAs(first.startOffset, message);
        }
        elements.push(element);
      });
      return { kind: 'create schema', name, ifNotExists, authorization, elements, position };
    },

    alterSchema: (position: number): Statement => {
      $.CONSUME(K.schema);
      const { name } = $.SUBRULE(nameRules.identifier);
      return $.OR<Statement>([
        {
          ALT: () => {
            $.CONSUME(K.rename);
            $.CONSUME(K.to);
            const { name: to } = $.SUBRULE1(nameRules.identifier);
            return { kind: 'rename schema', name, to, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.owner);
            $.CONSUME1(K.to);
            const owner = $.SUBRULE(nameRules.roleName);
            return { kind: 'alter schema', name, owner, position };
          },
        },
      ]);
    },
  });

  dispatch.addCreate(rules.createSchema);
  dispatch.addAlter(rules.alterSchema);
  addDropOf($, 'schema', K.schema);
}
