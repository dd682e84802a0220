/** Grammar rules that several statements share, such as IF EXISTS, CASCADE, RENAME TO and storage parameters. */
import type { TriggerFiring } from '../../ast/ast-routine.ts';
import type { ObjectMove, SequenceOption, StorageParameter } from '../../ast/ast-schema.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { quoteIdentifier } from '../../print/print.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';

export function optionGrammar($: Parser) {
  const nameRules = $.use(nameGrammar);

  const rules = $.rules({
    ifNotExists: (): boolean => {
      let found = false;
      $.OPTION({
        GATE: () => $.isSecond(K.not),
        DEF: () => {
          $.CONSUME(K.if);
          $.CONSUME(K.not);
          $.CONSUME(K.exists);
          found = true;
        },
      });
      return found;
    },

    triggerFiring: (): TriggerFiring =>
      $.OR<TriggerFiring>([
        { ALT: () => ($.CONSUME(K.disable), 'never') },
        {
          ALT: () => {
            $.CONSUME(K.enable);
            return $.OR1<TriggerFiring>([
              { ALT: () => ($.CONSUME(K.replica), 'replica') },
              { ALT: () => ($.CONSUME(K.always), 'always') },
              { ALT: () => 'origin' },
            ]);
          },
        },
      ]),

    ifExists: (): boolean => {
      let found = false;
      $.OPTION({
        GATE: () => $.isSecond(K.exists),
        DEF: () => {
          $.CONSUME(K.if);
          $.CONSUME(K.exists);
          found = true;
        },
      });
      return found;
    },

    /** `(a = 1, b, toast.c = off)` */
    storageParameters: (): StorageParameter[] => {
      $.CONSUME(T.LeftParen);
      const parameters = $.commaSeparated(rules.storageParameter);
      $.CONSUME(T.RightParen);
      return parameters;
    },

    storageParameter: (): StorageParameter => {
      const token = $.CONSUME(T.ColumnLabel);
      let name = valueOf(token);
      $.OPTION(() => {
        $.CONSUME(T.Dot);
        name += `.${valueOf($.CONSUME1(T.ColumnLabel))}`;
      });
      const value = $.OPTION1(() => {
        $.CONSUME(T.Equals);
        return $.SUBRULE(rules.plainValue);
      });
      return { name, value, position: token.startOffset };
    },

    /** Parses a word, a string or a signed number, and returns it as text. */
    plainValue: (): string =>
      $.OR([
        { ALT: () => valueOf($.CONSUME(T.ColumnLabel)) },
        { ALT: () => valueOf($.CONSUME(T.StringLiteral)) },
        { ALT: () => $.SUBRULE(rules.signedNumber) },
      ]),

    signedNumber: (): string => {
      let sign = '';
      $.OPTION(() => {
        $.OR([
          { ALT: () => $.CONSUME(T.Plus) },
          {
            ALT: () => {
              $.CONSUME(T.Minus);
              sign = '-';
            },
          },
        ]);
      });
      const digits = $.OR1([
        { ALT: () => valueOf($.CONSUME(T.IntegerLiteral)) },
        { ALT: () => valueOf($.CONSUME(T.DecimalLiteral)) },
      ]);
      return sign + digits;
    },

    sequenceOptions: (): SequenceOption[] => {
      const options: SequenceOption[] = [];
      $.MANY(() => {
        options.push($.SUBRULE(rules.sequenceOption));
      });
      return options;
    },

    sequenceOption: (): SequenceOption => {
      const position = $.here();
      let name = '';
      let value: string | undefined;
      $.OR([
        { ALT: () => (name = valueOf($.CONSUME(K.cycle))) },
        { ALT: () => (name = valueOf($.CONSUME(K.order))) },
        {
          ALT: () => {
            const no = valueOf($.CONSUME(K.no));
            const word = $.OR1([
              { ALT: () => $.CONSUME(K.minvalue) },
              { ALT: () => $.CONSUME(K.maxvalue) },
              { ALT: () => $.CONSUME1(K.cycle) },
              { ALT: () => $.CONSUME1(K.order) },
            ]);
            name = `${no} ${valueOf(word)}`;
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.sequence);
            $.CONSUME(K.name);
            name = 'sequence name';
            const parts = $.SUBRULE1(nameRules.dottedName);
            if (!$.RECORDING_PHASE) value = parts.map(quoteIdentifier).join('.');
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.owned);
            $.CONSUME(K.by);
            name = 'owned by';
            const parts = $.SUBRULE(nameRules.dottedName);
            if (!$.RECORDING_PHASE) value = parts.map(quoteIdentifier).join('.');
          },
        },
        {
          ALT: () => {
            name = valueOf($.SUBRULE(rules.numericOptionWord));
            $.OPTION(() =>
              $.OR2([{ ALT: () => $.CONSUME(K.with) }, { ALT: () => $.CONSUME1(K.by) }]),
            );
            value = $.OPTION1(() => $.SUBRULE(rules.signedNumber));
            if (value === undefined && name !== 'restart') throw $.syntaxErrorAt($.LA(1));
          },
        },
      ]);
      if (name.endsWith('order'))
        return { name: 'order', value, isOrdered: name === 'order', position };
      return { name, value, position };
    },

    numericOptionWord: (): ReturnType<typeof $.LA> =>
      $.OR([
        { ALT: () => $.CONSUME(K.start) },
        { ALT: () => $.CONSUME(K.restart) },
        { ALT: () => $.CONSUME(K.increment) },
        { ALT: () => $.CONSUME(K.minvalue) },
        { ALT: () => $.CONSUME(K.maxvalue) },
        { ALT: () => $.CONSUME(K.cache) },
      ]),

    /** Parses an optional CASCADE or RESTRICT, and returns true for CASCADE. */
    dropBehavior: (): boolean => {
      let cascade = false;
      $.OPTION(() => {
        cascade = $.OR([
          { ALT: () => ($.CONSUME(K.cascade), true) },
          { ALT: () => ($.CONSUME(K.restrict), false) },
        ]);
      });
      return cascade;
    },

    objectMove: (): ObjectMove =>
      $.OR<ObjectMove>([
        {
          ALT: () => {
            $.CONSUME(K.rename);
            $.CONSUME(K.to);
            return { kind: 'rename', name: $.SUBRULE(nameRules.identifier) };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.set);
            $.CONSUME(K.schema);
            return { kind: 'set schema', name: $.SUBRULE1(nameRules.identifier) };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.owner);
            $.CONSUME1(K.to);
            return { kind: 'owner to', name: $.SUBRULE(nameRules.roleName) };
          },
        },
      ]),
  });
  return rules;
}
