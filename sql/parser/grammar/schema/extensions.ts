/** CREATE, ALTER and DROP EXTENSION. */
import type { Statement } from '../../ast/ast-statement.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { unsupportedGrammar } from '../unsupported.ts';
import { optionGrammar } from './options.ts';

export function extensionGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const unsupportedRules = $.use(unsupportedGrammar);

  const rules = $.rules({
    createExtension: (position: number): Statement => {
      $.CONSUME(K.extension);
      const ifNotExists = $.SUBRULE(optionRules.ifNotExists);
      const { name } = $.SUBRULE(nameRules.identifier);
      $.OPTION(() => $.CONSUME(K.with));
      let schema: string | undefined;
      let version: string | undefined;
      let cascade = false;
      $.MANY(() => {
        $.OR<unknown>([
          {
            ALT: () => {
              $.CONSUME(K.schema);
              schema = $.SUBRULE1(nameRules.identifier).name;
            },
          },
          {
            ALT: () => {
              $.CONSUME(K.version);
              version = $.SUBRULE(rules.extensionVersion);
            },
          },
          {
            ALT: () => {
              $.CONSUME(K.cascade);
              cascade = true;
            },
          },
        ]);
      });
      return { kind: 'create extension', name, version, schema, ifNotExists, cascade, position };
    },

    alterExtension: (position: number): Statement => {
      $.CONSUME(K.extension);
      const { name } = $.SUBRULE(nameRules.identifier);
      const kind = 'alter extension';
      return $.OR<Statement>([
        {
          ALT: () => {
            $.CONSUME(K.update);
            const version = $.OPTION(() => {
              $.CONSUME(K.to);
              return $.SUBRULE(rules.extensionVersion);
            });
            return { kind, name, version, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.set);
            $.CONSUME(K.schema);
            return { kind, name, schema: $.SUBRULE1(nameRules.identifier).name, position };
          },
        },
        {
          ALT: () => {
            $.OR1([{ ALT: () => $.CONSUME(K.add) }, { ALT: () => $.CONSUME(K.drop) }]);
            $.SUBRULE(unsupportedRules.skipRest);
            return { kind: 'unsupported', phrase: 'ALTER EXTENSION ... ADD or DROP', position };
          },
        },
      ]);
    },

    extensionVersion: (): string =>
      $.OR([
        { ALT: () => valueOf($.CONSUME(T.StringLiteral)) },
        { ALT: () => $.SUBRULE(nameRules.identifier).name },
      ]),

    dropExtension: (position: number): Statement => {
      $.CONSUME(K.extension);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const names: string[] = [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          names.push($.SUBRULE(nameRules.identifier).name);
        },
      });
      const cascade = $.SUBRULE(optionRules.dropBehavior);
      return { kind: 'drop extension', names, ifExists, cascade, position };
    },
  });

  dispatch.addCreate(rules.createExtension);
  dispatch.addAlter(rules.alterExtension);
  dispatch.addDrop(rules.dropExtension);
}
