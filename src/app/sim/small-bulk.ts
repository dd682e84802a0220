/**
 * Shrinks the thresholds of `bulkSizes` together, so that a few dozen rows take the bulk code paths meant for millions of
 * rows.
 */
import type { BulkSizes } from '../../../base/bulk-sizes.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Random } from '../../../base/env/env.ts';
import type { Threshold } from '../../../base/thresholds.ts';
import type { NodeSettings } from '../node/config.ts';
import type { ThresholdValues } from './shrunk-thresholds.ts';
import { drawSmall, overrideThresholds, withThresholds } from './shrunk-thresholds.ts';

/**
 * The share of bulk runs that shrink a threshold, if it is not all of them. These thresholds keep rows from other bulk
 * paths, or slow the run down.
 */
const SHARES = new Map<Threshold, number>([
  [bulkSizes.writeBytesMin, 0.25],
  [bulkSizes.windowBytes, 0.25],
  [bulkSizes.rowBytesMax, 0.6],
  [bulkSizes.patchedBytesMin, 0.8],
  [bulkSizes.unlistedReads, 0.6],
  [bulkSizes.onlineRowsMin, 0],
  [bulkSizes.crowdMembersMin, 0],
]);

export interface SmallBulk {
  readonly thresholds: ThresholdValues;
  readonly settings: Partial<NodeSettings>;
}

export function drawSmallBulk(random: Random): SmallBulk {
  const around = (least: number): number => least * 2 ** random.int(0, 2);
  const shrunk = Object.values(bulkSizes).filter((each) => random.next() < (SHARES.get(each) ?? 1));
  const thresholds = Object.fromEntries(
    shrunk.map((each) => [each.name, drawSmall(each, random, 2)]),
  );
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
  return { thresholds, settings };
}

export function bulkThresholds(sizes: Partial<BulkSizes> = {}): ThresholdValues {
  const entries = Object.entries(sizes).map(
    ([field, value]) => [`bulk-sizes.${field}`, value] as const,
  );
  return Object.fromEntries(entries);
}

/** Returns a function that removes these overrides, and all later ones. */
export function overrideBulkSizes(sizes: Partial<BulkSizes>): () => void {
  const values = bulkThresholds(sizes);
  return overrideThresholds(({ name }) => values[name]);
}

export function withBulkSizes<T>(sizes: Partial<BulkSizes>, run: () => Promise<T>): Promise<T> {
  const values = bulkThresholds(sizes);
  return withThresholds(({ name }) => values[name], run);
}
