/**
 * From which sizes on many rows take ways of their own, and in which pieces they go there. Nothing safe rests on them, and
 * nodes need not agree. Only the simulator has others (src/sim/small-bulk.ts), so that few rows go these ways.
 */
export interface BulkSizes {
  /** The writes of a transaction beyond this are staged, in parts of this size. */
  readonly partBytes: number;
  /** Its recent writes are packed into a run at this size, in pages of that. */
  readonly runBytes: number;
  readonly writePageBytes: number;
  /** Writes of a part that are applied one by one in a turn. */
  readonly turnWrites: number;
  /** Rows of so many bytes are worth keeping together, in blocks of so many. */
  readonly extentBytesMin: number;
  readonly blockBytes: number;
  /** Of a page that long scans read. */
  readonly pageRows: number;
  /** A scan remembers a run of this many deleted keys, and ends its batch after `deadKeysMax` of them. */
  readonly deadRunKeys: number;
  readonly deadKeysMax: number;
  /** The index of a table with more is filled beside its writers. */
  readonly indexRowsMin: number;
  /** Entries of an index are sorted in runs of at most this, in blocks of that, and leave so many at a time. */
  readonly sortRunBytesMax: number;
  readonly sortBlockBytes: number;
  readonly sortedRows: number;
  /** Row locks of a transaction. Further rows get span locks. */
  readonly rowLocks: number;
}

export const bulkSizes: BulkSizes = {
  partBytes: 1 << 20,
  runBytes: 2 << 20,
  writePageBytes: 32 << 10,
  turnWrites: 500,
  extentBytesMin: 64 << 10,
  blockBytes: 4 << 10,
  pageRows: 1000,
  deadRunKeys: 16,
  deadKeysMax: 8192,
  indexRowsMin: 5000,
  // Offsets have 32 bits.
  sortRunBytesMax: 1 << 30,
  sortBlockBytes: 16 << 10,
  sortedRows: 1000,
  rowLocks: 100_000,
};
