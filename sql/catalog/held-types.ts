/** The types that a descriptor has within it: of its columns or attributes, its base type, those that its expressions name. */
import { madeTypesIn, partsOf } from '../types/made-types.ts';
import type { SqlType } from '../types/sql-type.ts';
import type {
  ColumnDescriptor,
  Descriptor,
  IndexDescriptor,
  TableDescriptor,
} from './descriptors.ts';
import { typeOf } from './descriptors.ts';

export function typesHeldBy(holder: Descriptor | undefined): readonly SqlType[] {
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

/** Runs for each expression of the table that is bound, so it avoids `flatMap`, which is slow. */
function typesOfTable(table: TableDescriptor): readonly SqlType[] {
  const held: SqlType[] = [];
  for (const { type, defaultTypes } of table.columns) {
    held.push(type);
    if (defaultTypes !== undefined) held.push(...defaultTypes);
  }
  for (const { types } of table.checks) if (types !== undefined) held.push(...types);
  for (const index of table.indexes) held.push(...typesOfIndex(index));
  held.push(...typesOfPartitionKey(table));
  return held;
}

/** Those of the catalog that its expressions name. */
export function typesOfIndex({ columns, whereTypes = [] }: IndexDescriptor): readonly SqlType[] {
  return [...columns.flatMap(({ expression }) => expression?.types ?? []), ...whereTypes];
}

export function typesOfPartitionKey({ family }: TableDescriptor): readonly SqlType[] {
  return (family?.key?.columns ?? []).flatMap(({ expression }) => expression?.types ?? []);
}

/** For binding an expression that the table does not have yet. */
export function alsoHolding(
  table: TableDescriptor,
  types: readonly SqlType[] | undefined,
): TableDescriptor {
  return { ...table, checks: [...table.checks, { name: '', sql: '', types }] };
}

/** Ids of the composite types, tables and views whose rows are somewhere within these. */
export function rowTypesHeldBy(holder: Descriptor | undefined): ReadonlySet<number> {
  const rows = madeTypesIn(typesHeldBy(holder)).filter(({ schema }) => schema !== undefined);
  return new Set(rows.map(({ oid }) => oid));
}

/** Its own, or else that of its domain. */
export function defaultSqlOf({
  defaultSql,
  type,
}: Pick<ColumnDescriptor, 'defaultSql' | 'type'>): string | undefined {
  return defaultSql ?? type.domain?.defaultSql;
}
