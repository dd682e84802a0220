/**
 * Copies short byte ranges one 32-bit word at a time. In loops over rows, the setup of a native copy would cost more
 * than the copying.
 */
import { threshold } from './thresholds.ts';

/** Above this size, the native copy is faster. */
const SHORT_BYTES = threshold('words.SHORT_BYTES', 128, 4);

export function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}

/** Copies `source[from, to)` into `target` at offset `at`. Returns the offset after the copied bytes. */
export function copyWords(
  source: DataView,
  from: number,
  to: number,
  target: DataView,
  at: number,
): number {
  const size = to - from;
  if (size > SHORT_BYTES.value) bytesOf(target, at, size).set(bytesOf(source, from, size));
  else if (size < 4)
    for (let i = 0; i < size; i++) target.setUint8(at + i, source.getUint8(from + i));
  else {
    for (let i = 0; i < size - 4; i += 4)
      target.setInt32(at + i, source.getInt32(from + i, true), true);
    target.setInt32(at + size - 4, source.getInt32(to - 4, true), true);
  }
  return at + size;
}

function bytesOf({ buffer, byteOffset }: DataView, at: number, size: number): Uint8Array {
  return new Uint8Array(buffer, byteOffset + at, size);
}
