/**
 * Decompresses a Snappy block: the uncompressed length, followed by literals and back-references. Callers verify the
 * block's checksum first, so malformed input means a bug or an unknown format, and fails an assertion.
 */
import { assert } from '../../base/assert.ts';

export function decompressSnappy(packed: Uint8Array): Buffer {
  let at = 0;
  const byte = (): number => {
    const value = packed[at++];
    assert(value !== undefined, 'Snappy block is truncated');
    return value;
  };
  const little = (count: number): number => {
    let value = 0;
    for (let i = 0; i < count; i++) value += byte() * 256 ** i;
    return value;
  };
  let size = 0;
  for (let factor = 1; ; factor *= 128) {
    const value = byte();
    size += (value & 127) * factor;
    if (value < 128) break;
  }
  const out = Buffer.alloc(size);
  let length = 0;
  while (at < packed.length) {
    const tag = byte();
    const kind = tag & 3;
    if (kind === 0) {
      const code = tag >>> 2;
      const count = 1 + (code < 60 ? code : little(code - 59));
      assert(
        at + count <= packed.length && length + count <= size,
        'Snappy literal exceeds the block',
      );
      out.set(packed.subarray(at, at + count), length);
      at += count;
      length += count;
      continue;
    }
    const count = kind === 1 ? 4 + ((tag >>> 2) & 7) : 1 + (tag >>> 2);
    const offset = kind === 1 ? (tag >>> 5) * 256 + byte() : little(kind === 2 ? 2 : 4);
    assert(
      offset > 0 && offset <= length && length + count <= size,
      'Snappy copy is out of bounds',
    );
    // Copy byte by byte, because the source may overlap the destination to encode a repetition.
    for (let i = 0; i < count; i++, length++) out[length] = out[length - offset] ?? 0;
  }
  assert(length === size, 'Snappy block has the wrong decompressed length');
  return out;
}
