/**
 * Hash keys for rows. Two rows have the same key if and only if their values are equal, with NULL equal to NULL, as in
 * GROUP BY, DISTINCT and set operations. A single column's key is used directly. Two small integers are packed into one
 * number, and other combinations are joined into a string.
 */
import type { Datum } from '../types/datum.ts';
import { groupKeyFor } from '../types/compare.ts';
import { type SqlType, isIntegerType } from '../types/sql-type.ts';

export type RowKey = string | number | bigint | null;
export type RowKeyOf = (values: readonly Datum[]) => RowKey;

const SMALL = 2 ** 26;
/** The factor is odd, so that the low bits of a pair's key depend on both integers. */
const PAIR_FACTOR = SMALL + 15;

/**
 * Returns the hash key function for non-null values of `type`. The function for `int8` accepts integers of any width.
 */
export function valueKeyFor(type: SqlType): (value: Datum) => NonNullable<RowKey> {
  if (type.name !== 'int8') return groupKeyFor(type);
  return (value) => {
    const number = Number(value);
    return Number.isSafeInteger(number) ? number : (value as bigint);
  };
}

export function rowKeyFor(types: readonly SqlType[]): RowKeyOf {
  const [only] = types;
  if (types.length === 1 && only !== undefined) {
    const keyOf = valueKeyFor(only);
    return (values) => {
      const value = values[0] ?? null;
      return value === null ? null : keyOf(value);
    };
  }
  const joined = joinedKeyFor(types);
  if (types.length !== 2 || !types.every(isIntegerType)) return joined;
  return (values) => {
    const a = Number(values[0] ?? -1);
    const b = Number(values[1] ?? -1);
    return a >= 0 && a < SMALL && b >= 0 && b < SMALL ? a * PAIR_FACTOR + b : joined(values);
  };
}

function joinedKeyFor(types: readonly SqlType[]): RowKeyOf {
  const keyOf = types.map((type) => groupKeyFor(type));
  return (values) => {
    let joined = '';
    for (let i = 0; i < keyOf.length; i++) {
      const value = values[i] ?? null;
      const part = value === null ? '' : String(keyOf[i]?.(value));
      // The length prefix makes the boundaries between values unambiguous.
      joined += value === null ? 'n' : `${part.length}:${part}`;
    }
    return joined;
  };
}

/** Hashes a row key to 32 bits. Each `seed` gives a different hash function. */
export function hashOf(key: RowKey, seed: number): number {
  let hash = Math.imul(seed + 1, 0x9e3779b1);
  if (typeof key === 'number' && Number.isInteger(key)) hash = mix(hash, key | 0);
  else if (typeof key === 'bigint' && Number.isSafeInteger(Number(key))) {
    hash = mix(mix(hash, Number(key) | 0), (Number(key) / 2 ** 32) | 0);
  } else {
    const text = String(key);
    for (let i = 0; i < text.length; i++) hash = mix(hash, text.charCodeAt(i));
  }
  hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b);
  return (hash ^ (hash >>> 13)) >>> 0;
}

function mix(hash: number, unit: number): number {
  const mixed = Math.imul(hash ^ unit, 0x01000193);
  return mixed ^ (mixed >>> 16);
}
