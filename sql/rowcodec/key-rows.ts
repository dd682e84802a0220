/**
 * Order-preserving key encoding of composite values: 0x80, each field encoded like a column (NULLs last), then 0xf9.
 * Trailing NULL fields are omitted, so existing keys stay valid when a field is added to the type.
 */
import type { ArrayValue, Datum } from '../types/datum.ts';
import { listArray } from '../types/arrays/array.ts';
import { ByteDecodeError } from '../../base/bytes.ts';

/** The terminator. It sorts after NULL, which sorts after all values. */
const END = 0xf9;

export function encodeKeyRow(fields: readonly ((datum: Datum) => string)[], datum: Datum): string {
  const { elements } = datum as ArrayValue;
  const count = elements.findLastIndex((element) => element !== null) + 1;
  const pieces = fields.slice(0, count).map((encode, i) => encode(elements[i] ?? null));
  return `\x80${pieces.join('')}${String.fromCharCode(END)}`;
}

/**
 * Decodes a composite value. `nextHeader` consumes the first byte of the next field, which is then passed to that
 * field's reader.
 */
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
