/**
 * The registry of aggregate functions. Result types follow PostgreSQL: `sum(int4)` is bigint, `sum(int8)` is numeric,
 * and `avg` of integers is numeric with the scale of a division. States are plain objects that are modified in place.
 * The caller handles NULLs for strict aggregates, DISTINCT, ORDER BY and FILTER: see `ResolvedAggregate`.
 */
import type { Work } from '../../../src/base/work.ts';
import { inParts } from '../../../src/base/work.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Datum, Interval } from '../../types/datum.ts';
import {
  DECIMAL_NAN,
  DECIMAL_ZERO,
  decimalOfBigint,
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
  JSONB,
  JSON_TYPE,
  NUMERIC,
  OID,
  TEXT,
  TIME,
  TIMESTAMP,
  TIMESTAMPTZ,
  TIMETZ,
  XID8,
  displayName,
} from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { AggregateSteps } from './aggregate-steps.ts';
import { ARRAY_AGG_ARRAYS, ARRAY_AGG_VALUES } from './array-aggregate.ts';
import { checkInt8 } from '../math/arithmetic.ts';
import { BIG_SUM, COUNT, DECIMAL_SUM, INT_SUM, decimalSumOf, intSumOf } from './exact-sums.ts';
import type { Best } from './extremes.ts';
import { extreme } from './extremes.ts';
import { FLOAT_STATS, floatSum } from './float-aggregates.ts';
import type { FloatStats } from './float-aggregates.ts';
import type { ResolvedAggregate, Signature } from '../function-types.ts';
import {
  arrayAggregate,
  arrayAggregateb,
  objectAggregate,
  objectAggregateb,
} from '../json/json-aggregates.ts';
import { HYPOTHETICAL_SETS, ORDERED_SETS } from './ordered-sets.ts';
import { resolveResultType } from '../polymorphic-types.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import { castOrNone } from '../operators/operators.ts';
import { REGRESSION } from './regression.ts';
import { chooseOverload } from '../resolve-overload.ts';
import { FUNCTION_GROUPS } from '../groups/all-groups.ts';
import { TID } from '../../types/modules/positions.ts';

interface AggregateEntry {
  readonly argTypes: readonly DeclaredType[];
  readonly resultType: DeclaredType;
  readonly isStrict: boolean;
  readonly stepsFor: (argTypes: readonly SqlType[]) => AggregateSteps<unknown>;
  readonly ofSorted?: ResolvedAggregate['ofSorted'];
}

const KEEPS_ROWS = /^(string|array|range|jsonb?|jsonb?_object)_agg$/;
const ENTRIES = new Map<string, AggregateEntry[]>();

function define<S>(
  name: string,
  argTypes: readonly DeclaredType[],
  resultType: DeclaredType,
  steps: AggregateSteps<S> | ((argTypes: readonly SqlType[]) => AggregateSteps<S>),
  isStrict = true,
): void {
  const entries = ENTRIES.get(name) ?? [];
  const stepsFor = typeof steps === 'function' ? steps : (): AggregateSteps<S> => steps;
  entries.push({
    argTypes,
    resultType,
    isStrict,
    stepsFor: stepsFor as AggregateEntry['stepsFor'],
  });
  ENTRIES.set(name, entries);
}

export function* aggregateSignatures(): Iterable<Signature> {
  for (const [name, entries] of ENTRIES) {
    for (const each of entries) yield { ...each, name, volatility: 'immutable' };
  }
  for (const [name, { resultType }] of HYPOTHETICAL_SETS) {
    const signature = { name, argTypes: [], variadicType: 'any', resultType } as const;
    yield { ...signature, isStrict: false, volatility: 'immutable' };
  }
}

export function isAggregateName(name: string): boolean {
  return ENTRIES.has(name);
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
    argCasts: [],
    resultType,
    isStrict: false,
    keepsRows: false,
    stepFloats: undefined,
    ofSorted: { isHypothetical: true, result },
  };
}

/**
 * Resolves an aggregate call to an overload. `count(*)` has no argument types. Throws 42883 if no overload fits, and
 * 42725 if the choice is ambiguous.
 */
export function resolveAggregate(name: string, argTypes: readonly SqlType[]): ResolvedAggregate {
  const signature = `${name}(${argTypes.map(displayName).join(', ')})`;
  const choice = chooseOverload(ENTRIES.get(name) ?? [], argTypes);
  if (choice.kind !== 'found') {
    throw new SqlError(
      choice.kind === 'none' ? '42883' : '42725',
      `function ${signature} ${choice.kind === 'none' ? 'does not exist' : 'is not unique'}`,
      {
        hint:
          choice.kind === 'none'
            ? 'No function matches the given name and argument types. ' +
              'You might need to add explicit type casts.'
            : 'Could not choose a best candidate function. ' +
              'You might need to add explicit type casts.',
      },
    );
  }
  const { overload } = choice;
  const ordered = choice.argTypes.map((type, i) => {
    const collation = argTypes[i]?.collation;
    return collation === undefined ? type : { ...type, collation };
  });
  const { init, step, merge, final, finish, stepFloats, stepNumbers } = overload.stepsFor(ordered);
  return {
    name,
    init,
    merge,
    final,
    finish,
    stepFloats,
    stepNumbers,
    argTypes: choice.argTypes,
    argCasts: argTypes.map((type, i) => castOrNone(type, choice.argTypes[i] ?? type)),
    resultType: resolveResultType(overload.resultType, choice.declared, choice.argTypes),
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

const DECIMAL_STATS: Omit<AggregateSteps<DecimalStats>, 'final'> = {
  init: () => ({ count: 0, sum: DECIMAL_ZERO, squares: DECIMAL_ZERO }),
  step: (state, value) => {
    const x = value as Decimal;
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

function decimalCount(count: number): Decimal {
  return decimalOfBigint(BigInt(count));
}

function average(sum: Decimal, count: number): Datum {
  return count === 0 ? null : divideDecimals(sum, decimalCount(count));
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
  const steps: Omit<AggregateSteps<IntervalSum>, 'final'> = {
    init: () => ({ sum: { months: 0, days: 0, micros: 0n }, count: 0 }),
    step: (s, value) => {
      s.sum = addIntervals(s.sum, value as Interval);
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
  const types = [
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
    ...FUNCTION_GROUPS.flatMap(({ extremes = [] }) => extremes),
  ];
  for (const type of types) {
    define('min', [type], type, ([given = type]) => extreme(given, -1));
    define('max', [type], type, ([given = type]) => extreme(given, 1));
  }
  for (const type of ['anyarray', 'anyenum'] as const) {
    define('min', [type], type, ([given = TEXT]) => extreme(given, -1));
    define('max', [type], type, ([given = TEXT]) => extreme(given, 1));
  }
}

function defineBooleans(): void {
  for (const [name, absorbing] of [
    ['bool_and', false],
    ['every', false],
    ['bool_or', true],
  ] as const) {
    const step = (state: Best, value: Datum): Best => {
      if (state.value !== absorbing) state.value = value;
      return state;
    };
    define<Best>(name, [BOOL], BOOL, {
      init: () => ({ value: null }),
      step,
      merge: (state, other) => (other.value === null ? state : step(state, other.value)),
      final: (state) => state.value,
    });
  }
}

function defineBits(): void {
  const ops = [
    ['bit_and', 0],
    ['bit_or', 1],
    ['bit_xor', 2],
  ] as const;
  for (const [name, op] of ops) {
    for (const type of [INT2, INT4, INT8]) {
      const combine = (a: Datum, b: Datum): Datum => {
        if (typeof a === 'bigint' && typeof b === 'bigint') return [a & b, a | b, a ^ b][op] ?? a;
        const [x, y] = [a as number, b as number];
        return [x & y, x | y, x ^ y][op] ?? a;
      };
      const step = (state: Best, value: Datum): Best => {
        state.value = state.value === null ? value : combine(state.value, value);
        return state;
      };
      define<Best>(name, [type], type, {
        init: () => ({ value: null }),
        step,
        merge: (state, other) => (other.value === null ? state : step(state, other.value)),
        final: (state) => state.value,
      });
    }
  }
}

interface Pieces {
  parts: (string | Uint8Array)[];
  hasRows: boolean;
  /** The delimiter passed with the first value. It is not output unless this state is merged after another. */
  first: Datum;
}

function joinedBy(
  join: (parts: Pieces['parts']) => Pieces['parts'][number],
): Pick<AggregateSteps<Pieces>, 'final' | 'finish'> {
  return {
    final: ({ hasRows, parts }) => (hasRows ? join(parts) : null),
    finish: (state) => joinInParts(state, join),
  };
}

function* joinInParts(
  { hasRows, parts }: Pieces,
  join: (parts: Pieces['parts']) => Pieces['parts'][number],
): Work<Datum> {
  const joined: Pieces['parts'] = [];
  yield* inParts(parts.length, (from, to) => joined.push(join(parts.slice(from, to))));
  return hasRows ? join(joined) : null;
}

function defineStringAggregates(): void {
  const steps: Omit<AggregateSteps<Pieces>, 'final'> = {
    init: () => ({ parts: [], hasRows: false, first: null }),
    step: (state, value, delimiter) => {
      if (value === null) return state;
      if (!state.hasRows) state.first = delimiter;
      else if (delimiter !== null) state.parts.push(delimiter as string);
      state.hasRows = true;
      state.parts.push(value as string);
      return state;
    },
    merge: (state, other) => {
      if (!other.hasRows) return state;
      if (state.hasRows && other.first !== null) state.parts.push(other.first as string);
      if (!state.hasRows) state.first = other.first;
      state.hasRows = true;
      for (const part of other.parts) state.parts.push(part);
      return state;
    },
  };
  define(
    'string_agg',
    [TEXT, TEXT],
    TEXT,
    {
      ...steps,
      ...joinedBy((parts) => parts.join('')),
    },
    false,
  );
  define(
    'string_agg',
    [BYTEA, BYTEA],
    BYTEA,
    {
      ...steps,
      ...joinedBy((parts) => Buffer.concat(parts as Uint8Array[])),
    },
    false,
  );
}

type Spread = 'pop' | 'samp';

function floatVariance(state: FloatStats, spread: Spread): number | null {
  const divisor = spread === 'pop' ? state.count : state.count - 1;
  return divisor <= 0 ? null : state.squares / divisor;
}

/** Computes (n * sum(x^2) - sum(x)^2) / (n * n) for a population. For a sample the divisor is n * (n - 1). */
function decimalVariance(state: DecimalStats, spread: Spread): Decimal | null {
  const divisor = spread === 'pop' ? state.count : state.count - 1;
  if (divisor <= 0) return null;
  const n = decimalCount(state.count);
  const numerator = exactSum(
    exactProduct(n, state.squares),
    negateDecimal(exactProduct(state.sum, state.sum)),
  );
  if (numerator.kind !== 'finite') return DECIMAL_NAN;
  if (signOf(numerator) <= 0) return DECIMAL_ZERO;
  return divideDecimals(numerator, multiplyDecimals(n, decimalCount(divisor)));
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
    for (const type of [INT2, INT4, INT8, NUMERIC]) {
      const stats = type === NUMERIC ? DECIMAL_STATS : integerStats();
      define(variance, [type], NUMERIC, { ...stats, final: (s) => decimalVariance(s, spread) });
      define(`stddev${suffix}`, [type], NUMERIC, {
        ...stats,
        final: (s) => {
          const value = decimalVariance(s, spread);
          return value?.kind === 'finite' ? sqrtToScale(value, value.scale) : value;
        },
      });
    }
  }
}

function integerStats(): Omit<AggregateSteps<DecimalStats>, 'final'> {
  return {
    ...DECIMAL_STATS,
    step: (state, value, second) =>
      DECIMAL_STATS.step(state, decimalOfBigint(BigInt(value as number | bigint)), second),
  };
}

define('count', [], INT8, COUNT);
define('count', ['any'], INT8, COUNT);
defineSums();
defineExtremes();
defineBooleans();
defineBits();
defineStringAggregates();
define('array_agg', ['anynonarray'], 'anyarray', ARRAY_AGG_VALUES, false);
define('array_agg', ['anyarray'], 'anyarray', ARRAY_AGG_ARRAYS, false);
define('json_agg', ['anyelement'], JSON_TYPE, arrayAggregate, false);
define('jsonb_agg', ['anyelement'], JSONB, arrayAggregateb, false);
define('json_object_agg', ['any', 'any'], JSON_TYPE, objectAggregate, false);
define('jsonb_object_agg', ['any', 'any'], JSONB, objectAggregateb, false);
defineVariances();
for (const { name, types, stepsFor } of FUNCTION_GROUPS.flatMap(
  ({ aggregates = [] }) => aggregates,
)) {
  define(name, [types[0]], types[1], ([given = TEXT]) => stepsFor(given));
}
for (const { name, argTypes, resultType, result } of ORDERED_SETS) {
  const stepsFor = (): AggregateSteps<unknown> => UNSTEPPED;
  const ofSorted = { isHypothetical: false, result };
  const entries = ENTRIES.get(name) ?? [];
  ENTRIES.set(name, [...entries, { argTypes, resultType, isStrict: true, stepsFor, ofSorted }]);
}
define('regr_count', [FLOAT8, FLOAT8], INT8, COUNT);
for (const [name, steps] of REGRESSION) define(name, [FLOAT8, FLOAT8], FLOAT8, steps);
