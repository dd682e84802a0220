/** Binds the stored query of a view without a session, for catalog functions and rows that describe the view. */
import type { BoundQuery } from '../../binder/bind-context.ts';
import type { QueryNotes } from '../../binder/queries/query-notes.ts';
import { Scope } from '../../binder/scope.ts';
import { queryOf } from '../../binder/queries/views.ts';
import type { CatalogNames } from '../../catalog/catalog-names.ts';
import type { ServerVersion } from '../../catalog/system/server-version.ts';
import { SYSTEM_ONLY } from '../../catalog/types/collations.ts';
import type { Descriptor, ViewDescriptor } from '../../catalog/descriptors.ts';
import { typeOfDescriptor } from '../../catalog/types/row-types.ts';
import { StoredNames } from '../../catalog/stored-names.ts';
import { systemRelationInPath } from '../../catalog/system/system-table.ts';
import { contextIn } from '../../compile/row-expressions.ts';
import { SqlError } from '../../errors/sql-error.ts';

/** The result describes the query but cannot be run. `find` needs only `view.uses` and their `calleeIds`. */
export function bindForDescription(
  view: ViewDescriptor,
  find: (id: number) => Descriptor | undefined,
  notes: QueryNotes,
): BoundQuery {
  try {
    return bindAs(15, view, find, notes);
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    // The view may read catalog columns that only version 18 has.
    return bindAs(18, view, find, notes);
  }
}

function bindAs(
  version: ServerVersion,
  view: ViewDescriptor,
  find: (id: number) => Descriptor | undefined,
  notes: QueryNotes,
): BoundQuery {
  const now: CatalogNames = {
    relation: (schema, name) => systemRelationInPath([], schema, name, version),
    byId: (id) => withoutExpansion(find(id)),
    type: (schema, name) => typeOfDescriptor(systemRelationInPath([], schema, name, version)),
    collation: SYSTEM_ONLY,
  };
  const ctx = contextIn(view.sql, new StoredNames(now, view.uses ?? []), notes);
  return ctx.bindQuery(queryOf(view), new Scope());
}

/** Keeps a relation's columns, but removes what would lead the binder to other relations: its query or its children. */
function withoutExpansion(found: Descriptor | undefined): Descriptor | undefined {
  if (found?.kind === 'view') return { ...found, sql: 'SELECT' };
  return found?.kind === 'table' ? { ...found, family: undefined } : found;
}
