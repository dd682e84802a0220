/**
 * Scans a table through inverted indexes (sql/optimize/inverted-path.ts). If the indexes cannot narrow down the search,
 * it falls back to the access path that it would have used without them.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { evaluating } from '../evaluation-wait.ts';
import type { Batch, Operator } from '../operator.ts';
import { BATCH_ROWS } from '../operator.ts';
import type { Postings } from '../indexes/postings.ts';
import { PROBE_ROWS, countBelow } from '../indexes/postings.ts';
import type { BitmapInputs } from './bitmap-scan.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A posting list, and the range of encoded primary keys to read from it. */
export interface Search {
  readonly postings: Postings | undefined;
  readonly from: string;
  readonly to: string | undefined;
}

const WINDOW_ROWS_MAX = threshold('inverted-scan.WINDOW_ROWS_MAX', 4096, 1);

/**
 * Returns the encoded primary keys of a posting list in order, as one-column rows. A single NULL means that every row
 * may match.
 */
export class PostingsOperator implements Operator {
  readonly #open: () => Search;
  #search: Search | undefined;
  /** The position from which to continue reading. Undefined once the scan has ended. */
  #from: string | undefined;
  #count = PROBE_ROWS.value * 4;

  /** `open` may throw an `EvaluationWait`. */
  constructor(open: () => Search) {
    this.#open = open;
  }

  *next(): Steps<Batch | undefined> {
    if (this.#search === undefined) {
      this.#search = yield* evaluating(this.#open);
      this.#from = this.#search.from;
    }
    const { postings, from, to } = this.#search;
    while (this.#from !== undefined) {
      const isFirst = this.#from === from;
      const read = postings && (yield* postings.read(this.#from, this.#count, true));
      this.close();
      if (read === undefined && isFirst) return [[null]];
      const { rows, end } = must(read, 'a posting list disappeared after its first read');
      if (end !== undefined && (to === undefined || end < to)) this.#from = end;
      this.#count = Math.min(this.#count * 4, WINDOW_ROWS_MAX.value);
      const wanted = rows.slice(0, countBelow(rows, to));
      if (wanted.length > 0) return wanted.map((pieces) => [pieces]);
    }
    return undefined;
  }

  close(): void {
    this.#from = undefined;
  }
}

export interface InvertedInputs extends BitmapInputs {
  /**
   * Sorts primary keys into the order that `instead` returns. Undefined if the query needs no order other than the
   * table's.
   */
  readonly sorted: ((pieces: readonly string[]) => Steps<string[]>) | undefined;
}

/** With more matches than this, sorting them does not pay: the ordered fallback scan finds the first rows quickly. */
const SORTED_ROWS_MAX = threshold('inverted-scan.SORTED_ROWS_MAX', 5000, 1);

export class InvertedScan implements Operator {
  readonly #inputs: InvertedInputs;
  /** Encoded primary keys that the index has returned and that have not been fetched yet. */
  #pieces: string[] = [];
  #hasMore = true;
  #rows: Operator | undefined;

  constructor(inputs: InvertedInputs) {
    this.#inputs = inputs;
  }

  *next(): Steps<Batch | undefined> {
    for (;;) {
      const batch = this.#rows && (yield* this.#rows.next());
      if (batch !== undefined) return batch;
      this.#rows?.close();
      this.#rows = undefined;
      if (this.#pieces.length > 0) {
        this.#rows = this.#inputs.fetch(this.#pieces.splice(0, BATCH_ROWS.value));
      } else if (this.#hasMore) yield* this.#readKeys();
      else return undefined;
    }
  }

  close(): void {
    this.#inputs.keys.close();
    this.#rows?.close();
    this.#pieces = [];
    this.#hasMore = false;
  }

  *#readKeys(): Steps<void> {
    const { keys, sorted } = this.#inputs;
    do {
      const batch = yield* keys.next();
      this.#hasMore = batch !== undefined;
      for (const [pieces] of batch ?? []) this.#pieces.push(pieces as string);
      const isTooMany = sorted !== undefined && this.#pieces.length > SORTED_ROWS_MAX.value;
      if (isTooMany || batch?.[0]?.[0] === null) {
        this.close();
        this.#rows = this.#inputs.instead();
        return;
      }
    } while (sorted !== undefined && this.#hasMore);
    if (sorted !== undefined) this.#pieces = yield* sorted(this.#pieces);
  }
}
