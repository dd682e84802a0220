/**
 * Scan pushdown: scans that run in parallel at the leaders of the scanned ranges. A scan program reduces many rows to a
 * small result. The key-value layer treats the program and its results as opaque bytes.
 *
 * Pushdown is best effort. If a node cannot or will not process a span, the caller reads that span itself.
 */
import type { MaybePromise } from '../maybe-promise.ts';
import type { Span } from '../span.ts';

/** The rows that a program has read, and how many of them passed its filter. */
export interface ScannedRows {
  readonly read: number;
  readonly passed: number;
}

export type ScanPiece =
  /** The program's result for some of the rows. */
  | { readonly kind: 'answer'; readonly bytes: Uint8Array; readonly rows?: ScannedRows | undefined }
  /** A span that the program did not process. The transaction must read these rows itself. */
  | { readonly kind: 'span'; readonly span: Span };

/** The results of a pushed-down scan, in key order. Each row is covered by exactly one piece. Must be closed. */
export interface ScanPieces {
  /** Returns the next piece, or undefined at the end. */
  next(): MaybePromise<ScanPiece | undefined>;
  close(): void;
}
