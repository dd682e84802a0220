/**
 * Guesses how selective an equality is from the schema, for tables whose statistics are missing or cover few rows. A
 * newly installed application runs on these guesses until its tables are analyzed.
 */
import type { ScanRel } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { FILTER_FRACTION, TABLE_ROWS, distinctIn, tableRows } from './estimate.ts';
import { conditionsByColumn, isSingle, type KeyPart } from './index-conditions.ts';
import { expectedLength } from './expected-values.ts';

export const EQUAL_FRACTION = 0.01;
/** A referenced row, or an object in a system table, is assumed to have ten rows that belong to it. */
export const REFERENCE_DISTINCT = TABLE_ROWS / 10;
/** For a column with very few values. Its index then beats a full scan, but no other index. */
const FLAG_FRACTION = 0.2;
/** A column whose values repeat this often is assumed to gain no values as the table grows. */
const REPEATS_MIN = 10;

/** Returns true if the column belongs to a system table, or is the last column of a foreign key. */
export function isReference({ table, columns }: ScanRel, id: ColumnId): boolean {
  if (isSystemRelation(table)) return true;
  const column = table.columns[columns.findIndex((each) => each.id === id)];
  return table.foreignKeys.some(({ columnIds }) => columnIds.at(-1) === column?.id);
}

/** Returns true for a test such as `deleted_at IS NULL` or `is_active = $1`, which often matches most rows. */
export function isFlag({ values }: KeyPart): boolean {
  return values.every((value) => value === undefined || value.type.name === 'bool');
}

/** Returns the assumed fraction of the rows that match one value of `part`. */
export function defaultFraction(scan: ScanRel, id: ColumnId, part: KeyPart): number {
  if (isFlag(part)) return FLAG_FRACTION;
  const distinct = distinctIn(scan, [id]) ?? Infinity;
  // A list is left out, because the sum of its fractions could rule out the index.
  if (distinct * REPEATS_MIN <= tableRows(scan))
    return isSingle(part) ? Math.min(FLAG_FRACTION, 1 / distinct) : EQUAL_FRACTION;
  return isReference(scan, id) ? 1 / REFERENCE_DISTINCT : EQUAL_FRACTION;
}

/** Returns the assumed fraction of the rows that pass a condition that no index serves. */
export function defaultFilterFraction(scan: ScanRel, conjunct: Scalar): number {
  if (scan.table.foreignKeys.length === 0) return FILTER_FRACTION;
  for (const [id, conditions] of conditionsByColumn(scan, [conjunct])) {
    const equality = conditions.find(({ kind }) => kind === 'equal');
    if (equality !== undefined && isReference(scan, id))
      return Math.min(FILTER_FRACTION, countOf(equality) * defaultFraction(scan, id, equality));
  }
  return FILTER_FRACTION;
}

export function countOf({ values, isArray }: KeyPart): number {
  return isArray && values[0] !== undefined ? expectedLength(values[0]) : values.length;
}
