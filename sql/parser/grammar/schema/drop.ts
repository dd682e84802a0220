/** The grammar of the common form of DROP: an object type, IF EXISTS, a list of names and CASCADE. */
import type { TokenType } from 'chevrotain';
import type { Drop } from '../../ast/ast-schema.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from './options.ts';

export function dropGrammar($: Parser) {
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);

  return $.rules({
    /** Parses the rest of DROP, after the words that name the object type. */
    dropObjects: (objectType: Drop['objectType'], position: number): Drop => {
      const concurrently = $.OPTION({
        GATE: () => objectType === 'index',
        DEF: () => $.CONSUME(K.concurrently),
      });
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const names = $.SUBRULE(nameRules.qualifiedNameList);
      const cascade = $.SUBRULE(optionRules.dropBehavior);
      const isConcurrent = concurrently !== undefined;
      return {
        kind: 'drop',
        objectType,
        ifExists,
        concurrently: isConcurrent,
        names,
        cascade,
        position,
      };
    },

    /** Like `dropObjects`, for objects that belong to no schema. */
    dropUnqualified: (objectType: Drop['objectType'], position: number): Drop => {
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const given = $.SUBRULE(nameRules.identifierList);
      const cascade = $.SUBRULE(optionRules.dropBehavior);
      const names = $.RECORDING_PHASE
        ? []
        : given.map((each) => ({ ...each, catalog: undefined, schema: undefined }));
      return { kind: 'drop', objectType, ifExists, concurrently: false, names, cascade, position };
    },
  });
}

/** Adds DROP for an object type that is written as the given keywords. */
export function addDropOf(
  $: Parser,
  objectType: Drop['objectType'],
  ...keywords: TokenType[]
): void {
  const { dropObjects } = $.use(dropGrammar);
  const rule = $.rule(`drop ${objectType}`, (position: number): Drop => {
    for (const keyword of keywords) $.CONSUME(keyword);
    return $.SUBRULE(dropObjects, { ARGS: [objectType, position] });
  });
  $.use(dispatchGrammar).addDrop(rule);
}
