/**
 * Filters a sorted batch of index entries during an index backfill. It removes the keys that other transactions have
 * written since the snapshot, and returns the spans between those keys for the read set.
 *
 * The changed keys are looked up in this node's own store. It may lag, but has only committed versions. So every key
 * that it reports was really written, and a key that it misses makes the commit fail validation.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import { sizeOfPart } from '../../../base/packed-rows.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { ignoreDamagedEntry } from '../../../storage/engine/engine.ts';
import type { Mvcc } from '../../../storage/mvcc/mvcc.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * The limit on changed keys per batch. Each adds a span to the read set, which must stay well below the size at which
 * its spans are merged.
 */
const CHANGED_MAX = threshold('unchanged-rows.CHANGED_MAX', 2000, 2);

export type LocalVersions = Pick<Mvcc, 'versions' | 'hasNewer'>;

export interface UnchangedRows {
  readonly parts: readonly PackedPart[];
  readonly spans: readonly Span[];
  readonly isAll: boolean;
  /** Whether the rows are large enough to be staged as a bulk write, which replicas store together. */
  readonly isBulk: boolean;
}

/**
 * Returns the rows of `parts` whose keys have not been written since `ts`. No part may be empty. Throws `conflict` if
 * more than `CHANGED_MAX` keys have changed.
 */
export async function unchangedRows(
  own: LocalVersions,
  parts: readonly PackedPart[],
  ts: Timestamp,
): Promise<UnchangedRows> {
  const first = must(parts[0]);
  const last = must(parts.at(-1));
  const span = { start: first.rows.key(first.from), end: keyAfter(last.rows.key(last.to - 1)) };
  const changed = (await changedKeys(own, span, ts).catch(ignoreDamagedEntry)) ?? [];
  const starts = [span.start, ...changed.map(keyAfter)];
  const spans = starts.map((start, i) => ({ start, end: changed[i] ?? span.end }));
  const kept: PackedPart[] = [];
  let next = 0;
  for (const { rows, from, to } of parts) {
    let start = from;
    for (let key; (key = changed[next]) !== undefined && key <= rows.key(to - 1); next++) {
      const at = rows.firstFrom(key);
      if (at < start || rows.key(at) !== key) continue;
      reached('index: the backfill skipped a concurrently changed row');
      kept.push({ rows, from: start, to: at });
      start = at + 1;
    }
    kept.push({ rows, from: start, to });
  }
  const isAll = kept.length === parts.length;
  const bytes = kept.reduce((sum, part) => sum + sizeOfPart(part), 0);
  return { parts: kept, spans, isAll, isBulk: bytes >= bulkSizes.extentBytesMin.value / 4 };
}

/** Returns the keys in the span that have a version newer than `ts`, in ascending order. */
async function changedKeys(own: LocalVersions, span: Span, ts: Timestamp): Promise<Key[]> {
  const keys: Key[] = [];
  if (!(await own.hasNewer(span, ts))) return keys;
  const stream = own.versions(span, ts);
  try {
    for (let versions = await stream.next(); versions; versions = await stream.next()) {
      for (const { key } of versions) if (key !== keys.at(-1) && key < span.end) keys.push(key);
      if (keys.length > CHANGED_MAX.value)
        throw new KvError('conflict', 'too many rows changed during the index build');
    }
    return keys;
  } finally {
    await stream.close();
  }
}
