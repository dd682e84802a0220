/**
 * The entries that a row has in an inverted index: one for each key of each of its columns.
 *
 *   key: table, index, place of the column, key, primary pieces, end      value: the primary key's pieces
 *
 * So the rows that have a key lie side by side in the order of the table. A column of plain values has its piece as its
 * one key, NULL too; of other columns NULL has none.
 */
import type { IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { classOfColumn, indexedType } from '../catalog/index-classes.ts';
import { KEY_RULES } from '../functions/inverted/key-kinds.ts';
import { pieceEncoderFor } from '../rowcodec/row-key.ts';
import type { Datum } from '../types/datum.ts';

const FIRST_COLUMN = 0x40;

/** What the keys of a column begin with, behind the prefix of the index. */
export function columnMark(place: number): string {
  return String.fromCharCode(FIRST_COLUMN + place);
}

/** From the values of the index's columns to their keys, with the marks. */
export function invertedKeysOf(
  table: TableDescriptor,
  index: IndexDescriptor,
): (values: readonly Datum[]) => Set<string> {
  const columns = index.columns.map((column): ((value: Datum) => Iterable<string>) => {
    const type = indexedType(table, column);
    const { keys } = classOfColumn(table, index, column);
    if (keys === 'none') return () => [];
    if (keys === 'value') {
      const encode = pieceEncoderFor({ type, isDescending: false, isNullsFirst: false });
      return (value) => [encode(value)];
    }
    const keysOf = KEY_RULES[keys].keysFor(type);
    return (value) => (value === null ? [] : keysOf(value));
  });
  return (values) => {
    const all = new Set<string>();
    for (const [place, keysOf] of columns.entries()) {
      const mark = columnMark(place);
      for (const key of keysOf(values[place] ?? null)) all.add(mark + key);
    }
    return all;
  };
}
