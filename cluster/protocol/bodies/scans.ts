/** The steps of distributed scans, which run a plan fragment over part of a range. */
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import type { ScannedRows } from '../../../base/kv/scan-programs.ts';

export interface ScanStep {
  readonly program: Uint8Array;
  readonly table: TableFence;
  readonly span: Span;
  readonly ts: Timestamp;
  /** The step ends at the first row page boundary after it has read this many bytes. */
  readonly limitBytes: number;
}

export interface StepAnswer {
  readonly bytes: Uint8Array;
  readonly readBytes: number;
  readonly rows: ScannedRows;
  /** The key at which the next step starts, or null if the span is finished. */
  readonly resume: Key | null;
}
