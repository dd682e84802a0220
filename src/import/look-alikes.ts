/**
 * Finds columns whose values all read as numbers or dates, but are as likely to be something else: IP addresses, versions,
 * part numbers. Such a column stays text unless a flag says how to read it.
 */
import { isVersionName } from './column-words.ts';
import type { Place } from './import-error.ts';

/** `isDoubtful` must hold for every value of the column, or for some value with `inAny`. */
interface Pattern {
  readonly isDoubtful: RegExp;
  readonly inAny?: true;
  /** A value that removes the doubt about the whole column. */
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

/** Outside of files with semicolons, points rarely separate thousands. */
const POINTS: Pattern = { isDoubtful: /^\d+(?:\.\d+){2,}$/, inAny: true, isProof: DECIMAL_COMMA };

/** In a column that is named like a version, `3.10` is not `3.1`. */
const VERSIONS: Pattern = { isDoubtful: /^\d+(?:\.\d+)+$/, inAny: true };

const MOMENTS: readonly Pattern[] = [
  // Versions. They have no leading zeros.
  { isDoubtful: /^(?:\d\d?\.\d\d?\.\d\d|\d{4}\.\d\d?\.\d\d?)$/, isProof: /(?:^|\.)0\d/ },
  { isDoubtful: /^(?:\d\.\d\d?|\d\d\.\d)\.\d\d$/, inAny: true },
  // Versions with a build number, such as 6.1.7601.
  { isDoubtful: /^\d\d?\.\d\d?\.(?!1[5-9]|2[01])\d{4}$/, inAny: true },
  // Part numbers and bank codes.
  { isDoubtful: /^\d\d?-\d\d?-\d\d$/, inAny: true },
  // Ratios, scores, and minutes with seconds.
  { isDoubtful: /^\d:\d\d$/ },
  // Periods such as 2024-01-31 10:00-12:00. Few time zones are that far west.
  { isDoubtful: / \d\d?:\d\d ?-(?:09|1\d):\d\d$/, inAny: true },
];

export class LookAlikes {
  /** The patterns that no value has ruled out, each with the first value that matches it. */
  readonly #open: Map<Pattern, Place | undefined>;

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

  /** A value that makes the column doubtful. */
  get doubt(): Place | undefined {
    return [...this.#open.values()].find((place) => place !== undefined);
  }
}
