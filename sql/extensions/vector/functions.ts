/** The operators, functions and aggregates of pgvector. */
import { SqlError } from '../../errors/sql-error.ts';
import {
  type AggregateEntry,
  aggregate,
  folding,
} from '../../functions/aggregates/aggregate-steps.ts';
import { type FunctionEntry, entry } from '../../functions/function-entry.ts';
import type { ExtensionRoutines } from '../extension.ts';
import {
  type InfixOperator,
  functionOfOperator,
  infix,
} from '../../functions/operators/operator-entry.ts';
import { BIT } from '../../types/modules/bit-string.ts';
import { FLOAT8, INT4, type SqlType } from '../../types/sql-type.ts';
import { type DenseKind, HALF, SINGLE, bytesOfArray, checkedDense } from './dense.ts';
import {
  type Distances,
  METRIC_OPERATORS,
  SPARSE_DISTANCES,
  bitDistance,
  denseDistances,
} from './distances.ts';
import { checkDimensions, checkSameDimensions, dataException } from './elements.ts';
import { SPARSEVEC, decodeSparse, elementsOf, encodeSparse } from './sparse.ts';

type Combine = (a: Uint8Array, b: Uint8Array) => Uint8Array;
type NamedOperator = readonly [functionName: string, operator: InfixOperator];

export function normOf(elements: Float32Array): number {
  let sum = 0;
  for (let i = 0; i < elements.length; i++) sum += (elements[i] ?? 0) * (elements[i] ?? 0);
  return Math.sqrt(sum);
}

/** Scales the elements to length 1 in place, unless all are zero. */
export function normalize(elements: Float32Array): Float32Array {
  const norm = normOf(elements);
  for (let i = 0; i < elements.length; i++)
    elements[i] = norm === 0 ? 0 : (elements[i] ?? 0) / norm;
  return elements;
}

function elementwise(kind: DenseKind, symbol: '+' | '-' | '*'): Combine {
  const outOfRange = (how: string): SqlError => new SqlError('22003', `value out of range: ${how}`);
  return (left, right) => {
    const [a, b] = [kind.decode(left), kind.decode(right)];
    checkSameDimensions(kind.name, a.length, b.length);
    const sign = symbol === '-' ? -1 : 1;
    const result = kind.encode(
      a.map((x, i) => (symbol === '*' ? x * (b[i] ?? 0) : x + sign * (b[i] ?? 0))),
    );
    kind.decode(result).forEach((value, i) => {
      if (!Number.isFinite(value)) throw outOfRange('overflow');
      if (symbol === '*' && value === 0 && a[i] !== 0 && b[i] !== 0) throw outOfRange('underflow');
    });
    return result;
  };
}

function arithmetic(kind: DenseKind): NamedOperator[] {
  const { name, type, elementBytes } = kind;
  const types = [type, type, type] as const;
  const concatenate: Combine = (a, b) => {
    checkDimensions(name, (a.length + b.length) / elementBytes);
    return Buffer.concat([a, b]);
  };
  return [
    [`${name}_add`, infix('+', types, elementwise(kind, '+'))],
    [`${name}_sub`, infix('-', types, elementwise(kind, '-'))],
    [`${name}_mul`, infix('*', types, elementwise(kind, '*'))],
    [`${name}_concat`, infix('||', types, concatenate)],
  ];
}

function denseFunctions({ name, type, elementBytes, decode, encode }: DenseKind): FunctionEntry[] {
  return [
    entry('vector_dims', [type], INT4, (datum) => datum.length / elementBytes),
    entry(name === 'vector' ? 'vector_norm' : 'l2_norm', [type], FLOAT8, (datum) =>
      normOf(decode(datum)),
    ),
    entry('l2_normalize', [type], type, (datum) => encode(normalize(decode(datum)))),
    entry('binary_quantize', [type], BIT, (datum) =>
      Array.from(decode(datum), (value) => (value > 0 ? '1' : '0')).join(''),
    ),
    entry('subvector', [type, INT4, INT4], type, (datum, start, count) => {
      const [from, to] = [start, start + count].map((at) => Math.max(0, at - 1) * elementBytes);
      const part = datum.subarray(from, to);
      checkDimensions(name, part.length / elementBytes);
      return part;
    }),
  ];
}

/** The state of `avg`. `sums` has a double for each dimension, as bytes because partial states travel as datums. */
interface Average {
  count: number;
  sums: Uint8Array | null;
}

function sumsOf({ sums }: Average): Float64Array {
  return new Float64Array(new Uint8Array(sums ?? []).buffer);
}

function addTo(state: Average, addends: Float32Array | Float64Array, count: number): Average {
  if (count === 0) return state;
  const sums = state.sums === null ? new Float64Array(addends.length).fill(-0) : sumsOf(state);
  if (sums.length !== addends.length)
    throw dataException(`expected ${sums.length} dimensions, not ${addends.length}`);
  for (let i = 0; i < sums.length; i++) sums[i] = (sums[i] ?? 0) + (addends[i] ?? 0);
  state.count += count;
  state.sums = bytesOfArray(sums);
  return state;
}

function denseAggregates(kind: DenseKind): AggregateEntry[] {
  const { type } = kind;
  return [
    aggregate('sum', [type], type, folding(elementwise(kind, '+'))),
    aggregate('avg', [type], type, {
      init: (): Average => ({ count: 0, sums: null }),
      step: (state: Average, datum: Uint8Array) => addTo(state, kind.decode(datum), 1),
      merge: (state: Average, other: Average) => addTo(state, sumsOf(other), other.count),
      final: (state: Average) =>
        state.sums &&
        checkedDense(
          kind,
          Float32Array.from(sumsOf(state), (sum) => sum / state.count),
        ),
    }),
  ];
}

export function vectorRoutines(): ExtensionRoutines {
  const dense = [SINGLE, HALF];
  const measured: readonly (readonly [string, SqlType<Uint8Array>, Distances])[] = [
    ...dense.map((kind) => [kind.name, kind.type, denseDistances(kind)] as const),
    ['sparsevec', SPARSEVEC, SPARSE_DISTANCES],
  ];
  const operators: readonly NamedOperator[] = [
    ...dense.flatMap(arithmetic),
    ...measured.flatMap(([name, type, distances]) =>
      (['l2', 'ip', 'cosine', 'l1'] as const).map((metric): NamedOperator => [
        metric === 'ip' ? `${name}_negative_inner_product` : `${metric}_distance`,
        infix(METRIC_OPERATORS[metric], [type, type, FLOAT8], distances[metric]),
      ]),
    ),
    ...(['hamming', 'jaccard'] as const).map((metric): NamedOperator => [
      `${metric}_distance`,
      infix(METRIC_OPERATORS[metric], [BIT, BIT, FLOAT8], (a, b) => bitDistance(metric, a, b)),
    ]),
  ];
  return {
    operators: operators.map(([, operator]) => operator),
    aggregates: dense.flatMap(denseAggregates),
    functions: [
      ...operators.map(([name, operator]) => functionOfOperator(name, operator)),
      ...dense.flatMap(denseFunctions),
      ...measured.flatMap(([name, type, { ip, squared }]) => [
        entry('inner_product', [type, type], FLOAT8, (a, b) => -ip(a, b)),
        entry(`${name}_l2_squared_distance`, [type, type], FLOAT8, squared),
      ]),
      entry('l2_norm', [SPARSEVEC], FLOAT8, (datum) => normOf(decodeSparse(datum).values)),
      entry('l2_normalize', [SPARSEVEC], SPARSEVEC, (datum) => {
        const sparse = decodeSparse(datum);
        normalize(sparse.values);
        return encodeSparse(sparse.dimensions, elementsOf(sparse));
      }),
    ],
  };
}
