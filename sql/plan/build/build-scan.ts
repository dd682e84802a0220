/** Builds a table scan: chooses the best access path and compiles the remaining conditions. */
import { must } from '../../../base/assert.ts';
import { lazy } from '../../../base/lazy.ts';
import type { Execution, HistoricalSource } from '../execution.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { LockTarget, ScanRel } from '../../algebra/rel.ts';
import { columnsIn, hasSideEffects, isLeakproof, isVolatile, mayWait } from '../../algebra/walk.ts';
import { and } from '../../binder/expressions/predicates.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { internalError } from '../../errors/sql-error.ts';
import type { Operator } from '../../exec/operator.ts';
import { decodePoints, fetchPoints } from '../../exec/operators/point-lookups.ts';
import { FilterOperator } from '../../exec/operators/row-operators.ts';
import { LatestSource, NeedsSnapshot } from '../../exec/operators/latest-source.ts';
import { LockedPointsOperator } from '../../exec/operators/lock-operators.ts';
import { ScanOperator } from '../../exec/operators/scan-operators.ts';
import type {
  PendingAccess,
  RowSource,
  ScanLength,
  ScanSpec,
} from '../../exec/operators/scan-operators.ts';
import { BitmapScan } from '../../exec/operators/bitmap-scan.ts';
import { entryReaderOf } from '../../exec/indexes/entry-readers.ts';
import type { RuntimeFilter } from '../../exec/vectors/row-tests.ts';
import { ScanColumns } from '../../exec/vectors/scan-columns.ts';
import { chooseBitmap } from '../../optimize/bitmap-path.ts';
import { bitmapCost } from '../explain/explain-costs.ts';
import { buildBitmap } from './build-bitmap.ts';
import { TentativeScan } from '../../exec/operators/tentative-scan.ts';
import type { RowReader } from '../../exec/tables/table-codec.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { fractionOf, isLarge, isAnalyzed } from '../../optimize/estimate.ts';
import { split } from '../../optimize/push-filters.ts';
import type { Row } from '../../types/datum.ts';
import type { AccessPath, RequestedOrder } from '../../optimize/access-path.ts';
import { chooseAccess, isBounded, unserved, wholeTable } from '../../optimize/access-path.ts';
import { isSingle } from '../../optimize/index-conditions.ts';
import type { Access, CompiledAccess } from '../scans/compile-access.ts';
import { compileCountedAccess, readCounter } from '../scans/counted-access.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import { candidatesOf, lockOptionsOf, txnOf } from '../frame.ts';
import { planDistributedScan } from '../fragments/distribute-scan.ts';
import type { Reduction } from '../fragments/fragment.ts';
import type { PlanNode } from '../plan-node.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { predicateIn } from '../../compile/row-env.ts';
import type { ScanConditions } from '../scans/scan-conditions.ts';
import { scanConditions } from '../scans/scan-conditions.ts';
import { formatScalar, formatSortKey } from '../explain/format-scalar.ts';
import { InvertedScan } from '../../exec/operators/inverted-scan.ts';
import { chooseInverted } from '../../optimize/inverted-path.ts';
import { buildInverted, sorterFor } from './build-inverted.ts';
import { keysPerRequest } from '../../exec/operators/key-chunks.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import type { CutoffRequest } from '../filters/cutoff.ts';
import type { IndexScanFilter, WithPredicateRead } from '../filters/predicate-reads.ts';
import { filteredSource, planPredicateRead, reportingClose } from '../filters/predicate-reads.ts';
import type { FilteredScan, ScanFilters } from '../filters/scan-filter.ts';
import { NO_FILTERS, planScanFilters } from '../filters/scan-filter.ts';
import type { RowGoal } from '../row-goal.ts';
import { MANY_ROWS, goalOfFiltered } from '../row-goal.ts';
import { candidateSource } from '../../exec/operators/candidate-source.ts';
import { CountedOperator } from '../../exec/operators/counted-operator.ts';
import type { ScanSite } from '../../exec/scan-tally.ts';
import { buildNearest } from './build-nearest.ts';
import { EXACT_ROWS_MAX } from '../../exec/nearest/nearest-scan.ts';
import { chooseNearest } from '../../optimize/nearest-path.ts';
import { CoalesceOperator } from '../../exec/operators/coalesce-operator.ts';
import { hasCorrelatedSubquery, mayReadRemotely, subqueryRunahead } from '../speculative-frames.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { abandonTask } from '../../exec/speculation.ts';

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

/** A scan node, with the properties that the rest of the planner needs. */
export interface ScanNode extends PlanNode {
  readonly path: AccessPath;
  /** Set if the scan reads one current row by its primary key. `lock` is set if it locks the row first. */
  readonly byKey: Pick<CompiledScan, 'keyColumn' | 'filters' | 'lock'> | undefined;
  /** True if the scan reads one key or one span of the primary index, so that a latest read can serve it. */
  readonly isSingleRequest: boolean;
  /** True if the statistics predict that the scan reads many rows. */
  readonly readsMany: boolean;
  /** True if the consumer is expected to stop after a few of those rows. */
  readonly stopsEarly: boolean;
  /** True if the scan may search a vector index. */
  readonly isApproximate?: boolean;
}

interface ScanBuilder {
  readonly makeEnv: (columns: readonly ColumnId[]) => RowEnv;
  /** Wraps a node with instrumentation for EXPLAIN ANALYZE, if that is enabled. */
  readonly watched: (node: PlanNode) => PlanNode;
  readonly site: ScanSite;
  /** True for EXPLAIN ANALYZE. Its row counts depend on every row that is read, so the scan has no read filter. */
  readonly isMeasured: boolean;
}

/** A latest read cannot stop early, so it serves a scan that may do so only up to this many expected rows. */
const LATEST_SPARE_ROWS_MAX = 100;
/** Maximum expected number of rows for which a latest read is attempted. */
const LATEST_ROWS_MAX = 5000;

export function buildScan(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  needs: ScanNeeds,
  builder: ScanBuilder,
): ScanNode {
  const [key] = needs.order?.keys ?? [];
  if (key?.isApproximate !== true) return buildExactScan(scan, conjuncts, needs, builder);
  const nearest = chooseNearest(scan, conjuncts, key);
  const conditions = [...conjunctsOf(scan.guard), ...conjuncts];
  const columns = new Set([...needs.columns, scan.keyColumn.id]);
  for (const each of [key.expr, ...conditions]) columnsIn(each, columns);
  const everything = { columns, order: undefined, limit: Infinity, lock: undefined };
  const exact = buildExactScan(scan, conjuncts, everything, builder);
  const { path } = exact;
  // One partition without the order would take it away from all others.
  const isSmall =
    isBounded(path) &&
    path.rows <= EXACT_ROWS_MAX &&
    isAnalyzed(scan) &&
    scan.table.family === undefined;
  // A row may be tested in several rounds, so the conditions must be repeatable.
  if (nearest === undefined || path.isPoint || isSmall || conditions.some(isVolatile))
    return { ...exact, isOrdered: false };
  const ordinals = wantedOrdinals(scan, columns, []);
  const whole = compileScan(scan, wholeTable(scan), conjuncts, everything, {
    ...builder,
    env: builder.makeEnv(exact.columns),
    ordinals,
  });
  return {
    columns: exact.columns,
    rows: exact.rows,
    path,
    isOrdered: true,
    isApproximate: true,
    byKey: undefined,
    isSingleRequest: false,
    readsMany: false,
    stopsEarly: true,
    title: `Index Scan on ${nameWithAlias(scan)} using ${nearest.index.name}`,
    ...buildNearest(nearest, {
      scan,
      conditions,
      exact,
      exactCost: path.rows * path.rowCost,
      goal: needs.goal,
      makeEnv: builder.makeEnv,
      watched: builder.watched,
      sourceOf: (frame) => sourceOf(whole, frame),
      fetch: (pieces, frame) => openRows(whole, pieces, frame),
    }),
  };
}

function buildExactScan(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  needsAbove: ScanNeeds,
  { makeEnv, watched, site, isMeasured }: ScanBuilder,
): ScanNode {
  const all = [...conjunctsOf(scan.guard), ...conjuncts];
  const needs = withKeyIfTested(scan, all, needsAbove);
  const { lock } = needs;
  const path = chooseAccess(scan, conjuncts, needs.order, needs.columns);
  const limit = needs.order === undefined || path.isOrdered ? needs.limit : Infinity;
  const goal = needs.order === undefined || path.isOrdered ? needs.goal : undefined;
  const inverted = path.isPoint ? undefined : chooseInverted(scan, all);
  const isSettled = inverted !== undefined || (path.isIndexOnly && isBounded(path) && !path.skip);
  const bitmap = isSettled
    ? undefined
    : chooseBitmap(scan, all, path, goal?.isExact === true ? goal.rows : limit);
  // Rows that a bitmap finds are rechecked against all conditions.
  const mayCoverNone = path.isTentative || (bitmap ?? inverted) !== undefined;
  const rest = all.filter((c) => !path.covered.has(c));
  // A tentative path may fall back to a full scan, which covers no condition. Both variants must return the same
  // columns.
  const ordinals = wantedOrdinals(scan, needs.columns, mayCoverNone ? all : rest);
  const columns = ordinals.map((ordinal) => must(scan.columns[ordinal]).id);
  if (needs.columns.has(scan.keyColumn.id)) columns.push(scan.keyColumn.id);
  const env = makeEnv(columns);
  const waiting = rest.filter(mayWait);
  const isRowWise = lock !== undefined && path.isPoint && path.isPrimary;
  const compileWith = (each: AccessPath): CompiledScan =>
    compileScan(scan, each, conjuncts, isRowWise ? needs : { ...needs, lock: undefined }, {
      env,
      ordinals,
      site,
      isMeasured,
      makeEnv,
    });
  const compiled = compileWith(path);
  const whole = mayCoverNone ? compileWith(wholeTable(scan)) : undefined;
  const isOne = path.equal.every(isSingle);
  const isSystem = isSystemRelation(scan.table);
  const isNow = scan.asOf === undefined && scan.isInPolicy !== true;
  const isByKey = path.isPoint && path.isPrimary && isOne && !isSystem && isNow;
  const isWaiting = [...path.covered].some(mayWait);
  const isBatched = path.isPoint && waiting.length === 0 && !isRowWise && !isWaiting;
  const readsMany = isLarge(scan) && Math.min(path.rows, compiled.limit) > MANY_ROWS;
  const passing = fractionOf(scan, unserved(path, rest));
  const stopsEarly = goal !== undefined && goal.rows / passing <= MANY_ROWS;
  const isLimited = compiled.goal?.isExact === true;
  const readsTooMuch =
    goal !== undefined &&
    !isLimited &&
    goal.rows / passing < path.rows &&
    path.rows > LATEST_SPARE_ROWS_MAX;
  const mayFit = (!readsMany || isBounded(path) || stopsEarly) && !readsTooMuch;
  const isPlainScan =
    path.isPrimary && !path.isPoint && !path.isReverse && !mayCoverNone && path.skip === undefined;
  const isOfRowsAlone = !isSystem && isNow && !compiled.spec.withKey && !all.some(mayWait);
  const spread =
    isPlainScan && isOfRowsAlone
      ? planDistributedScan({
          table: scan.table,
          ordinals,
          env,
          access: compiled.access,
          countReads: compiled.countReads,
          conditions: rest,
          filters: compiled.filters,
          site,
          readRows: isLarge(scan) ? path.rows : 0,
        })
      : undefined;
  const rows = Math.max(1, path.rows * passing);
  const reductionIn = (frame: Frame): Reduction => {
    const most = goal?.isExact === true ? goal.at(frame) : limit;
    return { kind: 'rows', limit: most < Infinity ? most : undefined };
  };
  const filtering = isOne && rest.length === 0 ? 'unfiltered' : 'filtered';
  const node: ScanNode = {
    columns,
    path,
    isOrdered: path.isOrdered,
    children: [],
    byKey: isByKey ? compiled : undefined,
    lookUps: isBatched
      ? (frames) => lookUpPoints({ ...compiled, predicate: compiled.inlinePredicate }, frames)
      : undefined,
    rows,
    spread,
    primaryScan: isPlainScan ? filtering : undefined,
    isSingleRequest: path.isPrimary && isOne && lock === undefined && !isSystem && isNow && mayFit,
    readsMany,
    stopsEarly,
    title: titleOf(scan, path, isRowWise),
    details: detailsOf(scan, path, { rest, needs }),
    cost: () => ({ startup: 0, total: path.rows * path.rowCost }),
    open: (frame, sieve) =>
      spread?.(frame, { reduction: reductionIn(frame), env, rows }) ??
      openScan(compiled, frame, path.isTentative ? whole : undefined, sieve),
  };
  if (bitmap === undefined && inverted === undefined) return node;
  const entryFilters = new WeakMap<Frame, IndexScanFilter | undefined>();
  const entrySourceOf = (frame: Frame): RowSource =>
    filteredSource(sourceOf(compiled, frame), entryFilters.get(frame));
  const parts = { scan, env, watched, sourceOf: entrySourceOf };
  const keys =
    inverted === undefined
      ? buildBitmap(must(bitmap), parts)
      : watched(buildInverted(inverted, path, parts));
  const endsEarly =
    inverted !== undefined &&
    path.isOrdered &&
    needs.order?.limit !== undefined &&
    needs.order.keys.length > 0;
  const sorter = endsEarly ? sorterFor(path, parts) : undefined;
  return {
    ...node,
    isOrdered: endsEarly || (path.isOrdered && path.isPrimary && !path.isReverse),
    children: [keys],
    rows: Math.min(node.rows, keys.rows),
    cost: bitmapCost,
    isSingleRequest: false,
    readsMany: false,
    title: `Bitmap Heap Scan on ${nameWithAlias(scan)}`,
    details: [`Recheck Cond: ${all.map(formatScalar).join(' AND ')}`],
    open: (outer) => {
      const filter = outer.execution.txn && compiled.predicateRead?.()(undefined, outer);
      // The copy identifies this execution to the index scans below.
      const frame = { ...outer };
      entryFilters.set(frame, filter);
      const inputs = {
        keys: keys.open(frame),
        fetch: (pieces: readonly string[]) => openRows(must(whole), pieces, frame),
        instead: () => node.open(frame),
      };
      const operator =
        inverted === undefined
          ? new BitmapScan(inputs, frame.execution)
          : new InvertedScan({ ...inputs, sorted: sorter?.(frame) });
      return reportingClose(operator, filter);
    },
  };
}

/** A condition on `tableoid` or `ctid` reads the row's key, which a scan returns only on request. */
function withKeyIfTested(
  { keyColumn: { id } }: ScanRel,
  conditions: readonly Scalar[],
  needs: ScanNeeds,
): ScanNeeds {
  if (!conditions.some((condition) => columnsIn(condition).has(id))) return needs;
  return { ...needs, columns: new Set([...needs.columns, id]) };
}

/** Opens a read of the rows with the given encoded primary keys, using the compiled full-table scan. */
function openRows(whole: CompiledScan, pieces: readonly string[], frame: Frame): Operator {
  const keys = pieces.map((each) => whole.spec.codec.keyOfPieces(each));
  const countReads = ({ execution }: Frame, rows: number): void =>
    execution.related.countReads(whole.spec.codec.table.id, 'fetch', rows);
  return openScan({ ...whole, countReads, access: () => ({ kind: 'points', keys }) }, frame);
}

interface CompiledScan {
  readonly countReads: (frame: Frame, rows: number) => void;
  readonly site: ScanSite;
  readonly access: CompiledAccess<Frame>;
  /** May throw `OffloadWait`. */
  readonly predicate: Compiled | undefined;
  readonly inlinePredicate: Compiled | undefined;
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
}

/**
 * Compiles a scan. The row security guard runs first, so that conditions that could fail or otherwise leak data see
 * only rows that pass it. Guard conditions that may wait run in a filter above the scan. In that case, all conditions
 * that are not leakproof move after that filter.
 */
function compileScan(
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
    isSecondary: !path.isPrimary,
    skips: path.skip !== undefined,
    coalescedRows: mayCoalesce ? (needs.goal?.at ?? (() => needs.limit)) : undefined,
    access: compileCountedAccess(scan.table, path, env, isForOrder),
    countReads: readCounter(scan.table, path, isForOrder),
    predicate,
    inlinePredicate: offloads ? guardedPredicate(guard.no, early, env, false) : predicate,
    behind: behind.map((conditions) => {
      return {
        condition: env.compileOffloading(and(conditions)),
        withSideEffects: conditions.some(hasSideEffects),
        isCorrelated: conditions.some(hasCorrelatedSubquery),
      };
    }),
    spec: specOf(scan, path, ordinals, withKey),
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

/** Only a scan that rejects some rows of its index entries can gain from a predicate read. */
function indexFilterOf(
  { isSecondary, predicateRead }: CompiledScan,
  own: ReadFilter | undefined,
  frame: Frame,
  kind: keyof ScanFilters,
): IndexScanFilter | undefined {
  return isSecondary && own?.rejectsRows === true ? predicateRead?.()(own, frame, kind) : undefined;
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

/** Opens the scan. `whole` is the full table scan to fall back to if a tentative index range turns out to be large. */
function openScan(
  scan: CompiledScan,
  frame: Frame,
  whole?: CompiledScan,
  sieve?: RuntimeFilter,
): Operator {
  const { execution } = frame;
  const { spec, goal, lock, length, conditions, site } = scan;
  const { tally } = execution;
  if (sieve !== undefined && tally !== undefined) tally.of(site).sieved++;
  const expectedRows = goal?.at(frame);
  const limit = goal?.isExact === true ? must(expectedRows) : scan.limit;
  const access = (): Access | PendingAccess => (scan.access.yielding ?? scan.access)(frame);
  const predicate = scan.predicate === undefined ? undefined : predicateIn(scan.predicate, frame);
  const countReads = (rows: number): void => scan.countReads(frame, rows);
  let operator: Operator;
  if (lock === undefined) {
    const source = sourceOf(scan, frame);
    if (source instanceof LatestSource && Math.min(length.rows, limit) > LATEST_ROWS_MAX) {
      throw new NeedsSnapshot('the last span was too long for one request');
    }
    const own = scan.filters.ofRows(frame);
    const indexFilter = indexFilterOf(scan, own, frame, 'ofRows');
    const input = {
      access: scan.skips ? skippingAccess(scan, frame, source, indexFilter ?? own) : access,
      predicate,
      source,
      limit,
      expectedRows,
      txn: execution.txn,
      length,
      site,
      countReads,
      filter: indexFilter ?? own,
      conditions: conditions && (() => conditions(frame, sieve)),
    };
    operator =
      whole === undefined || (expectedRows !== undefined && expectedRows <= MANY_ROWS)
        ? new ScanOperator(spec, input, execution)
        : new TentativeScan(spec, input, execution, () => openScan(whole, frame));
    operator = reportingClose(operator, indexFilter);
    if (scan.coalescedRows !== undefined && mayReadRemotely(frame))
      operator = new CoalesceOperator(operator, execution, scan.coalescedRows(frame));
  } else {
    const written = frame.execution.together?.written;
    const locking = {
      txn: txnOf(frame),
      lock: lockOptionsOf(lock, frame, true),
      written,
      reads: execution.reads,
    };
    operator = new LockedPointsOperator(
      spec,
      { access, predicate, countReads },
      locking,
      execution,
    );
  }
  return scan.behind.length === 0 ? operator : withPostFilters(operator, scan, frame);
}

/** The probes have the scan's filter, because a row that does not match it cannot change the result. */
function skippingAccess(
  { access, spec }: CompiledScan,
  frame: Frame,
  source: RowSource,
  filter: ReadFilter | undefined,
): () => Access | PendingAccess {
  return () =>
    must(access.yielding)(frame, (span) =>
      source.scan(span, spec.codec.fence, { limit: 1, filter }),
    );
}

/** Applies the filters above a scan, and takes the rows that they discard out of the scan's count of passed rows. */
function withPostFilters(rows: Operator, { behind, site }: CompiledScan, frame: Frame): Operator {
  const { execution } = frame;
  const counted = (input: Operator, sign: number): Operator =>
    new CountedOperator(input, (count) => execution.tally?.add(site, 0, 0, sign * count));
  let operator = counted(rows, -1);
  for (const { condition, withSideEffects: acts, isCorrelated } of behind) {
    const how = { mayWait: true, withSideEffects: acts };
    const ahead = isCorrelated ? subqueryRunahead([condition], frame) : undefined;
    operator = new FilterOperator(operator, predicateIn(condition, frame), execution, how, ahead);
  }
  return counted(operator, 1);
}

type ScanTime = Pick<ScanRel, 'asOf' | 'isInPolicy'>;

/**
 * Returns the source for a scan that reads at a different timestamp than its statement, or undefined for an ordinary
 * scan.
 */
export function sourceAt(
  { asOf, isInPolicy }: ScanTime,
  execution: Execution,
): HistoricalSource | undefined {
  if (asOf !== undefined) return must(execution.past?.[asOf]);
  return isInPolicy === true ? execution.present?.() : undefined;
}

function sourceOf(
  { spec, time, keyColumn }: Pick<CompiledScan, 'spec' | 'time' | 'keyColumn'>,
  frame: Frame,
): RowSource {
  const { execution, memo } = frame;
  const { txn, kv, signal } = execution;
  const { openSystemRows, reads = txn } = sourceAt(time, execution) ?? execution;
  if (!isSystemRelation(spec.codec.table)) {
    // The rows of a temporary table belong to the session, which a runahead task lacks.
    if (execution.speculation !== undefined && isTemporaryId(spec.codec.table.id)) abandonTask();
    if (reads === undefined) return new LatestSource(kv, signal);
    const candidates = candidatesOf(frame, keyColumn);
    return candidates === undefined ? reads : candidateSource(reads, spec.codec, candidates);
  }
  // All scans of system catalogs at this timestamp share one source.
  let rows = memo.get(openSystemRows) as RowSource | undefined;
  if (rows === undefined) memo.set(openSystemRows, (rows = openSystemRows(reads)));
  return rows;
}

function* lookUpPoints(
  scan: CompiledScan,
  frames: readonly Frame[],
): Steps<readonly (() => readonly Row[])[]> {
  const { access, spec, time, keyColumn, predicate, filters } = scan;
  const keys: (readonly Key[])[] = [];
  // The keys of one frame are never split, so a batch can have more.
  const most = keysPerRequest(spec.codec, frames.length);
  let count = 0;
  for (const frame of frames) {
    if (count >= most) break;
    const found = access(frame);
    if (found.kind !== 'points')
      throw internalError('a point lookup has an access path that is not a list of keys');
    keys.push(found.keys);
    count += found.keys.length;
  }
  const [first] = frames;
  if (first === undefined) return [];
  const source = sourceOf({ spec, time, keyColumn }, first);
  const own = filters.ofLookups(first);
  const indexFilter = indexFilterOf(scan, own, first, 'ofLookups');
  const fetched = yield* fetchPoints(spec, source, keys, indexFilter ?? own);
  if (indexFilter !== undefined) indexFilter.predicateRead.isScanOpen = false;
  const { tally } = first.execution;
  const read = fetched.reduce((sum, rows) => sum + rows.length, 0);
  if (tally !== undefined) tally.rows += read;
  scan.countReads(first, read);
  return fetched.map((rows, i) => {
    const frame = frames[i] ?? first;
    return () => decodePoints(spec, rows, predicate && predicateIn(predicate, frame));
  });
}

function specOf(
  scan: ScanRel,
  path: AccessPath,
  ordinals: readonly number[],
  withKey: boolean,
): ScanSpec {
  const { table } = scan;
  const codec = codecOf(table);
  const readerOf = (some: readonly number[]): RowReader =>
    path.isIndexOnly ? entryReaderOf(table, path.index, some) : codec.narrowReaderOf(some);
  const isAll = !path.isIndexOnly && ordinals.length === scan.columns.length;
  return {
    codec,
    withKey,
    isPrimary: path.isPrimary || path.isIndexOnly,
    isReverse: path.isReverse,
    read: isAll ? codec.readRow : readerOf(ordinals),
    columns: new ScanColumns(table, ordinals, readerOf, path.isIndexOnly),
  };
}

function wantedOrdinals(
  scan: ScanRel,
  wanted: ReadonlySet<ColumnId>,
  conjuncts: readonly Scalar[],
): number[] {
  const ids = new Set(wanted);
  for (const conjunct of conjuncts) columnsIn(conjunct, ids);
  return scan.columns.flatMap((column, ordinal) => (ids.has(column.id) ? [ordinal] : []));
}

// -- EXPLAIN --------------------------------------------------------------------------------------------------------

function nameWithAlias({ table, alias }: ScanRel): string {
  return alias === table.name ? table.name : `${table.name} ${alias}`;
}

function titleOf(scan: ScanRel, path: AccessPath, isLocked: boolean): string {
  const { table } = scan;
  const shown = nameWithAlias(scan);
  const direction = path.isReverse ? ' backward' : '';
  const isWhole = path.equal.length === 0 && path.low === undefined && path.high === undefined;
  if (path.isIndexOnly) return `Index Only Scan${direction} on ${shown} using ${path.index.name}`;
  if (path.isPoint) {
    return `${isLocked ? 'Locked ' : ''}Point Read on ${shown} using ${path.index.name}`;
  }
  if (path.isPrimary && isWhole) return `Scan${direction} on ${shown}`;
  const name = path.isPrimary && !table.hasPrimaryKey ? 'row id' : path.index.name;
  return `${path.isPrimary ? 'Range Scan' : 'Index Scan'}${direction} on ${shown} using ${name}`;
}

function detailsOf(
  scan: ScanRel,
  path: AccessPath,
  { rest, needs }: { readonly rest: readonly Scalar[]; readonly needs: ScanNeeds },
): string[] {
  const details: string[] = [];
  const keys = [...path.served].map(formatScalar);
  if (keys.length > 0) details.push(`Index Cond: ${keys.join(' AND ')}`);
  if (path.skip !== undefined) details.push(`Skip Scan: to index column ${path.skip.depth + 1}`);
  if (rest.length > 0) details.push(`Filter: ${rest.map(formatScalar).join(' AND ')}`);
  if (path.isOrdered && needs.order !== undefined && needs.order.keys.length > 0) {
    details.push(`Order: ${needs.order.keys.map(formatSortKey).join(', ')}`);
  }
  if (!scan.table.hasPrimaryKey && path.isPrimary && keys.length > 0) details.push('By row id');
  return details;
}
