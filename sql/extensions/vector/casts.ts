/** The casts between the three vector types, and between them and arrays of numbers. */
import { SqlError } from '../../errors/sql-error.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { ModuleCast } from '../../types/modules/type-module.ts';
import { type Decimal, decimalToNumber } from '../../types/numeric/decimal.ts';
import { HALF, SINGLE, checkedDense } from './dense.ts';
import { type VectorName, checkDimensions, dataException } from './elements.ts';
import { decodeSparse, elementsOf, encodeSparse } from './sparse.ts';

function floatsOfArray(datum: Datum): Float32Array {
  const { lengths, elements } = datum as ArrayValue<number | Decimal | null>;
  if (lengths.length > 1) throw dataException('array must be 1-D');
  return new Float32Array(
    elements.map((each) => {
      if (each === null) throw new SqlError('22004', 'array must not contain nulls');
      return typeof each === 'number' ? each : decimalToNumber(each);
    }),
  );
}

const SOURCES: Readonly<Record<string, (datum: Datum, target: VectorName) => Float32Array>> = {
  _int4: floatsOfArray,
  _float4: floatsOfArray,
  _float8: floatsOfArray,
  _numeric: floatsOfArray,
  vector: (datum) => SINGLE.decode(datum as Uint8Array),
  halfvec: (datum) => HALF.decode(datum as Uint8Array),
  sparsevec(datum, target) {
    const sparse = decodeSparse(datum as Uint8Array);
    const floats = new Float32Array(checkDimensions(target, sparse.dimensions));
    for (const [at, value] of elementsOf(sparse)) floats[at] = value;
    return floats;
  },
};

const IMPLICIT = ['vector halfvec', 'vector sparsevec', 'halfvec sparsevec', 'vector _float4'];

function cast(from: string, to: string, convert: (datum: Datum) => Datum): ModuleCast {
  return {
    from,
    to,
    convert,
    context: IMPLICIT.includes(`${from} ${to}`) ? 'implicit' : 'assignment',
  };
}

/** Returns the casts to a type, and its cast to `real[]`. */
export function castsOf(name: VectorName): ModuleCast[] {
  const kind = [SINGLE, HALF].find((each) => each.name === name);
  const encode = (floats: Float32Array): Uint8Array =>
    kind === undefined ? encodeSparse(floats.length, floats.entries()) : checkedDense(kind, floats);
  return Object.entries(SOURCES).flatMap(([from, floatsOf]) => {
    if (from !== name) return cast(from, name, (datum) => encode(floatsOf(datum, name)));
    return kind === undefined
      ? []
      : cast(name, '_float4', (datum) => listArray([...floatsOf(datum, name)]));
  });
}
