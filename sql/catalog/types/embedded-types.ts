/**
 * Finds the types embedded in a descriptor: the types of its columns or attributes, its base type, and the types that
 * its expressions name.
 */
import { partsOf } from '../../types/user-types.ts';
import type { Embedded, SqlType } from '../../types/sql-type.ts';
import type {
  ColumnDescriptor,
  Descriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../descriptors.ts';
import { FIRST_OBJECT_ID } from '../store/catalog-keys.ts';
import { typeOf } from '../descriptors.ts';

/** True for a built-in type that has neither parts nor a collation, and so depends on nothing in the catalog. */
export function isSimpleBuiltIn({ oid, domain, element, fields, collation }: SqlType): boolean {
  return oid < FIRST_OBJECT_ID && (domain ?? element ?? fields ?? collation) === undefined;
}

export function typesEmbeddedIn(holder: Descriptor | undefined): readonly Embedded[] {
  switch (holder?.kind) {
    case 'table':
      return typesOfTable(holder);
    case 'view':
      return holder.columns.map(({ type }) => type);
    case 'type':
      return partsOf(typeOf(holder));
    default:
      return [];
  }
}

/**
 * Lists the types embedded in a table. It avoids the slow `flatMap`, because it runs whenever one of the table's
 * expressions is bound.
 */
function typesOfTable(table: TableDescriptor): readonly Embedded[] {
  const held: Embedded[] = [];
  for (const { type, defaultTypes } of table.columns) {
    held.push(type);
    if (defaultTypes !== undefined) held.push(...defaultTypes);
  }
  for (const { types } of table.checks) if (types !== undefined) held.push(...types);
  for (const index of table.indexes) held.push(...typesOfIndex(index));
  held.push(...typesOfPartitionKey(table));
  return held;
}

/** Returns the user-defined types that an index's expressions and predicate name. */
export function typesOfIndex({ columns, whereTypes = [] }: IndexDescriptor): readonly Embedded[] {
  const types: Embedded[] = [];
  for (const { expression } of columns) if (expression?.types) types.push(...expression.types);
  return types.concat(whereTypes);
}

export function typesOfPartitionKey({ family }: TableDescriptor): readonly Embedded[] {
  return (family?.key?.columns ?? []).flatMap(({ expression }) => expression?.types ?? []);
}

/**
 * Returns a copy of the table that also embeds `types`, for binding an expression that is not yet part of the table.
 */
export function withEmbeddedTypes(
  table: TableDescriptor,
  types: readonly Embedded[] | undefined,
): TableDescriptor {
  return { ...table, checks: [...table.checks, { name: '', sql: '', types }] };
}

/** Returns the column's default expression, or else that of its domain. */
export function defaultSqlOf({
  defaultSql,
  type,
}: Pick<ColumnDescriptor, 'defaultSql' | 'type'>): string | undefined {
  return defaultSql ?? type.domain?.defaultSql;
}
