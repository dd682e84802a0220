/**
 * Converts values from the types of a backup to the live types that replace them. Stored values refer to enum labels by
 * rank and to fields by id. Both depend on how a type came about, so they can differ between equal definitions.
 */
import { must } from '../../base/assert.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import { labelOfRank, rankOfLabel } from '../types/enumeration.ts';
import type { SqlType } from '../types/sql-type.ts';
import { orderName } from '../types/text/collation.ts';

/** Checks that `now` has all labels of `before`, in the same order. Other types have none. */
export function hasLabelsInOrder(before: SqlType, { enumeration: now }: SqlType): boolean {
  const ranks = (before.enumeration?.labels ?? []).map(({ name }) => now && rankOfLabel(now, name));
  return ranks.every((rank, i) => rank !== undefined && (ranks[i - 1] ?? '') < rank);
}

/** The fields of a decoded value are in order, so only its labels change. */
export function convertValue(value: Datum, from: SqlType, to: SqlType): Datum {
  if (value === null || from === to) return value;
  if (from.name === 'enum') {
    const label = labelOfRank(must(from.enumeration), value as string);
    return must(rankOfLabel(must(to.enumeration), label));
  }
  if ((from.element ?? from.fields) === undefined) return value;
  const whole = value as ArrayValue;
  const partOf = (type: SqlType, i: number): SqlType => type.element ?? must(type.fields?.[i]).type;
  const elements = whole.elements.map((each, i) =>
    convertValue(each, partOf(from, i), partOf(to, i)),
  );
  return { ...whole, elements };
}

/** Returns a text that is equal for two versions of a table only if they store the rows of `before` in the same way. */
export function storedFormOf(before: TableDescriptor, after: TableDescriptor): string {
  const types = storedTypesOf(after);
  const forms = storedTypesOf(before).map((type, i) => formOf(type, must(types[i])));
  const keys = [after.primary, ...after.indexes].flatMap(({ columns }) => columns);
  return [...forms, ...keys.map(({ collation }) => orderName(collation))].join();
}

export function needsConversion(before: TableDescriptor, after: TableDescriptor): boolean {
  return storedFormOf(before, after) !== storedFormOf(before, before);
}

function storedTypesOf({ columns, indexes, family }: TableDescriptor): SqlType[] {
  const keys = [...indexes, family?.key, ...(family?.places ?? []).map(({ key }) => key)];
  const expressions = keys.flatMap((key) => key?.columns ?? []).map(({ expression }) => expression);
  return [...columns, ...expressions].flatMap((each) => each?.type ?? []);
}

function formOf(before: SqlType, { element, fields, enumeration }: SqlType): string {
  if (element !== undefined) return formOf(must(before.element), element);
  if (fields !== undefined)
    return `(${fields.map(({ id, type }, i) => `${id}:${formOf(must(before.fields?.[i]).type, type)}`).join()})`;
  const labels = before.enumeration?.labels ?? [];
  return labels.map(({ name }) => rankOfLabel(must(enumeration), name)).join(' ');
}
