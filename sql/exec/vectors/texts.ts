/**
 * A column of strings, kept as UTF-8 in one buffer outside the heap. The byte order of UTF-8 is code point order, so
 * comparisons need not create strings.
 */
import { utf8Text } from '../../../base/bytes.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface ColumnTexts {
  readonly bytes: Buffer;
  /** The start offset of each row. One extra element holds the end of the last row. */
  readonly starts: Uint16Array | Uint32Array;
  /** 1 for each row that is NULL. Undefined if there is no such row. */
  readonly nulls: Uint8Array | undefined;
}

/** Wider columns get no vector: copying them would take much memory, and native code searches long strings faster. */
export const MEAN_TEXT_BYTES_MAX = threshold('texts.MEAN_TEXT_BYTES_MAX', 200, 2);
/** A longer value needs the heap checks and the offloading of row-by-row evaluation (see large-values.ts). */
export const TEXT_BYTES_MAX = threshold('texts.TEXT_BYTES_MAX', 2000, 2);

export function isPlainText({ name }: SqlType): boolean {
  return name === 'text' || name === 'varchar';
}

/** Returns an array for the offsets of `count` strings that have `bytes` bytes in all. */
export function newStarts(count: number, bytes: number): ColumnTexts['starts'] {
  return bytes < 2 ** 16 ? new Uint16Array(count + 1) : new Uint32Array(count + 1);
}

/** Returns undefined if the strings are too long. */
export function textsOf(datums: readonly Datum[]): ColumnTexts | undefined {
  const sizes = datums.map((datum) => Buffer.byteLength((datum as string | null) ?? ''));
  const total = sizes.reduce((sum, size) => sum + size, 0);
  if (total > sizes.length * MEAN_TEXT_BYTES_MAX.value) return undefined;
  if (sizes.some((size) => size > TEXT_BYTES_MAX.value)) return undefined;
  const bytes = Buffer.allocUnsafeSlow(total);
  bytes.write((datums as readonly (string | null)[]).join(''));
  const starts = newStarts(sizes.length, total);
  sizes.forEach((size, row) => (starts[row + 1] = (starts[row] ?? 0) + size));
  const hasNulls = datums.includes(null);
  const nulls = hasNulls ? Uint8Array.from(datums, (datum) => (datum === null ? 1 : 0)) : undefined;
  return { bytes, starts, nulls };
}

export function textAt({ bytes, starts, nulls }: ColumnTexts, row: number): string | null {
  return nulls?.[row] === 1 ? null : utf8Text(bytes, starts[row] ?? 0, starts[row + 1] ?? 0);
}

/** Compares a row that is not NULL with `other[from, to)` in byte order. */
export function compareTextAt(
  { bytes, starts }: ColumnTexts,
  row: number,
  other: Buffer,
  from: number,
  to: number,
): number {
  const start = starts[row] ?? 0;
  const size = (starts[row + 1] ?? 0) - start;
  const shared = Math.min(size, to - from);
  for (let i = 0; i < shared; i++) {
    const order = (bytes[start + i] ?? 0) - (other[from + i] ?? 0);
    if (order !== 0) return order;
  }
  return size - (to - from);
}

/** Compares two rows that are not NULL. */
export function compareTextRows(texts: ColumnTexts, a: number, b: number): number {
  return compareTextAt(texts, a, texts.bytes, texts.starts[b] ?? 0, texts.starts[b + 1] ?? 0);
}

/** Hashes `bytes[from, to)` to a small integer (FNV-1a). */
export function hashBytes(bytes: Buffer, from: number, to: number): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = from; at < to; at++) hash = Math.imul(hash ^ (bytes[at] ?? 0), 0x01000193);
  return hash >>> 2;
}
