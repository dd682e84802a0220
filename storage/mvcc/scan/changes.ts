/**
 * Reads the changes of a span in an interval of timestamps, one bounded page at a time, for change feeds.
 *
 * A page normally ends at a key. If its first key alone has too many changes, it ends at a timestamp instead. Recent
 * changes come from the memtables, whose index skips unchanged keys. Older ones need a scan of the engine.
 */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { justBefore, TS_MAX, type Timestamp } from '../../../base/timestamp.ts';
import type { Engine } from '../../engine/engine.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { MemVersion } from '../memtable/version-rows.ts';
import {
  decodeHead,
  decodeHistoryKey,
  decodeHistoryValue,
  headKey,
  historyAtOrBelow,
} from '../mvcc-key.ts';
import type { ChangePage, ChangeQuery, KeyVersion } from '../mvcc-types.ts';
import { newerMem } from './mvcc-scan.ts';
import { addOldValues } from './old-values.ts';
import { MergedVersionStream } from './version-stream.ts';
import { wholeSize } from '../../../base/kv/value-references.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface ChangeSources {
  readonly tables: readonly Memtable[];
  /** The engine to scan, which may leave out old extents. Undefined if the memtables have every change. */
  readonly engine: Engine | undefined;
  /** The engine with all extents. Undefined if it has no versions. */
  readonly whole: Engine | undefined;
}

type Version = Pick<KeyVersion, 'ts' | 'value'>;

/** The size that a change counts for, apart from its key and values. It bounds the number of changes in a page. */
const CHANGE_BYTES = 128;
/** A scan of the engine ends after it has passed this many times the page size, even if it found no change. */
const SCAN_FACTOR = 2;
/** Small, because the rest of the last batch is read again for the next page. */
const SCAN_BATCH = threshold('changes.SCAN_BATCH', 128, 2);
const HISTORY_BATCH = threshold('changes.HISTORY_BATCH', 256, 1);

export async function readChanges(sources: ChangeSources, query: ChangeQuery): Promise<ChangePage> {
  const { engine, whole } = sources;
  const builder = new PageBuilder(query);
  const end =
    engine === undefined
      ? addFromMemory(builder, sources, query)
      : await addFromEngine(builder, sources, engine, query);
  const page = builder.finish(end);
  const uncertain = builder.uncertain.filter(({ key }) => key < page.end);
  if (whole === undefined || uncertain.length === 0) return page;
  const incomplete = uncertain[await addOldValues(whole, uncertain, query.limitBytes)];
  let bytes = 0;
  for (const [count, change] of page.changes.entries()) {
    if (bytes >= query.limitBytes || change === incomplete) return cut(page, count);
    bytes += sizeOf(change, query);
  }
  return page;
}

function sizeOf({ key, value, old }: KeyVersion, { keepsReferences }: ChangeQuery): number {
  const bytes =
    keepsReferences === true
      ? (value?.length ?? 0) + (old?.length ?? 0)
      : (value ? wholeSize(key, value) : 0) + (old ? wholeSize(key, old) : 0);
  return CHANGE_BYTES + key.length + bytes;
}

function changesMax({ limitBytes }: ChangeQuery): number {
  return Math.ceil(limitBytes / CHANGE_BYTES);
}

/** Ends a page before the change at `count`, which is at least 1. */
function cut({ changes, upTo }: ChangePage, count: number): ChangePage {
  const { key, ts } = must(changes[count]);
  const first = changes.findIndex((change) => change.key === key);
  if (first > 0) return { changes: changes.slice(0, first), end: key, upTo };
  reached('feed: the changes of one key filled a page');
  return { changes: changes.slice(0, count), end: keyAfter(key), upTo: justBefore(ts) };
}

/** Collects changes in order of key and timestamp, up to the first one that exceeds the size limit. */
class PageBuilder {
  readonly #query: ChangeQuery;
  readonly #changes: KeyVersion[] = [];
  /** The changes whose old version may be in the engine. Each is the first of its key, and has the best known one. */
  readonly uncertain: KeyVersion[] = [];
  #bytes = 0;
  #isOver = false;

  constructor(query: ChangeQuery) {
    this.#query = query;
  }

  /**
   * Adds those versions of a key that are in the interval. Returns false if the page is full. If `isComplete`, the
   * versions include the one before the interval, if there is one.
   */
  add(key: Key, versions: Version[], isComplete: boolean): boolean {
    const { after, upTo, limitBytes, wantsOld } = this.#query;
    let previous: Version | undefined;
    for (const { ts, value } of oldestFirst(versions)) {
      if (ts > upTo) break;
      // A version can be both in a memtable and in the engine.
      if (ts === previous?.ts) continue;
      const old = wantsOld ? previous : undefined;
      const change = { key, ts, value, old: old?.value, oldTs: old?.ts };
      const isFirst = (previous?.ts ?? after) <= after;
      previous = change;
      if (ts <= after) continue;
      if (wantsOld && isFirst && !isComplete) this.uncertain.push(change);
      this.#changes.push(change);
      this.#isOver = this.#bytes >= limitBytes;
      if (this.#isOver) return false;
      this.#bytes += sizeOf(change, this.#query);
    }
    return true;
  }

  /** `end` is the key below which all changes were added. */
  finish(end: Key): ChangePage {
    const page = { changes: this.#changes, end, upTo: this.#query.upTo };
    return this.#isOver ? cut(page, this.#changes.length - 1) : page;
  }
}

/** Sorts in place. The versions are nearly always newest first, and reversing them is much faster than sorting. */
function oldestFirst(versions: Version[]): Version[] {
  for (let i = 1; i < versions.length; i++)
    if (must(versions[i]).ts > must(versions[i - 1]).ts)
      return versions.sort((a, b) => a.ts - b.ts);
  return versions.reverse();
}

/** Returns the key below which all changes were added. */
function addFromMemory(page: PageBuilder, sources: ChangeSources, query: ChangeQuery): Key {
  const { span, after, wantsOld } = query;
  const countMax = changesMax(query);
  const tables = sources.tables.map((table) => {
    return { table, cursor: table.cursorOverNewer(span, after, countMax + 1) };
  });
  for (let count = 0; ; count++) {
    let key = span.end;
    for (const { cursor } of tables)
      if (cursor.key !== undefined && cursor.key < key) key = cursor.key;
    if (key === span.end || count === countMax) return key;
    const versions: Version[] = [];
    let old: MemVersion | undefined;
    for (const { table, cursor } of tables) {
      const isChanged = cursor.key === key;
      let at = isChanged ? cursor.newest() : wantsOld ? table.newest(key) : undefined;
      at = at?.skipToOldest(after, countMax + 1);
      for (; at !== undefined && at.ts > after; at = at.older) versions.push(at);
      old = newerMem(old, at);
      if (isChanged) cursor.move();
    }
    if (wantsOld && old !== undefined) versions.push(old);
    if (!page.add(key, versions, old?.isHistorical === false)) return key;
  }
}

/** Returns each memtable's oldest `count` versions above `after`. */
function versionsIn(
  tables: readonly Memtable[],
  key: Key,
  after: Timestamp,
  count: number,
): Version[] {
  const versions: Version[] = [];
  for (const table of tables) {
    let at = table.newest(key)?.skipToOldest(after, count);
    for (; at !== undefined && at.ts > after; at = at.older) versions.push(at);
  }
  return versions;
}

/** Returns the key below which all changes were added. */
async function addFromEngine(
  page: PageBuilder,
  { tables, whole }: ChangeSources,
  engine: Engine,
  query: ChangeQuery,
): Promise<Key> {
  reached('feed: read changes from disk');
  // `oldestOf` must see the engine as it was when the memtables were chosen.
  const snapshot = engine.snapshot();
  const stream = new MergedVersionStream(tables, engine, query.span, -1);
  try {
    let versions: Version[] = [];
    const mayLackOld = query.wantsOld && engine !== whole;
    const add = (at: Key): boolean =>
      page.add(at, versions, !mayLackOld || hasChangeOnDisk(tables, at, versions, query.after));
    let first: Key | undefined;
    let key: Key | undefined;
    let bytes = 0;
    for (let batch; (batch = await stream.next(SCAN_BATCH.value)) !== undefined;) {
      for (const version of batch) {
        if (key !== undefined && version.key !== key) {
          if (!add(key)) return version.key;
          versions = [];
        }
        key = version.key;
        first ??= key;
        if (bytes >= query.limitBytes * SCAN_FACTOR) {
          if (key !== first) return key;
          page.add(key, await oldestOf(tables, { engine, snapshot }, key, query), false);
          return keyAfter(key);
        }
        bytes += CHANGE_BYTES + key.length + (version.value?.length ?? 0);
        // A key's versions arrive newest first. The first one before the interval is the old value.
        if ((versions.at(-1)?.ts ?? TS_MAX) > query.after) versions.push(version);
      }
    }
    if (key !== undefined) add(key);
    return query.span.end;
  } finally {
    await stream.close();
    await snapshot.close();
  }
}

/**
 * Whether one of the key's changes is in no memtable. The scan then has its whole history. Otherwise the replaced
 * version may be in an old extent, which the scan leaves out.
 */
function hasChangeOnDisk(
  tables: readonly Memtable[],
  key: Key,
  versions: readonly Version[],
  after: Timestamp,
): boolean {
  const count = versions.length - Number((versions.at(-1)?.ts ?? after) <= after);
  return count > 0 && count > versionsIn(tables, key, after, count).length;
}

/**
 * Returns the versions of a key with a long history. If they exceed a page, the oldest ones are complete up to the
 * first that does not fit. The stream of versions would have to read all newer ones to get there.
 *
 * FEED-8: the result includes each memtable's last version before the interval, because `addOldValues` looks for the
 * old value only in the engine. A memtable has such versions after a Raft snapshot of any range has raised the window
 * floor.
 */
async function oldestOf(
  tables: readonly Memtable[],
  { engine, snapshot }: { engine: Engine; snapshot: ReturnType<Engine['snapshot']> },
  key: Key,
  query: ChangeQuery,
): Promise<Version[]> {
  const { after, upTo, limitBytes } = query;
  const versions = versionsIn(tables, key, after, changesMax(query) + 1);
  versions.push(...tables.flatMap((table) => table.at(key, after) ?? []));
  const heads = engine.iterate(headKey(key), headKey(keyAfter(key)), { snapshot, limit: 1 });
  const [start, end] = [historyAtOrBelow(key, upTo).start, historyAtOrBelow(key, after).start];
  const history = engine.iterate(start, end, { snapshot, reverse: true });
  try {
    for (const [, head] of await heads.nextBatch(1)) versions.push(decodeHead(head));
    for (let bytes = 0; ;) {
      const entries = await history.nextBatch(HISTORY_BATCH.value);
      if (entries.length === 0) return versions;
      for (const [engineKey, stored] of entries) {
        const value = decodeHistoryValue(stored);
        versions.push({ ts: decodeHistoryKey(engineKey).ts, value });
        if (bytes >= limitBytes) return versions;
        bytes += sizeOf({ key, ts: after, value, old: undefined }, query);
      }
    }
  } finally {
    await heads.close();
    await history.close();
  }
}
