/**
 * A k-way merge of sorted write sources. It yields the newest write of each key in ascending order. Later sources hold
 * newer writes.
 */
import { KeyHeap } from '../../../base/collections/key-heap.ts';
import type { Key } from '../../../base/span.ts';
import { prefixEnd, keyAfter, spanContains } from '../../../base/span.ts';
import {
  TABLES_SPAN,
  indexPrefixOf,
  CATALOG_SPAN,
  SYSTEM_SPAN,
  sectionPrefixOf,
} from '../../../base/kv/keyspace.ts';
import { ChunkBuilder } from '../../../storage/codec/write-chunk.ts';
import type { Write } from '../../protocol/requests.ts';
import { RunSource } from './write-run.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A cursor over one sorted source of writes. `key` is undefined at the end. */
export interface WriteSource {
  readonly key: Key | undefined;
  value(): Uint8Array | null;
  advance(): void;
}

/** The maximum number of chunks that end early at an index boundary. Each extra chunk costs a round of replication. */
const CUTS_MAX = threshold('write-merge.CUTS_MAX', 32, 0);
/** This many catalog keys get a chunk each. The others share one with the keys of their kind. */
const SINGLE_KEYS_MAX = threshold('write-merge.SINGLE_KEYS_MAX', 32, 0);
/** The maximum number of merge steps per chunk, because a chunk is built without yielding to the event loop. */
const MERGED_MAX = threshold('write-merge.MERGED_MAX', 10_000, 2);

export function* mergedWrites(sources: readonly WriteSource[]): Generator<Write, void> {
  const heap = new KeyHeap(sources);
  for (let key = heap.top?.key; key !== undefined; key = heap.top?.key) {
    yield { key, value: takeNewest(heap, key) };
  }
}

/**
 * Merges the sources into encoded chunks of about `bytesMax` bytes. `end` is the end key of the sources.
 *
 * A chunk also ends at an index boundary, so that its span contains no rows of other tables. Replicas can then store
 * the chunk as it is, and it does not block the writers of those tables. For the same reason the catalog is divided.
 * One chunk with all its changes would cover every sequence and name, and block their users during the commit.
 *
 * After `CUTS_MAX` cuts, a chunk may cover several indexes and tables. Its readers must consider its whole span.
 */
export function* mergedChunks(
  sources: readonly WriteSource[],
  end: Key,
  bytesMax: number,
): Generator<Buffer, void> {
  const heap = new KeyHeap(sources);
  let cuts = 0;
  let catalogChunks = 0;
  for (let key = heap.top?.key; key !== undefined; key = heap.top?.key) {
    if (key >= SYSTEM_SPAN.start && key < TABLES_SPAN.start) {
      const isAlone = spanContains(CATALOG_SPAN, key) && catalogChunks++ < SINGLE_KEYS_MAX.value;
      const next = isAlone ? keyAfter(key) : prefixEnd(sectionPrefixOf(key));
      yield takeChunk(heap, next < end ? next : end, bytesMax);
      continue;
    }
    const prefix = indexPrefixOf(key);
    const cut = prefix === undefined ? end : prefixEnd(prefix);
    const until = cuts < CUTS_MAX.value && key < cut && cut < end ? cut : end;
    yield takeChunk(heap, until, bytesMax);
    if ((heap.top?.key ?? until) >= until) cuts++;
  }
}

function takeChunk(heap: KeyHeap<WriteSource>, end: Key, bytesMax: number): Buffer {
  const chunk = new ChunkBuilder();
  let before: WriteSource | undefined;
  for (let steps = 0; chunk.sizeBytes < bytesMax && steps < MERGED_MAX.value; steps++) {
    const { top } = heap;
    if (top?.key === undefined || top.key >= end) break;
    // A stretch of keys that only one run has is copied in bulk, without decoding.
    if (top === before && top instanceof RunSource && top.isDistinct && top.key !== heap.nextKey) {
      const { nextKey = end } = heap;
      top.takeBelow(nextKey < end ? nextKey : end, chunk);
      heap.settle();
    } else chunk.add(top.key, takeNewest(heap, top.key));
    before = top;
  }
  return chunk.finish();
}

/** Advances all sources past the key, and returns its newest value. */
function takeNewest(heap: KeyHeap<WriteSource>, key: Key): Uint8Array | null {
  let value: Uint8Array | null = null;
  for (let { top } = heap; top?.key === key; top = heap.top) {
    value = top.value();
    top.advance();
    heap.settle();
  }
  return value;
}
