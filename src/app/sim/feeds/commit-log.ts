/**
 * Records every write that any replica applies, as the truth against which feeds and backups are checked. Nothing is
 * ever garbage collected here. Schema fences are left out, because they are not changes.
 */
import { ChunkWrites } from '../../../../storage/codec/write-chunk.ts';
import { must } from '../../../../base/assert.ts';
import { TABLES_SPAN, isFenceKey } from '../../../../base/kv/keyspace.ts';
import type { KvRow } from '../../../../base/kv/kv-txn.ts';
import type { FeedChange } from '../../../../base/kv/kv-feed.ts';
import { reached } from '../../../../base/sim-hooks/probe.ts';
import { KEY_MIN, spanContains, type Key, type Span } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import type { QuorateNode } from '../../node/quorate-node.ts';
import { referencesOf, separated, withContents } from '../../../../base/kv/value-references.ts';

type Version = Omit<FeedChange, 'old'>;

/** Inserts a version into a list that is ordered by timestamp and key. Its place is usually near the end. */
function insert(list: Version[], version: Version): void {
  const { ts, key } = version;
  const at = list.findLastIndex((each) => each.ts < ts || (each.ts === ts && each.key < key));
  list.splice(at + 1, 0, version);
}

/** Returns the number of items that pass a test, which must be the first items of the list. */
function countLeading<T>(list: readonly T[], passes: (item: T) => boolean): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (passes(must(list[middle]))) low = middle + 1;
    else high = middle;
  }
  return low;
}

export class CommitLog {
  readonly #byKey = new Map<Key, Version[]>();
  readonly #sortedKeys: Key[] = [];
  /** The range starts inside a table at which a fence was written. */
  readonly #fences = new Set<Key>();
  readonly #inOrder: Version[] = [];
  readonly #attemptAt = new Map<Timestamp, string>();
  /** Called when a version is applied for the first time. They must not throw. */
  readonly listeners: ((key: Key, ts: Timestamp) => void)[] = [];

  /** Intercepts the writes to a node's store. Call it before the node replays its log. */
  watch({ mvcc, store }: QuorateNode): void {
    const apply = mvcc.apply.bind(mvcc);
    const applyStaged = mvcc.applyStaged.bind(mvcc);
    const staged = mvcc.staged.bind(mvcc);
    /** The commits that are being applied, by the names of their staged parts. */
    const applying = new Map<Key, { ts: Timestamp; attemptId: string }>();
    const note = (
      key: Key,
      value: Uint8Array | null,
      ts: Timestamp,
      attemptId: string,
      isCopy = false,
    ): void => {
      if (isCopy || store.groupAt(key)?.state.descriptor.start === key) this.#fences.add(key);
      if (!this.isFence(key)) this.#note(key, value, ts, attemptId);
    };
    mvcc.apply = (writes, ts, attemptId, options) => {
      for (const { key, value } of writes) note(key, value, ts, attemptId, options?.isHistorical);
      apply(writes, ts, attemptId, options);
    };
    mvcc.applyStaged = async (names, ts, attemptId, rowBytesMax) => {
      for (const name of names) applying.set(name, { ts, attemptId });
      await applyStaged(names, ts, attemptId, rowBytesMax);
      for (const name of names) applying.delete(name);
    };
    mvcc.staged = (name) => {
      const [part, commit] = [staged(name), applying.get(name)];
      if (part === undefined || commit === undefined) return part;
      const writes = new ChunkWrites(part);
      for (let i = 0; i < writes.count; i++)
        note(writes.keyOf(i), writes.valueOf(i), commit.ts, commit.attemptId);
      return part;
    };
  }

  isFence(key: Key): boolean {
    return spanContains(TABLES_SPAN, key) && (this.#fences.has(key) || isFenceKey(key, KEY_MIN));
  }

  keys(): Key[] {
    return [...this.#byKey.keys()];
  }

  valueAt(key: Key, ts: number): Uint8Array | undefined {
    const versions = this.#byKey.get(key) ?? [];
    return versions[countLeading(versions, (version) => version.ts <= ts) - 1]?.value;
  }

  /** Returns the rows of a span at a snapshot, in key order. */
  rowsAt(span: Span, ts: Timestamp): KvRow[] {
    const keys = this.#sortedKeys.slice(this.#placeOf(span.start), this.#placeOf(span.end));
    return keys.flatMap((key) => {
      const value = this.valueAt(key, ts);
      return value === undefined ? [] : { key, value };
    });
  }

  /** Returns the changes of the spans in `(after, upTo]`, ordered by timestamp and key. */
  changesIn(spans: readonly Span[], after: Timestamp, upTo: Timestamp): FeedChange[] {
    const from = countLeading(this.#inOrder, ({ ts }) => ts <= after);
    const changes: FeedChange[] = [];
    for (let i = from; (this.#inOrder[i]?.ts ?? Infinity) <= upTo; i++) {
      const { key, ts, value } = must(this.#inOrder[i]);
      if (spans.some((span) => spanContains(span, key)))
        changes.push({ key, ts, value, old: this.valueAt(key, ts - 1) });
    }
    return changes;
  }

  #placeOf(key: Key): number {
    return countLeading(this.#sortedKeys, (each) => each < key);
  }

  /** Takes the large values that a write keeps from the versions that first had them. */
  #whole(key: Key, value: Uint8Array): Uint8Array {
    const references = referencesOf(key, value);
    const contents = references.map(({ columnId, ts }) => {
      const { values } = must(separated(key, must(this.valueAt(key, ts)), ts, 0));
      return must(values.find(({ reference }) => reference.columnId === columnId)).content;
    });
    return withContents(value, references, contents);
  }

  #note(key: Key, value: Uint8Array | null, ts: Timestamp, attemptId: string): void {
    const versions = this.#byKey.getOrInsert(key, []);
    if (versions.findLast((each) => each.ts <= ts)?.ts === ts) return;
    const version = {
      key,
      ts,
      value: value === null ? undefined : Buffer.from(this.#whole(key, value)),
    };
    if (versions.length === 0) this.#sortedKeys.splice(this.#placeOf(key), 0, key);
    insert(versions, version);
    insert(this.#inOrder, version);
    if ((this.#attemptAt.get(ts) ?? attemptId) !== attemptId)
      reached('feed: two commits were tied');
    this.#attemptAt.set(ts, attemptId);
    for (const listener of this.listeners) listener(key, ts);
  }
}
