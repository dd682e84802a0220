/** What the three vector types share: the checks of elements and dimensions, and the reader of their text formats. */
import {
  SqlError,
  invalidParameterValue,
  invalidTextRepresentation,
} from '../../errors/sql-error.ts';
import { type Modifier, onlyNumber } from '../../types/modules/type-module.ts';

export type VectorName = 'vector' | 'halfvec' | 'sparsevec';

/** The most elements that a value stores. A sparse vector stores only those that are not zero. */
export const VECTOR_ELEMENTS_MAX = 16_000;
const SPARSE_DIMENSIONS_MAX = 1_000_000_000;

export function dataException(message: string): SqlError {
  return new SqlError('22000', message);
}

export function elementOutOfRange(name: VectorName, text: string): SqlError {
  return new SqlError('22003', `"${text}" is out of range for type ${name}`);
}

function dimensionsMax(name: VectorName): number {
  return name === 'sparsevec' ? SPARSE_DIMENSIONS_MAX : VECTOR_ELEMENTS_MAX;
}

export function checkDimensions(name: VectorName, count: number): number {
  if (count < 1) throw dataException(`${name} must have at least 1 dimension`);
  if (count <= dimensionsMax(name)) return count;
  throw new SqlError('54000', `${name} cannot have more than ${dimensionsMax(name)} dimensions`);
}

export function checkSameDimensions(name: VectorName, a: number, b: number): void {
  if (a !== b) throw dataException(`different ${name} dimensions ${a} and ${b}`);
}

export function checkElement(name: VectorName, value: number): number {
  if (Number.isFinite(value)) return value;
  throw dataException(`${Number.isNaN(value) ? 'NaN' : 'infinite value'} not allowed in ${name}`);
}

export function checkUnused(field: number): void {
  if (field !== 0) throw dataException(`expected unused to be 0, not ${field}`);
}

export function dimensionsModifier(
  name: VectorName,
  dimensionsOf: (datum: Uint8Array) => number,
): Modifier<Uint8Array> {
  return {
    parse(numbers) {
      const count = onlyNumber(numbers);
      if (count >= 1 && count <= dimensionsMax(name)) return count;
      const limit = count < 1 ? 'must be at least 1' : `cannot exceed ${dimensionsMax(name)}`;
      throw invalidParameterValue(`dimensions for type ${name} ${limit}`);
    },
    format: (count) => `${name}(${count})`,
    fit(datum, count) {
      if (dimensionsOf(datum) === count) return datum;
      throw dataException(`expected ${count} dimensions, not ${dimensionsOf(datum)}`);
    },
  };
}

/** Changes floats in place to words whose unsigned order is that of the numbers. */
export function toSortable({ buffer, byteOffset, length }: Float32Array): Int32Array {
  const words = new Int32Array(buffer, byteOffset, length);
  for (let i = 0; i < length; i++) {
    const bits = words[i] ?? 0;
    // Both zeros get the same word.
    words[i] = bits < 0 ? -bits : bits ^ 0x8000_0000;
  }
  return words;
}

const DECIMAL = /[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?/iy;
const NOT_FINITE = /[+-]?(?:nan|inf)/iy;
const INTEGER = /[+-]?\d+/y;

/** Reads the tokens of a vector's text, and skips the white space before each. */
export class VectorText {
  readonly #name: VectorName;
  readonly #text: string;
  #at = 0;

  constructor(name: VectorName, text: string, opening: string) {
    this.#name = name;
    this.#text = text;
    this.expect(opening, `Vector contents must start with "${opening}".`);
  }

  takes(symbol: string): boolean {
    if (this.#text[this.#skipSpace()] !== symbol) return false;
    this.#at++;
    return true;
  }

  expect(symbol: string, detail?: string): void {
    if (!this.takes(symbol)) this.#fail(detail);
  }

  end(detail: string): void {
    if (this.#skipSpace() < this.#text.length) this.#fail(detail);
  }

  integer(): number {
    return Number(this.#match(INTEGER) ?? this.#fail());
  }

  /** Reads an element, whose magnitude must be below `limit`. */
  element(limit = Infinity): number {
    const text = this.#match(DECIMAL);
    if (text === undefined) {
      const word = this.#match(NOT_FINITE) ?? this.#fail();
      return checkElement(this.#name, /nan/i.test(word) ? NaN : Infinity);
    }
    const value = Math.fround(Number(text));
    const vanishes = value === 0 && this.#name === 'sparsevec' && /^[^e]*[1-9]/i.test(text);
    if (vanishes || Math.abs(value) >= limit) throw elementOutOfRange(this.#name, text);
    return value;
  }

  #match(pattern: RegExp): string | undefined {
    const start = (pattern.lastIndex = this.#skipSpace());
    if (!pattern.test(this.#text)) return undefined;
    this.#at = pattern.lastIndex;
    return this.#text.slice(start, this.#at);
  }

  #skipSpace(): number {
    for (; ; this.#at++) {
      const code = this.#text.charCodeAt(this.#at);
      if (code !== 32 && !(code >= 9 && code <= 13)) return this.#at;
    }
  }

  #fail(detail?: string): never {
    const error = invalidTextRepresentation(this.#name, this.#text);
    throw detail === undefined ? error : error.with({ detail });
  }
}
