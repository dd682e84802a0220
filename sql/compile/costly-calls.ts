/**
 * Decides which calls of built-in functions, operators and casts are offloaded to a worker process. A call cannot
 * yield, so it is offloaded if its arguments are large, if it exhausts its work budget (work-budget.ts), or if this
 * process lacks the memory for its temporary data.
 */
import { heapHasRoomFor } from '../../base/heap-gauge.ts';
import { withinBudget } from '../../base/work-budget.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { mayWait, operandsOf, someScalar } from '../algebra/walk.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { CallTarget, EvalContext, Offloader } from '../functions/eval-context.ts';
import type { ResolvedSetFunction, ScalarImpl } from '../functions/function-types.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import { NamedOid } from '../types/datum.ts';
import { datumBytes } from '../types/datum-size.ts';
import type { SqlType } from '../types/sql-type.ts';
import { REGCONFIG, containsObjectNames, withoutDomain } from '../types/sql-type.ts';
import {
  LARGE_BYTES,
  factorOf,
  guardedRows,
  mayBeLarge,
  sumOfBytes,
  CAST_FACTOR,
} from './large-values.ts';
import { listArray } from '../types/arrays/array.ts';
import { isMatcher } from '../functions/text/collated-calls.ts';
import { threshold } from '../../base/thresholds.ts';

export interface CostlyCall {
  readonly target: CallTarget;
  /** The argument size from which the call is offloaded. Arguments of this size take 10 to 30 ms. */
  readonly inlineBytesMax: number;
}

type Callee = Omit<CallTarget, 'memoryFactor'>;

function namesOf(text: string): ReadonlySet<string> {
  return new Set(text.split(/\s+/));
}

const WORD_BYTES_MAX = threshold('costly-calls.WORD_BYTES_MAX', 32 << 10, 8);
const DIGIT_BYTES_MAX = threshold('costly-calls.DIGIT_BYTES_MAX', 32 << 10, 8);
const DEFAULT_BYTES_MAX = threshold('costly-calls.DEFAULT_BYTES_MAX', 256 << 10, 8);
const HASH_BYTES_MAX = threshold('costly-calls.HASH_BYTES_MAX', 2 << 20, 8);

/** Calls that split text into words. The operators belong to pg_trgm, except `@@`. */
const WORD_CALLS =
  namesOf(`to_tsvector to_tsquery plainto_tsquery phraseto_tsquery websearch_to_tsquery ts_headline
  json_to_tsvector jsonb_to_tsvector similarity word_similarity strict_word_similarity show_trgm
  % <% %> <<% %>> <-> <<-> <->> <<<-> <->>> @@`);
/** Calls that can be slow even on small arguments. They count their steps against the work budget. */
const PATTERN_CALLS = /^(!?~\*?$|regexp_|ts_rank|ts_rewrite|ts_headline|(strict_)?word_similarity)/;
const JSONB_SEARCHES =
  /^(@>|<@|@\?|@@|jsonb_path_.*|JSON_(EXISTS|VALUE|QUERY|TABLE)|jsonb_contain(s|ed))$/;
const NUMERIC_CALLS = namesOf('sqrt ln log log10 exp power pow ^ factorial');
/** Calls that are slow per byte, although they need little memory. */
const BYTE_CALLS = namesOf(
  'hashtext ~~ !~~ ~~* !~~* replace reverse translate encode decode convert_to convert_from',
);
/** Hash functions. They are fast enough that sending the value to another process pays off only for megabytes. */
const HASH_CALLS = namesOf('md5 sha224 sha256 sha384 sha512 digest hmac');
/**
 * The calls on arrays and rows that are worth offloading. Most others are faster than sending the elements to another
 * process.
 */
const LIST_CALLS = namesOf(
  '@> <@ && array_sort array_to_string array_to_json to_json to_jsonb row_to_json',
);
/** Calls that yield on their own and need no offloading. */
const YIELDING_CALLS = /^(crypt$|pgp_)/;
/**
 * The memory factor from which a call counts as slow. Calls with a smaller factor only copy or search their arguments.
 */
const PARSING_FACTOR = 8;
/** A cast to or from one of these types processes each element. */
const STRUCTURED_TYPES = namesOf('json jsonb jsonpath array record module multirange');

/** Checks for a pattern operator of ltree. The prefix `?` returns the first match, and `^` avoids indexes. */
function isPathMatch(symbol: string, types: readonly SqlType[]): boolean {
  return (
    /^[?^]?[~?@]$/.test(symbol) &&
    types.some((type) => (type.element ?? type).enumeration?.name === 'ltree')
  );
}

/** A worker has no catalog in which to find a function such as `ltq_regex`, so it evaluates the equivalent operator. */
function pathOperatorOf({
  operatorSymbol: name,
  argTypes: types,
}: Pick<ResolvedSetFunction, 'operatorSymbol' | 'argTypes'>): Callee | undefined {
  return name !== undefined && isPathMatch(name, types)
    ? { kind: 'operator', name, types }
    : undefined;
}

function isPatternCall(name: string, types: readonly SqlType[]): boolean {
  const isSubstring = name === 'substring' && types[1]?.name === 'text';
  const isCitextSearch =
    types[0]?.name === 'citext' && (name === 'replace' || name === 'split_part');
  return (
    isSubstring ||
    isCitextSearch ||
    isPathMatch(name, types) ||
    (PATTERN_CALLS.test(name) && types.some(mayBeLarge))
  );
}

/** Returns false for short constants and for bounded types such as `varchar(20)`. */
function mayHaveLargeValue(scalar: Scalar): boolean {
  if (scalar.kind === 'constant') return datumBytes(scalar.value) >= LARGE_BYTES.value;
  if (scalar.kind === 'cast' && (scalar.cast.isRelabel || !mayBeLarge(scalar.operand.type))) {
    return mayHaveLargeValue(scalar.operand);
  }
  const { name, modifier } = scalar.type;
  const isShort = (name === 'varchar' || name === 'bpchar') && modifier >= 0;
  return isShort ? modifier >= LARGE_BYTES.value : mayBeLarge(scalar.type);
}

/** Checks for LIKE with a constant pattern without `_`, which runs as a fast native substring search. */
function isPlainLike(name: string, pattern: Scalar | undefined): boolean {
  if ((name !== '~~' && name !== '!~~') || pattern?.kind !== 'constant') return false;
  return typeof pattern.value === 'string' && !pattern.value.includes('_');
}

/** Returns the argument size from which a call is offloaded, or undefined if it never is. */
function inlineBytesMaxOf(
  { kind, name, types, isCollated }: Callee,
  scalar: Scalar,
): number | undefined {
  const operands = operandsOf(scalar);
  const [first] = types;
  if (NUMERIC_CALLS.has(name))
    return scalar.type.name === 'numeric' ? DIGIT_BYTES_MAX.value : undefined;
  if (first?.name === 'jsonb' && JSONB_SEARCHES.test(name)) return Infinity;
  const hasText = types.some((type) => type.name === 'text');
  const bytesMax =
    WORD_CALLS.has(name) && (hasText || kind === 'function')
      ? WORD_BYTES_MAX.value
      : DEFAULT_BYTES_MAX.value;
  if (isPatternCall(name, types) || (isCollated === true && isMatcher(name))) return bytesMax;
  if (!operands.some(mayHaveLargeValue) || isPlainLike(name, operands[1])) return undefined;
  // ANY and ALL read their left operand once for each element, unless they can use a hash set.
  if (
    scalar.kind === 'quantified' &&
    name !== '=' &&
    name !== '<>' &&
    mayHaveLargeValue(scalar.left)
  )
    return bytesMax;
  if (HASH_CALLS.has(name)) return HASH_BYTES_MAX.value;
  if (kind === 'cast') {
    return types.some((type) => STRUCTURED_TYPES.has(type.name)) ? bytesMax : undefined;
  }
  if (types.filter(mayBeLarge).every(({ element, fields }) => (element ?? fields) !== undefined)) {
    return LIST_CALLS.has(name) ? bytesMax : undefined;
  }
  if (first?.name === 'jsonb' && name.endsWith('>>')) return undefined;
  const isSlow =
    BYTE_CALLS.has(name) || LIST_CALLS.has(name) || factorOf(name, types) >= PARSING_FACTOR;
  return isSlow ? bytesMax : undefined;
}

/**
 * Identifies the call for a worker. Returns undefined unless the worker can find the same implementation by name and
 * the call has no side effects.
 */
function calleeOf(scalar: Scalar): Callee | undefined {
  switch (scalar.kind) {
    case 'call': {
      const { name, options, argTypes, impl, builtInImpl, volatility, asksForNames, isCollated } =
        scalar.fn;
      const isPure = volatility !== 'volatile' && !YIELDING_CALLS.test(name);
      if ((impl !== builtInImpl && isCollated !== true) || !isPure || asksForNames === true)
        return pathOperatorOf(scalar.fn);
      return { kind: 'function', name, options, types: argTypes, isCollated };
    }
    case 'binary':
    case 'quantified': {
      const { symbol, leftType, rightType, impl, builtInImpl, isCollated } = scalar.operator;
      if (impl !== builtInImpl && isCollated !== true) return undefined;
      const quantifier = scalar.kind === 'quantified' ? scalar.quantifier : undefined;
      return {
        kind: 'operator',
        name: symbol,
        types: [leftType, rightType],
        isCollated,
        quantifier,
      };
    }
    case 'cast': {
      const { from, to, context, isRelabel } = scalar.cast;
      if (context === undefined || isRelabel) return undefined;
      return { kind: 'cast', name: context, types: [from, to] };
    }
    default:
      return undefined;
  }
}

/** Returns the offloading parameters if the root of the expression is a costly call. Operands are not examined. */
export function costlyCallOf(scalar: Scalar): CostlyCall | undefined {
  const callee = calleeOf(scalar);
  const inlineBytesMax = callee && inlineBytesMaxOf(callee, scalar);
  if (callee === undefined || inlineBytesMax === undefined) return undefined;
  const { kind, name, types } = callee;
  // A worker cannot resolve object names. Text search is an exception, because it needs only the OID of its
  // configuration.
  const isSearch = WORD_CALLS.has(name) && types[0]?.oid === REGCONFIG.oid;
  if (types.slice(isSearch ? 1 : 0).some(containsObjectNames)) return undefined;
  const memoryFactor = kind === 'cast' ? CAST_FACTOR : factorOf(name, types);
  return { target: { ...callee, types: types.map(withoutDomain), memoryFactor }, inlineBytesMax };
}

function hasCostlyCall(scalar: Scalar): boolean {
  return someScalar(scalar, (part) => costlyCallOf(part) !== undefined);
}

/**
 * Volatile functions that can be called again without an observable effect. `random()` is not among them, because
 * `setseed` fixes its sequence.
 */
const REPEATABLE_CALLS = namesOf(
  'gen_random_uuid gen_random_bytes uuid_generate_v4 uuidv4 uuidv7 clock_timestamp',
);

/**
 * Checks for a call whose side effect would be repeated on re-evaluation. Calls that may wait record their results, so
 * they are not repeated.
 */
function hasUnrecordedEffect(scalar: Scalar): boolean {
  if (scalar.kind !== 'call' || scalar.fn.volatility !== 'volatile') return false;
  return !REPEATABLE_CALLS.has(scalar.fn.name) && !mayWait({ ...scalar, args: [] });
}

/**
 * Checks whether expressions that are evaluated together contain a costly call and can safely be re-evaluated after
 * waiting for it.
 */
export function mayOffload(scalars: readonly Scalar[]): boolean {
  return scalars.some(hasCostlyCall) && areRepeatable(scalars);
}

export function areRepeatable(scalars: readonly Scalar[]): boolean {
  return !scalars.some((each) => someScalar(each, hasUnrecordedEffect));
}

export type OffloaderOf = (ctx: EvalContext) => Offloader | undefined;

export const sessionOffloader: OffloaderOf = (ctx) => ctx.offloader;

/**
 * The work limit for a call that cannot be offloaded: about one second, plus enough for work that is linear in the size
 * of the arguments.
 */
const INLINE_STEPS_MAX = 10_000_000;
const INLINE_STEPS_PER_BYTE = 2;

/** Limits the work of a costly call that runs inline, because such a call cannot be canceled. */
export function bounded({ target }: CostlyCall, inline: ScalarImpl): ScalarImpl {
  return (args, ctx) => {
    const steps = INLINE_STEPS_MAX + sumOfBytes(args) * INLINE_STEPS_PER_BYTE;
    const result = withinBudget(inline, args, ctx, steps);
    if (result !== undefined) return result;
    throw new SqlError(
      SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
      `${target.kind} ${target.name} is too expensive to evaluate in this context`,
      {
        hint: 'Simplify its arguments, or evaluate it in the select list of a query without volatile functions.',
      },
    );
  };
}

export function offloading(
  costly: CostlyCall,
  inline: ScalarImpl,
  offloaderOf: OffloaderOf,
): ScalarImpl {
  const { target, inlineBytesMax } = costly;
  const fallback = bounded(costly, inline);
  return (args, ctx) => {
    const offloader = offloaderOf(ctx);
    if (offloader === undefined || args[0] instanceof NamedOid) return inline(args, ctx);
    offloader.yieldIfDue();
    const bytes = sumOfBytes(args);
    const isSmall =
      bytes < LARGE_BYTES.value ||
      (bytes < inlineBytesMax && heapHasRoomFor(bytes * target.memoryFactor));
    let result: Datum | undefined;
    if (isSmall && !offloader.hasOffloaded(target)) result = withinBudget(inline, args, ctx);
    if (result === undefined) result = offloader.call(target, args, ctx);
    return result === undefined ? fallback(args, ctx) : result;
  };
}

/**
 * Returns the function that produces the rows of a set-returning call. Only searches are offloaded, because the other
 * functions need little work for each row. `scalars` are the expressions that are evaluated together with the call.
 */
export function rowsFunctionOf(
  fn: ResolvedSetFunction,
  scalars: readonly Scalar[],
): (args: readonly Datum[], ctx: EvalContext) => Iterable<Datum> {
  const { name, options, argTypes: types, routine, isCollated } = fn;
  const limited = (call: CostlyCall, impl: ScalarImpl): ScalarImpl =>
    areRepeatable(scalars) ? offloading(call, impl, sessionOffloader) : bounded(call, impl);
  const operator = pathOperatorOf(fn);
  if (operator !== undefined) {
    const target = {
      ...operator,
      types: types.map(withoutDomain),
      memoryFactor: factorOf(operator.name, types),
    };
    const match = limited(
      { target, inlineBytesMax: DEFAULT_BYTES_MAX.value },
      (args, ctx) => [...fn.rows(args, ctx)][0] ?? null,
    );
    return (args, ctx) => [args.includes(null) ? null : match(args, ctx)];
  }
  const rows = guardedRows(fn);
  const isRegex = isPatternCall(name, types);
  if (routine !== undefined || !(isRegex || JSONB_SEARCHES.test(name) || isCollated === true)) {
    return rows;
  }
  const costly: CostlyCall = {
    target: {
      kind: 'set function',
      name,
      options,
      types,
      isCollated,
      memoryFactor: factorOf(name, types),
    },
    inlineBytesMax: Infinity,
  };
  const inline: ScalarImpl = (args, ctx) => listArray([...rows(args, ctx)]);
  const all = limited(costly, inline);
  return (args, ctx) =>
    isRegex && sumOfBytes(args) > LISTED_BYTES_MAX.value
      ? boundedRows(costly, fn, args, ctx)
      : (all(args, ctx) as ArrayValue).elements;
}

/** The matches in a longer text may not fit in memory together, so they are not offloaded. */
const LISTED_BYTES_MAX = threshold('costly-calls.LISTED_BYTES_MAX', 256 << 10, 8);

/** Produces rows lazily, and limits the work for each. */
function* boundedRows(
  costly: CostlyCall,
  fn: ResolvedSetFunction,
  args: readonly Datum[],
  ctx: EvalContext,
): Iterable<Datum> {
  let rows: Iterator<Datum> | undefined;
  const nextRows = bounded(costly, () => {
    const next = (rows ??= guardedRows(fn)(args, ctx)[Symbol.iterator]()).next();
    return listArray(next.done === true ? [] : [next.value]);
  });
  for (;;) {
    const [row] = (nextRows(args, ctx) as ArrayValue).elements;
    if (row === undefined) return;
    yield row;
  }
}
