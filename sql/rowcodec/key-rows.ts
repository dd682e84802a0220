/**
 * Rows in keys: 0x80, each field as a column (NULLs last) up to the last that is not NULL, then 0xf9. So a key stays what
 * it is when its type gets another field.
 */
import type { ArrayValue, Datum } from '../types/datum.ts';
import { listArray } from '../types/array.ts';
import { ByteDecodeError } from '../../src/base/bytes.ts';

/** Above NULL, which is above all values. */
const END = 0xf9;

export function encodeKeyRow(fields: readonly ((datum: Datum) => string)[], datum: Datum): string {
  const { elements } = datum as ArrayValue;
  const count = elements.findLastIndex((element) => element !== null) + 1;
  const pieces = fields.slice(0, count).map((encode, i) => encode(elements[i] ?? null));
  return `\x80${pieces.join('')}${String.fromCharCode(END)}`;
}

/** `nextHeader`: the first byte of the next piece, which a reader of `fields` then takes. */
export function decodeKeyRow(
  fields: readonly ((header: number) => Datum)[],
  nextHeader: () => number,
): Datum {
  const elements = fields.map((): Datum => null);
  for (let i = 0, header = nextHeader(); header !== END; i++, header = nextHeader()) {
    const read = fields[i];
    if (read === undefined) throw new ByteDecodeError('bad row in key');
    elements[i] = read(header);
  }
  return listArray(elements);
}
