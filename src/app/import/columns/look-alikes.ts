/**
 * Finds columns whose values all parse as numbers or dates but may well be something else, such as IP addresses,
 * versions or part numbers. Such a column stays text unless a command-line flag specifies how to parse it.
 */
import { isVersionName } from './column-words.ts';
import type { FileLocation } from '../import-error.ts';

/**
 * A format that can be mistaken for a number or date. It applies to a column if `isDoubtful` matches every value or,
 * with `inAny`, at least one value.
 */
interface Pattern {
  readonly isDoubtful: RegExp;
  readonly inAny?: true;
  /** If any value matches this expression, the pattern is ruled out for the whole column. */
  readonly isProof?: RegExp;
}

const BYTE = '(?:25[0-5]|2[0-4]\\d|1?\\d?\\d)';
const DECIMAL_COMMA = /,\d|\p{Sc}/u;

const NUMBERS: readonly Pattern[] = [
  // IP addresses.
  { isDoubtful: new RegExp(`^${BYTE}(?:\\.${BYTE}){3}$`) },
  // Lists of ids, and phone numbers.
  { isDoubtful: /^\d{3}(?:\D\d{3}){2,}$/ },
];

/** Matches values such as `1.234.567`. Points rarely separate thousands, except in semicolon-separated files. */
const POINTS: Pattern = { isDoubtful: /^\d+(?:\.\d+){2,}$/, inAny: true, isProof: DECIMAL_COMMA };

/** Applies to columns whose name suggests a version number, where `3.10` differs from `3.1`. */
const VERSIONS: Pattern = { isDoubtful: /^\d+(?:\.\d+)+$/, inAny: true };

const MOMENTS: readonly Pattern[] = [
  // Version numbers. Unlike dates, they have no leading zeros.
  { isDoubtful: /^(?:\d\d?\.\d\d?\.\d\d|\d{4}\.\d\d?\.\d\d?)$/, isProof: /(?:^|\.)0\d/ },
  { isDoubtful: /^(?:\d\.\d\d?|\d\d\.\d)\.\d\d$/, inAny: true },
  // Versions with a build number, such as 6.1.7601.
  { isDoubtful: /^\d\d?\.\d\d?\.(?!1[5-9]|2[01])\d{4}$/, inAny: true },
  // Part numbers and bank codes.
  { isDoubtful: /^\d\d?-\d\d?-\d\d$/, inAny: true },
  // Ratios, scores, and minutes with seconds.
  { isDoubtful: /^\d:\d\d$/ },
  // Time ranges such as 2024-01-31 10:00-12:00. The end time could be a UTC offset, but few time zones are that far
  // west.
  { isDoubtful: / \d\d?:\d\d ?-(?:09|1\d):\d\d$/, inAny: true },
];

export class LookAlikes {
  /** The patterns that no value has ruled out, each with the first value that matches it. */
  readonly #open: Map<Pattern, FileLocation | undefined>;

  private constructor(patterns: readonly Pattern[], column: string) {
    const all = isVersionName(column) ? [...patterns, VERSIONS] : patterns;
    this.#open = new Map(all.map((pattern) => [pattern, undefined]));
  }

  static ofNumbers(column: string, separator: string | undefined): LookAlikes {
    return new LookAlikes(separator === ';' ? NUMBERS : [...NUMBERS, POINTS], column);
  }

  static ofMoments(column: string): LookAlikes {
    return new LookAlikes(MOMENTS, column);
  }

  add(text: string, line: number): void {
    for (const [pattern, first] of this.#open) {
      const isDoubtful = pattern.isDoubtful.test(text);
      const isRuledOut = (!isDoubtful && !pattern.inAny) || pattern.isProof?.test(text) === true;
      if (isRuledOut) this.#open.delete(pattern);
      else if (isDoubtful && first === undefined) this.#open.set(pattern, { line, value: text });
    }
  }

  /** Returns a value that suggests the column is not really numbers or dates, or undefined if there is none. */
  get doubt(): FileLocation | undefined {
    return [...this.#open.values()].find((place) => place !== undefined);
  }
}
