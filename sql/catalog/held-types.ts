/** The types that a descriptor has within it: of its columns or attributes, its base type, those that its expressions name. */
import { isMadeRange, madeTypesIn, partsOf } from '../types/made-types.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { ColumnDescriptor, Descriptor, IndexDescriptor } from './descriptors.ts';
import { typeOf } from './descriptors.ts';

export function typesHeldBy(holder: Descriptor | undefined): readonly SqlType[] {
  switch (holder?.kind) {
    case 'table':
      return [
        ...holder.columns.flatMap(({ type, defaultTypes = [] }) => [type, ...defaultTypes]),
        ...holder.checks.flatMap(({ types = [] }) => types),
        ...holder.indexes.flatMap(rangeTypesOf),
      ];
    case 'view':
      return holder.columns.map(({ type }) => type);
    case 'type':
      return partsOf(typeOf(holder));
    default:
      return [];
  }
}

/** Those of the catalog that its expressions make values of. */
export function rangeTypesOf({ columns }: IndexDescriptor): readonly SqlType[] {
  const types = columns.flatMap(({ expression }) => expression?.type ?? []);
  return types.filter(isMadeRange);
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
