/**
 * Adds to a page of changes the values that they have replaced. Most are known from the scan, or are in a memtable or a
 * head. The rest are read from the history together, because a cursor for each key would cost far more.
 */
import { must } from '../../../src/base/assert.ts';
import { keyAfter, type Key } from '../../../src/base/span.ts';
import { justBefore, type Timestamp } from '../../../src/base/timestamp.ts';
import type { Engine } from '../../engine/engine.ts';
import {
  decodeHistoryKey,
  decodeHistoryValue,
  historyAtOrBelow,
  historySpan,
} from '../mvcc-key.ts';
import type { KeyVersion } from '../mvcc-types.ts';

export type Version = Pick<KeyVersion, 'ts' | 'value'>;

export interface OldValueSources {
  /** The whole engine, with all extents. */
  readonly history: Engine;
  /**
   * Returns the newest version at or below `ts` in the memtables and the head, and whether the history may be newer.
   */
  readonly recentAt: (key: Key, ts: Timestamp) => [Version | undefined, boolean];
}

const BATCH_ENTRIES_MAX = 1024;
/** A batch has this many entries for each key that the previous batch has answered. */
const ENTRIES_PER_KEY = 4;

/**
 * `replaced` has the old version of each change: null if there is none, and undefined if it is unknown. Stops when the
 * old values reach `limitBytes`. Returns the number of changes that are complete, which is at least 1 if there are any.
 */
export async function addOldValues(
  { history, recentAt }: OldValueSources,
  changes: readonly KeyVersion[],
  replaced: readonly (Version | null | undefined)[],
  limitBytes: number,
): Promise<number> {
  const pending: number[] = [];
  let count = 0;
  // All heads are read before the history. A checkpoint in between can then only add versions to it.
  for (let bytes = 0; count < changes.length && bytes < limitBytes; count++) {
    const change = must(changes[count]);
    const known = replaced[count];
    const [old, mayBeOutdated] =
      known === undefined
        ? recentAt(change.key, justBefore(change.ts))
        : [known ?? undefined, false];
    change.old = old?.value;
    change.oldTs = old?.ts;
    if (mayBeOutdated) pending.push(count);
    bytes += old?.value?.length ?? 0;
  }
  const wanted = pending.map((at) => must(changes[at]));
  count = pending[await addFromHistory(history, wanted, limitBytes)] ?? count;
  for (const change of changes) if (change.old === undefined) change.oldTs = undefined;
  return count;
}

/** The changes have different keys, in order. Returns the number of those that it has completed. */
async function addFromHistory(
  engine: Engine,
  changes: readonly KeyVersion[],
  limitBytes: number,
): Promise<number> {
  let done = 0;
  for (let bytes = 0, limit = 1; done < changes.length && bytes < limitBytes;) {
    const [first, last] = [must(changes[done]), must(changes.at(-1))];
    const { start } = historyAtOrBelow(first.key, justBefore(first.ts));
    const { end } = historySpan({ start: first.key, end: keyAfter(last.key) });
    const cursor = engine.iterate(start, end, { limit });
    const entries = await cursor.nextBatch(limit).finally(() => cursor.close());
    if (entries.length === 0) return changes.length;
    const doneBefore = done;
    for (const [engineKey, stored] of entries) {
      const { key, ts } = decodeHistoryKey(engineKey);
      while (must(changes[done]).key < key) done++;
      const change = must(changes[done]);
      if (change.key !== key || ts >= change.ts) continue;
      if (ts > (change.oldTs ?? -1)) [change.old, change.oldTs] = [decodeHistoryValue(stored), ts];
      bytes += stored.length;
      if (++done === changes.length || bytes >= limitBytes) break;
    }
    limit = Math.min(ENTRIES_PER_KEY * (done - doneBefore), BATCH_ENTRIES_MAX);
  }
  return done;
}
