/** Operators that return their first rows early, because their input is already sorted by some leading keys. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { isSameKey } from '../../types/compare.ts';
import type { Row } from '../../types/datum.ts';
import type { SortKey } from '../key-order.ts';
import { compareKeys } from '../key-order.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { Yielder } from '../operator.ts';
import type { RowKey, RowKeyOf } from '../row-keys.ts';
import { FilterOperator } from './row-operators.ts';

/** Opens the operator for one segment. `returned` counts the output rows of the earlier segments. */
type OpenSegment = (segment: Operator, returned: number) => Operator;

/**
 * Runs a blocking operator, such as a sort or a hash aggregation, on one segment of the input after another. Rows that
 * are equal in the presorted keys are always in the same segment. The blocking operator charges its own memory, and
 * spills a large segment.
 */
export class SegmentedOperator implements Operator {
  readonly #input: Operator;
  readonly #segments: Segments;
  readonly #open: OpenSegment;
  #current: Operator | undefined;
  #returned = 0;

  constructor(input: Operator, presorted: readonly SortKey[], open: OpenSegment, ports: ExecPorts) {
    this.#input = input;
    this.#segments = new Segments(input, presorted, new Yielder(ports));
    this.#open = open;
  }

  *next(): Steps<Batch | undefined> {
    while (this.#current !== undefined || this.#segments.advance()) {
      const current = (this.#current ??= this.#open(this.#segments, this.#returned));
      const batch = yield* current.next();
      this.#returned += batch?.length ?? 0;
      if (batch !== undefined) return batch;
      current.close();
      this.#current = undefined;
    }
    return undefined;
  }

  close(): void {
    this.#current?.close();
    this.#current = undefined;
    this.#segments.end();
    this.#input.close();
  }
}

/**
 * Returns the rows of the current segment. A segment ends where the keys change for the last time in an input batch, so
 * small groups are processed together, and no batch is read before it is needed.
 */
class Segments implements Operator {
  readonly #input: Operator;
  readonly #keys: readonly SortKey[];
  readonly #yielder: Yielder;
  #state: 'between' | 'inside' | 'ended' = 'between';
  /** The keys of the last row that has been read. */
  #last: Row | undefined;
  /** The rest of the last batch, which begins the next segment. */
  #rest: Batch | undefined;

  constructor(input: Operator, keys: readonly SortKey[], yielder: Yielder) {
    this.#input = input;
    this.#keys = keys;
    this.#yielder = yielder;
  }

  /** Begins the next segment. Returns false at the end of the input. */
  advance(): boolean {
    if (this.#state !== 'between') return false;
    this.#state = 'inside';
    return true;
  }

  end(): void {
    this.#state = 'ended';
    this.#rest = undefined;
  }

  *next(): Steps<Batch | undefined> {
    if (this.#state !== 'inside') return undefined;
    const rest = this.#rest;
    this.#rest = undefined;
    if (rest !== undefined) return rest;
    const batch = yield* this.#input.next();
    if (batch === undefined) {
      this.end();
      return undefined;
    }
    yield* this.#yielder.after(batch.length);
    const before = this.#last ?? this.#keysAt(batch, 0);
    const last = (this.#last = this.#keysAt(batch, batch.length - 1));
    if (compareKeys(this.#keys, before, last) === 0) return batch;
    this.#rest = batch.splice(this.#firstWith(last, batch));
    this.#state = 'between';
    return batch.length === 0 ? undefined : batch;
  }

  close(): void {
    // The input stays open for the next segment.
  }

  #firstWith(last: Row, batch: Batch): number {
    let low = 0;
    for (let high = batch.length - 1; low < high;) {
      const middle = (low + high) >>> 1;
      if (compareKeys(this.#keys, this.#keysAt(batch, middle), last) === 0) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  #keysAt(batch: Batch, at: number): Row {
    return this.#keys.map((key) => key.evaluate(must(batch[at])));
  }
}

/** Keeps the first row for each key, of an input in which rows with the same key are adjacent. */
export function withoutAdjacentDuplicates(
  input: Operator,
  keyOf: RowKeyOf,
  ports: ExecPorts,
): Operator {
  let last: RowKey | undefined;
  const isFirst = (row: Row): boolean => {
    const before = last;
    last = keyOf(row);
    return !isSameKey(last, before);
  };
  return new FilterOperator(input, isFirst, ports, { mayWait: false, withSideEffects: false });
}
