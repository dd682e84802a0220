/**
 * Scans a table through a vector index, approximately in the order of distance from a query vector.
 *
 * Each round asks the index for more candidates, fetches the new ones, and returns those that pass the conditions,
 * sorted by exact distance. Once that would cost more than reading the table, a last round reads it and returns all
 * remaining rows. So every row is returned once, and a filter cannot leave a LIMIT unfilled.
 */
import type { Steps } from '../../../base/steps.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Row } from '../../types/datum.ts';
import { MemoryBudget } from '../memory-budget.ts';
import { type Batch, type ExecPorts, type Operator, Yielder } from '../operator.ts';
import { FilterOperator } from '../operators/row-operators.ts';
import { type ListSearch, findCandidates } from './list-search.ts';

/** Searching for fewer rows would end the search too early. */
const COUNT_MIN = 10;
/** An index without centroids has coarser codes. This count also makes the results of small tables exact. */
const UNTRAINED_COUNT_MIN = 100;
const GROWTH = 4;

export interface NearestInputs {
  /** Evaluates the query vector, and may throw `EvaluationWait`. Returns undefined if it is NULL. */
  search(this: void): ListSearch | undefined;
  /** The rows that the consumer is expected to read, including those that the conditions reject. */
  readonly expectedRows: number;
  /** Fetches the rows with these encoded primary keys, and returns those that satisfy all conditions. */
  fetch(pieces: readonly string[]): Operator;
  /** Returns all rows that satisfy the conditions, without the index. */
  instead(): Operator;
  byDistance(rows: Operator): Operator;
  distanceOf(row: Row): number;
  piecesOf(row: Row): string;
  /** Tests whether the conditions reject every row at this distance or beyond. */
  isTooFar(distance: number): boolean;
}

export class NearestScan implements Operator {
  readonly #inputs: NearestInputs;
  readonly #ports: ExecPorts;
  readonly #budget: MemoryBudget;
  /** The encoded primary keys of the rows that earlier rounds have returned or rejected. */
  readonly #done = new Set<string>();
  #search: ListSearch | undefined;
  #count = 0;
  #radius: number | undefined;
  #rows: Operator | undefined;
  #isLast = false;

  constructor(inputs: NearestInputs, ports: ExecPorts) {
    this.#inputs = inputs;
    this.#ports = ports;
    this.#budget = new MemoryBudget('vector index scan', ports);
  }

  *next(): Steps<Batch | undefined> {
    for (;;) {
      const batch = this.#rows && (yield* this.#rows.next());
      if (batch !== undefined || this.#isLast) return batch;
      if (this.#radius !== undefined && this.#inputs.isTooFar(this.#radius)) return undefined;
      this.#rows?.close();
      this.#rows = this.#inputs.byDistance(yield* this.#nextRound());
    }
  }

  close(): void {
    this.#rows?.close();
    this.#budget.reset();
  }

  *#nextRound(): Steps<Operator> {
    const inputs = this.#inputs;
    const done = this.#done;
    const search = (this.#search ??= yield* evaluating(inputs.search));
    const least = search?.index.lists?.centroids.count === 1 ? UNTRAINED_COUNT_MIN : COUNT_MIN;
    this.#count = Math.ceil(Math.max(this.#count * GROWTH, inputs.expectedRows, least));
    const found =
      search === undefined || this.#radius === Infinity
        ? undefined
        : yield* findCandidates(search, this.#count, new Yielder(this.#ports));
    const fresh = found?.pieces.filter((pieces) => !done.has(pieces)).sort() ?? [];
    if (found === undefined || !this.#budget.tryAddRows([fresh])) {
      this.#isLast = true;
      return this.#filtered(inputs.instead(), (row) => !done.has(inputs.piecesOf(row)));
    }
    const { radius } = found;
    this.#radius = radius;
    for (const pieces of fresh) done.add(pieces);
    return this.#filtered(inputs.fetch(fresh), (row) => {
      if (inputs.distanceOf(row) <= radius) return true;
      // Rows that are no candidates yet may be nearer, so this one waits for a later round.
      done.delete(inputs.piecesOf(row));
      return false;
    });
  }

  #filtered(rows: Operator, isKept: (row: Row) => boolean): Operator {
    return new FilterOperator(rows, isKept, this.#ports, {
      mayWait: false,
      withSideEffects: false,
    });
  }
}
