/**
 * The bcrypt password hash (Provos and Mazieres, 1999): Blowfish with a key schedule that is repeated many times. It is
 * slow by design, so it runs in steps of a few milliseconds, between which the caller can yield to the event loop.
 */
import { threshold } from '../../../base/thresholds.ts';

const ROUNDS = 16;
const SUBKEYS = ROUNDS + 2;
const BOX_WORDS = 4 * 256;
const KEY_BYTES_MAX = 72;
/** The number of key schedules between two yields. They take a few milliseconds. */
const SCHEDULES_PER_STEP = threshold('bcrypt.SCHEDULES_PER_STEP', 32, 2);
const DIGITS = './ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';

/** A computation that yields between its steps and finally returns a result. */
export type Stepwise<T> = Generator<undefined, T>;

interface Cipher {
  readonly subkeys: Int32Array;
  readonly boxes: Int32Array;
}

/** Blowfish's initial subkeys and S-boxes: the binary digits of the fractional part of pi. Computed on first use. */
let digitsOfPi: Int32Array | undefined;

function* piDigits(): Stepwise<Int32Array> {
  if (digitsOfPi !== undefined) return digitsOfPi;
  const count = SUBKEYS + BOX_WORDS;
  // Use 64 guard bits, because each term of the series is truncated.
  const bits = BigInt(32 * count + 64);
  // Machin's formula: pi / 4 = 4 arctan(1/5) - arctan(1/239)
  const pi = 4n * (4n * (yield* inverseArctan(5n, bits)) - (yield* inverseArctan(239n, bits)));
  const hex = (BigInt.asUintN(Number(bits), pi) >> 64n).toString(16).padStart(count * 8, '0');
  digitsOfPi = Int32Array.from({ length: count }, (_, i) => {
    return parseInt(hex.slice(i * 8, i * 8 + 8), 16) | 0;
  });
  return digitsOfPi;
}

/** Computes arctan(1/n) as a fixed-point number with `bits` fractional bits. */
function* inverseArctan(n: bigint, bits: bigint): Stepwise<bigint> {
  let power = (1n << bits) / n;
  let sum = power;
  for (let k = 3n; power > 0n; k += 2n) {
    power /= n * n;
    sum += k % 4n === 3n ? -(power / k) : power / k;
    if (k % 512n === 1n) yield;
  }
  return sum;
}

/** Computes the encoded hash, without the cost and salt prefix. It runs 2^`cost` rounds. */
export function* bcrypt(password: Uint8Array, salt: Uint8Array, cost: number): Stepwise<string> {
  const digits = yield* piDigits();
  const cipher: Cipher = { subkeys: digits.slice(0, SUBKEYS), boxes: digits.slice(SUBKEYS) };
  const key = wordsOf(
    Buffer.concat([password, Buffer.alloc(1)]).subarray(0, KEY_BYTES_MAX),
    SUBKEYS,
  );
  const saltKey = wordsOf(salt, SUBKEYS);
  schedule(cipher, key, wordsOf(salt, 4));
  const nothing = new Int32Array(4);
  for (let i = 0; i < 2 ** cost; i++) {
    schedule(cipher, key, nothing);
    schedule(cipher, saltKey, nothing);
    if (i % (SCHEDULES_PER_STEP.value / 2) === 0) yield;
  }
  const text = wordsOf(Buffer.from('OrpheanBeholderScryDoubt', 'latin1'), 6);
  const out = Buffer.alloc(24);
  for (let i = 0; i < 6; i += 2) {
    for (let times = 0; times < 64; times++) encrypt(cipher, text, i);
    out.writeInt32BE(text[i] ?? 0, i * 4);
    out.writeInt32BE(text[i + 1] ?? 0, i * 4 + 4);
  }
  return encodeDigits(out.subarray(0, 23));
}

/** Runs a stepwise computation to completion without yielding. Only for work that is known to be short. */
export function atOnce<T>(work: Stepwise<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** Returns the plain Blowfish cipher for a key. Its functions transform one 8-byte block in place. */
export function blowfish(
  key: Uint8Array,
): Record<'encrypt' | 'decrypt', (block: Uint8Array) => void> {
  const digits = atOnce(piDigits());
  const forward: Cipher = { subkeys: digits.slice(0, SUBKEYS), boxes: digits.slice(SUBKEYS) };
  schedule(forward, wordsOf(key, SUBKEYS), new Int32Array(4));
  const by = (cipher: Cipher) => (block: Uint8Array) => {
    const words = wordsOf(block, 2);
    encrypt(cipher, words, 0);
    for (let i = 0; i < 8; i++) block[i] = (words[i >> 2] ?? 0) >>> (24 - 8 * (i & 3));
  };
  const backward = { subkeys: forward.subkeys.toReversed(), boxes: forward.boxes };
  return { encrypt: by(forward), decrypt: by(backward) };
}

/** Returns `count` big-endian 32-bit words, repeating `bytes` cyclically as needed. */
function wordsOf(bytes: Uint8Array, count: number): Int32Array {
  const at = (i: number): number => bytes[i % bytes.length] ?? 0;
  return Int32Array.from({ length: count }, (_, word) => {
    const i = word * 4;
    return (at(i) << 24) | (at(i + 1) << 16) | (at(i + 2) << 8) | at(i + 3);
  });
}

/**
 * Runs the key schedule. The key is XORed into the subkeys. Then each pair of subkey and S-box words is replaced by the
 * encryption of the previous pair XORed with the salt.
 */
function schedule(cipher: Cipher, key: Int32Array, salt: Int32Array): void {
  const { subkeys, boxes } = cipher;
  for (let i = 0; i < SUBKEYS; i++) subkeys[i] = (subkeys[i] ?? 0) ^ (key[i] ?? 0);
  const block = new Int32Array(2);
  let turn = 0;
  for (const words of [subkeys, boxes]) {
    for (let i = 0; i < words.length; i += 2) {
      block[0] = (block[0] ?? 0) ^ (salt[turn] ?? 0);
      block[1] = (block[1] ?? 0) ^ (salt[turn + 1] ?? 0);
      turn ^= 2;
      encrypt(cipher, block, 0);
      words[i] = block[0];
      words[i + 1] = block[1];
    }
  }
}

/** Encrypts the block of two words at `words[at]` in place. */
function encrypt({ subkeys, boxes }: Cipher, words: Int32Array, at: number): void {
  let left = (words[at] ?? 0) ^ (subkeys[0] ?? 0);
  let right = words[at + 1] ?? 0;
  for (let i = 1; i <= ROUNDS; i += 2) {
    right ^= mixed(boxes, left) ^ (subkeys[i] ?? 0);
    left ^= mixed(boxes, right) ^ (subkeys[i + 1] ?? 0);
  }
  words[at] = right ^ (subkeys[ROUNDS + 1] ?? 0);
  words[at + 1] = left;
}

function mixed(boxes: Int32Array, word: number): number {
  const sum = (boxes[word >>> 24] ?? 0) + (boxes[256 + ((word >>> 16) & 255)] ?? 0);
  return ((sum ^ (boxes[512 + ((word >>> 8) & 255)] ?? 0)) + (boxes[768 + (word & 255)] ?? 0)) | 0;
}

/** Encodes bytes in bcrypt's base 64: six bits per character, most significant bits first, without padding. */
export function encodeDigits(bytes: Uint8Array, digits = DIGITS): string {
  let out = '';
  for (let bit = 0; bit < bytes.length * 8; bit += 6) {
    const at = bit >>> 3;
    const pair = ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
    out += digits.charAt((pair >>> (10 - (bit & 7))) & 63);
  }
  return out;
}

/** Decodes bcrypt's base 64 into `size` bytes. Returns undefined if the text has an invalid character. */
export function decodeDigits(text: string, size: number): Uint8Array | undefined {
  const bytes = new Uint8Array(size);
  for (let i = 0; i < text.length; i++) {
    const value = DIGITS.indexOf(text.charAt(i));
    if (value < 0) return undefined;
    const bit = i * 6;
    const at = bit >>> 3;
    const pair = value << (10 - (bit & 7));
    bytes[at] = (bytes[at] ?? 0) | (pair >>> 8);
    if (at + 1 < size) bytes[at + 1] = (bytes[at + 1] ?? 0) | (pair & 255);
  }
  return bytes;
}
