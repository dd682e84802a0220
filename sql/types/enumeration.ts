/**
 * Enum types. A value is the rank of its label: a short ASCII text that is given to the label for ever, and that sorts
 * as the labels of the type do. Rows, keys and indexes hold ranks and nothing else, so that a label can be renamed, or
 * added at any place, without touching them: between two texts there is always room for another, which numbers of a
 * fixed size would run out of.
 *
 * The labels of CREATE TYPE, and those that are added behind the last, are counted: `a0`, `a1`, ... `az`, `b00`, ...
 * What comes between two of them is the shortest text that does: `a0V`.
 */
import { must } from '../../src/base/assert.ts';
import type { SqlType } from './sql-type.ts';

export interface EnumLabel {
  readonly name: string;
  readonly rank: string;
  /** Of pg_enum. */
  readonly oid: number;
}

/** What the catalog says of an enum type; and of citext, which has no labels. */
export interface Enumeration {
  readonly schema: string;
  readonly name: string;
  /** In their order. */
  readonly labels: readonly EnumLabel[];
}

/** The OID of an array of enums follows from that of the enum type. */
export const ENUM_ARRAYS = 0x4000_0000;

/** Always the same, as operators and functions are declared with it: the last that an enum type could have. */
export const CITEXT_OID = ENUM_ARRAYS - 1;

export const HSTORE_OID = ENUM_ARRAYS - 2;

/** By their names, which are those of their extensions. */
export const TYPES_OF_EXTENSIONS: ReadonlyMap<string, number> = new Map([
  ['citext', CITEXT_OID],
  ['hstore', HSTORE_OID],
]);

/** Types of extensions have the same OID in all databases that have them, which no other descriptors do. */
export function isFixedOid(oid: number): boolean {
  return oid > ENUM_ARRAYS - 256 && oid < ENUM_ARRAYS;
}

/** The enum type with this OID, or whose arrays have it. */
export function enumOidOf(oid: number): number {
  return oid >= ENUM_ARRAYS && oid < 2 * ENUM_ARRAYS ? oid - ENUM_ARRAYS : oid;
}

/** Enum types, range types that somebody made, and those of extensions. */
export function isOfCatalog({ name, oid, enumeration }: SqlType): boolean {
  return name === 'enum' || enumeration !== undefined || isFixedOid(oid);
}

/** Types that say more than their OID: rows, enum types, domains, and arrays of them. Nothing is remembered by their OIDs. */
export function hasOwnParts(type: SqlType): boolean {
  const { name, element, domain } = type;
  if (domain !== undefined) return true;
  return isOfCatalog(type) || name === 'record' || (element !== undefined && hasOwnParts(element));
}

/** In the order of their codes. */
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

/** Whether what was printed as a value of `before` is printed as the same of `after`: no label has another name. */
export function keepsLabels(before: SqlType, after: SqlType): boolean {
  if (before.element !== undefined) return keepsLabels(before.element, after.element ?? after);
  if (before.fields !== undefined) return before.fields === after.fields;
  const [old, now] = [before.enumeration, after.enumeration];
  if (old === undefined || now === undefined || old === now) return true;
  return old.labels.every(({ name, rank }) => rankOfLabel(now, name) === rank);
}

/** Undefined: there is no such label. */
export function rankOfLabel(enumeration: Enumeration, name: string): string | undefined {
  return mapsOf(enumeration).ranks.get(name);
}

export function labelOfRank(enumeration: Enumeration, rank: string): string {
  return must(mapsOf(enumeration).names.get(rank), 'a label of the type');
}

/** Of a label behind all others; `last`: the rank of what is the last now. */
export function rankBehind(last: string | undefined): string {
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

/** Of a label between two others; `before` is '' where there is none. */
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

/** Above `text`, below all that begins with a higher digit than the one in front of it. */
function halfwayUp(text: string): string {
  const low = DIGITS.indexOf(text.charAt(0) || '0');
  const middle = (low + DIGITS.length) >> 1;
  if (middle > low) return DIGITS.charAt(middle);
  return DIGITS.charAt(low) + halfwayUp(text.slice(1));
}
