/**
 * The grammar of expressions. One rule implements precedence climbing over PostgreSQL's operator precedence table
 * (section 4.1.6 of its manual). Calls with special syntax are in `call.ts`.
 *
 * `expression(min, restricted)` parses operators that bind at least as tightly as `min`. The restricted form is
 * PostgreSQL's `b_expr`, which has no AND, OR, NOT, IN, LIKE, BETWEEN or IS NULL at its top level. It is used where one
 * of those keywords may follow: in the lower bound of BETWEEN, in DEFAULT and in POSITION.
 */
import type { IToken } from 'chevrotain';
import { SqlError, errorPosition } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { Expr, Like, QualifiedName, Query } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { forwardGrammar } from '../forward.ts';
import { isWord, jsonTest } from './json-clauses.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { typeNameGrammar } from './type-names.ts';
import { plainCall } from '../../ast/nodes.ts';

/** Binding powers of the operators: a higher number binds more tightly. `POWER.not` is for the prefix NOT. */
export const POWER = {
  or: 1,
  and: 2,
  not: 3,
  is: 4,
  comparison: 5,
  like: 6,
  operator: 8,
  sum: 9,
  product: 10,
  power: 11,
  at: 12,
  collate: 13,
  sign: 14,
  subscript: 15,
  cast: 16,
} as const;

/** Binding power by token type, for tokens that are infix or postfix operators without further lookahead. */
const POWERS = new Map([
  [K.or, POWER.or],
  [K.and, POWER.and],
  [K.is, POWER.is],
  [K.isnull, POWER.is],
  [K.notnull, POWER.is],
  [T.Less, POWER.comparison],
  [T.Greater, POWER.comparison],
  [T.Equals, POWER.comparison],
  [T.LessEquals, POWER.comparison],
  [T.GreaterEquals, POWER.comparison],
  [T.NotEquals, POWER.comparison],
  [K.between, POWER.like],
  [K.in, POWER.like],
  [K.like, POWER.like],
  [K.ilike, POWER.like],
  [K.overlaps, POWER.operator],
  [T.Operator, POWER.operator],
  [T.Plus, POWER.sum],
  [T.Minus, POWER.sum],
  [T.Star, POWER.product],
  [T.Slash, POWER.product],
  [T.Percent, POWER.product],
  [T.Caret, POWER.power],
  [K.collate, POWER.collate],
  [T.TypeCast, POWER.cast],
]);
const POWER_BY_TYPE: number[] = [];
for (const [type, power] of POWERS) POWER_BY_TYPE[type.tokenTypeIdx ?? 0] = power;

/** Keywords that can follow an infix NOT, as in `a NOT IN (...)`. */
const NEGATABLE: ReadonlySet<unknown> = new Set([K.between, K.in, K.like, K.ilike, K.similar]);

const NO_POWER = 0;

/** Default argument for the recording phase, in which rules are called without arguments. */
const PLACEHOLDER: Expr = { kind: 'null', position: 0 };

export function expressionGrammar($: Parser) {
  const forwardRules = $.use(forwardGrammar);
  const nameRules = $.use(nameGrammar);
  const typeNameRules = $.use(typeNameGrammar);

  const rules = $.rules({
    expression: (min: number, isRestricted: boolean): Expr => {
      const outer = $.enter();
      let left = $.SUBRULE(forwardRules.operand, { ARGS: [isRestricted] });
      let forbidden = NO_POWER;
      let length = 0;
      $.MANY({
        GATE: () => {
          const power = infixPower($, isRestricted);
          if (power < min || power === NO_POWER) return false;
          if (power === forbidden) throw $.syntaxErrorAt($.LA(1));
          return true;
        },
        DEF: () => {
          left = $.SUBRULE(rules.infix, { ARGS: [left, isRestricted] });
          forbidden = nonAssociativePower(left);
          // Tree walkers iterate over a chain of binary operators without recursion, so the chain does not count toward
          // the tree height.
          if (left.kind === 'binary') $.checkChain(++length);
          else $.grow();
        },
      });
      $.leave(outer);
      return left;
    },

    /** Parses any expression. This is `a_expr` in PostgreSQL's grammar. */
    expr: (): Expr => $.SUBRULE(rules.expression, { ARGS: [POWER.or, false] }),

    expressionList: (): Expr[] => {
      const list = $.takeLongList(false)?.expressions.slice() ?? [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          list.push($.SUBRULE(rules.expr));
        },
      });
      return list;
    },

    /** Parses one infix or postfix operator and its right-hand side. */
    infix: (left: Expr, isRestricted: boolean): Expr =>
      $.OR([
        { ALT: () => $.SUBRULE(rules.symbolOperation, { ARGS: [left, isRestricted] }) },
        { ALT: () => $.SUBRULE(rules.namedOperation, { ARGS: [left, isRestricted] }) },
        { ALT: () => $.SUBRULE(rules.castSuffix, { ARGS: [left] }) },
        { ALT: () => $.SUBRULE(rules.conjunction, { ARGS: [left] }) },
        { ALT: () => $.SUBRULE(rules.disjunction, { ARGS: [left] }) },
        { ALT: () => $.SUBRULE(rules.isTest, { ARGS: [left, isRestricted] }) },
        { ALT: () => $.SUBRULE(rules.nullTestWord, { ARGS: [left] }) },
        { ALT: () => $.SUBRULE(rules.membership, { ARGS: [left] }) },
        { ALT: () => $.SUBRULE(rules.atTimeZone, { ARGS: [left] }) },
        { ALT: () => $.SUBRULE(rules.collateSuffix, { ARGS: [left] }) },
        { ALT: () => $.SUBRULE(rules.overlaps, { ARGS: [left] }) },
      ]),

    symbolOperation: (left: Expr, isRestricted: boolean): Expr => {
      const token = $.CONSUME(T.InfixOperator);
      const power = POWER_BY_TYPE[token.tokenTypeIdx] ?? POWER.operator;
      return $.SUBRULE(rules.operatorTail, {
        ARGS: [left, valueOf(token), undefined, token.startOffset, power, isRestricted],
      });
    },

    /** `OPERATOR(schema.op)` */
    namedOperation: (left: Expr, isRestricted: boolean): Expr => {
      const position = $.here();
      const { schema, symbol } = $.SUBRULE(rules.operatorName);
      return $.SUBRULE(rules.operatorTail, {
        ARGS: [left, symbol, schema, position, POWER.operator, isRestricted],
      });
    },

    operatorName: (): { schema: string | undefined; symbol: string } => {
      $.CONSUME(K.operator);
      $.CONSUME(T.LeftParen);
      let schema: string | undefined;
      $.MANY(() => {
        schema = valueOf($.CONSUME(T.ColumnName));
        $.CONSUME(T.Dot);
      });
      const symbol = valueOf($.CONSUME(T.InfixOperator));
      $.CONSUME(T.RightParen);
      return { schema, symbol };
    },

    /** The right side of an operator: an operand, or ANY, SOME, ALL and a subquery or array. */
    operatorTail: (
      left: Expr,
      operator: string,
      schema: string | undefined,
      position: number,
      power: number,
      isRestricted: boolean,
    ): Expr =>
      $.OR<Expr>([
        {
          ALT: () => {
            const { quantifier, right } = $.SUBRULE(rules.quantifiedOperand);
            return { kind: 'quantified', operator, schema, left, quantifier, right, position };
          },
        },
        {
          ALT: () => {
            const right = $.SUBRULE(rules.expression, { ARGS: [power + 1, isRestricted] });
            return { kind: 'binary', operator, schema, left, right, position };
          },
        },
      ]),

    quantifiedOperand: (): { quantifier: 'any' | 'all'; right: Expr | Query } => {
      const quantifier = $.OR<'any' | 'all'>([
        { ALT: () => ($.CONSUME(K.any), 'any') },
        { ALT: () => ($.CONSUME(K.some), 'any') },
        { ALT: () => ($.CONSUME(K.all), 'all') },
      ]);
      $.CONSUME(T.LeftParen);
      const right = $.SUBRULE(rules.queryOrExpression);
      $.CONSUME(T.RightParen);
      return { quantifier, right };
    },

    /** Parses the contents of parentheses that may hold either a query or an expression. */
    queryOrExpression: (): Expr | Query =>
      $.OR<Expr | Query>([
        { GATE: () => isQueryNext($), ALT: () => $.SUBRULE(forwardRules.query) },
        {
          ALT: () => {
            const expr = $.SUBRULE(rules.expr);
            // Unwrap a query in double parentheses, as in `ANY ((SELECT ...))`.
            return expr.kind === 'scalar subquery' ? expr.query : expr;
          },
        },
      ]),

    castSuffix: (operand: Expr): Expr => {
      const position = $.CONSUME(T.TypeCast).startOffset;
      const type = $.SUBRULE(typeNameRules.typeName);
      return { kind: 'cast', operand, type, position };
    },

    conjunction: (left: Expr = PLACEHOLDER): Expr => {
      const position = $.here();
      const operands = left.kind === 'and' ? [...left.operands] : [left];
      $.AT_LEAST_ONE(() => {
        $.CONSUME(K.and);
        operands.push($.SUBRULE(rules.expression, { ARGS: [POWER.and + 1, false] }));
      });
      return { kind: 'and', operands, position };
    },

    disjunction: (left: Expr = PLACEHOLDER): Expr => {
      const position = $.here();
      const operands = left.kind === 'or' ? [...left.operands] : [left];
      $.AT_LEAST_ONE(() => {
        $.CONSUME(K.or);
        operands.push($.SUBRULE(rules.expression, { ARGS: [POWER.or + 1, false] }));
      });
      return { kind: 'or', operands, position };
    },

    nullTestWord: (operand: Expr): Expr => {
      const position = $.here();
      const negated = $.OR([
        { ALT: () => ($.CONSUME(K.isnull), false) },
        { ALT: () => ($.CONSUME(K.notnull), true) },
      ]);
      return { kind: 'is null', operand, negated, position };
    },

    isTest: (operand: Expr, isRestricted: boolean): Expr => {
      const position = $.CONSUME(K.is).startOffset;
      const negated = $.OPTION(() => $.CONSUME(K.not)) !== undefined;
      if (isWord($.LA(1), 'json'))
        return { kind: 'is json', operand, ...jsonTest($), negated, position };
      return $.OR<Expr>([
        {
          ALT: () => {
            $.CONSUME(K.null);
            return { kind: 'is null', operand, negated, position };
          },
        },
        {
          ALT: () => {
            const value = $.SUBRULE(rules.truthValue);
            return { kind: 'is boolean', operand, value, negated, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.distinct);
            $.CONSUME(K.from);
            const right = $.SUBRULE(rules.expression, { ARGS: [POWER.is + 1, isRestricted] });
            return { kind: 'is distinct', left: operand, right, negated, position };
          },
        },
        {
          ALT: () => {
            const form = $.OPTION1(() => $.SUBRULE(rules.normalForm));
            $.CONSUME(K.normalized);
            const args = [operand, normalFormOf(form, position)];
            const test = builtInCall('is_normalized', args, position);
            return negated ? { kind: 'not', operand: test, position } : test;
          },
        },
        { ALT: () => $.SUBRULE(rules.refusedTest, { ARGS: [operand] }) },
      ]);
    },

    truthValue: (): boolean | undefined =>
      $.OR([
        { ALT: () => ($.CONSUME(K.true), true) },
        { ALT: () => ($.CONSUME(K.false), false) },
        { ALT: () => ($.CONSUME(K.unknown), undefined) },
      ]),

    /** Parses the name of a Unicode normalization form. */
    normalForm: (): IToken =>
      $.OR([
        { ALT: () => $.CONSUME(K.nfc) },
        { ALT: () => $.CONSUME(K.nfd) },
        { ALT: () => $.CONSUME(K.nfkc) },
        { ALT: () => $.CONSUME(K.nfkd) },
      ]),

    refusedTest: (operand: Expr): Expr => {
      $.refuse($.CONSUME(K.document).startOffset, 'IS DOCUMENT');
      return operand;
    },

    /** `[NOT] BETWEEN | IN | LIKE | ILIKE | SIMILAR TO` */
    membership: (operand: Expr): Expr => {
      const position = $.here();
      const negated = $.OPTION(() => $.CONSUME(K.not)) !== undefined;
      return $.OR([
        { ALT: () => $.SUBRULE(rules.between, { ARGS: [operand, negated, position] }) },
        { ALT: () => $.SUBRULE(rules.inTail, { ARGS: [operand, negated, position] }) },
        { ALT: () => $.SUBRULE(rules.likeTail, { ARGS: [operand, negated, position] }) },
        { ALT: () => $.SUBRULE(rules.similarTail, { ARGS: [operand, negated, position] }) },
      ]);
    },

    between: (operand: Expr, negated: boolean, position: number): Expr => {
      $.CONSUME(K.between);
      let symmetric = false;
      $.OPTION(() => {
        symmetric = $.OR([
          { ALT: () => ($.CONSUME(K.symmetric), true) },
          { ALT: () => ($.CONSUME(K.asymmetric), false) },
        ]);
      });
      const low = $.SUBRULE(rules.expression, { ARGS: [POWER.is, true] });
      $.CONSUME(K.and);
      const high = $.SUBRULE1(rules.expression, { ARGS: [POWER.like + 1, false] });
      return { kind: 'between', operand, low, high, symmetric, negated, position };
    },

    inTail: (operand: Expr, negated: boolean, position: number): Expr => {
      $.CONSUME(K.in);
      $.CONSUME(T.LeftParen);
      const content = $.OR<Query | Expr[]>([
        { GATE: () => isQueryNext($), ALT: () => $.SUBRULE(forwardRules.query) },
        { ALT: () => $.SUBRULE(rules.expressionList) },
      ]);
      $.CONSUME(T.RightParen);
      if (!Array.isArray(content)) {
        return { kind: 'in subquery', operand, query: content, negated, position };
      }
      const [first] = content;
      // `IN ((SELECT ...))` is a subquery in double parentheses, not a list of one item.
      if (content.length === 1 && first?.kind === 'scalar subquery') {
        return { kind: 'in subquery', operand, query: first.query, negated, position };
      }
      return { kind: 'in list', operand, items: content, negated, position };
    },

    likeTail: (operand: Expr, negated: boolean, position: number): Expr => {
      const caseInsensitive = $.OR([
        { ALT: () => ($.CONSUME(K.like), false) },
        { ALT: () => ($.CONSUME(K.ilike), true) },
      ]);
      return $.OR1<Expr>([
        {
          ALT: () => {
            const { quantifier, right } = $.SUBRULE(rules.quantifiedOperand);
            const operator = `${negated ? '!' : ''}~~${caseInsensitive ? '*' : ''}`;
            const schema = undefined;
            const left = operand;
            return { kind: 'quantified', operator, schema, left, quantifier, right, position };
          },
        },
        {
          ALT: (): Like => {
            const pattern = $.SUBRULE(rules.expression, { ARGS: [POWER.like + 1, false] });
            const escape = $.OPTION(() => {
              $.CONSUME(K.escape);
              return $.SUBRULE1(rules.expression, { ARGS: [POWER.like + 1, false] });
            });
            return { kind: 'like', operand, pattern, escape, caseInsensitive, negated, position };
          },
        },
      ]);
    },

    /** `x SIMILAR TO p ESCAPE e` is `x ~ similar_to_escape(p, e)`. */
    similarTail: (left: Expr, negated: boolean, position: number): Expr => {
      $.CONSUME(K.similar);
      $.CONSUME(K.to);
      const args = [$.SUBRULE(rules.expression, { ARGS: [POWER.like + 1, false] })];
      $.OPTION(() => {
        $.CONSUME(K.escape);
        args.push($.SUBRULE1(rules.expression, { ARGS: [POWER.like + 1, false] }));
      });
      const right = builtInCall('similar_to_escape', args, position);
      const operator = negated ? '!~' : '~';
      return { kind: 'binary', operator, schema: 'pg_catalog', left, right, position };
    },

    /** `x AT TIME ZONE z` is `timezone(z, x)`, and `x AT LOCAL` is `timezone(x)`. */
    atTimeZone: (operand: Expr): Expr => {
      const position = $.CONSUME(K.at).startOffset;
      const args = $.OR<Expr[]>([
        { ALT: () => ($.CONSUME(K.local), [operand]) },
        {
          ALT: () => {
            $.CONSUME(K.time);
            $.CONSUME(K.zone);
            return [$.SUBRULE(rules.expression, { ARGS: [POWER.at + 1, false] }), operand];
          },
        },
      ]);
      return builtInCall('timezone', args, position);
    },

    overlaps: (left: Expr): Expr => {
      const position = $.CONSUME(K.overlaps).startOffset;
      const right = $.SUBRULE(rules.expression, { ARGS: [POWER.operator + 1, false] });
      if ($.RECORDING_PHASE) return left;
      const ends = [periodOf($, left, 'left'), periodOf($, right, 'right')].flat();
      return builtInCall('overlaps', ends, position);
    },

    collateSuffix: (operand: Expr): Expr => {
      const position = $.CONSUME(K.collate).startOffset;
      const collation: QualifiedName = $.SUBRULE(nameRules.qualifiedName);
      return { kind: 'collate', operand, collation, position };
    },

    parenthesizedCondition: (): Expr => {
      $.CONSUME(T.LeftParen);
      const expr = $.SUBRULE(rules.expr);
      $.CONSUME(T.RightParen);
      return expr;
    },
  });

  forwardRules.expressionList = rules.expressionList;
  return rules;
}

/** Returns the binding power of the next token, or 0 if it is not an infix or postfix operator here. */
function infixPower($: Parser, isRestricted: boolean): number {
  const token = $.LA(1);
  const power = POWER_BY_TYPE[token.tokenTypeIdx];
  if (power === undefined) return wordPower($, token, isRestricted);
  if (!isRestricted) return power;
  if (power === POWER.is) return isDistinctNext($) ? power : NO_POWER;
  const isKeyword = power < POWER.is || power === POWER.like || power === POWER.collate;
  return isKeyword ? NO_POWER : power;
}

/**
 * Returns the binding power of a keyword that is an operator only together with the next token, such as NOT IN or
 * SIMILAR TO.
 */
function wordPower($: Parser, token: IToken, isRestricted: boolean): number {
  if (token.tokenType === K.operator) return $.isSecond(T.LeftParen) ? POWER.operator : 0;
  if (isRestricted) return NO_POWER;
  if (token.tokenType === K.not) return NEGATABLE.has($.LA(2).tokenType) ? POWER.like : 0;
  if (token.tokenType === K.similar) return $.isSecond(K.to) ? POWER.like : NO_POWER;
  return token.tokenType === K.at && ($.isSecond(K.time) || $.isSecond(K.local))
    ? POWER.at
    : NO_POWER;
}

function isDistinctNext($: Parser): boolean {
  const second = $.isSecond(K.not) ? $.LA(3) : $.LA(2);
  return $.isNext(K.is) && second.tokenType === K.distinct;
}

export function isQueryNext($: Parser): boolean {
  const type = $.LA(1).tokenType;
  return type === K.select || type === K.values || type === K.with || type === K.table;
}

function periodOf($: Parser, expr: Expr, side: string): readonly Expr[] {
  if (expr.kind === 'row' && expr.fields.length === 2) return expr.fields;
  const message = `wrong number of parameters on ${side} side of OVERLAPS expression`;
  const position = errorPosition($.source, expr.position);
  throw new SqlError(SQLSTATE.SYNTAX_ERROR, message, { position });
}

/** Returns the Unicode normalization form as a string literal. The default is NFC. */
export function normalFormOf(token: IToken | undefined, position: number): Expr {
  const value = token === undefined ? 'NFC' : token.image;
  return { kind: 'string', value, position: token?.startOffset ?? position };
}

/** Builds the call to a `pg_catalog` function that a special syntax stands for. */
export function builtInCall(name: string, args: readonly Expr[], position: number): Expr {
  return plainCall('pg_catalog', name, args, position);
}

/**
 * Returns the binding power that must not directly follow `node`, because its operator is non-associative. For example,
 * `a < b < c` is a syntax error.
 */
function nonAssociativePower(node: Expr): number {
  switch (node.kind) {
    case 'binary':
      return COMPARISONS.has(node.operator) && node.schema === undefined
        ? POWER.comparison
        : NO_POWER;
    case 'is distinct':
      return POWER.is;
    case 'between':
    case 'like':
      return POWER.like;
    default:
      return NO_POWER;
  }
}

const COMPARISONS: ReadonlySet<string> = new Set(['<', '>', '=', '<=', '>=', '<>']);
