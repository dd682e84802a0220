/**
 * Finds the candidates for the nearest rows in a vector index. It reads lists in the order of their centroids, until
 * several in a row have not improved the result. A query in a tight cluster therefore reads few lists, and one in
 * unclustered data reads many.
 */
import type { PackedPart } from '../../../base/packed-rows.ts';
import { type Key, prefixSpan } from '../../../base/span.ts';
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { CODE_BYTES_MAX } from '../../extensions/vector/kernels.ts';
import type { Value } from '../../types/datum.ts';
import { endOfPieces, piecesIn } from '../indexes/entry-values.ts';
import type { Yielder } from '../operator.ts';
import type { RowSource } from '../operators/scan-operators.ts';
import { eachPart } from '../tables/packed-parts.ts';
import { type IndexCodec, codecOf } from '../tables/table-codec.ts';
import type { Estimate, Estimator } from './residual-codes.ts';
import { listMark } from './vector-lists.ts';

/** With the default effort, a search ends after at least this many lists that did not improve its result. */
const FRUITLESS_LISTS_MIN = 4;

export interface ListSearch {
  readonly index: IndexCodec;
  readonly source: RowSource;
  readonly query: Value;
  /** Scales the number of fruitless lists that end the search. The default is 1. */
  readonly effort: number;
  readonly listsMin: number;
  /** With more candidates than this, an exact scan is the better plan. */
  readonly candidatesMax: number;
}

export interface Candidates {
  /** Encoded primary keys. They include the rows of the searched lists that are probably within `radius`. */
  readonly pieces: readonly string[];
  /** Infinity if the candidates are all rows of the index. */
  readonly radius: number;
}

/** Returns candidates for the `count` nearest rows, or undefined if the index cannot narrow them down. */
export function* findCandidates(
  search: ListSearch,
  count: number,
  yielder: Yielder,
): Steps<Candidates | undefined> {
  const { index, source, query, effort, listsMin, candidatesMax } = search;
  const lists = must(index.lists);
  const point = lists.pointOf(query);
  if (point === undefined || count > candidatesMax) return undefined;
  const estimatorOf = lists.estimators(query, point);
  const best = new BestEntries(count, candidatesMax);
  let read = 0;
  let useful = 0;
  for (const list of lists.centroids.ranked(point, lists.space.metric === 'ip')) {
    const { seen, improvements } = best;
    const cursor = source.scan(
      prefixSpan((index.prefix + listMark(list)) as Key),
      codecOf(index.table).fence,
    );
    yield* eachPart(cursor, function* (part): Steps<void> {
      for (const piece of loadablePieces(part)) {
        best.add(piece, (bytes) => estimatorOf(list, bytes));
        yield* yielder.after(piece.to - piece.from);
      }
    });
    if (best.isOverfull) return undefined;
    if (best.seen > seen) read++;
    if (best.improvements > improvements) useful = read;
    if (read >= listsMin && read - useful >= effort * Math.max(FRUITLESS_LISTS_MIN, useful)) break;
  }
  return { pieces: best.entries.map(({ pieces }) => pieces), radius: best.radius };
}

/** Cuts a part into pieces whose values fit the memory of the kernels. */
function* loadablePieces(part: PackedPart): Iterable<PackedPart> {
  const { rows, from, to } = part;
  const bytes = (rows.valueStarts[to] ?? 0) - (rows.valueStarts[from] ?? 0);
  if (bytes <= CODE_BYTES_MAX || to - from === 1) yield part;
  else {
    yield* loadablePieces({ rows, from, to: (from + to) >> 1 });
    yield* loadablePieces({ rows, from: (from + to) >> 1, to });
  }
}

/** Keeps the entries that may be among the `count` nearest. */
class BestEntries {
  entries: (Estimate & { readonly pieces: string })[] = [];
  /** An upper estimate of the distance of the last wanted row. */
  radius = Infinity;
  seen = 0;
  improvements = 0;
  isOverfull = false;
  readonly #count: number;
  readonly #entriesMax: number;
  #pruneAt: number;

  constructor(count: number, entriesMax: number) {
    this.#count = count;
    this.#entriesMax = entriesMax;
    this.#pruneAt = 2 * count;
  }

  add({ rows, from, to }: PackedPart, estimatorOf: (bytes: Buffer) => Estimator): void {
    const { values, valueStarts } = rows;
    const { improvements } = this;
    const base = valueStarts[from] ?? 0;
    const estimate = estimatorOf(values.subarray(base, valueStarts[to]));
    const found: Estimate = { low: NaN, high: NaN };
    for (let row = from; row < to && !this.isOverfull; row++) {
      const start = valueStarts[row] ?? 0;
      const end = valueStarts[row + 1] ?? 0;
      estimate(endOfPieces(values, start) - base, end - base, found);
      if (found.low > this.radius) continue;
      // An overflow gives NaN. Only the exact distance can place such a row.
      const high = Number.isNaN(found.high) ? Infinity : found.high;
      if (high < this.radius || this.radius === Infinity) this.improvements++;
      this.entries.push({ low: found.low, high, pieces: piecesIn(values, start, end) });
      if (this.entries.length >= this.#pruneAt) this.#prune();
    }
    this.seen += to - from;
    if (this.improvements > improvements) this.#prune();
  }

  #prune(): void {
    if (this.entries.length < this.#count) return;
    const { high } = must(this.entries.sort((a, b) => a.high - b.high)[this.#count - 1]);
    this.radius = high;
    this.entries = this.entries.filter(({ low }) => !(low > high));
    this.#pruneAt = 2 * this.entries.length;
    this.isOverfull = this.entries.length > this.#entriesMax;
  }
}
