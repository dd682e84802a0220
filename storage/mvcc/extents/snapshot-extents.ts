/** Finds the bulk-loaded rows in a chunk of a Raft snapshot, so that the receiver stores them in extents too. */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { ChunkBuilder } from '../../codec/write-chunk.ts';
import type { BulkPart } from '../memtable/bulk-rows.ts';
import { partOfChunk } from '../memtable/bulk-rows.ts';
import type { VersionRecord } from '../mvcc-types.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The rows of an extent must be at least this share of the heads in its span. */
const DENSITY_MIN = threshold('snapshot-extents.DENSITY_MIN', 1 / 2, 0.05);

export interface ExtentCandidate {
  readonly part: BulkPart;
  /** The positions of its rows among the heads. */
  readonly places: readonly number[];
}

/** Returns the large, dense groups of rows that one commit has written. The heads must be in key order. */
export function extentsAmong(heads: readonly VersionRecord[]): ExtentCandidate[] {
  const commits = new Map<Timestamp, { first: VersionRecord; places: number[]; bytes: number }>();
  for (const [place, head] of heads.entries()) {
    if (head.value === undefined) continue;
    let commit = commits.get(head.ts);
    if (commit === undefined)
      commits.set(head.ts, (commit = { first: head, places: [], bytes: 0 }));
    else if (commit.first.attemptId !== head.attemptId) continue;
    commit.places.push(place);
    commit.bytes += head.key.length + head.value.length;
  }
  return [...commits.values()].flatMap(({ first: { ts, attemptId }, places, bytes }) => {
    const spanned = must(places.at(-1)) - must(places[0]) + 1;
    const isWorthwhile = places.length > 1 && bytes >= bulkSizes.extentBytesMin.value;
    if (!isWorthwhile || places.length < spanned * DENSITY_MIN.value) return [];
    const chunk = new ChunkBuilder();
    for (const place of places) {
      const { key, value } = must(heads[place]);
      chunk.add(key, must(value));
    }
    return { part: partOfChunk(chunk.finish(), { ts, attemptId }), places };
  });
}
