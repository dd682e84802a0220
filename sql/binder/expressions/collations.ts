/**
 * Derives the collation of an expression (PostgreSQL manual, section 24.2.2). Where text is ordered, the expression is
 * wrapped in a `collate` node whose type specifies how values compare. So are the operands of an equality in a
 * nondeterministic collation, which keeps the optimizer from replacing one with the other.
 */
import type { CollateScalar, Scalar } from '../../algebra/scalar.ts';
import { operandsOf } from '../../algebra/walk.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { BinaryOperator, ResolvedFunction } from '../../functions/function-types.ts';
import type { TypeCollation, Collation } from '../../types/text/collation.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { COMPARISONS } from '../../types/comparisons.ts';
import type { SetCallRel } from '../../algebra/rel.ts';
import {
  C_ORDER,
  activeCollation,
  orderedType,
  holdsText,
  definitionOfCollation,
  isDefaultCollation,
  ownCollation,
  isCollatable,
  isNondeterministic,
  isSameCollation,
} from '../../types/text/collation.ts';
import { withCollation } from '../../algebra/collated.ts';
import {
  operatorInCollation,
  functionInCollation,
  refusedMatcher,
  dependsOnCollation,
  isMatcher,
  setFunctionInCollation,
} from '../../functions/text/collated-calls.ts';
import { withoutCollation } from '../../types/sql-type.ts';

/**
 * Collation derivations, from weakest to strongest. Two different explicit collations are an error. Two different
 * implicit ones are a `conflict`, which is an error only where a collation is needed. The type `name` has the collation
 * `C`, which any column's collation overrides.
 */
type Strength = 'none' | 'name' | 'implicit' | 'conflict' | 'explicit';
const STRENGTHS: readonly Strength[] = ['none', 'name', 'implicit', 'conflict', 'explicit'];

interface DerivedCollation {
  readonly strength: Strength;
  readonly collation: TypeCollation | undefined;
  /** Position in the statement text that the collation comes from, or -1. */
  readonly position: number;
  /** For a conflict, the collation that was found first. */
  readonly other?: TypeCollation | undefined;
}

const NONE: DerivedCollation = { strength: 'none', collation: undefined, position: -1 };

function derive(ctx: BindContext, scalar: Scalar): DerivedCollation {
  if (!isCollatable(scalar.type)) return NONE;
  const collation = ownCollation(scalar.type);
  if (collation?.isExplicit === true) {
    return { strength: 'explicit', collation, position: collation.position ?? -1 };
  }
  const position = scalar.kind === 'column' ? scalar.position : -1;
  const own: DerivedCollation =
    collation === undefined || isDefaultCollation(collation)
      ? NONE
      : { strength: 'implicit', collation, position };
  if (scalar.kind === 'collate') return own;
  const parts =
    scalar.kind === 'case'
      ? [...scalar.branches.map(({ then }) => then), scalar.otherwise]
      : operandsOf(scalar);
  const inner = merge(ctx, parts);
  if (
    own !== NONE &&
    (inner === NONE || (scalar.type.domain !== undefined && inner.strength !== 'explicit'))
  )
    return own;
  const isName = (scalar.type.element ?? scalar.type).name === 'name';
  return inner === NONE && isName && ctx.defaultCollation !== undefined
    ? { strength: 'name', collation: C_ORDER, position }
    : inner;
}

function merge(ctx: BindContext, scalars: readonly Scalar[]): DerivedCollation {
  let result = NONE;
  for (const scalar of scalars) {
    const next = derive(ctx, scalar);
    const order = STRENGTHS.indexOf(next.strength) - STRENGTHS.indexOf(result.strength);
    if (order > 0) result = next;
    if (order !== 0 || isSameCollation(next.collation, result.collation)) continue;
    if (next.strength === 'explicit') {
      throw mismatch(ctx, 'explicit', [result.collation, next.collation], next.position);
    }
    result = { ...next, strength: 'conflict', other: result.other ?? result.collation };
  }
  return result;
}

function mismatch(
  ctx: BindContext,
  kind: 'explicit' | 'implicit',
  collations: readonly (TypeCollation | undefined)[],
  position: number,
): SqlError {
  const names = collations.map((each) => `"${each?.name}"`).join(' and ');
  const message = `collation mismatch between ${kind} collations ${names}`;
  const hint =
    'You can choose the collation by applying the COLLATE clause to one or both expressions.';
  const fields = kind === 'implicit' ? { hint } : {};
  return ctx.error(SQLSTATE.COLLATION_MISMATCH, message, position, fields);
}

function determinate({ strength, collation }: DerivedCollation): TypeCollation | undefined {
  if (strength !== 'conflict') return collation;
  const message = 'could not determine which collation to use for string comparison';
  const hint = 'Use the COLLATE clause to set the collation explicitly.';
  throw new SqlError(SQLSTATE.INDETERMINATE_COLLATION, message, { hint });
}

/**
 * Returns the collation that must be applied to order the values, or undefined if their types already give the right
 * order. Throws if their collations conflict.
 */
export function sharedCollation(
  ctx: BindContext,
  scalars: readonly Scalar[],
): TypeCollation | undefined {
  if (!scalars.every(({ type }) => holdsText(type))) return undefined;
  const collation = determinate(merge(ctx, scalars)) ?? ctx.defaultCollation ?? C_ORDER;
  const isNeeded =
    collation.locale !== undefined ||
    scalars.some(({ type }) => activeCollation(type) !== undefined);
  return isNeeded ? collation : undefined;
}

/** Like `sharedCollation`, for a test of equality. All deterministic collations agree on that. */
export function equalityCollation(
  ctx: BindContext,
  scalars: readonly Scalar[],
): TypeCollation | undefined {
  const matters = scalars.some((scalar) => {
    const { collation, other } = derive(ctx, scalar);
    return [collation, other, ownCollation(scalar.type)].some((each) => each?.isNondeterministic);
  });
  return matters ? (determinate(merge(ctx, scalars)) ?? C_ORDER) : undefined;
}

/** Returns the sort key for an expression, with its derived collation applied. */
export function sortedBy(ctx: BindContext, scalar: Scalar): Scalar {
  const { strength, collation, other, position } = derive(ctx, scalar);
  if (strength === 'conflict') throw mismatch(ctx, 'implicit', [other, collation], position);
  return withCollation(scalar, sharedCollation(ctx, [scalar]));
}

/** Returns the key by which an expression is grouped. The type of a column already says which values are equal. */
export function comparedBy(ctx: BindContext, scalar: Scalar): Scalar {
  return scalar.kind === 'column'
    ? scalar
    : withCollation(scalar, equalityCollation(ctx, [scalar]));
}

/** Applies a COLLATE clause. It needs no node if neither the operand nor the clause has a locale. */
export function withExplicitCollation(
  ctx: BindContext,
  operand: Scalar,
  named: Collation,
  position: number,
): Scalar {
  const collation = isDefaultCollation(named) ? (ctx.defaultCollation ?? named) : named;
  const type = orderedType(operand.type, { ...collation, isExplicit: true, position });
  const hasLocale =
    (collation.locale ?? (derive(ctx, operand).collation ?? ctx.defaultCollation)?.locale) !==
    undefined;
  // An untyped literal or parameter gets its type later, and keeps this collation.
  return hasLocale && type.name !== 'unknown'
    ? { kind: 'collate', type, operand }
    : { ...operand, type };
}

/**
 * Returns true for a `collate` node that the binder added for ordering. Such a node is ignored when expressions are
 * matched.
 */
export function isImplicitCollate(scalar: Scalar): scalar is CollateScalar {
  return scalar.kind === 'collate' && scalar.type.collation?.isExplicit !== true;
}

/**
 * Returns the type for a column that holds the expression's result. The derived collation becomes the column's implicit
 * collation.
 */
export function columnType(ctx: BindContext, scalar: Scalar): SqlType {
  return withCollationOf(ctx, scalar.type, [scalar]);
}

export function withCollationOf(
  ctx: BindContext,
  type: SqlType,
  scalars: readonly Scalar[],
): SqlType {
  if (!isCollatable(type)) return withoutCollation(type);
  const { strength, collation = type.collation } = merge(ctx, scalars);
  if (strength === 'name' && (type.element ?? type).name === 'name') return type;
  if (collation === undefined || strength === 'conflict' || isDefaultCollation(collation))
    return withoutCollation(type);
  const { oid, schema, name } = collation;
  return { ...type, collation: { oid, schema, name, ...definitionOfCollation(collation) } };
}

/** Applies the operands' common collation to an operator that depends on it. */
export function collatedOperator(
  ctx: BindContext,
  operator: BinaryOperator,
  operands: readonly [Scalar, Scalar],
): { readonly operator: BinaryOperator; readonly operands: readonly [Scalar, Scalar] } {
  const { symbol, leftType, rightType } = operator;
  if (!holdsText(leftType) || !holdsText(rightType)) return { operator, operands };
  const isContainment = leftType.name === 'array' && ['@>', '<@', '&&'].includes(symbol);
  if (!COMPARISONS.has(symbol) && !isContainment) {
    const impl = refusal(ctx, symbol, operands);
    if (impl !== undefined) return { operator: { ...operator, impl }, operands };
    const matching = matchingCollation(ctx, symbol, operands);
    return { operator: matching ? operatorInCollation(operator, matching) : operator, operands };
  }
  const order = isContainment ? undefined : sharedCollation(ctx, operands);
  const collation =
    isContainment || symbol === '=' || symbol === '<>' ? equalityCollation(ctx, operands) : order;
  if (collation === undefined) return { operator, operands };
  return {
    operator: operatorInCollation(operator, collation),
    operands: [withCollation(operands[0], collation), withCollation(operands[1], collation)],
  };
}

export function collatedFunction(
  ctx: BindContext,
  fn: ResolvedFunction,
  args: readonly Scalar[],
): ResolvedFunction {
  if (dependsOnCollation(fn)) {
    const { collation: own } = merge(ctx, args);
    const collation = own === undefined || isDefaultCollation(own) ? ctx.defaultCollation : own;
    // A search of an array must not keep the nondeterministic collation of its type.
    if (collation === undefined && !fn.argTypes.some(isNondeterministic)) return fn;
    return functionInCollation(fn, collation ?? C_ORDER);
  }
  const isRegex = fn.name === 'substring' && fn.argTypes[1]?.name === 'text';
  const impl = refusal(ctx, isRegex ? '~' : fn.name, args);
  if (impl !== undefined) return { ...fn, impl };
  const matching = matchingCollation(ctx, fn.name, args);
  return matching ? functionInCollation(fn, matching) : fn;
}

/** Returns the collation of a call that matches parts of strings. Those of `citext` follow no collation. */
function matchingCollation(
  ctx: BindContext,
  name: string,
  args: readonly Scalar[],
): Collation | undefined {
  if (!isMatcher(name) || args[0]?.type.name === 'citext') return undefined;
  return equalityCollation(ctx, args) ?? merge(ctx, args).collation ?? ctx.defaultCollation;
}

/** Builds the call of a set-returning function, whose column has the collation of the arguments. */
export function collatedSetCall(
  ctx: BindContext,
  name: string,
  fn: SetCallRel['fn'],
  args: readonly Scalar[],
): SetCallRel {
  const column = ctx.newColumn(name, withCollationOf(ctx, fn.resultType, args));
  const collation = fn.name === 'string_to_table' ? equalityCollation(ctx, args) : undefined;
  if (collation?.isNondeterministic === true)
    return { column, fn: setFunctionInCollation(fn, collation), args };
  const rows = fn.routine === undefined ? refusal(ctx, fn.name, args) : undefined;
  return { column, fn: rows === undefined ? fn : { ...fn, rows }, args };
}

function refusal(
  ctx: BindContext,
  name: string,
  args: readonly Scalar[],
): (() => never) | undefined {
  // The matchers of `citext` ignore case, as ILIKE does.
  const impl = refusedMatcher(args[0]?.type.name === 'citext' && isMatcher(name) ? '~~*' : name);
  return impl !== undefined && equalityCollation(ctx, args)?.isNondeterministic === true
    ? impl
    : undefined;
}
