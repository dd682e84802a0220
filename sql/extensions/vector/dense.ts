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
import { HALF_OVERFLOW, halfBits, halfValues } from './half-floats.ts';
import { extensionType } from '../extension.ts';
import { asBuffer } from '../../../base/bytes.ts';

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

export const HALF: DenseKind = {
  ...extensionType('halfvec', 21),
  name: 'halfvec',
  elementBytes: 2,
  overflow: HALF_OVERFLOW,
  decode(datum) {
    const values = halfValues();
    const elements = newFloats(datum.length / 2);
    for (let i = 0; i < elements.length; i++)
      elements[i] = values[(datum[2 * i] ?? 0) | ((datum[2 * i + 1] ?? 0) << 8)] ?? 0;
    return elements;
  },
  encode(elements) {
    const datum = Buffer.allocUnsafe(2 * elements.length);
    for (let i = 0; i < elements.length; i++)
      datum.writeUInt16LE(halfBits(elements[i] ?? 0), 2 * i);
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
  const elementAt = (bytes: Buffer, at: number): number =>
    elementBytes === 4 ? bytes.readFloatLE(at) : (halfValues()[bytes.readUInt16LE(at)] ?? 0);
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
        const [a, b] = [asBuffer(left), asBuffer(right)];
        for (let at = 0; at < a.length && at < b.length; at += elementBytes) {
          const difference = elementAt(a, at) - elementAt(b, at);
          if (difference !== 0) return Math.sign(difference);
        }
        return Math.sign(a.length - b.length);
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
