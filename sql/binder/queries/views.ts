/** View expansion: binds the stored query of a view and projects it to the view's declared columns. */
import { markExposed } from '../../algebra/exposure.ts';
import type { ProjectItem, Rel, RelColumn } from '../../algebra/rel.ts';
import type { ViewDescriptor } from '../../catalog/descriptors.ts';
import { StoredNames } from '../../catalog/stored-names.ts';
import { hasOption } from '../../catalog/tables/view-options.ts';
import { internalError } from '../../errors/sql-error.ts';
import type { Query } from '../../parser/ast/ast.ts';
import { parseStatements } from '../../parser/parse.ts';
import type { RelationAccess } from '../access/access-log.ts';
import type { BindContext, BoundQuery } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { constant, tryCoerce } from '../expressions/coerce.ts';
import { Scope } from '../scope.ts';
import { typeOid, withModifier } from '../../types/sql-type.ts';

const queries = new WeakMap<ViewDescriptor, Query>();

/**
 * Returns the context for binding a view's stored text, in which names resolve as they did when the view was defined.
 */
export function inView(
  ctx: BindContext,
  view: ViewDescriptor,
  access: RelationAccess,
): BindContext {
  const { uses } = view;
  const catalog = uses === undefined ? ctx.catalog : new StoredNames(ctx.catalog, uses);
  return ctx.inView(view, catalog, access);
}

export function bindView(
  ctx: BindContext,
  view: ViewDescriptor,
  access: RelationAccess,
): BoundQuery {
  const own = inView(ctx, view, access);
  const bound = own.bindQuery(queryOf(view), new Scope());
  const byName = new Map(bound.columns.map((column) => [column.name, column]));
  const columns: RelColumn[] = [];
  const items = view.columns.map(({ name, type: then }): ProjectItem => {
    const source = byName.get(name);
    // Prefer the current version of the type, because an enum's labels may have changed since the view was defined.
    const type =
      source !== undefined && typeOid(source.type) === typeOid(then)
        ? withModifier(source.type, then.modifier)
        : then;
    const column = ctx.newColumn(name, type);
    columns.push(column);
    if (source === undefined) return { column, expr: constant(type, null) };
    const placed = { scalar: columnScalar(source), position: -1 };
    const expr = tryCoerce(own, placed, type, 'explicit');
    if (expr === undefined)
      throw internalError(
        `column ${name} of view ${view.name} cannot be converted to its declared type`,
      );
    return { column, expr };
  });
  const isBarrier = hasOption(view, 'security_barrier');
  const rel: Rel = { kind: 'project', input: bound.rel, items, ...(isBarrier && { isBarrier }) };
  const isOfCaller = access.through === undefined && access.privileges?.oid === ctx.caller?.oid;
  if (isOfCaller && !ctx.isInPolicy) markExposed(rel, 'byView');
  return { rel, columns };
}

export function queryOf(view: ViewDescriptor): Query {
  const known = queries.get(view);
  if (known !== undefined) return known;
  const [parsed] = parseStatements(view.sql);
  if (parsed?.statement.kind !== 'query')
    throw internalError(`the definition of view ${view.name} is not a query`);
  queries.set(view, parsed.statement);
  return parsed.statement;
}
