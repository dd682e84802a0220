/**
 * The centroids of a vector index. Each vector is in the list of its nearest centroid, so stored keys depend on
 * `nearest`. It uses only operations whose results IEEE 754 defines exactly, and must never change.
 *
 * A centroid is `origin + scale * row`, where the origin is the mean of all centroids and the row has a byte for each
 * dimension. The stored form has the origin and the scales as floats, and then the rows.
 */
import { bytesOfArray, newFloats } from '../../extensions/vector/dense.ts';
import {
  largestDifference,
  loadDifference,
  matrixProducts,
} from '../../extensions/vector/kernels.ts';

const BYTE_MAX = 127;

export class Centroids {
  readonly count: number;
  /** The length of a point. */
  readonly width: number;
  readonly #origin: Float32Array;
  readonly #scales: Float32Array;
  readonly #rows: Int8Array;
  /** The squared distance of each centroid from the origin. */
  readonly #squares: Float64Array;

  /** Without `stored`, there is one centroid at zero. */
  constructor(width: number, stored: Uint8Array = new Uint8Array(5 * width + 4)) {
    const { buffer } = new Uint8Array(stored);
    this.width = width;
    this.count = (stored.length - 4 * width) / (width + 4);
    this.#origin = new Float32Array(buffer, 0, width);
    this.#scales = new Float32Array(buffer, 4 * width, this.count);
    const rows = (this.#rows = new Int8Array(buffer, 4 * (width + this.count)));
    this.#squares = Float64Array.from(this.#scales, (scale, list) => {
      let sum = 0;
      for (let i = list * width; i < (list + 1) * width; i++)
        sum += (rows[i] ?? 0) * (rows[i] ?? 0);
      return sum * scale * scale;
    });
  }

  /** Returns the stored form of centroids at approximately these points. */
  static encode(width: number, points: readonly Float32Array[]): Buffer {
    const origin = meanOf(width, points);
    const scales = Float32Array.from(
      points,
      (point) => largestDifference(point, origin) / BYTE_MAX,
    );
    const rows = new Int8Array(points.length * width);
    for (const [list, point] of points.entries()) {
      const scale = scales[list] ?? 0;
      for (let i = 0; i < width; i++)
        rows[list * width + i] = Math.floor(((point[i] ?? 0) - (origin[i] ?? 0)) / scale + 0.5);
    }
    return Buffer.concat([origin, scales, rows].map(bytesOfArray));
  }

  at(list: number): Float32Array {
    const { width } = this;
    const [origin, rows, scale] = [this.#origin, this.#rows, this.#scales[list] ?? 0];
    const point = newFloats(width);
    for (let i = 0; i < width; i++)
      point[i] = (origin[i] ?? 0) + scale * (rows[list * width + i] ?? 0);
    return point;
  }

  nearest(point: Float32Array): number {
    if (this.count === 1) return 0;
    const unit = loadDifference(point, this.#origin);
    const products = matrixProducts(this.#rows, this.width);
    let best = 0;
    let least = Infinity;
    const [squares, scales] = [this.#squares, this.#scales];
    for (let list = 0; list < squares.length; list++) {
      const score = (squares[list] ?? 0) - 2 * unit * (scales[list] ?? 0) * (products[list] ?? 0);
      if (score < least) {
        best = list;
        least = score;
      }
    }
    return best;
  }

  /** Yields the lists by rising distance from the point, or by falling inner product with it. */
  *ranked(point: Float32Array, byProduct: boolean): IterableIterator<number> {
    const unit = loadDifference(point, byProduct ? newFloats(this.width) : this.#origin);
    const products = matrixProducts(this.#rows, this.width);
    const scores = this.#squares.map((square, list) => {
      const score =
        (byProduct ? 0 : square) - 2 * unit * (this.#scales[list] ?? 0) * (products[list] ?? 0);
      return Number.isFinite(score) ? score : Number.MAX_VALUE;
    });
    // A search takes only the first few, so selection is faster than sorting.
    for (let left = this.count; left > 0; left--) {
      let best = 0;
      for (let list = 1; list < scores.length; list++)
        if ((scores[list] ?? 0) < (scores[best] ?? 0)) best = list;
      scores[best] = Infinity;
      yield best;
    }
  }
}

export function meanOf(width: number, points: readonly Float32Array[]): Float32Array {
  const sums = new Float64Array(width);
  for (const point of points)
    for (let i = 0; i < width; i++) sums[i] = (sums[i] ?? 0) + (point[i] ?? 0);
  const mean = newFloats(width);
  for (let i = 0; i < width; i++) mean[i] = (sums[i] ?? 0) / points.length;
  return mean;
}
