/**
 * The port to the real use of the heap, for memory that no budget can see. A process has one heap, so it has one gauge,
 * which the node installs when it starts. Simulations install none, and there every check passes.
 */

export interface HeapGauge {
  /** Whether `bytes` more can be allocated safely. May collect garbage to find out. */
  hasRoomFor(bytes: number): boolean;
  /** Whether live objects fill the heap so far that running statements must end. May collect garbage to find out. */
  isExhausted(): boolean;
}

/** The gauge is read once for this many requested bytes, so that small requests cost an addition. */
const CHECK_EVERY_BYTES = 1 << 20;

let gauge: HeapGauge | undefined;
let uncheckedBytes = 0;

export function installHeapGauge(installed: HeapGauge | undefined): void {
  gauge = installed;
}

export function heapHasRoomFor(bytes: number): boolean {
  uncheckedBytes += bytes;
  if (uncheckedBytes < CHECK_EVERY_BYTES) return true;
  uncheckedBytes = 0;
  return gauge?.hasRoomFor(bytes) !== false;
}

export function isHeapExhausted(): boolean {
  return gauge?.isExhausted() === true;
}
