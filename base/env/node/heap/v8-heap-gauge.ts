/**
 * The heap gauge of a real process. V8 reports live objects and garbage as one number, so when that number is near the
 * limit, the gauge forces a collection and measures again. V8's own collections run much earlier, so this happens only
 * when the heap really is filling up. If too much is still live, the gauge evicts caches before it refuses.
 *
 * Forced collections have a budget of time. While that is used up, the gauge must count the garbage as live.
 */
import { performance } from 'node:perf_hooks';
import v8 from 'node:v8';
import type { HeapGauge } from '../../../heap-gauge.ts';
import { collector } from './collector.ts';
import type { CacheMemory } from '../../../cache/cache-memory.ts';

/** Thresholds as fractions of the limit. The gap between the two prevents back-to-back forced collections. */
interface Thresholds {
  readonly collectAbove: number;
  readonly refuseAbove: number;
}

const FOR_SPILLABLE: Thresholds = { collectAbove: 0.72, refuseAbove: 0.64 };
/** The heap counts as tight for this long, so that not every spill costs a collection. */
const TIGHT_MS = 5000;
const FOR_ALLOCATIONS: Thresholds = { collectAbove: 0.8, refuseAbove: 0.72 };
/** V8 may terminate the process when several collections in a row leave the heap more than 80 % full. */
const FOR_RUNNING: Thresholds = { collectAbove: 0.86, refuseAbove: 0.78 };
/** The heap counts as exhausted for this long, so that every statement that is filling it notices. */
const EXHAUSTED_MS = 20;
/** The part of the caches that each round of eviction keeps. Each round costs a full collection. */
const KEPT_FRACTIONS = [2 / 3, 0];
/** The size of the caches is an estimate. They are evicted only if this many times their size would be enough. */
const CACHE_FACTOR = 3;

/** With the burst, forced collections take less than a tenth of any minute. */
const COLLECTING_SHARE = 1 / 15;
const BURST_MS = 1000;
/** The rest of the burst is kept for allocations that would not fit otherwise. */
const EARLY_BURST_MS = BURST_MS / 3;
/** Without a collection, allocations and urgent work may go up to this fraction, even if nothing is garbage. */
const UNMEASURED_MAX = 0.95;

export interface HeapLimits {
  /** The limit for V8's old space. */
  readonly heapBytes: number;
  /** The limit for the old space and the buffers outside the heap together. */
  readonly totalBytes: number;
}

export class V8HeapGauge implements HeapGauge {
  readonly #limits: HeapLimits;
  readonly #caches: CacheMemory | undefined;
  readonly #collector: () => void;
  #exhaustedUntilMs = 0;
  #tightUntilMs = 0;
  /** When the forced collections so far will have taken only their share of the time. */
  #repaidAtMs = 0;
  /** A collection is followed by a rest of the same length, so that a burst of them is not one long stall. */
  #restsUntilMs = 0;

  constructor(limits: HeapLimits, caches?: CacheMemory, collect = collectAll) {
    this.#caches = caches;
    this.#limits = limits;
    this.#collector = collect;
  }

  get heapBytes(): number {
    return this.#limits.heapBytes;
  }

  hasRoomFor(bytes: number, isOptional = false): boolean {
    if (bytes > this.#limits.heapBytes * FOR_ALLOCATIONS.refuseAbove) return false;
    const fits = this.#fits(bytes, FOR_ALLOCATIONS, this.#mayCollect(EARLY_BURST_MS));
    if (fits !== undefined) return fits;
    if (this.#fractionWith(bytes) <= UNMEASURED_MAX) return true;
    return !isOptional && this.#fits(bytes, FOR_ALLOCATIONS, this.#hasTime(BURST_MS)) === true;
  }

  isExhausted(isUrgent = false): boolean | undefined {
    if (isUrgent && this.#fractionWith(0) <= UNMEASURED_MAX) return false;
    if (performance.now() < this.#exhaustedUntilMs) return true;
    const fits = this.#fits(0, FOR_RUNNING, this.#mayCollect(BURST_MS));
    if (fits === false) this.#exhaustedUntilMs = performance.now() + EXHAUSTED_MS;
    return fits === undefined ? undefined : !fits;
  }

  isTight(): boolean {
    if (this.#fractionWith(0) <= FOR_SPILLABLE.collectAbove) return false;
    if (performance.now() < this.#tightUntilMs || !this.#mayCollect(EARLY_BURST_MS)) return true;
    this.#collect();
    if (this.#fractionWith(0) <= FOR_SPILLABLE.refuseAbove) return false;
    this.#tightUntilMs = performance.now() + TIGHT_MS;
    return true;
  }

  /** Returns undefined if only a collection could tell, and none is allowed now. */
  #fits(
    bytes: number,
    { collectAbove, refuseAbove }: Thresholds,
    mayCollect: boolean,
  ): boolean | undefined {
    if (this.#fractionWith(bytes) <= collectAbove) return true;
    if (!mayCollect) return undefined;
    this.#collect();
    for (const fraction of KEPT_FRACTIONS) {
      if (this.#fractionWith(bytes) <= refuseAbove) return true;
      const caches = this.#caches;
      if (
        caches === undefined ||
        this.#fractionWith(bytes - CACHE_FACTOR * caches.bytes) > refuseAbove
      )
        return false;
      caches.shrinkTo(caches.bytes * fraction);
      this.#collect();
    }
    return this.#fractionWith(bytes) <= refuseAbove;
  }

  #mayCollect(burstMs: number): boolean {
    return performance.now() >= this.#restsUntilMs && this.#hasTime(burstMs);
  }

  #hasTime(burstMs: number): boolean {
    return (this.#repaidAtMs - performance.now()) * COLLECTING_SHARE < burstMs;
  }

  #collect(): void {
    const startMs = performance.now();
    this.#collector();
    const spentMs = performance.now() - startMs;
    this.#repaidAtMs = Math.max(this.#repaidAtMs, startMs) + spentMs / COLLECTING_SHARE;
    this.#restsUntilMs = startMs + 2 * spentMs;
  }

  #fractionWith(bytes: number): number {
    const { used_heap_size: used, external_memory: external } = v8.getHeapStatistics();
    const { heapBytes, totalBytes } = this.#limits;
    return Math.max((used + bytes) / heapBytes, (used + external + bytes) / totalBytes);
  }
}

function collectAll(): void {
  // Free buffers during the collection itself, so that they are no longer counted right after it.
  v8.setFlagsFromString('--no-concurrent-array-buffer-sweeping');
  collector()();
}
