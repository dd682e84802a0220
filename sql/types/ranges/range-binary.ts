/**
 * The binary wire format of ranges: a flags byte, then each finite bound with its length. A multirange has a count,
 * then each range with its length.
 */
import type { ByteWriter } from '../../../base/bytes.ts';
import { BinaryInput } from '../binary-input.ts';
import type { Datum } from '../datum.ts';
import { UTF8 } from '../text/encoding.ts';
import type { SqlType } from '../sql-type.ts';
import { BoundOrder, lowerBound, multirangeOf, rangeOf, spansOf, upperBound } from './range.ts';
import type { Span } from './range.ts';

const FLAG = { empty: 1, lowerInclusive: 2, upperInclusive: 4, noLower: 8, noUpper: 16 } as const;

export function encodeBinaryRange(
  type: SqlType,
  datum: Datum,
  writer: ByteWriter,
  write: (bound: Datum) => void,
): void {
  const sized = (content: () => void): void => {
    const start = writer.length;
    writer.u32(0);
    content();
    writer.view().writeInt32BE(writer.length - start - 4, start);
  };
  const writeSpan = ({ lower, upper }: Span): void => {
    const ofLower = lower.value === null ? FLAG.noLower : lower.isInclusive && FLAG.lowerInclusive;
    const ofUpper = upper.value === null ? FLAG.noUpper : upper.isInclusive && FLAG.upperInclusive;
    writer.u8(Number(ofLower) | Number(ofUpper));
    for (const { value } of [lower, upper]) if (value !== null) sized(() => write(value));
  };
  const spans = spansOf(type, datum);
  if (type.name === 'multirange') {
    writer.u32(spans.length);
    for (const span of spans) sized(() => writeSpan(span));
  } else if (spans[0] === undefined) writer.u8(FLAG.empty);
  else writeSpan(spans[0]);
}

export function decodeBinaryRange(
  type: SqlType,
  bytes: Buffer,
  read: (bound: Buffer) => Datum,
): Datum {
  const order = new BoundOrder(type);
  const readSpan = (part: Buffer): Span | undefined => {
    const input = new BinaryInput(part, UTF8);
    const flags = input.u8();
    const has = (flag: number): boolean => (flags & flag) !== 0;
    const valueUnless = (flag: number): Datum =>
      has(flag | FLAG.empty) ? null : read(input.bytes(input.i32()));
    const lower = lowerBound(valueUnless(FLAG.noLower), has(FLAG.lowerInclusive));
    const upper = upperBound(valueUnless(FLAG.noUpper), has(FLAG.upperInclusive));
    input.end();
    return has(FLAG.empty) ? undefined : order.span(lower, upper);
  };
  if (type.name === 'range') return rangeOf(readSpan(bytes));
  const input = new BinaryInput(bytes, UTF8);
  const spans: Span[] = [];
  for (let left = input.i32() >>> 0; left > 0; left--) {
    const span = readSpan(input.bytes(input.i32()));
    if (span !== undefined) spans.push(span);
  }
  input.end();
  return multirangeOf(order.merged(spans));
}
