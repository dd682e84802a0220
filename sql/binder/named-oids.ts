/**
 * Attaches object names to values of `reg*` types, such as `regclass`, where they are converted to text or returned to
 * the client. The code that formats values has no catalog access, so the values must carry their names.
 */
import type { ProjectItem, Rel, RelColumn } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import type { ResolvedFunction } from '../functions/function-types.ts';
import { listArray, mapArray } from '../types/arrays/array.ts';
import type { ArrayValue, Datum, Row } from '../types/datum.ts';
import { NamedOid } from '../types/datum.ts';
import type { ObjectNames } from '../types/format-context.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { BindContext } from './bind-context.ts';
import { columnScalar } from './bind-context.ts';
import type { Change } from '../algebra/change.ts';
import { catalogNameOf } from '../types/type-registry.ts';
import { unmixed } from '../types/records/mixed-records.ts';

interface Result {
  readonly rel: Rel;
  readonly columns: readonly RelColumn[];
}

export function withNamedOids<T extends Result>(ctx: BindContext, query: T): T {
  if (!query.columns.some(({ type }) => isReg(type))) return query;
  const items = query.columns.map((column): ProjectItem => {
    const scalar = columnScalar(column);
    if (!isReg(column.type)) return { column, expr: scalar };
    return { column: ctx.newColumn(column.name, column.type), expr: withOidNames(scalar) };
  });
  const rel: Rel = { kind: 'project', input: query.rel, items };
  return { ...query, rel, columns: items.map((item) => item.column) };
}

export function withNamedReturning<T extends { readonly change: Change }>(bound: T): T {
  const { change } = bound;
  if (change.returning === undefined) return bound;
  const returning = change.returning.map(({ column, expr }) => ({
    column,
    expr: withOidNames(expr),
  }));
  return { ...bound, change: { ...change, returning } };
}

export function withOidNames(scalar: Scalar): Scalar {
  const { type } = scalar;
  return isReg(type) ? { kind: 'call', type, fn: naming(type), args: [scalar] } : scalar;
}

/** Attaches names to `reg*` arguments if the function's result type suggests that it prints them. */
export function namedIfPrinted(args: readonly Scalar[], resultType: SqlType): readonly Scalar[] {
  const isPrinting = ['text', 'json', 'jsonb', 'hstore', 'xml'].includes(catalogNameOf(resultType));
  return isPrinting ? args.map(withOidNames) : args;
}

export function isReg(type: SqlType): boolean {
  const { name, fields, variants } = type.element ?? type;
  return name === 'reg' || fields?.some(hasRegType) === true || variants?.some(isReg) === true;
}

function hasRegType({ type }: { readonly type: SqlType }): boolean {
  return isReg(type);
}

export function withNames(type: SqlType, value: Datum, names: Pick<ObjectNames, 'nameOf'>): Datum {
  if (value === null || value instanceof NamedOid || !isReg(type)) return value;
  const { element, fields } = type;
  if (element !== undefined)
    return mapArray(value as ArrayValue, (each) => withNames(element, each, names));
  if (fields === undefined)
    return new NamedOid(value as number, names.nameOf(type.oid, value as number));
  const { elements } = value as ArrayValue;
  if (type.variants !== undefined) {
    const row = unmixed(type, value);
    return listArray(elements.with(1, withNames(row.type, row.value, names)));
  }
  return listArray(fields.map((field, i) => withNames(field.type, elements[i] ?? null, names)));
}

/**
 * Returns a function that strips the names from result rows that a routine consumes. Returns undefined if no column has
 * a `reg*` type.
 */
export function nameRemover(
  columns: readonly { readonly type: SqlType }[] | undefined,
): ((row: Row) => Row) | undefined {
  return columns?.some(hasRegType) === true ? (row) => row.map(withoutNames) : undefined;
}

function withoutNames(value: Datum): Datum {
  if (value instanceof NamedOid) return value.oid;
  const hasParts = typeof value === 'object' && value !== null && 'elements' in value;
  return hasParts ? mapArray(value, withoutNames) : value;
}

function naming(type: SqlType): ResolvedFunction {
  return {
    name: 'named_oid',
    argTypes: [type],
    resultType: type,
    isStrict: true,
    volatility: 'stable',
    asksForNames: true,
    impl: ([value = null], { objectNames }) => withNames(type, value, objectNames),
  };
}
