/**
 * Translates values of `regclass`, `regrole` and the other OID alias types. Such a value stands for a name, so it must
 * follow its object to the new id. Values of the plain type `oid` are only numbers, and stay as they are.
 */
import { must } from '../../base/assert.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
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
