/**
 * The thresholds (thresholds.ts) of the code paths for bulk data. Several modules share them, and a bulk workload of the
 * simulator shrinks them together (src/app/sim/small-bulk.ts).
 */
import { threshold } from './thresholds.ts';

export const bulkSizes = {
  /** A transaction whose writes exceed this size stages them before the prepare, in parts of this size. */
  partBytes: threshold('bulk-sizes.partBytes', 1 << 20, 500),
  /** A commit of this size is a bulk write, which is subject to flow control. So is every staged part. */
  writeBytesMin: threshold('bulk-sizes.writeBytesMin', 32 << 10, 200),
  /** The bytes of bulk writes that a node has in flight, as a gateway and as a leader. */
  windowBytes: threshold('bulk-sizes.windowBytes', 4 << 20, 4000),
  /**
   * A transaction's write buffer is packed into a sorted run when it reaches `runBytes`. A run consists of pages of
   * `writePageBytes`.
   */
  runBytes: threshold('bulk-sizes.runBytes', 2 << 20, 2000),
  writePageBytes: threshold('bulk-sizes.writePageBytes', 32 << 10, 100),
  /** A write buffer sorts this many writes one by one, and later ones in bulk when their index is read. */
  sortedWrites: threshold('bulk-sizes.sortedWrites', 128, 0),
  /**
   * Number of writes applied in one event-loop iteration when a staged part of a large transaction has to be applied
   * row by row.
   */
  turnWrites: threshold('bulk-sizes.turnWrites', 500, 2),
  /** A memtable keeps this many overlapping parts in encoded form. A point read may search each of them. */
  partLevels: threshold('bulk-sizes.partLevels', 4, 1),
  /**
   * A memtable's index has blocks of at most `memtableBlockKeys` keys. A section starts with `memtableSectionBlocks`
   * blocks, and is divided when it has more than twice as many.
   */
  memtableBlockKeys: threshold('bulk-sizes.memtableBlockKeys', 128, 2),
  memtableSectionBlocks: threshold('bulk-sizes.memtableSectionBlocks', 64, 1),
  /**
   * A staged part of a large transaction is stored as an extent if it has at least `extentBytesMin` bytes. An extent
   * consists of blocks of `blockBytes`.
   */
  extentBytesMin: threshold('bulk-sizes.extentBytesMin', 64 << 10, 50),
  blockBytes: threshold('bulk-sizes.blockBytes', 4 << 10, 60),
  /** A staged part that changes at least this many rows of existing extents replaces them block by block. */
  replacedRowsMin: threshold('bulk-sizes.replacedRowsMin', 500, 1),
  /** A larger row stores its largest values outside itself. The leader writes this size into the log entry. */
  // A page of a large object just fits.
  rowBytesMax: threshold('bulk-sizes.rowBytesMax', 2100, 8),
  /** From this size on, the log has only the changed columns of an updated row. */
  patchedBytesMin: threshold('bulk-sizes.patchedBytesMin', 600, 1),
  /** Number of rows in a row page, the unit that large scans read. */
  pageRows: threshold('bulk-sizes.pageRows', 1000, 8),
  /** A long scan of a range without a local replica grows to this batch size, because each batch takes a round trip. */
  remoteBatchRows: threshold('bulk-sizes.remoteBatchRows', 4000, 8),
  /**
   * A scan records a run of `deadRunKeys` deleted keys as a dead span, and ends its batch after `deadKeysMax` deleted
   * keys.
   */
  deadRunKeys: threshold('bulk-sizes.deadRunKeys', 16, 2),
  deadKeysMax: threshold('bulk-sizes.deadKeysMax', 8192, 25),
  /** An index on a table with more rows than this is built online, without blocking writers. */
  indexRowsMin: threshold('bulk-sizes.indexRowsMin', 5000, 5),
  /** A schema change that rewrites, indexes or copies more rows than this runs online, in many transactions. */
  onlineRowsMin: threshold('bulk-sizes.onlineRowsMin', 5000, 5),
  /** The interval between the checkpoints of its first pass. Each one waits for the batches in flight. */
  copyCheckpointMs: threshold('bulk-sizes.copyCheckpointMs', 5000, 0),
  /**
   * The external sort of index entries: maximum size of a run, size of a block, and number of entries in an output
   * batch.
   */
  // Offsets within a run must fit in 32 bits.
  sortRunBytesMax: threshold('bulk-sizes.sortRunBytesMax', 1 << 30, 4000),
  sortBlockBytes: threshold('bulk-sizes.sortBlockBytes', 16 << 10, 100),
  sortedRows: threshold('bulk-sizes.sortedRows', 1000, 10),
  /** The row versions that a leader tests against read filters without yielding. */
  filteredVersions: threshold('bulk-sizes.filteredVersions', 2000, 4),
  /** After this many reads, the rows that a scan locks join the read set as key lists. */
  unlistedReads: threshold('bulk-sizes.unlistedReads', 3000, 0),
  /** After this many reads at its own node's leaders, a transaction reads closed ranges directly (TXN-16). */
  routedReads: threshold('bulk-sizes.routedReads', 32, 0),
  /** Maximum number of row locks in a transaction. Further rows get span locks (lock escalation). */
  rowLocks: threshold('bulk-sizes.rowLocks', 100_000, 0),
  /** Outside a transaction block, an UPDATE or DELETE of all rows of a span takes span locks after this many rows. */
  denseRowLocks: threshold('bulk-sizes.denseRowLocks', 10_000, 2),
  /** A request that locks this many rows that were already read does not fetch their values again. */
  valuelessLocks: threshold('bulk-sizes.valuelessLocks', 65, 1),
  /** An UPDATE or DELETE of this many rows writes them in batches, if nothing can observe the difference. */
  batchedRows: threshold('bulk-sizes.batchedRows', 200, 1),
  /** An INSERT of this many rows evaluates them in batches, under the same condition. */
  batchedInserts: threshold('bulk-sizes.batchedInserts', 1, 1),
  /** The size of a change feed's pages and batches, and how much it sorts in memory before it spills. */
  feedBatchBytes: threshold('bulk-sizes.feedBatchBytes', 1 << 20, 400),
  feedSpoolBytes: threshold('bulk-sizes.feedSpoolBytes', 8 << 20, 2000),
  /** A batch of a subscription's initial copy ends at either limit. */
  copyBatchBytes: threshold('bulk-sizes.copyBatchBytes', 8 << 20, 500),
  copyBatchRows: threshold('bulk-sizes.copyBatchRows', 200_000, 5),
  /** A publisher's transaction with more bytes of messages is not kept in memory, but applied in such segments. */
  sourceSegmentBytes: threshold('bulk-sizes.sourceSegmentBytes', 4 << 20, 300),
  /**
   * A cluster of N members uses delegates if N is at least `crowdMembersMin`, and more than `crowdFactor * sqrt(N)`
   * nodes use one server at the same time (delegates.ts).
   */
  crowdMembersMin: threshold('bulk-sizes.crowdMembersMin', 10, 0),
  crowdFactor: threshold('bulk-sizes.crowdFactor', 2, 0.05),
} as const;

export type BulkSizes = Readonly<Record<keyof typeof bulkSizes, number>>;
