/** A view where it is read: its query, with the columns that the view has. */
import type { ProjectItem, Rel, RelColumn } from '../algebra/rel.ts';
import type { CatalogNames, FindCollation, FindType } from '../catalog/catalog-names.ts';
import type {
  Descriptor,
  RelationDescriptor,
  ViewDescriptor,
  ViewUse,
  ViewUseColumn,
} from '../catalog/descriptors.ts';
import { collationKeyName, collationOfDescriptor } from '../catalog/descriptors.ts';
import { asRelation, hasOption, typeKeyName } from '../catalog/descriptors.ts';
import { internalError } from '../errors/sql-error.ts';
import type { Query } from '../parser/ast.ts';
import { parseStatements } from '../parser/parse.ts';
import type { RelationAccess } from './access-log.ts';
import type { BindContext, BoundQuery } from './bind-context.ts';
import { columnScalar } from './bind-context.ts';
import { constant, tryCoerce } from './coerce.ts';
import { Scope } from './scope.ts';
import { typeOid, withModifier } from '../types/sql-type.ts';
import { currentType } from '../catalog/row-types.ts';
import type { RoutineDescriptor } from '../catalog/routines.ts';
import { routineKeyName } from '../catalog/routines.ts';
import type { FindConfiguration } from '../catalog/search-objects.ts';
import { asConfiguration, configurationKeyName } from '../catalog/search-objects.ts';

const queries = new WeakMap<ViewDescriptor, Query>();

/** For what the view has kept as text. */
export function inView(
  ctx: BindContext,
  view: ViewDescriptor,
  access: RelationAccess,
): BindContext {
  const { uses } = view;
  const catalog = uses === undefined ? ctx.catalog : new NamesThen(ctx.catalog, uses);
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
    // An enum type may have other labels now.
    const type =
      source !== undefined && typeOid(source.type) === typeOid(then)
        ? withModifier(source.type, then.modifier)
        : then;
    const column = ctx.newColumn(name, type);
    columns.push(column);
    if (source === undefined) return { column, expr: constant(type, null) };
    const placed = { scalar: columnScalar(source), position: -1 };
    const expr = tryCoerce(own, placed, type, 'explicit');
    if (expr === undefined) throw internalError(`column ${name} of ${view.name} has another type`);
    return { column, expr };
  });
  const isBarrier = hasOption(view, 'security_barrier');
  const rel: Rel = { kind: 'project', input: bound.rel, items, ...(isBarrier && { isBarrier }) };
  return { rel, columns };
}

/** What names stood for when a view, or a policy, was made. */
export class NamesThen implements CatalogNames {
  readonly #now: CatalogNames;
  readonly #uses: readonly ViewUse[];

  constructor(now: CatalogNames, uses: readonly ViewUse[]) {
    this.#now = now;
    this.#uses = uses;
  }

  relation(schema: string | undefined, name: string): RelationDescriptor | undefined {
    const use = this.#uses.find((each) => each.schema === schema && each.name === name);
    if (use === undefined) return this.#now.relation(schema, name);
    return asRelation(this.byId(use.relationId));
  }

  readonly type: FindType = (schema, name) => {
    const key = typeKeyName(name);
    const use = this.#uses.find((each) => each.schema === schema && each.name === key);
    if (use !== undefined) return currentType(this, use.relationId);
    const isOfSystem = schema === 'pg_catalog' || schema === 'information_schema';
    return isOfSystem ? this.#now.type(schema, name) : undefined;
  };

  dependOn(found: Descriptor): void {
    this.#now.dependOn?.(found);
  }

  readonly configuration: FindConfiguration = (schema, name) => {
    const key = configurationKeyName(name);
    const use = this.#uses.find((each) => each.schema === schema && each.name === key);
    const found = asConfiguration(use && this.byId(use.relationId));
    if (found !== undefined) this.dependOn(found);
    return found;
  };

  readonly collation: FindCollation = (schema, name) => {
    const key = collationKeyName(name);
    const use = this.#uses.find((each) => each.schema === schema && each.name === key);
    const found = use === undefined ? undefined : this.byId(use.relationId);
    return found?.kind === 'collation' ? collationOfDescriptor(found) : undefined;
  };

  routines(schema: string | undefined, name: string): readonly RoutineDescriptor[] {
    const key = routineKeyName(name);
    return this.#uses.flatMap((use) => {
      const found =
        use.schema === schema && use.name === key ? this.byId(use.relationId) : undefined;
      if (found?.kind !== 'routine') return [];
      this.#now.dependOn?.(found);
      return found;
    });
  }

  byId(id: number): Descriptor | undefined {
    return this.#now.byId(id);
  }

  columnsThen({ id }: RelationDescriptor): readonly ViewUseColumn[] | undefined {
    return this.#uses.find((use) => use.relationId === id)?.columns;
  }
}

export function queryOf(view: ViewDescriptor): Query {
  const known = queries.get(view);
  if (known !== undefined) return known;
  const [parsed] = parseStatements(view.sql);
  if (parsed?.statement.kind !== 'query') throw internalError(`view ${view.name} is no query`);
  queries.set(view, parsed.statement);
  return parsed.statement;
}
