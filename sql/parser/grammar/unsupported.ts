/**
 * Recognizes the PostgreSQL object types that Quorate does not support, so that statements on them are rejected by
 * name.
 */
import type { Unsupported } from '../ast/ast-statement.ts';
import * as T from '../lexer/tokens.ts';
import { K } from '../lexer/tokens.ts';
import { nameGrammar } from './names.ts';
import { valueOf } from './parser.ts';
import type { Parser } from './parser.ts';
import { optionGrammar } from './schema/options.ts';

export function unsupportedGrammar($: Parser) {
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);

  const rules = $.rules({
    skipRest: (): void => {
      // A semicolon inside parentheses does not end the statement, because CREATE RULE can have several commands there.
      let depth = 0;
      $.MANY({
        GATE: () => depth > 0 || !$.isNext(T.Semicolon),
        DEF: () => {
          const { tokenType } = $.OR([
            { ALT: () => $.CONSUME(T.AnyToken) },
            { ALT: () => $.CONSUME(T.Semicolon) },
          ]);
          if (tokenType === T.LeftParen) depth++;
          else if (tokenType === T.RightParen) depth--;
        },
      });
    },

    /**
     * Parses an unsupported object type after CREATE, ALTER or DROP, such as `SERVER s ...`, and skips the rest of
     * the statement.
     */
    refusedObject: (verb: string, position: number): Unsupported => {
      const words = $.SUBRULE(rules.refusedWords);
      const last = $.OPTION3({
        GATE: () => LONGER_OBJECT_TYPES.has(`${words} ${valueOf($.LA(1))}`),
        DEF: () => valueOf($.CONSUME(T.ColumnLabel)),
      });
      const object = last === undefined ? words : `${words} ${last}`;
      const isOptional = $.SUBRULE(optionRules.ifExists) && verb === 'DROP';
      const name = $.OPTION({
        GATE: () => isOptional,
        DEF: () => $.SUBRULE(nameRules.dottedName),
      });
      const table = $.OPTION2({
        GATE: () => isOptional,
        DEF: () => {
          $.CONSUME(K.on);
          return $.SUBRULE2(nameRules.dottedName);
        },
      });
      $.SUBRULE(rules.skipRest);
      const phrase = `${verb} ${object}`.toUpperCase();
      const missing = missingObject(object, name, table);
      return { kind: 'unsupported', phrase, missing, position };
    },

    refusedWords: (): string =>
      $.OR<string>([
        { ALT: () => valueOf($.CONSUME(K.aggregate)) },
        { ALT: () => valueOf($.CONSUME(K.cast)) },
        { ALT: () => valueOf($.CONSUME(K.conversion)) },
        { ALT: () => valueOf($.CONSUME(K.language)) },
        { ALT: () => valueOf($.CONSUME(K.operator)) },
        { ALT: () => valueOf($.CONSUME(K.rule)) },
        { ALT: () => valueOf($.CONSUME(K.server)) },
        { ALT: () => valueOf($.CONSUME(K.system)) },
        { ALT: () => valueOf($.CONSUME(K.tablespace)) },
        { ALT: () => valueOf($.CONSUME(K.transform)) },
        { ALT: () => valueOf($.CONSUME(K.user)) },
        { ALT: () => $.SUBRULE(rules.refusedPair) },
      ]),

    refusedPair: (): string => {
      const first = $.OR([
        { ALT: () => $.CONSUME(K.access) },
        { ALT: () => $.CONSUME(K.default) },
        { ALT: () => $.CONSUME(K.foreign) },
        { ALT: () => $.CONSUME(K.procedural) },
        { ALT: () => $.CONSUME(K.text) },
        { ALT: () => $.CONSUME(K.trusted) },
      ]);
      return `${valueOf(first)} ${valueOf($.CONSUME(T.ColumnLabel))}`;
    },
  });
  return rules;
}

/** Object types with one more word, without which an error could name a supported statement such as CREATE USER. */
const LONGER_OBJECT_TYPES: ReadonlySet<string> = new Set([
  'foreign data wrapper',
  'operator class',
  'operator family',
  'text search parser',
  'text search template',
  'user mapping',
]);

/** Object types that cannot exist in Quorate, so DROP ... IF EXISTS has nothing to do. */
const NONEXISTENT_OBJECT_TYPES: ReadonlySet<string> = new Set(['rule', 'server', 'foreign table']);

/**
 * Describes the object for the notice of DROP ... IF EXISTS. `table` is the relation of a rule. Returns undefined
 * unless the object type is in `NONEXISTENT_OBJECT_TYPES`.
 */
function missingObject(
  object: string,
  name: readonly string[] | undefined,
  table: readonly string[] | undefined,
): string | undefined {
  if (name === undefined || !NONEXISTENT_OBJECT_TYPES.has(object)) return undefined;
  const shown = name.join('.');
  const place = table === undefined ? '' : ` for relation "${table.join('.')}"`;
  return `${object} "${shown}"${place}`;
}
