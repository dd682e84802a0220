/**
 * Translates values of `regclass`, `regrole` and the other OID alias types. Such a value stands for a name, so it must
 * follow its object to the new id. Values of the plain type `oid` are only numbers, and stay as they are.
 */
import { must } from '../../src/base/assert.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { Bound, PartitionKey, RangeEnd } from '../catalog/partitions/inheritance.ts';
import {
  decodeBoundValue,
  encodeBoundValue,
  typesOfKey,
} from '../catalog/partitions/partition-map.ts';
import type { IdMap } from '../ddl/object-kind.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { fieldsOf } from '../types/sql-type.ts';

function containsOids({ name, element, fields }: SqlType): boolean {
  if (element !== undefined) return containsOids(element);
  return name === 'reg' || fields?.some(({ type }) => containsOids(type)) === true;
}

export function storesOids({ columns }: TableDescriptor): boolean {
  return columns.some(({ type }) => containsOids(type));
}

export function mapOids(type: SqlType, value: Datum, ids: IdMap): Datum {
  if (value === null || !containsOids(type)) return value;
  if (type.name === 'reg') return ids(value as number);
  const whole = value as ArrayValue;
  const elements = whole.elements.map((each, i) =>
    mapOids(type.element ?? must(fieldsOf(type)[i]).type, each, ids),
  );
  return { ...whole, elements };
}

/** Translates the values in a descriptor: partition bounds, and the values of columns that older rows lack. */
export function withMappedValues(table: TableDescriptor, ids: IdMap): TableDescriptor {
  const { columns, family } = table;
  const bound = (key: PartitionKey, each: Bound): Bound =>
    mapBound(typesOfKey(table, key), each, ids);
  return {
    ...table,
    statistics: undefined,
    columns: columns.map((each) => ({ ...each, missing: mapOids(each.type, each.missing, ids) })),
    family: family && {
      ...family,
      children: family.children.map((child) => {
        return { ...child, bound: child.bound && bound(must(family.key), child.bound) };
      }),
      places: family.places?.map((place) => ({
        ...place,
        bound: bound(place.key, place.bound),
        beside: place.beside?.map((each) => bound(place.key, each)),
      })),
    },
  };
}

function mapBound(types: readonly SqlType[], bound: Bound, ids: IdMap): Bound {
  const value = (stored: string, column: number): string => {
    const type = must(types[column]);
    return encodeBoundValue(type, mapOids(type, decodeBoundValue(type, stored), ids));
  };
  const end = (each: RangeEnd, column: number): RangeEnd =>
    typeof each === 'string' ? each : { value: value(each.value, column) };
  if (bound.kind === 'list')
    return { ...bound, values: bound.values.map((each) => value(each, 0)) };
  return bound.kind === 'range'
    ? { ...bound, from: bound.from.map(end), to: bound.to.map(end) }
    : bound;
}
