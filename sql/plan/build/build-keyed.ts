/**
 * Materializes a relation that would be read repeatedly with the same result, for each outer row or in each step of a
 * recursion. It is read once and its rows are cached (`KeyedRows`). If equalities link it to the changing values, the
 * cache is a hash table on those keys. For tables with a usable index, see `adaptive-cache.ts`.
 */
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { Rel, ScanRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import {
  canRepeat,
  columnsIn,
  hasSideEffects,
  mayBeObservedRel,
  mayWait,
} from '../../algebra/walk.ts';
import { and } from '../../binder/expressions/predicates.ts';
import type { Frame } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { predicateIn } from '../../compile/row-env.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import type { Operator } from '../../exec/operator.ts';
import type { Probe } from '../../exec/operators/keyed-rows.ts';
import { KeyedRows } from '../../exec/operators/keyed-rows.ts';
import { FilterOperator } from '../../exec/operators/row-operators.ts';
import type { AccessPath, RequestedOrder } from '../../optimize/access-path.ts';
import { chooseAccess } from '../../optimize/access-path.ts';
import { chooseBitmap } from '../../optimize/bitmap-path.ts';
import { filtered, split } from '../../optimize/push-filters.ts';
import type { Row } from '../../types/datum.ts';
import { statementMemo } from './build-recursion.ts';
import { isVarying } from './build-shared.ts';
import type { OuterKeys } from './outer-keys.ts';
import { compileLookupKey, cannotFail, outerKeysIn, formatLookupKey } from './outer-keys.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import type { RowGoal } from '../row-goal.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import { fallibleColumns } from '../../algebra/partial-operations.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { chooseInverted } from '../../optimize/inverted-path.ts';
import type { JoinValues } from '../filters/join-values.ts';
import { cacheFrame, joinValuesIn } from '../filters/join-values.ts';
import { planNarrowing } from '../filters/narrowing.ts';
import type { CountJoined } from './note-scan-uses.ts';
import { noteKeyedScan } from './note-scan-uses.ts';
import { abandonTask } from '../../exec/speculation.ts';
import type { Answer, LookUpBatch, LookUps } from '../lookups/batch.ts';
import type { Compiled } from '../../compile/frame.ts';
import { FRAME_ROWS_MAX } from '../lookups/batch.ts';
import { passing, staged } from '../lookups/row-look-ups.ts';
import { tableRows } from '../../optimize/estimate.ts';
import { SCAN_ROWS_MIN } from '../../exec/scan-tally.ts';

export interface Needs {
  readonly columns: ReadonlySet<ColumnId>;
  readonly order?: RequestedOrder | undefined;
}

/** Assumed fraction of the rows that have one key value. */
const KEY_FRACTION = 0.01;

export function canCache(rel: Rel, builder: PlanBuilder): boolean {
  return !isVarying(rel, builder.found) && canRepeat(rel);
}

/**
 * Builds a cached source for the rows of `rel` that satisfy the conditions. Returns undefined if caching is impossible
 * or would not help.
 */
export function buildKeyed(
  builder: PlanBuilder,
  rel: Rel,
  conjuncts: readonly Scalar[],
  needs: Needs,
): PlanNode | undefined {
  const own = outputIds(rel);
  if (conjuncts.every((c) => isWithin(c, own)) || !canCache(rel, builder)) return undefined;
  const keys = outerKeysIn(conjuncts, own);
  if (rel.kind === 'scan') {
    if (!isNarrowed({ conjuncts, keys }, own) || isIndexed(rel, conjuncts, needs)) return undefined;
  }
  const bounds = rel.kind === 'scan' ? indexBounds(builder, rel, conjuncts) : [];
  const cached = buildCachedInput(builder, rel, { conjuncts, keys, bounds }, needs);
  const ties = conjuncts.filter((c) => !isWithin(c, own));
  return nodeOf(
    cached,
    rel.kind === 'scan' ? noteKeyedScan(builder.found.advisors, rel, ties) : undefined,
    rel.kind === 'scan' && tableRows(rel) < SCAN_ROWS_MIN,
  );
}

/**
 * Builds an input of `whole`. If `whole` is evaluated repeatedly but this input does not change, the input is
 * materialized once.
 */
export function buildInput(
  builder: PlanBuilder,
  { whole, input }: { readonly whole: Rel; readonly input: Rel },
  columns: ReadonlySet<ColumnId>,
  goal?: RowGoal,
): PlanNode {
  const isExpensive = builder.mayRepeat && input.kind !== 'scan' && input.kind !== 'values';
  if (!isExpensive || !isVarying(whole, builder.found) || !canCache(input, builder)) {
    return builder.build(input, columns, undefined, Infinity, goal);
  }
  const keys = { ways: [], covered: new Set<Scalar>() };
  return nodeOf(buildCachedInput(builder, input, { conjuncts: [], keys }, { columns }));
}

export type BudgetOf = typeof MemoryBudget.forUnspillable;

export interface CachedInput {
  readonly input: PlanNode;
  readonly keys: OuterKeys;
  /** Conditions that are evaluated on the rows found in the cache. */
  readonly rest: readonly Scalar[];
  /** Returns the statement's row cache for the outer values of `frame`, and creates it on first use. */
  rowsIn(frame: Frame, budgetOf: BudgetOf): KeyedRows;
  read(rows: KeyedRows, frame: Frame): Operator;
  /** Returns the rows with the keys of `frame` from a whole cache, or undefined if there are more than `most`. */
  find(rows: KeyedRows, frame: Frame, most: number): Answer;
  /** The compiled form of `rest`, which the rows of `find` still have to pass. */
  readonly condition: Compiled | undefined;
}

interface Cache {
  readonly rows: KeyedRows;
  readonly values: JoinValues | undefined;
}

interface CacheLookup {
  readonly conjuncts: readonly Scalar[];
  readonly keys: OuterKeys;
  /** Conditions that narrow the cache even though their values could fail. */
  readonly bounds?: readonly Scalar[];
  /** The required order of the rows within each key. */
  readonly order?: RequestedOrder['keys'];
}

export function buildCachedInput(
  builder: PlanBuilder,
  rel: Rel,
  sought: CacheLookup,
  needs: Needs,
): CachedInput {
  const { conjuncts, keys, bounds = [], order = [] } = sought;
  const own = outputIds(rel);
  // A condition that can fail must run only for rows with the matching key, so it is not applied when the cache is
  // filled.
  const { yes: inside, no: rest } = split(
    conjuncts.filter((c) => !keys.covered.has(c)),
    (c) => (cannotFail(c) || bounds.includes(c)) && isWithin(c, own),
  );
  const columns = new Set(needs.columns);
  for (const scalar of [...keys.covered, ...rest]) columnsIn(scalar, columns);
  const all = filtered(rel, inside);
  const input =
    order.length === 0
      ? builder.build(all, columns, needs.order)
      : builder.build({ kind: 'sort', input: all, keys: order }, columns);
  builder.found.keyed++;
  const env = builder.env(input.columns);
  const ways = keys.ways.map((way, i) => compileLookupKey(way, i, env));
  const condition = rest.length === 0 ? undefined : env.compile(and(rest));
  const how = { mayWait: rest.some(mayWait), withSideEffects: rest.some(hasSideEffects) };
  const narrowing = planNarrowing(rel, [...keys.covered, ...rest], builder.env([]), builder.found);
  const probesOf = (frame: Frame): Probe[] => {
    const probes: Probe[] = [];
    for (const way of ways) way.probe(frame, probes);
    return probes;
  };
  return {
    input,
    keys,
    rest,
    rowsIn(frame, budgetOf) {
      const { realMemo } = frame.execution;
      if (realMemo !== undefined)
        return (realMemo.get(ways) as Cache | undefined)?.rows.finished() ?? abandonTask();
      const memo = statementMemo(frame);
      const known = memo.get(ways) as Cache | undefined;
      if (known !== undefined && known.values?.add(NO_ROW, frame) !== false) return known.rows;
      // A cache that has to be replaced is not narrowed again, so that the relation is read at most twice.
      const values = known === undefined ? joinValuesIn(narrowing, frame) : undefined;
      values?.add(NO_ROW, frame);
      const { execution } = frame;
      const fixed = { ...cacheFrame(frame, values), outer: NO_ROW, memo };
      const source = {
        open: () => input.open(fixed),
        ways: ways.map((way) => (row: Row) => way.keyOf(row, fixed)),
      };
      const rows = new KeyedRows(source, budgetOf('cache of keyed rows', execution), execution);
      // The second entry lets `closeCachedRows` find a replaced cache too, which may still have readers.
      memo.set(ways, { rows, values } satisfies Cache).set(rows, rows);
      return rows;
    },
    condition,
    find: (rows, frame, most) => (ways.length === 0 ? undefined : rows.find(probesOf(frame), most)),
    read(rows, frame) {
      const found = rows.reader(ways.length === 0 ? undefined : probesOf(frame));
      if (condition === undefined) return found;
      return new FilterOperator(found, predicateIn(condition, frame), frame.execution, how);
    },
  };
}

/** Returns batched lookups that fill the cache. Its conditions must have no subqueries. */
export function cachedLookUps(kept: CachedInput, budgetOf: BudgetOf): LookUps {
  const { condition } = kept;
  const find: LookUps = (frames, batch) => findEach(kept, budgetOf, frames, batch);
  if (condition === undefined) return find;
  return staged(find, (frames, found, batch, most) =>
    batch.map(frames, found, passing(condition), most),
  );
}

function* findEach(
  kept: CachedInput,
  budgetOf: BudgetOf,
  frames: readonly Frame[],
  batch: LookUpBatch,
): ReturnType<LookUps> {
  const answers: Answer[] = [];
  for (const frame of frames) {
    // A frame's values may replace the cache by one that is not yet filled.
    const rows = kept.rowsIn(frame, budgetOf);
    if (rows.isWhole === undefined) yield* rows.fill();
    const found = rows.isWhole === true ? kept.find(rows, frame, FRAME_ROWS_MAX.value) : undefined;
    batch.charge(0, found?.length ?? 0);
    answers.push(found);
    if (batch.yielder.isDue()) yield* batch.yielder.yieldNow();
  }
  return answers;
}

function nodeOf(
  kept: CachedInput,
  counted: CountJoined = (rows) => rows,
  isSmall = false,
): PlanNode {
  const { input, keys, rest } = kept;
  const isKeyed = keys.ways.length > 0;
  const budgetOf: BudgetOf = (name, ports) =>
    isKeyed ? MemoryBudget.forUnspillable(name, ports) : new MemoryBudget(name, ports);
  return {
    columns: input.columns,
    isOrdered: input.isOrdered,
    children: [input],
    rows: Math.max(1, input.rows * (isKeyed ? KEY_FRACTION : 1)),
    title: isKeyed ? 'Keyed Rows' : 'Materialize',
    details: [
      ...(isKeyed ? [`Key: ${keys.ways.map(formatLookupKey).join(' OR ')}`] : []),
      ...(rest.length === 0 ? [] : [`Filter: ${rest.map(formatScalar).join(' AND ')}`]),
    ],
    // A large cache is filled only as far as its readers need, and the index advisor counts its searches.
    lookUps: isSmall && isKeyed && !rest.some(mayWait) ? cachedLookUps(kept, budgetOf) : undefined,
    open: (frame) => counted(kept.read(kept.rowsIn(frame, budgetOf), frame), frame),
  };
}

/** Checks whether a key or a filter lets each reader of the cache see fewer rows than the whole table. */
export function isNarrowed({ conjuncts, keys }: CacheLookup, own: ReadonlySet<ColumnId>): boolean {
  return keys.ways.length > 0 || conjuncts.some((c) => cannotFail(c) && isWithin(c, own));
}

export function isWithin(scalar: Scalar, own: ReadonlySet<ColumnId>): boolean {
  return [...columnsIn(scalar)].every((id) => own.has(id));
}

/** Returns conditions such as `ts > now() - $1`, whose values an uncached scan would also compute before any row. */
function indexBounds(builder: PlanBuilder, scan: ScanRel, conjuncts: readonly Scalar[]): Scalar[] {
  if (conjuncts.every(cannotFail) || !isRewriteOn('bound cached scans')) return [];
  const { served } = chooseAccess(scan, conjuncts);
  // A subquery that reads the working table of a recursion has another value in each step.
  const isFixed = (c: Scalar): boolean => {
    const bounded = filtered(scan, [c]);
    return !mayWait(c) || (canCache(bounded, builder) && !mayBeObservedRel(bounded));
  };
  return [...served].filter(
    (c) => c.kind === 'binary' && isFixed(c) && fallibleColumns(c).size === 0,
  );
}

/** Checks whether an index can find the rows by the outer values. */
function isIndexed(scan: ScanRel, conjuncts: readonly Scalar[], needs: Needs): boolean {
  const own = outputIds(scan);
  const path = chooseAccess(scan, conjuncts, needs.order);
  if (usesOuterValues(path, own)) return true;
  const isEqual = (c: Scalar): boolean => outerKeysIn([c], own).ways.length === 1;
  if (conjuncts.some(isEqual)) return false;
  return (
    (chooseInverted(scan, conjuncts) ?? chooseBitmap(scan, conjuncts, path, Infinity)) !== undefined
  );
}

export function usesOuterValues(
  { equal, low, high }: Pick<AccessPath, 'equal'> & Partial<AccessPath>,
  own: ReadonlySet<ColumnId>,
): boolean {
  const values = [...equal.flatMap((part) => part.values), low?.expr, high?.expr];
  return values.some((value) => value !== undefined && !isWithin(value, own));
}
