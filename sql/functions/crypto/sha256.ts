/**
 * Incremental SHA-256 (FIPS 180-4) for password hashing, which needs thousands of hashes. The hash state can be copied,
 * so a prefix shared by many messages is hashed only once.
 */
import { sha256RoundConstants, sha256InitialState } from './sha2.ts';

const BLOCK_BYTES = 64;
const ROUNDS = 64;

/** Scratch space for the message schedule of the current block. Sharing it is safe because hashing is synchronous. */
const words = new Int32Array(ROUNDS);

export class Sha256 {
  #state = sha256InitialState().slice();
  /** Buffered input that does not fill a block yet. */
  #rest = Buffer.alloc(0);
  #length = 0;

  copy(): Sha256 {
    const copy = new Sha256();
    copy.#state = this.#state.slice();
    copy.#rest = this.#rest;
    copy.#length = this.#length;
    return copy;
  }

  add(bytes: Uint8Array): this {
    this.#length += bytes.length;
    const all = this.#rest.length === 0 ? Buffer.from(bytes) : Buffer.concat([this.#rest, bytes]);
    const end = all.length - (all.length % BLOCK_BYTES);
    for (let at = 0; at < end; at += BLOCK_BYTES) mix(this.#state, all, at);
    this.#rest = all.subarray(end);
    return this;
  }

  digest(): Uint8Array {
    const { length } = this.#rest;
    const size = length + 9 > BLOCK_BYTES ? 2 * BLOCK_BYTES : BLOCK_BYTES;
    const padded = Buffer.alloc(size);
    padded.set(this.#rest);
    padded[length] = 0x80;
    padded.writeBigUInt64BE(BigInt(this.#length) * 8n, size - 8);
    const state = this.#state.slice();
    for (let at = 0; at < size; at += BLOCK_BYTES) mix(state, padded, at);
    const out = Buffer.alloc(32);
    for (const [i, word] of state.entries()) out.writeInt32BE(word, i * 4);
    return out;
  }
}

function rotate(word: number, by: number): number {
  return (word >>> by) | (word << (32 - by));
}

function mix(state: Int32Array, block: Buffer, at: number): void {
  const word = (i: number): number => words[i] ?? 0;
  for (let i = 0; i < 16; i++) words[i] = block.readInt32BE(at + i * 4);
  for (let i = 16; i < ROUNDS; i++) {
    const [two, fifteen] = [word(i - 2), word(i - 15)];
    const later = rotate(two, 17) ^ rotate(two, 19) ^ (two >>> 10);
    const earlier = rotate(fifteen, 7) ^ rotate(fifteen, 18) ^ (fifteen >>> 3);
    words[i] = later + word(i - 7) + earlier + word(i - 16);
  }
  let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = state;
  const keys = sha256RoundConstants();
  for (let i = 0; i < ROUNDS; i++) {
    const sumE = rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25);
    const one = (h + sumE + ((e & f) ^ (~e & g)) + (keys[i] ?? 0) + word(i)) | 0;
    const sumA = rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22);
    const two = (sumA + ((a & b) ^ (a & c) ^ (b & c))) | 0;
    h = g;
    g = f;
    f = e;
    e = (d + one) | 0;
    d = c;
    c = b;
    b = a;
    a = (one + two) | 0;
  }
  for (const [i, value] of [a, b, c, d, e, f, g, h].entries()) state[i] = (state[i] ?? 0) + value;
}
