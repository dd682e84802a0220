/**
 * The writes of a transaction before it commits, in key order, each with a sequence number, so that ROLLBACK TO and a
 * restarted statement can drop those above theirs. Recent writes live in a sorted map; when that has grown it is frozen
 * into a *run*: pages of bytes outside the JavaScript heap, or in a scratch file (write-run.ts), so that a million small
 * rows cost their bytes and little more. Once there are many, a write behind all others of its index goes straight to a run
 * that is still open, the index's *tail*: rows that are loaded in the order of their keys are written down once.
 *
 * Of several writes of a key the one with the highest sequence number counts: that is the one in the map, or else in a tail,
 * or else in the latest run that has it. Bounded by the caller (`sizeBytes`).
 */
import { assert, must } from '../../src/base/assert.ts';
import { bulkSizes } from '../../src/base/bulk-sizes.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { thenMaybe } from '../../src/base/maybe-promise.ts';
import type { PackedPart } from '../../src/base/packed-rows.ts';
import { unpacked } from '../../src/base/packed-rows.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { hasPrefix, keyAfter } from '../../src/base/span.ts';
import { indexPrefixOf } from '../../src/kv/keyspace.ts';
import { SortedMap, entryAt, moveNext, positionOf } from '../../src/base/sorted-map.ts';
import type { Write } from '../protocol/requests.ts';
import { KeyFilter, hashOf } from './key-filter.ts';
import type { WriteRoom } from './page-store.ts';
import { PageStore } from './page-store.ts';
import type { WriteSource } from './write-merge.ts';
import { mergedChunks, mergedWrites } from './write-merge.ts';
import { RunSource, WriteRun } from './write-run.ts';

/** What an entry of the sorted map costs beside its key and value. */
const ENTRY_OVERHEAD_BYTES = 120;
/** Indexes whose rows are written down at once. */
const TAILS_MAX = 8;
/** So many are searched whatever the filter says: what is loaded in the order of its keys needs none. */
const FIRST_RUNS = 1 + TAILS_MAX;
/** Of the first filter. */
const FILTER_KEYS = 1 << 20;

interface Version {
  readonly seq: number;
  readonly value: Uint8Array | null;
}

interface Tail {
  readonly prefix: Key;
  readonly run: WriteRun;
}

export class WriteBuffer {
  readonly #room: WriteRoom;
  /** Made with the first run or tail. */
  #store: PageStore | undefined;
  /** Versions of a key, oldest first. */
  #active = new SortedMap<readonly Version[]>();
  #activeBytes = 0;
  #activeCount = 0;
  #tails: Tail[] = [];
  /** Closed: they never change. */
  #runs: WriteRun[] = [];
  #runBytes = 0;
  /** The keys of all runs behind the first, those that were rolled back included: new rows need not be searched for. */
  #packedKeys: KeyFilter | undefined;
  #seq = 0;

  constructor(room: WriteRoom) {
    this.#room = room;
  }

  /** Nothing is read from now on, of its copies neither. */
  close(): void {
    this.#store?.close();
  }

  /** The sequence number of the newest write: a mark. */
  get seq(): number {
    return this.#seq;
  }

  /** Takes a number for something that is ordered among the writes and is none. */
  takeSeq(): number {
    return ++this.#seq;
  }

  get isEmpty(): boolean {
    return this.#activeCount === 0 && this.#runs.length === 0 && this.#tails.length === 0;
  }

  get sizeBytes(): number {
    let bytes = this.#activeBytes + this.#runBytes;
    for (const { run } of this.#tails) bytes += run.sizeBytes;
    return bytes;
  }

  /** True when it is too large for one prepare: parts are to be staged. */
  get isLarge(): boolean {
    return (
      this.#runs.length > 0 || this.#tails.length > 0 || this.#activeBytes > bulkSizes.partBytes
    );
  }

  set(key: Key, value: Uint8Array | null): void {
    const seq = ++this.#seq;
    if (this.#store === undefined && this.isLarge) this.#freeze();
    if (this.isLarge && this.#tryAppend(key, value, seq)) return;
    const version: Version = { seq, value };
    const known = this.#active.get(key);
    this.#active.set(key, known === undefined ? [version] : [...known, version]);
    this.#activeBytes += key.length + (value?.length ?? 0) + ENTRY_OVERHEAD_BYTES;
    this.#activeCount++;
    if (this.#activeBytes > bulkSizes.runBytes) this.#freeze();
  }

  /** Rows of one index, in key order. Once it is large, or is to be, they go to its tail as they are. */
  setAll(part: PackedPart, isBulk = this.isLarge): void {
    if (isBulk && this.#tryAppendAll(part)) return;
    for (const { key, value } of unpacked(part)) this.set(key, value);
  }

  /** undefined: not written; null: deleted. */
  get(key: Key): Uint8Array | null | undefined {
    const newest = this.#active.get(key)?.at(-1);
    if (newest !== undefined) return newest.value;
    if (!this.isLarge) return undefined;
    for (const { run } of this.#tails) {
      const found = run.get(key);
      if (found !== undefined) return found;
    }
    const hash = hashOf(key);
    const { length } = this.#runs;
    const count =
      length <= FIRST_RUNS || this.#packedKeys?.mayHave(hash) === true ? length : FIRST_RUNS;
    for (let i = count - 1; i >= 0; i--) {
      const run = must(this.#runs[i]);
      const found = run.filter?.mayHave(hash) === false ? undefined : run.get(key);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** The values of the keys: what has been written, and what `fetch` gives for the others. */
  overlay(
    keys: readonly Key[],
    fetch: (missing: readonly Key[]) => MaybePromise<readonly (Uint8Array | undefined)[]>,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    if (this.isEmpty) return fetch(keys);
    const own = keys.map((key) => this.get(key));
    const missing = keys.filter((_, i) => own[i] === undefined);
    const found = missing.length === 0 ? [] : fetch(missing);
    if (missing.length === keys.length) return found;
    return thenMaybe(found, (answers) => {
      let next = 0;
      return own.map((value) => (value === undefined ? answers[next++] : (value ?? undefined)));
    });
  }

  /** Is anything written in the span? */
  touches(span: Span): boolean {
    if (activeSource(this.#active, span).key !== undefined) return true;
    return this.#runsIn(span).some((run) => new RunSource(run, span).key !== undefined);
  }

  /** The beginning of the span, or its end, with no more of the writes than can be listed at once. */
  firstPartOf(span: Span, isReverse: boolean): Span {
    let { start, end } = span;
    for (const run of this.#runsIn(span)) {
      const key = isReverse ? run.keyBefore(end) : run.keyBehind(start);
      if (key === undefined || key <= start || key >= end) continue;
      if (isReverse) start = key;
      else end = key;
    }
    return { start, end };
  }

  /** Drops every write above the mark. */
  rollbackTo(seq: number): void {
    if (seq === this.#seq) return;
    const kept = new SortedMap<readonly Version[]>();
    let bytes = 0;
    let count = 0;
    for (const [key, versions] of entriesOf(this.#active)) {
      const rest = versions.filter((version) => version.seq <= seq);
      if (rest.length === 0) continue;
      kept.set(key, rest);
      count += rest.length;
      for (const { value } of rest)
        bytes += key.length + (value?.length ?? 0) + ENTRY_OVERHEAD_BYTES;
    }
    this.#active = kept;
    this.#activeBytes = bytes;
    this.#activeCount = count;
    this.#runs = this.#runs.map((run) => run.upTo(seq)).filter((run) => !run.isEmpty);
    this.#runBytes = this.#runs.reduce((sum, run) => sum + run.sizeBytes, 0);
    this.#tails = this.#tails
      .map(({ prefix, run }) => ({ prefix, run: run.upTo(seq) }))
      .filter(({ run }) => !run.isEmpty);
  }

  /** A copy with the writes up to the mark, for reading. */
  upTo(seq: number): WriteBuffer {
    this.#closeTails();
    const copy = new WriteBuffer(this.#room);
    copy.#active = this.#active;
    copy.#runs = [...this.#runs];
    copy.#packedKeys = this.#packedKeys;
    copy.#seq = this.#seq;
    copy.rollbackTo(seq);
    copy.#seq = seq;
    return copy;
  }

  /** All of them, ascending, where they are few (not `isLarge`). */
  list(): Write[] {
    assert(!this.isLarge, 'a large transaction is not listed');
    const writes: Write[] = [];
    for (const { keys, values } of this.#active.state()) {
      for (let i = 0; i < keys.length; i++) {
        writes.push({ key: keys[i] as Key, value: must(values[i]?.at(-1)).value });
      }
    }
    return writes;
  }

  /** The newest write of each key of the span, ascending. Not to be changed meanwhile. */
  iterate(span: Span): Iterable<Write> {
    return mergedWrites(this.#sources(span));
  }

  /** The same as chunks of about `bytesMax`. */
  chunks(span: Span, bytesMax: number): Iterable<Buffer> {
    return mergedChunks(this.#sources(span), span.end, bytesMax);
  }

  /** Later ones hold later writes. */
  #sources(span: Span): WriteSource[] {
    return [
      ...this.#runsIn(span).map((run) => new RunSource(run, span)),
      activeSource(this.#active, span),
    ];
  }

  #runsIn(span: Span): WriteRun[] {
    return [...this.#runs, ...this.#tails.map(({ run }) => run)].filter((run) =>
      run.overlaps(span),
    );
  }

  /** False: the index has later keys, or there is a newer place for it. */
  #tryAppend(key: Key, value: Uint8Array | null, seq: number): boolean {
    const tail = this.#tailOf(key);
    if (tail === undefined || !tail.run.isBehind(key)) return false;
    if (this.#activeCount > 0 && this.#active.get(key) !== undefined) return false;
    tail.run.append(key, value, seq);
    if (this.#areTailsFiltered()) this.#notePacked(hashOf(key));
    return true;
  }

  #tryAppendAll(part: PackedPart): boolean {
    const { rows, from, to } = part;
    if (from === to) return true;
    const span = { start: rows.key(from), end: keyAfter(rows.key(to - 1)) };
    if (activeSource(this.#active, span).key !== undefined) return false;
    const tail = this.#tailOf(span.start);
    if (tail === undefined || !tail.run.isBehind(span.start)) return false;
    tail.run.appendAll(part, this.#seq + 1);
    this.#seq += to - from;
    if (this.#areTailsFiltered())
      for (let i = from; i < to; i++) this.#notePacked(hashOf(rows.key(i)));
    return true;
  }

  /** They may come to lie behind the first runs. */
  #areTailsFiltered(): boolean {
    return this.#runs.length + TAILS_MAX > FIRST_RUNS;
  }

  #tailOf(key: Key): Tail | undefined {
    for (const tail of this.#tails) if (hasPrefix(key, tail.prefix)) return tail;
    const prefix = this.#tails.length < TAILS_MAX ? indexPrefixOf(key) : undefined;
    if (prefix === undefined) return undefined;
    this.#store ??= new PageStore(this.#room);
    const tail = { prefix, run: new WriteRun(this.#store) };
    this.#tails.push(tail);
    return tail;
  }

  #freeze(): void {
    this.#closeTails();
    this.#store ??= new PageStore(this.#room);
    const filter = new KeyFilter(this.#activeCount);
    const run = new WriteRun(this.#store, filter);
    for (const [key, versions] of entriesOf(this.#active)) {
      const hash = hashOf(key);
      if (this.#runs.length >= FIRST_RUNS) this.#notePacked(hash);
      filter.add(hash);
      // Every version is kept, oldest first, so that a rollback finds the one before.
      versions.forEach(({ seq, value }, i) => {
        if (i === 0) run.append(key, value, seq);
        else run.appendVersion(value, seq);
      });
    }
    this.#addRun(run);
    this.#active = new SortedMap();
    this.#activeBytes = 0;
    this.#activeCount = 0;
  }

  #notePacked(hash: number): void {
    this.#packedKeys ??= new KeyFilter(FILTER_KEYS);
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

function* entriesOf(
  map: SortedMap<readonly Version[]>,
): Generator<[Key, readonly Version[]], void> {
  const state = map.state();
  const position = { leaf: 0, index: 0 };
  for (;;) {
    const entry = entryAt(state, position);
    if (entry === undefined) return;
    yield [entry[0] as Key, entry[1]];
    moveNext(state, position);
  }
}

function activeSource(map: SortedMap<readonly Version[]>, span: Span): WriteSource {
  const state = map.state();
  const position = positionOf(state, span.start);
  const at = (): Key | undefined => {
    const key = entryAt(state, position)?.[0] as Key | undefined;
    return key !== undefined && key < span.end ? key : undefined;
  };
  const source = {
    key: at(),
    value: () => entryAt(state, position)?.[1].at(-1)?.value ?? null,
    advance: () => {
      moveNext(state, position);
      source.key = at();
    },
  };
  return source;
}
