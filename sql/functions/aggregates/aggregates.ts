/**
 * The registry of aggregate functions. Result types follow PostgreSQL: `sum(int4)` is bigint, `sum(int8)` is numeric,
 * and `avg` of integers is numeric with the scale of a division. States are plain objects that are modified in place.
 * The caller handles NULLs for strict aggregates, DISTINCT, ORDER BY and FILTER: see `ResolvedAggregate`.
 */
import type { Work } from '../../../base/work.ts';
import { inParts } from '../../../base/work.ts';
import { ambiguousFunction, undefinedFunction } from '../../errors/sql-error.ts';
import type { Datum, Interval, Value } from '../../types/datum.ts';
import {
  DECIMAL_NAN,
  DECIMAL_ZERO,
  decimalOfBigint,
  decimalOfInteger,
  divideDecimals,
  exactProduct,
  exactSum,
  multiplyDecimals,
  negateDecimal,
  signOf,
} from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { sqrtToScale } from '../../types/numeric/decimal-math.ts';
import { addIntervals, divideInterval } from '../../types/intervals/interval.ts';
import {
  BOOL,
  BPCHAR,
  BYTEA,
  CITEXT,
  DATE,
  FLOAT4,
  FLOAT8,
  INT2,
  INT4,
  INT8,
  INTERVAL,
  NUMERIC,
  OID,
  TEXT,
  TIME,
  TIMESTAMP,
  TIMESTAMPTZ,
  TIMETZ,
  XID8,
  RECORD,
} from '../../types/sql-type.ts';
import { arrayOf, displayName } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { AggregateEntry, AggregateSteps, Transitions } from './aggregate-steps.ts';
import { ARRAY_AGG_ARRAYS, ARRAY_AGG_VALUES } from './array-aggregate.ts';
import { checkFloat, checkInt8 } from '../math/arithmetic.ts';
import { BIG_SUM, COUNT, DECIMAL_SUM, INT_SUM, decimalSumOf, intSumOf } from './exact-sums.ts';
import { extreme } from './extremes.ts';
import { FLOAT_STATS, floatSum } from './float-aggregates.ts';
import type { FloatStats } from './float-aggregates.ts';
import type { ResolvedAggregate, Signature } from '../function-types.ts';
import { jsonAggregates } from '../json/json-aggregates.ts';
import { HYPOTHETICAL_SETS, ORDERED_SETS } from './ordered-sets.ts';
import { resolveResultType } from '../polymorphic-types.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import { REGRESSION } from './regression.ts';
import { chooseOverload } from '../resolve-overload.ts';
import { FUNCTION_GROUPS } from '../groups/all-groups.ts';
import { TID } from '../../types/modules/positions.ts';
import { aggregate, folding } from './aggregate-steps.ts';
import { lazy } from '../../../base/lazy.ts';
import { holdsText } from '../../types/text/collation.ts';

const KEEPS_ROWS = /^(string|array|range|jsonb?|jsonb?_object)_agg(_unique)?(_strict)?$/;
const ENTRIES = new Map<string, AggregateEntry[]>();

function register(entry: AggregateEntry): void {
  ENTRIES.getOrInsert(entry.name, []).push(entry);
}

const define: typeof aggregate = (...declaration) => {
  const entry = aggregate(...declaration);
  register(entry);
  return entry;
};

const NOT_STRICT = { isStrict: false } as const;

export function* aggregateSignatures(): Iterable<Signature> {
  for (const entries of aggregatesByName().values()) yield* entries;
  for (const [name, { resultType }] of HYPOTHETICAL_SETS) {
    const signature = { name, argTypes: [], variadicType: 'any', resultType } as const;
    yield { ...signature, isStrict: false, volatility: 'immutable' };
  }
}

export function isAggregateName(name: string): boolean {
  return aggregatesByName().has(name);
}

/** Resolves a hypothetical-set aggregate, such as `rank(...) WITHIN GROUP`. It accepts any argument types. */
export function resolveHypothetical(
  name: string,
  argTypes: readonly SqlType[],
): ResolvedAggregate | undefined {
  const found = HYPOTHETICAL_SETS.get(name);
  if (found === undefined || argTypes.length === 0) return undefined;
  const { resultType, result } = found;
  return {
    ...UNSTEPPED,
    name,
    argTypes,
    resultType,
    isStrict: false,
    keepsRows: false,
    stepFloats: undefined,
    ofSorted: { isHypothetical: true, result },
  };
}

/** Resolves the aggregate of ARRAY(query). Unlike `array_agg`, it takes a domain over an array as one element. */
export function resolveArrayGathering(element: SqlType): ResolvedAggregate {
  const resultType = element.name === 'array' && element.domain ? arrayOf(element) : undefined;
  if (resultType === undefined) return resolveAggregate('array_agg', [element]);
  // The steps for scalar values do not depend on their type.
  return { ...resolveAggregate('array_agg', [TEXT]), argTypes: [element], resultType };
}

/**
 * Resolves an aggregate call to an overload. `count(*)` has no argument types. Throws 42883 if no overload fits, and
 * 42725 if the choice is ambiguous.
 */
export function resolveAggregate(
  name: string,
  argTypes: readonly SqlType[],
  overloads: readonly AggregateEntry[] = aggregatesByName().get(name) ?? [],
): ResolvedAggregate {
  const choice = chooseOverload(overloads, argTypes);
  if (choice.kind !== 'found') {
    const signature = `${name}(${argTypes.map(displayName).join(', ')})`;
    throw choice.kind === 'none' ? undefinedFunction(signature) : ambiguousFunction(signature);
  }
  const { overload } = choice;
  const ordered = choice.argTypes.map((type, i) => {
    const collation = argTypes[i]?.collation;
    return collation === undefined || !holdsText(type) ? type : { ...type, collation };
  });
  const { init, step, merge, final, finish, stepFloats, stepNumbers, stepDecimals, partial } =
    overload.stepsFor(ordered);
  return {
    name,
    init,
    merge,
    final,
    finish,
    stepFloats,
    stepNumbers,
    stepDecimals,
    partial,
    argTypes: ordered,
    // The result of `min` and `max` of rows needs the fields of the argument.
    resultType:
      overload.resultType === RECORD
        ? (choice.argTypes[0] ?? RECORD)
        : resolveResultType(overload.resultType, choice.declared, choice.argTypes),
    isStrict: overload.isStrict,
    keepsRows: KEEPS_ROWS.test(name),
    ofSorted: overload.ofSorted,
    step: (state, args) => step(state, args[0] ?? null, args[1] ?? null),
  };
}

/** No-op transition functions for ordered-set aggregates, which compute their result from the sorted group instead. */
const UNSTEPPED = {
  init: (): unknown => undefined,
  step: (state: unknown): unknown => state,
  merge: (state: unknown): unknown => state,
  final: (): Datum => null,
};

/** Exact state for the variance and standard deviation of integers and numerics. */
interface DecimalStats {
  count: number;
  sum: Decimal;
  squares: Decimal;
}

const DECIMAL_STATS: Transitions<DecimalStats, Decimal> = {
  init: () => ({ count: 0, sum: DECIMAL_ZERO, squares: DECIMAL_ZERO }),
  step: (state, x) => {
    state.count++;
    state.sum = exactSum(state.sum, x);
    state.squares = exactSum(state.squares, exactProduct(x, x));
    return state;
  },
  merge: (state, other) => {
    state.count += other.count;
    state.sum = exactSum(state.sum, other.sum);
    state.squares = exactSum(state.squares, other.squares);
    return state;
  },
};

function average(sum: Decimal, count: number): Decimal | null {
  return count === 0 ? null : divideDecimals(sum, decimalOfInteger(count));
}

function defineSums(): void {
  for (const type of [INT2, INT4]) {
    define('sum', [type], INT8, {
      ...INT_SUM,
      final: (s) => (s.count === 0 ? null : checkInt8(intSumOf(s))),
    });
    define('avg', [type], NUMERIC, {
      ...INT_SUM,
      final: (s) => average(decimalOfBigint(intSumOf(s)), s.count),
    });
  }
  define('sum', [INT8], NUMERIC, {
    ...BIG_SUM,
    final: (s) => (s.count === 0 ? null : decimalOfBigint(intSumOf(s))),
  });
  define('avg', [INT8], NUMERIC, {
    ...BIG_SUM,
    final: (s) => average(decimalOfBigint(intSumOf(s)), s.count),
  });
  define('sum', [NUMERIC], NUMERIC, {
    ...DECIMAL_SUM,
    final: (s) => (s.count === 0 ? null : decimalSumOf(s)),
  });
  define('avg', [NUMERIC], NUMERIC, {
    ...DECIMAL_SUM,
    final: (s) => average(decimalSumOf(s), s.count),
  });
  for (const type of [FLOAT4, FLOAT8]) {
    define('sum', [type], type, floatSum(type === FLOAT4));
    define('avg', [type], FLOAT8, {
      ...FLOAT_STATS,
      final: (s) => (s.count === 0 ? null : s.sum / s.count),
    });
  }
  defineIntervalSums();
}

interface IntervalSum {
  sum: Interval;
  count: number;
}

function defineIntervalSums(): void {
  const steps: Transitions<IntervalSum, Interval> = {
    init: () => ({ sum: { months: 0, days: 0, micros: 0n }, count: 0 }),
    step: (s, value) => {
      s.sum = addIntervals(s.sum, value);
      s.count++;
      return s;
    },
    merge: (s, other) => {
      s.sum = addIntervals(s.sum, other.sum);
      s.count += other.count;
      return s;
    },
  };
  define('sum', [INTERVAL], INTERVAL, { ...steps, final: (s) => (s.count === 0 ? null : s.sum) });
  define('avg', [INTERVAL], INTERVAL, {
    ...steps,
    final: (s) => (s.count === 0 ? null : divideInterval(s.sum, s.count)),
  });
}

function defineExtremes(): void {
  const types: readonly DeclaredType[] = [
    INT2,
    INT4,
    INT8,
    OID,
    FLOAT4,
    FLOAT8,
    NUMERIC,
    TEXT,
    BPCHAR,
    CITEXT,
    DATE,
    TIME,
    TIMETZ,
    TIMESTAMP,
    TIMESTAMPTZ,
    INTERVAL,
    XID8,
    TID,
    BYTEA,
    RECORD,
    ...FUNCTION_GROUPS.flatMap(({ extremes = [] }) => extremes),
    'anyarray',
    'anyenum',
  ];
  for (const type of types) {
    define('min', [type], type, ([given]) => extreme(given, -1));
    define('max', [type], type, ([given]) => extreme(given, 1));
  }
}

function defineBooleans(): void {
  for (const name of ['bool_and', 'every'])
    define(
      name,
      [BOOL],
      BOOL,
      folding<boolean>((a, b) => a && b),
    );
  define(
    'bool_or',
    [BOOL],
    BOOL,
    folding<boolean>((a, b) => a || b),
  );
}

function defineBits(
  name: string,
  small: (a: number, b: number) => number,
  large: (a: bigint, b: bigint) => bigint,
): void {
  for (const type of [INT2, INT4]) define(name, [type], type, folding(small));
  define(name, [INT8], INT8, folding(large));
}

interface Pieces<T> {
  parts: T[];
  hasRows: boolean;
  /** The delimiter passed with the first value. It is not output unless this state is merged after another. */
  first: T | null;
}

function* joinInParts<T>({ hasRows, parts }: Pieces<T>, join: (parts: T[]) => T): Work<T | null> {
  const joined: T[] = [];
  yield* inParts(parts.length, (from, to) => joined.push(join(parts.slice(from, to))));
  return hasRows ? join(joined) : null;
}

function joining<T>(join: (parts: T[]) => T): AggregateSteps<Pieces<T>, T | null, T | null> {
  return {
    init: () => ({ parts: [], hasRows: false, first: null }),
    step: (state, value, delimiter) => {
      if (value === null) return state;
      if (!state.hasRows) state.first = delimiter;
      else if (delimiter !== null) state.parts.push(delimiter);
      state.hasRows = true;
      state.parts.push(value);
      return state;
    },
    merge: (state, other) => {
      if (!other.hasRows) return state;
      if (state.hasRows && other.first !== null) state.parts.push(other.first);
      if (!state.hasRows) state.first = other.first;
      state.hasRows = true;
      for (const part of other.parts) state.parts.push(part);
      return state;
    },
    final: ({ hasRows, parts }) => (hasRows ? join(parts) : null),
    finish: (state) => joinInParts(state, join),
  };
}

type Spread = 'pop' | 'samp';

function floatVariance(state: FloatStats, spread: Spread): number | null {
  const divisor = spread === 'pop' ? state.count : state.count - 1;
  // An infinite input makes the squares NaN, so only an overflow makes them infinite.
  return divisor <= 0
    ? null
    : checkFloat(state.squares / divisor, state.squares === Infinity, true);
}

/** Computes (n * sum(x^2) - sum(x)^2) / (n * n) for a population. For a sample the divisor is n * (n - 1). */
function decimalVariance(state: DecimalStats, spread: Spread): Decimal | null {
  const divisor = spread === 'pop' ? state.count : state.count - 1;
  if (divisor <= 0) return null;
  const n = decimalOfInteger(state.count);
  const numerator = exactSum(
    exactProduct(n, state.squares),
    negateDecimal(exactProduct(state.sum, state.sum)),
  );
  if (numerator.kind !== 'finite') return DECIMAL_NAN;
  if (signOf(numerator) <= 0) return DECIMAL_ZERO;
  return divideDecimals(numerator, multiplyDecimals(n, decimalOfInteger(divisor)));
}

function defineVariances(): void {
  const names = [
    ['pop', '_pop'],
    ['samp', '_samp'],
    ['samp', ''],
  ] as const;
  for (const [spread, suffix] of names) {
    const variance = suffix === '' ? 'variance' : `var${suffix}`;
    for (const type of [FLOAT4, FLOAT8]) {
      define(variance, [type], FLOAT8, { ...FLOAT_STATS, final: (s) => floatVariance(s, spread) });
      define(`stddev${suffix}`, [type], FLOAT8, {
        ...FLOAT_STATS,
        final: (s) => {
          const value = floatVariance(s, spread);
          return value === null ? null : Math.sqrt(value);
        },
      });
    }
    const defineExact = <T extends Value>(
      type: SqlType<T>,
      stats: Transitions<DecimalStats, T>,
    ): void => {
      define(variance, [type], NUMERIC, { ...stats, final: (s) => decimalVariance(s, spread) });
      define(`stddev${suffix}`, [type], NUMERIC, {
        ...stats,
        final: (s) => {
          const value = decimalVariance(s, spread);
          return value?.kind === 'finite' ? sqrtToScale(value, value.scale) : value;
        },
      });
    };
    for (const type of [INT2, INT4, INT8]) defineExact<number | bigint>(type, INTEGER_STATS);
    defineExact(NUMERIC, DECIMAL_STATS);
  }
}

const INTEGER_STATS: Transitions<DecimalStats, number | bigint> = {
  ...DECIMAL_STATS,
  step: (state, value) => DECIMAL_STATS.step(state, decimalOfBigint(BigInt(value)), DECIMAL_ZERO),
};

const aggregatesByName = lazy(() => {
  define('count', [], INT8, COUNT);
  define('count', ['any'], INT8, COUNT);
  defineSums();
  defineExtremes();
  define(
    'any_value',
    ['anyelement'],
    'anyelement',
    folding<Value>((first) => first),
  );
  defineBooleans();
  defineBits(
    'bit_and',
    (a, b) => a & b,
    (a, b) => a & b,
  );
  defineBits(
    'bit_or',
    (a, b) => a | b,
    (a, b) => a | b,
  );
  defineBits(
    'bit_xor',
    (a, b) => a ^ b,
    (a, b) => a ^ b,
  );
  define(
    'string_agg',
    [TEXT, TEXT],
    TEXT,
    joining<string>((parts) => parts.join('')),
    NOT_STRICT,
  );
  define(
    'string_agg',
    [BYTEA, BYTEA],
    BYTEA,
    joining<Uint8Array>((parts) => Buffer.concat(parts)),
    NOT_STRICT,
  );
  define('array_agg', ['anynonarray'], 'anyarray', ARRAY_AGG_VALUES, NOT_STRICT);
  define('array_agg', ['anyarray'], 'anyarray', ARRAY_AGG_ARRAYS, NOT_STRICT);
  jsonAggregates().forEach(register);
  defineVariances();
  for (const { aggregates = [] } of FUNCTION_GROUPS) aggregates.forEach(register);
  for (const { name, argTypes, resultType, result } of ORDERED_SETS) {
    const stepsFor = (): AggregateSteps<unknown> => UNSTEPPED;
    const ofSorted = { isHypothetical: false, result };
    register({
      name,
      argTypes,
      resultType,
      isStrict: true,
      volatility: 'immutable',
      stepsFor,
      ofSorted,
    });
  }
  define('regr_count', [FLOAT8, FLOAT8], INT8, COUNT);
  for (const [name, steps] of REGRESSION) define(name, [FLOAT8, FLOAT8], FLOAT8, steps);
  return ENTRIES;
});
