/**
 * The grammar of the XML functions that have special syntax. They become ordinary calls to the functions in
 * sql/functions/groups/xml.ts.
 */
import type { Expr } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { valueOf } from '../parser.ts';
import { notSupported } from '../../../errors/sql-error.ts';
import type { Parser } from '../parser.ts';
import { builtInCall, expressionGrammar } from './expression.ts';
import { typeNameGrammar } from './type-names.ts';

export function xmlGrammar($: Parser) {
  const expressionRules = $.use(expressionGrammar);
  const typeNameRules = $.use(typeNameGrammar);

  const rules = $.rules({
    xmlCall: (): Expr =>
      $.OR<Expr>([
        { ALT: () => $.SUBRULE(rules.xmlConcat) },
        { ALT: () => $.SUBRULE(rules.xmlElement) },
        { ALT: () => $.SUBRULE(rules.xmlForest) },
        { ALT: () => $.SUBRULE(rules.xmlParse) },
        { ALT: () => $.SUBRULE(rules.xmlSerialize) },
      ]),

    xmlConcat: (): Expr => {
      const position = $.CONSUME(K.xmlconcat).startOffset;
      $.CONSUME(T.LeftParen);
      const args = $.SUBRULE(expressionRules.expressionList);
      $.CONSUME(T.RightParen);
      return builtInCall('xmlconcat', args, position);
    },

    /** Parses XMLELEMENT into a call whose arguments are the element name, the attribute text and the content. */
    xmlElement: (): Expr => {
      const position = $.CONSUME(K.xmlelement).startOffset;
      $.CONSUME(T.LeftParen);
      $.CONSUME(K.name);
      const args = [text(valueOf($.CONSUME(T.ColumnLabel)), position), text('', position)];
      $.OPTION({
        GATE: () => $.isSecond(K.xmlattributes),
        DEF: () => {
          $.CONSUME(T.Comma);
          $.CONSUME(K.xmlattributes);
          const named = $.SUBRULE(rules.xmlNamedValues, { ARGS: ['attribute'] });
          args[1] = builtInCall('xmlattributes', named, position);
        },
      });
      $.MANY(() => {
        $.CONSUME1(T.Comma);
        args.push($.SUBRULE(expressionRules.expr));
      });
      $.CONSUME(T.RightParen);
      return builtInCall('xmlelement', args, position);
    },

    xmlForest: (): Expr => {
      const position = $.CONSUME(K.xmlforest).startOffset;
      const named = $.SUBRULE(rules.xmlNamedValues, { ARGS: ['element'] });
      return builtInCall('xmlforest', named, position);
    },

    /** Parses `(value AS name, column)` into a list of alternating names and values. */
    xmlNamedValues: (what: string): Expr[] => {
      const args: Expr[] = [];
      const names = new Set<string>();
      $.CONSUME(T.LeftParen);
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const at = $.here();
          const value: Expr = $.SUBRULE(expressionRules.expr);
          const given = $.OPTION(() => {
            $.CONSUME(K.as);
            return valueOf($.CONSUME(T.ColumnLabel));
          });
          if ($.RECORDING_PHASE) return;
          const name = given ?? (value.kind === 'column ref' ? value.parts.at(-1) : undefined);
          if (name === undefined) {
            throw $.errorAt(at, `unnamed XML ${what} value must be a column reference`);
          }
          if (what === 'attribute' && names.has(name)) {
            throw $.errorAt(at, `XML attribute name "${name}" appears more than once`);
          }
          names.add(name);
          args.push(text(name, at), value);
        },
      });
      $.CONSUME(T.RightParen);
      return args;
    },

    xmlParse: (): Expr => {
      const position = $.CONSUME(K.xmlparse).startOffset;
      $.CONSUME(T.LeftParen);
      const isDocument = $.SUBRULE(rules.xmlKind);
      const value: Expr = $.SUBRULE(expressionRules.expr);
      $.OPTION(() => {
        $.OR([{ ALT: () => $.CONSUME(K.preserve) }, { ALT: () => $.CONSUME(K.strip) }]);
        $.CONSUME(K.whitespace);
      });
      $.CONSUME(T.RightParen);
      return builtInCall('xmlparse', [value, isDocument], position);
    },

    xmlSerialize: (): Expr => {
      const position = $.CONSUME(K.xmlserialize).startOffset;
      $.CONSUME(T.LeftParen);
      const isDocument = $.SUBRULE(rules.xmlKind);
      const value: Expr = $.SUBRULE(expressionRules.expr);
      $.CONSUME(K.as);
      const type = $.SUBRULE(typeNameRules.typeName);
      $.OPTION({
        GATE: () => $.LA($.isNext(K.no) ? 2 : 1).image.toLowerCase() === 'indent',
        DEF: () => {
          const isPlain = $.OPTION1(() => $.CONSUME(K.no)) !== undefined;
          $.CONSUME(T.Identifier);
          if (!$.RECORDING_PHASE && !isPlain)
            throw notSupported(
              'XMLSERIALIZE with INDENT is not supported',
              'Indent the text in the client.',
            );
        },
      });
      $.CONSUME(T.RightParen);
      const operand = builtInCall('xmlserialize', [value, isDocument], position);
      return { kind: 'cast', operand, type, position };
    },

    /** Returns a boolean literal: true for DOCUMENT and false for CONTENT. */
    xmlKind: (): Expr => {
      const position = $.here();
      const value = $.OR([
        { ALT: () => ($.CONSUME(K.document), true) },
        { ALT: () => ($.CONSUME(K.content), false) },
      ]);
      return { kind: 'boolean', value, position };
    },
  });
  return rules;
}

function text(value: string, position: number): Expr {
  return { kind: 'string', value, position };
}
