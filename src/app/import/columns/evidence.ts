/**
 * Infers a column's notation when several are possible: a decimal point or comma, or the day, month or year first. Each
 * candidate notation is called a way. A way is possible if it parses every value. No way is preferred for being more
 * common.
 */
import type { FileLocation } from '../import-error.ts';

/**
 * After this many unparsable values, if they also outnumber the parsed ones, the column is not numbers or dates and
 * analysis stops.
 */
const MISSES_MAX = 100;

export class Evidence<Way extends string> {
  readonly #ways: readonly Way[];
  readonly #read: (text: string, way: Way) => string | undefined;
  readonly #shapeOf: (value: string) => string;
  /** The number of values that each way parses, in the order of `#ways`. */
  readonly #readCounts: number[];
  readonly #shapes = new Map<Way, Set<string>>();
  hitCount = 0;
  missCount = 0;
  /** The first value that no way can parse. */
  firstMiss: FileLocation | undefined;
  /** For each pair of ways that disagree, the first value that they parse differently. */
  readonly #differences: { first: number; second: number; place: FileLocation }[] = [];

  constructor(
    ways: readonly Way[],
    read: (text: string, way: Way) => string | undefined,
    shapeOf: (value: string) => string,
  ) {
    this.#ways = ways;
    this.#read = read;
    this.#readCounts = ways.map(() => 0);
    this.#shapeOf = shapeOf;
    for (const way of ways) this.#shapes.set(way, new Set());
  }

  add(text: string, line: number): void {
    if (this.missCount > MISSES_MAX && this.missCount > this.hitCount) return;
    const values = this.#ways.map((way) => this.#read(text, way));
    if (values.every((value) => value === undefined)) {
      this.missCount++;
      this.firstMiss ??= { line, value: text };
      return;
    }
    this.#count(values);
    values.forEach((value, second) => {
      for (let first = 0; first < second && value !== undefined; first++) {
        if (values[first] === undefined || values[first] === value) continue;
        if (this.#differences.some((each) => each.first === first && each.second === second))
          continue;
        this.#differences.push({ first, second, place: { line, value: text } });
      }
    });
  }

  /** Counts a value that is typed by the file format, and so is the same in every way. */
  addKnown(value: string): void {
    this.#count(this.#ways.map(() => value));
  }

  #count(values: readonly (string | undefined)[]): void {
    this.hitCount++;
    this.#ways.forEach((way, i) => {
      const value = values[i];
      if (value === undefined) return;
      this.#readCounts[i] = (this.#readCounts[i] ?? 0) + 1;
      this.#shapes.get(way)?.add(this.#shapeOf(value));
    });
  }

  /** The way that parses the most values. On a tie, the first one wins. */
  get way(): Way {
    return this.#ways[this.#readCounts.indexOf(Math.max(...this.#readCounts))] as Way;
  }

  /** The ways that parse every value that any way can parse. */
  get possibleWays(): readonly Way[] {
    return this.#ways.filter((_, i) => this.#readCounts[i] === this.hitCount);
  }

  /** True if the values mix notations, so that no single way parses them all. */
  get isContradictory(): boolean {
    return this.possibleWays.length === 0;
  }

  /** A value that two possible ways parse differently, or undefined if the column is unambiguous. */
  get ambiguousValue(): FileLocation | undefined {
    const isPossible = (i: number): boolean => this.#readCounts[i] === this.hitCount;
    return this.#differences.find(({ first, second }) => isPossible(first) && isPossible(second))
      ?.place;
  }

  /** The kinds of values in the column, such as `whole` or `fraction`, when parsed in the best way. */
  get shapes(): ReadonlySet<string> {
    return this.#shapes.get(this.way) ?? new Set();
  }
}
