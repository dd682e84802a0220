/** Derives the distribution of an expression without statistics from those of its columns. */
import { withoutLosslessCasts } from '../algebra/lossless-casts.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { columnsIn, isVolatile, operandsOf } from '../algebra/walk.ts';
import type { Distribution } from './column-selectivity.ts';
import { evenDistribution } from './column-selectivity.ts';
import { isIntegerType } from '../types/sql-type.ts';

/** Default number of distinct values. */
export const DEFAULT_DISTINCT = 200;
/** For a remainder by an unknown number, and for a bit mask. */
const BUCKETS = 4;
/** Default fraction of NULLs. */
export const DEFAULT_NULLS = 0.1;
/** Functions and operators that seldom give the same result for different arguments. */
const DISTINGUISHING: ReadonlySet<string> = new Set(
  'lower upper btrim ltrim rtrim md5 reverse unaccent concat || + - *'.split(' '),
);

/** `ofColumn` returns undefined for an outer column. */
export function distributionFrom(
  scalar: Scalar,
  ofColumn: (id: ColumnId) => Distribution | undefined,
): Distribution {
  const plain = withoutLosslessCasts(scalar);
  if (plain.kind === 'column') return ofColumn(plain.id) ?? evenDistribution(plain.type, 1);
  const counts = [...columnsIn(plain)].map((id) => ofColumn(id)?.statistics.distinct ?? 1);
  const combinations = isVolatile(plain) ? Infinity : counts.reduce((all, each) => all * each, 1);
  const distinct = keepsValuesApart(plain)
    ? Math.max(1, ...counts)
    : Math.min(combinations, resultsOf(plain));
  return evenDistribution(plain.type, plain.type.name === 'bool' ? 2 : distinct, DEFAULT_NULLS);
}

/** Guesses how many different results an expression can have. */
function resultsOf(scalar: Scalar): number {
  if (scalar.kind === 'case' && scalar.branches.every(({ then }) => then.kind === 'constant'))
    return scalar.branches.length + 1;
  if (scalar.kind !== 'binary' || !isIntegerType(scalar.type)) return DEFAULT_DISTINCT;
  const { operator, right } = scalar;
  if (operator.symbol === '%' && right.kind === 'constant') return Math.abs(Number(right.value));
  return operator.symbol === '%' || operator.symbol === '&' ? BUCKETS : DEFAULT_DISTINCT;
}

function keepsValuesApart(scalar: Scalar): boolean {
  return isDistinguishing(scalar) && operandsOf(scalar).every(keepsValuesApart);
}

function isDistinguishing(scalar: Scalar): boolean {
  switch (scalar.kind) {
    case 'cast':
      return scalar.type.name !== 'date';
    case 'call':
      return DISTINGUISHING.has(scalar.fn.name);
    case 'binary':
      return DISTINGUISHING.has(scalar.operator.symbol);
    case 'chain':
      return scalar.steps.every(({ operator }) => DISTINGUISHING.has(operator.symbol));
    default:
      return scalar.kind !== 'case' && scalar.kind !== 'subquery';
  }
}
