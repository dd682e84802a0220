/**
 * Sets how far V8's old space may grow before the next full collection. By default V8 reduces the allowance the more
 * often it collects, down to a tenth of the live size, and it counts newly allocated buffers as growth. A busy node
 * with 40 MiB of live objects then ran a full collection every 0.3 to 1.2 s.
 *
 * V8 reads this flag each time it computes the next limit, so it can be set at run time. The flags that cap the heap
 * still apply. A V8 version without the flag prints a warning on stderr and continues.
 */
import v8 from 'node:v8';

const GROWING_PERCENT = 200;
/** V8's own collections mark concurrently, and block for a tenth of the time of a forced one. */
const CROWDED_PERCENT = 10;

/** Makes V8 collect the old space when it has grown to three times the live size, or much sooner if it `isCrowded`. */
export function letHeapGrow(isCrowded = false): void {
  v8.setFlagsFromString(`--heap-growing-percent=${isCrowded ? CROWDED_PERCENT : GROWING_PERCENT}`);
}
