/**
 * Parameterized plans. A lookup join runs its right side once for each left row, with the join conditions pushed into
 * it. The left columns are then outer values, which an index can search for like constants.
 */
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { Rel, ScanRel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import {
  canRepeat,
  freeColumns,
  isVolatile,
  mapInputs,
  mayBeObserved,
  mayWait,
  operandsOf,
  relsIn,
  usesAny,
} from '../algebra/walk.ts';
import { mayFailOn } from '../algebra/partial-operations.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import type { PlanRequest, PlanSearch } from './cost.ts';
import { OUTPUT_COST, costUntil, withColumnsOf } from './cost.ts';
import { or } from '../binder/expressions/predicates.ts';
import { BOOL } from '../types/sql-type.ts';
import { fails, isComparison } from './defer-errors.ts';
import { passedThrough } from './substitution.ts';
import { isAnalyzed, isLarge } from './estimate.ts';
import { filtered, pushFilters, split } from './push-filters.ts';
import { isRewriteOn } from './rewrites.ts';
import type { ScanCost } from './scan-cost.ts';
import { costScan } from './scan-cost.ts';
import { threshold } from '../../base/thresholds.ts';

/** What the planning of joins needs from the plan search. */
export interface JoinContext extends PlanSearch {
  /** Charges work to the search's budget. One step is the costing of one relation. */
  spend(steps: number): void;
  orderJoins(rel: Rel): Rel;
}

export interface ScanFound {
  readonly scan: ScanRel;
  readonly conjuncts: readonly Scalar[];
}

/**
 * Returns the scan and its filter conditions, if the relation is only a filtered table whose columns pass through
 * unchanged.
 */
export function scanOf(rel: Rel): ScanFound | undefined {
  if (rel.kind === 'scan') return { scan: rel, conjuncts: [] };
  if (rel.kind === 'project' && rel.items.every(({ expr, column }) => isSame(expr, column.id))) {
    // Conditions above a security barrier must not be merged with those below it.
    return rel.isBarrier === true || rel.guarded !== undefined ? undefined : scanOf(rel.input);
  }
  if (rel.kind !== 'filter') return undefined;
  const inner = scanOf(rel.input);
  if (inner === undefined) return undefined;
  return { scan: inner.scan, conjuncts: [...inner.conjuncts, ...conjunctsOf(rel.condition)] };
}

function isSame(expr: Scalar, id: ColumnId): boolean {
  return expr.kind === 'column' && expr.id === id;
}

/** Splits a relation into its input and the conditions that filter that input. */
export function unfiltered(rel: Rel): {
  readonly input: Rel;
  readonly conjuncts: readonly Scalar[];
} {
  const found = scanOf(rel);
  if (found !== undefined) return { input: found.scan, conjuncts: found.conjuncts };
  if (rel.kind !== 'filter') return { input: rel, conjuncts: [] };
  return { input: rel.input, conjuncts: conjunctsOf(rel.condition) };
}

/** Adds conditions to the topmost filter of a relation, after its own. */
export function withConditions(rel: Rel, conditions: readonly Scalar[]): Rel {
  const { input, conjuncts } = unfiltered(rel);
  return filtered(input, [...conjuncts, ...conditions]);
}

export interface LookUpPlan {
  /** The rows that match one left row. */
  readonly rel: Rel;
  /** The cost for each left row. */
  readonly each: number;
  /** The cost that all left rows share. */
  readonly once: number;
  /** False for a lateral subquery, and for a search in cached rows. */
  readonly isIndexed: boolean;
}

/** Starting the lookup of one left row. Point reads are batched, while a span needs its own operator. */
const OPEN_COST = { point: 10, span: 60 };
/** Without statistics, a key is assumed to have few rows. The adaptive cache limits the harm if it has many. */
const GUESSED_LOOKUP_COST_MAX = 50;
/** No cache stops a range from being read again for each left row, so a wider one is looked up only for a few. */
const MATCHES_MAX = threshold('join-look-ups.MATCHES_MAX', 10_000, 2);
/** A lookup past guards is a union, which cannot run in batches, so it must be this many times cheaper. */
const PAST_GUARDS_GAIN_MIN = threshold('join-look-ups.PAST_GUARDS_GAIN_MIN', 4, 1);

/**
 * Plans the lookup of the rows of `rel` that satisfy the join conditions `ties`. Returns undefined unless an index is
 * searched by a left column.
 */
export function planLookUp(
  search: JoinContext,
  rel: Rel,
  ties: readonly Scalar[],
  request: PlanRequest,
): LookUpPlan | undefined {
  const outer = withColumnsOf([], ties);
  for (const id of outputIds(rel)) outer.delete(id);
  if (outer.size === 0 || !isRewriteOn('lookup joins')) return undefined;
  const found = scanOf(rel);
  if (found === undefined) {
    // In `s.at BETWEEN a.at AND a.at + $1`, only the lower bound passes a guard, and it alone finds half the table.
    const plain = lookUpInside(search, rel, { ties, outer }, request);
    const past = lookUpPastGuards(search, rel, { ties, outer }, request);
    return past !== undefined && past.each * PAST_GUARDS_GAIN_MIN.value < (plain?.each ?? Infinity)
      ? past
      : plain;
  }
  search.spend(1);
  const { scan } = found;
  const conjuncts = [...found.conjuncts, ...ties];
  const cost = costScan({ scan, conjuncts }, [], request);
  if (!isSearchedBy(cost, outer)) return undefined;
  const { path, requests, rows } = cost;
  const isByKey = path.equal.some(({ values }) => values.some((v) => v && usesAny(v, outer)));
  const isByInverted = cost.bounds.some((bound) => ties.includes(bound));
  if (!isByKey && isSystemRelation(scan.table)) return undefined;
  const isWide = !isByKey && !isByInverted && Math.min(rows, request.goal) > MATCHES_MAX.value;
  // Its only rival must be a nested loop, which an underestimate of the left side harms as much.
  if (isWide && (!isAnalyzed(scan) || ties.some((tie) => isEquality(tie) || tie.kind === 'or')))
    return undefined;
  // A hash table on the equality serves better than an index that ignores it (build-keyed.ts).
  if (!isByKey && isByInverted && ties.some(isEquality)) return undefined;
  // A small table prefers lookups, in case it has grown.
  const opening = isLarge(scan) ? OPEN_COST[path.isPoint ? 'point' : 'span'] : 0;
  const each =
    costUntil(cost, request.goal) - requests + opening + (isWide ? rows * OUTPUT_COST : 0);
  return {
    rel: filtered(scan, conjuncts),
    each: isByKey && !isAnalyzed(scan) ? Math.min(each, GUESSED_LOOKUP_COST_MAX) : each,
    once: requests,
    isIndexed: true,
  };
}

function isSearchedBy({ bounds }: ScanCost, outer: ReadonlySet<ColumnId>): boolean {
  return bounds.some((bound) => usesAny(bound, outer));
}

interface Ties {
  readonly ties: readonly Scalar[];
  /** The left columns that the conditions read. */
  readonly outer: ReadonlySet<ColumnId>;
}

/** Pushes the conditions through joins, unions, groups and windows, and orders the joins for the few rows that remain. */
function lookUpInside(
  search: JoinContext,
  rel: Rel,
  { ties, outer }: Ties,
  request: PlanRequest,
): LookUpPlan | undefined {
  if (search.isExhausted || !isRewriteOn('lookups into subqueries')) return undefined;
  const parts = relsIn(rel);
  // The rows of a system catalog are generated, so its indexes save little.
  const hasTable = parts.some((part) => part.kind === 'scan' && !isSystemRelation(part.table));
  if (!hasTable || !canRepeat(rel)) return undefined;
  search.spend(parts.length);
  const own = outputIds(rel);
  const { yes: inside, no: above } = split(ties, (tie) => canPush(tie, own));
  const pushed = pushFilters(filtered(rel, inside));
  const isIndexed = relsIn(pushed).some((part) => {
    const found = part.kind === 'filter' && usesAny(part.condition, outer) && scanOf(part);
    return found && isSearchedBy(costScan(found, [], request), outer);
  });
  if (!isIndexed) return undefined;
  const matches = filtered(search.orderJoins(pushed), above);
  const cost = search.best(matches, request);
  if (!inside.some(isEquality) && Math.min(cost.rows, request.goal) > MATCHES_MAX.value)
    return undefined;
  return { rel: matches, each: costUntil(cost, request.goal), once: 0, isIndexed: true };
}

/**
 * Looks up a guarding subquery by a key that could fail, such as `o.ref::int`. Each left row computes its keys first.
 * If that succeeds, they need no guard. Otherwise the row is compared with the subquery's result, so that the error
 * arises only if the other conditions accept a pair.
 */
function lookUpPastGuards(
  search: JoinContext,
  rel: Rel,
  { ties, outer }: Ties,
  request: PlanRequest,
): LookUpPlan | undefined {
  const { yes: fallible, no: others } = split(ties, (tie) => mayFailOn(tie, outer));
  if (fallible.length === 0 || !isRewriteOn('lookups by fallible keys')) return undefined;
  const isGuarding = relsIn(rel).some((part) => part.kind === 'project' && part.guarded);
  if (!isGuarding || freeColumns(rel).size > 0 || ties.some(mayBeObserved)) return undefined;
  if (!fallible.every((tie) => isComparison(tie) && !mayWait(tie))) return undefined;
  const keys = fallible.flatMap(operandsOf).filter((side) => mayFailOn(side, outer));
  if (keys.some((key) => usesAny(key, outputIds(rel)))) return undefined;
  const plan = lookUpInside(search, withoutGuards(rel, outer), { ties, outer }, request);
  if (plan === undefined) return undefined;
  const hasFailed = or(keys.map(fails));
  const branch = (input: Rel, condition: Scalar): Rel =>
    filtered({ kind: 'project', input, items: passedThrough(rel) }, [condition]);
  const inputs = [
    branch(plan.rel, { kind: 'not', type: BOOL, operand: hasFailed }),
    branch(filtered(filtered(rel, others), fallible), hasFailed),
  ];
  const columns = outputColumns(rel);
  return {
    ...plan,
    rel: { kind: 'set operation', operator: 'union', isAll: true, inputs, columns },
  };
}

function withoutGuards(given: Rel, ids: ReadonlySet<ColumnId>): Rel {
  const rel = mapInputs(given, (input) => withoutGuards(input, ids));
  if (rel.kind !== 'project' || rel.guarded === undefined) return rel;
  return { ...rel, guarded: rel.guarded.difference(ids) };
}

/** A pushed condition also sees rows that the relation discards later, so no such row may make it fail. */
export function canPush(tie: Scalar, own: ReadonlySet<ColumnId>): boolean {
  return !isVolatile(tie) && !mayWait(tie) && !mayFailOn(tie, own);
}
