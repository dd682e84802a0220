/**
 * The sections of an index with interval keys (sql/exec/indexes/interval-keys.ts). An index on `(room, during)` has two:
 * one is searched by `during` alone, and the other by `room` and `during`.
 */
import { hasExtents } from '../../types/ranges/extents.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { IndexDescriptor, TableDescriptor } from '../descriptors.ts';
import { indexedType } from './index-classes.ts';

export interface IntervalSection {
  /** Stored in the keys. */
  readonly id: number;
  /** The positions in the index of the columns that a search needs equalities for. */
  readonly group: readonly number[];
  /** The position and type of the range column. */
  readonly place: number;
  readonly type: SqlType;
}

/** Each section costs a write per row. Two range columns are enough for a bitemporal table. */
const RANGE_COLUMNS_MAX = 2;

/** Returns `hasIntervalKeys` for an index that is about to be built. */
export function intervalKeysFlag(
  table: TableDescriptor,
  { method, isInverted, columns }: Pick<IndexDescriptor, 'method' | 'isInverted' | 'columns'>,
): true | undefined {
  if (method === undefined || method === 'hash' || isInverted) return undefined;
  return columns.some((column) => hasExtents(indexedType(table, column))) || undefined;
}

export function intervalSectionsOf(
  table: TableDescriptor,
  index: IndexDescriptor,
): IntervalSection[] {
  if (index.hasIntervalKeys !== true) return [];
  const group: number[] = [];
  const sections: IntervalSection[] = [];
  for (const [place, column] of index.columns.entries()) {
    const type = indexedType(table, column);
    const isEqual = column.exclusion
      ? column.exclusion.operator === '='
      : type.subtype === undefined;
    if (isEqual) group.push(place);
    else if (hasExtents(type) && sections.length < RANGE_COLUMNS_MAX)
      sections.push({ id: sections.length, group: [], place, type });
  }
  const [first] = sections;
  if (first !== undefined && group.length > 0)
    sections.push({ ...first, id: sections.length, group });
  return sections;
}
