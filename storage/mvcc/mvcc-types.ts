/** The argument, result and option types of `MvccStore`. */
import type { AttemptId } from '../../base/ids.ts';
import type { PackedPart, PackedRows } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';

/** A write of one row. A `null` value deletes the row. */
export interface MvccWrite {
  readonly key: Key;
  readonly value: Uint8Array | null;
}

/** One version without its key. `value` is undefined for a tombstone. */
export interface VersionInfo {
  readonly ts: Timestamp;
  readonly attemptId: AttemptId;
  readonly value: Uint8Array | undefined;
}

/** One version with its key, as used in dumps and Raft snapshots. */
export interface VersionRecord extends VersionInfo {
  readonly key: Key;
}

export interface ScanRow {
  readonly key: Key;
  readonly value: Uint8Array;
}

export interface MvccScanOptions {
  readonly reverse?: boolean;
  /** Maximum number of rows. The default is 10,000. */
  readonly limitRows?: number;
  /** The scan stops after the row at which keys and values reach this size. The default is 1 MiB. */
  readonly limitBytes?: number;
}

export interface MvccScanResult {
  readonly rows: readonly ScanRow[];
  /**
   * Set if a limit ended the batch. It is the `start` of the remaining span, or its `end` in a reverse scan. The
   * remaining span may contain no rows.
   */
  readonly resume?: Key;
}

/** The rows visible at a snapshot, in packed form and in key order. */
export interface PackedScanResult {
  readonly parts: readonly PackedPart[];
  /** The `start` of the remaining span, or absent if the scan is complete. */
  readonly resume?: Key;
}

/** A write of range-local state. A `null` value deletes the item. Keys are built by `localKey`. */
export interface LocalWrite {
  readonly key: Key;
  readonly value: Uint8Array | null;
}

export interface ApplyOptions {
  /**
   * Allows out-of-order writes: the versions may be older than versions of the same keys that were applied earlier.
   * Without this flag, each key's versions must be applied in timestamp order.
   */
  readonly isHistorical?: boolean;
  /** Rows above this size store their largest values outside themselves (large-writes.ts). */
  readonly rowBytesMax?: number | undefined;
}

export interface MvccOptions {
  /**
   * Target size of a memtable, in estimated heap bytes. A checkpoint is requested at this size or earlier (see
   * `nextFill`).
   */
  readonly tableBytesMax: number;
  /** Size of the head cache for short scans, in estimated heap bytes. 0 disables it. */
  readonly headCacheBytes: number;
  /** Size of the row page cache. 0 disables it. */
  readonly pageBytes: number;
  /** Maximum number of rows in a newly built row page. */
  readonly pageRows: number;
  /** If false, scans merge even unchanged pages with the memtables. Tests compare both ways. */
  readonly copiesPages: boolean;
  /** Target size of an extent's block. A block ends with the row that reaches this size. */
  readonly blockBytes: number;
  /** Minimum size of a part that is stored as an extent. A smaller part is not worth an extent's memory overhead. */
  readonly extentBytesMin: number;
  /** Limits of one engine batch in a checkpoint, snapshot installation or garbage collection. */
  readonly batchBytesMax: number;
  readonly batchWritesMax: number;
  /**
   * Returns the fraction of `tableBytesMax` at which the next memtable requests a checkpoint. This adds jitter.
   * Replicas apply the same entries, so they would otherwise all checkpoint at once and slow down together.
   */
  readonly nextFill: () => number;
  /** Time over which the checkpoint of a full memtable is spread, unless it is urgent. */
  readonly spreadMs: number;
  /**
   * Called once for each memtable when it needs a checkpoint. It can be called in the middle of `apply`, so it must
   * only schedule the checkpoint.
   */
  readonly onCheckpointNeeded?: () => void;
}

/** The versions of a span in key order, and newest first within a key. The stream must be closed. */
export interface VersionStream {
  /** Returns the next non-empty batch of versions, or undefined at the end. */
  next(countMax?: number): Promise<readonly VersionRecord[] | undefined>;
  close(): Promise<void>;
}

/** A request for the versions of a span in `(after, upTo]`. All of them must have been applied. */
export interface ChangeQuery {
  readonly span: Span;
  readonly after: Timestamp;
  readonly upTo: Timestamp;
  readonly wantsOld: boolean;
  /** True if the caller does not fetch large values, so that they do not count toward `limitBytes`. */
  readonly keepsReferences?: boolean;
  /** A page ends after the change at which it reaches about this size. */
  readonly limitBytes: number;
}

export interface KeyVersion {
  readonly key: Key;
  readonly ts: Timestamp;
  /** Undefined for a tombstone. */
  readonly value: Uint8Array | undefined;
  /** The value that this version replaced, if there was one and the query wants it. */
  old: Uint8Array | undefined;
  /** The timestamp of the version that this one replaced, even if that was a tombstone. */
  oldTs?: Timestamp | undefined;
}

/** All changes of a query whose key is below `end` and whose timestamp is at or below `upTo`. */
export interface ChangePage {
  /** In order of key, and oldest first within a key. */
  readonly changes: readonly KeyVersion[];
  readonly end: Key;
  readonly upTo: Timestamp;
}

/** The GC thresholds of a node's ranges. No read is allowed below a range's threshold. */
export interface Thresholds {
  /** The highest threshold of any range. */
  readonly highest: Timestamp;
  /** Returns the threshold of the range that currently holds the key, or zero if nothing may be deleted there. */
  of(key: Key): Timestamp;
}

/** How much a compaction may cost for the space that it frees. `thorough` has no limit. */
export type CompactionEffort = 'busy' | 'idle' | 'thorough';

/** Describes the writes that are in memory and not yet in a checkpoint. */
export interface Unflushed {
  readonly hasVersions: boolean;
  /** The estimated size on disk. */
  readonly bytes: number;
  /** The lowest and highest timestamps of the tombstones in the active memtable. */
  readonly deletions: { readonly first: Timestamp; readonly last: Timestamp } | undefined;
}

/** The progress of a garbage collection pass: the garbage lists with numbers in `[next, end)` remain. */
export interface CollectCursor {
  readonly next: number;
  readonly end: number;
}

export interface CollectStep {
  readonly deletedCount: number;
  /** Where the next step continues, or absent if the pass is done. */
  readonly resume?: CollectCursor;
}

/** An in-progress replacement of a span's contents by a Raft snapshot. */
export interface Installation {
  readonly span: Span;
  /** Durably writes received versions, which must be in the order of a `VersionStream`. Calls must not overlap. */
  write(versions: readonly VersionRecord[]): Promise<void>;
  /** Durably writes a staged part of a large transaction that belongs to the snapshot. */
  stage(name: Key, bytes: Uint8Array): Promise<void>;
  /**
   * Completes the installation with one synced batch. `local` holds the range-local state and the removal of the
   * "installing" marker. `onDone` runs once that batch is durable, before another checkpoint can begin.
   */
  finish(local: readonly LocalWrite[], onDone?: () => void): Promise<void>;
}

/** All rows from the start of a span up to `until`, in non-empty pages. */
export interface PageBatch {
  readonly packed: readonly PackedRows[];
  readonly until: Key;
}
