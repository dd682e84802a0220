/**
 * Binds expressions. It resolves names to columns, literals to constants, and operators and functions to
 * implementations. Types follow PostgreSQL's rules (manual, chapter 10). Errors point at a position in the statement
 * text.
 */
import { collationFor, isReservedCollation } from '../../catalog/types/collations.ts';
import { must, unreachable } from '../../../base/assert.ts';
import type { ChainStep, Scalar } from '../../algebra/scalar.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { resolveUnary } from '../../functions/operators/operators.ts';
import type {
  BinaryOperation,
  Case,
  Collate,
  Expr,
  IsBoolean,
  LogicalOperation,
  NullIf,
  UnaryOperation,
} from '../../parser/ast/ast.ts';
import { BOOL, UNKNOWN, isArrayType, withoutDomain } from '../../types/sql-type.ts';
import { bindArray, bindArrayQuery, bindSubscripts } from './arrays.ts';
import type { BindContext } from '../bind-context.ts';
import { sharedCollation, withExplicitCollation, columnType } from './collations.ts';
import { bindGrouping } from '../queries/grouping-sets.ts';
import { bindCall, bindValueFunction } from '../calls/calls.ts';
import type { Placed } from './coerce.ts';
import {
  coerceArgument,
  coerceBoolean,
  coerceExplicit,
  constant,
  numberConstant,
  tryCoerce,
} from './coerce.ts';
import { bindIsJson } from '../json/json-constructors.ts';
import { bindInput, parsedInput } from '../json/json-formats.ts';
import type { ExprBinder } from './expr-binder.ts';
import { bindOperator } from './expr-binder.ts';
import {
  bindBetween,
  bindCommon,
  bindComparison,
  bindExists,
  bindInList,
  bindInSubquery,
  bindIsDistinct,
  bindIsNull,
  bindLike,
  bindQuantified,
  bindScalarSubquery,
} from './predicates.ts';
import type { Scope } from '../scope.ts';
import { withoutSetCalls } from '../calls/set-calls.ts';
import { bindRow, bindTypeName, bindWholeRow } from './rows.ts';
import { writtenAsRelabel } from '../written-forms.ts';
import { startOf } from '../start-of.ts';
import { bindColumnRef, bindField } from './fields.ts';
import { withDomainChecks } from './domain-values.ts';
import { BIT } from '../../types/modules/bit-string.ts';
import { isExtensionOperator } from '../../functions/extension-functions.ts';
import { rowVariable } from '../variables.ts';
import { withUserOperators } from '../calls/user-aggregates-operators.ts';
import { orderedType } from '../../types/text/collation.ts';
import { withCollation } from '../../algebra/collated.ts';
import { isXmlSerialize, signedNumber } from '../../parser/ast/nodes.ts';
import { threshold } from '../../../base/thresholds.ts';

const NO_SUBQUERIES: ReadonlyMap<string, string> = new Map([
  ['check constraints', 'check constraint'],
  ['DEFAULT expressions', 'DEFAULT expression'],
  ['partition bound', 'partition bound'],
]);
export class ExpressionBinder implements ExprBinder {
  readonly ctx: BindContext;
  readonly scope: Scope;
  #peeked: Map<Expr, Scalar> | undefined;

  constructor(ctx: BindContext, scope: Scope) {
    this.ctx = ctx;
    this.scope = scope;
  }

  within(scope: Scope, ctx = this.ctx): ExprBinder {
    return new ExpressionBinder(ctx, scope);
  }

  placed(expr: Expr): Placed {
    return { scalar: this.bind(expr), position: startOf(expr) };
  }

  /** Binds a boolean condition. `what` names the clause in error messages. */
  condition(expr: Expr, what: string): Scalar {
    const { ctx, scope } = this;
    const value = this.placed(expr);
    const condition = coerceBoolean(ctx, value, what);
    if (scope.setCalls?.isIn(condition) !== true) return condition;
    const message = `argument of ${what} must not return a set`;
    throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, value.position);
  }

  peek(expr: Expr): Scalar {
    const scalar = this.bind(expr);
    (this.#peeked ??= new Map()).set(expr, scalar);
    return scalar;
  }

  bind(expr: Expr): Scalar {
    const { ctx } = this;
    const peeked = this.#peeked?.get(expr);
    if (peeked !== undefined) {
      this.#peeked?.delete(expr);
      return peeked;
    }
    switch (expr.kind) {
      case 'number':
        return numberConstant(ctx, expr);
      case 'string':
        return constant(UNKNOWN, expr.value);
      case 'boolean':
        return constant(BOOL, expr.value);
      case 'null':
        return constant(UNKNOWN, null);
      case 'parameter':
        return this.#parameter(expr.index, expr.position);
      case 'column ref':
        return bindColumnRef(this, expr);
      case 'unary':
        return withUserOperators(this, expr, () => this.#unary(expr));
      case 'binary':
        return withUserOperators(this, expr, () => this.#binary(expr));
      case 'not':
        return {
          kind: 'not',
          type: BOOL,
          operand: this.condition(expr.operand, 'NOT'),
        };
      case 'and':
      case 'or':
        return this.#logical(expr);
      case 'cast':
        return this.#cast(expr);
      case 'collate':
        return this.#collate(expr);
      default:
        return this.#bindPredicate(expr);
    }
  }

  #bindPredicate(expr: Exclude<Expr, { kind: SimpleKinds }>): Scalar {
    const { ctx } = this;
    switch (expr.kind) {
      case 'is null':
        return bindIsNull(this, expr);
      case 'is boolean':
        return this.#isBoolean(expr);
      case 'is distinct':
        return bindIsDistinct(this, expr);
      case 'is json':
        return bindIsJson(this, expr);
      case 'json format':
        return parsedInput(ctx, bindInput(this, expr));
      case 'between':
        return bindBetween(this, expr);
      case 'in list':
        return ctx.repeated.bind(() => bindInList(this, expr), comparisonsIn);
      case 'in subquery':
        this.#refuseSubquery(expr);
        return bindInSubquery(this, expr);
      case 'like':
        return bindLike(this, expr);
      case 'quantified':
        if (expr.right.kind === 'query') this.#refuseSubquery(expr);
        return bindQuantified(this, expr);
      case 'exists':
        this.#refuseSubquery(expr);
        return bindExists(this, expr.query);
      case 'scalar subquery':
        this.#refuseSubquery(expr);
        return bindScalarSubquery(this, expr);
      case 'case':
        return withoutSetCalls(this, 'CASE', () => this.#case(expr));
      case 'coalesce': {
        const { type, scalars } = withoutSetCalls(this, 'COALESCE', () =>
          bindCommon(this, expr.operands, 'COALESCE'),
        );
        return { kind: 'coalesce', type, operands: scalars };
      }
      case 'greatest':
      case 'least': {
        const { kind } = expr;
        const { type, scalars } = bindCommon(this, expr.operands, kind.toUpperCase());
        const collation = sharedCollation(ctx, scalars);
        const ordered = scalars.map((scalar) => withCollation(scalar, collation));
        return { kind, type: collation ? orderedType(type, collation) : type, operands: ordered };
      }
      case 'nullif':
        return this.#nullIf(expr);
      case 'array':
        return bindArray(this, expr);
      case 'array subquery':
        this.#refuseSubquery(expr);
        return bindArrayQuery(this, expr);
      case 'subscript':
        return bindSubscripts(this, expr);
      case 'star ref':
        return (
          rowVariable(ctx, this.scope, expr.qualifier) ??
          bindWholeRow(ctx, this.scope.table(ctx, expr.qualifier, expr.position), expr.position)
        );
      case 'field':
        return bindField(this, expr);
      case 'row':
        return bindRow(this, expr);
      case 'function call':
        if (expr.json?.source !== undefined) this.#refuseSubquery(expr);
        return bindCall(this, expr);
      case 'grouping':
        return bindGrouping(this, expr);
      case 'sql value function':
        return bindValueFunction(this, expr);
      case 'bit string': {
        const scalar = constant(UNKNOWN, expr.base + expr.digits);
        return coerceExplicit(this.ctx, { scalar, position: expr.position }, BIT, expr.position);
      }
      case 'default': {
        const message = 'DEFAULT is not allowed in this context';
        throw this.ctx.error(SQLSTATE.SYNTAX_ERROR, message, expr.position);
      }
      default:
        return unreachable(expr);
    }
  }

  #parameter(number: number, position: number): Scalar {
    const { ctx } = this;
    const index = number - 1;
    if (ctx.variables === undefined) {
      const type = ctx.parameters.typeOf(index);
      // The client may have declared the parameter with a domain type, whose constraints must be checked.
      return withDomainChecks(ctx, { kind: 'parameter', type, index }, type);
    }
    const found = ctx.variables.named([`$${number}`]);
    if (found !== undefined) return found;
    throw ctx.error(SQLSTATE.UNDEFINED_PARAMETER, `there is no parameter $${number}`, position);
  }

  /** Rejects a subquery in a check constraint, a default expression or a partition bound. */
  #refuseSubquery({ position }: Expr): void {
    const place = NO_SUBQUERIES.get(this.scope.clause);
    if (place !== undefined) throw this.ctx.refused(`cannot use subquery in ${place}`, position);
  }

  #cast({ operand, type: name, position }: Extract<Expr, { kind: 'cast' }>): Scalar {
    const { ctx } = this;
    const type = bindTypeName(ctx, name);
    ctx.notes?.type(name, type);
    if (operand.kind === 'array' && isArrayType(type)) {
      const array = bindArray(this, operand, withoutDomain(type));
      return type.domain === undefined ? array : withDomainChecks(ctx, array, type);
    }
    const scalar = operand.kind === 'row' ? bindRow(this, operand, type) : this.bind(operand);
    const placed = { scalar, position: startOf(operand) };
    const value =
      (isXmlSerialize(operand) ? tryCoerce(ctx, placed, type, 'assignment') : undefined) ??
      coerceExplicit(ctx, placed, type, position);
    return ctx.isInGroupingSets ? writtenAsRelabel(value, scalar) : value;
  }

  #unary(expr: UnaryOperation): Scalar {
    const { ctx } = this;
    const signed = signedNumber(expr);
    if (signed !== undefined) return numberConstant(ctx, signed.literal, signed.isNegative);
    const operand = this.placed(expr.operand);
    const operator = ctx.at(expr.position, () => resolveUnary(expr.operator, operand.scalar.type));
    ctx.observer?.call('operator', expr.operator, [operator.argType]);
    return {
      kind: 'unary',
      type: operator.resultType,
      operator,
      operand: coerceArgument(ctx, operand, operator.argType),
    };
  }

  #binary(expr: BinaryOperation): Scalar {
    const chain: BinaryOperation[] = [];
    let first: Expr = expr;
    for (; first.kind === 'binary'; first = first.left) {
      const isOfSystem = first.schema === undefined || first.schema === 'pg_catalog';
      if (!isOfSystem && !isExtensionOperator(first.operator)) {
        if (first !== expr) break;
        throw this.ctx.refused(
          'operators qualified with a schema other than pg_catalog are not supported',
          first.position,
        );
      }
      if (first !== expr && this.ctx.catalog.overloadsSystem?.(first.operator) === true) break;
      // The result of `#=` needs a domain check, which a step of a chain cannot have.
      if (first.operator === '#=') break;
      chain.push(first);
    }
    if (chain.length < CHAIN_MIN.value)
      return bindComparison(this, expr.operator, expr, expr.position);
    return this.#chain(chain.reverse());
  }

  #chain(chain: readonly BinaryOperation[]): Scalar {
    const [innermost, ...rest] = chain;
    const first = this.bind(must(innermost));
    const position = startOf(must(innermost));
    let { type } = first;
    const steps = rest.map((operation): ChainStep => {
      const before = tested({ scalar: { ...first, type }, position });
      const operands = { left: before, right: this.placed(operation.right) };
      const bound = bindOperator(this.ctx, operation.operator, operands, operation.position);
      ({ type } = bound);
      const cast = bound.left.kind === 'cast' ? bound.left.cast : undefined;
      return { operator: bound.operator, cast, right: bound.right };
    });
    return { kind: 'chain', type, first, steps };
  }

  #logical(expr: LogicalOperation): Scalar {
    const { kind } = expr;
    const operands = expr.operands.map((operand) => this.condition(operand, kind.toUpperCase()));
    return { kind, type: BOOL, operands };
  }

  #isBoolean(expr: IsBoolean): Scalar {
    const { value, negated } = expr;
    const word = value === undefined ? 'UNKNOWN' : String(value).toUpperCase();
    const what = `IS ${negated ? 'NOT ' : ''}${word}`;
    const operand = this.condition(expr.operand, what);
    if (value === undefined) return { kind: 'is null', type: BOOL, operand, negated };
    return { kind: 'is boolean', type: BOOL, operand, value, negated };
  }

  #case(expr: Case): Scalar {
    const { ctx } = this;
    const operand = expr.operand === undefined ? undefined : this.placed(expr.operand);
    const isPlain = operand === undefined || PLAIN.has(operand.scalar.kind);
    const left =
      operand === undefined || isPlain ? operand : tested(operand, columnType(ctx, operand.scalar));
    const whens = expr.branches.map(({ when }) => {
      if (left === undefined) return this.condition(when, 'CASE/WHEN');
      const right = this.placed(when);
      return bindOperator(ctx, '=', { left, right }, when.position);
    });
    const { otherwise } = expr;
    const results = expr.branches.map(({ then }) => then);
    const { type, scalars } = bindCommon(
      this,
      otherwise === undefined ? results : [otherwise, ...results],
      'CASE',
    );
    const thens = otherwise === undefined ? scalars : scalars.slice(1);
    return {
      kind: 'case',
      type,
      operand: isPlain ? undefined : operand.scalar,
      branches: whens.map((when, i) => ({ when, then: must(thens[i]) })),
      otherwise: otherwise === undefined ? constant(type, null) : must(scalars[0]),
    };
  }

  #nullIf(expr: NullIf): Scalar {
    const { ctx } = this;
    const left = this.placed(expr.left);
    const right = this.placed(expr.right);
    const { operator, ...operands } = bindOperator(ctx, '=', { left, right }, expr.position);
    return { ...operands, kind: 'nullif', type: operands.left.type, operator };
  }

  #collate(expr: Collate): Scalar {
    const { scalar } = this.placed(expr.operand);
    const { ctx } = this;
    const { schema, name } = expr.collation;
    const isOfSystem = schema === 'pg_catalog' || isReservedCollation(name);
    const made = isOfSystem ? undefined : ctx.catalog.collation(schema, name);
    const found = ctx.at(expr.position, () => collationFor(name, scalar.type, made));
    ctx.notes?.collation(expr.collation, found);
    const value = withExplicitCollation(ctx, scalar, found, expr.position);
    return ctx.isInGroupingSets ? writtenAsRelabel(value, scalar) : value;
  }
}

/** This many consecutive left-associative operators become a flat `ChainScalar` instead of a tree. */
const CHAIN_MIN = threshold('expression-binder.CHAIN_MIN', 50, 2);

/** Kinds of expression that are cheap to evaluate repeatedly and have no side effects. */
const PLAIN: ReadonlySet<Scalar['kind']> = new Set(['constant', 'parameter', 'column']);

function tested({ scalar, position }: Placed, type = scalar.type): Placed {
  return { scalar: { kind: 'tested', type }, position };
}

type SimpleKinds =
  | 'number'
  | 'string'
  | 'boolean'
  | 'null'
  | 'parameter'
  | 'column ref'
  | 'unary'
  | 'binary'
  | 'not'
  | 'and'
  | 'or'
  | 'cast'
  | 'collate';

/** Returns the number of comparisons that an IN list was expanded to. */
function comparisonsIn(bound: Scalar): number {
  if (bound.kind === 'not') return comparisonsIn(bound.operand);
  return bound.kind === 'and' || bound.kind === 'or' ? bound.operands.length : 1;
}
