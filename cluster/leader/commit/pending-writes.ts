/**
 * Tracks the pending commits at a leader: undecided prepare records, and entries that are proposed but not yet applied
 * and published (TXN-3, TXN-4, TXN-7, TXN-9). Each is a `PendingCommit`, which blocks conflicting reads and writes of its
 * keys, much like a write intent. A request that has waited for one (`whenReleased`) must repeat all its checks.
 *
 * This state is only in the leader's memory, and is rebuilt from the prepare records when a term begins. All methods
 * are synchronous.
 */
import { must } from '../../../base/assert.ts';
import { lowerBound } from '../../../base/collections/sorted-map.ts';
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import { sortStrings } from '../../../base/collections/merge-sort.ts';
import type { AttemptId, TxnId } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../../base/span.ts';
import {
  isExistenceCheck,
  isPoint,
  pointSpan,
  readTouches,
  spansOverlap,
} from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { Write } from '../../protocol/requests.ts';

export interface PendingCommit {
  readonly attemptId: AttemptId;
  readonly txnId: TxnId | undefined;
  /** The prepare timestamp, or the commit timestamp of a one-phase commit. */
  readonly ts: Timestamp;
  /** True for a prepare record that awaits its decision, and false for a one-phase commit. */
  readonly isPrepare: boolean;
  readonly anchor: Key | undefined;
  /** The keys that are written or locked for update, in ascending order. */
  readonly keys: readonly Key[];
  readonly deletes: readonly Key[];
  /**
   * The unapplied writes of a one-phase commit, in ascending key order. Empty once the commit is applied. Undefined for
   * a prepare record, and for a commit with staged parts.
   */
  writes: readonly Write[] | undefined;
  /** The unstaged writes of a prepare record, in ascending key order. */
  readonly preparedWrites?: readonly Write[] | undefined;
  /** The spans that the transaction's staged parts cover. */
  readonly spans: readonly Span[];
  /** The read set of a prepare record, which blocks writers to prevent write skew. Empty for a one-phase commit. */
  readonly reads: readonly Span[];
  /** The responsive time, in milliseconds, at which the commit began to block its keys. */
  readonly sinceMs: number;
  waiters: (() => void)[];
}

/**
 * The pending state of a key: the value that the last one-phase commit in flight writes, or a `holder` that must be
 * waited for before the value is known.
 */
export type InFlight =
  | { readonly value: Uint8Array | null; readonly ts: Timestamp }
  | { readonly holder: PendingCommit };

export class PendingWrites {
  readonly #byKey = new ChurnMap<Key, PendingCommit[]>();
  readonly #all = new ChurnMap<AttemptId, PendingCommit>();
  /** The pending commits with staged parts. There are few, so they are searched linearly. */
  readonly #withSpans = new Set<PendingCommit>();
  /** The prepare records with a read set, which every writer searches linearly. */
  readonly #withReads = new ChurnMap<PendingCommit, true>();

  get size(): number {
    return this.#all.size;
  }

  values(): IterableIterator<PendingCommit> {
    return this.#all.values();
  }

  get(attemptId: AttemptId): PendingCommit | undefined {
    return this.#all.get(attemptId);
  }

  add(holder: PendingCommit): void {
    this.#all.set(holder.attemptId, holder);
    // Its keys share this list, so a list with one commit is never modified.
    const alone = [holder];
    for (let i = 0; i < holder.keys.length; i++) {
      const key = holder.keys[i] as Key;
      const list = this.#byKey.get(key);
      if (list === undefined) this.#byKey.set(key, alone);
      else if (list.length === 1) this.#byKey.set(key, [list[0] as PendingCommit, holder]);
      else list.push(holder);
    }
    if (holder.spans.length > 0) this.#withSpans.add(holder);
    if (holder.reads.length > 0) this.#withReads.set(holder, true);
  }

  /**
   * Records that a one-phase commit has been applied. It blocks its keys until its timestamp is published, but its
   * values must now be read from the store. A later commit of the same key may be applied and released first, which
   * would make the values here stale.
   */
  noteApplied(holder: PendingCommit): void {
    if (holder.writes !== undefined) holder.writes = NO_WRITES;
  }

  /** Removes a pending commit, and wakes the requests that wait for it. */
  remove(holder: PendingCommit): void {
    if (this.#all.get(holder.attemptId) === holder) this.#all.delete(holder.attemptId);
    for (let i = 0; i < holder.keys.length; i++) {
      const key = holder.keys[i] as Key;
      const list = this.#byKey.get(key);
      const at = list?.indexOf(holder) ?? -1;
      if (list === undefined || at < 0) continue;
      if (list.length === 1) this.#byKey.delete(key);
      else list.splice(at, 1);
    }
    if (holder.spans.length > 0) this.#withSpans.delete(holder);
    if (holder.reads.length > 0) this.#withReads.delete(holder);
    const waiters = holder.waiters;
    if (waiters.length === 0) return;
    holder.waiters = [];
    for (const wake of waiters) wake();
  }

  /** Removes all pending commits when leadership ends, and wakes their waiters. */
  clear(): void {
    const all = [...this.#all.values()];
    this.#byKey.clear();
    this.#all.clear();
    this.#withSpans.clear();
    this.#withReads.clear();
    for (const holder of all) {
      const waiters = holder.waiters;
      holder.waiters = [];
      for (const wake of waiters) wake();
    }
  }

  /** Returns a pending commit, other than `except`, that writes the key at a timestamp at or below `upTo`. */
  writerOfKey(key: Key, upTo: Timestamp, except?: AttemptId): PendingCommit | undefined {
    const list = this.#all.size === 0 ? undefined : this.#byKey.get(key);
    if (list !== undefined) {
      for (const holder of list) {
        if (holder.ts <= upTo && holder.attemptId !== except) return holder;
      }
    }
    return this.#withSpans.size === 0 ? undefined : this.#stagedWriter(key, upTo, except);
  }

  /**
   * Returns a pending commit at or below `upTo`, other than `except`, whose write would invalidate the read. An
   * existence check is invalidated only by a deletion (TXN-18).
   */
  invalidatorOf(read: Span, upTo: Timestamp, except?: AttemptId): PendingCommit | undefined {
    if (isPoint(read)) return this.writerOfKey(read.start, upTo, except);
    if (!isExistenceCheck(read)) return this.writerOfSpan(read, upTo, except);
    const { start: key } = read;
    for (const holder of this.#byKey.get(key) ?? NO_HOLDERS) {
      if (holder.ts > upTo || holder.attemptId === except) continue;
      if (holder.deletes.includes(key) && !isBroken('TXN-18')) return holder;
    }
    return this.#stagedWriter(key, upTo, except);
  }

  /**
   * Returns a pending commit, other than `except`, that writes any key in the span at a timestamp at or below `upTo`.
   */
  writerOfSpan(span: Span, upTo: Timestamp, except?: AttemptId): PendingCommit | undefined {
    if (this.#all.size === 0) return undefined;
    if (isPoint(span)) return this.writerOfKey(span.start, upTo, except);
    for (const holder of this.#all.values()) {
      if (holder.ts > upTo || holder.attemptId === except) continue;
      const first = holder.keys[lowerBound(holder.keys, span.start)];
      if (first !== undefined && first < span.end) return holder;
    }
    return this.#withSpans.size === 0 ? undefined : this.#spanWriter(span, upTo, except);
  }

  /** Returns all pending commits that write a key in the span at a timestamp at or below `upTo`. */
  writersOf(span: Span, upTo: Timestamp): PendingCommit[] {
    const writers: PendingCommit[] = [];
    for (const holder of this.#all.values()) {
      if (holder.ts > upTo) continue;
      const first = holder.keys[lowerBound(holder.keys, span.start)] ?? span.end;
      if (first < span.end || overlapsAny(holder.spans, span)) writers.push(holder);
    }
    return writers;
  }

  /** Returns whether any pending commit has a timestamp at or below `upTo`. */
  hasAtOrBelow(upTo: Timestamp): boolean {
    for (const { ts } of this.#all.values()) if (ts <= upTo) return true;
    return false;
  }

  /**
   * Returns the value in flight for the key, or the pending commit to wait for. Returns undefined if the store has the
   * newest value.
   */
  inFlight(key: Key): InFlight | undefined {
    const staged = this.#stagedWriter(key, TS_MAX);
    if (staged !== undefined) return { holder: staged };
    const list = this.#byKey.get(key);
    if (list === undefined) return undefined;
    const undecided = list.find(({ writes }) => writes === undefined);
    if (undecided !== undefined) return { holder: undecided };
    for (let i = list.length - 1; i >= 0; i--) {
      const { writes = NO_WRITES, ts } = must(list[i]);
      // A commit may have only locked the key, or may be applied already. It then has no write for the key here.
      const write = writeOf(writes, key);
      if (write !== undefined) return { value: write.value, ts };
    }
    return undefined;
  }

  /**
   * Returns the keys in the span that pending commits write or have locked. Returns undefined if there are more than
   * `limit`, or if staged parts overlap the span.
   */
  keysIn(span: Span, limit: number): Key[] | undefined {
    if (this.#spanWriter(span, TS_MAX) !== undefined) return undefined;
    if (isPoint(span)) return this.#byKey.has(span.start) ? [span.start] : [];
    const found = new Set<Key>();
    for (const { keys } of this.#all.values()) {
      const from = lowerBound(keys, span.start);
      const to = lowerBound(keys, span.end);
      if (found.size + to - from > limit) return undefined;
      for (const key of keys.slice(from, to)) found.add(key);
    }
    return [...found];
  }

  /**
   * Returns the unapplied values that pending commits write to the key, with undefined for a deletion. Returns
   * undefined if they are not all known, because a commit has staged parts.
   */
  valuesOf(key: Key): (Uint8Array | undefined)[] | undefined {
    if (this.#stagedWriter(key, TS_MAX) !== undefined) return undefined;
    const values: (Uint8Array | undefined)[] = [];
    for (const holder of this.#byKey.get(key) ?? NO_HOLDERS) {
      const writes = holder.writes ?? holder.preparedWrites;
      if (writes === undefined) return undefined;
      const write = writeOf(writes, key);
      if (write !== undefined) values.push(write.value ?? undefined);
    }
    return values;
  }

  /**
   * Returns a prepare record, other than `except`, that has read the key. If `deletes` is true, an existence check of
   * the key also counts (TXN-18).
   */
  readerOfKey(key: Key, except?: AttemptId, deletes = false): PendingCommit | undefined {
    if (this.#withReads.size === 0) return undefined;
    const meetsPresences = deletes && !isBroken('TXN-18');
    for (const holder of this.#withReads.keys()) {
      if (holder.attemptId === except) continue;
      for (const { start, end } of holder.reads) {
        if (start <= key && key < end) return holder;
        if (meetsPresences && start === key && end === key) return holder;
      }
    }
    return undefined;
  }

  readerOfSpan(span: Span, except: AttemptId): PendingCommit | undefined {
    for (const holder of this.#withReads.keys()) {
      if (holder.attemptId !== except && holder.reads.some((each) => readTouches(each, span))) {
        return holder;
      }
    }
    return undefined;
  }

  #stagedWriter(key: Key, upTo: Timestamp, except?: AttemptId): PendingCommit | undefined {
    return this.#withSpans.size === 0 ? undefined : this.#spanWriter(pointSpan(key), upTo, except);
  }

  #spanWriter(span: Span, upTo: Timestamp, except?: AttemptId): PendingCommit | undefined {
    for (const holder of this.#withSpans) {
      if (holder.ts > upTo || holder.attemptId === except) continue;
      if (overlapsAny(holder.spans, span)) return holder;
    }
    return undefined;
  }
}

/**
 * Returns the keys that a commit blocks, in ascending order: those that it writes, and those that it has locked for
 * update.
 */
export function holderKeys(writes: readonly Write[], lockedKeys: readonly Key[]): readonly Key[] {
  const keys = writes.map(keyOf);
  return lockedKeys.length === 0 ? keys : sortStrings(keys.concat(lockedKeys));
}

function keyOf({ key }: Write): Key {
  return key;
}

export function deletesOf(writes: readonly Write[]): readonly Key[] {
  let deletes: Key[] | undefined;
  for (const { key, value } of writes) if (value === null) (deletes ??= []).push(key);
  return deletes ?? NO_KEYS;
}

function overlapsAny(spans: readonly Span[], span: Span): boolean {
  for (let i = 0; i < spans.length; i++) {
    const each = spans[i] as Span;
    if (spansOverlap(each, span)) return true;
  }
  return false;
}

const NO_KEYS: readonly Key[] = [];
const NO_WRITES: readonly Write[] = [];
const NO_HOLDERS: readonly PendingCommit[] = [];

function writeOf(writes: readonly Write[], key: Key): Write | undefined {
  const write = writes[firstWriteFrom(writes, key)];
  return write?.key === key ? write : undefined;
}

/** Returns the index of the first of the sorted writes whose key is at or above `key`. */
export function firstWriteFrom(writes: readonly Write[], key: Key): number {
  let low = 0;
  let high = writes.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const at = writes[middle];
    if (at !== undefined && at.key < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
