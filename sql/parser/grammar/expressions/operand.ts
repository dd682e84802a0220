/**
 * The grammar of operands: literals, parameters, names, parentheses, CASE and ARRAY. Prefix operators are here too,
 * because each parses its own operand regardless of the surrounding operators.
 */
import type { IToken } from 'chevrotain';
import type { CaseBranch, Expr, SqlValueFunction, Subscript, TypeName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { forwardGrammar } from '../forward.ts';
import { toQualifiedName } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { callGrammar } from './call.ts';
import { POWER, builtInCall, expressionGrammar, isQueryNext } from './expression.ts';
import { typeNameGrammar } from './type-names.ts';

/** Keywords that, after a parenthesized query, show that it is the first operand of a larger query. */
export const QUERY_CONTINUATIONS: ReadonlySet<unknown> = new Set([
  K.union,
  K.intersect,
  K.except,
  K.order,
  K.limit,
  K.offset,
  K.fetch,
  K.for,
]);

const QUERY_WORDS: ReadonlySet<unknown> = new Set([K.select, K.values, K.with, K.table]);

/** Default argument for the recording phase, in which rules are called without arguments. */
const NO_TOKEN: IToken = {
  image: '',
  startOffset: 0,
  tokenType: T.Identifier,
  tokenTypeIdx: T.Identifier.tokenTypeIdx ?? 0,
};

export function operandGrammar($: Parser) {
  const callRules = $.use(callGrammar);
  const expressionRules = $.use(expressionGrammar);
  const forwardRules = $.use(forwardGrammar);
  const typeNameRules = $.use(typeNameGrammar);

  const rules = $.rules({
    operand: (isRestricted: boolean): Expr =>
      $.OR<Expr>([
        { ALT: () => $.SUBRULE(rules.literal) },
        { ALT: () => $.SUBRULE(rules.parameter) },
        // The keywords that start the next two alternatives can also start `nameOperand`. The earlier alternative wins.
        { ALT: () => $.SUBRULE(rules.special), IGNORE_AMBIGUITIES: true },
        { ALT: () => $.SUBRULE(rules.typedLiteral), IGNORE_AMBIGUITIES: true },
        { ALT: () => $.SUBRULE(rules.valueFunction) },
        {
          GATE: () => $.isSecond(K.for),
          ALT: () => $.SUBRULE(rules.collationCall),
          IGNORE_AMBIGUITIES: true,
        },
        {
          GATE: () => isOperatorNext($),
          ALT: () => $.SUBRULE(rules.namedSign, { ARGS: [isRestricted] }),
          IGNORE_AMBIGUITIES: true,
        },
        { ALT: () => $.SUBRULE(rules.nameOperand) },
        { ALT: () => $.SUBRULE(rules.parenthesized) },
        { ALT: () => $.SUBRULE(rules.sign, { ARGS: [isRestricted] }) },
        { ALT: () => $.SUBRULE(rules.not, { ARGS: [isRestricted] }) },
        { ALT: () => $.SUBRULE(rules.caseExpression) },
        { ALT: () => $.SUBRULE(rules.castCall) },
        { ALT: () => $.SUBRULE(rules.arrayOperand) },
        {
          ALT: () => {
            if (isRestricted) throw $.syntaxErrorAt($.LA(1));
            return { kind: 'default', position: $.CONSUME(K.default).startOffset };
          },
        },
      ]),

    literal: (): Expr =>
      $.OR<Expr>([
        {
          ALT: () => {
            const token = $.CONSUME(T.IntegerLiteral);
            return {
              kind: 'number',
              text: valueOf(token),
              isInteger: true,
              position: token.startOffset,
            };
          },
        },
        {
          ALT: () => {
            const token = $.CONSUME(T.DecimalLiteral);
            return {
              kind: 'number',
              text: valueOf(token),
              isInteger: false,
              position: token.startOffset,
            };
          },
        },
        {
          ALT: () => {
            const token = $.CONSUME(T.StringLiteral);
            return { kind: 'string', value: valueOf(token), position: token.startOffset };
          },
        },
        { ALT: () => ({ kind: 'null', position: $.CONSUME(K.null).startOffset }) },
        {
          ALT: () => ({
            kind: 'boolean',
            value: true,
            position: $.CONSUME(K.true).startOffset,
          }),
        },
        {
          ALT: () => ({
            kind: 'boolean',
            value: false,
            position: $.CONSUME(K.false).startOffset,
          }),
        },
        {
          ALT: () => {
            const token = $.CONSUME(T.BitStringLiteral);
            const base = token.image.startsWith('b') || token.image.startsWith('B') ? 'b' : 'x';
            const position = token.startOffset;
            return { kind: 'bit string', base, digits: valueOf(token), position };
          },
        },
      ]),

    parameter: (): Expr => {
      const token = $.CONSUME(T.Parameter);
      const position = token.startOffset;
      const expr: Expr = { kind: 'parameter', index: $.parameterIndex(token), position };
      return $.SUBRULE(rules.indirection, { ARGS: [expr] });
    },

    /**
     * Parses a prefix operator and its operand. Unary `+` and `-` bind more tightly than `^`. Other prefix operators
     * have the same precedence as in infix position.
     */
    sign: (isRestricted: boolean): Expr => {
      const token = $.CONSUME(T.PrefixOperator);
      const power = token.tokenType === T.Operator ? POWER.operator + 1 : POWER.sign;
      const operand = $.SUBRULE(expressionRules.expression, { ARGS: [power, isRestricted] });
      const position = token.startOffset;
      return { kind: 'unary', operator: valueOf(token), schema: undefined, operand, position };
    },

    /** `OPERATOR(pg_catalog.-) x` */
    namedSign: (isRestricted: boolean): Expr => {
      const position = $.here();
      const { schema, symbol: operator } = $.SUBRULE(expressionRules.operatorName);
      const power = POWER.operator + 1;
      const operand = $.SUBRULE(expressionRules.expression, { ARGS: [power, isRestricted] });
      return { kind: 'unary', operator, schema, operand, position };
    },

    /** `COLLATION FOR (x)` */
    collationCall: (): Expr => {
      const position = $.CONSUME(K.collation).startOffset;
      $.CONSUME(K.for);
      $.CONSUME(T.LeftParen);
      const arg = $.SUBRULE(expressionRules.expr);
      $.CONSUME(T.RightParen);
      return builtInCall('pg_collation_for', [arg], position);
    },

    not: (isRestricted: boolean): Expr => {
      if (isRestricted) throw $.syntaxErrorAt($.LA(1));
      const position = $.CONSUME(K.not).startOffset;
      const operand = $.SUBRULE(expressionRules.expression, { ARGS: [POWER.not, false] });
      return { kind: 'not', operand, position };
    },

    /** Parses a keyword such as COALESCE as a special call if a parenthesis follows, and otherwise as a name. */
    special: (): Expr =>
      $.OR<Expr>([
        { GATE: () => $.isSecond(T.LeftParen), ALT: () => $.SUBRULE(callRules.specialCall) },
        {
          ALT: () => {
            const token = $.CONSUME(T.CallKeyword);
            return $.SUBRULE(rules.nameTail, { ARGS: [token] });
          },
        },
      ]),

    /**
     * Parses a typed literal such as `timestamp '...'` or `interval '1' day`. If no literal follows, the type keyword
     * is a name.
     */
    typedLiteral: (): Expr =>
      $.OR<Expr>([
        {
          GATE: () => isTypedLiteralNext($),
          ALT: () => {
            const type = $.SUBRULE(typeNameRules.keywordType);
            // `char 'abc'` must not be truncated, so the implicit length 1 of `char` is dropped.
            const isWritten = $.LA(0).tokenType === T.RightParen || $.LA(0).tokenType === K.zone;
            const modifiers = isWritten ? type.modifiers : [];
            const token = $.CONSUME(T.StringLiteral);
            const fields = $.OPTION({
              GATE: () => type.name === 'interval' && modifiers.length === 0,
              DEF: () => $.SUBRULE(typeNameRules.intervalFields),
            });
            const intervalFields = fields ?? type.intervalFields;
            return toTypedLiteral(
              { ...type, modifiers, intervalFields, arrayDimensions: 0 },
              token.startOffset,
              valueOf(token),
            );
          },
        },
        {
          ALT: () => {
            const token = $.CONSUME(T.TypeKeyword);
            return $.SUBRULE(rules.nameTail, { ARGS: [token] });
          },
        },
      ]),

    valueFunction: (): Expr => {
      const token = $.CONSUME(T.ValueFunctionKeyword);
      const position = token.startOffset;
      const word = valueOf(token);
      const name = (word === 'user' ? 'current_user' : word) as SqlValueFunction['name'];
      if (name === 'current_schema' && $.isNext(T.LeftParen)) {
        return $.SUBRULE(callRules.callTail, { ARGS: [[name], position] });
      }
      let precision: number | undefined;
      $.OPTION({
        GATE: () => name.includes('time'),
        DEF: () => {
          $.CONSUME(T.LeftParen);
          precision = Number(valueOf($.CONSUME(T.IntegerLiteral)));
          $.CONSUME(T.RightParen);
        },
      });
      return { kind: 'sql value function', name, precision, position };
    },

    /**
     * Parses an operand that starts with a name: a column, a function call, or a typed literal whose type is not a
     * keyword.
     */
    nameOperand: (): Expr => {
      const token = $.OR([
        { ALT: () => $.CONSUME(T.ColumnName) },
        { ALT: () => $.CONSUME(T.TypeFunctionKeyword) },
      ]);
      // Keywords such as LEFT can name only functions and types.
      const isCallable = T.TYPE_FUNCTION_KEYWORDS.has(token.tokenType);
      if (isCallable && !$.isNext(T.LeftParen) && !$.isNext(T.StringLiteral)) {
        throw $.syntaxErrorAt($.LA(1));
      }
      return $.SUBRULE(rules.nameTail, { ARGS: [token] });
    },

    /**
     * Parses the rest of an operand after its first name. Keywords such as TIMESTAMP and POSITION can name a column,
     * but can name a function only when schema-qualified.
     */
    nameTail: (first: IToken = NO_TOKEN): Expr => {
      const position = first.startOffset;
      const parts = [valueOf(first)];
      const isFunction = T.TYPE_FUNCTION_NAMES.has(first.tokenType);
      let isStar = false as boolean;
      $.MANY({
        GATE: () => !isStar,
        DEF: () => {
          $.CONSUME(T.Dot);
          $.OR([
            {
              ALT: () => {
                $.CONSUME(T.Star);
                isStar = true;
              },
            },
            { ALT: () => parts.push(valueOf($.CONSUME(T.ColumnLabel))) },
          ]);
        },
      });
      const call = $.OPTION({
        GATE: () => !isStar && (isFunction || parts.length > 1),
        DEF: () => $.SUBRULE(callRules.callTail, { ARGS: [parts, position] }),
      });
      if (!$.RECORDING_PHASE && call !== undefined) return call;
      const literal = $.OPTION1({
        GATE: () => !isStar && (isFunction || parts.length > 1),
        DEF: () => $.CONSUME(T.StringLiteral),
      });
      if (!$.RECORDING_PHASE && literal !== undefined) {
        const { schema, name } = toQualifiedName($, parts, position);
        const rest = { modifiers: [], intervalFields: undefined, arrayDimensions: 0, position };
        return toTypedLiteral({ schema, name, ...rest }, literal.startOffset, valueOf(literal));
      }
      const subscripted = $.OPTION2({
        GATE: () => !isStar,
        DEF: () => {
          const ref: Expr = { kind: 'column ref', parts, position };
          const part = $.SUBRULE(rules.subscripts, { ARGS: [ref] });
          return $.SUBRULE(rules.indirection, { ARGS: [part] });
        },
      });
      if (subscripted !== undefined) return subscripted;
      if (isStar) return { kind: 'star ref', qualifier: parts, position };
      return { kind: 'column ref', parts, position };
    },

    /** Parses any `[1]`, `.field` and `.*` suffixes after an operand that is not a plain name. */
    indirection: (operand: Expr): Expr => {
      let result = operand;
      $.MANY(() => {
        result = $.OR<Expr>([
          { ALT: () => $.SUBRULE(rules.subscripts, { ARGS: [result] }) },
          { ALT: () => $.SUBRULE(rules.fieldSuffix, { ARGS: [result] }) },
        ]);
        $.grow();
      });
      return result;
    },

    fieldSuffix: (operand: Expr): Expr => {
      const position = $.CONSUME(T.Dot).startOffset;
      const name = $.OR([
        { ALT: () => ($.CONSUME(T.Star), undefined) },
        { ALT: () => valueOf($.CONSUME(T.ColumnLabel)) },
      ]);
      return { kind: 'field', operand, name, position };
    },

    /** `[i]` or `[i:j]`, once or more. */
    subscripts: (operand: Expr): Expr => {
      const position = $.here();
      const subscripts: Subscript[] = [];
      $.AT_LEAST_ONE(() => {
        subscripts.push($.SUBRULE(rules.subscript));
        $.grow();
      });
      return { kind: 'subscript', operand, subscripts, position };
    },

    subscript: (): Subscript => {
      $.CONSUME(T.LeftBracket);
      const first = $.OPTION(() => $.SUBRULE(expressionRules.expr));
      const colon = $.OPTION1(() => $.CONSUME(T.Colon));
      const second = $.OPTION2({
        GATE: () => colon !== undefined,
        DEF: () => $.SUBRULE1(expressionRules.expr),
      });
      const isSlice = colon !== undefined;
      if (!isSlice && first === undefined) throw $.syntaxErrorAt($.LA(1));
      $.CONSUME(T.RightBracket);
      const [lower, upper] = isSlice ? [first, second] : [undefined, first];
      return { isSlice, lower, upper };
    },

    /** Parses a parenthesized subquery, expression or row, and any subscripts or field selections after it. */
    parenthesized: (): Expr => {
      const position = $.CONSUME(T.LeftParen).startOffset;
      const expr = $.OR<Expr>([
        {
          GATE: () => isQueryNext($),
          ALT: () => ({ kind: 'scalar subquery', query: $.SUBRULE(forwardRules.query), position }),
        },
        { ALT: () => $.SUBRULE(rules.parenthesizedList, { ARGS: [position] }) },
      ]);
      $.CONSUME(T.RightParen);
      return $.SUBRULE(rules.indirection, { ARGS: [expr] });
    },

    parenthesizedList: (position: number): Expr => {
      // A possible query is not deferred, because the code below must inspect the parsed node.
      const later = isQueryWithin($)
        ? undefined
        : $.deferIfDeep<Expr>(
            () => $.SUBRULE(expressionRules.expr),
            { kind: 'null', position },
            true,
          );
      const first = later ?? $.SUBRULE(expressionRules.expr);
      const query = $.OPTION({
        GATE: () => first.kind === 'scalar subquery' && isQueryContinued($),
        DEF: () => {
          const inner = first as Extract<Expr, { kind: 'scalar subquery' }>;
          return $.SUBRULE(forwardRules.queryAfter, { ARGS: [inner.query, undefined, position] });
        },
      });
      if (!$.RECORDING_PHASE && query !== undefined) {
        return { kind: 'scalar subquery', query, position };
      }
      const rest = $.OPTION1(() => {
        $.CONSUME(T.Comma);
        return $.SUBRULE(expressionRules.expressionList);
      });
      if (rest === undefined) return first;
      return { kind: 'row', fields: [first, ...$.list(rest)], position };
    },

    caseExpression: (): Expr => {
      const position = $.CONSUME(K.case).startOffset;
      const operand = $.OPTION(() => $.SUBRULE(expressionRules.expr));
      const branches: CaseBranch[] = [];
      $.AT_LEAST_ONE(() => {
        $.CONSUME(K.when);
        const when = $.SUBRULE1(expressionRules.expr);
        $.CONSUME(K.then);
        branches.push({ when, then: $.SUBRULE2(expressionRules.expr) });
      });
      const otherwise = $.OPTION1(() => {
        $.CONSUME(K.else);
        return $.SUBRULE3(expressionRules.expr);
      });
      $.CONSUME(K.end);
      return { kind: 'case', operand, branches, otherwise, position };
    },

    castCall: (): Expr => {
      const position = $.CONSUME(K.cast).startOffset;
      $.CONSUME(T.LeftParen);
      const operand = $.SUBRULE(expressionRules.expr);
      $.CONSUME(K.as);
      const type = $.SUBRULE(typeNameRules.typeName);
      $.CONSUME(T.RightParen);
      return { kind: 'cast', operand, type, position };
    },

    arrayOperand: (): Expr => {
      const position = $.CONSUME(K.array).startOffset;
      return $.OR<Expr>([
        {
          ALT: () => {
            $.CONSUME(T.LeftParen);
            const query = $.SUBRULE(forwardRules.query);
            $.CONSUME(T.RightParen);
            return { kind: 'array subquery', query, position };
          },
        },
        { ALT: () => $.SUBRULE(rules.arrayElements, { ARGS: [position] }) },
      ]);
    },

    /** Parses `[a, b]`. An element may be a nested list without the keyword ARRAY. */
    arrayElements: (position: number): Expr => {
      const outer = $.enter();
      $.CONSUME(T.LeftBracket);
      const elements = $.takeLongList(false)?.expressions.slice() ?? [];
      $.MANY_SEP({
        SEP: T.Comma,
        DEF: () => {
          elements.push(
            $.OR<Expr>([
              { ALT: () => $.SUBRULE(rules.arrayElements, { ARGS: [$.here()] }) },
              { ALT: () => $.SUBRULE(expressionRules.expr) },
            ]),
          );
        },
      });
      $.CONSUME(T.RightBracket);
      $.leave(outer);
      return { kind: 'array', elements, position };
    },
  });

  forwardRules.operand = rules.operand;
  return rules;
}

/** Checks whether `OPERATOR(schema.op)` follows, as opposed to a call of a function named `operator`. */
function isOperatorNext($: Parser): boolean {
  if (!$.isNext(K.operator) || !$.isSecond(T.LeftParen)) return false;
  let ahead = 3;
  while ($.LA(ahead + 1).tokenType === T.Dot) ahead += 2;
  const isSymbol = /^[-+*/<>=~!@#%^&|`?]+$/.test($.LA(ahead).image);
  return isSymbol && $.LA(ahead + 1).tokenType === T.RightParen;
}

function isTypedLiteralNext($: Parser): boolean {
  const second = $.LA(2).tokenType;
  if ($.isNext(K.double)) return second === K.precision;
  if (second === T.StringLiteral || second === T.LeftParen || second === K.varying) return true;
  if (second === K.with || second === K.without) return $.LA(3).tokenType === K.time;
  return $.isNext(K.national) && (second === K.character || second === K.char);
}

/** Checks whether a query follows, possibly inside more parentheses. */
function isQueryWithin($: Parser): boolean {
  let ahead = 1;
  while ($.LA(ahead).tokenType === T.LeftParen) ahead++;
  return QUERY_WORDS.has($.LA(ahead).tokenType);
}

function isQueryContinued($: Parser): boolean {
  return QUERY_CONTINUATIONS.has($.LA(1).tokenType);
}

function toTypedLiteral(type: TypeName, position: number, value: string): Expr {
  return {
    kind: 'cast',
    operand: { kind: 'string', value, position },
    type,
    position: type.position,
  };
}
