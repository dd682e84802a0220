/** The newest write of each key, ascending, out of sorted sources of which later ones hold later writes. */
import { KeyHeap } from '../../src/base/key-heap.ts';
import type { Key } from '../../src/base/span.ts';
import { prefixEnd } from '../../src/base/span.ts';
import { TABLES_SPAN, indexPrefixOf } from '../../src/kv/keyspace.ts';
import { ChunkBuilder } from '../../storage/codec/write-chunk.ts';
import type { Write } from '../protocol/requests.ts';
import { RunSource } from './write-run.ts';

/** A position in one sorted source; `key` undefined at the end. */
export interface WriteSource {
  readonly key: Key | undefined;
  value(): Uint8Array | null;
  advance(): void;
}

/** Each costs a round of the log. */
const CUTS_MAX = 32;
/** Writes of a chunk that are merged one by one: it is made in one turn of the event loop. */
const MERGED_MAX = 10_000;

export function* mergedWrites(sources: readonly WriteSource[]): Generator<Write, void> {
  const heap = new KeyHeap(sources);
  for (let key = heap.top?.key; key !== undefined; key = heap.top?.key) {
    yield { key, value: takeNewest(heap, key) };
  }
}

/**
 * The same as chunks of about `bytesMax`; `end` is where the sources end. A chunk ends with its index, so that no rows of
 * other tables lie between its own: it is stored as it is then, and holds up nobody who writes those.
 */
export function* mergedChunks(
  sources: readonly WriteSource[],
  end: Key,
  bytesMax: number,
): Generator<Buffer, void> {
  const heap = new KeyHeap(sources);
  let cuts = 0;
  for (let key = heap.top?.key; key !== undefined; key = heap.top?.key) {
    const prefix = indexPrefixOf(key);
    const cut = prefix === undefined ? TABLES_SPAN.start : prefixEnd(prefix);
    const until = cuts < CUTS_MAX && key < cut && cut < end ? cut : end;
    yield takeChunk(heap, until, bytesMax);
    if ((heap.top?.key ?? until) >= until) cuts++;
  }
}

function takeChunk(heap: KeyHeap<WriteSource>, end: Key, bytesMax: number): Buffer {
  const chunk = new ChunkBuilder();
  let before: WriteSource | undefined;
  for (let steps = 0; chunk.sizeBytes < bytesMax && steps < MERGED_MAX; steps++) {
    const { top } = heap;
    if (top?.key === undefined || top.key >= end) break;
    // What one run has alone is copied as it lies there.
    if (top === before && top instanceof RunSource && top.isDistinct && top.key !== heap.nextKey) {
      const { nextKey = end } = heap;
      top.takeBelow(nextKey < end ? nextKey : end, chunk);
      heap.settle();
    } else chunk.add(top.key, takeNewest(heap, top.key));
    before = top;
  }
  return chunk.finish();
}

/** Moves all sources past the key. */
function takeNewest(heap: KeyHeap<WriteSource>, key: Key): Uint8Array | null {
  let value: Uint8Array | null = null;
  for (let { top } = heap; top?.key === key; top = heap.top) {
    value = top.value();
    top.advance();
    heap.settle();
  }
  return value;
}
