/**
 * Finds the ways in which conditions can restrict the scan of one ordered index, and estimates how many entries each
 * reads. The usual way is one key range. An OR can give several ranges, and a skip scan repeats a range for each value
 * of leading columns that have no equality.
 */
import { must } from '../../base/assert.ts';
import { filtered, appended } from '../../base/short-list.ts';
import { fallibleColumns } from '../algebra/partial-operations.ts';
import type { ScanRel } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { IndexDescriptor } from '../catalog/descriptors.ts';
import { conjunctsOf } from './conditions.ts';
import { EQUAL_FRACTION, countOf, defaultFraction } from './default-selectivity.ts';
import {
  TABLE_ROWS,
  distinctIn,
  fractionOf,
  fractionOfValues,
  hasEstimate,
  isLarge,
  tableRows,
} from './estimate.ts';
import type { Condition, ConditionsByColumn, KeyPart } from './index-conditions.ts';
import { ARRAY_COMBINATIONS, fitsOrder, isSingle } from './index-conditions.ts';
import { isRewriteOn } from './rewrites.ts';
import type { IntervalSection } from '../catalog/tables/interval-sections.ts';
import type { RangeOperator } from '../types/ranges/extents.ts';
import { threshold } from '../../base/thresholds.ts';

export interface Bound {
  readonly expr: Scalar;
  readonly isInclusive: boolean;
  /** Bounds on the following index column, for the rows that are equal to `expr`. They come from a row comparison. */
  readonly within:
    | { readonly low: Bound | undefined; readonly high: Bound | undefined }
    | undefined;
  /** A further bound on the same side. Each execution uses the tightest. */
  readonly also: Bound | undefined;
}

/** Equalities on consecutive index columns, and bounds on the next one. */
export interface KeyRange {
  readonly equal: readonly KeyPart[];
  /** The bounds follow value order, even in a descending index. */
  readonly low: Bound | undefined;
  readonly high: Bound | undefined;
  /** True if the range column has an `IS NOT NULL` condition, so its NULLs are skipped even without bounds. */
  readonly isPresent: boolean;
  /** True if every column of a unique index has an equality condition, so each key finds at most one row. */
  readonly isPoint: boolean;
}

/** A skip scan reads `inner` in each group of the entries of `outer` that agree in their first `depth` columns. */
interface Skip {
  readonly outer: KeyRange;
  readonly depth: number;
  readonly inner: KeyRange;
  /** Estimated number of groups. */
  readonly groups: number;
}

/** A search of interval keys for `range <operator> value`, in each of the groups that `group` selects. */
export interface IntervalSearch {
  readonly section: IntervalSection;
  readonly group: KeyRange;
  readonly operator: RangeOperator;
  readonly value: Scalar;
  /** Estimated number of spans. */
  readonly spans: number;
}

/**
 * With `branches` or `skip`, the inherited fields only summarize the search: `equal` has the leading columns with one
 * value, and then one part with all other search values. With `interval`, they only list the search values.
 */
export interface KeySearch extends KeyRange {
  /** The ranges whose union is read. */
  readonly branches: readonly KeyRange[] | undefined;
  readonly skip: Skip | undefined;
  readonly interval?: IntervalSearch | undefined;
  /** Conditions that the search enforces exactly, so they need no recheck. */
  readonly covered: ReadonlySet<Scalar>;
  /** All conditions that narrow the search, including those that need a recheck. */
  readonly served: ReadonlySet<Scalar>;
  /** Estimated number of rows read. It can be below 1. */
  readonly rows: number;
}

export interface SearchedIndex {
  readonly scan: ScanRel;
  readonly index: IndexDescriptor;
  /** The column for each column of the index. An indexed expression has a negative id. */
  readonly ids: readonly ColumnId[];
  readonly conditions: ConditionsByColumn;
  /** Derives the conditions of a branch of an OR. */
  readonly conditionsOf: (conjuncts: readonly Scalar[]) => ConditionsByColumn;
}

/** Assumed selectivity of two bounds and of one bound, without trusted statistics. */
export const RANGE_FRACTION = 0.05;
const OPEN_RANGE_FRACTION = 0.3;
/**
 * Limit on the key combinations of one search. It exceeds the maximum number of statement parameters, so any IN list of
 * parameters fits.
 */
const COMBINATIONS_MAX = threshold('key-search.COMBINATIONS_MAX', 65_536, 2);
/** Limit on the bounds on one side of a range. Further ones remain filters. */
const BOUNDS_MAX = threshold('key-search.BOUNDS_MAX', 4, 1);
const BRANCHES_MAX = threshold('key-search.BRANCHES_MAX', 10_000, 2);
/** The estimate of a longer OR is extrapolated from this many branches. */
const ESTIMATED_BRANCHES_MAX = threshold('key-search.ESTIMATED_BRANCHES_MAX', 16, 1);
/** Limit on the expected groups of a skip scan. Finding each takes one request. */
export const SKIP_GROUPS_MAX = threshold('key-search.SKIP_GROUPS_MAX', 200, 2);

/** A key range with the conditions that define it. */
interface Match extends KeyRange {
  readonly equal: readonly Condition[];
  readonly bounds: readonly Condition[];
  /** Position in the index of the range's first column. */
  readonly from: number;
  readonly combinations: number;
}

/** Returns the search by one key range, which may be the whole index. */
export function rangeSearch(searched: SearchedIndex): KeySearch {
  const match = matchOf(searched, 0);
  const { equal, low, high, isPresent, isPoint } = match;
  const used = usedBy(match);
  const served = conjunctsBehind(used);
  const exact = filtered(used, isExactCondition);
  const covered = exact === used ? served : conjunctsBehind(exact);
  const rows = rowsOfMatch(searched, match);
  return {
    equal,
    low,
    high,
    isPresent,
    isPoint,
    branches: undefined,
    skip: undefined,
    covered,
    served,
    rows,
  };
}

const NO_CONJUNCTS: ReadonlySet<Scalar> = new Set();

function conjunctsBehind(conditions: readonly Condition[]): ReadonlySet<Scalar> {
  if (conditions.length === 0) return NO_CONJUNCTS;
  const conjuncts = new Set<Scalar>();
  for (let i = 0; i < conditions.length; i++) conjuncts.add((conditions[i] as Condition).conjunct);
  return conjuncts;
}

function isExactCondition({ isExact }: Condition): boolean {
  return isExact;
}

/**
 * Returns the search with one range for each branch of an OR, such as `(a, b) IN ((1, 2), (3, 4))`. Returns undefined
 * unless that improves on `plain`, the result of `rangeSearch`.
 */
export function branchSearch(
  searched: SearchedIndex,
  plain: KeySearch,
  conjunct: Scalar,
): KeySearch | undefined {
  if (conjunct.kind !== 'or' || plain.covered.has(conjunct) || !isRewriteOn('or as spans'))
    return undefined;
  // The branches of a row comparison are adjacent, so one range serves them.
  const isOneRange =
    plain.served.has(conjunct) && (plain.low?.within ?? plain.high?.within) !== undefined;
  const alternatives = alternativesOf(conjunct);
  if (isOneRange || alternatives.length > BRANCHES_MAX.value) return undefined;
  const matches: Match[] = [];
  let common: Condition[] | undefined;
  let isExact = true;
  let combinations = 0;
  for (const alternative of alternatives) {
    const parts = conjunctsOf(alternative);
    const match = matchOf(searched, 0, { conditions: searched.conditionsOf(parts), of: conjunct });
    const used = usedBy(match);
    combinations += match.combinations;
    if (
      combinations > COMBINATIONS_MAX.value ||
      !used.some((each) => parts.includes(each.conjunct))
    )
      return undefined;
    const isEnforced = parts.every((part) =>
      used.some((each) => each.isExact && each.conjunct === part),
    );
    // The keys are computed first, so `o.kind = 1 AND id = o.ref::int` would lose its guard.
    if (!isEnforced && searchValuesOf(match).some((value) => fallibleColumns(value).size > 0))
      return undefined;
    isExact &&= isEnforced;
    common =
      common?.filter((each) => used.includes(each)) ??
      used.filter((each) => !parts.includes(each.conjunct));
    matches.push(match);
  }
  const rows = rowsOfUnion(searched, matches);
  const conditions = [...(common ?? []), { conjunct, isExact }];
  const covered = new Set(conditions.flatMap((each) => (each.isExact ? each.conjunct : [])));
  if (rows >= plain.rows && covered.size <= plain.covered.size) return undefined;
  return {
    ...summaryOf(plain, matches),
    isPoint: matches.every(({ isPoint }) => isPoint),
    branches: matches,
    skip: undefined,
    covered,
    served: new Set(conditions.map((each) => each.conjunct)),
    rows: Math.min(rows, plain.rows),
  };
}

/** Returns the skip scan that continues `plain`, if the statistics show few values in the columns to skip. */
export function skipSearch(searched: SearchedIndex, plain: KeySearch): KeySearch | undefined {
  const { scan, ids, conditions } = searched;
  const fixed = plain.equal.length;
  const isNew = ({ conjunct, kind }: Condition): boolean =>
    kind !== 'present' && !plain.served.has(conjunct);
  const depth = ids.findIndex((id, i) => i > fixed && conditions.get(id)?.some(isNew) === true);
  if (depth < 0 || !isLarge(scan) || !isRewriteOn('skip scan')) return undefined;
  const groups = (distinctIn(scan, ids.slice(fixed, depth)) ?? Infinity) * keysIn(plain);
  const inner = matchOf(searched, depth);
  if (groups > SKIP_GROUPS_MAX.value || groups * keysIn(inner) > COMBINATIONS_MAX.value)
    return undefined;
  return {
    ...summaryOf(plain, [plain, inner]),
    branches: undefined,
    skip: { outer: plain, depth, inner, groups },
    // The scan stops skipping if it finds too many groups, so the inner conditions need a recheck.
    covered: plain.covered,
    served: new Set([...plain.served, ...usedBy(inner).map(({ conjunct }) => conjunct)]),
    rows: (plain.rows * rowsOfMatch(searched, inner)) / tableRows(scan),
  };
}

/** Flattens nested ORs, and leaves out branches such as `id IN (NULL)` that are never true. */
export function alternativesOf(condition: Scalar): readonly Scalar[] {
  if (condition.kind !== 'or') return [condition];
  const all = condition.operands.flatMap(alternativesOf);
  const possible = all.filter((each) => each.kind !== 'constant' || each.value === true);
  return possible.length > 0 ? possible : all;
}

/** Returns the expressions that the keys and bounds are computed from. */
export function searchValuesOf({ equal, low, high }: KeyRange): Scalar[] {
  const keys = equal.flatMap(({ values }) => values).filter((value) => value !== undefined);
  return [...keys, ...valuesOfBound(low), ...valuesOfBound(high)];
}

function valuesOfBound(bound: Bound | undefined): Scalar[] {
  if (bound === undefined) return [];
  const { expr, within, also } = bound;
  return [expr, ...[within?.low, within?.high, also].flatMap(valuesOfBound)];
}

function summaryOf({ equal }: KeyRange, ranges: readonly KeyRange[]): KeyRange {
  const end = equal.findIndex((part) => !isSingle(part));
  const rest = { values: ranges.flatMap(searchValuesOf), isArray: false, isMultiple: true };
  return {
    equal: [...(end < 0 ? equal : equal.slice(0, end)), rest],
    low: undefined,
    high: undefined,
    isPresent: false,
    isPoint: false,
  };
}

// -- one range ------------------------------------------------------------------------------------------------------

/** The conditions of one branch, which replace those of the whole OR `of`. */
interface Branch {
  readonly conditions: ConditionsByColumn;
  readonly of: Scalar;
}

function matchOf(searched: SearchedIndex, from: number, branch?: Branch): Match {
  const { index, ids } = searched;
  let equal: Condition[] = [];
  let combinations = 1;
  let usable = usableAt(searched, from, branch);
  for (;;) {
    // Use the equality with the fewest values. Other conditions on the column remain as filters.
    let chosen: Condition | undefined;
    for (let i = 0; i < usable.length; i++) {
      const each = usable[i] as Condition;
      if (each.kind !== 'equal' || combinationsOf(each) * combinations > COMBINATIONS_MAX.value)
        continue;
      if (chosen === undefined || countOf(each) < countOf(chosen)) chosen = each;
    }
    if (chosen === undefined) break;
    equal = appended(equal, chosen);
    combinations *= combinationsOf(chosen);
    usable = usableAt(searched, from + equal.length, branch);
  }
  const lows = boundsOfKind(usable, 'low');
  const highs = boundsOfKind(usable, 'high');
  const present = boundsOfKind(usable, 'present');
  const following = from + equal.length + 1;
  return {
    equal,
    low: boundOf(lows, searched, following),
    high: boundOf(highs, searched, following),
    isPresent: present.length > 0,
    isPoint:
      index.isUnique &&
      equal.length === ids.length &&
      equal.every((part) => !part.values.includes(undefined)),
    bounds: usable.length === 0 ? NO_CONDITIONS : lows.concat(highs, present),
    from,
    combinations,
  };
}

const NO_CONDITIONS: readonly Condition[] = [];

function boundsOfKind(usable: readonly Condition[], kind: Condition['kind']): readonly Condition[] {
  let bounds: Condition[] = [];
  for (let i = 0; i < usable.length && bounds.length < BOUNDS_MAX.value; i++) {
    const each = usable[i] as Condition;
    if (each.kind === kind) bounds = appended(bounds, each);
  }
  return bounds;
}

function usableAt(
  { index, ids, conditions }: SearchedIndex,
  position: number,
  branch: Branch | undefined,
): readonly Condition[] {
  const id = ids[position];
  if (id === undefined) return NO_CONDITIONS;
  const column = must(index.columns[position]);
  const own = conditions.get(id) ?? NO_CONDITIONS;
  const all = branch?.conditions.get(id)?.concat(own) ?? own;
  if (all.length === 0) return all;
  return filtered(all, (each) => each.conjunct !== branch?.of && fitsOrder(each, column));
}

function usedBy({ equal, bounds }: Match): readonly Condition[] {
  return bounds.length === 0 ? equal : equal.concat(bounds);
}

export function combinationsOf({ values, isArray }: KeyPart): number {
  return isArray ? ARRAY_COMBINATIONS.value : values.length;
}

/** `position` is that of the index column after the bounded one. */
function boundOf(
  conditions: readonly Condition[],
  searched: SearchedIndex,
  position: number,
): Bound | undefined {
  const first = conditions[0];
  if (first === undefined) return undefined;
  const { values, isInclusive, atBound } = first;
  const expr = must(values[0]);
  const also = boundOf(conditions.slice(1), searched, position);
  const following = searched.index.columns[position];
  const id = searched.ids[position];
  if (!isInclusive || atBound === undefined || following === undefined)
    return { expr, isInclusive, within: undefined, also };
  const next = atBound.flatMap(({ column, condition }) =>
    column.id === id && fitsOrder(condition, following) ? condition : [],
  );
  const [low, high] = ['low', 'high'].map((side) =>
    boundOf(next.filter(({ kind }) => kind === side).slice(0, 1), searched, position + 1),
  );
  return { expr, isInclusive, within: { low, high }, also };
}

// -- estimates ------------------------------------------------------------------------------------------------------

/** Estimates the number of keys or spans of a range. */
export function keysIn({ equal }: KeyRange): number {
  return equal.reduce((product, part) => product * countOf(part), 1);
}

function rowsOfMatch({ scan, ids }: SearchedIndex, match: Match): number {
  const { equal, low, high, from, bounds } = match;
  if (match.isPoint) return keysIn(match);
  const isOpen = low === undefined || high === undefined;
  if (!isLarge(scan)) {
    const rows = equal.reduce(
      (left, part, i) =>
        Math.max(1, left * defaultFraction(scan, must(ids[from + i]), part)) * countOf(part),
      TABLE_ROWS,
    );
    return (low ?? high) === undefined
      ? rows
      : rows * (isOpen ? OPEN_RANGE_FRACTION : RANGE_FRACTION);
  }
  let rows = tableRows(scan);
  let estimated: Scalar[] = [];
  for (let i = 0; i < equal.length; i++) {
    const part = equal[i] as Condition;
    if (!part.isExact || !hasEstimate(scan, part.conjunct))
      rows *= fractionOfKey(scan, must(ids[from + i]), part);
    else if (!estimated.includes(part.conjunct)) estimated = appended(estimated, part.conjunct);
  }
  let range: Scalar[] = [];
  for (let i = 0; i < bounds.length; i++) {
    const { kind, conjunct } = bounds[i] as Condition;
    // A bound already excludes NULL.
    const narrows = kind !== 'present' || (low ?? high) === undefined;
    if (narrows && !range.includes(conjunct)) range = appended(range, conjunct);
  }
  const fraction = fractionOf(scan, range);
  const isGuess = !isOpen && !range.some((each) => hasEstimate(scan, each));
  return (
    rows * fractionOf(scan, estimated) * (isGuess ? Math.min(fraction, RANGE_FRACTION) : fraction)
  );
}

function fractionOfKey(scan: ScanRel, id: ColumnId, part: KeyPart): number {
  if (id < 0) return Math.min(1, countOf(part) * EQUAL_FRACTION);
  return fractionOfValues(scan, id, part.values, part.isArray);
}

function rowsOfUnion(searched: SearchedIndex, matches: readonly Match[]): number {
  const sample = matches.slice(0, ESTIMATED_BRANCHES_MAX.value);
  const sum = sample.reduce((rows, match) => rows + rowsOfMatch(searched, match), 0);
  const rows = (sum * matches.length) / sample.length;
  // Without statistics, a sum of many guesses must not rule out the index.
  const isNarrow = sample.every(({ low, high }) => (low === undefined) === (high === undefined));
  return !isLarge(searched.scan) && isNarrow
    ? Math.min(rows, TABLE_ROWS * OPEN_RANGE_FRACTION)
    : rows;
}
