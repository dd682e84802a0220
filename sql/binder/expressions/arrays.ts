/**
 * Binds array expressions: ARRAY[...], ARRAY(query), subscripts, and comparisons with ANY or ALL elements of an array.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { resolveArrayGathering } from '../../functions/aggregates/aggregates.ts';
import { arrayOfArrays } from '../../functions/arrays/array-concatenation.ts';
import type { ScalarImpl } from '../../functions/function-types.ts';
import { noArrayType } from '../../functions/polymorphic-types.ts';
import type { Range } from '../../functions/arrays/subscripts.ts';
import { elementAt, sliceOf, withElementAt, withSlice } from '../../functions/arrays/subscripts.ts';
import type { TargetColumn } from '../../parser/ast/ast-change.ts';
import type { Expr, Subscript, Subscripted } from '../../parser/ast/ast.ts';
import {
  EMPTY_ARRAY,
  MAX_DIMENSIONS,
  listArray,
  tooManyDimensions,
} from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { resolveOperator } from '../calls/native-operators.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { CHAR, BOOL, INT4, elementOf, isArrayType, isUnknown } from '../../types/sql-type.ts';
import { arrayOf, displayName } from '../../types/type-registry.ts';
import { collatedOperator, withCollationOf } from './collations.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { callOf } from '../calls/call-of.ts';
import type { Placed } from './coerce.ts';
import { coerceArgument, coerceCommon, coerceExplicit, tryCoerce } from './coerce.ts';
import type { ExprBinder } from './expr-binder.ts';
import { bindJsonAssignment, bindJsonSubscripts } from './jsonb-subscripts.ts';
import { bindCustomSubscript, customSubscriptsOf } from './custom-subscripts.ts';

type ArrayExpr = Extract<Expr, { kind: 'array' }>;
type MaybeArray = ArrayValue | null;

/**
 * Binds an ARRAY[...] constructor. `wanted` is the type of an enclosing cast, which is applied to each element
 * separately.
 */
export function bindArray(binder: ExprBinder, expr: ArrayExpr, wanted?: SqlType): Scalar {
  const { ctx } = binder;
  const { elements, position } = expr;
  if (wanted === undefined && elements.length === 0) {
    throw ctx.error(
      SQLSTATE.INDETERMINATE_DATATYPE,
      'cannot determine type of empty array',
      position,
      { hint: 'Explicitly cast to the desired type, for example ARRAY[]::integer[].' },
    );
  }
  const members = elements.map((element): Placed => {
    if (element.kind !== 'array') return binder.placed(element);
    return { scalar: bindArray(binder, element, wanted), position: element.position };
  });
  const isNested = members.some(({ scalar: { type } }) => type.name === 'array' && !type.domain);
  const common =
    wanted === undefined
      ? coerceCommon(ctx, members, 'ARRAY')
      : coerceMembers(binder, members, isNested ? wanted : elementOf(wanted));
  if (wanted !== undefined && wanted.name !== 'array') return vectorOf(wanted, common.scalars);
  const type = isNested ? common.type : arrayOf(common.type);
  if (type === undefined) {
    throw noArrayType(common.type).at(ctx.text, position);
  }
  const impl: ScalarImpl = isNested
    ? (args) => arrayOfArrays(args as readonly (ArrayValue | null)[])
    : (args) => listArray(args);
  return callOf('array', type, common.scalars, impl, false);
}

/** Builds an `int2vector` or `oidvector`. These types cannot be empty or contain NULL. */
function vectorOf(type: SqlType, elements: readonly Scalar[]): Scalar {
  const impl: ScalarImpl = (args) => {
    if (args.length > 0 && !args.includes(null)) return listArray(args, 0);
    const message = `array is not a valid ${type.name}`;
    throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
  };
  return callOf('array', type, elements, impl, false);
}

function coerceMembers(
  { ctx }: ExprBinder,
  members: readonly Placed[],
  type: SqlType,
): { readonly type: SqlType; readonly scalars: readonly Scalar[] } {
  const scalars = members.map((member) => coerceExplicit(ctx, member, type, member.position));
  return { type, scalars };
}

/** Binds ARRAY(query), which collects the query's rows into an array in their order. */
export function bindArrayQuery(
  { ctx, scope }: ExprBinder,
  { query, position }: Extract<Expr, { kind: 'array subquery' }>,
): Scalar {
  const { rel, columns } = ctx.bindQuery(query, scope);
  const [column] = columns;
  if (column === undefined || columns.length > 1) {
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, 'subquery must return only one column', position);
  }
  const gathering = ctx.at(position, () => resolveArrayGathering(column.type));
  const final: typeof gathering.final = (state, context) =>
    gathering.final(state, context) ?? EMPTY_ARRAY;
  const result = ctx.newColumn(
    'array',
    withCollationOf(ctx, gathering.resultType, [columnScalar(column)]),
  );
  const call = {
    column: result,
    aggregate: { ...gathering, name: 'array', final },
    args: [columnScalar(column)],
    filter: undefined,
    isDistinct: false,
    orderBy: [],
  };
  return {
    kind: 'subquery',
    mode: 'scalar',
    type: result.type,
    query: { kind: 'aggregate', input: rel, groupBy: [], calls: [call] },
    column: columnScalar(result),
    comparisons: [],
  };
}

/** Binds a subscript expression. If one subscript is a slice, all are: `a[2:3][4]` means `a[2:3][1:4]`. */
export function bindSubscripts(binder: ExprBinder, expr: Subscripted): Scalar {
  return subscriptsOf(binder, binder.placed(expr.operand), expr);
}

export function subscriptsOf(
  binder: ExprBinder,
  { scalar: operand, position: start }: Placed,
  { subscripts, position }: Pick<Subscripted, 'subscripts' | 'position'>,
): Scalar {
  const { ctx } = binder;
  const { type } = operand;
  if (type.name === 'jsonb') return bindJsonSubscripts(binder, operand, subscripts);
  const own = customSubscriptsOf(type);
  if (own !== undefined) return bindCustomSubscript(binder, own, { whole: operand }, subscripts);
  if (type.name === 'name' && subscripts.length === 1 && !subscripts.some((s) => s.isSlice)) {
    // PostgreSQL allows subscripts on the `name` type, which it treats as a zero-based array of bytes.
    return callOf(
      'subscript',
      CHAR,
      [operand, ...bindBounds(binder, subscripts)],
      ([value, at]) => {
        const bytes = Buffer.from(value as string, 'utf8');
        return bytes[at as number] ?? 0;
      },
    );
  }
  checkSubscripts(ctx, type, subscripts, { operand: start, position });
  const args = [operand, ...bindBounds(binder, subscripts)];
  if (!subscripts.some(({ isSlice }) => isSlice)) {
    return callOf('subscript', elementOf(type), args, ([array, ...indexes]) =>
      elementAt(array as ArrayValue, indexes as number[]),
    );
  }
  const array = arrayOf(elementOf(type)) ?? type;
  const name = `slice ${subscripts.map(shapeOf).join('')}`;
  return callOf(name, array, args, ([value, ...numbers]) =>
    sliceOf(value as ArrayValue, rangesOf(subscripts, numbers as number[])),
  );
}

/** Returns the type of a value assigned to a subscripted part of a column, such as an array element or slice. */
export function partType(
  ctx: BindContext,
  type: SqlType,
  { subscripts, position }: TargetColumn,
): SqlType {
  if (type.name === 'jsonb') return type;
  const own = customSubscriptsOf(type);
  if (own !== undefined) return own.part;
  checkSubscripts(ctx, type, subscripts, { operand: position, position });
  return subscripts.some(({ isSlice }) => isSlice) ? type : elementOf(type);
}

/** Returns an expression for `whole` with its subscripted part replaced by `part`. */
export function bindSubscriptAssignment(
  binder: ExprBinder,
  whole: Scalar,
  { subscripts }: TargetColumn,
  part: Scalar,
): Scalar {
  if (whole.type.name === 'jsonb') return bindJsonAssignment(binder, whole, subscripts, part);
  const own = customSubscriptsOf(whole.type);
  if (own !== undefined) return bindCustomSubscript(binder, own, { whole, part }, subscripts);
  const args = [whole, part, ...bindBounds(binder, subscripts)];
  const name = `write ${subscripts.map(shapeOf).join('')}`;
  const impl: ScalarImpl = subscripts.some(({ isSlice }) => isSlice)
    ? ([array, source, ...numbers]) =>
        withSlice(
          array as MaybeArray,
          rangesOf(subscripts, requireNonNullBounds(numbers)),
          source as MaybeArray,
        )
    : ([array, element = null, ...indexes]) =>
        withElementAt(array as MaybeArray, requireNonNullBounds(indexes), element);
  return callOf(name, whole.type, args, impl, false);
}

export function requireNonNullBounds(bounds: readonly (Datum | undefined)[]): readonly number[] {
  if (!bounds.includes(null)) return bounds as readonly number[];
  const message = 'array subscript in assignment must not be null';
  throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
}

function checkSubscripts(
  ctx: BindContext,
  type: SqlType,
  subscripts: readonly Subscript[],
  at: { readonly operand: number; readonly position: number },
): void {
  if (!isArrayType(type)) {
    const message = `cannot subscript type ${displayName(type)} because it does not support subscripting`;
    throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, at.operand);
  }
  if (subscripts.length > MAX_DIMENSIONS) {
    throw tooManyDimensions(subscripts.length).at(ctx.text, at.position);
  }
}

function bindBounds(binder: ExprBinder, subscripts: readonly Subscript[]): readonly Scalar[] {
  return subscripts
    .flatMap(({ lower, upper }) => [lower, upper])
    .filter((bound) => bound !== undefined)
    .map((bound) => bindBound(binder, bound));
}

function bindBound(binder: ExprBinder, bound: Expr): Scalar {
  const placed = binder.placed(bound);
  const index = tryCoerce(binder.ctx, placed, INT4, 'assignment');
  if (index !== undefined) return index;
  const message = 'array subscript must have type integer';
  throw binder.ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, placed.position);
}

/**
 * Encodes which bounds a subscript has. It goes into the call's name, so that `a[i:]` and `a[:i]` are different
 * expressions.
 */
function shapeOf({ isSlice, lower, upper }: Subscript): string {
  if (!isSlice) return '[i]';
  return `[${lower === undefined ? '' : 'i'}:${upper === undefined ? '' : 'i'}]`;
}

function rangesOf(subscripts: readonly Subscript[], numbers: readonly number[]): readonly Range[] {
  let at = 0;
  return subscripts.map(({ isSlice, lower, upper }) => ({
    lower: isSlice ? (lower === undefined ? undefined : numbers[at++]) : 1,
    upper: upper === undefined ? undefined : numbers[at++],
  }));
}

interface Elements {
  readonly left: Placed;
  readonly array: Placed;
  readonly symbol: string;
  readonly quantifier: 'any' | 'all';
  readonly position: number;
}

/** Binds `left op ANY (array)` or `left op ALL (array)`. */
export function bindArrayComparison({ ctx }: ExprBinder, elements: Elements): Scalar {
  const { left, array, symbol, quantifier, position } = elements;
  const { type } = array.scalar;
  if (!isUnknown(type) && !isArrayType(type)) {
    const message = 'op ANY/ALL (array) requires array on right side';
    throw ctx.error(SQLSTATE.WRONG_OBJECT_TYPE, message, position);
  }
  const element = isUnknown(type) ? type : elementOf(type);
  const operator = resolveOperator(ctx, symbol, [left.scalar.type, element], position);
  if (operator.resultType.oid !== BOOL.oid) {
    const message = 'op ANY/ALL (array) requires operator to yield boolean';
    throw ctx.error(SQLSTATE.WRONG_OBJECT_TYPE, message, position);
  }
  // If the operator's right operand type is itself an array, there is no array of that type. The given array then fits
  // only if its elements are of a domain over that type.
  const wanted =
    arrayOf(operator.rightType) ?? (element.oid === operator.rightType.oid ? type : undefined);
  if (wanted === undefined) {
    throw noArrayType(operator.rightType).at(ctx.text, position);
  }
  const collated = collatedOperator(ctx, operator, [
    coerceArgument(ctx, left, operator.leftType),
    coerceArgument(ctx, array, wanted),
  ]);
  return {
    kind: 'quantified',
    type: BOOL,
    operator: collated.operator,
    quantifier,
    left: collated.operands[0],
    right: collated.operands[1],
  };
}
