/**
 * The grammar of the XML functions that have special syntax. They become ordinary calls to the functions in
 * sql/functions/groups/xml.ts.
 */
import type { Expr } from '../../ast/ast.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import { builtInCall } from './expression.ts';
import { WindowGrammar } from './window.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

export abstract class XmlGrammar extends WindowGrammar {
  protected readonly xmlCall: Rule<Expr> = this.RULE('xmlCall', (): Expr =>
    this.OR<Expr>([
      { ALT: () => this.SUBRULE(this.xmlConcat) },
      { ALT: () => this.SUBRULE(this.xmlElement) },
      { ALT: () => this.SUBRULE(this.xmlForest) },
      { ALT: () => this.SUBRULE(this.xmlParse) },
      { ALT: () => this.SUBRULE(this.xmlSerialize) },
    ]),
  );

  protected readonly xmlConcat: Rule<Expr> = this.RULE('xmlConcat', (): Expr => {
    const position = this.CONSUME(K.xmlconcat).startOffset;
    this.CONSUME(T.LeftParen);
    const args = this.SUBRULE(this.expressionList);
    this.CONSUME(T.RightParen);
    return builtInCall('xmlconcat', args, position);
  });

  /** Parses XMLELEMENT into a call whose arguments are the element name, the attribute text and the content. */
  protected readonly xmlElement: Rule<Expr> = this.RULE('xmlElement', (): Expr => {
    const position = this.CONSUME(K.xmlelement).startOffset;
    this.CONSUME(T.LeftParen);
    this.CONSUME(K.name);
    const args = [text(valueOf(this.CONSUME(T.ColumnLabel)), position), text('', position)];
    this.OPTION({
      GATE: () => this.isSecond(K.xmlattributes),
      DEF: () => {
        this.CONSUME(T.Comma);
        this.CONSUME(K.xmlattributes);
        const named = this.SUBRULE(this.xmlNamedValues, { ARGS: ['attribute'] });
        args[1] = builtInCall('xmlattributes', named, position);
      },
    });
    this.MANY(() => {
      this.CONSUME1(T.Comma);
      args.push(this.SUBRULE(this.expr));
    });
    this.CONSUME(T.RightParen);
    return builtInCall('xmlelement', args, position);
  });

  protected readonly xmlForest: Rule<Expr> = this.RULE('xmlForest', (): Expr => {
    const position = this.CONSUME(K.xmlforest).startOffset;
    const named = this.SUBRULE(this.xmlNamedValues, { ARGS: ['element'] });
    return builtInCall('xmlforest', named, position);
  });

  /** Parses `(value AS name, column)` into a list of alternating names and values. */
  protected readonly xmlNamedValues: Rule<Expr[], [what: string]> = this.RULE(
    'xmlNamedValues',
    (what: string): Expr[] => {
      const args: Expr[] = [];
      const names = new Set<string>();
      this.CONSUME(T.LeftParen);
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const at = this.here();
          const value: Expr = this.SUBRULE(this.expr);
          const given = this.OPTION(() => {
            this.CONSUME(K.as);
            return valueOf(this.CONSUME(T.ColumnLabel));
          });
          if (this.RECORDING_PHASE) return;
          const name = given ?? (value.kind === 'column ref' ? value.parts.at(-1) : undefined);
          if (name === undefined) {
            throw this.errorAt(at, `unnamed XML ${what} value must be a column reference`);
          }
          if (what === 'attribute' && names.has(name)) {
            throw this.errorAt(at, `XML attribute name "${name}" appears more than once`);
          }
          names.add(name);
          args.push(text(name, at), value);
        },
      });
      this.CONSUME(T.RightParen);
      return args;
    },
  );

  protected readonly xmlParse: Rule<Expr> = this.RULE('xmlParse', (): Expr => {
    const position = this.CONSUME(K.xmlparse).startOffset;
    this.CONSUME(T.LeftParen);
    const isDocument = this.SUBRULE(this.xmlKind);
    const value: Expr = this.SUBRULE(this.expr);
    this.OPTION(() => {
      this.OR([{ ALT: () => this.CONSUME(K.preserve) }, { ALT: () => this.CONSUME(K.strip) }]);
      this.CONSUME(K.whitespace);
    });
    this.CONSUME(T.RightParen);
    return builtInCall('xmlparse', [value, isDocument], position);
  });

  protected readonly xmlSerialize: Rule<Expr> = this.RULE('xmlSerialize', (): Expr => {
    const position = this.CONSUME(K.xmlserialize).startOffset;
    this.CONSUME(T.LeftParen);
    const isDocument = this.SUBRULE(this.xmlKind);
    const value: Expr = this.SUBRULE(this.expr);
    this.CONSUME(K.as);
    const type = this.SUBRULE(this.typeName);
    this.CONSUME(T.RightParen);
    const operand = builtInCall('xmlserialize', [value, isDocument], position);
    return { kind: 'cast', operand, type, position };
  });

  /** Returns a boolean literal: true for DOCUMENT and false for CONTENT. */
  protected readonly xmlKind: Rule<Expr> = this.RULE('xmlKind', (): Expr => {
    const position = this.here();
    const value = this.OR([
      { ALT: () => (this.CONSUME(K.document), true) },
      { ALT: () => (this.CONSUME(K.content), false) },
    ]);
    return { kind: 'boolean', value, position };
  });
}

function text(value: string, position: number): Expr {
  return { kind: 'string', value, position };
}
