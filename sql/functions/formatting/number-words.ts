/** Roman numerals and ordinal suffixes for `to_char` templates. */
import { SqlError } from '../../errors/sql-error.ts';

const ROMAN_MAX = 3999;
const ROMAN_PARTS: readonly (readonly [value: number, letters: string])[] = [
  [1000, 'M'],
  [900, 'CM'],
  [500, 'D'],
  [400, 'CD'],
  [100, 'C'],
  [90, 'XC'],
  [50, 'L'],
  [40, 'XL'],
  [10, 'X'],
  [9, 'IX'],
  [5, 'V'],
  [4, 'IV'],
  [1, 'I'],
];

/** Formats a Roman numeral. Returns 15 `#` characters for a value outside 1 to 3999. */
export function romanNumber(value: number): string {
  if (!(value >= 1 && value <= ROMAN_MAX)) return '#'.repeat(15);
  let rest = value;
  let out = '';
  for (const [part, letters] of ROMAN_PARTS) {
    out += letters.repeat(Math.floor(rest / part));
    rest %= part;
  }
  return out;
}

/** The inverse of `romanNumber`. It accepts only the standard form. */
export function romanValue(numeral: string): number {
  let value = 0;
  let at = 0;
  for (const [part, letters] of ROMAN_PARTS) {
    for (; numeral.startsWith(letters, at); at += letters.length) value += part;
  }
  if (romanNumber(value) !== numeral) throw new SqlError('22P02', 'invalid Roman numeral');
  return value;
}

/** Returns the English ordinal suffix of a number: `st`, `nd`, `rd` or `th`. */
export function ordinalOf(digits: string): string {
  if (!/\d$/.test(digits)) throw new SqlError('22P02', `"${digits}" is not a number`);
  if (/1\d$/.test(digits)) return 'th';
  return { '1': 'st', '2': 'nd', '3': 'rd' }[digits.slice(-1)] ?? 'th';
}
