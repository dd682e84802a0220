/**
 * Identity of datums, which is stricter than SQL equality (compare.ts). Two datums of one type are identical if no
 * expression can tell them apart. For example, `1.5` and `1.50`, `0` and `-0`, or `1 month` and `30 days` are equal but
 * not identical. NULL is identical to NULL, and NaN to NaN.
 *
 * Identity is defined for all types, including those without an equality operator, such as `json`. Use it to decide
 * whether a value has changed or whether a cached result applies.
 */
import { asBuffer } from '../../base/bytes.ts';
import type { Datum, Row } from './datum.ts';
import type { Decimal } from './numeric/decimal.ts';
import { UnfetchedValue } from './unfetched-value.ts';

/**
 * Returns whether no expression can distinguish two datums. Both must have the same type. An unfetched value is
 * identical only to another reference to the same stored value.
 */
export function isIdentical(a: Datum, b: Datum): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) {
    return Object.is(a, b);
  }
  if (a === b) return true;
  if (a instanceof UnfetchedValue)
    return b instanceof UnfetchedValue && a.reference.isSame(b.reference);
  if (a instanceof Uint8Array) return b instanceof Uint8Array && Buffer.compare(a, b) === 0;
  if ('elements' in a) {
    return (
      'elements' in b &&
      areIdentical(a.lengths, b.lengths) &&
      areIdentical(a.lowerBounds, b.lowerBounds) &&
      areIdentical(a.elements, b.elements)
    );
  }
  if ('unscaled' in a) {
    return 'unscaled' in b && a.kind === b.kind && a.scale === b.scale && a.unscaled === b.unscaled;
  }
  if ('micros' in a) {
    return 'micros' in b && a.months === b.months && a.days === b.days && a.micros === b.micros;
  }
  return 'oid' in b && a.oid === b.oid;
}

export function areIdentical(a: Row, b: Row): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (!isIdentical(a[i] ?? null, b[i] ?? null)) return false;
  return true;
}

export function areIdenticalAt(ordinals: readonly number[], a: Row, b: Row): boolean {
  for (let at = 0; at < ordinals.length; at++) {
    const i = ordinals[at] as number;
    if (!Object.is(a[i], b[i]) && !isIdentical(a[i] ?? null, b[i] ?? null)) return false;
  }
  return true;
}

/**
 * Whether an update keeps the columns `ordinals` as they are, and one of them is unfetched. What depends only on them
 * is then still valid, and computing it again is not worth a fetch.
 */
export function keepsUnfetched(ordinals: readonly number[], before: Row, after: Row): boolean {
  let isUnfetched = false;
  for (let at = 0; at < ordinals.length; at++)
    isUnfetched ||= before[ordinals[at] as number] instanceof UnfetchedValue;
  return isUnfetched && areIdenticalAt(ordinals, before, after);
}

export type IdentityKey = string | number | bigint | boolean | null;

/** A `Map` key for a list of datums. Two lists with the same types have the same key exactly if they are identical. */
export function identityKey(values: Row): IdentityKey {
  return values.length === 1 ? identityOf(values[0] ?? null) : listKey(values);
}

/** The `identityKey` of a list with one datum. */
export function identityOf(value: Datum): IdentityKey {
  if (value === null) return null;
  // A Map does not distinguish 0 from -0.
  return typeof value === 'object' || Object.is(value, -0) ? valueKey(value) : value;
}

/** Each part starts with its length, so that different lists cannot produce the same text. */
function listKey(values: Row): string {
  let key = '';
  for (const value of values) {
    const part = value === null ? undefined : valueKey(value);
    key += part === undefined ? 'n' : `${part.length}:${part}`;
  }
  return key;
}

/** The heads of finite decimals with the usual scales. Building one would create three strings. */
const FINITE_HEADS = Array.from({ length: 32 }, (_, scale) => `finite ${scale} `);

function decimalHead({ kind, scale }: Decimal): string {
  return (kind === 'finite' ? FINITE_HEADS[scale] : undefined) ?? `${kind} ${scale} `;
}

function valueKey(value: NonNullable<Datum>): string {
  if (typeof value !== 'object') return Object.is(value, -0) ? '-0' : String(value);
  if (value instanceof UnfetchedValue) {
    const { columnId, ts, key } = value.reference;
    return `\0${columnId} ${ts} ${key}`;
  }
  if (value instanceof Uint8Array) {
    return asBuffer(value).toString('latin1');
  }
  if ('elements' in value) {
    return `${value.lengths.join()} ${value.lowerBounds.join()} ${listKey(value.elements)}`;
  }
  if ('unscaled' in value) return decimalHead(value) + value.unscaled.toString(16);
  if ('micros' in value) return `${value.months} ${value.days} ${value.micros}`;
  return String(value.oid);
}
