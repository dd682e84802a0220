/**
 * Shrinks size thresholds for one run, so that a few dozen rows take the bulk code paths meant for millions of rows.
 */
import type { BulkSizes } from '../../../base/bulk-sizes.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Random } from '../../../base/env/env.ts';
import type { NodeSettings } from '../node/config.ts';

const ROW_LOCKS = [0, 1, 2, 10, 30];
const ROW_BYTES = [4, 40, undefined];

export interface SmallBulk {
  readonly sizes: BulkSizes;
  readonly settings: Partial<NodeSettings>;
}

/** `seed` is the run's seed. Choices based on it do not consume `random`, so other random choices are unaffected. */
export function drawSmallBulk(random: Random, seed: number): SmallBulk {
  const around = (least: number): number => least * 2 ** random.int(0, 2);
  const sizes = {
    partBytes: around(500),
    // In every fourth run, flow control delays most writes.
    writeBytesMin: seed % 4 === 0 ? 200 : bulkSizes.writeBytesMin,
    windowBytes: seed % 4 === 0 ? 4000 : bulkSizes.windowBytes,
    runBytes: around(2000),
    writePageBytes: around(100),
    turnWrites: around(2),
    partLevels: 1 + (seed % 5),
    memtableBlockKeys: 2 << (seed % 3),
    memtableSectionBlocks: 1 + (seed % 2),
    extentBytesMin: around(50),
    blockBytes: around(60),
    replacedRowsMin: 1 + (seed % 3),
    rowBytesMax: ROW_BYTES[seed % ROW_BYTES.length] ?? bulkSizes.rowBytesMax,
    patchedBytesMin: seed % 5 === 0 ? bulkSizes.patchedBytesMin : 1,
    pageRows: around(8),
    remoteBatchRows: seed % 2 === 0 ? 1000 : bulkSizes.remoteBatchRows,
    deadRunKeys: 2,
    deadKeysMax: 50,
    indexRowsMin: 20,
    onlineRowsMin: bulkSizes.onlineRowsMin,
    copyCheckpointMs: bulkSizes.copyCheckpointMs,
    sortRunBytesMax: around(4000),
    sortBlockBytes: around(100),
    sortedRows: around(10),
    filteredVersions: 4 << (seed % 7),
    unlistedReads: seed % 3 === 0 ? bulkSizes.unlistedReads : 0,
    routedReads: seed % 3,
    rowLocks: fewRowLocks(seed),
    denseRowLocks: 4,
    sortedWrites: seed % 5,
    valuelessLocks: 1 + (seed % 4),
    batchedRows: 1 + (seed % 3),
    batchedInserts: 1 + (seed % 2),
    feedBatchBytes: 400 << (seed % 4),
    feedSpoolBytes: 2000 << (seed % 3),
    copyBatchBytes: 1000,
    copyBatchRows: 5 << (seed % 3),
    sourceSegmentBytes: 300 << (seed % 4),
    crowdMembersMin: bulkSizes.crowdMembersMin,
    crowdFactor: bulkSizes.crowdFactor,
  };
  const settings = {
    memoryTableBytes: around(20_000),
    raftTailBytes: around(2000),
    logSegmentBytes: 16_384,
    txnBytes: around(2000),
    pageBytes: around(8000),
    headCacheBytes: around(4000),
    // With the default retention, no old version would be garbage collected within a run.
    ...(random.next() < 0.7 ? { retentionMs: 5000 } : {}),
  };
  return { sizes, settings };
}

/** A row lock limit so low that most transactions get span locks, some from their first row. */
export function fewRowLocks(seed: number): number {
  return ROW_LOCKS[seed % ROW_LOCKS.length] ?? 0;
}

/** Overrides the given global `bulkSizes` while `run` executes, and restores them afterwards. */
export async function withBulkSizes<T>(
  sizes: Partial<BulkSizes>,
  run: () => Promise<T>,
): Promise<T> {
  const before = { ...bulkSizes };
  Object.assign(bulkSizes, sizes);
  try {
    return await run();
  } finally {
    Object.assign(bulkSizes, before);
  }
}
