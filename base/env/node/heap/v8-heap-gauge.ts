/**
 * The heap gauge of a real process. V8 reports live objects and garbage as one number, so when that number is near the
 * limit, the gauge forces a collection and measures again. V8's own collections run much earlier, so this happens only
 * when the heap really is filling up. If too much is still live, the gauge evicts caches before it refuses.
 *
 * Forced collections have a budget of time. While that is used up, the gauge must count the garbage as live. A crowded
 * heap is collected often by V8 itself (heap-growth.ts), with much shorter pauses, so the gauge forces less then.
 */
import { performance } from 'node:perf_hooks';
import v8 from 'node:v8';
import type { HeapGauge } from '../../../heap-gauge.ts';
import { ALLOCATED_SHARE_MAX } from '../../../heap-gauge.ts';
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
const FOR_ALLOCATIONS: Thresholds = { collectAbove: 0.8, refuseAbove: ALLOCATED_SHARE_MAX };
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
/** How far collections may run ahead of that share. Each purpose leaves some time for the more pressing ones. */
const BURST_MS = { early: 300, running: 650, lastResort: 1000, overflow: 1500 };
/** Each collection is owed a rest of its own length. None begins while this much is owed. */
const REST_MS_MAX = 200;
/** The heap counts as crowded for this long after it was above `FOR_SPILLABLE`. */
const CROWDED_MS = 15_000;
/** Work waits this long for V8's own collection, before the gauge forces one. */
const GRACE_MS = 500;
/** Without a collection, allocations and urgent work may go up to this fraction, even if nothing is garbage. */
const UNMEASURED_MAX = 0.93;

export interface HeapLimits {
  /** The limit for V8's old space. */
  readonly heapBytes: number;
  /** The limit for the old space and the buffers outside the heap together. */
  readonly totalBytes: number;
}

export interface HeapUsers {
  readonly caches: CacheMemory;
  /** Called when the heap becomes crowded, and when it has room again. */
  onCrowding(isCrowded: boolean): void;
}

export class V8HeapGauge implements HeapGauge {
  readonly #limits: HeapLimits;
  readonly #users: HeapUsers | undefined;
  readonly #collector: () => void;
  #exhaustedUntilMs = 0;
  #tightUntilMs = 0;
  /** When the forced collections so far will have taken only their share of the time. */
  #repaidAtMs = 0;
  #restedAtMs = 0;
  #isCrowded = false;
  #crowdedUntilMs = 0;
  /** Set while the heap is above `FOR_RUNNING`. */
  #graceEndMs: number | undefined;

  constructor(limits: HeapLimits, users?: HeapUsers, collect = collectAll) {
    this.#users = users;
    this.#limits = limits;
    this.#collector = collect;
  }

  get heapBytes(): number {
    return this.#limits.heapBytes;
  }

  hasRoomFor(bytes: number, isOptional = false): boolean {
    if (bytes > this.#limits.heapBytes * FOR_ALLOCATIONS.refuseAbove) return false;
    const fits = this.#fits(bytes, FOR_ALLOCATIONS, this.#mayCollectEarly());
    if (fits !== undefined) return fits;
    if (this.#fractionWith(bytes) <= UNMEASURED_MAX) return true;
    return (
      !isOptional &&
      this.#fits(bytes, FOR_ALLOCATIONS, this.#mayCollect(BURST_MS.lastResort)) === true
    );
  }

  isExhausted(isUrgent = false): boolean | undefined {
    const fraction = this.#fractionWith(0);
    this.#noteUse(fraction);
    const isOverflowing = fraction > UNMEASURED_MAX;
    if (isUrgent && !isOverflowing) return false;
    if (performance.now() < this.#exhaustedUntilMs) return true;
    if (fraction <= FOR_RUNNING.collectAbove) return false;
    this.#graceEndMs ??= performance.now() + GRACE_MS;
    if (!isOverflowing && performance.now() < this.#graceEndMs) return undefined;
    const burstMs = isOverflowing ? BURST_MS.overflow : BURST_MS.running;
    const fits = this.#fits(0, FOR_RUNNING, this.#mayCollect(burstMs));
    if (fits === true) this.#graceEndMs = undefined;
    if (fits === false) this.#exhaustedUntilMs = performance.now() + EXHAUSTED_MS;
    return fits === undefined ? undefined : !fits;
  }

  isTight(): boolean {
    if (this.#fractionWith(0) <= FOR_SPILLABLE.collectAbove) return false;
    if (performance.now() < this.#tightUntilMs || !this.#mayCollectEarly()) return true;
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
      const caches = this.#users?.caches;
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

  #noteUse(fraction: number): void {
    const nowMs = performance.now();
    if (fraction <= FOR_RUNNING.collectAbove) this.#graceEndMs = undefined;
    if (fraction > FOR_SPILLABLE.collectAbove) this.#crowdedUntilMs = nowMs + CROWDED_MS;
    if (this.#isCrowded === nowMs < this.#crowdedUntilMs) return;
    this.#isCrowded = !this.#isCrowded;
    this.#users?.onCrowding(this.#isCrowded);
  }

  #mayCollectEarly(): boolean {
    return !this.#isCrowded && this.#mayCollect(BURST_MS.early);
  }

  #mayCollect(burstMs: number): boolean {
    const nowMs = performance.now();
    return (
      this.#restedAtMs - nowMs < REST_MS_MAX &&
      (this.#repaidAtMs - nowMs) * COLLECTING_SHARE < burstMs
    );
  }

  #collect(): void {
    const startMs = performance.now();
    this.#collector();
    const spentMs = performance.now() - startMs;
    this.#repaidAtMs = Math.max(this.#repaidAtMs, startMs) + spentMs / COLLECTING_SHARE;
    this.#restedAtMs = Math.max(this.#restedAtMs, startMs) + 2 * spentMs;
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
