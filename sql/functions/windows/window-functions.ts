/**
 * Window functions such as `rank`, `lag` and `first_value`. The executor evaluates aggregates over windows itself,
 * because it can reuse work between overlapping frames.
 */
import { SqlError, ambiguousFunction } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum } from '../../types/datum.ts';
import { FLOAT8, INT4, INT8 } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { Signature } from '../function-types.ts';
import { resolveResultType } from '../polymorphic-types.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import { chooseOverload } from '../resolve-overload.ts';
import type { ResultOf, ValueOf } from '../signature.ts';

/** The current row's window partition, as a window function sees it. Row indexes start at 0. */
export interface WindowView<Args extends readonly unknown[] = readonly Datum[]> {
  /** Index of the current row. */
  readonly row: number;
  /** Number of rows in the partition, as far as the `Lookahead` has read it. */
  readonly size: number;
  /** Index of the first row of the current peer group. Peers are rows that ORDER BY considers equal. */
  readonly groupStart: number;
  readonly groupEnd: number;
  readonly groupIndex: number;
  /** Evaluates argument `index` of the call for a row of the partition. */
  argument<I extends number>(index: I, row: number): Args[I];
  /**
   * Returns the partition index of a row of the frame. `index` counts from 0 at the frame's start, or from -1 at its
   * end. Returns undefined if the frame is too short.
   */
  inFrame(index: number): number | undefined;
}

/** The rows that a window function needs: the current and the previous row, the frame, or the whole partition. */
export type Reach = 'row' | 'frame' | 'partition';

/** How far the input of a window must be read before a row can be returned. */
export interface Lookahead {
  /** To the row itself, to the end of its peer group, or to the end of its partition. */
  readonly until: 'row' | 'group' | 'partition';
  /** The minimum number of following rows, as far as the partition has them. */
  readonly rows: number;
}

export interface ResolvedWindowFunction {
  readonly name: string;
  readonly argTypes: readonly SqlType[];
  readonly resultType: SqlType;
  readonly reach: Reach;
  /** Starts a partition. The returned function is called for each of the partition's rows in order. */
  start(): (view: WindowView) => Datum;
}

interface WindowEntry {
  readonly name: string;
  readonly argTypes: readonly DeclaredType[];
  readonly resultType: DeclaredType;
  readonly reach: Reach;
  readonly start: ResolvedWindowFunction['start'];
}

const ENTRIES = new Map<string, WindowEntry[]>();

type ViewOf<A extends readonly DeclaredType[]> = WindowView<{
  [I in keyof A]: ValueOf<A[I]> | null;
}>;

/** Declares a window function that keeps state within a partition. */
function defineStateful<const A extends readonly DeclaredType[], R extends DeclaredType>(
  name: string,
  argTypes: A,
  resultType: R,
  reach: Reach,
  start: () => (view: ViewOf<A>) => ResultOf<R>,
): void {
  ENTRIES.getOrInsert(name, []).push({
    name,
    argTypes,
    resultType,
    reach,
    start: start as WindowEntry['start'],
  });
}

function define<const A extends readonly DeclaredType[], R extends DeclaredType>(
  name: string,
  argTypes: A,
  resultType: R,
  reach: Reach,
  valueOf: (view: ViewOf<A>) => ResultOf<R>,
): void {
  defineStateful(name, argTypes, resultType, reach, () => valueOf);
}

export function* windowSignatures(): Iterable<Signature> {
  for (const entries of ENTRIES.values()) {
    for (const entry of entries) yield { ...entry, isStrict: false, volatility: 'immutable' };
  }
}

export function isWindowFunctionName(name: string): boolean {
  return ENTRIES.has(name);
}

/** Resolves a window function call. Returns undefined if no overload matches. */
export function resolveWindowFunction(
  name: string,
  given: readonly SqlType[],
): ResolvedWindowFunction | undefined {
  const choice = chooseOverload(ENTRIES.get(name) ?? [], given);
  if (choice.kind === 'none') return undefined;
  if (choice.kind === 'ambiguous') {
    const signature = `${name}(${given.map(displayName).join(', ')})`;
    throw ambiguousFunction(signature);
  }
  const { overload, argTypes, declared } = choice;
  return {
    name,
    argTypes,
    reach: overload.reach,
    start: overload.start,
    resultType: resolveResultType(overload.resultType, declared, argTypes),
  };
}

define('row_number', [], INT8, 'row', ({ row }) => BigInt(row + 1));
define('rank', [], INT8, 'row', ({ groupStart }) => BigInt(groupStart + 1));
define('dense_rank', [], INT8, 'row', ({ groupIndex }) => BigInt(groupIndex + 1));
define('percent_rank', [], FLOAT8, 'partition', ({ groupStart, size }) =>
  size > 1 ? groupStart / (size - 1) : 0,
);
define('cume_dist', [], FLOAT8, 'partition', ({ groupEnd, size }) => groupEnd / size);

/**
 * `ntile` divides the rows as evenly as possible, with larger buckets first. The bucket count comes from the first row
 * whose argument is not NULL.
 */
defineStateful('ntile', [INT4], INT4, 'partition', () => {
  let buckets = 0;
  let first = 0;
  return (view) => {
    const { row, size } = view;
    if (buckets === 0) {
      const wanted = view.argument(0, row);
      if (wanted === null) return null;
      if (wanted <= 0) {
        const message = 'argument of ntile must be greater than zero';
        throw new SqlError(SQLSTATE.INVALID_ARGUMENT_FOR_NTILE_FUNCTION, message);
      }
      buckets = wanted;
      first = row;
    }
    const small = Math.floor(size / buckets);
    const larger = size % buckets;
    const at = row - first;
    const inLarger = larger * (small + 1);
    return at < inLarger
      ? Math.floor(at / (small + 1)) + 1
      : larger + Math.floor((at - inLarger) / small) + 1;
  };
});

/**
 * Implements `lag` and `lead`: returns the value at `offset` rows from the current row. Outside the partition, returns
 * the default argument or NULL.
 */
function valueAtOffset(view: WindowView, offset: number, hasDefault: boolean): Datum {
  const target = view.row + offset;
  if (target >= 0 && target < view.size) return view.argument(0, target);
  return hasDefault ? view.argument(2, view.row) : null;
}

function defineOffsetFunction(name: string, sign: 1 | -1): void {
  const given =
    (hasDefault: boolean) =>
    (view: WindowView<readonly [Datum, number | null, ...Datum[]]>): Datum => {
      const offset = view.argument(1, view.row);
      return offset === null ? null : valueAtOffset(view, offset * sign, hasDefault);
    };
  define(name, ['anyelement'], 'anyelement', sign < 0 ? 'row' : 'partition', (view) =>
    valueAtOffset(view, sign, false),
  );
  define(name, ['anyelement', INT4], 'anyelement', 'partition', given(false));
  define(name, ['anycompatible', INT4, 'anycompatible'], 'anycompatible', 'partition', given(true));
}

defineOffsetFunction('lag', -1);
defineOffsetFunction('lead', 1);

function valueAt(view: WindowView, index: number): Datum {
  const row = view.inFrame(index);
  return row === undefined ? null : view.argument(0, row);
}

const atEnds = ['anyelement'] as const;
define('first_value', atEnds, 'anyelement', 'frame', (view) => valueAt(view, 0));
define('last_value', atEnds, 'anyelement', 'frame', (view) => valueAt(view, -1));
define('nth_value', ['anyelement', INT4], 'anyelement', 'frame', (view) => {
  const place = view.argument(1, view.row);
  if (place === null) return null;
  if (place > 0) return valueAt(view, place - 1);
  const message = 'argument of nth_value must be greater than zero';
  throw new SqlError(SQLSTATE.INVALID_ARGUMENT_FOR_NTH_VALUE_FUNCTION, message);
});
