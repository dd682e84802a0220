/** Finds the relations that LOCK TABLE locks: the one that it names, and those in the definition of a view. */
import type { Steps } from '../../../base/steps.ts';
import { queryOf } from '../../binder/queries/views.ts';
import type { Descriptor, TableDescriptor, ViewDescriptor } from '../../catalog/descriptors.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { visitObjects } from '../../catalog/releases/additions.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import { isSystemRelation, systemRelation } from '../../catalog/system/system-table.ts';
import { kindOf, materializedOf } from '../../catalog/tables/table-kinds.ts';
import { typeOfDescriptor } from '../../catalog/types/row-types.ts';
import { SqlError, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { QualifiedName, TableRef } from '../../parser/ast/ast.ts';
import { hasFields } from '../../types/sql-type.ts';
import { findRelation, withNewestCatalog } from '../catalog/table-lookup.ts';
import type { CatalogContext } from '../state/session-context.ts';

export interface LockTarget {
  readonly relation: TableDescriptor | ViewDescriptor;
  /** True if a table's partitions and children are left out. */
  readonly isOnly: boolean;
}

function isLockable(found: Descriptor | undefined): found is LockTarget['relation'] {
  return found?.kind === 'view' || (found?.kind === 'table' && materializedOf(found) === undefined);
}

export function* findLockTarget(
  ctx: CatalogContext,
  { schema, name, only }: QualifiedName & { readonly only?: boolean },
): Steps<LockTarget> {
  const relation = yield* findRelation(ctx, schema, name);
  // Unlike PostgreSQL, this accepts a materialized view.
  if (relation?.kind === 'table' || isLockable(relation))
    return { relation, isOnly: only === true };
  const schemas = schema === undefined ? ctx.settings.config.searchPath : [schema];
  const kinds =
    relation === undefined
      ? yield* withNewestCatalog(ctx, (catalog) => otherKinds(catalog, schemas, name))
      : `${kindOf(relation)}s`;
  if (kinds === undefined) throw undefinedTable(schema === undefined ? name : `${schema}.${name}`);
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `cannot lock relation "${name}"`, {
    detail: `This operation is not supported for ${kinds}.`,
  });
}

/** Recognizes the objects that only PostgreSQL counts as relations, and returns their kind in the plural. */
function* otherKinds(
  catalog: TxnCatalog,
  schemas: readonly string[],
  name: string,
): Steps<string | undefined> {
  for (const schema of schemas)
    if ((yield* catalog.nameInTxn(schema, name))?.kind === 'index') return 'indexes';
  const type = typeOfDescriptor(yield* catalog.inPath(schemas, keyName('type', name)));
  return type !== undefined && hasFields(type) ? 'composite types' : undefined;
}

/**
 * Returns the tables and views that a view's query names, at any depth of subqueries. As in PostgreSQL, other relations
 * are skipped, and so is whatever the query reads through a function.
 */
export function* targetsIn(catalog: TxnCatalog, view: ViewDescriptor): Steps<LockTarget[]> {
  const references: TableRef[] = [];
  visitObjects(queryOf(view), (node) => {
    if ('kind' in node && node.kind === 'table ref') references.push(node as TableRef);
  });
  const targets: LockTarget[] = [];
  for (const { name: written, only } of references.sort((a, b) => a.position - b.position)) {
    const { schema, name } = written;
    // The stored text qualifies every relation, so this is a query in WITH.
    if (schema === undefined) continue;
    const use = view.uses?.find((each) => each.schema === schema && each.name === name);
    const relation =
      use === undefined ? systemRelation(schema, name) : yield* catalog.byId(use.relationId);
    if (isLockable(relation)) targets.push({ relation, isOnly: only });
  }
  return targets;
}

/** Returns the tables that a lock on the view reaches, also through other views. */
export function* tablesBelow(catalog: TxnCatalog, view: ViewDescriptor): Steps<TableDescriptor[]> {
  // The loop also visits the relations that it adds.
  const reached = new Map<number, LockTarget['relation']>([[view.id, view]]);
  for (const each of reached.values()) {
    if (each.kind !== 'view' || isSystemRelation(each)) continue;
    for (const { relation } of yield* targetsIn(catalog, each)) reached.set(relation.id, relation);
  }
  return [...reached.values()].filter((each) => each.kind === 'table');
}
