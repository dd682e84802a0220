/** CREATE, ALTER and DROP COLLATION. */
import type { CollationChange } from '../../ast/ast-schema.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import type { Parser } from '../parser.ts';
import { addDropOf } from './drop.ts';
import { optionGrammar } from './options.ts';

export function collationGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);

  const rules = $.rules({
    createCollation: (position: number): Statement => {
      $.CONSUME(K.collation);
      const ifNotExists = $.SUBRULE(optionRules.ifNotExists);
      const name = $.SUBRULE(nameRules.qualifiedName);
      return $.OR<Statement>([
        {
          ALT: () => {
            $.CONSUME(K.from);
            const from = $.SUBRULE1(nameRules.qualifiedName);
            return { kind: 'create collation', name, ifNotExists, from, options: [], position };
          },
        },
        {
          ALT: () => {
            const options = $.SUBRULE(optionRules.storageParameters);
            const from = undefined;
            return { kind: 'create collation', name, ifNotExists, from, options, position };
          },
        },
      ]);
    },

    alterCollation: (position: number): Statement => {
      $.CONSUME(K.collation);
      const name = $.SUBRULE(nameRules.qualifiedName);
      const change = $.SUBRULE(rules.collationChange);
      return { kind: 'alter collation', name, change, position };
    },

    collationChange: (): CollationChange =>
      $.OR<CollationChange>([
        {
          ALT: () => {
            $.CONSUME(K.refresh);
            $.CONSUME(K.version);
            return { kind: 'refresh version' };
          },
        },
        { ALT: () => $.SUBRULE(optionRules.objectMove) },
      ]),
  });

  dispatch.addCreate(rules.createCollation);
  dispatch.addAlter(rules.alterCollation);
  addDropOf($, 'collation', K.collation);
}
