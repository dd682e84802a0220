/**
 * Flushes a frozen memtable to the engine. The newest version of each key becomes its *head*. The previous head and all
 * other versions go to the *history*. Parts of large transactions are written first, as extents where possible
 * (extent-engine.ts, replace-rows.ts).
 *
 * If the memtable has a version at or below the key's GC threshold, no older version is kept and the previous head is
 * not even read. That threshold has been applied, so it is committed, and any future leader of the range applies it
 * before serving.
 *
 * A flush takes many batches, and a crash may preserve any prefix of them. This is safe, because the range-local state
 * is written last. The old applied index survives, so log replay applies the same versions again before any read:
 *
 * 1. A history entry is written before the head that supersedes it. A version may be stored twice, but is never
 *    missing.
 * 2. A head may be newer than the applied index. Versions are merged by identity (timestamp and attempt id), so
 *    flushing one again gives the same result.
 * 3. A history entry may be newer than its head if the head's batch was lost. The replayed version in the memtable
 *    shadows it until the next checkpoint writes the head.
 * 4. A blind write may replace a head with an older one, if a checkpoint before the crash had got further. The newer
 *    version will be replayed. Only versions that are applied out of order could make the regression permanent, so the
 *    head is always read for those.
 *
 * Every version written comes from a committed entry, which this replica will eventually apply. A version can thus
 * reach the engine early, but never wrongly.
 *
 * A key whose head is damaged cannot be merged. It gets a head that fails its checksum, so that no reader mistakes the
 * remaining versions for all of them (RANGE-5).
 */
import type { Engine } from '../../engine/engine.ts';
import { UNREADABLE, ignoreDamagedEntry } from '../../engine/engine.ts';
import type { BatchWriter } from './batch-writer.ts';
import type { BulkPart } from '../memtable/bulk-rows.ts';
import { overlaps, spanOfPart } from '../memtable/bulk-rows.ts';
import type { CheckpointPacer } from './checkpoint-pace.ts';
import type { Memtable } from '../memtable/memtable.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { KEY_MAX, KEY_MIN, keyAfter } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { run, wait } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { maxTimestamp } from '../../../base/timestamp.ts';
import { STORED_END, decodeHead, headKey, headSpan, isNewer, keyOfHead } from '../mvcc-key.ts';
import { stagedWrites } from '../staged-parts.ts';
import type { VersionInfo } from '../mvcc-types.ts';
import type { MemVersion, VersionId } from '../memtable/version-rows.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { threshold } from '../../../base/thresholds.ts';

const GROUP_KEYS = threshold('mvcc-checkpoint.GROUP_KEYS', 256, 1);
/** A cursor is used for a group of keys if their span contains at most this many heads per key. */
const DENSE_FACTOR = 2;
/** After a group whose keys were too sparse for a cursor, this many further groups use point lookups. */
const SPARSE_GROUPS = threshold('mvcc-checkpoint.SPARSE_GROUPS', 15, 0);

const DAMAGED = 'damaged';

type Heads = ReadonlyMap<Key, VersionInfo | typeof DAMAGED>;

export interface FlushOptions {
  /** True if no version was ever written to the engine, so that no heads need to be looked up. */
  readonly isEngineEmpty: boolean;
  readonly pace: CheckpointPacer;
  /** Returns the key's GC threshold. It may rise while the memtable is being written. */
  readonly thresholdOf: (key: Key) => Timestamp;
}

interface MemEntry {
  readonly key: Key;
  readonly newest: MemVersion;
}

/**
 * Writes a memtable to the engine. The data is durable when the promise resolves. The memtable must not change
 * meanwhile.
 */
export async function flushMemtable(
  engine: Engine,
  table: Memtable,
  out: BatchWriter,
  options: FlushOptions,
): Promise<void> {
  const left: BulkPart[] = [];
  let done = 0;
  for (const part of table.bulk.parts) {
    // The rows that are left are written last, and would then replace the heads of this newer part.
    const mustFollow = left.some((older) => overlaps(older, spanOfPart(part)));
    const slices = mustFollow ? [part] : await out.putPart(part);
    left.push(...slices);
    done += slices.reduce((count, { from, to }) => count - (to - from), part.to - part.from);
    await options.pace.pause(done / table.size);
  }
  // Skip the rows that are in extents now. Any of them that was written again is also an ordinary entry, with all its
  // versions.
  const heads = new HeadReader(engine, options.isEngineEmpty);
  for (const group of groupsOf(table, left)) {
    const last = group.map((entry) => oldestNeededVersion(entry, options.thresholdOf(entry.key)));
    const found = await heads.read(group.filter((_, i) => last[i] === undefined));
    for (const [i, entry] of group.entries()) {
      const head = found.get(entry.key);
      if (head === DAMAGED) out.put(headKey(entry.key), UNREADABLE);
      else {
        // Few keys fill a batch with their history, and the others need no promise.
        const writing = run(writeKey(entry, head, last[i], out));
        if (writing !== undefined) await writing;
      }
      done++;
      if (!out.isFull) continue;
      await out.flush();
      await options.pace.pause(done / table.size);
    }
  }
  for (const [name, bytes] of table.staged) {
    for (const { key, value } of stagedWrites(name, bytes)) out.put(key, value);
    if (out.isFull) await out.flush();
  }
  await out.flush();
}

/** RANGE-9: the pieces of large values come before their rows. */
function* groupsOf(table: Memtable, parts: BulkPart[]): Generator<MemEntry[]> {
  const spans = [
    { start: KEY_MAX, end: STORED_END },
    { start: KEY_MIN, end: KEY_MAX },
  ];
  if (isBroken('RANGE-9')) spans.reverse();
  for (const { start, end } of spans) {
    const cursor = table.cursorWith(start, parts);
    for (;;) {
      const group: MemEntry[] = [];
      while (group.length < GROUP_KEYS.value) {
        const { key } = cursor;
        const newest = cursor.newest();
        if (key === undefined || key >= end || newest === undefined) break;
        group.push({ key, newest });
        cursor.move();
      }
      if (group.length === 0) break;
      yield group;
    }
  }
}

/**
 * Returns the oldest version that a reader can still need: the newest one at or below the GC threshold. Returns
 * undefined if the memtable has no such version, or if the key has versions that were applied out of order.
 */
function oldestNeededVersion({ newest }: MemEntry, threshold: Timestamp): MemVersion | undefined {
  let needed: MemVersion | undefined;
  for (
    let version: MemVersion | undefined = newest;
    version !== undefined;
    version = version.older
  ) {
    if (version.isHistorical) return undefined;
    if (needed === undefined && version.ts <= threshold) needed = version;
  }
  return needed;
}

/**
 * Writes the versions of one key. If `last` is given, versions older than it are dropped, and the previous head has not
 * been read.
 */
function* writeKey(
  { key, newest }: MemEntry,
  head: VersionInfo | undefined,
  last: MemVersion | undefined,
  out: BatchWriter,
): Steps<void> {
  const isHeadStale = head !== undefined && isNewerThan(newest, head);
  // Use one due timestamp for all older versions. Some were superseded earlier, but keeping them a little longer is
  // simpler.
  const due = head === undefined ? newest.ts : maxTimestamp(newest.ts, head.ts);
  if (isHeadStale) out.putHistory(key, head, due);
  const becomesHead = head === undefined || isHeadStale || isSame(newest, head);
  const end = last?.older;
  let version: MemVersion | undefined = becomesHead ? newest.older : newest;
  for (; version !== undefined; version = version.older) {
    if (end !== undefined && isSame(version, end)) break;
    if (head !== undefined && isSame(version, head)) continue;
    out.putHistory(key, version.info(), due);
    if (out.isFull) yield* wait(out.flush());
  }
  if (becomesHead) out.putHead(key, newest.info());
  if (last !== undefined) out.noteOverwrite(key);
}

function isNewerThan(version: MemVersion, head: VersionInfo): boolean {
  return isNewer(version.ts, version.attemptId, head.ts, head.attemptId);
}

function isSame(version: MemVersion, other: VersionId): boolean {
  return version.ts === other.ts && version.attemptId === other.attemptId;
}

/**
 * Reads the existing heads for a sorted group of keys. If the keys are dense or their span is empty, one cursor is
 * several times cheaper than point lookups. If they are sparse, a cursor would read much of the engine, so point
 * lookups are used.
 */
class HeadReader {
  readonly #engine: Engine;
  readonly #isEmpty: boolean;
  #sparseGroupsLeft = 0;

  constructor(engine: Engine, isEmpty: boolean) {
    this.#engine = engine;
    this.#isEmpty = isEmpty;
  }

  async read(group: readonly MemEntry[]): Promise<Heads> {
    try {
      return await this.#readTogether(group);
    } catch (error) {
      ignoreDamagedEntry(error);
      reached('damage: detected by a checkpoint');
      return this.#readEach(group);
    }
  }

  #readEach(group: readonly MemEntry[]): Heads {
    const found = new Map<Key, VersionInfo | typeof DAMAGED>();
    for (const { key } of group) {
      try {
        const value = this.#engine.getSync(headKey(key));
        if (value !== undefined) found.set(key, decodeHead(value));
      } catch (error) {
        ignoreDamagedEntry(error);
        found.set(key, DAMAGED);
      }
    }
    return found;
  }

  async #readTogether(group: readonly MemEntry[]): Promise<Heads> {
    if (this.#isEmpty) return new Map();
    if (this.#sparseGroupsLeft > 0) {
      this.#sparseGroupsLeft--;
    } else {
      const dense = await this.#readDense(group);
      if (dense !== undefined) return dense;
      this.#sparseGroupsLeft = SPARSE_GROUPS.value;
    }
    const values = await this.#engine.getMany(group.map(({ key }) => headKey(key)));
    const found = new Map<Key, VersionInfo>();
    group.forEach(({ key }, index) => {
      const value = values[index];
      if (value !== undefined) found.set(key, decodeHead(value));
    });
    return found;
  }

  /** Reads the heads with one cursor. Returns undefined if too many other heads lie between the keys. */
  async #readDense(group: readonly MemEntry[]): Promise<Map<Key, VersionInfo> | undefined> {
    const first = group[0];
    const last = group[group.length - 1];
    if (first === undefined || last === undefined) return new Map();
    const { start, end } = headSpan({ start: first.key, end: keyAfter(last.key) });
    const limit = group.length * DENSE_FACTOR + 1;
    const cursor = this.#engine.iterate(start, end, { limit });
    const found = new Map<Key, VersionInfo>();
    try {
      for (let count = 0; ;) {
        const heads = await cursor.nextBatch(limit);
        if (heads.length === 0) return found;
        count += heads.length;
        if (count >= limit) return undefined;
        for (const [engineKey, value] of heads) found.set(keyOfHead(engineKey), decodeHead(value));
      }
    } finally {
      await cursor.close();
    }
  }
}
