/**
 * Ordering and equality of datums, by type. Comparators and key functions take only non-null values, so the caller
 * handles NULLs.
 * - Text sorts by code point, which is the byte order of UTF-8 (collation "C").
 * - `character(n)` ignores trailing spaces, and `citext` compares in lower case.
 * - NaN equals itself and is greater than every other number.
 * - Intervals compare by length, with 30 days to a month.
 * - Arrays compare element by element, with NULLs equal and last, then by length, then by dimensions.
 */
import { asBuffer } from '../../src/base/bytes.ts';
import { compareDecimals, decimalKey } from './numeric/decimal.ts';
import type { Decimal } from './numeric/decimal.ts';
import type { ArrayValue, Datum, Interval } from './datum.ts';
import type { SqlType } from './sql-type.ts';
import { must } from '../../src/base/assert.ts';
import { compareText, lowerCase } from './text/characters.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { JsonbNode } from './json/jsonb-node.ts';
import { compareJsonb, jsonbKey } from './json/jsonb-order.ts';
import { localeComparator } from './text/collation.ts';
import { moduleOf } from './modules/all-modules.ts';
import {
  BYTEA,
  representationOf,
  withoutCollation,
  displayName,
  elementOf,
  fieldsOf,
} from './sql-type.ts';
import { isSameShape, shapeOf, unmixed } from './records/mixed-records.ts';

export { compareText };

export type Comparator = (a: Datum, b: Datum) => number;

const MICROS_PER_DAY = 86400000000n;

/**
 * Returns the comparator of a type. An integer comparator also accepts datums of different integer types (number
 * against bigint).
 */
export function comparatorFor(type: SqlType): Comparator {
  const { collation } = type;
  if (collation?.isOrder === true && collation.locale !== undefined) {
    return compareCollated(type, collation.locale);
  }
  switch (type.name) {
    case 'text':
    case 'varchar':
    case 'name':
    case 'opaque':
    case 'unknown':
      return compareTextDatums;
    case 'bpchar':
      return (a, b) => compareText(trimBlanks(a as string), trimBlanks(b as string));
    case 'citext':
      return (a, b) => compareText(lowerCase(a as string), lowerCase(b as string));
    case 'float4':
    case 'float8':
      return compareFloats as Comparator;
    case 'numeric':
      return (a, b) => compareDecimals(a as Decimal, b as Decimal);
    case 'bytea':
      return (a, b) => compareBytes(a as Uint8Array, b as Uint8Array);
    case 'json':
    case 'jsonpath':
      return () => {
        throw incomparable('a comparison function', type);
      };
    case 'module':
      return compareModule(type);
    case 'range':
    case 'multirange':
      return comparatorFor(representationOf(type));
    case 'jsonb':
      return (a, b) => compareJsonb(JsonbNode.of(a), JsonbNode.of(b));
    case 'interval':
      return (a, b) => comparePrimitive(intervalSpan(a as Interval), intervalSpan(b as Interval));
    case 'array':
    case 'int2vector':
    case 'oidvector': {
      const compare = comparatorFor(elementOf(type));
      return (a, b) => compareArrays(a as ArrayValue, b as ArrayValue, compare);
    }
    case 'record': {
      if (type.variants !== undefined) return recordComparator(type, type);
      // Each field can use its own collation, because no index contains rows with collated fields.
      const orders = fieldsOf(type).map((field) => comparatorFor(withCollationOrder(field.type)));
      return (a, b) => compareRecords(a as ArrayValue, b as ArrayValue, orders);
    }
    case 'bool':
    case 'int2':
    case 'int4':
    case 'int8':
    case 'oid':
    case 'reg':
    case 'char':
    case 'uuid':
    case 'enum':
    case 'date':
    case 'time':
    case 'timetz':
    case 'timestamp':
    case 'timestamptz':
    case 'void':
      return comparePrimitive as Comparator;
  }
}

/**
 * Returns a sort order for many datums. `keyOf` runs once per datum, and `compare` compares the resulting keys. The
 * order equals that of `comparatorFor`.
 */
export function sortOrderFor(type: SqlType): {
  readonly keyOf: (datum: Datum) => Datum;
  readonly compare: Comparator;
} {
  const isCollated = type.collation?.isOrder === true;
  if (isCollated || (type.name !== 'bpchar' && type.name !== 'citext')) {
    return { keyOf: (datum) => datum, compare: comparatorFor(type) };
  }
  const comparedPart = type.name === 'bpchar' ? trimBlanks : lowerCase;
  return {
    keyOf: (datum) => (datum === null ? null : comparedPart(datum as string)),
    compare: compareTextDatums,
  };
}

/**
 * Returns the hash key of a datum, for hash joins, grouping and DISTINCT. Two keys are equal (by `isSameKey`, or in a
 * `Map`) exactly if their datums compare equal. Do not mix keys of different types. Cast different integer types to
 * int8 first.
 */
export function groupKey(type: SqlType, datum: Datum): string | number | bigint {
  switch (type.name) {
    case 'bool':
      return datum === true ? 1 : 0;
    case 'reg':
      return Number(datum);
    case 'numeric':
      return decimalKey(datum as Decimal);
    case 'bpchar':
      return trimBlanks(datum as string);
    case 'citext':
      return lowerCase(datum as string);
    case 'bytea':
      return asBuffer(datum as Uint8Array).latin1Slice();
    case 'interval':
      return intervalSpan(datum as Interval);
    case 'json':
    case 'jsonpath':
      throw incomparable('an equality operator', type);
    case 'module': {
      const { order } = moduleOf(type);
      if (order === 'none') throw incomparable('an equality operator', type);
      return order === 'kept'
        ? groupKey(representationOf(type), datum)
        : groupKey(BYTEA, order.sortKey(datum));
    }
    case 'range':
    case 'multirange':
      return groupKey(representationOf(type), datum);
    case 'jsonb':
      return jsonbKey(JsonbNode.of(datum));
    case 'record': {
      if (type.variants !== undefined) {
        const row = unmixed(type, datum);
        return `${shapeOf(row.type)}${groupKey(row.type, row.value)}`;
      }
      const { elements } = datum as ArrayValue;
      return membersKey(elements, (i) => must(fieldsOf(type)[i]).type);
    }
    case 'float4':
    case 'float8':
      return (datum as number) + 0;
    case 'array':
    case 'int2vector':
    case 'oidvector':
      return arrayKey(elementOf(type), datum as ArrayValue);
    default:
      return datum as string | number | bigint;
  }
}

/** Compares two group keys as a Map does. `===` is wrong for them, because NaN equals NaN in SQL. */
export function isSameKey(a: unknown, b: unknown): boolean {
  return a === b || Object.is(a, b);
}

/** Returns `groupKey` specialized for one type, so that a hot loop does not dispatch on the type for each row. */
export function groupKeyFor(type: SqlType): (datum: Datum) => string | number | bigint {
  switch (type.name) {
    case 'int2':
    case 'int4':
    case 'int8':
    case 'oid':
    case 'text':
    case 'varchar':
    case 'uuid':
    case 'enum':
    case 'date':
    case 'timestamp':
    case 'timestamptz':
      return (datum) => datum as string | number | bigint;
    case 'bpchar':
      return (datum) => trimBlanks(datum as string);
    default:
      return (datum) => groupKey(type, datum);
  }
}

/**
 * Returns PostgreSQL's error for a type that cannot be compared: `json`, `jsonpath`, some module types, and types that
 * contain one of them. `what` names the missing operation.
 */
export function incomparable(what: string, type: SqlType, hint?: string): SqlError {
  const message = `could not identify ${what} for type ${displayName(type)}`;
  return new SqlError(SQLSTATE.UNDEFINED_FUNCTION, message, { hint });
}

export function isComparable(type: SqlType): boolean {
  const parts = [
    type.element,
    ...(type.fields ?? []).map((field) => field.type),
    ...(type.variants ?? []),
  ];
  return (
    type.name !== 'json' &&
    type.name !== 'jsonpath' &&
    (type.name !== 'module' || moduleOf(type).order !== 'none') &&
    parts.every((part) => part === undefined || isComparable(part))
  );
}

export function compareFloats(a: number, b: number): number {
  if (a < b) return -1;
  if (a > b) return 1;
  if (a === b) return 0;
  return (Number.isNaN(a) ? 1 : 0) - (Number.isNaN(b) ? 1 : 0);
}

export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  return asBuffer(a).compare(b);
}

function compareModule(type: SqlType): Comparator {
  const { order } = moduleOf(type);
  if (order === 'kept') return comparatorFor(representationOf(type));
  return (a, b) => {
    if (order === 'none') throw incomparable('a comparison function', type);
    return compareBytes(order.sortKey(a), order.sortKey(b));
  };
}

function compareCollated(type: SqlType, locale: string): Comparator {
  if (type.element !== undefined) {
    throw notSupported('comparing arrays with an ICU collation is not supported');
  }
  const compare = localeComparator(locale);
  const compareExactly = comparatorFor(withoutCollation(type));
  return (a, b) => compare(a as string, b as string) || compareExactly(a, b);
}

function withCollationOrder(type: SqlType): SqlType {
  const { collation } = type;
  return collation === undefined ? type : { ...type, collation: { ...collation, isOrder: true } };
}

/**
 * Returns a comparator for records whose field types may differ. As in PostgreSQL, a type mismatch is an error only if
 * the comparison reaches that field.
 */
export function recordComparator(left: SqlType, right: SqlType): Comparator {
  return (a, b) => {
    const [x, y] = [unmixed(left, a), unmixed(right, b)];
    const [fields, others] = [fieldsOf(x.type), fieldsOf(y.type)];
    for (const [i, { type }] of fields.entries()) {
      const other = others[i]?.type;
      if (other === undefined) break;
      if (type.oid !== other.oid) throw dissimilarColumns(type, other, i);
      const [first = null, second = null] = [x, y].map(
        ({ value }) => (value as ArrayValue).elements[i],
      );
      const order = compareMembers(first, second, fieldComparator(type, other));
      if (order !== 0) return order;
    }
    if (fields.length !== others.length) throw differentWidths();
    return 0;
  };
}

function fieldComparator(type: SqlType, other: SqlType): Comparator {
  if (isSameShape(type, other)) return comparatorFor(withCollationOrder(type));
  const compare = recordComparator(type.element ?? type, other.element ?? other);
  return type.element === undefined
    ? compare
    : (a, b) => compareArrays(a as ArrayValue, b as ArrayValue, compare);
}

export function dissimilarColumns(type: SqlType, other: SqlType, at: number): SqlError {
  const message =
    `cannot compare dissimilar column types ${displayName(type)} and ` +
    `${displayName(other)} at record column ${at + 1}`;
  return new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
}

export function differentWidths(): SqlError {
  const message = 'cannot compare record types with different numbers of columns';
  return new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
}

function compareRecords(a: ArrayValue, b: ArrayValue, orders: readonly Comparator[]): number {
  for (let i = 0; i < orders.length; i++) {
    const compare = must(orders[i]);
    const order = compareMembers(a.elements[i] ?? null, b.elements[i] ?? null, compare);
    if (order !== 0) return order;
  }
  return 0;
}

function compareMembers(a: Datum, b: Datum, compare: Comparator): number {
  if (a === null || b === null) return (a === null ? 1 : 0) - (b === null ? 1 : 0);
  return compare(a, b);
}

function compareArrays(a: ArrayValue, b: ArrayValue, compare: Comparator): number {
  const length = Math.min(a.elements.length, b.elements.length);
  for (let i = 0; i < length; i++) {
    const order = compareMembers(a.elements[i] ?? null, b.elements[i] ?? null, compare);
    if (order !== 0) return order;
  }
  return a.elements.length - b.elements.length || compareShapes(a, b);
}

function compareShapes(a: ArrayValue, b: ArrayValue): number {
  const shapeOf = ({ lengths, lowerBounds }: ArrayValue): readonly number[] => [
    lengths.length,
    ...lengths,
    ...lowerBounds,
  ];
  const other = shapeOf(b);
  for (const [i, value] of shapeOf(a).entries()) {
    const order = value - (other[i] ?? 0);
    if (order !== 0) return order;
  }
  return 0;
}

function arrayKey(element: SqlType, { lengths, lowerBounds, elements }: ArrayValue): string {
  return `${lengths.join()} ${lowerBounds.join()} ${membersKey(elements, () => element)}`;
}

/**
 * Returns the hash key of a list. Each member is prefixed with its length, so different lists cannot produce the same
 * key.
 */
function membersKey(members: readonly Datum[], typeOf: (i: number) => SqlType): string {
  const keys = members.map((datum, i) => {
    if (datum === null) return '-';
    const key = String(groupKey(typeOf(i), datum));
    return `${key.length}:${key}`;
  });
  return keys.join('');
}

/**
 * Returns the length by which intervals are compared, in microseconds. A month counts as 30 days, and a day as 24
 * hours.
 */
export function intervalSpan(value: Interval): bigint {
  return (BigInt(value.months) * 30n + BigInt(value.days)) * MICROS_PER_DAY + value.micros;
}

/** Removes trailing spaces (U+0020 only), which comparisons of `character(n)` ignore. */
export function trimBlanks(text: string): string {
  let end = text.length;
  while (end > 0 && text.charCodeAt(end - 1) === 32) end--;
  return end === text.length ? text : text.slice(0, end);
}

function compareTextDatums(a: Datum, b: Datum): number {
  return compareText(a as string, b as string);
}

function comparePrimitive<T extends number | bigint | string | boolean>(a: T, b: T): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
