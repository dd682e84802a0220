/** Compiled patterns and templates by their text. They are few and repeat over rows, so a full cache simply starts again. */

const ENTRIES_MAX = 512;
/** In characters, or in whatever else takes about as much memory as a compiled character. */
const WEIGHT_MAX = 1 << 16;

export class PatternCache<T> {
  readonly #entries = new Map<string, T>();
  #weight = 0;

  get(text: string): T | undefined {
    return this.#entries.get(text);
  }

  /** An entry beyond the limit is kept alone, until the next one is added. */
  add(text: string, compiled: T, weight = text.length): T {
    if (this.#entries.size >= ENTRIES_MAX || this.#weight + weight > WEIGHT_MAX) {
      this.#entries.clear();
      this.#weight = 0;
    }
    this.#entries.set(text, compiled);
    this.#weight += weight;
    return compiled;
  }
}
