/**
 * One step of MVCC garbage collection. It processes a few garbage lists (garbage-list.ts) that are due at the highest
 * GC threshold. It changes only the engine, and runs under the store's writer lock so that no checkpoint moves versions
 * meanwhile.
 *
 * - A version in the history is deleted if its list is due at its key's threshold, or if a newer head is at or below
 *   that threshold. In both cases every permitted reader sees a newer version. The second case is needed because the
 *   threshold of an idle range stops rising, while entries of other ranges may give the list a later due timestamp.
 * - A head is deleted if it is a tombstone at or below its key's threshold and hides no other version. A hidden version
 *   can be in the history, or in a memtable if it was applied out of order.
 *
 * Entries that cannot be deleted yet are listed again, in the batch that deletes the old lists.
 */
import type { Key } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Engine } from '../../engine/engine.ts';
import { readEntries } from '../../engine/read-entries.ts';
import type { BatchWriter } from './batch-writer.ts';
import type { GarbageList, GarbageLists } from './garbage-list.ts';
import {
  decodeHistoryKey,
  headKey,
  headTimestamp,
  headValue,
  historySpan,
  isHeadKey,
  keyOfHead,
  listKey,
} from '../mvcc-key.ts';
import type { CollectCursor, CollectStep, Thresholds } from '../mvcc-types.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Number of heads that are read at a time. It is limited because each head contains a whole row. */
const HEADS_AT_ONCE = threshold('mvcc-gc.HEADS_AT_ONCE', 256, 1);

export interface CollectInput {
  readonly thresholds: Thresholds;
  /** Whether a memtable may have a version of the key that only the engine's tombstone hides. */
  readonly isInMemory: (key: Key) => boolean;
}

interface CollectTarget {
  readonly engine: Engine;
  readonly lists: GarbageLists;
  readonly out: BatchWriter;
}

/** An entry of a garbage list, with its user key and that key's GC threshold. */
interface ListedEntry {
  readonly engineKey: string;
  readonly key: Key;
  readonly due: Timestamp;
  readonly threshold: Timestamp;
}

interface Classified {
  /** Older versions that can be deleted. */
  readonly replaced: ListedEntry[];
  /** Heads that are tombstones at or below their GC thresholds. */
  readonly tombstones: ListedEntry[];
  /** Entries that are still in the engine and are not garbage yet. */
  readonly early: ListedEntry[];
}

export async function collectStep(
  { engine, lists, out }: CollectTarget,
  input: CollectInput,
  from: CollectCursor | undefined,
): Promise<CollectStep> {
  const { next: first, end } = from ?? { next: 0, end: lists.end };
  const { lists: due, next } = await lists.readDue(first, end, input.thresholds.highest);
  const listed = due.flatMap((list) => entriesOf(list, input.thresholds));
  const { replaced, tombstones, early } = await classify(engine, listed);
  // Older versions are deleted first, so that none remains under the tombstones of the same lists.
  for (const { engineKey } of replaced) out.delete(engineKey);
  await out.flush();
  const withHistory = await keysWithHistory(engine, tombstones);
  const kept = early;
  const bare: ListedEntry[] = [];
  for (const entry of tombstones) {
    (withHistory.has(entry.key) || input.isInMemory(entry.key) ? kept : bare).push(entry);
  }
  if (kept.length < listed.length) {
    for (const { engineKey } of bare) {
      out.delete(engineKey);
      // Each deletion may rewrite a block of an extent.
      if (out.isFull) await out.flush();
    }
    for (const entry of kept) out.listGarbage(entry.engineKey, entry.due);
    for (const { number } of due) out.delete(listKey(number));
    await out.flush();
    for (const { number } of due) lists.forget(number);
  }
  const deletedCount = replaced.length + bare.length;
  return next < end ? { deletedCount, resume: { next, end } } : { deletedCount };
}

function entriesOf({ due, engineKeys }: GarbageList, thresholds: Thresholds): ListedEntry[] {
  return engineKeys.map((engineKey) => {
    const key = isHeadKey(engineKey) ? keyOfHead(engineKey) : decodeHistoryKey(engineKey).key;
    return { engineKey, key, due, threshold: thresholds.of(key) };
  });
}

/**
 * Classifies listed entries. It omits those that are no longer in the engine, and heads that have since become rows
 * again or were listed again by a later batch.
 */
async function classify(engine: Engine, listed: readonly ListedEntry[]): Promise<Classified> {
  const sorted: Classified = { replaced: [], tombstones: [], early: [] };
  const doubtful: ListedEntry[] = [];
  for (const entry of listed) {
    const isDue = entry.due <= entry.threshold && !isHeadKey(entry.engineKey);
    (isDue ? sorted.replaced : doubtful).push(entry);
  }
  for (let from = 0; from < doubtful.length; from += HEADS_AT_ONCE.value) {
    await classifyByHeads(engine, doubtful.slice(from, from + HEADS_AT_ONCE.value), sorted);
  }
  return sorted;
}

async function classifyByHeads(
  engine: Engine,
  entries: ListedEntry[],
  into: Classified,
): Promise<void> {
  const heads = await engine.getMany(entries.map(({ key }) => headKey(key)));
  const older: ListedEntry[] = [];
  for (const [i, entry] of entries.entries()) {
    const head = heads[i];
    const ts = head === undefined ? Infinity : headTimestamp(head);
    if (!isHeadKey(entry.engineKey)) {
      const isReplaced = ts <= entry.threshold && decodeHistoryKey(entry.engineKey).ts < ts;
      (isReplaced ? into.replaced : older).push(entry);
    } else if (head !== undefined && headValue(head) === undefined && ts <= entry.due) {
      (ts <= entry.threshold ? into.tombstones : into.early).push(entry);
    }
  }
  if (older.length === 0) return;
  const found = await engine.getMany(older.map(({ engineKey }) => engineKey));
  into.early.push(...older.filter((_, i) => found[i] !== undefined));
}

/**
 * Returns the keys that have versions in the history. Each seek finds the next key with a history, which also rules out
 * all keys before it.
 */
async function keysWithHistory(engine: Engine, entries: readonly ListedEntry[]): Promise<Set<Key>> {
  const keys = entries.map(({ key }) => key).sort();
  const last = keys.at(-1);
  const found = new Set<Key>();
  let next: Key | undefined;
  for (const key of keys) {
    if (next === undefined || next < key) {
      const { start, end } = historySpan({ start: key, end: keyAfter(last ?? key) });
      const [entry] = await readEntries(engine.iterate(start, end, { limit: 1 }));
      if (entry === undefined) break;
      next = decodeHistoryKey(entry[0]).key;
    }
    if (next === key) found.add(key);
  }
  return found;
}
