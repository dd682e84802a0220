/**
 * The grammar of CREATE, ALTER and DROP for enum, composite and range types and for domains. Base types are recognized
 * and rejected.
 */
import type { TypeChange } from '../../ast/ast-schema.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { QualifiedName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { unsupportedGrammar } from '../unsupported.ts';
import { addDropOf } from './drop.ts';
import { optionGrammar } from './options.ts';
import { userTypeGrammar } from './user-types.ts';

type Place = Extract<TypeChange, { kind: 'add value' }>['place'];

export function typeGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const unsupportedRules = $.use(unsupportedGrammar);
  const userTypeRules = $.use(userTypeGrammar);

  const rules = $.rules({
    createType: (position: number): Statement => {
      $.CONSUME(K.type);
      const name = $.SUBRULE(nameRules.qualifiedName);
      return $.OR<Statement>([
        {
          GATE: () => $.isNext(K.as) && $.isSecond(K.enum),
          ALT: () => {
            $.CONSUME(K.as);
            $.CONSUME(K.enum);
            const labels = $.SUBRULE(rules.enumLabels);
            return { kind: 'create type', name, definition: { kind: 'enum', labels }, position };
          },
        },
        {
          GATE: () => $.isNext(K.as) && $.isSecond(T.LeftParen),
          ALT: () => {
            $.CONSUME1(K.as);
            const attributes = $.SUBRULE(userTypeRules.attributeList);
            const definition = { kind: 'composite', attributes } as const;
            return { kind: 'create type', name, definition, position };
          },
        },
        {
          GATE: () => $.isNext(K.as) && $.isSecond(K.range),
          ALT: () => {
            $.CONSUME2(K.as);
            $.CONSUME(K.range);
            const options = $.SUBRULE(userTypeRules.rangeOptions);
            return { kind: 'create type', name, definition: { kind: 'range', options }, position };
          },
        },
        {
          ALT: () => {
            $.SUBRULE(unsupportedRules.skipRest);
            return { kind: 'unsupported', phrase: 'CREATE TYPE of a base type', position };
          },
        },
      ]);
    },

    createDomain: (position: number): Statement => {
      $.CONSUME(K.domain);
      const name = $.SUBRULE(nameRules.qualifiedName);
      const definition = $.SUBRULE(userTypeRules.domainDefinition);
      return { kind: 'create type', name, definition, position };
    },

    alterDomain: (position: number): Statement => {
      $.CONSUME(K.domain);
      const name = $.SUBRULE(nameRules.qualifiedName);
      const change = $.OR<TypeChange>([
        {
          GATE: () => $.isSecond(K.to) || $.isSecond(K.schema),
          ALT: () => $.SUBRULE(optionRules.objectMove),
        },
        { ALT: () => ({ kind: 'domain', change: $.SUBRULE(userTypeRules.domainChange) }) },
      ]);
      return { kind: 'alter type', isDomain: true, name, change, position };
    },

    enumLabels: (): string[] => {
      const labels: string[] = [];
      $.CONSUME(T.LeftParen);
      $.MANY_SEP({
        SEP: T.Comma,
        DEF: () => {
          labels.push(valueOf($.CONSUME(T.StringLiteral)));
        },
      });
      $.CONSUME(T.RightParen);
      return labels;
    },

    alterType: (position: number): Statement => {
      $.CONSUME(K.type);
      const name = $.SUBRULE(nameRules.qualifiedName);
      return $.OR<Statement>([
        {
          GATE: () => $.isNext(K.add) && $.isSecond(K.value),
          ALT: () => $.SUBRULE(rules.addValue, { ARGS: [name, position] }),
        },
        {
          GATE: () => $.isNext(K.rename) && $.isSecond(K.value),
          ALT: () => {
            $.CONSUME(K.rename);
            $.CONSUME(K.value);
            const from = valueOf($.CONSUME(T.StringLiteral));
            $.CONSUME(K.to);
            const to = valueOf($.CONSUME1(T.StringLiteral));
            return {
              kind: 'alter type',
              name,
              change: { kind: 'rename value', from, to },
              position,
            };
          },
        },
        {
          GATE: () => $.isSecond(K.to) || $.isSecond(K.schema),
          ALT: () => {
            const change = $.SUBRULE(optionRules.objectMove);
            return { kind: 'alter type', name, change, position };
          },
        },
        {
          GATE: () => $.isSecond(K.attribute),
          ALT: () => {
            const changes = $.SUBRULE(userTypeRules.attributeChanges);
            return { kind: 'alter type', name, change: { kind: 'attributes', changes }, position };
          },
        },
        {
          ALT: () => {
            $.SUBRULE(unsupportedRules.skipRest);
            return { kind: 'unsupported', phrase: 'ALTER TYPE of a base type', position };
          },
        },
      ]);
    },

    addValue: (name: QualifiedName, position: number): Statement => {
      $.CONSUME(K.add);
      $.CONSUME(K.value);
      const ifNotExists = $.SUBRULE(optionRules.ifNotExists);
      const label = valueOf($.CONSUME(T.StringLiteral));
      const place = $.OPTION((): Place => {
        const isBefore = $.OR<boolean>([
          { ALT: () => ($.CONSUME(K.before), true) },
          { ALT: () => ($.CONSUME(K.after), false) },
        ]);
        return { isBefore, label: valueOf($.CONSUME1(T.StringLiteral)) };
      });
      const change: TypeChange = { kind: 'add value', ifNotExists, label, place };
      return { kind: 'alter type', name, change, position };
    },
  });

  dispatch.addCreate(rules.createType);
  dispatch.addAlter(rules.alterType);
  addDropOf($, 'type', K.type);
  dispatch.addCreate(rules.createDomain);
  dispatch.addAlter(rules.alterDomain);
  addDropOf($, 'domain', K.domain);
}
