/** Hexadecimal, octal and binary integers, and underscores between digits. Literals and input functions share them. */

/** No `numeric` has more bits. The limit keeps the conversion to decimal digits short. */
const BITS_MAX = 435_412;
const DIGIT_BITS: Readonly<Record<string, number>> = { x: 4, o: 3, b: 1 };
const PREFIXED = /0(?:x[\da-f_]+|o[0-7_]+|b[01_]+)/iy;
const DECIMAL = /\d[\d_]*/y;

/** Returns the end of an integer such as `0xFF_FF` that begins at `start`, or `start` if there is none. */
export function endOfPrefixed(text: string, start: number): number {
  const end = endOfRun(PREFIXED, text, start);
  return end > start + 2 ? end : start;
}

/** Returns the end of the digits, such as `1_000`, that begin at `start`. */
export function endOfDigits(text: string, start: number): number {
  return endOfRun(DECIMAL, text, start);
}

/** An underscore belongs to a number only if a digit follows it. */
function endOfRun(pattern: RegExp, text: string, start: number): number {
  pattern.lastIndex = start;
  const [run = ''] = pattern.exec(text) ?? [];
  return start + run.search(/__|_?$/);
}

/** Returns the value of a well-formed integer with a prefix, or undefined if it is too large for any type. */
export function prefixedValue(written: string): bigint | undefined {
  const digits = written.slice(2).replaceAll('_', '').replace(/^0+/, '');
  const bits = (digits.length - 1) * (DIGIT_BITS[written.charAt(1).toLowerCase()] ?? 0);
  return bits > BITS_MAX ? undefined : BigInt(`${written.slice(0, 2)}0${digits}`);
}
