/**
 * Bitmap scan: combines the matches of several indexes (sql/optimize/bitmap-path.ts) and fetches the rows in primary
 * key order. Rows have no numeric ids, so the "bitmap" is a set of primary keys. If the set grows too large, the scan
 * falls back to the access path that it would have used without the bitmap.
 */
import type { Steps } from '../../../base/steps.ts';
import { BITMAP_ROWS_MAX } from '../../optimize/bitmap-path.ts';
import { mergeSort } from '../../../base/collections/merge-sort.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { Yielder } from '../operator.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface BitmapInputs {
  /** Produces the encoded primary keys of the matches, as one-column rows. */
  readonly keys: Operator;
  /** Fetches the rows with these primary keys, and returns those that satisfy all conditions. */
  fetch(pieces: readonly string[]): Operator;
  instead(): Operator;
}

const KEYS_AT_ONCE = threshold('bitmap-scan.KEYS_AT_ONCE', 500, 1);

export class BitmapScan implements Operator {
  readonly #inputs: BitmapInputs;
  readonly #ports: ExecPorts;
  readonly #yielder: Yielder;
  /** The encoded primary keys that have not been fetched yet. */
  #pieces: string[] | undefined;
  #rows: Operator | undefined;

  constructor(inputs: BitmapInputs, ports: ExecPorts) {
    this.#inputs = inputs;
    this.#ports = ports;
    this.#yielder = new Yielder(ports);
  }

  *next(): Steps<Batch | undefined> {
    if (this.#pieces === undefined) {
      const { named, isComplete } = yield* bitmapOf(this.#inputs.keys, this.#ports);
      this.#inputs.keys.close();
      this.#pieces = isComplete ? [...named] : [];
      if (!isComplete) this.#rows = this.#inputs.instead();
      yield* this.#yielder.through(mergeSort(this.#pieces, (a, b) => (a < b ? -1 : 1)));
    }
    for (;;) {
      const batch = this.#rows && (yield* this.#rows.next());
      if (batch !== undefined || this.#pieces.length === 0) return batch;
      this.#rows?.close();
      this.#rows = this.#inputs.fetch(this.#pieces.splice(0, KEYS_AT_ONCE.value));
    }
  }

  close(): void {
    this.#inputs.keys.close();
    this.#rows?.close();
    this.#pieces = [];
  }
}

/** Intersects two streams of primary keys. If `fewer` has too many keys to keep, all keys of `more` are returned. */
export class BitmapAnd implements Operator {
  readonly #fewer: Operator;
  readonly #more: Operator;
  readonly #ports: ExecPorts;
  #bitmap: Bitmap | undefined;

  constructor(fewer: Operator, more: Operator, ports: ExecPorts) {
    this.#fewer = fewer;
    this.#more = more;
    this.#ports = ports;
  }

  *next(): Steps<Batch | undefined> {
    const { named, isComplete } = (this.#bitmap ??= yield* bitmapOf(this.#fewer, this.#ports));
    if (!isComplete) return yield* this.#more.next();
    while (named.size > 0) {
      const batch = (yield* this.#more.next())?.filter((row) => named.has(row[0] as string));
      if (batch?.length !== 0) return batch;
    }
    return undefined;
  }

  close(): void {
    this.#fewer.close();
    this.#more.close();
  }
}

interface Bitmap {
  readonly named: ReadonlySet<string>;
  readonly isComplete: boolean;
}

function* bitmapOf(keys: Operator, { workMemBytes }: ExecPorts): Steps<Bitmap> {
  // Ignore the node's free memory. The decision to fall back must be repeatable, so that a rescan returns the same
  // order.
  const budget = new MemoryBudget('bitmap scan', { workMemBytes });
  const named = new Set<string>();
  for (let b = yield* keys.next(); b !== undefined; b = yield* keys.next()) {
    if (named.size > BITMAP_ROWS_MAX.value || !budget.tryAddRows(b))
      return { named, isComplete: false };
    for (const row of b) named.add(row[0] as string);
  }
  return { named, isComplete: true };
}
