/** Computes the centroids of a vector index, by k-means on a sample of the table. The result is repeatable. */
import { must } from '../../../base/assert.ts';
import type { KvCursor } from '../../../base/kv/kv-txn.ts';
import type { Steps } from '../../../base/steps.ts';
import type { VectorTraining } from '../../catalog/descriptors.ts';
import { MATRIX_BYTES_MAX } from '../../extensions/vector/kernels.ts';
import { MemoryBudget } from '../memory-budget.ts';
import { type ExecPorts, Yielder } from '../operator.ts';
import { scramble } from '../scramble.ts';
import { eachPart } from '../tables/packed-parts.ts';
import { type IndexCodec, codecOf } from '../tables/table-codec.ts';
import { emptyRow } from '../tables/table-writer.ts';
import { Centroids, meanOf } from './centroids.ts';
import { threshold } from '../../../base/thresholds.ts';

/** An index with fewer vectors keeps them in one list. */
export const TRAINING_ROWS_MIN = threshold('training.TRAINING_ROWS_MIN', 1000, 4);
const VECTOR_LISTS_MAX = threshold('training.VECTOR_LISTS_MAX', 4096, 2);
/** Reading a shorter list costs hardly less. */
const LIST_ROWS_MIN = threshold('training.LIST_ROWS_MIN', 100, 2);
const TRAINING_BYTES_MAX = 32 << 20;
const SAMPLES_PER_LIST = threshold('training.SAMPLES_PER_LIST', 32, 2);
const SAMPLES_PER_LIST_MIN = threshold('training.SAMPLES_PER_LIST_MIN', 8, 1);
const BATCHES_MAX = threshold('training.BATCHES_MAX', 3, 1);
const ROUNDS = 6;
/** A list with this many times the points of another takes over that one's centroid. */
const IMBALANCE = 5;
/** How far the halves of a split list move apart, as a fraction of the distance between two of its points. */
const NUDGE = 0.1;

/** Trains on the table rows of `cursor`. Returns undefined if they have too few vectors. */
export function* train(
  cursor: KvCursor,
  index: IndexCodec,
  ports: ExecPorts,
): Steps<VectorTraining | undefined> {
  const { width } = must(index.lists).space;
  const yielder = new Yielder(ports);
  const budget = new MemoryBudget('vector index build', {
    workMemBytes: TRAINING_BYTES_MAX,
    memory: ports.memory,
  });
  try {
    const { points, rows } = yield* sample(cursor, index, budget, yielder);
    const count = Math.floor(
      Math.min(listCountFor(rows, width), points.length / SAMPLES_PER_LIST_MIN.value),
    );
    if (rows < TRAINING_ROWS_MIN.value || count < 2) return undefined;
    const batches = Math.max(1, Math.round(points.length / count / SAMPLES_PER_LIST.value));
    let means = points.slice(0, count);
    for (let round = 1; ; round++) {
      const centroids = new Centroids(width, Centroids.encode(width, means));
      const all = means.map((): Float32Array[] => []);
      // A point attracts its own centroid, and so would stay in a wrong list. Rounds therefore take different points.
      const batch =
        round === ROUNDS ? points : points.filter((_, i) => i % batches === round % batches);
      yield* yielder.each(batch, (point) => all[centroids.nearest(point)]?.push(point));
      const groups = all.filter(({ length }) => length > 0).sort((a, b) => b.length - a.length);
      means = [];
      yield* yielder.each(groups, (group) => means.push(meanOf(width, group)));
      if (round < ROUNDS - 1) splitLargest(means, groups, count);
      if (round < ROUNDS) continue;
      const listRows = Math.ceil(
        (typicalSize(groups.map(({ length }) => length)) * rows) / points.length,
      );
      return {
        width,
        rows,
        listRows,
        centroids: Centroids.encode(width, means).toString('base64'),
      };
    }
  } finally {
    budget.reset();
  }
}

function listCountFor(rows: number, width: number): number {
  return Math.min(
    Math.sqrt(rows),
    rows / LIST_ROWS_MIN.value,
    VECTOR_LISTS_MAX.value,
    MATRIX_BYTES_MAX / width,
  );
}

/** Returns the mean size of the list that a random element is in. */
export function typicalSize(sizes: readonly number[]): number {
  const total = sizes.reduce((sum, size) => sum + size, 0);
  return sizes.reduce((sum, size) => sum + (size * size) / total, 0);
}

/** Counts the vectors, and returns a uniform sample of their points in random order. */
function* sample(
  cursor: KvCursor,
  index: IndexCodec,
  budget: MemoryBudget,
  yielder: Yielder,
): Steps<{ readonly points: Float32Array[]; readonly rows: number }> {
  const lists = must(index.lists);
  const { width } = lists.space;
  const { readPacked } = codecOf(index.table).readerOf(index.ordinals);
  const row = emptyRow(index.table);
  const points: Float32Array[] = [];
  let rows = 0;
  const add = (): void => {
    const [value = null] = index.has(row) ? index.values(row) : [];
    if (value === null) return;
    // This is a shuffle of all rows, of which only the first places are kept.
    const place = scramble(rows) % (rows + 1);
    const grows = points.length === rows && budget.tryAdd(4 * width);
    if (grows || place < points.length) {
      const point = lists.pointOf(value);
      if (point === undefined) {
        if (grows) budget.giveBack(4 * width, 1);
        return;
      }
      if (grows) points.push((points[place] ?? point).slice());
      must(points[place]).set(point);
    }
    rows++;
  };
  yield* eachPart(cursor, (part) =>
    yielder.inParts(part.from, part.to, (from, to) => {
      for (let at = from; at < to; at++) {
        readPacked(part.rows, at, row);
        add();
      }
      return to;
    }),
  );
  return {
    points: points.slice(0, listCountFor(rows, width) * SAMPLES_PER_LIST.value * BATCHES_MAX.value),
    rows,
  };
}

/**
 * Moves the centroids of empty and small lists into the largest lists. In many dimensions, k-means alone leaves a few
 * central lists with many clusters each, and every search would read them. `groups` are sorted by falling size.
 */
function splitLargest(
  means: Float32Array[],
  groups: readonly Float32Array[][],
  count: number,
): void {
  for (let large = 0, small = count - 1; large < small; large++, small--) {
    const group = groups[large] ?? [];
    const [a, b] = group;
    if (!a || !b || group.length < IMBALANCE * (groups[small]?.length ?? 0)) return;
    const mean = must(means[large]);
    const moved = (by: number): Float32Array =>
      mean.map((value, i) => value + by * ((a[i] ?? 0) - (b[i] ?? 0)));
    means[large] = moved(NUDGE);
    means[small < groups.length ? small : means.length] = moved(-NUDGE);
  }
}
