/**
 * Scans a table through a vector index, approximately in the order of distance from a query vector.
 *
 * Each round asks the index for more candidates, fetches the new ones, and returns those that pass the conditions,
 * sorted by exact distance. A last round returns all remaining rows without the vector index, as soon as that is
 * cheaper. It reads the matches of the filter's own index if they are few, and otherwise the table. So every row is
 * returned once, and a filter cannot leave a LIMIT unfilled.
 *
 * No decision here may depend on LIMIT or OFFSET. All pages of a search are then slices of the same sequence.
 *
 * A row is *late* if a farther row was returned before it was found. Late rows come after all others that have a
 * distance, so that the sequence is sorted up to there.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Row } from '../../types/datum.ts';
import { MemoryBudget } from '../memory-budget.ts';
import { type Batch, type ExecPorts, type Operator, Yielder } from '../operator.ts';
import { FilterOperator } from '../operators/row-operators.ts';
import { ListSearch, type SearchRequest } from './list-search.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A filter that finds at most this many rows gives the nearest ones as fast as a vector index, and exactly. */
export const EXACT_ROWS_MAX = threshold('nearest-scan.EXACT_ROWS_MAX', 1000, 1);
/** A search in a larger index costs more. Its first round is worth fetching this many rows for each of its lists. */
const EXACT_ROWS_PER_LIST = threshold('nearest-scan.EXACT_ROWS_PER_LIST', 10, 1);
/** The rows that the first round searches for. Fewer would end the search too early. */
const FIRST_COUNT = 20;
/** An index without centroids has coarser codes. This count also makes the results of small tables exact. */
const UNTRAINED_FIRST_COUNT = 100;
const GROWTH = 3;

export interface NearestInputs {
  /** Evaluates the query vector, and may throw `EvaluationWait`. Returns undefined if the index cannot serve it. */
  request(this: void): SearchRequest | undefined;
  /** Produces the encoded primary keys that the filter's indexes find. A NULL means that every row may match. */
  readonly filterKeys: Operator | undefined;
  /** Fetches the rows with these encoded primary keys, and returns those that satisfy all conditions. */
  fetch(pieces: readonly string[]): Operator;
  /** Returns all rows that satisfy the conditions, without the vector index. */
  instead(): Operator;
  /** Sorts by distance and primary key, except that distances below `reached` follow all other numbers. */
  byDistance(rows: Operator, reached: number): Operator;
  distanceOf(row: Row): number;
  piecesOf(row: Row): string;
  /** Tests whether the conditions reject every row at this distance or beyond. */
  isTooFar(distance: number): boolean;
}

export class NearestScan implements Operator {
  readonly #inputs: NearestInputs;
  readonly #ports: ExecPorts;
  readonly #budget: MemoryBudget;
  /** The encoded primary keys of the rows that earlier rounds have returned, rejected or found late. */
  readonly #done = new Set<string>();
  readonly #late: string[] = [];
  /** What `filterKeys` has produced so far. Undefined if it cannot narrow the search. */
  #matches: string[] | undefined = [];
  #search: ListSearch | undefined;
  #count = 0;
  #returned = 0;
  /** The largest distance that has been returned. */
  #reached = -Infinity;
  #radius: number | undefined;
  #rows: Operator | undefined;
  #isLast = false;

  constructor(inputs: NearestInputs, ports: ExecPorts) {
    this.#inputs = inputs;
    this.#ports = ports;
    this.#budget = MemoryBudget.forUnspillable('vector index scan', ports);
  }

  *next(): Steps<Batch | undefined> {
    for (;;) {
      const batch = this.#rows && (yield* this.#rows.next());
      if (batch !== undefined || this.#isLast) return batch;
      this.#rows?.close();
      this.#rows = this.#inputs.byDistance(yield* this.#nextRound(), this.#reached);
    }
  }

  close(): void {
    this.#rows?.close();
    this.#inputs.filterKeys?.close();
    this.#search = undefined;
    this.#isLast = true;
    this.#budget.reset();
  }

  *#nextRound(): Steps<Operator> {
    const inputs = this.#inputs;
    if (this.#radius !== undefined && inputs.isTooFar(this.#radius))
      return this.#lastRound(inputs.fetch(this.#late.sort()));
    if (this.#search === undefined) {
      const request = yield* evaluating(inputs.request);
      if (request === undefined) return this.#lastRound(inputs.instead());
      this.#search = new ListSearch(request, this.#budget, new Yielder(this.#ports));
    }
    const { index, candidatesMax } = this.#search.request;
    const lists = must(index.lists).centroids.count;
    // At the rate at which rows have passed the conditions so far, a first page needs this many candidates.
    const forPage = (FIRST_COUNT * this.#count) / (this.#returned + 1);
    this.#count = Math.max(this.#count * GROWTH, lists === 1 ? UNTRAINED_FIRST_COUNT : FIRST_COUNT);
    const expected = Math.max(this.#count, forPage);
    if (expected > candidatesMax || this.#radius === Infinity)
      return this.#lastRound(inputs.instead());
    const matches = yield* this.#matchesUpTo(
      Math.max(EXACT_ROWS_MAX.value, EXACT_ROWS_PER_LIST.value * lists) + expected,
    );
    if (matches !== undefined) return this.#lastRound(inputs.fetch(matches));
    const found = yield* this.#search.candidates(this.#count);
    const fresh = found?.pieces.filter((pieces) => !this.#done.has(pieces)).sort() ?? [];
    return found !== undefined && this.#budget.tryAddRows([fresh])
      ? this.#fetchWithin(fresh, found.radius)
      : this.#lastRound(inputs.instead());
  }

  /** Returns the sorted keys that the filter's indexes find, unless there are more than `most`. */
  *#matchesUpTo(most: number): Steps<string[] | undefined> {
    const { filterKeys } = this.#inputs;
    if (filterKeys === undefined) return undefined;
    while (this.#matches !== undefined && this.#matches.length <= most) {
      const batch = yield* filterKeys.next();
      if (batch === undefined) return [...new Set(this.#matches)].sort();
      if (batch[0]?.[0] === null || !this.#budget.tryAddRows(batch)) this.#matches = undefined;
      else for (const [pieces] of batch) this.#matches.push(pieces as string);
    }
    return undefined;
  }

  #fetchWithin(candidates: readonly string[], radius: number): Operator {
    const inputs = this.#inputs;
    const reached = this.#reached;
    this.#radius = radius;
    for (const pieces of candidates) this.#done.add(pieces);
    return this.#filtered(inputs.fetch(candidates), (row) => {
      const distance = inputs.distanceOf(row);
      if (distance >= reached && distance <= radius) {
        this.#reached = Math.max(this.#reached, distance);
        this.#returned++;
        return true;
      }
      // A row beyond the radius waits for a later round, because rows that are no candidates yet may be nearer.
      if (distance < reached) this.#late.push(inputs.piecesOf(row));
      else this.#done.delete(inputs.piecesOf(row));
      return false;
    });
  }

  #lastRound(rows: Operator): Operator {
    this.#isLast = true;
    this.#inputs.filterKeys?.close();
    for (const pieces of this.#late) this.#done.delete(pieces);
    return this.#filtered(rows, (row) => !this.#done.has(this.#inputs.piecesOf(row)));
  }

  #filtered(rows: Operator, isKept: (row: Row) => boolean): Operator {
    return new FilterOperator(rows, isKept, this.#ports, {
      mayWait: false,
      withSideEffects: false,
    });
  }
}
