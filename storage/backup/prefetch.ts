/** Overlaps the reads of a sequence, with a bound on their number and on their memory. */
import { threshold } from '../../base/thresholds.ts';

const READS_MAX = threshold('prefetch.READS_MAX', 8, 1);
const BYTES_MAX = threshold('prefetch.BYTES_MAX', 4 << 20, 500);

/** Yields the result of `load` for each item, in order. A single item may be larger than the memory bound. */
export async function* prefetch<Item, Result>(
  items: Iterable<Item> | AsyncIterable<Item>,
  load: (item: Item) => Promise<Result>,
  sizeOf: (item: Item) => number = () => 0,
): AsyncGenerator<Result, void> {
  const pending: { readonly result: Promise<Result>; readonly size: number }[] = [];
  let bytes = 0;
  for await (const item of items) {
    const [result, size] = [load(item), sizeOf(item)];
    // A failure is reported when its turn comes, or never if the consumer stops earlier.
    result.catch(() => undefined);
    pending.push({ result, size });
    bytes += size;
    while (pending.length >= READS_MAX.value || bytes >= BYTES_MAX.value) {
      const first = pending.shift();
      if (first === undefined) break;
      bytes -= first.size;
      yield await first.result;
    }
  }
  for (const { result } of pending) yield await result;
}

/** Runs `work` for each item, a few at a time. */
export async function forEachAtOnce<Item>(
  items: Iterable<Item> | AsyncIterable<Item>,
  work: (item: Item) => Promise<unknown>,
  sizeOf?: (item: Item) => number,
): Promise<void> {
  const results = prefetch(items, work, sizeOf);
  while ((await results.next()).done !== true);
}
