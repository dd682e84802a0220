/**
 * PostgreSQL's text hash: Bob Jenkins' lookup3 over the UTF-8 bytes. Applications derive advisory lock keys and
 * partitions from it, so it must match PostgreSQL exactly.
 */

export interface TextHash {
  /** The two halves of the 64-bit hash, each an unsigned 32-bit number. */
  readonly high: number;
  readonly low: number;
}

/** Initial value of the three state words, to which the input length is added. */
const START = 0x9e3779b9 + 3923095;
const BLOCK_BYTES = 12;

/** Computes the 64-bit hash. With seed 0, its low half equals the 32-bit hash. */
export function hashText(text: string, seed = 0n): TextHash {
  return hashBytes(Buffer.from(text, 'utf8'), seed);
}

export function hashBytes(bytes: Buffer, seed: bigint): TextHash {
  const words = new Uint32Array(3).fill(START + bytes.length);
  if (seed !== 0n) {
    add(words, [Number(BigInt.asUintN(32, seed >> 32n)), Number(BigInt.asUintN(32, seed)), 0]);
    mix(words);
  }
  let at = 0;
  for (; bytes.length - at >= BLOCK_BYTES; at += BLOCK_BYTES) {
    add(words, [bytes.readUInt32LE(at), bytes.readUInt32LE(at + 4), bytes.readUInt32LE(at + 8)]);
    mix(words);
  }
  const rest = Buffer.alloc(BLOCK_BYTES);
  bytes.copy(rest, 0, at);
  // The last partial block leaves the lowest byte of the third word unused, to match PostgreSQL.
  add(words, [rest.readUInt32LE(0), rest.readUInt32LE(4), rest.readUInt32LE(8) << 8]);
  finish(words);
  const [, high = 0, low = 0] = words;
  return { high, low };
}

type Word = 0 | 1 | 2;

function add(words: Uint32Array, others: readonly number[]): void {
  for (const [i, other] of others.entries()) words[i] = (words[i] ?? 0) + other;
}

function rotated(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}

/** Rotation distance, in bits, for each round of lookup3's `mix`. */
const MIX_BITS = [4, 6, 8, 16, 19, 4] as const;

function mix(words: Uint32Array): void {
  for (const [round, bits] of MIX_BITS.entries()) {
    const changed = (round % 3) as Word;
    const taken = ((round + 2) % 3) as Word;
    const grown = ((round + 1) % 3) as Word;
    const turned = words[taken] ?? 0;
    words[changed] = ((words[changed] ?? 0) - turned) ^ rotated(turned, bits);
    words[taken] = turned + (words[grown] ?? 0);
  }
}

const FINISH_BITS = [14, 11, 25, 16, 4, 14, 24] as const;

function finish(words: Uint32Array): void {
  for (const [round, bits] of FINISH_BITS.entries()) {
    const changed = ((round + 2) % 3) as Word;
    const taken = ((round + 1) % 3) as Word;
    const turned = words[taken] ?? 0;
    words[changed] = ((words[changed] ?? 0) ^ turned) - rotated(turned, bits);
  }
}
