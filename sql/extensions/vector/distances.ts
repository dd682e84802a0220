/** The distances between vectors, and between bit strings. Sums have single precision, as in pgvector. */
import { type DenseKind, SINGLE, bytesOfArray } from './dense.ts';
import { checkSameDimensions, dataException } from './elements.ts';
import { floatCosine, floatSum } from './kernels.ts';
import { decodeSparse } from './sparse.ts';

/** The operator of each metric. The metrics are named as in the operator classes. */
export const METRIC_OPERATORS = {
  l2: '<->',
  ip: '<#>',
  cosine: '<=>',
  l1: '<+>',
  hamming: '<~>',
  jaccard: '<%>',
} as const;

export type Metric = keyof typeof METRIC_OPERATORS;

type Distance = (a: Uint8Array, b: Uint8Array) => number;
export type Distances = Readonly<Record<'l2' | 'ip' | 'cosine' | 'l1' | 'squared', Distance>>;

function cosineDistance(cosine: number): number {
  return 1 - Math.max(-1, Math.min(1, cosine));
}

export function denseDistances(kind: DenseKind): Distances {
  const singles = (datum: Uint8Array): Uint8Array =>
    kind === SINGLE ? datum : bytesOfArray(kind.decode(datum));
  const checked =
    (distance: Distance): Distance =>
    (a, b) => {
      checkSameDimensions(kind.name, a.length / kind.elementBytes, b.length / kind.elementBytes);
      return distance(singles(a), singles(b));
    };
  return {
    squared: checked((a, b) => floatSum('squares', a, b)),
    l2: checked((a, b) => Math.sqrt(floatSum('squares', a, b))),
    ip: checked((a, b) => -floatSum('product', a, b)),
    cosine: checked((a, b) => cosineDistance(floatCosine(a, b))),
    l1: checked((a, b) => floatSum('differences', a, b)),
  };
}

/** Returns the sum of `term` over the positions at which either vector has an element. */
function sparseSum(term: (x: number, y: number) => number): Distance {
  return (left, right) => {
    const [a, b] = [decodeSparse(left), decodeSparse(right)];
    checkSameDimensions('sparsevec', a.dimensions, b.dimensions);
    let sum = 0;
    for (let i = 0, j = 0; i < a.values.length || j < b.values.length;) {
      const order = (a.positions[i] ?? a.dimensions) - (b.positions[j] ?? b.dimensions);
      const x = order <= 0 ? (a.values[i++] ?? 0) : 0;
      const y = order >= 0 ? (b.values[j++] ?? 0) : 0;
      sum = Math.fround(sum + Math.fround(term(x, y)));
    }
    return sum;
  };
}

const product = sparseSum((x, y) => x * y);
const squared = sparseSum((x, y) => Math.fround(x - y) * Math.fround(x - y));

export const SPARSE_DISTANCES: Distances = {
  squared,
  l2: (a, b) => Math.sqrt(squared(a, b)),
  ip: (a, b) => -product(a, b),
  cosine: (a, b) => cosineDistance(product(a, b) / Math.sqrt(product(a, a) * product(b, b))),
  l1: sparseSum((x, y) => Math.abs(x - y)),
};

/** Packs a string of `0` and `1` into bytes. */
export function packBits(bits: string): Uint8Array {
  const bytes = Buffer.allocUnsafe((bits.length + 7) >> 3).fill(0);
  for (let i = 0; i < bits.length; i++)
    bytes[i >> 3] = ((bytes[i >> 3] ?? 0) << 1) | (bits.charCodeAt(i) & 1);
  return bytes;
}

const ONES = Uint8Array.from(
  { length: 256 },
  (_, byte) => byte.toString(2).replaceAll('0', '').length,
);

/** Returns the Hamming or Jaccard distance of two results of `packBits`. */
export function packedDistance(metric: Metric, a: Uint8Array, b: Uint8Array): number {
  let both = 0;
  let either = 0;
  for (let i = 0; i < a.length; i++) {
    both += ONES[(a[i] ?? 0) & (b[i] ?? 0)] ?? 0;
    either += ONES[(a[i] ?? 0) | (b[i] ?? 0)] ?? 0;
  }
  if (metric === 'hamming') return either - both;
  return both === 0 ? 1 : 1 - both / either;
}

export function bitDistance(metric: Metric, a: string, b: string): number {
  if (a.length !== b.length)
    throw dataException(`different bit lengths ${a.length} and ${b.length}`);
  return packedDistance(metric, packBits(a), packBits(b));
}
