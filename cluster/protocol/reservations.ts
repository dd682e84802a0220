/** What gateways and leaders must agree on about a read that carries a reservation (TXN-22). */
import type { Key, Span } from '../../base/span.ts';

/** A read waits for this many times `reservation_timeout` behind one holder that makes progress. */
const WAIT_FACTOR = 10;
/** The limit on a read's whole wait, in a queue that keeps advancing. */
export const WAIT_MAX_MS = 60_000;

export function readWaitMaxMs(timeoutMs: number): number {
  return Math.min(WAIT_FACTOR * timeoutMs, WAIT_MAX_MS);
}

/** Returns the part of `span` that a batch of a scan covers, which extends to the resume key. */
export function coveredPart(span: Span, resume: Key | undefined, isReverse: boolean): Span {
  if (resume === undefined) return span;
  return isReverse ? { start: resume, end: span.end } : { start: span.start, end: resume };
}
