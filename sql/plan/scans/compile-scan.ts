/** Compiles a table scan for one access path: its keys, remaining conditions, row reader and read filters. */
import { must } from '../../../base/assert.ts';
import { lazy } from '../../../base/lazy.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { LockTarget, ScanRel } from '../../algebra/rel.ts';
import { columnsIn, hasSideEffects, isLeakproof, isVolatile, mayWait } from '../../algebra/walk.ts';
import { and } from '../../binder/expressions/predicates.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import type { ScanLength, ScanSpec } from '../../exec/operators/scan-operators.ts';
import { entryReaderOf } from '../../exec/indexes/entry-readers.ts';
import { ScanColumns } from '../../exec/vectors/scan-columns.ts';
import type { RowReader } from '../../exec/tables/table-codec.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { fractionOf, isLarge } from '../../optimize/estimate.ts';
import { withColumnsOf } from '../../optimize/cost.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { split } from '../../optimize/push-filters.ts';
import type { AccessPath, RequestedOrder } from '../../optimize/access-path.ts';
import { isBounded, unserved } from '../../optimize/access-path.ts';
import { isSingle } from '../../optimize/index-conditions.ts';
import type { CompiledAccess } from './compile-access.ts';
import { compileCountedAccess, readCounter } from './counted-access.ts';
import type { EntryFilter } from './entry-filter.ts';
import { planEntryFilter } from './entry-filter.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import type { PlanNode } from '../plan-node.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import type { ScanConditions } from './scan-conditions.ts';
import { scanConditions } from './scan-conditions.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import type { CutoffRequest } from '../filters/cutoff.ts';
import type { WithPredicateRead } from '../filters/predicate-reads.ts';
import { planPredicateRead } from '../filters/predicate-reads.ts';
import type { FilteredScan, ScanFilters } from '../filters/scan-filter.ts';
import { NO_FILTERS, planScanFilters } from '../filters/scan-filter.ts';
import type { RowGoal } from '../row-goal.ts';
import { goalOfFiltered } from '../row-goal.ts';
import type { ScanSite } from '../../exec/scan-tally.ts';
import { hasCorrelatedSubquery } from '../speculative-frames.ts';
import type { Subqueries } from '../lookups/subquery-look-ups.ts';
import { subqueriesOf } from '../lookups/subquery-look-ups.ts';
import type { IsUnread } from '../unread-columns.ts';
import { contentUsesOf } from '../../algebra/content-uses.ts';
import { mayBeLarge } from '../../rowcodec/row-value-read.ts';

export interface ScanNeeds {
  readonly columns: ReadonlySet<ColumnId>;
  readonly order: RequestedOrder | undefined;
  /** Number of rows needed, or Infinity for all. */
  readonly limit: number;
  readonly goal?: RowGoal | undefined;
  /** The lock to take. If the scan is a point read of the primary index, rows are locked before they are read. */
  readonly lock: LockTarget | undefined;
  readonly cutoff?: CutoffRequest | undefined;
}

export interface ScanBuilder {
  readonly makeEnv: (columns: readonly ColumnId[]) => RowEnv;
  /** Wraps a node with instrumentation for EXPLAIN ANALYZE, if that is enabled. */
  readonly watched: (node: PlanNode) => PlanNode;
  readonly site: ScanSite;
  /** True for EXPLAIN ANALYZE. Its row counts depend on every row that is read, so the scan has no read filter. */
  readonly isMeasured: boolean;
  readonly isInSubplan: boolean;
  readonly isUnread: IsUnread;
}

export interface CompiledScan {
  readonly countReads: (frame: Frame, rows: number) => void;
  readonly rowCost: number;
  readonly site: ScanSite;
  readonly access: CompiledAccess<Frame>;
  /** May throw `OffloadWait`. */
  readonly predicate: Compiled | undefined;
  readonly entryFilter: EntryFilter | undefined;
  /** Filters that are applied in order to the output of the scan. */
  readonly behind: readonly PostFilter[];
  readonly spec: ScanSpec;
  /**
   * The conditions of `predicate`, in a form that can test many rows at once. Undefined if rows must be tested one at a
   * time.
   */
  readonly conditions: ScanConditions | undefined;
  readonly filters: ScanFilters;
  /** Planned on first use. Undefined if the scan has no read filters. */
  readonly predicateRead: (() => WithPredicateRead) | undefined;
  /** Returns the scan with all its conditions, whichever index it uses. Undefined if it has no read filters. */
  readonly describe: (() => FilteredScan) | undefined;
  readonly isSecondary: boolean;
  readonly skips: boolean;
  /** Set if the batches of several spans may be merged. Returns the rows that the consumer is expected to read. */
  readonly coalescedRows: ((frame: Frame) => number) | undefined;
  readonly length: ScanLength;
  readonly time: ScanTime;
  readonly keyColumn: ColumnId;
  readonly limit: number;
  /** The goal for the rows read, before any filter. */
  readonly goal: RowGoal | undefined;
  readonly lock: LockTarget | undefined;
}

/** A filter above the scan, for conditions that may have to wait or must follow one that does. */
interface PostFilter {
  readonly condition: Compiled;
  /** True if the condition has side effects, so it must not run for more rows than are requested. */
  readonly withSideEffects: boolean;
  readonly isCorrelated: boolean;
  readonly subqueries: Subqueries;
}

/**
 * Compiles a scan. The row security guard runs first, so that conditions that could fail or otherwise leak data see
 * only rows that pass it. Guard conditions that may wait run in a filter above the scan. In that case, all conditions
 * that are not leakproof move after that filter.
 */
export function compileScan(
  scan: ScanRel,
  path: AccessPath,
  conjuncts: readonly Scalar[],
  needs: ScanNeeds,
  {
    env,
    ordinals,
    site,
    isMeasured,
    makeEnv,
    isInSubplan,
    isUnread,
  }: { env: RowEnv; ordinals: readonly number[] } & Omit<ScanBuilder, 'watched'>,
): CompiledScan {
  const isLeft = (conjunct: Scalar): boolean => !path.covered.has(conjunct);
  const guard = split(conjunctsOf(scan.guard).filter(isLeft), mayWait);
  const own = conjuncts.filter(isLeft);
  const isGuardLate = guard.yes.length > 0;
  const { yes: early, no: late } = split(
    own,
    (c) => !mayWait(c) && (!isGuardLate || isLeakproof(c)),
  );
  const behind = [guard.yes, late].filter((conditions) => conditions.length > 0);
  const rest = [...guard.yes, ...guard.no, ...own];
  const withKey = needs.columns.has(scan.keyColumn.id);
  const isLong = isLarge(scan) && !isBounded(path) && needs.limit === Infinity;
  const offloads = mayOffload([...guard.no, ...early]);
  const predicate = guardedPredicate(guard.no, early, env, offloads);
  const limit = rest.length === 0 ? needs.limit : Infinity;
  const goal =
    rest.length === 0
      ? needs.goal
      : goalOfFiltered(needs.goal, fractionOf(scan, unserved(path, rest)));
  const isStored = !isSystemRelation(scan.table) && scan.asOf === undefined;
  // A scan that stops at its limit reads nothing beyond the cutoff.
  const cutoff =
    isStored && limit === Infinity && goal?.isExact !== true ? needs.cutoff : undefined;
  if (cutoff !== undefined) cutoff.sort.isUsed = true;
  const isForOrder = path.isOrdered && (needs.order?.keys.length ?? 0) > 0;
  const filtered = {
    id: scan.keyColumn.id,
    table: scan.table,
    ordinals,
    env,
    guard: [...guard.no, ...guard.yes],
    restriction: scan.restriction,
    exposure: scan.exposure,
    conditions: own,
    cutoff,
  };
  const asFullScan = (): FilteredScan => {
    const wholeGuard = conjunctsOf(scan.guard);
    const order = needs.order?.keys.map(({ expr }) => expr) ?? [];
    const used = new Set(
      wantedOrdinals(scan, needs.columns, [...wholeGuard, ...conjuncts, ...order]),
    );
    for (const ordinal of [...ordinals, ...indexOrdinalsOf(scan, path)]) used.add(ordinal);
    const ids = Array.from(used, (ordinal) => must(scan.columns[ordinal]).id);
    const wholeEnv = makeEnv([...ids, scan.keyColumn.id]);
    return {
      ...filtered,
      ordinals: [...used],
      env: wholeEnv,
      guard: wholeGuard,
      conditions: conjuncts,
    };
  };
  const mayCoalesce = !path.isPoint && !path.equal.every(isSingle) && !rest.some(isVolatile);
  const hasFilters = isStored && !isMeasured;
  return {
    site,
    filters: hasFilters ? planScanFilters(filtered) : NO_FILTERS,
    predicateRead: hasFilters ? lazy(() => planPredicateRead(asFullScan())) : undefined,
    describe: hasFilters ? asFullScan : undefined,
    isSecondary: !path.isPrimary,
    rowCost: path.rowCost,
    skips: path.skip !== undefined,
    coalescedRows: mayCoalesce ? (needs.goal?.at ?? (() => needs.limit)) : undefined,
    access: compileCountedAccess(scan.table, path, env, isForOrder),
    countReads: readCounter(scan.table, path, isForOrder),
    predicate,
    entryFilter: planEntryFilter(scan, path, [...guard.no, ...early], { env, ordinals }),
    behind: behind.map((conditions) => {
      return {
        condition: env.compileOffloading(and(conditions)),
        withSideEffects: conditions.some(hasSideEffects),
        isCorrelated: conditions.some(hasCorrelatedSubquery),
        subqueries: subqueriesOf([and(conditions)], env),
      };
    }),
    spec: {
      ...specOf(scan, path, ordinals, withKey, [...guard.no, ...early]),
      // A later fetch would cost each of many short lookups a round trip.
      ...fencesOf(
        scan,
        ordinals,
        isUnread,
        isInSubplan || path.isPoint ? [] : [...guard.no, ...early],
      ),
    },
    conditions: rest.some(isVolatile) ? undefined : scanConditions([...guard.no, ...early], env),
    length: { rows: isLong ? path.rows : 0 },
    time: { asOf: scan.asOf, isInPolicy: scan.isInPolicy },
    keyColumn: scan.keyColumn.id,
    limit,
    goal,
    lock: needs.lock,
  };
}

/** Returns the columns on which the entries of a secondary index depend, and so the order of a scan through it. */
function indexOrdinalsOf({ table }: ScanRel, path: AccessPath): readonly number[] {
  return codecOf(table).indexes.find(({ index }) => index.id === path.index.id)?.ordinals ?? [];
}

/** Compiles a predicate that evaluates `others` only for rows that pass all conditions in `first`. */
function guardedPredicate(
  first: readonly Scalar[],
  others: readonly Scalar[],
  env: RowEnv,
  offloads: boolean,
): Compiled | undefined {
  const [guard, own] = [first, others].map((conditions) => {
    return conditions.length === 0 ? undefined : env.compileOffloading(and(conditions), offloads);
  });
  if (guard === undefined || own === undefined) return guard ?? own;
  return (row, frame) => guard(row, frame) === true && own(row, frame);
}

export type ScanTime = Pick<ScanRel, 'asOf' | 'isInPolicy'>;

function specOf(
  scan: ScanRel,
  path: AccessPath,
  ordinals: readonly number[],
  withKey: boolean,
  tested: readonly Scalar[],
): Omit<ScanSpec, 'fence'> {
  const { table } = scan;
  const codec = codecOf(table);
  const readerOf = (some: readonly number[]): RowReader =>
    path.isIndexOnly ? entryReaderOf(table, path.index, some) : codec.narrowReaderOf(some);
  const isAll = !path.isIndexOnly && ordinals.length === scan.columns.length;
  const ids = withColumnsOf([], tested);
  const some = ordinals.map((ordinal) => (ids.has(must(scan.columns[ordinal]).id) ? ordinal : -1));
  const decodesLate =
    some.includes(-1) && !ids.has(scan.keyColumn.id) && isRewriteOn('decode late');
  return {
    codec,
    readTested: decodesLate ? lazy(() => readerOf(some)) : undefined,
    withKey,
    isPrimary: path.isPrimary || path.isIndexOnly,
    isReverse: path.isReverse,
    read: isAll ? codec.readRow : readerOf(ordinals),
    columns: new ScanColumns(table, ordinals, readerOf, path.isIndexOnly),
  };
}

/** Large values that the conditions `tested` do not need are fetched only for the rows that pass them. */
function fencesOf(
  { table, columns }: ScanRel,
  ordinals: readonly number[],
  isUnread: IsUnread,
  tested: readonly Scalar[],
): Pick<ScanSpec, 'fence' | 'late'> {
  const codec = codecOf(table);
  const needed = ordinals.filter((ordinal) => !isUnread(must(columns[ordinal]).id));
  const used = contentUsesOf(tested);
  const { yes: early, no: later } = split(needed, (ordinal) => used.has(must(columns[ordinal]).id));
  const slots = later
    .map((ordinal) => ({ slot: ordinals.indexOf(ordinal), type: must(columns[ordinal]).type }))
    .filter(({ type }) => mayBeLarge(type));
  const isLate = tested.length > 0 && slots.length > 0 && isRewriteOn('unfetched large values');
  const late = isLate ? { fence: codec.fenceFor(early), slots } : undefined;
  return { fence: codec.fenceFor(needed), late };
}

export function wantedOrdinals(
  scan: ScanRel,
  wanted: ReadonlySet<ColumnId>,
  conjuncts: readonly Scalar[],
): number[] {
  const ids = new Set(wanted);
  for (const conjunct of conjuncts) columnsIn(conjunct, ids);
  return scan.columns.flatMap((column, ordinal) => (ids.has(column.id) ? [ordinal] : []));
}
