/**
 * Compresses a point to four bits per dimension, and estimates distances from that code.
 *
 * A code describes the *residual*, which is the point minus its centroid. It has two floats, the step between two of
 * the 16 levels and the residual's length, and then the levels in the layout of kernels.wat. Each dimension has its own
 * fixed offset (a dither). Rounding errors are therefore independent, even for vectors with many equal elements, and
 * the error of an inner product has a known standard deviation.
 */
import { lazy } from '../../../base/lazy.ts';
import { newFloats } from '../../extensions/vector/dense.ts';
import type { Metric } from '../../extensions/vector/distances.ts';
import {
  BLOCK,
  codeProduct,
  largestDifference,
  loadCodes,
  loadDifference,
  loadedProduct,
} from '../../extensions/vector/kernels.ts';
import { scramble } from '../scramble.ts';

const HEAD_BYTES = 8;
const MIDDLE_LEVEL = 7.5;
const WIDTH_MAX = 4096;
/** Two standard deviations of a rounding error, in steps. */
const MARGIN = 2 / Math.sqrt(12);
/** Allows for the rounding of the exact distance, which has single precision. */
const ROUNDING = 1e-6;

/** The level that stands for zero in each dimension. */
const zeroLevels = lazy(() =>
  new Float32Array(WIDTH_MAX).map((_, i) => 7 + ((scramble(i + 1) & 255) + 0.5) / 256),
);

export function encodeResidual(point: Float32Array, centroid: Float32Array): Buffer {
  const zeros = zeroLevels();
  const step = largestDifference(point, centroid) / MIDDLE_LEVEL;
  const scale = 1 / step;
  const code = Buffer.allocUnsafe(HEAD_BYTES + point.length / 2).fill(0);
  let square = 0;
  for (let i = 0; i < point.length; i++) {
    const residual = (point[i] ?? 0) - (centroid[i] ?? 0);
    square += residual * residual;
    const level = (residual * scale + (zeros[i] ?? 0) + 0.5) & 15;
    const at = HEAD_BYTES + ((i & -BLOCK) >> 1) + 2 * (i & 7) + ((i >> 4) & 1);
    code[at] = (code[at] ?? 0) | (level << ((i & 8) >> 1));
  }
  code.writeFloatLE(step, 0);
  code.writeFloatLE(Math.sqrt(square), 4);
  return code;
}

/** An interval that probably contains a distance. */
export interface Estimate {
  low: number;
  high: number;
}

/** Estimates the distance of the code between two offsets. */
export type Estimator = (start: number, end: number, out: Estimate) => void;

/** Returns an estimator for the codes in `bytes`, which belong to one centroid. It is valid until the next wait. */
export function residualEstimator(
  metric: Metric,
  query: Float32Array,
  centroid: Float32Array,
  bytes: Buffer,
): Estimator {
  const origin = metric === 'ip' ? newFloats(query.length) : centroid;
  let square = 0;
  let product = 0;
  for (let i = 0; i < query.length; i++) {
    const difference = (query[i] ?? 0) - (origin[i] ?? 0);
    square += difference * difference;
    product += difference * (centroid[i] ?? 0);
  }
  const unit = loadDifference(query, origin);
  const zero = loadedProduct(zeroLevels(), query.length);
  const margin = MARGIN * Math.sqrt(square);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  loadCodes(bytes);
  return (start, end, out) => {
    const step = view.getFloat32(start, true);
    const length = view.getFloat32(start + 4, true);
    const along = step * unit * (codeProduct(start + HEAD_BYTES, end) - zero);
    // Half the squared distance of two unit vectors is their cosine distance.
    const middle = metric === 'ip' ? -product - along : (square + length * length) / 2 - along;
    const error = margin * step + ROUNDING * (metric === 'cosine' ? 1 : Math.abs(middle));
    out.low = metric === 'l2' ? Math.sqrt(2 * Math.max(0, middle - error)) : middle - error;
    out.high = metric === 'l2' ? Math.sqrt(2 * Math.max(0, middle + error)) : middle + error;
  };
}
