/**
 * The `xmin` of a stored row (XID-3). It normally derives from the commit timestamp. A transaction that has shown the
 * `xmin` of its own rows stores that number in them as a *stamp*: a last entry with an id that no column has. Decoders
 * skip it, and every update drops it, because it encodes the row again.
 */
import { asBuffer } from '../../base/bytes.ts';
import { INT4 } from '../types/sql-type.ts';
import { compileRowDecoder, compileRowEncoder, entriesBelow } from './row-value.ts';

const STAMP_ID = 2 ** 24;
/** A prime, because the low bits of most timestamps are zero. All values fit an `int4`, to which applications cast. */
const XMIN_COUNT = 2 ** 31 - 19;
/** PostgreSQL reserves the lower values. */
export const FIRST_XMIN = 3;

const decodeStamp = compileRowDecoder([{ id: STAMP_ID, type: INT4 }], [0]);

/** Maps a timestamp or a random integer to an `xmin`. */
export function xminFrom(number: number): number {
  return FIRST_XMIN + (number % XMIN_COUNT);
}

export function xminOfRow(value: Uint8Array, commitTs: number): number {
  const stamp: (number | null)[] = [];
  decodeStamp(value, stamp);
  return stamp[0] ?? xminFrom(commitTs);
}

export function withStamp(value: Uint8Array, xmin: number): Uint8Array {
  const { end, lastId } = entriesBelow(asBuffer(value), STAMP_ID);
  // A tag has the distance from the previous id. The entry follows the format byte of a row of its own.
  const stamp = compileRowEncoder([{ id: STAMP_ID - lastId, type: INT4 }], [0])([xmin]);
  return Buffer.concat([value.subarray(0, end), stamp.subarray(1)]);
}
