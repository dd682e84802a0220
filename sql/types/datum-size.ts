/** Estimates of the memory that values take. A value that is referenced several times counts each time. */
import type { Datum, Row } from './datum.ts';
import type { Decimal } from './numeric/decimal.ts';
import type { SqlType } from './sql-type.ts';
import { typeLength } from './type-registry.ts';
import { threshold } from '../../base/thresholds.ts';

const ROW_BYTES = 48;
/** Arrays with more elements than this have their size cached, because a join or a loop may ask for it once per row. */
const SHORT_ARRAY_LENGTH = threshold('datum-size.SHORT_ARRAY_LENGTH', 256, 1);
/** A lower limit applies to elements that have parts of their own, as in a multirange. */
const SHORT_NESTED_LENGTH = threshold('datum-size.SHORT_NESTED_LENGTH', 16, 1);

const SHORT_NUMBER_MAX = 10n ** 64n;
const SHORT_NUMBER_MIN = -SHORT_NUMBER_MAX;

const arraySizes = new WeakMap<Row, { readonly length: number; readonly bytes: number }>();

/** Returns whether values of the type can be large. An opaque value is any string, whatever length its type declares. */
export function isVariableSize(type: SqlType): boolean {
  return typeLength(type) < 0 || type.name === 'opaque';
}

export function rowBytes(row: Row): number {
  let size = ROW_BYTES;
  for (let i = 0; i < row.length; i++) size += datumBytes(row[i] ?? null);
  return size;
}

export function datumBytes(datum: Datum): number {
  switch (typeof datum) {
    case 'string':
      return 24 + datum.length;
    case 'bigint':
      return 24;
    case 'object':
      if (datum === null) return 8;
      if (datum instanceof Uint8Array) return 96 + datum.length;
      if ('elements' in datum) return elementsBytes(datum.elements) + 128;
      return 'unscaled' in datum ? 64 + extraDigits(datum) : 64;
    default:
      return 8;
  }
}

/** Returns the extra bytes to count for an unusually long `numeric` value. */
function extraDigits({ unscaled, scale }: Decimal): number {
  const isShort = unscaled < SHORT_NUMBER_MAX && unscaled > SHORT_NUMBER_MIN;
  return (isShort ? 0 : unscaled.toString(16).length) + (scale > 64 ? scale : 0);
}

function elementsBytes(elements: Row): number {
  const { length } = elements;
  if (length <= SHORT_NESTED_LENGTH.value) return rowBytes(elements);
  const [first = null] = elements;
  const isNested = typeof first === 'object' && first !== null && 'elements' in first;
  if (length <= SHORT_ARRAY_LENGTH.value && !isNested) return rowBytes(elements);
  const known = arraySizes.get(elements);
  // The length is compared because PL/pgSQL appends to its arrays in place.
  if (known?.length === length) return known.bytes;
  const hasGrown = known !== undefined && known.length < length;
  const bytes = hasGrown
    ? known.bytes + rowBytes(elements.slice(known.length)) - ROW_BYTES
    : rowBytes(elements);
  arraySizes.set(elements, { length, bytes });
  return bytes;
}
