/**
 * Scans that run where their ranges are led, all nodes at once. A *scan program* makes little of many rows: the key-value
 * layer carries it and its answers as bytes. It is only ever an offer: what a node cannot or will not do is left to who asked.
 */
import type { MaybePromise } from '../base/maybe-promise.ts';
import type { Span } from '../base/span.ts';

export type ScanPiece =
  /** What the program has made of some rows. */
  | { readonly kind: 'answer'; readonly bytes: Uint8Array }
  /** Rows that it has not seen, to be read by the transaction. */
  | { readonly kind: 'span'; readonly span: Span };

/** In key order; each row is in one. Must be closed. */
export interface ScanPieces {
  /** Undefined at the end. */
  next(): MaybePromise<ScanPiece | undefined>;
  close(): void;
}
