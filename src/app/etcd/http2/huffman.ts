/** Decodes the Huffman code of HPACK (RFC 7541, appendix B). */
import { lazy } from '../../../../base/lazy.ts';
import { Http2Error } from './frames.ts';

/** The length in bits of the code of each byte, and of the end-of-string symbol. The code is canonical. */
const CODE_LENGTHS: readonly number[] = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28,
  28, 28, 28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5,
  6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
  7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6,
  7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23,
  23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20, 22,
  22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22,
  23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27,
  27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25,
  24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
];
const END_OF_STRING = 256;
const SHORTEST_CODE_BITS = 5;

/** The children of node `n` are at `2n` and `2n + 1`. A negative entry is the complement of a symbol. */
const codeTree = lazy((): Int16Array => {
  const tree = new Int16Array(2 * END_OF_STRING);
  const symbols = [...CODE_LENGTHS.entries()].sort(
    ([a, aBits], [b, bBits]) => aBits - bBits || a - b,
  );
  let nodeCount = 1;
  let code = -1;
  let previousBits = SHORTEST_CODE_BITS;
  for (const [symbol, bits] of symbols) {
    code = (code + 1) << (bits - previousBits);
    previousBits = bits;
    let node = 0;
    for (let bit = bits - 1; bit > 0; bit--) {
      node = tree[2 * node + ((code >> bit) & 1)] ||= nodeCount++;
    }
    tree[2 * node + (code & 1)] = ~symbol;
  }
  return tree;
});

/** Returns the decoded bytes as Latin-1 text. */
export function decodeHuffman(bytes: Buffer, start: number, end: number): string {
  const tree = codeTree();
  const decoded = Buffer.allocUnsafe(Math.ceil(((end - start) * 8) / SHORTEST_CODE_BITS));
  let length = 0;
  let node = 0;
  let pendingBits = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] ?? 0;
    for (let bit = 7; bit >= 0; bit--) {
      node = tree[2 * node + ((byte >> bit) & 1)] ?? 0;
      pendingBits++;
      if (node >= 0) continue;
      if (~node === END_OF_STRING) throw invalidCode();
      decoded[length++] = ~node;
      node = pendingBits = 0;
    }
  }
  // The padding must be fewer than eight bits, all of them ones.
  const padding = (1 << pendingBits) - 1;
  if (pendingBits > 7 || ((bytes[end - 1] ?? 0) & padding) !== padding) throw invalidCode();
  return decoded.toString('latin1', 0, length);
}

function invalidCode(): Http2Error {
  return new Http2Error('COMPRESSION_ERROR', 'a header has an invalid Huffman code');
}
