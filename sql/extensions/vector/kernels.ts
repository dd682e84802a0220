/**
 * Calls the SIMD loops of kernels.wat. All callers share the module's fixed memory, so nothing that was loaded into it
 * may be relied on after a wait.
 */
import { lazy } from '../../../base/lazy.ts';
import assembled from './data/vector-kernels.json' with { type: 'json' };
import { threshold } from '../../../base/thresholds.ts';

type FloatLoop = 'product' | 'squares' | 'differences';

interface Exports extends Record<FloatLoop, (a: number, b: number, bytes: number) => number> {
  readonly memory: { readonly buffer: ArrayBuffer };
  byteProducts(words: number, rows: number, width: number, count: number, out: number): void;
  nibbleProduct(words: number, codes: number, end: number): number;
}

/** TypeScript declares this global only in its library for browsers. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Exports };
};

/** The integer loops take arrays whose length is a multiple of this. */
export const BLOCK = 32;
export const MATRIX_BYTES_MAX = 1 << 20;
export const CODE_BYTES_MAX = threshold('kernels.CODE_BYTES_MAX', 512 << 10, 64);
/** The largest magnitude of a word. With 4,000 dimensions, its products with bytes still add up to less than 2^31. */
const WORD_MAX = 4095;

/** The addresses of the areas of the memory. */
const LEFT = 0;
const RIGHT = 64 << 10;
const CODES = 512 << 10;
const MATRIX = 1 << 20;

const kernels = lazy(() => {
  const module = new WebAssembly.Module(Buffer.from(assembled.data.base64, 'base64'));
  const loops = new WebAssembly.Instance(module).exports;
  const { buffer } = loops.memory;
  return {
    loops,
    bytes: new Uint8Array(buffer),
    words: new Int16Array(buffer, LEFT),
    products: new Int32Array(buffer, RIGHT),
  };
});

/** Loads two arrays of little-endian floats, padded with zeros. Returns their padded size. */
function loadFloats(a: Uint8Array, b: Uint8Array): number {
  const { bytes } = kernels();
  bytes.set(a, LEFT);
  bytes.set(b, RIGHT);
  let size = a.length;
  for (; size % 16 !== 0; size++) bytes[LEFT + size] = bytes[RIGHT + size] = 0;
  return size;
}

export function floatSum(loop: FloatLoop, a: Uint8Array, b: Uint8Array): number {
  return kernels().loops[loop](LEFT, RIGHT, loadFloats(a, b));
}

export function floatCosine(a: Uint8Array, b: Uint8Array): number {
  const { product } = kernels().loops;
  const size = loadFloats(a, b);
  return (
    product(LEFT, RIGHT, size) / Math.sqrt(product(LEFT, LEFT, size) * product(RIGHT, RIGHT, size))
  );
}

/** Loads `point - origin` as the 16-bit operand of the integer loops. Returns the value of one unit of it. */
export function loadDifference(point: Float32Array, origin: Float32Array): number {
  const { words } = kernels();
  const unit = largestDifference(point, origin) / WORD_MAX;
  const scale = 1 / unit;
  for (let i = 0; i < point.length; i++)
    words[i] = Math.floor(((point[i] ?? 0) - (origin[i] ?? 0)) * scale + 0.5);
  return unit;
}

export function largestDifference(point: Float32Array, origin: Float32Array): number {
  let largest = 0;
  for (let i = 0; i < point.length; i++) {
    const size = Math.abs((point[i] ?? 0) - (origin[i] ?? 0));
    if (size > largest) largest = size;
  }
  return largest;
}

let loadedMatrix: Int8Array | undefined;

/** Multiplies each row of an immutable matrix by the loaded operand. The result is valid until the next call here. */
export function matrixProducts(matrix: Int8Array, width: number): Int32Array {
  const { loops, bytes, products } = kernels();
  if (matrix !== loadedMatrix) bytes.set((loadedMatrix = matrix), MATRIX);
  loops.byteProducts(LEFT, MATRIX, width, matrix.length / width, RIGHT);
  return products;
}

export function loadCodes(codes: Uint8Array): void {
  kernels().bytes.set(codes, CODES);
}

/** Multiplies the 4-bit codes between two offsets of the loaded codes by the loaded operand. */
export function codeProduct(start: number, end: number): number {
  return kernels().loops.nibbleProduct(LEFT, CODES + start, CODES + end);
}

/** Returns the inner product of the loaded operand and an array. */
export function loadedProduct(other: Float32Array, width: number): number {
  const { words } = kernels();
  let sum = 0;
  for (let i = 0; i < width; i++) sum += (words[i] ?? 0) * (other[i] ?? 0);
  return sum;
}
