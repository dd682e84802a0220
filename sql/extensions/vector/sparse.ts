/**
 * The type `sparsevec`. A datum consists of little-endian words: the number of dimensions, the ascending positions of
 * the elements that are not zero (from 0), and those elements.
 */
import { SqlError } from '../../errors/sql-error.ts';
import type { BinaryInput } from '../../types/binary-input.ts';
import type { TypeModule } from '../../types/modules/type-module.ts';
import { formatFloat4 } from '../../types/numeric/float-format.ts';
import {
  VECTOR_ELEMENTS_MAX,
  VectorText,
  checkDimensions,
  checkElement,
  checkUnused,
  dataException,
  dimensionsModifier,
  toSortable,
} from './elements.ts';
import { extensionType } from '../extension.ts';

export interface Sparse {
  readonly dimensions: number;
  readonly positions: Int32Array;
  readonly values: Float32Array;
}

type Element = readonly [position: number, value: number];

export function decodeSparse(datum: Uint8Array): Sparse {
  const aligned = Buffer.from(datum);
  const { buffer, byteOffset, length } = aligned;
  const count = (length - 4) / 8;
  return {
    dimensions: aligned.readInt32LE(),
    positions: new Int32Array(buffer, byteOffset + 4, count),
    values: new Float32Array(buffer, byteOffset + 4 + 4 * count, count),
  };
}

/** Checks the elements, and encodes those that are not zero. */
export function encodeSparse(dimensions: number, all: Iterable<Element>): Uint8Array {
  checkDimensions('sparsevec', dimensions);
  const elements: Element[] = [];
  for (const each of all) if (each[1] !== 0) checkCount(elements.push(each));
  const datum = Buffer.allocUnsafe(4 + 8 * elements.length);
  datum.writeInt32LE(dimensions);
  let last = -1;
  for (const [i, [position, value]] of elements.entries()) {
    if (position < 0 || position >= dimensions)
      throw dataException('sparsevec index out of bounds');
    if (position < last) throw dataException('sparsevec indices must be in ascending order');
    if (position === last) throw dataException('sparsevec indices must not contain duplicates');
    datum.writeInt32LE((last = position), 4 + 4 * i);
    datum.writeFloatLE(checkElement('sparsevec', value), 4 + 4 * (elements.length + i));
  }
  return datum;
}

export function elementsOf({ positions, values }: Sparse): Element[] {
  return Array.from(positions, (position, i) => [position, values[i] ?? 0]);
}

function checkCount(count: number): void {
  if (count <= VECTOR_ELEMENTS_MAX) return;
  throw new SqlError(
    '54000',
    `sparsevec cannot have more than ${VECTOR_ELEMENTS_MAX} non-zero elements`,
  );
}

function read(text: string): Uint8Array {
  const tokens = new VectorText('sparsevec', text, '{');
  const elements: Element[] = [];
  if (!tokens.takes('}')) {
    do {
      const position = tokens.integer() - 1;
      tokens.expect(':');
      checkCount(elements.push([position, tokens.element()]));
    } while (tokens.takes(','));
    tokens.expect('}');
  }
  tokens.expect('/', 'Unexpected end of input.');
  const dimensions = tokens.integer();
  tokens.end('Junk after closing.');
  return encodeSparse(
    dimensions,
    elements.sort(([a], [b]) => a - b),
  );
}

function receive(input: BinaryInput): Uint8Array {
  const dimensions = checkDimensions('sparsevec', input.i32());
  const length = input.i32();
  if (length < 0) throw dataException('sparsevec cannot have negative number of elements');
  checkCount(length);
  if (length > dimensions)
    throw new SqlError('54000', 'sparsevec cannot have more elements than dimensions');
  checkUnused(input.i32());
  const elements = Array.from({ length }, () => input.i32()).map((at): Element => [
    at,
    input.f32(),
  ]);
  if (elements.some(([, value]) => value === 0))
    throw dataException('binary representation of sparsevec cannot contain zero values');
  return encodeSparse(dimensions, elements);
}

/**
 * Sorts as the dense form does. The earlier a negative element, the smaller the vector, and the earlier a positive one,
 * the larger. The end counts as a negative infinity, so that a shorter vector comes first.
 */
function sortKey(datum: Uint8Array): Uint8Array {
  const { dimensions, positions, values } = decodeSparse(datum);
  const key = Buffer.allocUnsafe(8 * values.length + 4);
  const words = new Int32Array(key.buffer, key.byteOffset, key.length / 4).fill(dimensions, -1);
  positions.forEach((at, i) => (words[2 * i] = (values[i] ?? 0) < 0 ? at : ~at));
  toSortable(values).forEach((word, i) => (words[2 * i + 1] = word));
  return key.swap32();
}

export const SPARSE_MODULE: TypeModule<Uint8Array> = {
  ...extensionType('sparsevec', 22),
  category: 'U',
  representation: 'bytea',
  modifier: dimensionsModifier('sparsevec', (datum) => decodeSparse(datum).dimensions),
  order: { sortKey },
  read,
  print(datum) {
    const sparse = decodeSparse(datum);
    const texts = elementsOf(sparse).map(([at, value]) => `${at + 1}:${formatFloat4(value)}`);
    return `{${texts.join()}}/${sparse.dimensions}`;
  },
  receive,
  send(datum, writer) {
    const { dimensions, positions } = decodeSparse(datum);
    for (const field of [dimensions, positions.length, 0]) writer.u32(field);
    writer.raw(Buffer.from(datum.subarray(4)).swap32());
  },
};

export const SPARSEVEC = SPARSE_MODULE.type;
