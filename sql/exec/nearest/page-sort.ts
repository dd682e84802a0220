/**
 * Sorts the first rows of a vector search, whose distances rise except at late rows (nearest-scan.ts). A plain sort
 * would move a late row in front of the OFFSET, and so push a row of the previous page into this one.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import { type SortKey, compareKeys } from '../key-order.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { LimitOperator } from '../operators/row-operators.ts';
import { SortOperator } from '../operators/sort-operator.ts';

/** Returns the first `end` rows. Those from `offset` on are the page, and are sorted among themselves. */
export function sortPage(
  rows: Operator,
  keys: readonly SortKey[],
  { offset, end }: { readonly offset: number; readonly end: number },
  ports: ExecPorts,
): Operator {
  const sort = (segment: Operator): Operator => new SortOperator(segment, keys, ports, end);
  // Further keys order the rows of equal distance first, because that decides which page they are on.
  const sequence =
    keys.length === 1
      ? rows
      : new LimitOperator(new SegmentSort(rows, descentTest(keys.slice(0, 1)), sort), 0, end);
  let position = 0;
  return offset === 0
    ? sort(sequence)
    : new SegmentSort(sequence, () => position++ === offset, sort);
}

/** Returns a test of whether a row sorts before the row of the previous call. */
function descentTest(keys: readonly SortKey[]): (row: Row) => boolean {
  let previous: Row | undefined;
  return (row) => {
    const values = keys.map(({ evaluate }) => evaluate(row));
    const isDescent = previous !== undefined && compareKeys(keys, values, previous) < 0;
    previous = values;
    return isDescent;
  };
}

/** Cuts its input into consecutive segments, and sorts each. `startsSegment` is called once for each row, in order. */
class SegmentSort implements Operator {
  readonly #input: Operator;
  readonly #startsSegment: (row: Row) => boolean;
  readonly #sort: (segment: Operator) => Operator;
  /** The parts of the last input batch, with undefined between two segments. */
  readonly #parts: (Batch | undefined)[] = [];
  #sorted: Operator | undefined;
  #isAtEnd = false;

  constructor(
    input: Operator,
    startsSegment: (row: Row) => boolean,
    sort: (segment: Operator) => Operator,
  ) {
    this.#input = input;
    this.#startsSegment = startsSegment;
    this.#sort = sort;
  }

  *next(): Steps<Batch | undefined> {
    for (;;) {
      const batch = this.#sorted && (yield* this.#sorted.next());
      if (batch !== undefined || this.#isAtEnd) return batch;
      this.#sorted?.close();
      this.#sorted = this.#sort({ next: () => this.#nextOfSegment(), close: () => undefined });
    }
  }

  close(): void {
    this.#isAtEnd = true;
    this.#sorted?.close();
    this.#input.close();
  }

  *#nextOfSegment(): Steps<Batch | undefined> {
    const parts = this.#parts;
    while (parts.length === 0 && !this.#isAtEnd) {
      const batch = yield* this.#input.next();
      this.#isAtEnd = batch === undefined;
      for (const row of batch ?? []) {
        if (this.#startsSegment(row)) parts.push(undefined);
        const part = parts.at(-1);
        if (part === undefined) parts.push([row]);
        else part.push(row);
      }
    }
    return parts.shift();
  }
}
