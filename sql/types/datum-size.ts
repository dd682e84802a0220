/** Estimates of the memory that values take. A value that is referenced several times counts each time. */
import type { Datum, Row } from './datum.ts';
import type { SqlType } from './sql-type.ts';
import { typeLength } from './type-registry.ts';
import { threshold } from '../../base/thresholds.ts';

const ROW_BYTES = 48;
const WORD_BYTES = 8;
/** The size of a string without its characters, and of a bigint. */
const HEADER_BYTES = 24;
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
  for (let i = 0; i < row.length; i++) {
    const datum = row[i] ?? null;
    if (typeof datum === 'string') size += HEADER_BYTES + datum.length;
    else size += typeof datum === 'number' || datum === null ? WORD_BYTES : datumBytes(datum);
  }
  return size;
}

export function datumBytes(datum: Datum): number {
  switch (typeof datum) {
    case 'string':
      return HEADER_BYTES + datum.length;
    case 'bigint':
      return HEADER_BYTES;
    case 'object': {
      if (datum === null) return WORD_BYTES;
      if (datum instanceof Uint8Array) return 96 + datum.length;
      if ('elements' in datum) return elementsBytes(datum.elements) + 128;
      if (!('unscaled' in datum)) return 64;
      // Only the digits of an unusually long `numeric` value count.
      const { unscaled, scale } = datum;
      const isShort = unscaled < SHORT_NUMBER_MAX && unscaled > SHORT_NUMBER_MIN;
      return 64 + (isShort ? 0 : unscaled.toString(16).length) + (scale > 64 ? scale : 0);
    }
    default:
      return WORD_BYTES;
  }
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
