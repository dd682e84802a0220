/** Random mutations of valid input, chosen to find crashes, deep recursion and quadratic loops in a parser. */
import type { Random } from '../../../base/env/env.ts';

const EXTREMES = [
  ...'0 -1 1 255 256 32767 32768 65536 2147483647 2147483648 -2147483648 4294967296'.split(' '),
  ...'9223372036854775807 -9223372036854775808 1e308 1e-400 1e131072 0.5 NaN Infinity null'.split(
    ' ',
  ),
];
const SYMBOLS = [
  ...'()[]{}<>,;:.\'"\\/*+-=$?@&|!%#^~ \t\n\r'.split(''),
  '\\u0000',
  '\\ud800',
  'é',
  '😀',
  "''",
];
const INTEGERS = [
  '00000000',
  '00000001',
  'ffffffff',
  '7fffffff',
  '80000000',
  '0000ffff',
  '0000',
  'ffff',
];
const TOKEN = /[\p{L}_][\p{L}\p{N}_]*|\d+|\s+|./gsu;
const REPEATS = [2, 3, 50, 2000];
/** Inputs stay below this length, so a slow input indicates superlinear cost. */
const LENGTH_MAX = 100_000;

export function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.int(0, items.length - 1)] as T;
}

/** Mutates `text` in one to three places. New tokens come from `others`. */
export function mutateText(random: Random, text: string, others: readonly string[]): string {
  let tokens: string[] = text.match(TOKEN) ?? [];
  for (let count = pick(random, [1, 1, 1, 2, 3]); count > 0; count--) {
    tokens = mutateTokens(random, tokens, pick(random, others).match(TOKEN) ?? ['']);
  }
  return tokens.join('').slice(0, LENGTH_MAX);
}

function mutateTokens(random: Random, tokens: string[], other: readonly string[]): string[] {
  const from = random.int(0, Math.max(0, tokens.length - 1));
  const length = pick(random, [1, 1, 1, 2, 3, 5, 9]);
  const part = tokens.slice(from, from + length).join('');
  const replaceLike = (pattern: RegExp, choices: readonly string[]): string[] => {
    const places = tokens.flatMap((token, i) => (pattern.test(token) ? [i] : []));
    if (places.length === 0 || choices.length === 0) return tokens;
    return tokens.with(pick(random, places), pick(random, choices));
  };
  const words = (all: readonly string[]): string[] => all.filter((token) => /^\p{L}/u.test(token));
  switch (random.int(0, 9)) {
    case 0:
      return tokens.toSpliced(from, length);
    case 1:
      return tokens.toSpliced(from, random.int(0, 1), pick(random, SYMBOLS));
    case 2:
      return tokens.toSpliced(from, 0, part.slice(0, 1000).repeat(pick(random, REPEATS)));
    case 3: {
      const start = random.int(0, other.length - 1);
      return tokens.toSpliced(from, length, ...other.slice(start, start + length));
    }
    case 4:
      return tokens.slice(0, from);
    case 5:
    case 6:
      return replaceLike(/^\d/, EXTREMES);
    case 7:
      return replaceLike(/^\p{L}/u, words(tokens));
    default:
      return replaceLike(/^\p{L}/u, words(other));
  }
}

/** Mutates `sample` in one to three places. */
export function mutateBytes(random: Random, sample: Buffer): Buffer {
  let bytes = sample;
  for (let count = pick(random, [1, 1, 2, 3]); count > 0; count--) {
    const from = random.int(0, bytes.length);
    const part = bytes.subarray(from, from + random.int(1, 8));
    const integer = Buffer.from(pick(random, INTEGERS), 'hex');
    const [removed, added] = pick<[number, Uint8Array]>(random, [
      [1, random.bytes(1)],
      [1, random.bytes(1)],
      [integer.length, integer],
      [integer.length, integer],
      [part.length, Buffer.alloc(0)],
      [0, random.bytes(part.length)],
      [0, Buffer.concat(Array.from({ length: pick(random, REPEATS) }, () => part))],
    ]);
    bytes = Buffer.concat([bytes.subarray(0, from), added, bytes.subarray(from + removed)]);
  }
  return bytes;
}
