/**
 * The entries of a row in an inverted index: one for each key extracted from each indexed column.
 *
 *   key:   table, index, column position, extracted key, encoded primary key columns, end marker
 *   value: encoded primary key columns
 *
 * Rows that share an extracted key are therefore adjacent, in primary key order. A scalar column has exactly one key,
 * its encoded value, even for NULL. In other columns NULL has no keys.
 */
import type { IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { classOfColumn, indexedType } from '../../catalog/tables/index-classes.ts';
import { keyRulesOf } from '../../functions/inverted/key-kinds.ts';
import { pieceEncoderFor } from '../../rowcodec/row-key.ts';
import type { Datum } from '../../types/datum.ts';
import { keyTypeOf } from '../../catalog/tables/key-collations.ts';

const FIRST_COLUMN = 0x40;

/** Returns the byte that follows the index prefix in all keys of the index column at position `place`. */
export function columnMark(place: number): string {
  return String.fromCharCode(FIRST_COLUMN + place);
}

/**
 * Returns a function that extracts the keys from the values of the index columns. Each key starts with its
 * `columnMark`.
 */
export function invertedKeysOf(
  table: TableDescriptor,
  index: IndexDescriptor,
): (values: readonly Datum[]) => Set<string> {
  const columns = index.columns.map((column): ((value: Datum) => Iterable<string>) => {
    const type = indexedType(table, column);
    const { keys } = classOfColumn(table, index, column);
    if (keys === 'none') return () => [];
    if (keys === 'value') {
      const encode = pieceEncoderFor({
        type: keyTypeOf(type, column),
        isDescending: false,
        isNullsFirst: false,
      });
      return (value) => [encode(value)];
    }
    const keysOf = keyRulesOf(keys).keysFor(type);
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
