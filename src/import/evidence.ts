/**
 * How the texts of a column are to be read where there are several ways: with a decimal point or comma; with the day, the
 * month or the year first. A way is possible if it reads every text. Nothing is decided by what is more usual.
 */
import type { Place } from './import-error.ts';

/** After so many others a column is none of numbers, or of dates; few are still worth to be named. */
const MISSES_MAX = 100;

export class Evidence<Way extends string> {
  readonly #ways: readonly Way[];
  readonly #read: (text: string, way: Way) => string | undefined;
  readonly #shapeOf: (value: string) => string;
  /** How many texts each way reads, in the order of the ways. */
  readonly #readCounts: number[];
  readonly #shapes = new Map<Way, Set<string>>();
  hitCount = 0;
  missCount = 0;
  /** The first text that no way reads. */
  firstMiss: Place | undefined;
  /** For each pair of ways that has one, the first text that has a different meaning in the two. */
  readonly #differences: { first: number; second: number; place: Place }[] = [];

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

  /** A value of a format that leaves no choice. */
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

  /** The first of the ways that read the most texts. */
  get way(): Way {
    return this.#ways[this.#readCounts.indexOf(Math.max(...this.#readCounts))] as Way;
  }

  /** The ways that read all texts. */
  get possibleWays(): readonly Way[] {
    return this.#ways.filter((_, i) => this.#readCounts[i] === this.hitCount);
  }

  /** No single way reads all texts. */
  get isContradictory(): boolean {
    return this.possibleWays.length === 0;
  }

  /** A text on which two possible ways differ. */
  get torn(): Place | undefined {
    const isPossible = (i: number): boolean => this.#readCounts[i] === this.hitCount;
    return this.#differences.find(({ first, second }) => isPossible(first) && isPossible(second))
      ?.place;
  }

  /** Of what there is, read in the way that is right. */
  get shapes(): ReadonlySet<string> {
    return this.#shapes.get(this.way) ?? new Set();
  }
}
