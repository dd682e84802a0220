/**
 * The traditional Unix `crypt` password hash. It repeatedly encrypts a block of zeros with DES (FIPS 46), using the
 * password as the key. The salt swaps some bits of the DES expansion. The extended form allows longer passwords and
 * salts, and has a variable iteration count.
 */
import type { Stepwise } from './bcrypt.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The number of encryptions between two yields. They take a few milliseconds. */
const TIMES_PER_STEP = threshold('des-crypt.TIMES_PER_STEP', 1000, 4);

// The tables of the DES standard, starting with permuted choice 1. Bits are numbered from 1, the most significant.
const KEY_BITS = [
  57, 49, 41, 33, 25, 17, 9, 1, 58, 50, 42, 34, 26, 18, 10, 2, 59, 51, 43, 35, 27, 19, 11, 3, 60,
  52, 44, 36, 63, 55, 47, 39, 31, 23, 15, 7, 62, 54, 46, 38, 30, 22, 14, 6, 61, 53, 45, 37, 29, 21,
  13, 5, 28, 20, 12, 4,
];
const SUBKEY_BITS = [
  14, 17, 11, 24, 1, 5, 3, 28, 15, 6, 21, 10, 23, 19, 12, 4, 26, 8, 16, 7, 27, 20, 13, 2, 41, 52,
  31, 37, 47, 55, 30, 40, 51, 45, 33, 48, 44, 49, 39, 56, 34, 53, 46, 42, 50, 36, 29, 32,
];
const SHIFTS = [1, 1, 2, 2, 2, 2, 2, 2, 1, 2, 2, 2, 2, 2, 2, 1];
const MIXING = [
  16, 7, 20, 21, 29, 12, 28, 17, 1, 15, 23, 26, 5, 18, 31, 10, 2, 8, 24, 14, 32, 27, 3, 9, 19, 13,
  30, 6, 22, 11, 4, 25,
];
/** The eight S-boxes. Each has four rows, with one hexadecimal digit per entry. */
const BOXES = [
  'e4d12fb83a6c5907 0f74e2d1a6cb9538 41e8d62bfc973a50 fc8249175b3ea06d',
  'f18e6b34972dc05a 3d47f28ec01a69b5 0e7ba4d158c6932f d8a13f42b67c05e9',
  'a09e63f51dc7b428 d709346a285ecbf1 d6498f30b12c5ae7 1ad069874fe3b52c',
  '7de3069a1285bc4f d8b56f03472c1ae9 a690cb7df13e5284 3f06a1d8945bc72e',
  '2c417ab6853fd0e9 eb2c47d150fa3986 421bad78f9c5630e b8c71e2d6f09a453',
  'c1af92680d34e75b af427c9561de0b38 9ef528c3704a1db6 432c95fabe17608d',
  '4b2ef08d3c975a61 d0b7491ae35c2f86 14bdc37eaf680592 6bd814a7950fe23c',
  'd2846fb1a93e50c7 1fd8a374c56b0e92 7b419ce206adf358 21e74a8dfc90356b',
].map((rows) => rows.split(' '));

/** The S-boxes combined with the permutation P, indexed by box and 6-bit input. */
const OUTPUTS = BOXES.map((rows, box) =>
  Int32Array.from({ length: 64 }, (_, bits) => {
    const row = rows[((bits >>> 4) & 2) | (bits & 1)] ?? '';
    const value = parseInt(row.charAt((bits >>> 1) & 15), 16) << (28 - 4 * box);
    return MIXING.reduce((out, from, to) => out | (((value >>> (32 - from)) & 1) << (31 - to)), 0);
  }),
);

/** Computes the sixteen 48-bit round keys, each as two 24-bit words. */
function subkeysOf(key: Uint8Array): Int32Array {
  const bit = (n: number): number => ((key[(n - 1) >>> 3] ?? 0) >>> (7 - ((n - 1) & 7))) & 1;
  let [left, right] = [KEY_BITS.slice(0, 28).map(bit), KEY_BITS.slice(28).map(bit)];
  const out = new Int32Array(32);
  SHIFTS.forEach((shift, round) => {
    left = [...left.slice(shift), ...left.slice(0, shift)];
    right = [...right.slice(shift), ...right.slice(0, shift)];
    const all = [...left, ...right];
    const bits = SUBKEY_BITS.map((n) => all[n - 1] ?? 0);
    const wordOf = (part: readonly number[]): number => part.reduce((word, b) => word * 2 + b, 0);
    out[round * 2] = wordOf(bits.slice(0, 24));
    out[round * 2 + 1] = wordOf(bits.slice(24));
  });
  return out;
}

interface Block {
  readonly left: number;
  readonly right: number;
}

/**
 * Runs the DES rounds `times` times. Each set bit of `salt`, lowest first, swaps one bit between the two halves of the
 * expansion.
 */
function* encrypted(
  { left, right }: Block,
  subkeys: Int32Array,
  salt: number,
  times: number,
): Stepwise<Block> {
  let exchanged = 0;
  for (let i = 0; i < 24; i++) exchanged |= ((salt >>> i) & 1) << (23 - i);
  let [a, b] = [left, right];
  for (let time = 1; time <= times; time++) {
    for (let i = 0; i < 32; i += 2) {
      const next = a ^ feistel(b, exchanged, subkeys[i] ?? 0, subkeys[i + 1] ?? 0);
      a = b;
      b = next;
    }
    [a, b] = [b, a];
    if (time % TIMES_PER_STEP.value === 0) yield;
  }
  return { left: a, right: b };
}

function feistel(half: number, exchanged: number, first: number, second: number): number {
  // The expansion E gives each S-box six bits: four of its own, and one from each neighbor.
  const high = (part(half, 0) << 18) | (part(half, 1) << 12) | (part(half, 2) << 6) | part(half, 3);
  const low = (part(half, 4) << 18) | (part(half, 5) << 12) | (part(half, 6) << 6) | part(half, 7);
  const swapped = (high ^ low) & exchanged;
  const [x, y] = [high ^ swapped ^ first, low ^ swapped ^ second];
  let out = 0;
  for (let box = 0; box < 4; box++) {
    out |= OUTPUTS[box]?.[(x >>> (18 - 6 * box)) & 63] ?? 0;
    out |= OUTPUTS[box + 4]?.[(y >>> (18 - 6 * box)) & 63] ?? 0;
  }
  return out;
}

function part(half: number, box: number): number {
  if (box === 0) return ((half & 1) << 5) | (half >>> 27);
  return box === 7 ? ((half & 31) << 1) | (half >>> 31) : (half >>> (27 - 4 * box)) & 63;
}

/** The final permutation: the source of each output bit. The initial permutation is its inverse. */
const FINAL_PERMUTATION = Array.from({ length: 64 }, (_, to) => {
  const column = to & 7;
  return (column % 2 === 0 ? 39 : 7) + 8 * (column >>> 1) - (to >>> 3);
});

function bitOf({ left, right }: Block, at: number): number {
  return ((at < 32 ? left : right) >>> (31 - (at & 31))) & 1;
}

function reordered(block: Block, sourceOf: (to: number) => number): Block {
  const half = (from: number): number => {
    let word = 0;
    for (let i = 0; i < 32; i++) word |= bitOf(block, sourceOf(from + i)) << (31 - i);
    return word;
  };
  return { left: half(0), right: half(32) };
}

/** Computes the 8-byte hash. Only the low seven bits of each password byte are used. */
export function* desCrypt(
  password: Uint8Array,
  how: { readonly salt: number; readonly times: number; readonly isLong: boolean },
): Stepwise<Uint8Array> {
  const key = Buffer.alloc(8);
  for (let i = 0; i < 8; i++) key[i] = (password[i] ?? 0) << 1;
  // The extended form folds in the rest of the password: the key is encrypted with itself and XORed with the next 8
  // bytes.
  for (let from = 8; how.isLong && from < password.length; from += 8) {
    const block = { left: key.readInt32BE(0), right: key.readInt32BE(4) };
    const begun = reordered(block, (to) => FINAL_PERMUTATION.indexOf(to));
    const { left, right } = reordered(
      yield* encrypted(begun, subkeysOf(key), 0, 1),
      (to) => FINAL_PERMUTATION[to] ?? 0,
    );
    key.writeInt32BE(left, 0);
    key.writeInt32BE(right, 4);
    for (let i = 0; i < 8; i++) key[i] = (key[i] ?? 0) ^ ((password[from + i] ?? 0) << 1);
  }
  const zeros = { left: 0, right: 0 };
  const done = yield* encrypted(zeros, subkeysOf(key), how.salt, how.times);
  const { left, right } = reordered(done, (to) => FINAL_PERMUTATION[to] ?? 0);
  const out = Buffer.alloc(8);
  out.writeInt32BE(left, 0);
  out.writeInt32BE(right, 4);
  return out;
}
