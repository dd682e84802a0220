/** Splits the parameter values of a decoded message. */
import type { WireValues } from '../../src/app/pgwire/frontend-decoder.ts';

export function buffersOf({ count, bytes, start }: WireValues): (Buffer | null)[] {
  let end = start;
  return Array.from({ length: count }, () => {
    const length = bytes.readInt32BE(end);
    end += 4 + Math.max(0, length);
    return length < 0 ? null : bytes.subarray(end - length, end);
  });
}
