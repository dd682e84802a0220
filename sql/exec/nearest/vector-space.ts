/**
 * Maps the values of a vector index to *points*: arrays of floats whose Euclidean distances resemble the distances of
 * the index's metric. Lists are formed from the points, so this mapping is part of the stored format.
 */
import { HALF, SINGLE, newFloats } from '../../extensions/vector/dense.ts';
import {
  type Metric,
  SPARSE_DISTANCES,
  denseDistances,
  packBits,
  packedDistance,
} from '../../extensions/vector/distances.ts';
import { normalize } from '../../extensions/vector/functions.ts';
import { BLOCK } from '../../extensions/vector/kernels.ts';
import { decodeSparse } from '../../extensions/vector/sparse.ts';
import type { Value } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { scramble } from '../scramble.ts';

/** Sparse vectors and bit strings with more dimensions are hashed into this many. */
const FOLDED_WIDTH = 1024;

export interface VectorSpace {
  readonly metric: Metric;
  /** The length of a point. */
  readonly width: number;
  /** Returns undefined for a value with other dimensions than the index. */
  readonly pointOf: (value: Value) => Float32Array | undefined;
  /** Set if entries hold the whole value, because its distances cannot be estimated from its point. */
  readonly whole: WholeValues | undefined;
}

interface WholeValues {
  readonly encode: (value: Value) => Uint8Array;
  readonly distance: (a: Uint8Array, b: Uint8Array) => number;
}

export function vectorSpaceOf({ oid, modifier: dimensions }: SqlType, metric: Metric): VectorSpace {
  const dense = [SINGLE, HALF].find(({ type }) => type.oid === oid);
  const width = Math.min(Math.ceil(dimensions / BLOCK) * BLOCK, dense ? Infinity : FOLDED_WIDTH);
  const add = (point: Float32Array, position: number, value: number): void => {
    const hash = dimensions > width ? scramble(position) : position;
    point[hash % width] = (point[hash % width] ?? 0) + (hash >>> 31 ? -value : value);
  };
  const unscaled = (value: Value): Float32Array | undefined => {
    const elements = dense?.decode(value as Uint8Array);
    if (elements !== undefined && elements.length !== dimensions) return undefined;
    if (elements?.length === width) return elements;
    const point = newFloats(width);
    if (elements !== undefined) point.set(elements);
    else if (typeof value === 'string') {
      if (value.length !== dimensions) return undefined;
      for (let i = 0; i < dimensions; i++) if (value[i] === '1') add(point, i, 1);
    } else {
      const sparse = decodeSparse(value as Uint8Array);
      if (sparse.dimensions !== dimensions) return undefined;
      sparse.positions.forEach((position, i) => add(point, position, sparse.values[i] ?? 0));
    }
    return point;
  };
  const pointOf: VectorSpace['pointOf'] = (value) => {
    const point = unscaled(value);
    return point && (metric === 'cosine' || metric === 'jaccard') ? normalize(point) : point;
  };
  let whole: WholeValues | undefined;
  if (metric === 'hamming' || metric === 'jaccard') {
    whole = {
      encode: (bits) => packBits(bits as string),
      distance: (a, b) => packedDistance(metric, a, b),
    };
  } else if (dense === undefined || metric === 'l1') {
    const distances = dense ? denseDistances(dense) : SPARSE_DISTANCES;
    whole = { encode: (value) => value as Uint8Array, distance: distances[metric] };
  }
  return { metric, width, pointOf, whole };
}
