/** Fixes the values of literals when an expression is stored, so that they do not depend on later sessions. */
import type { BindContext } from '../binder/bind-context.ts';
import { isFixedText } from '../binder/expressions/coerce.ts';
import { isReg, withNames } from '../binder/named-oids.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { RowStatement } from '../parser/ast/ast-change.ts';
import type { Expr, Query } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { quoteLiteral } from '../parser/print/print.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import { DEFAULT_FORMAT } from '../types/format-context.ts';
import type { SqlType } from '../types/sql-type.ts';
import { decodeText, encodeText } from '../types/text-format.ts';
import { displayName } from '../types/type-registry.ts';
import { mapChildren } from './renamed-types.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { rewriteScalar } from '../algebra/walk.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { REGCLASS, REGROLE, containsObjectNames } from '../types/sql-type.ts';
import { must } from '../../base/assert.ts';
import { pathOfRoutines } from '../catalog/temporary/temporary-ids.ts';

/**
 * Replaces the literals whose values depend on the session, such as `'today'` or a timestamp without an offset, with
 * text that means the same value everywhere. `ctx` is the context that bound `expr`. Literals that match `kept` remain.
 */
export function withFixedLiterals<T extends Query | RowStatement | Expr>(
  expr: T,
  ctx: BindContext,
  evalContext: EvalContext,
  kept?: RegExp,
): T {
  if (ctx.sessionLiterals === undefined) return expr;
  const types = new Map<number, SqlType>();
  // BETWEEN and IN may read one literal as several types. The text of a `timestamptz` also serves for the others.
  for (const { position, type } of ctx.sessionLiterals)
    if (types.get(position)?.name !== 'timestamptz') types.set(position, type);
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    const part = node as Expr;
    if (part.kind !== 'string') return mapChildren(node, change);
    const type = types.get(part.position);
    if (type === undefined || containsObjectNames(type) || kept?.test(part.value) === true)
      return part;
    return { ...part, value: fixedText(type, part.value, evalContext) };
  };
  return change(expr) as T;
}

/**
 * Returns the form in which the catalog stores a definition that `ctx` has bound with notes, such as a view's query.
 * Its names and its literals then mean the same in every session. `writer` is the session that has written the
 * literals, if that is known.
 */
export function storedForm<T extends Query | RowStatement | Expr>(
  tree: T,
  ctx: BindContext,
  writer: EvalContext | undefined,
): T {
  const qualified = must(ctx.notes).qualify(tree);
  if (writer === undefined) return qualified;
  // A dump is loaded with an empty search path. That of an earlier release may name an object before it creates it.
  if (pathOfRoutines(ctx.catalog.searchPath ?? []).length > 0) checkObjectNames(ctx, writer);
  return withFixedLiterals(withQualifiedObjects(qualified, ctx, writer), ctx, writer);
}

/**
 * Qualifies the names in the literals that are resolved at run time, such as `'mood'::regtype` in a check, so that they
 * do not depend on the search path. A literal with an unknown name remains. May throw `EvaluationWait`.
 */
export function withQualifiedObjects<T extends Query | RowStatement | Expr>(
  expr: T,
  ctx: BindContext,
  writer: EvalContext | undefined,
): T {
  const literals =
    ctx.sessionLiterals?.filter(({ type, value }) => usesSearchPath(type, value)) ?? [];
  if (writer === undefined || literals.length === 0) return expr;
  const types = new Map(literals.map(({ position, type }) => [position, type]));
  const names = writer.objectNames.withoutSearchPath();
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    const part = node as Expr;
    if (part.kind !== 'string') return mapChildren(node, change);
    const type = types.get(part.position);
    if (type === undefined) return part;
    try {
      const named = withNames(type, decodeText(type, part.value, writer), names);
      return { ...part, value: encodeText(type, named, FOLD_CONTEXT) };
    } catch (error) {
      if (error instanceof SqlError) return part;
      throw error;
    }
  };
  return change(expr) as T;
}

/** A lookup reads the whole catalog, so the qualified name in each `nextval('public.s')` must not need one. */
function usesSearchPath(type: SqlType, value: Datum): boolean {
  if (typeof value !== 'string' || !isReg(type)) return false;
  return type.oid !== REGCLASS.oid || !value.includes('.');
}

/** Reports why the binder could not resolve a literal such as `'mood'::regtype`. May throw `EvaluationWait`. */
function checkObjectNames(ctx: BindContext, writer: EvalContext): void {
  for (const { position, type, value } of ctx.sessionLiterals ?? []) {
    if (typeof value !== 'string' || !containsObjectNames(type)) continue;
    ctx.at(position, () => decodeText(type, value, writer));
    if (type.oid === REGROLE.oid)
      throw notSupported('constant of the type regrole cannot be used here');
  }
}

/** Matches an offset of 16 hours or more, which a session can have but a literal cannot. */
const LARGE_OFFSET = /:[\d.]+[+-](?:1[6-9]|[2-9]\d|\d{3})/u;

/**
 * Keeps the session's local time where possible. The stored literal has no type, so it is read as a date or a timestamp
 * without time zone if its column later gets that type.
 */
function fixedText(type: SqlType, text: string, evalContext: EvalContext): string {
  const value = decodeText(type, text, evalContext);
  const universal = encodeText(type, value, FOLD_CONTEXT);
  if ((type.element ?? type).name !== 'timestamptz') return universal;
  const local = encodeText(type, value, { ...DEFAULT_FORMAT, timeZone: evalContext.timeZone });
  return isFixedText(type, local) && !LARGE_OFFSET.test(local) ? local : universal;
}

/** Removes the casts of fixed literals, which count as mutable only because other text could depend on the session. */
export function withoutLiteralCasts(scalar: Scalar): Scalar {
  return rewriteScalar(scalar, (part) => {
    if (part.kind !== 'cast' || containsObjectNames(part.type)) return undefined;
    const { operand, type } = part;
    if (operand.kind !== 'constant' || operand.type.name !== 'unknown') return undefined;
    const { value } = operand;
    return typeof value === 'string' && fixedText(type, value, FOLD_CONTEXT) === value
      ? operand
      : undefined;
  });
}

/**
 * Replaces literals such as `'int4'::regtype` with OIDs, because indexes, generated columns and partition keys are
 * evaluated without the catalog. That is possible only for built-in objects: others get new OIDs when a database is
 * copied or restored. `ctx` is the context that bound `expr`. May throw `EvaluationWait`.
 */
export function withBuiltInOids(expr: Expr, ctx: BindContext, evalContext: EvalContext): Expr {
  const literals = ctx.sessionLiterals?.filter(({ type }) => (type.element ?? type).name === 'reg');
  const types = new Map(literals?.map(({ position, type }) => [position, type]));
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    const part = node as Expr;
    const literal = part.kind === 'cast' ? part.operand : part;
    const type = literal.kind === 'string' ? types.get(literal.position) : undefined;
    if (literal.kind !== 'string' || type === undefined) return mapChildren(node, change);
    const oids = oidSql(literal.value, type, evalContext);
    return part.kind === 'cast'
      ? { ...part, operand: parseExpression(oids) }
      : parseExpression(`${oids}::${displayName(type)}`);
  };
  return change(expr) as Expr;
}

function oidSql(name: string, type: SqlType, evalContext: EvalContext): string {
  const value = decodeText(type, name, evalContext);
  const isArray = type.element !== undefined;
  const oids = isArray ? (value as ArrayValue).elements : [value];
  if (oids.some((oid) => Number(oid) >= FIRST_OBJECT_ID)) {
    const message = `cannot use the ${displayName(type)} constant "${name}" in an index, a generated column or a partition key`;
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message, {
      detail: 'Only built-in objects keep their OIDs when a database is copied or restored.',
      hint: "Store the object's name as text, and compare that.",
    });
  }
  return isArray
    ? `${quoteLiteral(`{${oids.map((oid) => (oid === null ? 'NULL' : Number(oid))).join()}}`)}::oid[]`
    : `${Number(value)}::oid`;
}
