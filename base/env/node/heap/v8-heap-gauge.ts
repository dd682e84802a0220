/**
 * The heap gauge of a real process. V8 reports live objects and garbage as one number, so when that number is near the
 * limit, the gauge forces a collection and measures again. V8's own collections run much earlier, so this happens only
 * when the heap really is filling up. If too much is still live, the gauge evicts caches before it refuses.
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

export interface HeapLimits {
  /** The limit for V8's old space. */
  readonly heapBytes: number;
  /** The limit for the old space and the buffers outside the heap together. */
  readonly totalBytes: number;
}

export class V8HeapGauge implements HeapGauge {
  readonly #limits: HeapLimits;
  readonly #caches: CacheMemory | undefined;
  #collect: (() => void) | undefined;
  #exhaustedUntilMs = 0;
  #tightUntilMs = 0;

  constructor(limits: HeapLimits, caches?: CacheMemory) {
    this.#caches = caches;
    this.#limits = limits;
  }

  get heapBytes(): number {
    return this.#limits.heapBytes;
  }

  hasRoomFor(bytes: number): boolean {
    const isPossible = bytes <= this.#limits.heapBytes * FOR_ALLOCATIONS.refuseAbove;
    return isPossible && this.#fits(bytes, FOR_ALLOCATIONS);
  }

  isExhausted(): boolean {
    if (performance.now() < this.#exhaustedUntilMs) return true;
    if (this.#fits(0, FOR_RUNNING)) return false;
    this.#exhaustedUntilMs = performance.now() + EXHAUSTED_MS;
    return true;
  }

  isTight(): boolean {
    if (this.#fractionWith(0) <= FOR_SPILLABLE.collectAbove) return false;
    if (performance.now() < this.#tightUntilMs) return true;
    (this.#collect ??= garbageCollector())();
    if (this.#fractionWith(0) <= FOR_SPILLABLE.refuseAbove) return false;
    this.#tightUntilMs = performance.now() + TIGHT_MS;
    return true;
  }

  #fits(bytes: number, { collectAbove, refuseAbove }: Thresholds): boolean {
    if (this.#fractionWith(bytes) <= collectAbove) return true;
    this.#collect ??= garbageCollector();
    this.#collect();
    for (const fraction of KEPT_FRACTIONS) {
      if (this.#fractionWith(bytes) <= refuseAbove) return true;
      if (this.#caches === undefined || this.#caches.bytes === 0) return false;
      this.#caches.shrinkTo(this.#caches.bytes * fraction);
      this.#collect();
    }
    return this.#fractionWith(bytes) <= refuseAbove;
  }

  #fractionWith(bytes: number): number {
    const { used_heap_size: used, external_memory: external } = v8.getHeapStatistics();
    const { heapBytes, totalBytes } = this.#limits;
    return Math.max((used + bytes) / heapBytes, (used + external + bytes) / totalBytes);
  }
}

function garbageCollector(): () => void {
  // Free buffers during the collection itself, so that they are no longer counted right after it.
  v8.setFlagsFromString('--no-concurrent-array-buffer-sweeping');
  return collector();
}
