/**
 * The part of a write buffer that is on the JavaScript heap: a sorted map from each key to its versions.
 *
 * A statement that writes many rows seldom reads the indexes that it maintains. So the writes of each index collect in
 * a *backlog*, which is sorted and merged into the map when a read could find one of them. A write in a backlog is newer
 * than every version of its key in the map.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { SortedMapState } from '../../../base/collections/sorted-map.ts';
import { SortedMap, moveNext, positionOf } from '../../../base/collections/sorted-map.ts';
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MIN, prefixSpan } from '../../../base/span.ts';
import type { WriteSource } from './write-merge.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The estimated memory overhead of a write, in addition to its key and value. */
const WRITE_OVERHEAD_BYTES = 120;
/** Every scan looks at all backlogs. The writes of further indexes go directly to the map. */
const BACKLOGS_MAX = threshold('recent-writes.BACKLOGS_MAX', 64, 1);

export class Version {
  readonly key: Key;
  readonly value: Uint8Array | null;
  readonly seq: number;
  /** The previous write of the key. It is set when this version enters the map. */
  older: Version | undefined;

  constructor(key: Key, value: Uint8Array | null, seq: number) {
    this.key = key;
    this.value = value;
    this.seq = seq;
  }
}

interface Backlog {
  readonly prefix: Key;
  /** In the order of writing. */
  writes: Version[];
  isSorted: boolean;
  /** No key of the index is greater, either here or in the map. */
  last: Key;
}

export class RecentWrites {
  count = 0;
  sizeBytes = 0;
  #seqMin = Infinity;
  #seqMax = 0;
  /** Reads skip the versions above this number. It is finite only in a result of `viewAt`. */
  #seqVisible = Infinity;
  #sorted = new SortedMap<Version>();
  #backlogs: Map<Key | undefined, Backlog> | undefined;

  add(key: Key, value: Uint8Array | null, seq: number): void {
    const version = new Version(key, value, seq);
    this.#charge(version);
    const mayWait = this.#backlogs !== undefined || this.count > bulkSizes.sortedWrites.value;
    const backlog = mayWait ? this.#backlogFor(key) : undefined;
    if (backlog === undefined) {
      version.older = this.#sorted.set(key, version);
      return;
    }
    backlog.writes.push(version);
    if (key > backlog.last) backlog.last = key;
    else backlog.isSorted = backlog.writes.length === 1;
  }

  /** Returns the newest value of the key: null if it was deleted, and undefined if it was not written. */
  get(key: Key): Uint8Array | null | undefined {
    const backlog = this.#backlogs?.get(indexPrefixOf(key));
    if (backlog !== undefined) {
      if (key > backlog.last) return undefined;
      this.#merge(backlog);
    }
    const newest = this.#sorted.get(key);
    return newest && versionAt(newest, this.#seqVisible)?.value;
  }

  /** Returns 0 if the key was not written. */
  seqOf(key: Key): number {
    // `get` moves the key's backlog into the map.
    if (this.get(key) === undefined) return 0;
    const newest = this.#sorted.get(key);
    return (newest && versionAt(newest, this.#seqVisible)?.seq) ?? 0;
  }

  touches({ start, end }: Span): boolean {
    if (this.#backlogs !== undefined) {
      for (const backlog of this.#backlogs.values())
        if (backlog.prefix < end && start <= backlog.last) this.#merge(backlog);
    }
    const last = this.#sorted.keyBefore(end);
    return last !== undefined && last >= start;
  }

  /** Returns a key that no written key of the index exceeds. */
  upperBound(prefix: Key): Key {
    const last =
      this.#backlogs?.get(prefix)?.last ?? this.#sorted.keyBefore(prefixSpan(prefix).end);
    return (last ?? KEY_MIN) as Key;
  }

  /** Returns a cursor over the newest writes in the span, or undefined if there are none. */
  sourceIn(span: Span): WriteSource | undefined {
    if (!this.touches(span)) return undefined;
    const leaves = this.#sorted.state();
    const position = positionOf(leaves, span.start);
    let version: Version | undefined;
    const settle = (): Key | undefined => {
      for (;;) {
        const newest = leaves[position.leaf]?.values[position.index];
        if (newest === undefined || newest.key >= span.end) return undefined;
        version = versionAt(newest, this.#seqVisible);
        if (version !== undefined) return version.key;
        moveNext(leaves, position);
      }
    };
    const source = {
      key: settle(),
      value: () => version?.value ?? null,
      advance: () => {
        moveNext(leaves, position);
        source.key = settle();
      },
    };
    return source.key === undefined ? undefined : source;
  }

  /** Returns the newest version of every key. */
  all(): SortedMapState<Version> {
    if (this.#backlogs !== undefined)
      for (const backlog of this.#backlogs.values()) this.#merge(backlog);
    return this.#sorted.state();
  }

  /**
   * Returns the writes up to sequence number `seq`, for `get` and `sourceIn` only. It shares the map instead of copying
   * it, because each statement of a long transaction may take a view.
   */
  viewAt(seq: number): RecentWrites {
    const view = this.#seqMin > seq ? new RecentWrites() : this.#sharedUpTo(seq);
    view.#seqVisible = seq;
    return view;
  }

  /** Returns a copy that has at least the writes up to `seq`. */
  #sharedUpTo(seq: number): RecentWrites {
    this.#mergeUpTo(seq);
    const copy = new RecentWrites();
    copy.#sorted = SortedMap.from(this.#sorted.state());
    copy.#seqMin = this.#seqMin;
    copy.#seqMax = this.#seqMax;
    copy.count = this.count;
    copy.sizeBytes = this.sizeBytes;
    return copy;
  }

  #mergeUpTo(seq: number): void {
    for (const backlog of this.#backlogs?.values() ?? [])
      if ((backlog.writes[0]?.seq ?? Infinity) <= seq) this.#merge(backlog);
  }

  /** Returns a copy without the writes above sequence number `seq`. */
  upTo(seq: number): RecentWrites {
    if (this.#seqMax <= seq) return this.#sharedUpTo(seq);
    this.#mergeUpTo(seq);
    const copy = new RecentWrites();
    const kept: Version[] = [];
    for (const { values } of this.#sorted.state()) {
      for (const newest of values) {
        let version = versionAt(newest, seq);
        if (version !== undefined) kept.push(version);
        for (; version !== undefined; version = version.older) copy.#charge(version);
      }
    }
    copy.#sorted.setSorted(kept, link);
    return copy;
  }

  #charge({ key, value, seq }: Version): void {
    if (seq < this.#seqMin) this.#seqMin = seq;
    if (seq > this.#seqMax) this.#seqMax = seq;
    this.count++;
    this.sizeBytes += key.length + (value?.length ?? 0) + WRITE_OVERHEAD_BYTES;
  }

  #backlogFor(key: Key): Backlog | undefined {
    const prefix = indexPrefixOf(key);
    if (!prefix) return undefined;
    const backlogs = (this.#backlogs ??= new Map<Key | undefined, Backlog>());
    let backlog = backlogs.get(prefix);
    if (backlog === undefined && backlogs.size < BACKLOGS_MAX.value) {
      backlog = { prefix, writes: [], isSorted: true, last: this.upperBound(prefix) };
      backlogs.set(prefix, backlog);
    }
    return backlog;
  }

  #merge(backlog: Backlog): void {
    const { writes, isSorted } = backlog;
    if (writes.length === 0) return;
    this.#sorted.setSorted(isSorted ? writes : writes.sort(byKeyAndAge), link);
    backlog.writes = [];
    backlog.isSorted = true;
  }
}

function versionAt(newest: Version | undefined, seq: number): Version | undefined {
  let version = newest;
  while (version !== undefined && version.seq > seq) version = version.older;
  return version;
}

function link(version: Version, older: Version): void {
  version.older = older;
}

/** Needs only one string comparison. */
function byKeyAndAge(a: Version, b: Version): number {
  return (a.seq < b.seq ? a.key <= b.key : a.key < b.key) ? -1 : 1;
}
