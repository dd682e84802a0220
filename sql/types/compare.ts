/**
 * Ordering and equality of datums, by type. Comparators and key functions take only non-null values, so the caller
 * handles NULLs. They count their work on large values (work-budget.ts), so that their callers yield in time.
 * - Text sorts by code point, which is the byte order of UTF-8, unless its type has an `activeCollation`.
 * - `character(n)` ignores trailing spaces, and `citext` compares in lower case.
 * - NaN equals itself and is greater than every other number.
 * - Intervals compare by length, with 30 days to a month.
 * - Arrays compare element by element, with NULLs equal and last, then by length, then by dimensions.
 */
import { COLLATED_LENGTH_MAX, tooLongToCollate } from './collation/collator.ts';
import { compareDecimals, decimalKey, decimalToNumber } from './numeric/decimal.ts';
import type { ArrayValue, Datum, Value } from './datum.ts';
import type { SqlType } from './sql-type.ts';
import { asBuffer } from '../../base/bytes.ts';
import { must } from '../../base/assert.ts';
import { abbreviateText, compareText, lowerCase } from './text/characters.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { JsonbNode } from './json/jsonb-node.ts';
import { intervalSpan } from './intervals/interval.ts';
import { compareJsonb, jsonbKey } from './json/jsonb-order.ts';
import { localeComparator, activeCollation, fieldInOrder, sortKeyFor } from './text/collation.ts';
import { moduleOf } from './modules/all-modules.ts';
import type { Representation, RepresentedAs } from './modules/type-module.ts';
import { elementOf, fieldsOf, isScalarType } from './sql-type.ts';
import { displayName, rangeLayoutOf } from './type-registry.ts';
import { byVariant, isSameShape, shapeOf, unmixed } from './records/mixed-records.ts';
import type { Collation } from './text/collation.ts';
import { noteBytes, noteSteps } from '../../base/work-budget.ts';
import { datumBytes } from './datum-size.ts';
import { fetched } from './unfetched-value.ts';

export { compareText };

export type Comparator = (a: Datum, b: Datum) => number;

type GroupKey = string | number | bigint;

/** How the datums of one representation are compared and hashed. */
interface Order<T = Datum> {
  compare(this: void, a: T, b: T): number;
  groupKey(this: void, datum: T): GroupKey;
  abbreviate?(this: void, datum: T, depth: number): number;
  /** For a string that is compared in another form: that form. Applying it twice changes nothing. */
  comparedText?(this: void, datum: T): string;
}

const PRIMITIVE: Order<GroupKey> = {
  compare: comparePrimitive,
  groupKey: (datum) => datum,
  abbreviate: Number,
};
const ASCII: Order<string> = { ...PRIMITIVE, groupKey: fetched, abbreviate: abbreviateText };
const FLOAT: Order<number> = {
  compare: compareFloats,
  groupKey: (value) => value + 0,
  abbreviate: abbreviateFloat,
};

/** The cost of decoding a value, for `noteBytes`. */
const DECODING_PASSES = 16;

/** Counts the work of hashing a key. */
function counted(key: string): string {
  noteBytes(key.length);
  return key;
}

const ORDERS: { readonly [Name in Representation]: Order<RepresentedAs[Name]> } = {
  bool: { compare: comparePrimitive, groupKey: (value) => (value ? 1 : 0), abbreviate: Number },
  int4: PRIMITIVE,
  reg: { compare: comparePrimitive, groupKey: Number },
  date: PRIMITIVE,
  int8: PRIMITIVE,
  float4: FLOAT,
  float8: FLOAT,
  numeric: {
    compare: compareDecimals,
    groupKey: decimalKey,
    abbreviate: (value) => abbreviateFloat(decimalToNumber(value)),
  },
  text: { compare: compareText, groupKey: counted, abbreviate: abbreviateText },
  bpchar: {
    compare: (a, b) => compareText(trimBlanks(a), trimBlanks(b)),
    groupKey: trimBlanks,
    comparedText: trimBlanks,
  },
  citext: {
    compare: (a, b) => compareText(lowerCase(a), lowerCase(b)),
    groupKey: lowerCase,
    comparedText: lowerCase,
  },
  enum: ASCII,
  uuid: ASCII,
  void: ASCII,
  bytea: { compare: compareBytes, groupKey: (bytes) => counted(asBuffer(bytes).latin1Slice()) },
  jsonb: {
    compare: (a, b) => {
      noteBytes(Math.min(a.length, b.length), DECODING_PASSES);
      return compareJsonb(JsonbNode.of(a), JsonbNode.of(b));
    },
    groupKey: (datum) => counted(jsonbKey(JsonbNode.of(datum))),
  },
  interval: {
    compare: (a, b) => comparePrimitive(intervalSpan(a), intervalSpan(b)),
    groupKey: intervalSpan,
    abbreviate: (interval) => Number(intervalSpan(interval)),
  },
};

function scalarOrder(type: SqlType): Order {
  const { order, representation } = moduleOf(type);
  const collation = activeCollation(type);
  if (collation !== undefined) return collatedOrder(type, collation);
  if (order === 'natural') return ORDERS[representation];
  const sortKey = (datum: Value, operation: string): Uint8Array => {
    if (order === 'none') throw incomparable(operation, type);
    noteBytes(datumBytes(datum), DECODING_PASSES);
    return order.sortKey(datum);
  };
  const comparing = 'a comparison function';
  const direct = order === 'none' ? undefined : order.compare;
  const byKey: Order<Value> = {
    compare: (a, b) => {
      if (direct === undefined) return compareBytes(sortKey(a, comparing), sortKey(b, comparing));
      noteBytes(datumBytes(a) + datumBytes(b));
      return direct(a, b);
    },
    groupKey: (datum) => ORDERS.bytea.groupKey(sortKey(datum, 'an equality operator')),
  };
  return byKey;
}

/**
 * Returns the comparator of a type. An integer comparator also accepts datums of different integer types (number
 * against bigint).
 */
export function comparatorFor(type: SqlType): Comparator {
  if (isScalarType(type)) return scalarOrder(type).compare;
  if (type.subtype !== undefined) return comparatorFor(rangeLayoutOf(type));
  if (type.element !== undefined) {
    const compare = comparatorFor(elementOf(type));
    return (a, b) => compareArrays(a as ArrayValue, b as ArrayValue, compare);
  }
  if (type.variants !== undefined) return recordComparator(type, type);
  const orders = fieldsOf(type).map((field) => comparatorFor(fieldInOrder(type, field.type)));
  return (a, b) => compareRecords(a as ArrayValue, b as ArrayValue, orders);
}

export interface SortOrder {
  /** Runs once per datum. The other functions take its results. */
  readonly keyOf: (datum: Datum) => Datum;
  readonly compare: Comparator;
  /**
   * Returns an abbreviated key, which is never NaN. A smaller abbreviation means a smaller key, and equal abbreviations
   * prove nothing. Strings whose abbreviations are equal up to one `depth` are ordered by those of the next.
   */
  readonly abbreviate: ((key: Datum, depth: number) => number) | undefined;
}

/** Returns a sort order for many datums. It equals the order of `comparatorFor`. */
export function sortOrderFor(type: SqlType): SortOrder {
  const order = isScalarType(type) ? scalarOrder(type) : undefined;
  const comparedText = order?.comparedText;
  if (comparedText === undefined)
    return { keyOf: (datum) => datum, compare: comparatorFor(type), abbreviate: order?.abbreviate };
  const { compare, abbreviate }: Order = ORDERS.text;
  return { keyOf: (datum) => (datum === null ? null : comparedText(datum)), compare, abbreviate };
}

/**
 * Returns the function that gives the hash key of a datum, for hash joins, grouping and DISTINCT. Two keys are equal
 * (by `isSameKey`, or in a `Map`) exactly if their datums compare equal. Do not mix keys of different types. Cast
 * different integer types to int8 first.
 */
export function groupKeyFor(type: SqlType): (datum: Datum) => GroupKey {
  if (isScalarType(type)) return scalarOrder(type).groupKey;
  if (type.subtype !== undefined) return groupKeyFor(rangeLayoutOf(type));
  if (type.element !== undefined) {
    const keyOf = groupKeyFor(elementOf(type));
    return (datum) => {
      const { lengths, lowerBounds, elements } = datum as ArrayValue;
      return `${lengths.join()} ${lowerBounds.join()} ${membersKey(elements, () => keyOf)}`;
    };
  }
  if (type.variants !== undefined) {
    return byVariant(type.variants, (variant) => {
      const [shape, keyOf] = [shapeOf(variant), groupKeyFor(variant)];
      return (row) => `${shape}${keyOf(row)}`;
    });
  }
  const keys = fieldsOf(type).map((field) => groupKeyFor(field.type));
  return (datum) => membersKey((datum as ArrayValue).elements, (i) => must(keys[i]));
}

/** Compares two group keys as a Map does. `===` is wrong for them, because NaN equals NaN in SQL. */
export function isSameKey(a: unknown, b: unknown): boolean {
  return a === b || Object.is(a, b);
}

/**
 * Returns PostgreSQL's error for a type that cannot be compared, such as `json` or an array of it.
 * `what` names the missing operation.
 */
export function incomparable(what: string, type: SqlType, hint?: string): SqlError {
  const message = `could not identify ${what} for type ${displayName(type)}`;
  return new SqlError(SQLSTATE.UNDEFINED_FUNCTION, message, { hint });
}

export function isComparable(type: SqlType): boolean {
  if (isScalarType(type)) return moduleOf(type).order !== 'none';
  const { element, fields = [], variants = [] } = type;
  const parts = [element, ...fields.map((field) => field.type), ...variants];
  return parts.every((part) => part === undefined || isComparable(part));
}

export function compareFloats(a: number, b: number): number {
  if (a < b) return -1;
  if (a > b) return 1;
  if (a === b) return 0;
  return (Number.isNaN(a) ? 1 : 0) - (Number.isNaN(b) ? 1 : 0);
}

function abbreviateFloat(value: number): number {
  return Number.isNaN(value) ? Infinity : value;
}

export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  noteBytes(Math.min(a.length, b.length));
  return asBuffer(a).compare(b);
}

/** Returns the function that gives the form in which a string type is compared. */
export function comparedTextFor(type: SqlType): (text: string) => string {
  const { comparedText = String }: Order = ORDERS[moduleOf(type).representation];
  return comparedText;
}

function collatedOrder(type: SqlType, collation: Collation): Order<string> {
  const [compare, keyOf, textOf] = [
    localeComparator(collation),
    sortKeyFor(collation),
    comparedTextFor(type),
  ];
  const looseKey = (text: string): string => {
    if (text.length > COLLATED_LENGTH_MAX) throw tooLongToCollate();
    return `${keyOf(text)}\x01`;
  };
  return {
    compare: (a, b) => compare(textOf(a), textOf(b)),
    groupKey:
      collation.isNondeterministic === true
        ? (text) => looseKey(textOf(text))
        : (text) => counted(textOf(text)),
  };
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
      const order = compareMembers(first, second, fieldComparator(fieldInOrder(left, type), other));
      if (order !== 0) return order;
    }
    if (fields.length !== others.length) throw differentWidths();
    return 0;
  };
}

function fieldComparator(type: SqlType, other: SqlType): Comparator {
  if (isSameShape(type, other)) return comparatorFor(type);
  const compare = recordComparator(type.element ? elementOf(type) : type, other.element ?? other);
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
  noteSteps(length);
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

/**
 * Returns the hash key of a list. Each member is prefixed with its length, so different lists cannot produce the same
 * key.
 */
function membersKey(
  members: readonly Datum[],
  keyFor: (i: number) => (datum: Datum) => GroupKey,
): string {
  const keys = members.map((datum, i) => {
    if (datum === null) return '-';
    const key = String(keyFor(i)(datum));
    return `${key.length}:${key}`;
  });
  noteSteps(keys.length);
  return keys.join('');
}

/** Removes trailing spaces (U+0020 only), which comparisons of `character(n)` ignore. */
export function trimBlanks(text: string): string {
  noteBytes(text.length);
  let end = text.length;
  while (end > 0 && text.charCodeAt(end - 1) === 32) end--;
  return end === text.length ? text : text.slice(0, end);
}

function comparePrimitive<T extends number | bigint | string | boolean>(a: T, b: T): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
