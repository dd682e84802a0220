/**
 * Rewrites an expression into the form that PostgreSQL shows, in which literals have types and implicit casts are
 * written out: `name = 'x'` becomes `name::text = 'x'::text`. BETWEEN, IN and LIKE become operators. The result has the
 * same meaning, so it also serves to compare a definition with one that has passed through a dump.
 */
import { RELATIVE_TIME } from './stored-literals.ts';
import { must } from '../../../base/assert.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { writtenType } from '../../catalog/types/type-names.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type {
  Between,
  Cast,
  Expr,
  FunctionCall,
  InList,
  StringLiteral,
} from '../../parser/ast/ast.ts';
import { hasQuery, isXmlSerialize, signedNumber } from '../../parser/ast/nodes.ts';
import { SEQUENCE_FUNCTIONS } from '../../parser/names/relation-names.ts';
import { parseExpression } from '../../parser/parse.ts';
import { findCast } from '../../types/casts/casts.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { containsObjectNames, typeOid, withoutDomain, withModifier } from '../../types/sql-type.ts';
import { decodeText, encodeText } from '../../types/text-format.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { ExpressionBinder } from './expression-binder.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';

/** PostgreSQL has operators for every pair of types within each group, so their operands need no casts. */
const MIXED_OPERANDS: readonly (readonly string[])[] = [
  ['int2', 'int4', 'int8'],
  ['float4', 'float8'],
  ['date', 'timestamp', 'timestamptz'],
  ['name', 'text'],
];

/** Functions whose arguments from this index on can have any type, or are part of their syntax. */
const FIRST_UNTYPED: readonly (readonly [RegExp, number])[] = [
  [/^(concat|jsonb?_build_\w+|num_(non)?nulls|pg_typeof|xml\w+)$/u, 0],
  [/^(concat_ws|format)$/u, 1],
];

/**
 * For display, constants are written in `format`, and literals that each session evaluates remain as they are. Without
 * `format`, the result is for comparison, and those literals get the values that the binder's settings give them.
 * Returns `expr` itself if it has a subquery or names an object that the binder cannot see.
 */
export function withExplicitCasts(
  { ctx, scope }: Pick<ExpressionBinder, 'ctx' | 'scope'>,
  expr: Expr,
  format?: FormatContext,
): Expr {
  if (hasQuery(expr)) return expr;
  try {
    const binder = new RecordingBinder(ctx, scope);
    const explicit = new CastWriter(binder, format).rewrite(expr);
    // A dump must load, so the result is checked.
    return binder.bind(explicit).type.oid === binder.bind(expr).type.oid ? explicit : expr;
  } catch (error) {
    if (error instanceof SqlError) return expr;
    throw error;
  }
}

/** Binds each node once, however often it is asked for. */
class RecordingBinder extends ExpressionBinder {
  readonly #bound = new Map<Expr, Scalar>();

  override bind(expr: Expr): Scalar {
    const scalar = this.#bound.get(expr) ?? super.bind(expr);
    this.#bound.set(expr, scalar);
    return scalar;
  }
}

class CastWriter {
  readonly #binder: ExpressionBinder;
  readonly #format: FormatContext | undefined;

  constructor(binder: ExpressionBinder, format: FormatContext | undefined) {
    this.#binder = binder;
    this.#format = format;
  }

  rewrite(expr: Expr): Expr {
    const scalar = this.#binder.bind(expr);
    const { type } = scalar;
    if (scalar.kind === 'chain') return expr;
    if (scalar.kind === 'constant' && signedNumber(expr) !== undefined)
      return constantOf(encodeText(type, scalar.value, DEFAULT_FORMAT), type);
    switch (expr.kind) {
      case 'binary':
      case 'is distinct':
      case 'nullif':
        return { ...expr, ...this.#operands(expr.left, expr.right, scalar) };
      case 'quantified':
        return { ...expr, ...this.#operands(expr.left, expr.right as Expr, scalar) };
      case 'and':
      case 'or':
      case 'coalesce':
      case 'greatest':
      case 'least':
        return { ...expr, operands: expr.operands.map((each) => this.#as(each, type)) };
      case 'unary':
      case 'not':
      case 'is null':
      case 'is boolean':
      case 'collate':
        return { ...expr, operand: this.rewrite(expr.operand) };
      case 'array':
        return { ...expr, elements: expr.elements.map((each) => this.#as(each, type.element)) };
      case 'case':
        return {
          ...expr,
          branches: expr.branches.map((branch) => ({
            ...branch,
            when: this.rewrite(branch.when),
            then: this.#as(branch.then, type),
          })),
          otherwise: this.#as(expr.otherwise ?? { kind: 'null', position: 0 }, type),
        };
      case 'like': {
        if (expr.escape !== undefined) return expr;
        const symbol = `${expr.negated ? '!' : ''}~~${expr.caseInsensitive ? '*' : ''}`;
        return this.rewrite(binary(symbol, expr.operand, expr.pattern));
      }
      case 'between':
        return expr.symmetric ? expr : this.rewrite(comparisonsOf(expr));
      case 'in list':
        return this.#inList(expr, scalar);
      case 'cast':
        return this.#cast(expr, type);
      case 'function call':
        return this.#call(expr, scalar);
      default:
        return expr;
    }
  }

  /** Rewrites an expression that its parent has coerced to `to`. */
  #as(expr: Expr, to: SqlType | undefined): Expr {
    if (to === undefined || isAnonymous(to)) return this.rewrite(expr);
    if (expr.kind === 'string') return this.#literal(expr, to);
    if (expr.kind === 'null') return castTo(expr, to);
    const from = this.#binder.bind(expr).type;
    const isCast =
      typeOid(from) !== typeOid(to) && findCast(withoutDomain(from), to, 'implicit') !== undefined;
    return isCast ? castTo(this.rewrite(expr), to) : this.rewrite(expr);
  }

  #literal(literal: StringLiteral, type: SqlType): Expr {
    const typed = castTo(literal, type);
    if (containsObjectNames(type)) return typed;
    const keepsText = this.#format !== undefined || RELATIVE_TIME.test(literal.value);
    if (keepsText && this.#binder.bind(typed).kind !== 'constant') return typed;
    const value = decodeText(withModifier(type, -1), literal.value, this.#binder.ctx.evalContext);
    return constantOf(encodeText(type, value, this.#format ?? DEFAULT_FORMAT), type);
  }

  #operands(left: Expr, right: Expr, scalar: Scalar): { left: Expr; right: Expr } {
    const [a, b] = [left, right].map((each) => {
      const { type } = this.#binder.bind(each);
      return (type.element ?? type).name;
    });
    const isMixed =
      a !== b && MIXED_OPERANDS.some((group) => group.includes(must(a)) && group.includes(must(b)));
    if (isMixed || !('left' in scalar) || left.kind === 'row')
      return { left: this.rewrite(left), right: this.rewrite(right) };
    return { left: this.#as(left, scalar.left.type), right: this.#as(right, scalar.right.type) };
  }

  #inList(expr: InList, scalar: Scalar): Expr {
    const { operand, items, negated, position } = expr;
    const operator = negated ? '<>' : '=';
    const [only] = items;
    if (only !== undefined && items.length === 1)
      return this.rewrite(binary(operator, operand, only));
    if (scalar.kind !== 'in' || scalar.operand.type.element !== undefined) return expr;
    const { type } = must(scalar.items[0]);
    const array: Expr = {
      kind: 'array',
      elements: items.map((item) => castTo(item, type)),
      position,
    };
    const quantifier = negated ? 'all' : 'any';
    return this.rewrite({
      kind: 'quantified',
      operator,
      schema: undefined,
      left: operand,
      quantifier,
      right: array,
      position,
    });
  }

  #cast(expr: Cast, type: SqlType): Expr {
    const { operand } = expr;
    if (isAnonymous(type) || containsObjectNames(type)) return expr;
    // A constructor takes the types of its parts from the cast.
    if (operand.kind === 'row' || operand.kind === 'array') return expr;
    const isPlain = type.modifier < 0 && type.domain === undefined;
    if (
      operand.kind === 'string' &&
      !isPlain &&
      type.name === 'interval' &&
      type.domain === undefined
    ) {
      // The fields of an interval type decide what its literal means, so the cast keeps them.
      const value = decodeText(type, operand.value, this.#binder.ctx.evalContext);
      const text = encodeText(type, value, this.#format ?? DEFAULT_FORMAT);
      return { ...expr, operand: { ...operand, value: text } };
    }
    if (operand.kind === 'string' || operand.kind === 'null')
      return isPlain ? this.#as(operand, type) : expr;
    const from = this.#binder.bind(operand).type;
    const inner = this.rewrite(operand);
    if (!isPlain || isXmlSerialize(operand)) return { ...expr, operand: inner };
    return typeOid(from) === typeOid(type) && from.modifier < 0 ? inner : castTo(inner, type);
  }

  #call(expr: FunctionCall, scalar: Scalar): Expr {
    const { name, args, argNames, json } = expr;
    if (json !== undefined || SEQUENCE_FUNCTIONS.has(name)) return expr;
    const isPositional =
      scalar.kind === 'call' &&
      scalar.args.length === args.length &&
      argNames.every((each) => each === undefined);
    const count = FIRST_UNTYPED.find(([names]) => names.test(name))?.[1];
    const typed =
      isPositional && scalar.fn.routine?.parameters.some(({ mode }) => mode === 'variadic') !== true
        ? scalar.args.slice(0, count)
        : [];
    return { ...expr, args: args.map((arg, i) => this.#as(arg, typed[i]?.type)) };
  }
}

function isAnonymous(type: SqlType): boolean {
  const { name, relation } = type.element ?? type;
  return name === 'unknown' || (name === 'record' && relation === undefined);
}

/** Writes a constant without a cast if the parser would give it the same type. */
function constantOf(text: string, type: SqlType): Expr {
  const name = type.domain === undefined ? type.name : undefined;
  if (name === 'bool') return { kind: 'boolean', value: text === 't', position: 0 };
  const isInteger = name === 'int4';
  const isBare = isInteger ? !text.startsWith('-') : name === 'numeric' && /^\d+\./u.test(text);
  if (isBare) return { kind: 'number', text, isInteger, position: 0 };
  return castTo({ kind: 'string', value: text, position: 0 }, type);
}

function castTo(operand: Expr, type: SqlType): Expr {
  // Without a length, the keywords `character` and `bit` would mean length 1.
  const name = writtenType(type)
    .replace(/^character(?=\[|$)/u, 'bpchar')
    .replace(/^bit(?=\[|$)/u, '"bit"');
  return { ...(parseExpression(`NULL::${name}`) as Cast), operand };
}

function binary(operator: string, left: Expr, right: Expr): Expr {
  return { kind: 'binary', operator, schema: undefined, left, right, position: left.position };
}

function comparisonsOf({ operand, low, high, negated, position }: Between): Expr {
  const operands = [
    binary(negated ? '<' : '>=', operand, low),
    binary(negated ? '>' : '<=', operand, high),
  ];
  return { kind: negated ? 'or' : 'and', operands, position };
}
