/**
 * Type coercion. Untyped literals are parsed as the target type, parameters have their type inferred, and other
 * expressions are cast if the cast context allows it. This file also builds constants.
 */
import { SqlError, datatypeMismatch } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ConstantScalar, Scalar } from '../../algebra/scalar.ts';
import type { NumberLiteral } from '../../parser/ast/ast.ts';
import type { Cast, CastContext } from '../../types/casts/casts.ts';
import { commonType, findCast, rowCastMismatch, isNewerCast } from '../../types/casts/casts.ts';
import type { Datum } from '../../types/datum.ts';
import {
  hasTypeDefinition,
  BOOL,
  INT4,
  INT8,
  NUMERIC,
  RECORD,
  REGCLASS,
  TEXT,
  UNKNOWN,
  containsObjectNames,
  sameType,
  typeOid,
  withModifier,
  withoutDomain,
  withoutCollation,
} from '../../types/sql-type.ts';
import { displayName, formatType, isStringCategory } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';
import type { BindContext } from '../bind-context.ts';
import { withOidNames } from '../named-oids.ts';
import { must } from '../../../base/assert.ts';
import { isSameLayout } from '../../types/user-types.ts';
import { ROW, callOf, rowOfType } from '../calls/call-of.ts';
import { asBaseValue, withDomainChecks, isChecked } from './domain-values.ts';
import { shippedOid } from '../../types/search/shipped.ts';
import { applyUserCast } from './user-casts.ts';
import { relationOfLiteral } from './relation-literals.ts';
import { fitsMixed, isSameShape } from '../../types/records/mixed-records.ts';
import { asParentRow } from './parent-rows.ts';
import { isCollatable } from '../../types/text/collation.ts';
import { type Rebind, isSubstituted, writtenAs } from '../written-forms.ts';
import { needsDatabaseFormat, storedLiteral } from './stored-literals.ts';
import { objectsOfLiteral } from './object-literals.ts';

/** A bound expression with its position in the statement text, for error messages. */
export interface Placed {
  readonly scalar: Scalar;
  readonly position: number;
}

/** Prepares an expression for a second use. If it is a parameter, it takes the type that the first use inferred. */
export function reused(ctx: BindContext, placed: Placed): Placed {
  const { scalar, position } = placed;
  if (scalar.kind !== 'parameter') return placed;
  return { scalar: { ...scalar, type: ctx.parameters.typeOf(scalar.index) }, position };
}

export function constant(type: SqlType, value: Datum): ConstantScalar {
  return { kind: 'constant', type, value };
}

export const TRUE = constant(BOOL, true);
export const FALSE = constant(BOOL, false);

export function numberConstant(
  ctx: BindContext,
  literal: NumberLiteral,
  isNegative = false,
): Scalar {
  const text = isNegative ? `-${literal.text}` : literal.text;
  if (literal.isInteger) {
    const value = BigInt(text);
    if (BigInt.asIntN(32, value) === value) return constant(INT4, Number(value));
    if (BigInt.asIntN(64, value) === value) return constant(INT8, value);
  }
  return constant(
    NUMERIC,
    ctx.at(literal.position, () => decodeText(NUMERIC, text, ctx.evalContext)),
  );
}

/** Coerces an expression to type `to`. Returns undefined if `context` does not allow the conversion. */
export function tryCoerce(
  ctx: BindContext,
  placed: Placed,
  to: SqlType,
  context: CastContext,
): Scalar | undefined {
  const { scalar, position } = placed;
  if (!hasTypeDefinition(to) && scalar.type.domain === undefined)
    return converted(ctx, placed, to, context);
  if (fitsMixed(scalar.type, to) && !isSameShape(scalar.type, to)) {
    return applyCast(ctx, scalar, must(findCast(scalar.type, to, context)));
  }
  const isSame = typeOid(scalar.type) === typeOid(to) && isSameLayout(scalar.type, to);
  const isKnown = isSame && (context === 'implicit' || isChecked(scalar));
  if (isKnown && to.domain !== undefined) return scalar;
  const given = { scalar: asBaseValue(scalar), position };
  const base = withoutDomain(to);
  if (base.name === 'record' && base.relation === undefined) {
    return given.scalar.type.name === 'record' ? given.scalar : converted(ctx, given, to, context);
  }
  const value =
    asNamedRow(ctx, given, base, context) ??
    (isSame ? undefined : asParentRow(ctx, given.scalar, base)) ??
    converted(ctx, given, base, context);
  if (value === undefined || isKnown) return value;
  const check = scalar.type.name === 'unknown' ? ctx.checkerOf(base) : undefined;
  // Check the domain constraints of a literal's elements and fields now, so that an error points at the literal.
  if (check?.isImmutable === true && value.kind === 'constant') {
    ctx.at(position, () => check.run(value.value, ctx.evalContext));
  }
  return withDomainChecks(ctx, value, to);
}

/**
 * Coerces a ROW(...) constructor field by field, treating text constants and parameters as untyped literals. Returns
 * undefined if the expression is not such a constructor or does not fit.
 */
function asNamedRow(
  ctx: BindContext,
  { scalar, position }: Placed,
  to: SqlType,
  context: CastContext,
): Scalar | undefined {
  const isWritten = scalar.kind === 'call' && scalar.fn.name === ROW;
  if (!isWritten || scalar.type.relation !== undefined) return undefined;
  if (to.fields?.length !== scalar.args.length) return undefined;
  const values = to.fields.map(({ type }, i) => {
    const field = must(scalar.args[i]);
    const placed = { scalar: untyped(field), position: fieldPositions.get(field) ?? position };
    return tryCoerce(ctx, placed, type, context);
  });
  return values.every((value) => value !== undefined) ? rowOfType(to, values) : undefined;
}

/** The positions of the literals in rows, which may still get another type. Stored text is rewritten by position. */
const fieldPositions = new WeakMap<Scalar, number>();

/** Coerces a field of a ROW(...) constructor whose type is not known yet. */
export function asRowField(ctx: BindContext, field: Placed): Scalar {
  const value = resolveUnknownAsText(ctx, field);
  if (value.kind === 'constant' && value.type === TEXT) fieldPositions.set(value, field.position);
  return value;
}

function untyped(scalar: Scalar): Scalar {
  if (scalar.type !== TEXT) return scalar;
  if (scalar.kind === 'constant') return constant(UNKNOWN, scalar.value);
  if (scalar.kind !== 'parameter') return scalar;
  return callOf('untyped', UNKNOWN, [scalar], ([text = null]) => text);
}

/** Converts between two types, neither of which is a domain. */
function converted(
  ctx: BindContext,
  { scalar, position }: Placed,
  to: SqlType,
  context: CastContext,
): Scalar | undefined {
  const from = scalar.type;
  if (from.oid === to.oid && (to.modifier < 0 || sameType(from, to))) {
    if ((to.element ?? to).relation === undefined || isSameLayout(from, to)) return scalar;
  }
  if (from.name === 'unknown') {
    const { collation } = from;
    const isCollated = collation !== undefined && scalar.kind !== 'collate' && isCollatable(to);
    const typed = coerceUnknown(ctx, { scalar, position }, to, context);
    return isCollated ? { ...typed, type: { ...typed.type, collation } } : typed;
  }
  const cast = findCast(from, to, context);
  if (cast !== undefined && !isNewerCast(from, to)) return applyCast(ctx, scalar, cast);
  const own = applyUserCast(ctx, scalar, to, context);
  if (own === undefined) return cast && applyCast(ctx, scalar, cast);
  return converted(ctx, { scalar: own, position }, to, context);
}

function coerceUnknown(
  ctx: BindContext,
  { scalar, position }: Placed,
  to: SqlType,
  context: CastContext,
): Scalar {
  if (scalar.kind === 'constant' && scalar.value === null) return constant(to, null);
  if (scalar.kind === 'parameter') {
    // Clients send object names as text, and a name can be looked up only during execution. So type the parameter as
    // text and cast it.
    const isNamed = containsObjectNames(to) && to.element?.name !== 'reg';
    const type = ctx.at(position, () =>
      ctx.parameters.resolve(scalar.index, isNamed ? TEXT : withoutCollation(to)),
    );
    const typed: Scalar = { ...scalar, type };
    if (sameType(type, to)) return typed;
    return tryCoerce(ctx, { scalar: typed, position }, to, isNamed ? 'explicit' : context) ?? typed;
  }
  if (to.name === 'numeric' && to.modifier >= 0) {
    // Parse without precision first. Too many digits is an error of the cast, not of the literal.
    const number = coerceUnknown(ctx, { scalar, position }, withModifier(to, -1), context);
    return tryCoerce(ctx, { scalar: number, position }, to, context) ?? number;
  }
  const cast = findCast(UNKNOWN, to, context);
  if (cast === undefined) throw datatypeMismatch(`cannot convert to ${formatType(to)}`);
  const value = scalar.kind === 'constant' ? scalar.value : null;
  if (to.oid === REGCLASS.oid && typeof value === 'string') {
    const relation = relationOfLiteral(ctx, value, position);
    if (relation !== undefined) return constant(to, relation.id);
  }
  const named =
    typeof value === 'string' && (to.element ?? to).name === 'reg' && !isFixedText(to, value)
      ? objectsOfLiteral(ctx, cast, value, position)
      : undefined;
  if (named !== undefined) return named;
  if (hasTypeDefinition(to)) {
    ctx.labels.push({ position, type: to });
    ctx.notes?.type(undefined, to);
  }
  if (value !== null && (cast.isImmutable || isFixedText(to, value))) {
    return constant(to, parseLiteral(ctx, value, cast, to, position));
  }
  if (typeof value === 'string' && needsDatabaseFormat(ctx, cast, value))
    return storedLiteral(cast, value);
  // The value depends on the time or on settings, so the cast runs at execution. Try it now to report invalid input
  // early.
  if (value !== null) ctx.at(position, () => cast.apply(value, ctx.evalContext));
  (ctx.sessionLiterals ??= []).push({ position, type: to, value });
  return { kind: 'cast', type: to, operand: scalar, cast };
}

/** An error has the position of the literal, unless only the modifier of the type causes it, as in `varchar(3)`. */
function parseLiteral(
  ctx: BindContext,
  value: Datum,
  cast: Cast,
  to: SqlType,
  position: number,
): Datum {
  try {
    return ctx.at(position, () => cast.apply(value, ctx.evalContext));
  } catch (error) {
    if (to.modifier < 0 || to.name === 'interval') throw error;
    ctx.at(position, () =>
      findCast(UNKNOWN, withModifier(to, -1), 'explicit')?.apply(value, ctx.evalContext),
    );
    return cast.apply(value, ctx.evalContext);
  }
}

/**
 * Returns true if a literal has the same value at any time and with any settings, so that it can be folded. For
 * example, `2024-01-31...` does not depend on the date order, nor on the time zone if it has an offset. An interval
 * depends on the interval style only if a leading minus could apply to later fields. An array or range is fixed if all
 * its elements or bounds are.
 */
export function isFixedText(type: SqlType, value: Datum): boolean {
  if (typeof value !== 'string') return false;
  const part = type.element ?? type.subtype;
  if (part !== undefined && part.name !== 'reg' && part.domain === undefined) {
    const items =
      part.name === 'range' ? [value] : value.split(/[{}[\](),"]/).map((item) => item.trim());
    return !value.includes('\\') && items.every((item) => item === '' || isFixedText(part, item));
  }
  if (type.name === 'reg') return shippedOid(type.oid, value) !== undefined;
  if (type.name === 'interval')
    return !/^\W*-/.test(value) || /^-[\d:.]+ ?[a-z]*$|\w [+-]\d/.test(value);
  if (type.name === 'timestamptz') return FIXED_INSTANT.test(value);
  return (type.name === 'date' || type.name === 'timestamp') && FIXED_DATE.test(value);
}

const FIXED_DATE = /^(?:\d{4}-\d\d-\d\d|(?:-?infinity|epoch)$)/i;
const FIXED_INSTANT =
  /^(?:\d{4}-\d\d-\d\d[ T]\d\d:[\d:.]+ ?(?:Z|UTC|[+-][\d:]+)|-?infinity|epoch)$/i;

function applyCast(ctx: BindContext, scalar: Scalar, cast: Cast): Scalar {
  ctx.observer?.cast(cast);
  const value = foldedCast(ctx, scalar, cast);
  const isRecorded = value.kind === 'constant' && isSubstituted(scalar);
  return isRecorded ? writtenAs(value, 'cast', [scalar], rebindCast(cast)) : value;
}

function rebindCast(cast: Cast): Rebind {
  return ({ ctx }, [operand]) => applyCast(ctx, must(operand), cast);
}

function foldedCast(ctx: BindContext, scalar: Scalar, cast: Cast): Scalar {
  if (scalar.kind === 'constant' && scalar.value !== null && cast.isImmutable) {
    // Fold the cast if it succeeds. A failure is left to execution, which may never evaluate this expression.
    try {
      const { collation } = scalar.type;
      const type =
        collation !== undefined && isCollatable(cast.to) ? { ...cast.to, collation } : cast.to;
      return constant(type, cast.apply(scalar.value, ctx.evalContext));
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
    }
  }
  if (scalar.kind === 'constant' && scalar.value === null) return constant(cast.to, null);
  const isPrinted = isStringCategory(cast.to) && scalar.type.name !== 'reg';
  return { kind: 'cast', type: cast.to, operand: isPrinted ? withOidNames(scalar) : scalar, cast };
}

/**
 * Coerces an argument to the type that an operator or function expects. Overload resolution has already verified that
 * the cast exists.
 */
export function coerceArgument(ctx: BindContext, placed: Placed, to: SqlType): Scalar {
  return tryCoerce(ctx, placed, withModifier(to, -1), 'implicit') ?? placed.scalar;
}

export function coerceExplicit(
  ctx: BindContext,
  operand: Placed,
  to: SqlType,
  castPosition: number,
): Scalar {
  const { type } = operand.scalar;
  const cannot = (fields = {}): SqlError => {
    const message = `cannot cast type ${displayName(type)} to ${displayName(to)}`;
    return ctx.error(SQLSTATE.CANNOT_COERCE, message, castPosition, fields);
  };
  const coerced = tryCoerce(ctx, operand, to, 'explicit');
  if (coerced !== undefined) {
    // An explicit cast also sets the type modifier: `x::varchar` drops the length of a `varchar(3)` column.
    return coerced.type.modifier === to.modifier ? coerced : retyped(ctx, coerced, to);
  }
  const [from, wanted] = [type.element ?? type, to.element ?? to];
  const isOfRows = from.oid === RECORD.oid && wanted.relation !== undefined;
  throw cannot(isOfRows ? { detail: rowCastMismatch(from, wanted, 'explicit') } : {});
}

function retyped(ctx: BindContext, scalar: Scalar, to: SqlType): Scalar {
  if (scalar.type.oid !== to.oid) return scalar;
  // Earlier releases dropped the collation here, and the entries of their expression indexes depend on that.
  const own = scalar.type.collation;
  const isKept = (ctx.defaultCollation ?? own?.provider ?? own?.isNondeterministic) !== undefined;
  const collation = to.collation ?? (isKept ? own : undefined);
  return { ...scalar, type: collation === undefined ? to : { ...to, collation } };
}

/** The target of an assignment: a column, or an element or field of a column. */
interface ValueTarget {
  readonly name: string;
  readonly type: SqlType;
  readonly partPosition?: number | undefined;
  readonly field?: string | undefined;
}

/** Coerces a value for assignment to a column. Throws 42804, naming the column, if there is no assignment cast. */
export function coerceToColumn(ctx: BindContext, value: Placed, target: ValueTarget): Scalar {
  const coerced = tryCoerce(ctx, value, target.type, 'assignment');
  if (coerced !== undefined) return coerced;
  throw wrongValueType(ctx, target, { type: value.scalar.type, position: value.position });
}

export function wrongValueType(
  ctx: BindContext,
  { name, type, partPosition, field }: ValueTarget,
  given: { readonly type: SqlType; readonly position: number },
): SqlError {
  const wanted = formatType(withModifier(type, -1));
  const whole = field === undefined ? `column "${name}"` : `subfield "${field}"`;
  return datatypeMismatch(
    (partPosition !== undefined && field === undefined
      ? `subscripted assignment to "${name}" requires type ${wanted}`
      : `${whole} is of type ${wanted}`) + ` but expression is of type ${displayName(given.type)}`,
    undefined,
    'You will need to rewrite or cast the expression.',
  ).at(ctx.text, partPosition ?? given.position);
}

/**
 * Coerces a condition to boolean. `what` names the construct in the error message, such as `WHERE`, `AND` or
 * `CASE/WHEN`.
 */
export function coerceBoolean(ctx: BindContext, value: Placed, what: string): Scalar {
  const coerced = tryCoerce(ctx, value, BOOL, 'implicit');
  if (coerced !== undefined) return coerced;
  throw datatypeMismatch(
    `argument of ${what} must be type boolean, not type ${displayName(value.scalar.type)}`,
  ).at(ctx.text, value.position);
}

/** Coerces values to their common type, as for the branches of CASE, COALESCE, VALUES and UNION. */
export function coerceCommon(
  ctx: BindContext,
  values: readonly Placed[],
  what: string,
): { readonly type: SqlType; readonly scalars: readonly Scalar[] } {
  const type = commonTypeOf(ctx, values, what);
  return { type, scalars: values.map((value) => coerceTo(ctx, value, type, what)) };
}

/** Returns the common type of the values. An error points at the first value that does not fit. */
export function commonTypeOf(ctx: BindContext, values: readonly Placed[], what: string): SqlType {
  const types = values.map(({ scalar }) => scalar.type);
  let mismatch = values.length - 1;
  try {
    return commonType(types, what, (index) => (mismatch = index));
  } catch (error) {
    return ctx.at(values[mismatch]?.position ?? 0, () => {
      throw error;
    });
  }
}

export function coerceTo(ctx: BindContext, value: Placed, type: SqlType, what: string): Scalar {
  const coerced = tryCoerce(ctx, value, type, 'implicit');
  if (coerced !== undefined) return coerced;
  throw ctx.error(
    SQLSTATE.CANNOT_COERCE,
    `${what} could not convert type ${displayName(value.scalar.type)} to ${displayName(type)}`,
    value.position,
  );
}

/**
 * Resolves an expression of type `unknown`, such as a bare literal or an untyped parameter, to `text`. Results never
 * have type `unknown`.
 */
export function resolveUnknownAsText(ctx: BindContext, value: Placed): Scalar {
  if (value.scalar.type.name !== 'unknown') return value.scalar;
  return tryCoerce(ctx, value, TEXT, 'implicit') ?? value.scalar;
}
