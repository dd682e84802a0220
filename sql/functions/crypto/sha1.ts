/**
 * SHA-1 (FIPS 180-4) for `uuid_generate_v5` and `digest`. It is implemented here so that the SQL layer does not depend
 * on `node:crypto`.
 */
const BLOCK_BYTES = 64;
const ROUNDS = [
  { constant: 0x5a827999, mix: (b: number, c: number, d: number) => (b & c) | (~b & d) },
  { constant: 0x6ed9eba1, mix: (b: number, c: number, d: number) => b ^ c ^ d },
  { constant: 0x8f1bbcdc, mix: (b: number, c: number, d: number) => (b & c) | (b & d) | (c & d) },
  { constant: 0xca62c1d6, mix: (b: number, c: number, d: number) => b ^ c ^ d },
] as const;

export function sha1(message: Uint8Array): Uint8Array {
  const state = Int32Array.of(0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0);
  const blocks = Math.ceil((message.length + 9) / BLOCK_BYTES);
  const padded = Buffer.alloc(blocks * BLOCK_BYTES);
  padded.set(message);
  padded[message.length] = 0x80;
  padded.writeBigUInt64BE(BigInt(message.length) * 8n, padded.length - 8);
  const words = new Int32Array(80);
  for (let at = 0; at < padded.length; at += BLOCK_BYTES) {
    for (let i = 0; i < 16; i++) words[i] = padded.readInt32BE(at + i * 4);
    for (let i = 16; i < 80; i++) {
      const word = [3, 8, 14, 16].reduce((mixed, back) => mixed ^ (words[i - back] ?? 0), 0);
      words[i] = rotate(word, 1);
    }
    compress(state, words);
  }
  const digest = Buffer.alloc(20);
  state.forEach((word, i) => digest.writeInt32BE(word, i * 4));
  return digest;
}

function compress(state: Int32Array, words: Int32Array): void {
  let [a = 0, b = 0, c = 0, d = 0, e = 0] = state;
  for (const [i, word] of words.entries()) {
    const { constant, mix } = ROUNDS[Math.floor(i / 20)] ?? ROUNDS[0];
    const next = (rotate(a, 5) + mix(b, c, d) + e + constant + word) | 0;
    [e, d, c, b, a] = [d, c, rotate(b, 30), a, next];
  }
  for (const [i, word] of [a, b, c, d, e].entries()) state[i] = ((state[i] ?? 0) + word) | 0;
}

function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}
