/**
 * Thresholds and batch sizes of the code paths for bulk data. Safety does not depend on them, and nodes need not agree
 * on them. The simulator overrides them with small values (src/app/sim/small-bulk.ts), so that a few rows exercise
 * these paths.
 */
export interface BulkSizes {
  /** A transaction whose writes exceed this size stages them before the prepare, in parts of this size. */
  readonly partBytes: number;
  /** A commit of this size is a bulk write, which is subject to flow control. So is every staged part. */
  readonly writeBytesMin: number;
  /** The bytes of bulk writes that a node has in flight, as a gateway and as a leader. */
  readonly windowBytes: number;
  /**
   * A transaction's write buffer is packed into a sorted run when it reaches `runBytes`. A run consists of pages of
   * `writePageBytes`.
   */
  readonly runBytes: number;
  readonly writePageBytes: number;
  /** A write buffer sorts this many writes one by one, and later ones in bulk when their index is read. */
  readonly sortedWrites: number;
  /**
   * Number of writes applied in one event-loop iteration when a staged part of a large transaction has to be applied
   * row by row.
   */
  readonly turnWrites: number;
  /** A memtable keeps this many overlapping parts in encoded form. A point read may search each of them. */
  readonly partLevels: number;
  /**
   * A memtable's index has blocks of at most `memtableBlockKeys` keys. A section starts with `memtableSectionBlocks`
   * blocks, and is divided when it has more than twice as many.
   */
  readonly memtableBlockKeys: number;
  readonly memtableSectionBlocks: number;
  /**
   * A staged part of a large transaction is stored as an extent if it has at least `extentBytesMin` bytes. An extent
   * consists of blocks of `blockBytes`.
   */
  readonly extentBytesMin: number;
  readonly blockBytes: number;
  /** A staged part that changes at least this many rows of existing extents replaces them block by block. */
  readonly replacedRowsMin: number;
  /** A larger row stores its largest values outside itself. The leader writes this size into the log entry. */
  readonly rowBytesMax: number;
  /** From this size on, the log has only the changed columns of an updated row. */
  readonly patchedBytesMin: number;
  /** Number of rows in a row page, the unit that large scans read. */
  readonly pageRows: number;
  /** A long scan of a range without a local replica grows to this batch size, because each batch takes a round trip. */
  readonly remoteBatchRows: number;
  /**
   * A scan records a run of `deadRunKeys` deleted keys as a dead span, and ends its batch after `deadKeysMax` deleted
   * keys.
   */
  readonly deadRunKeys: number;
  readonly deadKeysMax: number;
  /** An index on a table with more rows than this is built online, without blocking writers. */
  readonly indexRowsMin: number;
  /** A schema change that rewrites, indexes or copies more rows than this runs online, in many transactions. */
  readonly onlineRowsMin: number;
  /** The interval between the checkpoints of its first pass. Each one waits for the batches in flight. */
  readonly copyCheckpointMs: number;
  /**
   * The external sort of index entries: maximum size of a run, size of a block, and number of entries in an output
   * batch.
   */
  readonly sortRunBytesMax: number;
  readonly sortBlockBytes: number;
  readonly sortedRows: number;
  /** The row versions that a leader tests against read filters without yielding. */
  readonly filteredVersions: number;
  /** After this many reads, the rows that a scan locks join the read set as key lists. */
  readonly unlistedReads: number;
  /** After this many reads at its own node's leaders, a transaction reads closed ranges directly (TXN-16). */
  readonly routedReads: number;
  /** Maximum number of row locks in a transaction. Further rows get span locks (lock escalation). */
  readonly rowLocks: number;
  /** Outside a transaction block, an UPDATE or DELETE of all rows of a span takes span locks after this many rows. */
  readonly denseRowLocks: number;
  /** A request that locks this many rows that were already read does not fetch their values again. */
  readonly valuelessLocks: number;
  /** An UPDATE or DELETE of this many rows writes them in batches, if nothing can observe the difference. */
  readonly batchedRows: number;
  /** An INSERT of this many rows evaluates them in batches, under the same condition. */
  readonly batchedInserts: number;
  /** The size of a change feed's pages and batches, and how much it sorts in memory before it spills. */
  readonly feedBatchBytes: number;
  readonly feedSpoolBytes: number;
  /** A batch of a subscription's initial copy ends at either limit. */
  readonly copyBatchBytes: number;
  readonly copyBatchRows: number;
  /** A publisher's transaction with more bytes of messages is not kept in memory, but applied in such segments. */
  readonly sourceSegmentBytes: number;
  /**
   * A cluster of N members uses delegates if N is at least `crowdMembersMin`, and more than `crowdFactor * sqrt(N)`
   * nodes use one server at the same time (delegates.ts).
   */
  readonly crowdMembersMin: number;
  readonly crowdFactor: number;
}

export const bulkSizes: BulkSizes = {
  partBytes: 1 << 20,
  writeBytesMin: 32 << 10,
  windowBytes: 4 << 20,
  runBytes: 2 << 20,
  writePageBytes: 32 << 10,
  sortedWrites: 128,
  turnWrites: 500,
  partLevels: 4,
  memtableBlockKeys: 128,
  memtableSectionBlocks: 64,
  extentBytesMin: 64 << 10,
  blockBytes: 4 << 10,
  replacedRowsMin: 500,
  // A page of a large object just fits.
  rowBytesMax: 2100,
  patchedBytesMin: 600,
  pageRows: 1000,
  remoteBatchRows: 4000,
  deadRunKeys: 16,
  deadKeysMax: 8192,
  indexRowsMin: 5000,
  onlineRowsMin: 5000,
  copyCheckpointMs: 5000,
  // Offsets within a run must fit in 32 bits.
  sortRunBytesMax: 1 << 30,
  sortBlockBytes: 16 << 10,
  sortedRows: 1000,
  filteredVersions: 2000,
  unlistedReads: 3000,
  routedReads: 32,
  rowLocks: 100_000,
  denseRowLocks: 10_000,
  valuelessLocks: 65,
  batchedRows: 200,
  batchedInserts: 1,
  feedBatchBytes: 1 << 20,
  feedSpoolBytes: 8 << 20,
  copyBatchBytes: 8 << 20,
  copyBatchRows: 200_000,
  sourceSegmentBytes: 4 << 20,
  crowdMembersMin: 10,
  crowdFactor: 2,
};
