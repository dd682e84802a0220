/**
 * Caches the rows of one operator for many readers, each of which wants the rows with certain keys, in their original
 * order. Rows are produced on demand, so no more are read than the readers need. If the cache runs out of memory, each
 * reader runs the operator on its own. The operator must then return the same rows in the same order.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { MemoryBudget } from '../memory-budget.ts';
import { ABSENT, NumberedKeys } from '../numbered-keys.ts';
import { type Batch, type ExecPorts, type Operator, BATCH_ROWS, Yielder } from '../operator.ts';
import type { RowKey } from '../row-keys.ts';
import { isSameKey } from '../../types/compare.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Stands for a key that cannot be computed. A row with this key goes to every reader, and a reader with it gets every
 * row.
 */
export const ANY_KEY = Symbol('any key');

/** The key of a cached row. Undefined means that no lookup by this key finds the row. */
export type KeptKey = RowKey | typeof ANY_KEY | undefined;

export interface KeyedSource {
  readonly open: () => Operator;
  /** The key functions by which readers can look up rows. Every row is indexed by each of them. */
  readonly ways: readonly ((row: Row) => KeptKey)[];
}

/** A lookup of the rows for which the key function number `way` returns `key`. */
export interface Probe {
  readonly way: number;
  readonly key: RowKey | typeof ANY_KEY;
}

/** The first batch is small, because many readers need only one row. */
const FIRST_BATCH_ROWS = threshold('keyed-rows.FIRST_BATCH_ROWS', 16, 1);

export class KeyedRows {
  readonly #source: KeyedSource;
  readonly #budget: MemoryBudget;
  readonly #yielder: Yielder;
  /** The cached rows. Undefined after they have outgrown the memory budget, or after `close`. */
  #kept: Kept | undefined;
  /** The operator that produces the rows not cached yet. Undefined once it has ended. */
  #running: Operator | undefined;

  constructor(source: KeyedSource, budget: MemoryBudget, ports: ExecPorts) {
    this.#source = source;
    this.#budget = budget;
    this.#yielder = new Yielder(ports);
    this.#kept = { rows: [], chains: source.ways.map(() => new Chains()) };
    this.#running = source.open();
  }

  /**
   * True if all rows are cached, and false if the cache was dropped for lack of memory. Undefined while the source is
   * still being read, which `fill` completes.
   */
  get isWhole(): boolean | undefined {
    return this.#running === undefined ? this.#kept !== undefined : undefined;
  }

  /** The average number of cached rows per key, for the least selective key function. */
  get rowsPerKey(): number {
    const { rows = [], chains = [] } = this.#kept ?? {};
    const keys = chains.length === 0 ? 1 : Math.min(...chains.map(({ size }) => size));
    return rows.length / Math.max(1, keys);
  }

  /** Returns this cache if it is complete. Its readers then change nothing, so runahead tasks can share it. */
  finished(): this | undefined {
    return this.isWhole === true ? this : undefined;
  }

  *fill(): Steps<void> {
    while (this.#running !== undefined) yield* this.#cacheNextBatch(this.#running);
  }

  /**
   * Returns an operator over the rows that match any of the probes, each row once. Without probes it returns all rows.
   */
  reader(probes: readonly Probe[] | undefined): Operator {
    const isAll = probes === undefined || probes.some(({ key }) => key === ANY_KEY);
    const reading: Reading = {
      cursors: isAll ? undefined : cursorsOf(probes),
      given: 0,
      skipped: 0,
      own: undefined,
    };
    return { next: () => this.#next(reading), close: () => reading.own?.close() };
  }

  /** Like `reader`, for a whole cache. Returns undefined if there are more than `most` rows. */
  find(probes: readonly Probe[], most: number): Row[] | undefined {
    if (probes.some(({ key }) => key === ANY_KEY)) return undefined;
    const { rows, chains } = must(this.#kept);
    const cursors = cursorsOf(probes);
    const found: Row[] = [];
    for (let at = advance(cursors, chains); at !== ABSENT; at = advance(cursors, chains)) {
      if (found.push(must(rows[at])) > most) return undefined;
    }
    return found;
  }

  close(): void {
    this.#running?.close();
    this.#running = undefined;
    this.#kept = undefined;
    this.#budget.reset();
  }

  *#next(reading: Reading): Steps<Batch | undefined> {
    while (this.#kept !== undefined) {
      const batch = nextKept(this.#kept, reading);
      if (batch.length > 0) return batch;
      if (this.#running === undefined) return undefined;
      yield* this.#cacheNextBatch(this.#running);
    }
    return yield* this.#nextUncached(reading);
  }

  *#cacheNextBatch(running: Operator): Steps<void> {
    try {
      yield* this.#cacheBatch(yield* running.next(), running);
    } catch (error) {
      // The statement may continue, and the cache now lacks rows.
      this.close();
      throw error;
    }
  }

  *#cacheBatch(batch: Batch | undefined, running: Operator): Steps<void> {
    if (batch === undefined) {
      running.close();
      this.#running = undefined;
      return;
    }
    if (!this.#budget.tryAddRows(batch)) {
      this.close();
      return;
    }
    const { rows, chains } = must(this.#kept);
    const { ways } = this.#source;
    yield* this.#yielder.each(batch, (row) => {
      rows.push(row);
      for (let way = 0; way < ways.length; way++) must(chains[way]).add(must(ways[way])(row));
    });
  }

  *#nextUncached(reading: Reading): Steps<Batch | undefined> {
    const { open, ways } = this.#source;
    const own = (reading.own ??= open());
    const isWanted = (row: Row): boolean =>
      reading.cursors?.some(({ way, key }) => isSameKey(must(ways[way])(row), key)) ?? true;
    for (let batch = yield* own.next(); batch !== undefined; batch = yield* own.next()) {
      const found = yield* this.#yielder.filter(batch, (row) => {
        return isWanted(row) && reading.skipped++ >= reading.given;
      });
      if (found.length > 0) return found;
    }
    return undefined;
  }
}

interface Kept {
  readonly rows: Row[];
  /** One index per key function. */
  readonly chains: readonly Chains[];
}

interface Cursor extends Probe {
  /** Position of the last row that this cursor returned. */
  last: number;
}

interface Reading {
  readonly cursors: readonly Cursor[] | undefined;
  /** The number of rows that this reader has received from the cache. */
  given: number;
  /**
   * The reader's own operator, used after the cache was dropped. `skipped` counts its matching rows, so that the first
   * `given` are not returned twice.
   */
  own: Operator | undefined;
  skipped: number;
}

function cursorsOf(probes: readonly Probe[]): Cursor[] {
  const cursors: Cursor[] = [];
  let lastWay = ABSENT;
  for (const { way, key } of probes) {
    if (way !== lastWay) cursors.push({ way, key: ANY_KEY, last: ABSENT });
    lastWay = way;
    cursors.push({ way, key, last: ABSENT });
  }
  return cursors;
}

function nextKept({ rows, chains }: Kept, reading: Reading): Batch {
  const { cursors, given } = reading;
  const most = Math.min(FIRST_BATCH_ROWS.value + given, BATCH_ROWS.value);
  const batch = cursors === undefined ? rows.slice(given, given + most) : [];
  while (cursors !== undefined && batch.length < most) {
    const place = advance(cursors, chains);
    if (place === ABSENT) break;
    batch.push(must(rows[place]));
  }
  reading.given += batch.length;
  return batch;
}

/** Returns the lowest next row position among the cursors, and advances every cursor that is about to reach it. */
function advance(cursors: readonly Cursor[], chains: readonly Chains[]): number {
  let least = ABSENT;
  for (const cursor of cursors) {
    const place = must(chains[cursor.way]).after(cursor);
    if (place !== ABSENT && (least === ABSENT || place < least)) least = place;
  }
  if (least === ABSENT) return least;
  for (const cursor of cursors) {
    if (must(chains[cursor.way]).after(cursor) === least) cursor.last = least;
  }
  return least;
}

/** A hash index from each key to a linked list of its row positions. */
class Chains {
  readonly #keys = new NumberedKeys();
  /** The first position of each chain, indexed by key number plus one. Index 0 is the chain of `ANY_KEY`. */
  readonly #first: number[] = [ABSENT];
  readonly #last: number[] = [ABSENT];
  /** For each row position, the next position in the same chain. */
  readonly #next: number[] = [];

  get size(): number {
    return this.#keys.size;
  }

  /** Appends the next row position to the chain of `key`. */
  add(key: KeptKey): void {
    const place = this.#next.push(ABSENT) - 1;
    if (key === undefined) return;
    let chain = this.#chainOf(key);
    if (chain === ABSENT && key !== ANY_KEY) chain = this.#keys.add(key) + 1;
    const last = this.#last[chain] ?? ABSENT;
    if (last === ABSENT) this.#first[chain] = place;
    else this.#next[last] = place;
    this.#last[chain] = place;
  }

  after({ key, last }: Cursor): number {
    if (last !== ABSENT) return this.#next[last] ?? ABSENT;
    const chain = this.#chainOf(key);
    return chain === ABSENT ? ABSENT : (this.#first[chain] ?? ABSENT);
  }

  #chainOf(key: RowKey | typeof ANY_KEY): number {
    if (key === ANY_KEY) return 0;
    const number = this.#keys.find(key);
    return number === ABSENT ? ABSENT : number + 1;
  }
}
