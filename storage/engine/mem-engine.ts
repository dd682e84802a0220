/**
 * An in-memory storage engine for tests, simulation and embedded clusters without a disk. Batches take effect
 * immediately. Cursors and snapshots keep a copy-on-write state of the map, which gives the isolation that ENGINE-2
 * requires. Nothing is durable, and the size is unbounded.
 */
import type {
  Engine,
  EngineCursor,
  EngineEntry,
  EngineSnapshot,
  EngineWrite,
  IterateOptions,
} from './engine.ts';
import { EngineError } from './engine.ts';
import {
  entryAt,
  moveNext,
  movePrevious,
  positionOf,
  SortedMap,
} from '../../base/collections/sorted-map.ts';
import type { SortedMapPosition, SortedMapState } from '../../base/collections/sorted-map.ts';

export class MemEngine implements Engine {
  #map = new SortedMap<Buffer>();
  #isOpen = false;
  /** The sizes of spans since the last write. A real engine estimates one without reading the span. */
  readonly #sizes = new Map<string, { readonly end: string; readonly bytes: number }>();

  /** Returns a copy-on-write clone of this engine. The clone is not open yet. */
  copy(): MemEngine {
    const copy = new MemEngine();
    copy.#map = SortedMap.from(this.#map.state());
    return copy;
  }

  open(): Promise<void> {
    this.#isOpen = true;
    return Promise.resolve();
  }

  close(): Promise<void> {
    this.#isOpen = false;
    return Promise.resolve();
  }

  getSync(key: string): Buffer | undefined {
    this.#mustBeOpen();
    return this.#map.get(key);
  }

  getMany(keys: readonly string[]): Promise<readonly (Buffer | undefined)[]> {
    return attempt(() => keys.map((key) => this.getSync(key)));
  }

  batch(writes: readonly EngineWrite[]): Promise<void> {
    return attempt(() => {
      this.#mustBeOpen();
      this.#sizes.clear();
      for (const { key, value } of writes) {
        if (value === undefined) this.#map.delete(key);
        else this.#map.set(key, Buffer.from(value));
      }
    });
  }

  snapshot(): EngineSnapshot {
    this.#mustBeOpen();
    return new MemSnapshot(this.#map.state());
  }

  iterate(start: string, end: string, options: IterateOptions = {}): EngineCursor {
    this.#mustBeOpen();
    const { snapshot } = options;
    const state = snapshot instanceof MemSnapshot ? snapshot.state : this.#map.state();
    return new MemCursor(state, start, end, options);
  }

  approximateSize(start: string, end: string): Promise<number> {
    return attempt(() => {
      this.#mustBeOpen();
      const known = this.#sizes.get(start);
      if (known?.end === end) return known.bytes;
      const bytes = bytesIn(this.#map.state(), start, end);
      this.#sizes.set(start, { end, bytes });
      return bytes;
    });
  }

  #mustBeOpen(): void {
    if (!this.#isOpen) throw new EngineError('engine_closed', 'the engine is not open');
  }
}

function bytesIn(state: SortedMapState<Buffer>, start: string, end: string): number {
  let bytes = 0;
  const at = positionOf(state, start);
  for (;;) {
    const entry = entryAt(state, at);
    if (entry === undefined || entry[0] >= end) return bytes;
    bytes += entry[0].length + entry[1].length;
    moveNext(state, at);
  }
}

class MemSnapshot implements EngineSnapshot {
  readonly state: SortedMapState<Buffer>;

  constructor(state: SortedMapState<Buffer>) {
    this.state = state;
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

class MemCursor implements EngineCursor {
  readonly #state: SortedMapState<Buffer>;
  readonly #start: string;
  readonly #end: string;
  readonly #isReverse: boolean;
  readonly #at: SortedMapPosition;
  /** Number of entries that the limit still allows. */
  #left: number;

  constructor(state: SortedMapState<Buffer>, start: string, end: string, options: IterateOptions) {
    this.#state = state;
    this.#start = start;
    this.#end = end;
    this.#isReverse = options.reverse === true;
    this.#left = options.limit ?? Infinity;
    this.#at = positionOf(state, this.#isReverse ? end : start);
    if (this.#isReverse) movePrevious(state, this.#at);
  }

  nextBatch(count: number): Promise<readonly EngineEntry[]> {
    const entries: EngineEntry[] = [];
    while (entries.length < count && this.#left > 0) {
      const entry = entryAt(this.#state, this.#at);
      if (entry === undefined || entry[0] < this.#start || entry[0] >= this.#end) break;
      entries.push(entry);
      this.#left--;
      if (this.#isReverse) movePrevious(this.#state, this.#at);
      else moveNext(this.#state, this.#at);
    }
    return Promise.resolve(entries);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** Runs the function synchronously and turns an exception into a rejected promise. */
function attempt<T>(run: () => T): Promise<T> {
  return new Promise((resolve) => {
    resolve(run());
  });
}
