/** Converts a table's row to the row type of an ancestor table, or to the composite type of a typed table. */
import type { Scalar } from '../../algebra/scalar.ts';
import { FIRST_OBJECT_ID } from '../../catalog/store/catalog-keys.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { callOf } from '../calls/call-of.ts';

/**
 * Converts `row` to type `to`, matching fields by name. Returns undefined unless `to` is the type of an ancestor or the
 * table's declared type.
 */
export function asParentRow(ctx: BindContext, row: Scalar, to: SqlType): Scalar | undefined {
  const { relation, fields = [] } = row.type;
  if (relation === undefined || to.relation === undefined || to.fields === undefined)
    return undefined;
  if (!isAncestor(ctx, to.oid, row.type.oid)) return undefined;
  const ordinals = to.fields.map(({ name }) => fields.findIndex((field) => field.name === name));
  return callOf(`row of ${to.oid}`, to, [row], ([value]) => {
    const { elements } = value as ArrayValue;
    return listArray(ordinals.map((ordinal) => elements[ordinal] ?? null));
  });
}

function isAncestor({ catalog }: BindContext, ancestorId: number, tableId: number): boolean {
  const ids = new Set([tableId]);
  // The set grows during the loop.
  for (const id of ids) {
    const table = id < FIRST_OBJECT_ID ? undefined : catalog.byId(id);
    if (table?.kind !== 'table') continue;
    catalog.dependOn?.(table);
    const parentIds = table.family?.parentIds ?? [];
    if (parentIds.includes(ancestorId)) return true;
    if (id === tableId && table.traits?.ofTypeId === ancestorId) return true;
    for (const parentId of parentIds) ids.add(parentId);
  }
  return false;
}
