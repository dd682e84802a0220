/** Rewrites the values in a table's descriptor: partition bounds, and the values of columns that older rows lack. */
import { must } from '../../base/assert.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { Bound, PartitionKey, RangeEnd } from '../catalog/partitions/inheritance.ts';
import {
  decodeBoundValue,
  encodeBoundValue,
  typesOfKey,
} from '../catalog/partitions/partition-map.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';

type ValueMap = (value: Datum, from: SqlType, to: SqlType) => Datum;

/** The values of `table` still have the types of `before`, which has the same columns and partition keys. */
export function withMappedValues(
  before: TableDescriptor,
  table: TableDescriptor,
  map: ValueMap,
): TableDescriptor {
  const { columns, family } = table;
  const boundsOf = (had: PartitionKey | undefined, key: PartitionKey | undefined) => {
    return (bound: Bound): Bound =>
      mapBound(bound, typesOfKey(before, must(had)), typesOfKey(table, must(key)), map);
  };
  const ofChild = boundsOf(before.family?.key, family?.key);
  return {
    ...table,
    statistics: undefined,
    columns: columns.map((each, i) => {
      return { ...each, missing: map(each.missing, must(before.columns[i]).type, each.type) };
    }),
    family: family && {
      ...family,
      children: family.children.map((child) => {
        return { ...child, bound: child.bound && ofChild(child.bound) };
      }),
      places: family.places?.map((place, i) => {
        const mapped = boundsOf(before.family?.places?.[i]?.key, place.key);
        return { ...place, bound: mapped(place.bound), beside: place.beside?.map(mapped) };
      }),
    },
  };
}

function mapBound(
  bound: Bound,
  before: readonly SqlType[],
  after: readonly SqlType[],
  map: ValueMap,
): Bound {
  const value = (stored: string, column: number): string => {
    const [from, to] = [must(before[column]), must(after[column])];
    return encodeBoundValue(to, map(decodeBoundValue(from, stored), from, to));
  };
  const end = (each: RangeEnd, column: number): RangeEnd =>
    typeof each === 'string' ? each : { value: value(each.value, column) };
  if (bound.kind === 'list')
    return { ...bound, values: bound.values.map((each) => value(each, 0)) };
  return bound.kind === 'range'
    ? { ...bound, from: bound.from.map(end), to: bound.to.map(end) }
    : bound;
}
