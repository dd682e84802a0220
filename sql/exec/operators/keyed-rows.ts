/**
 * The rows of one operator for readers that each want those of some keys, in their order. They are made when a reader comes
 * to them, so that no more are read than the readers need together, and kept as far as memory allows. Beyond that each
 * reader runs the operator for itself, which must give the same rows again.
 */
import { must } from '../../../src/base/assert.ts';
import type { Steps } from '../../../src/base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { MemoryBudget } from '../memory-budget.ts';
import { ABSENT, NumberedKeys } from '../numbered-keys.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { BATCH_ROWS, Breather } from '../operator.ts';
import type { RowKey } from '../row-keys.ts';

/** In place of a key that cannot be computed: such a row is given to every reader, and such a reader gets every row. */
export const ANY_KEY = Symbol('any key');

/** Undefined: no reader finds it by this one. */
export type KeptKey = RowKey | typeof ANY_KEY | undefined;

export interface KeyedSource {
  readonly open: () => Operator;
  /** A row has a key in each of these ways. */
  readonly ways: readonly ((row: Row) => KeptKey)[];
}

/** Asks for the rows that have this key in that way. */
export interface Probe {
  readonly way: number;
  readonly key: RowKey | typeof ANY_KEY;
}

/** Many readers want only a first row. */
const FIRST_BATCH_ROWS = 16;

export class KeyedRows {
  readonly #source: KeyedSource;
  readonly #budget: MemoryBudget;
  readonly #breather: Breather;
  /** Undefined: there is no room for them, or nobody reads any more. */
  #kept: Kept | undefined;
  /** Gives what is not kept yet; undefined at its end. */
  #running: Operator | undefined;

  constructor(source: KeyedSource, budget: MemoryBudget, ports: ExecPorts) {
    this.#source = source;
    this.#budget = budget;
    this.#breather = new Breather(ports);
    this.#kept = { rows: [], chains: source.ways.map(() => new Chains()) };
    this.#running = source.open();
  }

  /** Whether all rows are there, or none because there is no room; undefined: not known before `fill`. */
  get isWhole(): boolean | undefined {
    return this.#running === undefined ? this.#kept !== undefined : undefined;
  }

  /** How many of the kept rows a reader gets, on average, in the way that gives most. */
  get rowsPerKey(): number {
    const { rows = [], chains = [] } = this.#kept ?? {};
    const keys = chains.length === 0 ? 1 : Math.min(...chains.map(({ size }) => size));
    return rows.length / Math.max(1, keys);
  }

  *fill(): Steps<void> {
    while (this.#running !== undefined) yield* this.#more(this.#running);
  }

  /** The rows that any of the probes asks for, each once; undefined: all. */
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
      yield* this.#more(this.#running);
    }
    return yield* this.#nextOwn(reading);
  }

  *#more(running: Operator): Steps<void> {
    const batch = yield* running.next();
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
    yield* this.#breather.each(batch, (row) => {
      rows.push(row);
      for (let way = 0; way < ways.length; way++) must(chains[way]).add(must(ways[way])(row));
    });
  }

  *#nextOwn(reading: Reading): Steps<Batch | undefined> {
    const { open, ways } = this.#source;
    const own = (reading.own ??= open());
    const isWanted = (row: Row): boolean =>
      reading.cursors?.some(({ way, key }) => isSame(must(ways[way])(row), key)) ?? true;
    for (let batch = yield* own.next(); batch !== undefined; batch = yield* own.next()) {
      const found = yield* this.#breather.filter(batch, (row) => {
        return isWanted(row) && reading.skipped++ >= reading.given;
      });
      if (found.length > 0) return found;
    }
    return undefined;
  }
}

interface Kept {
  readonly rows: Row[];
  /** By way. */
  readonly chains: readonly Chains[];
}

interface Cursor extends Probe {
  /** The place of the last row that it has given. */
  last: number;
}

interface Reading {
  readonly cursors: readonly Cursor[] | undefined;
  /** Of the kept rows. */
  given: number;
  /** Once there is no room: its own operator, and how many wanted rows that has given. */
  own: Operator | undefined;
  skipped: number;
}

/** As in a `Map`, where NaN is one key. */
function isSame(a: KeptKey, b: KeptKey): boolean {
  return a === b || Object.is(a, b);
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
  const most = Math.min(FIRST_BATCH_ROWS + given, BATCH_ROWS);
  const batch = cursors === undefined ? rows.slice(given, given + most) : [];
  while (cursors !== undefined && batch.length < most) {
    const place = advance(cursors, chains);
    if (place === ABSENT) break;
    batch.push(must(rows[place]));
  }
  reading.given += batch.length;
  return batch;
}

/** The first place that any of the cursors comes to next; those that do are there then. */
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

/** For each key the places of its rows, each of which knows the next. */
class Chains {
  readonly #keys = new NumberedKeys();
  /** By the number of a key plus one; those of `ANY_KEY` come first. */
  readonly #first: number[] = [ABSENT];
  readonly #last: number[] = [ABSENT];
  /** By place. */
  readonly #next: number[] = [];

  get size(): number {
    return this.#keys.size;
  }

  /** Of the row at the next place. */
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
