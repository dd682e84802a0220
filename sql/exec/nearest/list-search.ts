/**
 * Finds the candidates for the nearest rows in a vector index. It reads lists in the order of their centroids, until
 * many in a row have not improved the result, or a few in a row have not come close to it. A query in a tight cluster
 * therefore reads few lists, and one in unclustered data reads many. The search keeps its estimates, so that it can
 * widen without reading a list again.
 */
import type { PackedPart } from '../../../base/packed-rows.ts';
import { type Key, prefixSpan } from '../../../base/span.ts';
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { CODE_BYTES_MAX } from '../../extensions/vector/kernels.ts';
import type { Value } from '../../types/datum.ts';
import { endOfPieces, joinedPieces } from '../indexes/entry-values.ts';
import type { MemoryBudget } from '../memory-budget.ts';
import type { Yielder } from '../operator.ts';
import type { RowSource } from '../operators/scan-operators.ts';
import { eachPart } from '../tables/packed-parts.ts';
import { type IndexCodec, codecOf } from '../tables/table-codec.ts';
import type { Estimate, Estimator } from './residual-codes.ts';
import { listMark } from './vector-lists.ts';

/** The *useful* lists are the first ones that together hold this share of the best entries. */
const USEFUL_SHARE = 0.95;
/** A list is *far* if all its entries are beyond the radius by this many times the spread of the best entries. */
const FAR_SPREADS = 3;
const FAR_LISTS_MIN = 4;
/** The memory for the two estimates of an entry and the position of its key. */
const ENTRY_BYTES = 24;

export interface SearchRequest {
  readonly index: IndexCodec;
  readonly source: RowSource;
  readonly query: Value;
  readonly point: Float32Array;
  /** Scales the number of fruitless lists that end the search. The default is 1. */
  readonly effort: number;
  readonly listsMin: number;
  /** With more candidates than this, an exact scan is the better plan. */
  readonly candidatesMax: number;
}

interface Candidates {
  /** Encoded primary keys. They include the rows of the searched lists that are probably within `radius`. */
  readonly pieces: readonly string[];
  /** Infinity if the candidates are all rows of the index. */
  readonly radius: number;
}

/** The estimated distances of consecutive entries of one list. */
interface Chunk {
  /** The position of the list among the non-empty lists that the search has read, from 1. */
  readonly rank: number;
  readonly lowest: number;
  readonly lows: readonly number[];
  readonly highs: readonly number[];
  readonly keys: ReturnType<typeof joinedPieces>;
}

export class ListSearch {
  readonly request: SearchRequest;
  readonly #budget: MemoryBudget;
  readonly #yielder: Yielder;
  readonly #unread: Iterator<number>;
  readonly #estimatorOf: (list: number, bytes: Buffer) => Estimator;
  readonly #chunks: Chunk[] = [];

  constructor(request: SearchRequest, budget: MemoryBudget, yielder: Yielder) {
    const { index, query, point } = request;
    const lists = must(index.lists);
    this.request = request;
    this.#budget = budget;
    this.#yielder = yielder;
    this.#unread = lists.centroids.ranked(point, lists.space.metric === 'ip');
    this.#estimatorOf = lists.estimators(query, point);
  }

  /** Returns candidates for the `count` nearest rows, or undefined if the index cannot narrow them down. */
  *candidates(count: number): Steps<Candidates | undefined> {
    const best = new BestEntries(count);
    for (const chunk of this.#chunks) {
      best.add(chunk);
      yield* this.#yielder.after(chunk.lows.length);
    }
    while (!this.#hasReadEnough(best)) {
      const list = this.#unread.next();
      if (list.done === true) break;
      if (!(yield* this.#readList(list.value, best))) return undefined;
    }
    const { radius } = best;
    const pieces: string[] = [];
    for (const { lows, keys } of this.#chunks) {
      for (let i = 0; i < lows.length; i++)
        if (!((lows[i] ?? 0) > radius))
          pieces.push(keys.text.slice(keys.starts[i], keys.starts[i + 1]));
      if (pieces.length > this.request.candidatesMax) return undefined;
      yield* this.#yielder.after(lows.length);
    }
    return { pieces, radius };
  }

  get #listsRead(): number {
    return this.#chunks.at(-1)?.rank ?? 0;
  }

  /** The factors give a recall of about 0.99 on word embeddings (`npm run bench -- vectors --embeddings`). */
  #hasReadEnough(best: BestEntries): boolean {
    const { index, effort, listsMin } = this.request;
    const summary = best.summarize();
    const read = this.#listsRead;
    if (summary === undefined || read < listsMin) return false;
    const { useful, farFrom } = summary;
    const near = this.#chunks.findLast(({ lowest }) => lowest <= farFrom)?.rank ?? read;
    return (
      read - near >= effort * Math.max(FAR_LISTS_MIN, near) ||
      read - useful >= effort * (useful / 2 + 2 * Math.sqrt(must(index.lists).centroids.count))
    );
  }

  /** Returns false if the estimates do not fit in memory. */
  *#readList(list: number, best: BestEntries): Steps<boolean> {
    const { index, source } = this.request;
    const yielder = this.#yielder;
    const rank = this.#listsRead + 1;
    let fits = true;
    const add = (part: PackedPart): void => {
      const chunk = estimated(part, rank, (bytes) => this.#estimatorOf(list, bytes));
      fits = this.#budget.tryAdd(chunk.keys.text.length + ENTRY_BYTES * chunk.lows.length);
      this.#chunks.push(chunk);
      best.add(chunk);
    };
    const span = prefixSpan((index.prefix + listMark(list)) as Key);
    yield* eachPart(source.scan(span, codecOf(index.table).fence), function* (part): Steps<void> {
      for (const piece of loadablePieces(part)) {
        if (fits && piece.to > piece.from) add(piece);
        yield* yielder.after(piece.to - piece.from);
      }
    });
    return fits;
  }
}

/** Cuts a part into pieces whose values fit the memory of the kernels. */
function* loadablePieces(part: PackedPart): Iterable<PackedPart> {
  const { rows, from, to } = part;
  const bytes = (rows.valueStarts[to] ?? 0) - (rows.valueStarts[from] ?? 0);
  if (bytes <= CODE_BYTES_MAX.value || to - from === 1) yield part;
  else {
    yield* loadablePieces({ rows, from, to: (from + to) >> 1 });
    yield* loadablePieces({ rows, from: (from + to) >> 1, to });
  }
}

function estimated(
  part: PackedPart,
  rank: number,
  estimatorOf: (bytes: Buffer) => Estimator,
): Chunk {
  const { from, to } = part;
  const { values, valueStarts } = part.rows;
  const base = valueStarts[from] ?? 0;
  const estimate = estimatorOf(values.subarray(base, valueStarts[to]));
  const found: Estimate = { low: NaN, high: NaN };
  const lows = new Array<number>(to - from);
  const highs = new Array<number>(to - from);
  let lowest = Infinity;
  for (let row = from; row < to; row++) {
    const start = endOfPieces(values, valueStarts[row] ?? 0);
    estimate(start - base, (valueStarts[row + 1] ?? 0) - base, found);
    // An overflow gives NaN. Such a row is always a candidate, because only the exact distance can place it.
    lows[row - from] = found.low;
    highs[row - from] = found.high;
    if (found.low < lowest) lowest = found.low;
  }
  return { rank, lowest, lows, highs, keys: joinedPieces(part) };
}

interface Summary {
  /** The number of useful lists. */
  readonly useful: number;
  /** The distance beyond which an entry is far. */
  readonly farFrom: number;
}

/** Keeps the `count` entries with the lowest upper estimates. */
class BestEntries {
  /** An upper estimate of the distance of the last wanted row. `summarize` brings it up to date. */
  radius = Infinity;
  readonly #count: number;
  readonly #entries: { readonly high: number; readonly rank: number }[] = [];
  #summary: Summary | undefined;

  constructor(count: number) {
    this.#count = count;
  }

  add({ highs, rank }: Chunk): void {
    for (const high of highs) {
      if (!(high < this.radius)) continue;
      this.#summary = undefined;
      if (this.#entries.push({ high, rank }) >= 2 * this.#count) this.#prune();
    }
  }

  /** Returns undefined while there are fewer than `count` entries. */
  summarize(): Summary | undefined {
    if (this.#summary !== undefined || this.#entries.length < this.#count) return this.#summary;
    this.#prune();
    const ranks = new Uint16Array(this.#entries.map(({ rank }) => rank)).sort();
    // The nearest fifth is left out, because the table often contains the query itself.
    const spread = this.radius - must(this.#entries[Math.floor(this.#count / 5)]).high;
    return (this.#summary = {
      useful: must(ranks[Math.ceil(USEFUL_SHARE * this.#count) - 1]),
      farFrom: this.radius + FAR_SPREADS * spread,
    });
  }

  #prune(): void {
    this.#entries.sort((a, b) => a.high - b.high).length = this.#count;
    this.radius = must(this.#entries.at(-1)).high;
  }
}
