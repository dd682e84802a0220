/** Costs the ways to run a join, and chooses the one that reaches the row goal first. build-join.ts builds it. */
import { must } from '../../base/assert.ts';
import type { JoinRel, Rel, SortKeyRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { ColumnId } from '../algebra/scalar.ts';
import { canRepeat, freeColumns, isLeakproof, isVolatileRel, usesAny } from '../algebra/walk.ts';
import { rejectsNull } from '../algebra/strictness.ts';
import { BOOL } from '../types/sql-type.ts';
import { rowsOf } from './cardinality.ts';
import { conjunctsOf } from './conditions.ts';
import type { Costed, PlanRequest } from './cost.ts';
import {
  BUILD_COST,
  OUTPUT_COST,
  PAIR_COST,
  SEEK_COST,
  cheapest,
  costUntil,
  matchingCost,
  withColumnsOf,
} from './cost.ts';
import { hasEstimate } from './estimate.ts';
import type { JoinContext, LookUpPlan } from './join-look-ups.ts';
import { planLookUp, scanOf, unfiltered, withConditions } from './join-look-ups.ts';
import { pipelinesOf } from './join-order.ts';
import {
  canHash,
  comparesAlike,
  isLateral,
  lookUpConditions,
  orderOfLeft,
  reversedSemiJoin,
  swapped,
} from './join-sides.ts';
import { isNeverNull } from './nullability.ts';
import { projectsSideEffects } from './order/side-effects.ts';
import { filtered } from './push-filters.ts';
import { isRewriteOn } from './rewrites.ts';
import { deferSubqueryFilters, subqueryFilterCost } from './semi-joins.ts';
import type { MergeOrder } from './sorted-inputs.ts';
import { mergeOrder } from './sorted-inputs.ts';
import { matchesAtMostOne } from './unique-keys.ts';
import { threshold } from '../../base/thresholds.ts';

interface Alternative extends Costed {
  /** The join, with its sides in the order of execution. */
  readonly join: JoinRel;
}

/** Runs the right side for each left row. It keeps the order of the left side. */
export interface LookupJoin extends Alternative {
  readonly method: 'lookup';
  readonly lookUp: LookUpPlan;
  readonly leftKeys: readonly SortKeyRel[];
  readonly leftGoal: number;
  /** True if the left side has been wrapped in a sort by the requested order. */
  readonly sortsLeft: boolean;
}

/** Reads the only left row, and then streams its matches. It keeps the order of the right side. */
export interface SingleRowJoin extends Alternative {
  readonly method: 'single row';
  readonly matches: Rel;
}

export interface MergeJoin extends Alternative {
  readonly method: 'merge';
  readonly order: MergeOrder;
}

/** A hash join or a nested loop. Both store the right side, and lose the order of the left side if they spill. */
export interface StoredJoin extends Alternative {
  readonly method: 'stored';
  /** True if the kind of `join` still refers to the opposite order of its sides. */
  readonly isSwapped: boolean;
  readonly leftGoal: number;
}

export type JoinChoice = LookupJoin | SingleRowJoin | MergeJoin | StoredJoin;

interface Question extends PlanRequest {
  readonly search: JoinContext;
  readonly keys: readonly SortKeyRel[];
  /** The estimated rows of the join, which are the same for all its alternatives. */
  readonly rows: number;
}

/** Cost of one search in cached rows (build-keyed.ts). */
export const KEYED_COST = 4;
/** A cache cannot spill, so it replaces a hash join only up to this many expected rows. */
const KEYED_ROWS_MAX = threshold('join-methods.KEYED_ROWS_MAX', 20_000, 2);
/** Allows for rows without a match that are not spread evenly, so that the first matches come late. */
const SKEW_FACTOR = 2;
/** A lookup without a row goal reads at least one batch of this size. */
const STREAMED_ROWS_MIN = threshold('join-methods.STREAMED_ROWS_MIN', 1000, 1);
/** A plan below this cost runs in less time than the search for another join order takes. */
const SEARCH_COST = threshold('join-methods.SEARCH_COST', 1000, 1);

/** Returns undefined if no alternative gives the order of `keys`. */
export function chooseJoin(
  search: JoinContext,
  rel: JoinRel,
  keys: readonly SortKeyRel[],
  request: PlanRequest,
): JoinChoice | undefined {
  const isThorough = !search.isExhausted && isRewriteOn('joins for first rows');
  if (keys.length > 0 && (!isThorough || projectsSideEffects(rel))) return undefined;
  const goal = isThorough ? request.goal : Infinity;
  const rows = rowsOf(rel);
  const methodOf = (each: JoinRel): JoinChoice | undefined =>
    placeSubqueryFilters(each, goal, (join) => {
      const columns = columnsOfSides(join, request.columns);
      return chooseMethod(join, { search, keys, columns, goal, rows });
    });
  const given = methodOf(rel);
  const isCheap = given !== undefined && costUntil(given, goal) < SEARCH_COST.value;
  if (rel.isPart === true || goal >= rows || isCheap) return given;
  const sortedBy = withColumnsOf(
    [],
    keys.map(({ expr }) => expr),
  );
  return cheapest([given, ...pipelinesOf(search, rel, sortedBy).map(methodOf)], goal);
}

/** Deferring the subquery filters of a semi join saves runs, but a small right side can then not look the left one up. */
function placeSubqueryFilters(
  join: JoinRel,
  goal: number,
  choose: (join: JoinRel) => JoinChoice | undefined,
): JoinChoice | undefined {
  const deferred = deferSubqueryFilters(join);
  const late = choose(deferred);
  if (deferred === join || rowsOf(join.left) < rowsOf(join.right)) return late;
  const early = choose(join);
  if (late === undefined || early === undefined) return late ?? early;
  const costFor = must(subqueryFilterCost(join));
  const saving = costFor(Infinity) - costFor(rowsOf(join.left));
  return costUntil(late, goal) - saving < costUntil(early, goal) ? late : early;
}

/** Returns the columns that the sides must supply so that the join can supply `columns`. */
export function columnsOfSides(
  join: JoinRel,
  columns: ReadonlySet<ColumnId>,
): ReadonlySet<ColumnId> {
  const wanted = withColumnsOf(columns, conjunctsOf(join.condition));
  for (const id of freeColumns(join.right)) wanted.add(id);
  return wanted;
}

function chooseMethod(join: JoinRel, question: Question): JoinChoice | undefined {
  const { keys, goal } = question;
  if (isLateral(join)) return lookupJoin(join, question, Infinity);
  let best: JoinChoice | undefined = keys.length === 0 ? storedJoin(join, question) : undefined;
  if (join.joinKind === 'right' || join.joinKind === 'full') return best;
  const reversed = join.joinKind === 'inner' ? swapped(join) : reversedSemiJoin(join);
  for (const way of reversed === undefined ? [join] : [join, reversed]) {
    const bound: number = best === undefined ? Infinity : costUntil(best, goal);
    const others = [
      lookupJoin(way, question, bound),
      singleRowJoin(way, question),
      mergeJoin(way, question),
    ];
    best = cheapest([best, ...others], goal);
  }
  return best;
}

/** Estimates how many left rows the join reads until it reaches its goal. */
function leftGoalOf({ left, right, joinKind }: JoinRel, { goal, rows }: Question): number {
  if (goal === Infinity || (joinKind !== 'left' && filtersGroups(right))) return Infinity;
  const perRow = rowsOf(left) / rows;
  const isFiltering = perRow > 1 && joinKind !== 'left';
  return Math.ceil(goal * (isFiltering ? 1 + (perRow - 1) * SKEW_FACTOR : Math.min(1, perRow)));
}

/** No statistics describe the results of aggregates, and HAVING usually looks for rare groups. */
function filtersGroups(rel: Rel): boolean {
  if (rel.kind === 'project') return filtersGroups(rel.input);
  return rel.kind === 'filter' && rel.input.kind === 'aggregate' && rel.input.groupBy.length > 0;
}

/** Costs a join that spends `once` in advance and `each` on every left row, and reaches its goal after `leftGoal`. */
function pipelined(
  left: Costed,
  leftGoal: number,
  { once, each }: Pick<LookUpPlan, 'once' | 'each'>,
  { goal, rows }: Question,
): Costed {
  const total = once + left.total + left.rows * each + rows * OUTPUT_COST;
  const first = once + left.startup;
  if (goal >= rows) return { rows, startup: first, total };
  // Many matches of one left row are streamed, so the goal may need only some of them.
  const share = Math.min(1, (Math.max(goal, STREAMED_ROWS_MIN.value) * left.rows) / rows);
  const atGoal =
    once +
    costUntil(left, leftGoal) +
    Math.min(left.rows, leftGoal) * each * share +
    goal * OUTPUT_COST;
  // The startup cost takes up the allowance for skew, so that `costUntil` gives `atGoal`.
  return { rows, startup: Math.max(first, (atGoal * rows - total * goal) / (rows - goal)), total };
}

/** `bound` is the cost of the best alternative so far. */
function lookupJoin(join: JoinRel, question: Question, bound: number): LookupJoin | undefined {
  const { search, columns, goal, rows } = question;
  const keys = question.keys.length === 0 ? question.keys : orderOfLeft(join, question.keys);
  if (keys === undefined) return undefined;
  const leftGoal = leftGoalOf(join, question);
  const leftRows = rowsOf(join.left);
  if (Math.min(leftGoal, leftRows) * SEEK_COST >= bound) return undefined;
  const isApproximate = keys[0]?.isApproximate === true;
  // A vector index is used whenever it can be, so a join that discards most rows must not offer its order.
  if (isApproximate && rows * 5 < leftRows && leftGoal * SEEK_COST >= leftRows * SKEW_FACTOR)
    return undefined;
  const lookUp = lookUpOf(join, question, Math.min(leftGoal, leftRows));
  if (lookUp === undefined) return undefined;
  // The keys are then computed for rows that the join discards, so they must not be able to fail.
  const sortsLeft =
    keys.length > 0 &&
    goal < rows &&
    leftGoal < Infinity &&
    !isApproximate &&
    keys.every(({ expr }) => isLeakproof(expr)) &&
    !isVolatileRel(join) &&
    isRewriteOn('sort before join');
  const read = withoutLeadingNulls(join, keys);
  const left: Rel = sortsLeft ? { kind: 'sort', input: read, keys } : read;
  const input = search.ordered(left, sortsLeft ? [] : keys, { columns, goal: leftGoal });
  if (input === undefined) return undefined;
  const cost = pipelined(input, leftGoal, lookUp, question);
  return {
    method: 'lookup',
    join: { ...join, left },
    lookUp,
    leftKeys: keys,
    leftGoal,
    sortsLeft,
    ...cost,
  };
}

/** Returns the left side without the NULLs of a join key, if they would come first. They have no match. */
function withoutLeadingNulls(
  { joinKind, left, condition }: JoinRel,
  [key]: readonly SortKeyRel[],
): Rel {
  if (joinKind !== 'inner' || key?.isNullsFirst !== true || key.expr.kind !== 'column') return left;
  if (!isRewriteOn('skip leading nulls')) return left;
  const operand = key.expr;
  const isRejected = condition !== undefined && rejectsNull(condition, new Set([operand.id]));
  if (!isRejected || scanOf(left) === undefined || isNeverNull(operand, left)) return left;
  return withConditions(left, [{ kind: 'is null', type: BOOL, operand, negated: true }]);
}

function lookUpOf(
  join: JoinRel,
  { search, keys, columns, goal: wanted, rows }: Question,
  count: number,
): LookUpPlan | undefined {
  const { right } = join;
  const { inside, goal } = lookUpConditions(join);
  if (isLateral(join)) {
    const rel = filtered(right, inside);
    return {
      rel,
      isIndexed: false,
      once: 0,
      each: costUntil(search.best(rel, { columns, goal }), goal),
    };
  }
  // The join order search has already considered lookups into the relations of such a side, one after the other.
  const isSearched =
    right.kind === 'join' && right.isPart === true && join.left.kind !== 'distinct';
  const indexed = isSearched ? undefined : planLookUp(search, right, inside, { columns, goal });
  if (keys.length === 0 || wanted >= rows) return indexed;
  if (indexed === undefined) return cachedLookUp(search, join, columns);
  // A table with a usable index is cached only adaptively.
  const mayCache = scanOf(right) === undefined;
  const cached = mayCache ? cachedLookUp(search, join, columns) : undefined;
  const costOf = ({ once, each }: LookUpPlan): number => once + count * each;
  return cached !== undefined && costOf(cached) < costOf(indexed) ? cached : indexed;
}

/** Searches a cache of the right side, which keeps the left order where no index serves the join. */
function cachedLookUp(
  search: JoinContext,
  join: JoinRel,
  columns: ReadonlySet<ColumnId>,
): LookUpPlan | undefined {
  const { right } = join;
  const { input } = unfiltered(right);
  const rows = rowsOf(input);
  if (rows > KEYED_ROWS_MAX.value || freeColumns(right).size > 0 || !canRepeat(right))
    return undefined;
  const { inside } = lookUpConditions(join);
  const rel = withConditions(right, inside);
  const { total } = search.best(input, { columns, goal: Infinity });
  if (canHash(join) && inside.every(comparesAlike))
    return { rel, once: total + rows * BUILD_COST, each: KEYED_COST, isIndexed: false };
  // Without a key, the side may be computed again for each left row.
  return total < SEARCH_COST.value
    ? { rel, once: 0, each: KEYED_COST + total, isIndexed: false }
    : undefined;
}

function singleRowJoin(
  join: JoinRel,
  { search, keys, columns, goal, rows }: Question,
): SingleRowJoin | undefined {
  const { joinKind, left, right } = join;
  if (joinKind !== 'inner' || goal === Infinity || rowsOf(left) > 1) return undefined;
  if (rows <= 1 && keys.length === 0) return undefined;
  if (keys.some(({ expr, isApproximate }) => isApproximate ?? usesAny(expr, outputIds(left))))
    return undefined;
  const { inside, after } = lookUpConditions(join);
  if (after.length > 0 || !isRewriteOn('single row joins') || !matchesAtMostOne(left, []))
    return undefined;
  // The right side runs only once, so its order is of use even if no index serves the join's conditions.
  const ordered = keys.length > 0 && scanOf(right) ? withConditions(right, inside) : undefined;
  const matches =
    inside.length === 0
      ? right
      : (planLookUp(search, right, inside, { columns, goal })?.rel ?? ordered);
  const cost = matches && search.ordered(matches, keys, { columns, goal });
  if (matches === undefined || cost === undefined) return undefined;
  const { total } = search.best(left, { columns, goal: Infinity });
  return {
    method: 'single row',
    join,
    matches,
    rows,
    startup: total + cost.startup,
    total: total + cost.total,
  };
}

function mergeJoin(
  join: JoinRel,
  { search, keys, columns, rows }: Question,
): MergeJoin | undefined {
  const order = keys.length === 0 ? mergeOrder(join, columns) : undefined;
  // Unlike a hash join, a merge join cannot turn to lookups if a side proves to be small.
  if (order === undefined || isGuessed(join.left) || isGuessed(join.right)) return undefined;
  const left = search.ordered(join.left, order.left.keys, { columns, goal: Infinity });
  const right = search.ordered(join.right, order.right.keys, { columns, goal: Infinity });
  if (left === undefined || right === undefined) return undefined;
  const total =
    left.total + right.total + (left.rows + right.rows) * PAIR_COST + rows * OUTPUT_COST;
  // The first match may be anywhere in the inputs, so a row goal is not counted on.
  return { method: 'merge', join, order, rows, startup: total, total };
}

function isGuessed(side: Rel): boolean {
  const found = scanOf(side);
  return found?.conjuncts.every((each) => hasEstimate(found.scan, each)) !== true;
}

/** Stores the smaller side. A nested loop keeps the sides of a semi or anti join, to stop at a row's first match. */
function storedJoin(written: JoinRel, question: Question): StoredJoin {
  const { search, columns } = question;
  const isHashed = canHash(written);
  const isInner = written.joinKind === 'inner';
  const isSwapped = rowsOf(written.right) > rowsOf(written.left) && (isInner || isHashed);
  const join = isSwapped ? swapped(written) : written;
  const isStreaming = (isInner || !isSwapped) && question.goal < question.rows;
  const leftGoal = isStreaming ? leftGoalOf(join, question) : Infinity;
  const left = search.best(join.left, { columns, goal: leftGoal });
  const right = search.best(join.right, { columns, goal: Infinity });
  const storing = right.rows * BUILD_COST;
  const each = (matchingCost(left.rows, right.rows, isHashed) - storing) / Math.max(1, left.rows);
  const cost = pipelined(left, leftGoal, { once: right.total + storing, each }, question);
  return { method: 'stored', join, isSwapped, leftGoal, ...cost };
}
