/**
 * Maps text to collation elements (Unicode Technical Standard 10, steps 1 and 2). Text is cut into segments that no
 * contraction, accent or number spans. Most segments are one character, so their elements are cached.
 */
import { must } from '../../../base/assert.ts';
import { spend } from '../../../base/work-budget.ts';
import type { LocaleRules } from './locale-rules.ts';
import { fixedBytes, primaryBytes } from './weight-bytes.ts';
import {
  COMMON,
  combiningClassOf,
  decompose,
  digitOf,
  implicitPrimary,
  primaryGroups,
  rootTable,
  tailoredTable,
} from './weight-tables.ts';
import type { WeightTable, Weights } from './weight-tables.ts';
import { ProcessCache } from '../../../base/cache/process-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface Element {
  /** The encoded primary weight. It is empty for an accent and for a shifted character. */
  readonly primary: string;
  readonly secondary: number;
  readonly tertiary: number;
  readonly letterCase: number;
  /** The weight of a character that counts only at level 4, and otherwise 0. */
  readonly shifted: number;
}

interface Segment {
  /** In UTF-16 code units. */
  readonly length: number;
  /** The primary weights of all elements. */
  readonly primary: string;
  readonly elements: readonly Element[];
}

interface Continuation {
  readonly prefix: string;
  readonly next: string;
  readonly text: string;
  readonly hasWeights: boolean;
}

/** Characters below this code, which include the European alphabets, are cached in an array. */
const LOW_CODES = 0x800;
const CACHED_LENGTH_MAX = threshold('segments.CACHED_LENGTH_MAX', 4, 0);
/** A contraction is continued across at most this many accents. */
const SKIPPED_MAX = 30;
/** A longer number is compared in parts, as in ICU. */
const DIGITS_MAX = 254;
const STEPS_PER_CHARACTER = 20;
const [UNKNOWN, STARTS, CONTINUES] = [0, 1, 2];

export class Segments {
  readonly #rules: LocaleRules;
  readonly #root = rootTable();
  readonly #tailored: WeightTable;
  readonly #lastShifted: number;
  /** Whether each UTF-16 code unit starts a segment. It is filled on demand. */
  readonly #roles = new Uint8Array(0x10000).fill(CONTINUES, 0xd800, 0xe000);
  readonly #low = new Array<Segment | undefined>(LOW_CODES).fill(undefined);
  readonly #cached = new ProcessCache<Segment>();
  /** The elements of single characters and contractions, of which a long segment has many. */
  readonly #matches = new ProcessCache<readonly Element[]>();
  #lastContinuation: Continuation | undefined;

  constructor(rules: LocaleRules) {
    this.#rules = rules;
    this.#tailored = tailoredTable(rules.tailoring);
    this.#lastShifted = primaryGroups().get(rules.shifted)?.last ?? 0;
  }

  isBoundary(text: string, at: number): boolean {
    if (at >= text.length) return true;
    const code = text.charCodeAt(at);
    if (this.#roles[code] === UNKNOWN) {
      const [char = ''] = decompose(text.charAt(at));
      const continues =
        combiningClassOf(char) !== 0 ||
        this.#root.followers.has(char) ||
        this.#tailored.followers.has(char) ||
        this.#isDigit(char);
      this.#roles[code] = continues ? CONTINUES : STARTS;
    }
    return this.#roles[code] === STARTS;
  }

  /** Returns the segment that starts at a boundary. */
  at(text: string, start: number): Segment {
    let end = start + 1;
    while (!this.isBoundary(text, end)) end++;
    const code = text.charCodeAt(start);
    if (end === start + 1 && code < LOW_CODES)
      return (this.#low[code] ??= this.#segmentOf(text.charAt(start)));
    const part = text.slice(start, end);
    if (part.length > CACHED_LENGTH_MAX.value) return this.#segmentOf(part);
    let segment = this.#cached.get(part);
    if (segment === undefined) {
      this.#cached.set(part, (segment = this.#segmentOf(part)));
    }
    return segment;
  }

  #segmentOf(text: string): Segment {
    // Cached segments cost nothing, so that a budget does not depend on the state of the cache.
    if (text.length > CACHED_LENGTH_MAX.value) spend(text.length * STEPS_PER_CHARACTER);
    const pending = decompose(text).reverse();
    const classes = pending.map(combiningClassOf);
    const elements: Element[] = [];
    for (let char = pending.at(-1); char !== undefined; char = pending.at(-1)) {
      if (this.#isDigit(char)) elements.push(this.#takeNumber(pending));
      else
        for (const each of this.#elementsOf(this.#takeMatch(pending, classes))) elements.push(each);
    }
    return {
      length: text.length,
      primary: elements.map(({ primary }) => primary).join(''),
      elements,
    };
  }

  #elementsOf(match: string): readonly Element[] {
    let elements = this.#matches.get(match);
    if (elements === undefined) {
      const code = must(match.codePointAt(0));
      const found = this.#weightsOf(match) ?? [[implicitPrimary(code), 0, COMMON, COMMON, 0]];
      elements = found.map((weights) => this.#elementOf(weights, code));
      this.#matches.set(match, elements);
    }
    return elements;
  }

  /**
   * Removes the longest string that has weights from `pending`, whose last character is the next one. `classes` has the
   * combining classes of its characters.
   */
  #takeMatch(pending: string[], classes: number[]): string {
    let match = must(pending.pop());
    if (!this.#isPrefix(match)) return match;
    for (let tried = match, at = pending.length - 1; at >= 0 && this.#isPrefix(tried); at--) {
      const { text, hasWeights } = this.#continued(tried, must(pending[at]));
      tried = text;
      if (!hasWeights) continue;
      match = tried;
      pending.length = at;
    }
    if (!this.#isPrefix(match)) return match;
    const end = Math.max(0, pending.length - SKIPPED_MAX);
    for (let at = pending.length - 1, skipped = 0; at >= end; at--) {
      const combining = classes[at] ?? 0;
      if (combining === 0) break;
      if (combining > skipped && this.#continued(match, must(pending[at])).hasWeights) {
        classes.copyWithin(at, at + 1, pending.length);
        match += pending.splice(at, 1).join('');
        if (!this.#isPrefix(match)) break;
      } else skipped = combining;
    }
    return match;
  }

  /** Looks up a possible contraction. A run of accents asks for the same one many times. */
  #continued(prefix: string, next: string): Continuation {
    const last = this.#lastContinuation;
    if (last?.prefix === prefix && last.next === next) return last;
    const text = prefix + next;
    return (this.#lastContinuation = {
      prefix,
      next,
      text,
      hasWeights: this.#weightsOf(text) !== undefined,
    });
  }

  #takeNumber(pending: string[]): Element {
    let digits = '';
    while (this.#isDigit(pending.at(-1)) && digits.length < DIGITS_MAX)
      digits = (digits === '0' ? '' : digits) + digitOf(pending.pop());
    const { first } = must(primaryGroups().get('digit'));
    const element = this.#elementOf([first, -1, COMMON, COMMON, 0], 0);
    return { ...element, primary: element.primary + fixedBytes(digits.length, 2) + digits };
  }

  #elementOf([weight, offset, secondary, tertiary, letterCase]: Weights, code: number): Element {
    const { isLibc, reordered } = this.#rules;
    // The primary weight 1 belongs to U+FFFE, which separates fields.
    if ((weight > 1 && weight <= this.#lastShifted) || (isLibc && tertiary === 0)) {
      const shifted = isLibc ? code : weight * 128 + offset;
      return { primary: '', secondary: 0, tertiary: 0, letterCase, shifted };
    }
    const place = reordered.findIndex((name) => {
      const { first, last } = must(primaryGroups().get(name));
      return weight >= first && weight <= last;
    });
    const primary = weight === 0 ? '' : primaryBytes(weight, offset, place);
    return { primary, secondary, tertiary, letterCase, shifted: 0 };
  }

  #weightsOf(text: string): readonly Weights[] | undefined {
    // The tables use the first control characters as separators. They are ignorable.
    return text < '\x03' ? [[0, 0, 0, 0, 0]] : (this.#tailored.get(text) ?? this.#root.get(text));
  }

  #isPrefix(text: string): boolean {
    return this.#tailored.prefixes.has(text) || this.#root.prefixes.has(text);
  }

  #isDigit(char: string | undefined): boolean {
    return this.#rules.isNumeric && digitOf(char) !== '';
  }
}
