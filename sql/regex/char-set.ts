/**
 * Character sets and the alphabet of a pattern. The alphabet groups characters into equivalence classes, called
 * letters: two characters are the same letter if no set in the pattern distinguishes them.
 */
import { threshold } from '../../base/thresholds.ts';

export interface CharSet {
  /** Identifies the set. Sets with the same key have the same members. */
  readonly key: string;
  /** The set's only character, if it has exactly one. */
  readonly only?: string;
  has(code: number): boolean;
}

/** The POSIX character classes, as PostgreSQL defines them in a UTF-8 locale. */
const CLASSES: Readonly<Record<string, (char: string, code: number) => boolean>> = {
  alpha: isAlpha,
  digit: (_char, code) => isAsciiDigit(code),
  alnum: isAlnum,
  word: (char, code) => code === 0x5f || isAlnum(char, code),
  upper: (char) => /[\p{Uppercase}\p{Lt}]/u.test(char),
  lower: (char) => /[\p{Lowercase}\p{Lt}]/u.test(char),
  space: isSpace,
  blank: (_char, code) => code === 0x20 || code === 0x09,
  cntrl: (char) => /\p{Cc}/u.test(char),
  graph: isGraph,
  print: (char, code) => isGraph(char, code) || /[ \p{Zs}]/u.test(char),
  punct: (char, code) => isGraph(char, code) && !isAlnum(char, code),
  xdigit: (char) => /[0-9A-Fa-f]/.test(char),
  ascii: (_char, code) => code < 0x80,
};

function isAsciiDigit(code: number): boolean {
  return code >= 0x30 && code <= 0x39;
}

function isAlpha(char: string, code: number): boolean {
  return !isAsciiDigit(code) && /[\p{Alphabetic}\p{Nd}]/u.test(char);
}

function isAlnum(char: string, code: number): boolean {
  return isAsciiDigit(code) || isAlpha(char, code);
}

/** Returns true for white space. No-break spaces do not count. */
function isSpace(char: string, code: number): boolean {
  if (code < 0x80) return code === 0x20 || (code >= 0x09 && code <= 0x0d);
  return code !== 0xa0 && code !== 0x2007 && code !== 0x202f && /\p{Z}/u.test(char);
}

function isGraph(char: string, code: number): boolean {
  return !isSpace(char, code) && !/[\p{Cc}\p{Cn}\p{Cs}]/u.test(char);
}

export function isWordCharacter(code: number): boolean {
  return WORD.has(code);
}

export const ANY: CharSet = { key: 'any', has: () => true };

export function classSet(name: string): CharSet | undefined {
  const test = Object.hasOwn(CLASSES, name) ? CLASSES[name] : undefined;
  if (test === undefined) return undefined;
  return { key: `:${name}`, has: (code) => test(String.fromCodePoint(code), code) };
}

export const WORD: CharSet = { ...classSetOf('word'), key: ':word' };

export function classSetOf(name: string): CharSet {
  const set = classSet(name);
  if (set === undefined) throw new Error(`unknown character class ${name}`);
  return set;
}

export function rangeSet(from: number, to = from): CharSet {
  const set = { key: `${from}-${to}`, has: (code: number) => code >= from && code <= to };
  const isCharacter = from < 0xd800 || (from >= 0xe000 && from <= 0x10ffff);
  return from === to && isCharacter ? { ...set, only: String.fromCodePoint(from) } : set;
}

export function unionSet(sets: readonly CharSet[]): CharSet {
  const [only] = sets;
  if (sets.length === 1 && only !== undefined) return only;
  return {
    key: `(${sets.map(({ key }) => key).join(' ')})`,
    has: (code) => sets.some((set) => set.has(code)),
  };
}

/** Returns the complement of `set`. With `exceptNewline`, the result also excludes the newline. */
export function complementSet(set: CharSet, exceptNewline = false): CharSet {
  return {
    key: `${exceptNewline ? '^n' : '^'}${set.key}`,
    has: (code) => !set.has(code) && !(exceptNewline && code === 0x0a),
  };
}

/** Returns the case-insensitive version of `set`. */
export function foldedSet(set: CharSet): CharSet {
  return { key: `i${set.key}`, has: (code) => caseVariants(code).some((each) => set.has(each)) };
}

export function caseVariants(code: number): number[] {
  const char = String.fromCodePoint(code);
  const variants = [code];
  for (const other of [char.toLowerCase(), char.toUpperCase()]) {
    const single = other.codePointAt(0) ?? code;
    if (single !== code && other.length === (single > 0xffff ? 2 : 1)) variants.push(single);
  }
  return variants;
}

/** Maximum number of non-ASCII characters whose letters are cached. The cache is cleared when it is full. */
const CACHED_CHARACTERS_MAX = threshold('char-set.CACHED_CHARACTERS_MAX', 4096, 1);

export class Alphabet {
  readonly #sets: CharSet[] = [];
  readonly #numbers = new Map<string, number>();
  /** The letter of each ASCII character, or -1 if the character has not been classified yet. */
  readonly ascii = new Int32Array(128).fill(-1);
  readonly #others = new Map<number, number>();
  readonly #letters = new Map<string, number>();
  /** For each letter, a string of '0' and '1' that records which sets contain it. */
  readonly #members: string[] = [];

  /** Registers a set and returns its number. All sets must be added before the first call of `letterOf`. */
  add(set: CharSet): number {
    return this.#numbers.getOrInsertComputed(set.key, () => this.#sets.push(set) - 1);
  }

  letterOf(code: number): number {
    const known = code < 128 ? this.ascii[code] : this.#others.get(code);
    if (known !== undefined && known >= 0) return known;
    const members = this.#sets.map((set) => (set.has(code) ? '1' : '0')).join('');
    let letter = this.#letters.get(members);
    if (letter === undefined) {
      letter = this.#members.push(members) - 1;
      this.#letters.set(members, letter);
    }
    if (code < 128) this.ascii[code] = letter;
    else {
      if (this.#others.size >= CACHED_CHARACTERS_MAX.value) this.#others.clear();
      this.#others.set(code, letter);
    }
    return letter;
  }

  has(set: number, letter: number): boolean {
    return this.#members[letter]?.[set] === '1';
  }
}
