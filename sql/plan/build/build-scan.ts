/** Builds the plan node of a table scan, from the best access path or combination of indexes. */
import { must } from '../../../base/assert.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import { columnsIn, isVolatile, mayWait } from '../../algebra/walk.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import { BitmapScan } from '../../exec/operators/bitmap-scan.ts';
import { chooseBitmap } from '../../optimize/bitmap-path.ts';
import { bitmapCost } from '../explain/explain-costs.ts';
import { buildBitmap } from './build-bitmap.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { fractionOf, isLarge, isAnalyzed } from '../../optimize/estimate.ts';
import type { AccessPath } from '../../optimize/access-path.ts';
import { chooseAccess, isBounded, unserved, wholeTable } from '../../optimize/access-path.ts';
import { isSingle } from '../../optimize/index-conditions.ts';
import type { Frame } from '../frame.ts';
import { planDistributedScan } from '../fragments/distribute-scan.ts';
import type { Reduction } from '../fragments/fragment.ts';
import type { PlanNode } from '../plan-node.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import { InvertedScan } from '../../exec/operators/inverted-scan.ts';
import { chooseInverted } from '../../optimize/inverted-path.ts';
import { buildInverted, sorterFor } from './build-inverted.ts';
import type { IndexScanFilter } from '../filters/predicate-reads.ts';
import { filteredSource, reportingClose } from '../filters/predicate-reads.ts';
import { MANY_ROWS } from '../row-goal.ts';
import { buildNearest } from './build-nearest.ts';
import { EXACT_ROWS_MAX } from '../../exec/nearest/nearest-scan.ts';
import { chooseNearest } from '../../optimize/nearest-path.ts';
import type { ScanNeeds, ScanBuilder, CompiledScan } from '../scans/compile-scan.ts';
import { compileScan, wantedOrdinals } from '../scans/compile-scan.ts';
import { openRows, openScan, sourceOf } from '../scans/open-scan.ts';
import { nameWithAlias, titleOf, detailsOf } from '../explain/explain-scan.ts';
import { FRAME_ROWS_MAX } from '../lookups/batch.ts';
import { scanLookUps } from '../lookups/scan-look-ups.ts';
import { threshold } from '../../../base/thresholds.ts';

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

/** A latest read cannot stop early, so it serves a scan that may do so only up to this many expected rows. */
const LATEST_SPARE_ROWS_MAX = threshold('build-scan.LATEST_SPARE_ROWS_MAX', 100, 1);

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
    path.rows <= EXACT_ROWS_MAX.value &&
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
  { makeEnv, watched, site, isMeasured, isInSubplan, isUnread }: ScanBuilder,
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
      isInSubplan,
      isUnread,
    });
  const compiled = compileWith(path);
  const { describe } = compiled;
  const whole = mayCoverNone ? compileWith(wholeTable(scan)) : undefined;
  const isOne = path.equal.every(isSingle);
  const isSystem = isSystemRelation(scan.table);
  const isNow = scan.asOf === undefined && scan.isInPolicy !== true;
  const isByKey = path.isPoint && path.isPrimary && isOne && !isSystem && isNow;
  const isWaiting = [...path.covered].some(mayWait);
  const isShort =
    !isAnalyzed(scan) || Math.min(path.rows, goal?.rows ?? limit) < FRAME_ROWS_MAX.value;
  const isShortSpan = isShort && !mayCoverNone && !isSystem && isOneSpan(path);
  const isBatched = isInSubplan && (path.isPoint || isShortSpan) && !isRowWise && !isWaiting;
  const readsMany = isLarge(scan) && Math.min(path.rows, compiled.limit) > MANY_ROWS.value;
  const passing = fractionOf(scan, unserved(path, rest));
  const stopsEarly = goal !== undefined && goal.rows / passing <= MANY_ROWS.value;
  const isLimited = compiled.goal?.isExact === true;
  const readsTooMuch =
    goal !== undefined &&
    !isLimited &&
    goal.rows / passing < path.rows &&
    path.rows > LATEST_SPARE_ROWS_MAX.value;
  const mayFit = (!readsMany || isBounded(path) || stopsEarly) && !readsTooMuch;
  const isPlainScan =
    path.isPrimary && !path.isPoint && !path.isReverse && !mayCoverNone && path.skip === undefined;
  const isOfRowsAlone = !isSystem && isNow && !compiled.spec.withKey && !all.some(mayWait);
  const spread =
    isPlainScan && isOfRowsAlone
      ? planDistributedScan({
          table: scan.table,
          fence: compiled.spec.fence,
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
    lookUps: isBatched ? scanLookUps(compiled, path.isPoint) : undefined,
    isPointRead: path.isPoint && waiting.length === 0,
    rows,
    spread,
    primaryScan: isPlainScan ? filtering : undefined,
    isSingleRequest: path.isPrimary && isOne && lock === undefined && !isSystem && isNow && mayFit,
    readsMany,
    stopsEarly,
    title: titleOf(scan, path, isRowWise),
    details: detailsOf(scan, path, { rest, needs }),
    cost: () => ({ startup: 0, total: path.rows * path.rowCost }),
    open: (frame, sieve) => {
      if (describe !== undefined) frame.execution.onScan?.(describe, frame);
      return (
        spread?.(frame, { reduction: reductionIn(frame), env, rows }) ??
        openScan(compiled, frame, path.isTentative ? whole : undefined, sieve)
      );
    },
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
      if (describe !== undefined) outer.execution.onScan?.(describe, outer);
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

function isOneSpan(path: AccessPath): boolean {
  const { equal, branches, skip, interval } = path;
  return isBounded(path) && equal.every(isSingle) && (branches ?? skip ?? interval) === undefined;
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
