/** Compiled patterns and templates by their text. They are few and repeat over rows, so a full cache simply starts again. */
import { requireHeap } from '../errors/out-of-memory.ts';

const ENTRIES_MAX = 512;
/** In characters, or in whatever else takes about as much memory as a compiled character. */
const WEIGHT_MAX = 1 << 16;
/** What compiling takes for each character. */
const COMPILING_BYTES = 200;

export class PatternCache<T> {
  readonly #entries = new Map<string, T>();
  #weight = 0;

  get(text: string): T | undefined {
    return this.#entries.get(text);
  }

  /** An entry beyond the limit is kept alone, until the next one is added. */
  add(text: string, compile: () => T): T {
    requireHeap(text.length * COMPILING_BYTES);
    const compiled = compile();
    if (this.#entries.size >= ENTRIES_MAX || this.#weight + text.length > WEIGHT_MAX) this.#clear();
    this.#weight += text.length;
    this.#entries.set(text, compiled);
    return compiled;
  }

  /** For entries that grow while they are used. */
  addWeight(weight: number): void {
    if (weight === 0) return;
    this.#weight += weight;
    if (this.#weight > WEIGHT_MAX) this.#clear();
  }

  #clear(): void {
    this.#entries.clear();
    this.#weight = 0;
  }
}
