/**
 * The port that reports actual heap usage, as a guard against memory that no budget accounts for. A process has one
 * heap and thus one global gauge, which the node installs at startup. Simulations install none, so every check passes
 * there.
 */
import { threshold } from './thresholds.ts';

export interface HeapGauge {
  /** The size of the heap. */
  readonly heapBytes?: number;
  /**
   * Returns whether `bytes` more can be allocated safely. It may run a garbage collection to find out, but less readily
   * if the answer `isOptional` for the caller.
   */
  hasRoomFor(bytes: number, isOptional?: boolean): boolean;
  /**
   * Returns whether live objects fill so much of the heap that running statements must be aborted. It may run a garbage
   * collection to find out. Returns undefined if it needs one, and may not run it yet. Short work that `isUrgent` has a
   * higher limit.
   */
  isExhausted(isUrgent?: boolean): boolean | undefined;
  /**
   * Returns whether the heap is so full that data should spill to disk. It may run a garbage collection to find out.
   */
  isTight?(): boolean;
}

/** The gauge refuses an allocation that would fill more than this share of the heap. */
export const ALLOCATED_SHARE_MAX = 0.72;

/** The gauge is read only once per this many requested bytes, so that a small request costs one addition. */
const CHECK_EVERY_BYTES = threshold('heap-gauge.CHECK_EVERY_BYTES', 1 << 20, 1000);

let gauge: HeapGauge | undefined;
let uncheckedBytes = 0;

export function installHeapGauge(installed: HeapGauge | undefined): void {
  gauge = installed;
}

export function heapHasRoomFor(bytes: number, isOptional?: boolean): boolean {
  uncheckedBytes += bytes;
  if (uncheckedBytes < CHECK_EVERY_BYTES.value) return true;
  uncheckedBytes = 0;
  return gauge?.hasRoomFor(bytes, isOptional) !== false;
}

/** Frees what it can before an allocation that is made in any case. */
export function makeHeapRoomFor(bytes: number): void {
  heapHasRoomFor(bytes, true);
}

export function heapSizeBytes(): number {
  return gauge?.heapBytes ?? Infinity;
}

export function isHeapExhausted(isUrgent?: boolean): boolean | undefined {
  return gauge === undefined ? false : gauge.isExhausted(isUrgent);
}

export function isHeapTight(): boolean {
  return gauge?.isTight?.() === true;
}
