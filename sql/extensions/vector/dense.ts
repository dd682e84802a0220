/** The types `vector` and `halfvec`. A datum is its elements, as little-endian floats of four or two bytes. */
import type { TypeModule } from '../../types/modules/type-module.ts';
import { formatFloat4 } from '../../types/numeric/float-format.ts';
import type { SqlType } from '../../types/sql-type.ts';
import {
  VectorText,
  checkDimensions,
  checkElement,
  checkUnused,
  dimensionsModifier,
  elementOutOfRange,
  toSortable,
} from './elements.ts';
import { extensionType } from '../extension.ts';

export interface DenseKind {
  readonly name: 'vector' | 'halfvec';
  readonly type: SqlType<Uint8Array>;
  readonly arrayOid: number;
  readonly elementBytes: 2 | 4;
  /** The smallest magnitude of a single-precision number that the type cannot hold. */
  readonly overflow: number;
  /** Returns the elements in a new array. */
  decode(this: void, datum: Uint8Array): Float32Array;
  /** Rounds elements that are in range. The result may share their memory. */
  encode(this: void, elements: Float32Array): Uint8Array;
}

export function bytesOfArray({ buffer, byteOffset, byteLength }: ArrayBufferView): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

/** Allocates from Node's pool of buffers, which is several times faster than a new `ArrayBuffer`. */
export function newFloats(count: number): Float32Array {
  const { buffer, byteOffset } = Buffer.allocUnsafe(4 * count);
  return new Float32Array(buffer, byteOffset, count).fill(0);
}

export const SINGLE: DenseKind = {
  ...extensionType('vector', 20),
  name: 'vector',
  elementBytes: 4,
  overflow: Infinity,
  decode(datum) {
    const { buffer, byteOffset, length } = Buffer.from(datum);
    return new Float32Array(buffer, byteOffset, length / 4);
  },
  encode: bytesOfArray,
};

/** The smallest magnitude that half precision rounds to infinity. */
const HALF_OVERFLOW = 65_520;

/** Unlike a `Float16Array`, a view can start at an odd offset. */
function viewOf({ buffer, byteOffset, byteLength }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, byteLength);
}

export const HALF: DenseKind = {
  ...extensionType('halfvec', 21),
  name: 'halfvec',
  elementBytes: 2,
  overflow: HALF_OVERFLOW,
  decode(datum) {
    const view = viewOf(datum);
    const elements = newFloats(datum.length / 2);
    for (let i = 0; i < elements.length; i++) elements[i] = view.getFloat16(2 * i, true);
    return elements;
  },
  encode(elements) {
    const datum = Buffer.allocUnsafe(2 * elements.length);
    const view = viewOf(datum);
    for (let i = 0; i < elements.length; i++) view.setFloat16(2 * i, elements[i] ?? 0, true);
    return datum;
  },
};

/** Encodes elements that come from another type. */
export function checkedDense(
  { name, overflow, encode }: DenseKind,
  elements: Float32Array,
): Uint8Array {
  checkDimensions(name, elements.length);
  for (const value of elements) {
    if (Math.abs(checkElement(name, value)) >= overflow)
      throw elementOutOfRange(name, formatFloat4(value));
  }
  return encode(elements);
}

function read({ name, overflow, encode }: DenseKind, text: string): Uint8Array {
  const tokens = new VectorText(name, text, '[');
  if (tokens.takes(']')) checkDimensions(name, 0);
  const numbers: number[] = [];
  do checkDimensions(name, numbers.push(tokens.element(overflow)));
  while (tokens.takes(','));
  tokens.expect(']');
  tokens.end('Junk after closing right brace.');
  const elements = newFloats(numbers.length);
  elements.set(numbers);
  return encode(elements);
}

export function denseModule(kind: DenseKind): TypeModule<Uint8Array> {
  const { name, type, arrayOid, elementBytes, decode } = kind;
  const elementAt = (view: DataView, at: number): number =>
    elementBytes === 4 ? view.getFloat32(at, true) : view.getFloat16(at, true);
  const swapped = (bytes: Uint8Array): Buffer =>
    Buffer.from(bytes)[elementBytes === 4 ? 'swap32' : 'swap16']();
  return {
    type,
    name,
    arrayOid,
    category: 'U',
    representation: 'bytea',
    modifier: dimensionsModifier(name, (datum) => datum.length / elementBytes),
    order: {
      sortKey: (datum) => bytesOfArray(toSortable(decode(datum))).swap32(),
      compare(left, right) {
        const [a, b] = [viewOf(left), viewOf(right)];
        for (let at = 0; at < left.length && at < right.length; at += elementBytes) {
          const difference = elementAt(a, at) - elementAt(b, at);
          if (difference !== 0) return Math.sign(difference);
        }
        return Math.sign(left.length - right.length);
      },
    },
    read: (text) => read(kind, text),
    print: (datum) => `[${Array.from(decode(datum), (value) => formatFloat4(value)).join()}]`,
    receive(input) {
      const count = checkDimensions(name, input.i16());
      checkUnused(input.i16());
      return checkedDense(kind, decode(swapped(input.bytes(count * elementBytes))));
    },
    send(datum, writer) {
      writer.u32((datum.length / elementBytes) << 16);
      writer.raw(swapped(datum));
    },
  };
}
