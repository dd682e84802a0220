/**
 * A range cache for the engine's heads (the newest version of each key). It lets a short scan over hot keys complete
 * synchronously. An engine cursor costs two trips through the thread pool even if LevelDB has cached the blocks, and
 * the binding has no synchronous iterator.
 *
 * The unit of caching is a *run*: a span together with all of its heads, possibly none.
 *
 *   keys      a    c  d       k     p  q            x
 *   runs      [=========)     [==========)
 *             a         f     k          r
 *
 * A run reflects the engine as of the last completed batch that wrote into its span. A reader merges it with the
 * memtables, which is correct for these reasons:
 *
 * 1. A batch in progress only adds versions that the memtables still hold. It only removes versions that cannot be
 *    read, because they are garbage or their span is being replaced. So the heads from before the batch are still
 *    valid.
 * 2. When a batch completes, the runs that it wrote into are dropped before its writer continues (see `BatchWriter`).
 *    So the memtables always hold whatever a cached run lacks.
 * 3. A cursor's result is cached only if no batch has completed since the cursor was opened (`generation`). An earlier
 *    batch is included in the result, and a later one invalidates it.
 *
 * Runs are invalidated instead of updated. This is simpler, and costs only some extra cursors after a checkpoint.
 *
 * Values are not copied into or out of the cache (each has its own memory, ENGINE-4), so callers must not modify them.
 * The cache is bounded by estimated heap bytes and uses CLOCK (second-chance) eviction. All methods are synchronous.
 */
import { assert } from '../../../base/assert.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MIN } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { EngineEntry, EngineWrite } from '../../engine/engine.ts';
import {
  STORED_END,
  headKey,
  headTimestamp,
  headValue,
  isHeadKey,
  keyOfHead,
} from '../mvcc-key.ts';
import { SpanList } from '../span-list.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The newest version of a key in the engine. `value` is undefined for a tombstone. */
export interface Head {
  readonly key: Key;
  readonly value: Uint8Array | undefined;
  readonly ts: Timestamp;
}

export interface HeadRun extends Span {
  /** All heads of the span, in key order. */
  readonly heads: readonly Head[];
}

interface Run extends HeadRun {
  readonly bytes: number;
  /** Whether the run was used since the eviction hand last passed it. */
  isUsed: boolean;
}

/** Maximum number of heads in a run. One write invalidates a whole run. */
const RUN_HEADS = threshold('head-cache.RUN_HEADS', 128, 1);
/** A scan result that is larger than this fraction of the cache is not cached. */
const SHARE_MAX = 1 / 64;
/**
 * Estimated heap overhead of a run and of a head, excluding keys and values. Most of a head's overhead is its `Buffer`
 * object.
 */
const RUN_BYTES = 300;
const HEAD_BYTES = 450;

export class HeadCache {
  readonly #bytesMax: number;
  readonly #runs = new SpanList<Run>();
  #bytes = 0;
  /** The eviction hand: the key at which the next eviction continues. */
  #hand: Key = KEY_MIN;
  #generation = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get isEnabled(): boolean {
    return this.#bytesMax > 0;
  }

  /** Number of engine batches that have completed. */
  get generation(): number {
    return this.#generation;
  }

  /** Estimated heap size of the cache. */
  get bytes(): number {
    return this.#bytes;
  }

  get runCount(): number {
    return this.#runs.size;
  }

  /** Returns the run that contains `key`, if one is cached. */
  at(key: Key): HeadRun | undefined {
    const run = this.#runs.endingAbove(key);
    if (run === undefined || run.start > key) return undefined;
    run.isUsed = true;
    return run;
  }

  /** Returns the run that contains the keys just below `key`, if one is cached. Reverse scans use this. */
  below(key: Key): HeadRun | undefined {
    const run = this.#runs.endingFrom(key);
    if (run === undefined || run.start >= key) return undefined;
    run.isUsed = true;
    return run;
  }

  /**
   * Caches a cursor's result. `heads` must be all heads of the span in key order, and `generation` the value from when
   * the cursor was opened.
   */
  add(span: Span, heads: readonly Head[], generation: number): void {
    if (generation !== this.#generation || sizeOf(heads) > this.#bytesMax * SHARE_MAX) return;
    let { start, end } = span;
    // Keep cached runs that overlap the ends of the span, and replace those that lie strictly inside it.
    const first = this.#runs.endingAbove(start);
    if (first !== undefined && first.start <= start) start = first.end;
    if (start >= end) return;
    for (;;) {
      const run = this.#runs.endingAbove(start);
      if (run === undefined || run.start >= end) break;
      if (run.end > end) {
        end = run.start;
        break;
      }
      this.#remove(run);
    }
    const fresh = runsOf(
      { start, end },
      heads.filter(({ key }) => key >= start && key < end),
    );
    // Merge with small adjacent runs, so that the cache does not fragment into ever smaller runs.
    const before = this.#runs.endingFrom(start);
    const left = joined(before, fresh[0]);
    if (before !== undefined && left !== undefined) {
      this.#remove(before);
      fresh[0] = left;
    }
    const after = this.#runs.endingAbove(end);
    const right = joined(fresh[fresh.length - 1], after);
    if (after !== undefined && right !== undefined) {
      this.#remove(after);
      fresh[fresh.length - 1] = right;
    }
    for (const run of fresh) {
      this.#runs.insert(run);
      this.#bytes += run.bytes;
    }
    this.#evict();
  }

  /** Invalidates the runs that a completed batch wrote into. */
  invalidate(writes: readonly EngineWrite[]): void {
    this.#generation++;
    /** Engine keys that are known to have no run. Batches are mostly in key order, so most writes fall into it. */
    let gap = { start: '', end: '' };
    for (const { key: engineKey } of writes) {
      if (!isHeadKey(engineKey) || (engineKey >= gap.start && engineKey < gap.end)) continue;
      const key = keyOfHead(engineKey);
      const run = this.#runs.endingAbove(key);
      const isInRun = run !== undefined && run.start <= key;
      if (isInRun) this.#remove(run);
      gap = { start: engineKey, end: headKey(isInRun ? run.end : (run?.start ?? STORED_END)) };
    }
  }

  /** Invalidates all runs that overlap a span that a completed batch wrote into. */
  invalidateSpan({ start, end }: Span): void {
    this.#generation++;
    for (let run; (run = this.#runs.endingAbove(start)) !== undefined && run.start < end;)
      this.#remove(run);
  }

  #remove(run: Run): void {
    this.#runs.remove(run);
    this.#bytes -= run.bytes;
  }

  #evict(): void {
    while (this.#bytes > this.#bytesMax) {
      const run = this.#runs.endingAbove(this.#hand) ?? this.#runs.first;
      assert(run !== undefined, 'an empty cache is over its budget');
      this.#hand = run.end;
      if (run.isUsed) run.isUsed = false;
      else this.#remove(run);
    }
  }
}

export function headOf([engineKey, value]: EngineEntry): Head {
  return { key: keyOfHead(engineKey), value: headValue(value), ts: headTimestamp(value) };
}

/** Returns the index of the first head at or above `key`. */
export function firstHeadFrom(heads: readonly Head[], key: Key): number {
  let low = 0;
  let high = heads.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const head = heads[middle];
    if (head !== undefined && head.key < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the two runs joined into one, or undefined if they are not adjacent or would be too large. */
function joined(a: Run | undefined, b: Run | undefined): Run | undefined {
  if (a === undefined || b === undefined || a.end !== b.start) return undefined;
  if (a.heads.length + b.heads.length > RUN_HEADS.value) return undefined;
  return {
    start: a.start,
    end: b.end,
    heads: [...a.heads, ...b.heads],
    bytes: a.bytes + b.bytes,
    isUsed: a.isUsed || b.isUsed,
  };
}

function runsOf({ start, end }: Span, heads: readonly Head[]): Run[] {
  const runs: Run[] = [];
  for (let from = 0, at = start; at < end; from += RUN_HEADS.value) {
    const next = heads[from + RUN_HEADS.value]?.key ?? end;
    runs.push(runOf({ start: at, end: next }, heads.slice(from, from + RUN_HEADS.value)));
    at = next;
  }
  return runs;
}

function runOf({ start, end }: Span, heads: readonly Head[]): Run {
  const data = start.length + end.length + sizeOf(heads);
  return { start, end, heads, bytes: RUN_BYTES + heads.length * HEAD_BYTES + data, isUsed: false };
}

/** Returns the total size of the keys and values in bytes. */
function sizeOf(heads: readonly Head[]): number {
  let size = 0;
  for (const { key, value } of heads) size += key.length + (value?.length ?? 0);
  return size;
}
