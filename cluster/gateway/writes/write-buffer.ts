/**
 * Buffers a transaction's writes until it commits. Each write has a sequence number, so that ROLLBACK TO and statement
 * restarts can drop the later ones. The structure resembles a small LSM tree:
 *
 * - Recent writes are in a sorted map (recent-writes.ts).
 * - A full map is frozen into a sorted *run* of packed pages, which live outside the JavaScript heap or in a scratch
 *   file (write-run.ts). So a million small rows cost little more than their bytes.
 * - Once the buffer is large, a write in ascending key order goes directly to an open run for its index, called a
 *   *tail*. So rows that are loaded in key order are copied only once.
 *
 * The newest write of a key is in the map, or else in a tail, or else in the latest run that has the key. The caller
 * limits the buffer's size (`sizeBytes`).
 */
import { assert, must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import { unpacked } from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import { hasPrefix, keyAfter } from '../../../base/span.ts';
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import type { Write } from '../../protocol/requests.ts';
import { KeyFilter, hashOf } from './key-filter.ts';
import type { SpillOptions } from './page-store.ts';
import { PageStore } from './page-store.ts';
import { RecentWrites, type Version } from './recent-writes.ts';
import type { WriteSource } from './write-merge.ts';
import { mergedChunks, mergedWrites } from './write-merge.ts';
import { RunSource, WriteRun } from './write-run.ts';
import { threshold } from '../../../base/thresholds.ts';
import { WriteLog } from '../seals/write-log.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';

/** The maximum number of indexes that have a tail (an open run for writes in key order). */
const TAILS_MAX = threshold('write-buffer.TAILS_MAX', 8, 1);
/**
 * This many initial runs are searched without consulting the buffer's Bloom filter. So a load in key order, which
 * creates no more runs, never builds that filter.
 */
const unfilteredRuns = (): number => 1 + TAILS_MAX.value;
/** The initial capacity of the buffer's Bloom filter: a multiple of the writes so far, and at most this many keys. */
const FILTER_GROWTH = 16;
const FILTER_KEYS = threshold('write-buffer.FILTER_KEYS', 1 << 20, 2);
/** The map is charged to the node's memory for transactions in steps of this size. The first step is free. */
const STEP_BYTES = threshold('write-buffer.STEP_BYTES', 32 << 10, 256);
/** With their objects, the writes in the map take about this many times their size. */
const MAP_FACTOR = 2;
/** If that memory is full, the map is frozen at this fraction of the buffer, which keeps the number of runs low. */
const EARLY_RUN_FRACTION = 1 / 64;

interface Tail {
  readonly prefix: Key;
  readonly run: WriteRun;
  /** The recent writes have no key of the index above both this one and the run's last. */
  readonly floor: Key;
}

export class WriteBuffer {
  readonly #spill: SpillOptions;
  #store: PageStore | undefined;
  #recent = new RecentWrites();
  #tails: Tail[] = [];
  /** The closed runs, oldest first. They are immutable. */
  #runs: WriteRun[] = [];
  #runBytes = 0;
  /** The size of the map when it was last charged. */
  #chargedBytes = 0;
  #isClosed = false;
  /**
   * A Bloom filter over the keys of all runs after the first `unfilteredRuns`, including keys that were rolled back. It
   * lets the lookup of a new key skip those runs.
   */
  #packedKeys: KeyFilter | undefined;
  /** The sequence number of the newest write, which serves as a mark for `rollbackTo`. */
  seq = 0;
  /**
   * True from a copy that closed the tails until the next freeze. Single writes start no tail meanwhile. A loop of
   * statements that each take a copy would otherwise leave one tiny run for each.
   */
  #wereTailsCut = false;
  #log: WriteLog | undefined;

  constructor(room: SpillOptions) {
    this.#spill = room;
  }

  /** Releases the scratch file. Neither this buffer nor its copies may be read afterwards. */
  close(): void {
    this.#store?.close();
    if (this.#chargedBytes > 0) this.#charge(0);
    this.#isClosed = true;
  }

  /** Returns whether the node's memory for transactions still has room. */
  #charge(mapBytes: number): boolean {
    const { shared, reservedBytes = 0 } = this.#spill;
    if (shared === undefined || this.#isClosed) return true;
    shared.freeBytes -= (mapBytes - this.#chargedBytes) * MAP_FACTOR;
    this.#chargedBytes = mapBytes;
    return shared.freeBytes > reservedBytes;
  }

  /**
   * Allocates a sequence number for an operation that is not buffered here but is ordered among the writes, such as a
   * deferred program.
   */
  takeSeq(): number {
    return ++this.seq;
  }

  /** Returns the log, and starts it if there is none. Earlier writes then count as made before every savepoint. */
  startLog(): WriteLog {
    if (this.#log !== undefined) return this.#log;
    const log = (this.#log = new WriteLog());
    if (this.isEmpty) return log;
    for (const { key, value } of this.iterate({ start: KEY_MIN, end: KEY_MAX }))
      log.add(key, value, 0);
    return log;
  }

  get isEmpty(): boolean {
    return this.#recent.count === 0 && this.#runs.length === 0 && this.#tails.length === 0;
  }

  get sizeBytes(): number {
    let bytes = this.#recent.sizeBytes + this.#runBytes;
    for (const { run } of this.#tails) bytes += run.sizeBytes;
    return bytes;
  }

  /** True if the writes are too large for one prepare request, and must be staged in parts. */
  get isLarge(): boolean {
    return (
      this.#runs.length > 0 ||
      this.#tails.length > 0 ||
      this.#recent.sizeBytes > bulkSizes.partBytes.value
    );
  }

  set(key: Key, value: Uint8Array | null): void {
    const seq = ++this.seq;
    this.#log?.add(key, value, seq);
    if (this.isLarge && !this.#wereTailsCut && this.#tryAppend(key, value, seq)) return;
    this.#recent.add(key, value, seq);
    const mapBytes = this.#recent.sizeBytes;
    if (mapBytes > bulkSizes.runBytes.value) this.#freeze();
    else if (mapBytes > this.#chargedBytes + STEP_BYTES.value) {
      const hasRoom = this.#charge(mapBytes);
      if (!hasRoom && mapBytes > this.#runBytes * EARLY_RUN_FRACTION) this.#freeze();
    }
  }

  /**
   * Buffers rows of one index, given in key order. If `isBulk`, they are appended to the index's tail without being
   * unpacked, where possible.
   */
  setAll(part: PackedPart, isBulk = this.isLarge): void {
    if (isBulk && this.#tryAppendAll(part)) return;
    for (const { key, value } of unpacked(part)) this.set(key, value);
  }

  /** Returns the newest buffered value of the key: null if it was deleted, and undefined if it was not written. */
  get(key: Key): Uint8Array | null | undefined {
    const newest = this.#recent.get(key);
    if (newest !== undefined || this.#runs.length + this.#tails.length === 0) return newest;
    for (const { run } of this.#tails) {
      const found = run.get(key);
      if (found !== undefined) return found;
    }
    const hash = hashOf(key);
    const { length } = this.#runs;
    const count =
      length <= unfilteredRuns() || this.#packedKeys?.mayHave(hash) === true
        ? length
        : unfilteredRuns();
    for (let i = count - 1; i >= 0; i--) {
      const run = must(this.#runs[i]);
      const found = run.filter?.mayHave(hash) === false ? undefined : run.get(key);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** Returns the sequence number of the key's newest write, or 0 if it was not written. */
  seqOf(key: Key): number {
    const seq = this.#recent.seqOf(key);
    if (seq > 0) return seq;
    const runs = [...this.#runs, ...this.#tails.map(({ run }) => run)];
    return runs.findLast((run) => run.seqOf(key) > 0)?.seqOf(key) ?? 0;
  }

  /** Returns the value of each key, from the buffer if it was written there, and otherwise from `fetch`. */
  overlay(
    keys: readonly Key[],
    fetch: (missing: readonly Key[]) => MaybePromise<readonly (Uint8Array | undefined)[]>,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    if (this.isEmpty) return fetch(keys);
    let first = 0;
    while (first < keys.length && this.get(keys[first] as Key) === undefined) first++;
    if (first === keys.length) return first === 0 ? [] : fetch(keys);
    return this.#overlayFrom(first, keys, fetch);
  }

  #overlayFrom(
    first: number,
    keys: readonly Key[],
    fetch: (missing: readonly Key[]) => MaybePromise<readonly (Uint8Array | undefined)[]>,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    const own = keys.map((key, i) => (i < first ? undefined : this.get(key)));
    const missing = keys.filter((_, i) => own[i] === undefined);
    const found = missing.length === 0 ? [] : fetch(missing);
    return thenMaybe(found, (answers) => {
      let next = 0;
      return own.map((value) => (value === undefined ? answers[next++] : (value ?? undefined)));
    });
  }

  /** Returns whether the buffer has a write in the span. */
  touches(span: Span): boolean {
    if (this.#recent.touches(span)) return true;
    return this.#runsIn(span).some((run) => new RunSource(run, span).key !== undefined);
  }

  /**
   * Returns a prefix of the span (a suffix if `isReverse`) that covers at most two pages of each run, so that its
   * writes can be listed in memory.
   */
  firstPartOf(span: Span, isReverse: boolean): Span {
    let { start, end } = span;
    for (const run of this.#runsIn(span)) {
      const key = isReverse ? run.firstKeyOfPreviousPage(end) : run.lastKeyOfNextPage(start);
      if (key === undefined || key <= start || key >= end) continue;
      if (isReverse) start = key;
      else end = key;
    }
    return { start, end };
  }

  /** Drops every write with a sequence number above `seq`. */
  rollbackTo(seq: number): void {
    if (seq === this.seq) return;
    this.#log?.rollbackTo(seq);
    this.#recent = this.#recent.upTo(seq);
    this.#runs = runsUpTo(this.#runs, seq);
    this.#runBytes = this.#runs.reduce((sum, run) => sum + run.sizeBytes, 0);
    this.#tails = this.#tails
      .map(({ prefix, run }) => ({
        prefix,
        run: run.upTo(seq),
        floor: this.#recent.upperBound(prefix),
      }))
      .filter(({ run }) => !run.isEmpty);
  }

  /** Returns a copy, for reading only, with the writes up to sequence number `seq`. */
  upTo(seq: number): WriteBuffer {
    this.#wereTailsCut ||= this.#tails.length > 0;
    this.#closeTails();
    const copy = new WriteBuffer(this.#spill);
    copy.#recent = this.#recent.viewAt(seq);
    copy.#runs = runsUpTo(this.#runs, seq);
    copy.#packedKeys = this.#packedKeys;
    copy.seq = seq;
    return copy;
  }

  /** Returns the newest write of every key, in ascending key order. Allowed only if the buffer is not `isLarge`. */
  list(): readonly Write[] {
    assert(!this.isLarge, 'cannot list the writes of a large transaction');
    const leaves = this.#recent.all();
    const only = leaves[0];
    return leaves.length === 1 && only !== undefined
      ? only.values
      : leaves.flatMap(({ values }) => values);
  }

  /**
   * Iterates over the newest write of each key in the span, in ascending order. The buffer must not change during the
   * iteration.
   */
  iterate(span: Span): Iterable<Write> {
    const sources = this.#sources(span);
    return sources.length === 0 ? [] : mergedWrites(sources);
  }

  /** Returns the newest write of each key in the span, encoded in chunks of about `bytesMax` bytes. */
  chunks(span: Span, bytesMax: number): Iterable<Buffer> {
    return mergedChunks(this.#sources(span), span.end, bytesMax);
  }

  /** Returns the merge inputs for the span, ordered from oldest to newest. */
  #sources(span: Span): WriteSource[] {
    const runs = this.isLarge ? this.#runsIn(span).map((run) => new RunSource(run, span)) : [];
    const recent = this.#recent.sourceIn(span);
    return recent === undefined ? runs : [...runs, recent];
  }

  #runsIn(span: Span): WriteRun[] {
    return [...this.#runs, ...this.#tails.map(({ run }) => run)].filter((run) =>
      run.overlaps(span),
    );
  }

  /**
   * Appends the write to the tail of its index. Returns false if no tail is available, if the key is out of order, or
   * if a recent write could have the key and shadow this one.
   */
  #tryAppend(key: Key, value: Uint8Array | null, seq: number): boolean {
    const tail = this.#tailOf(key);
    if (tail === undefined || key <= tail.floor || !tail.run.endsBefore(key)) return false;
    tail.run.append(key, value, seq);
    if (this.#areTailsFiltered()) this.#notePacked(hashOf(key));
    return true;
  }

  #tryAppendAll(part: PackedPart): boolean {
    const { rows, from, to } = part;
    if (from === to) return true;
    const span = { start: rows.key(from), end: keyAfter(rows.key(to - 1)) };
    if (this.#recent.touches(span)) return false;
    const tail = this.#tailOf(span.start);
    if (tail === undefined || !tail.run.endsBefore(span.start)) return false;
    tail.run.appendAll(part, this.seq + 1);
    this.#log?.addToSpan(span.start, false, this.seq + 1);
    this.#log?.addToSpan(rows.key(to - 1), false, this.seq + 1);
    this.seq += to - from;
    if (this.#areTailsFiltered())
      for (let i = from; i < to; i++) this.#notePacked(hashOf(rows.key(i)));
    return true;
  }

  /**
   * Returns whether keys in tails must be added to the Bloom filter, because a tail could end up after the first
   * `unfilteredRuns` runs when it is closed.
   */
  #areTailsFiltered(): boolean {
    return this.#runs.length + TAILS_MAX.value > unfilteredRuns();
  }

  #tailOf(key: Key): Tail | undefined {
    for (const tail of this.#tails) if (hasPrefix(key, tail.prefix)) return tail;
    const prefix = this.#tails.length < TAILS_MAX.value ? indexPrefixOf(key) : undefined;
    if (!prefix) return undefined;
    this.#store ??= new PageStore(this.#spill);
    const tail = { prefix, run: new WriteRun(this.#store), floor: this.#recent.upperBound(prefix) };
    this.#tails.push(tail);
    return tail;
  }

  #freeze(): void {
    this.#closeTails();
    this.#store ??= new PageStore(this.#spill);
    const filter = new KeyFilter(this.#recent.count);
    const run = new WriteRun(this.#store, filter);
    for (const { values } of this.#recent.all()) {
      for (const newest of values) {
        const hash = hashOf(newest.key);
        if (this.#runs.length >= unfilteredRuns()) this.#notePacked(hash);
        filter.add(hash);
        if (newest.older === undefined) run.append(newest.key, newest.value, newest.seq);
        else appendVersions(run, newest);
      }
    }
    this.#addRun(run);
    this.#recent = new RecentWrites();
    this.#charge(0);
    this.#wereTailsCut = false;
  }

  #notePacked(hash: number): void {
    this.#packedKeys ??= new KeyFilter(Math.min(FILTER_KEYS.value, FILTER_GROWTH * this.seq));
    this.#packedKeys.add(hash);
  }

  #closeTails(): void {
    for (const { run } of this.#tails) if (!run.isEmpty) this.#addRun(run);
    this.#tails = [];
  }

  #addRun(run: WriteRun): void {
    run.close();
    this.#runs.push(run);
    this.#runBytes += run.sizeBytes;
  }
}

function runsUpTo(runs: readonly WriteRun[], seq: number): WriteRun[] {
  return runs.map((run) => run.upTo(seq)).filter((run) => !run.isEmpty);
}

/** Keeps every version, oldest first, so that a rollback can restore the previous one. */
function appendVersions(run: WriteRun, newest: Version): void {
  const newer: Version[] = [];
  let oldest = newest;
  for (; oldest.older !== undefined; oldest = oldest.older) newer.push(oldest);
  run.append(oldest.key, oldest.value, oldest.seq);
  for (const { value, seq } of newer.reverse()) run.appendVersion(value, seq);
}
