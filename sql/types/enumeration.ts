/**
 * Enum types. An enum value is represented by the rank of its label: a short ASCII string that never changes and that
 * sorts in label order. Rows, keys and indexes store only ranks, so a label can be renamed or inserted at any position
 * without rewriting them. This is fractional indexing: another string always fits between two ranks, whereas fixed-size
 * numbers would run out.
 *
 * Labels from CREATE TYPE and labels appended later get consecutive ranks: `a0`, `a1`, ... `az`, `b00`, ... A label
 * inserted between two others gets a short string between their ranks, such as `a0V`.
 */
import { must } from '../../base/assert.ts';

export interface EnumLabel {
  readonly name: string;
  readonly rank: string;
  /** OID of the label's row in `pg_enum`. */
  readonly oid: number;
}

/** The catalog data of an enum type. Types without labels, such as `citext`, also use it for their schema and name. */
export interface Enumeration {
  readonly schema: string;
  readonly name: string;
  /** The labels in sort order. */
  readonly labels: readonly EnumLabel[];
}

/** The OID of an enum's array type is the enum's OID plus this offset. */
export const ENUM_ARRAY_OID_OFFSET = 0x4000_0000;

/**
 * This OID is fixed, because operators and functions are declared with it. It is the highest OID below the array
 * offset.
 */
export const CITEXT_OID = ENUM_ARRAY_OID_OFFSET - 1;

export const HSTORE_OID = ENUM_ARRAY_OID_OFFSET - 2;

/**
 * Returns whether the OID belongs to an extension type. Unlike other objects, such a type has the same OID in every
 * database.
 */
export function isFixedOid(oid: number): boolean {
  return oid > ENUM_ARRAY_OID_OFFSET - 256 && oid < ENUM_ARRAY_OID_OFFSET;
}

/** Maps the OID of an enum's array type to the OID of the enum. Other OIDs are returned unchanged. */
export function enumOidOf(oid: number): number {
  return oid >= ENUM_ARRAY_OID_OFFSET && oid < 2 * ENUM_ARRAY_OID_OFFSET
    ? oid - ENUM_ARRAY_OID_OFFSET
    : oid;
}

/** The digits of a rank, in ASCII order, so that ranks can be compared as plain strings. */
const DIGITS = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';

interface LabelMaps {
  readonly ranks: ReadonlyMap<string, string>;
  readonly names: ReadonlyMap<string, string>;
}

const maps = new WeakMap<Enumeration, LabelMaps>();

function mapsOf(enumeration: Enumeration): LabelMaps {
  let known = maps.get(enumeration);
  if (known === undefined) {
    const { labels } = enumeration;
    known = {
      ranks: new Map(labels.map(({ name, rank }) => [name, rank])),
      names: new Map(labels.map(({ name, rank }) => [rank, name])),
    };
    maps.set(enumeration, known);
  }
  return known;
}

export function rankOfLabel(enumeration: Enumeration, name: string): string | undefined {
  return mapsOf(enumeration).ranks.get(name);
}

export function labelOfRank(enumeration: Enumeration, rank: string): string {
  return must(mapsOf(enumeration).names.get(rank), 'the enum type has no such label');
}

/** Returns the rank for a label that is appended to an enum. `last` is the highest rank so far. */
export function rankAfter(last: string | undefined): string {
  if (last === undefined) return 'a0';
  const head = last.charCodeAt(0) - 'a'.charCodeAt(0);
  let digits = '';
  for (let i = head + 1; i > 0; i--) {
    const digit = DIGITS.indexOf(last.charAt(i)) + 1;
    if (digit < DIGITS.length) return last.slice(0, i) + DIGITS.charAt(digit) + digits;
    digits += '0';
  }
  return String.fromCharCode(last.charCodeAt(0) + 1) + digits + '0';
}

/** Returns a rank between two ranks. `before` is '' for a label that becomes the first. */
export function rankBetween(before: string, after: string): string {
  let shared = 0;
  while (shared < after.length && (before.charAt(shared) || '0') === after.charAt(shared)) shared++;
  const low = Math.max(0, DIGITS.indexOf(before.charAt(shared) || '0'));
  const high = DIGITS.indexOf(after.charAt(shared));
  const middle = (low + high) >> 1;
  const head = after.slice(0, shared);
  if (middle > low) return head + DIGITS.charAt(middle);
  return head + DIGITS.charAt(low) + halfwayUp(before.slice(shared + 1));
}

/** Returns a short string that sorts after `text`, about halfway to the upper end of the digit range. */
function halfwayUp(text: string): string {
  const low = DIGITS.indexOf(text.charAt(0) || '0');
  const middle = (low + DIGITS.length) >> 1;
  if (middle > low) return DIGITS.charAt(middle);
  return DIGITS.charAt(low) + halfwayUp(text.slice(1));
}
