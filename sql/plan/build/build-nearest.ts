/** Builds a scan through a vector index (sql/exec/nearest/nearest-scan.ts). */
import { must } from '../../../base/assert.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { Key } from '../../../base/span.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import { scalarKey } from '../../algebra/scalar-key.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import { rewriteScalar } from '../../algebra/walk.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import type { SortKey } from '../../exec/key-order.ts';
import type { SearchRequest } from '../../exec/nearest/list-search.ts';
import { NearestScan } from '../../exec/nearest/nearest-scan.ts';
import type { Operator } from '../../exec/operator.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import { SortOperator } from '../../exec/operators/sort-operator.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import { isAnalyzed } from '../../optimize/estimate.ts';
import { type NearestPath, distanceBounds, narrowestPath } from '../../optimize/nearest-path.ts';
import { sortOrderFor } from '../../types/compare.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import type { PlanNode } from '../plan-node.ts';
import type { RowGoal } from '../row-goal.ts';
import { buildBitmap } from './build-bitmap.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The value of `hnsw.ef_search` that stands for the default effort. */
const DEFAULT_EF_SEARCH = 40;
/** Fetching one candidate costs about as much as scanning this many rows, counting the earlier rounds. */
const CANDIDATE_COST = 8;
/** This many candidates are always tried, because the estimated size of the table may be outdated. */
const CANDIDATES_MIN = threshold('build-nearest.CANDIDATES_MIN', 500, 1);

interface NearestParts {
  readonly scan: ScanRel;
  readonly conditions: readonly Scalar[];
  /** The scan without the index. Its rows have the key column. Its child, if any, finds their keys in other indexes. */
  readonly exact: PlanNode;
  /** The estimated cost of `exact`, in rows read sequentially. */
  readonly exactCost: number;
  readonly goal: RowGoal | undefined;
  readonly makeEnv: (columns: readonly ColumnId[]) => RowEnv;
  readonly watched: (node: PlanNode) => PlanNode;
  readonly sourceOf: (frame: Frame) => RowSource;
  readonly fetch: (pieces: readonly string[], frame: Frame) => Operator;
}

export function buildNearest(
  path: NearestPath,
  parts: NearestParts,
): Pick<PlanNode, 'children' | 'details' | 'open'> {
  const { scan, conditions, exact, goal, makeEnv } = parts;
  const codec = codecOf(scan.table);
  const index = must(codec.indexes.find((each) => each.index.id === path.index.id));
  const valueOf = makeEnv(exact.columns).compile(path.indexed);
  const queryOf = makeEnv([]).compile(path.query);
  const { operator, type, left } = path.distance;
  const { compare, keyOf } = sortOrderFor(type);
  const keySlot = exact.columns.indexOf(scan.keyColumn.id);
  const isTooFar = compileBounds(path, parts);
  const filterKeys = exact.children[0] ?? buildFilterKeys(parts);
  const byKey = ascending(
    (row) => row[keySlot] ?? null,
    (a, b) => Number((a as Key) > (b as Key)) - Number((a as Key) < (b as Key)),
  );
  const open = (frame: Frame): Operator => {
    const { ctx, execution } = frame;
    let query: Datum = null;
    const distanceOf = (row: Row): Datum => {
      const value = valueOf(row, frame);
      if (value === null || query === null) return null;
      return left === path.indexed
        ? operator.impl(value, query, ctx)
        : operator.impl(query, value, ctx);
    };
    const byDistance = (reached: number): SortKey =>
      ascending(
        (row) => keyOf(distanceOf(row)),
        (a, b) =>
          sectionOf(a as number, reached) - sectionOf(b as number, reached) || compare(a, b),
      );
    const wanted = goal?.at(frame) ?? Infinity;
    return new NearestScan(
      {
        request: () => {
          query = queryOf(NO_ROW, frame);
          if (query === null || ctx.setting('enable_indexscan') === 'off') return undefined;
          execution.related.countScans(scan.table, path.index.oid ?? 0, 1);
          const point = must(index.lists).pointOf(query);
          return (
            point && {
              index,
              query,
              point,
              source: parts.sourceOf(frame),
              ...limitsOf(path, parts, ctx),
            }
          );
        },
        filterKeys: filterKeys?.open(frame),
        fetch: (pieces) => parts.fetch(pieces, frame),
        instead: () => exact.open(frame),
        byDistance: (rows, reached) =>
          new SortOperator(
            rows,
            [byDistance(reached), byKey],
            execution,
            goal?.isExact ? wanted : Infinity,
          ),
        distanceOf: (row) => distanceOf(row) as number,
        piecesOf: (row) => codec.piecesOfKey(row[keySlot] as Key),
        isTooFar: (distance) => isTooFar(distance, frame),
      },
      execution,
    );
  };
  const filter =
    conditions.length === 0 ? [] : [`Filter: ${conditions.map(formatScalar).join(' AND ')}`];
  const lists = `Lists: ${must(index.lists).centroids.count}`;
  return {
    open,
    children: filterKeys === undefined ? [] : [filterKeys],
    details: [`Order By: ${formatScalar(path.distance)}`, ...filter, lists],
  };
}

function buildFilterKeys({
  scan,
  conditions,
  makeEnv,
  sourceOf,
  watched,
}: NearestParts): PlanNode | undefined {
  const path = narrowestPath(scan, conditions);
  return path && buildBitmap([[path]], { scan, env: makeEnv([]), sourceOf, watched });
}

function ascending(evaluate: SortKey['evaluate'], compare: SortKey['compare']): SortKey {
  return { evaluate, compare, isDescending: false, isNullsFirst: false };
}

/** Late rows and NaN form the second section of a round, in which NaN sorts last. */
function sectionOf(distance: number, reached: number): number {
  return distance >= reached ? 0 : 1;
}

function limitsOf(
  { index }: NearestPath,
  { scan, exactCost }: NearestParts,
  ctx: EvalContext,
): Pick<SearchRequest, 'effort' | 'listsMin' | 'candidatesMax'> {
  const setting = (name: string): number => Number(ctx.setting(name));
  const isHnsw = index.method === 'hnsw';
  // Without statistics, the size of the table at the index's last build is the better estimate.
  const scanCost = isAnalyzed(scan) ? exactCost : (index.training?.rows ?? 0);
  const worthwhile = Math.max(CANDIDATES_MIN.value, scanCost / CANDIDATE_COST);
  return {
    effort: isHnsw ? setting('hnsw.ef_search') / DEFAULT_EF_SEARCH : 1,
    listsMin: isHnsw ? 1 : setting('ivfflat.probes'),
    candidatesMax: Math.min(worthwhile, setting('hnsw.max_scan_tuples')),
  };
}

/** Compiles the upper bounds on the distance as a test of one distance. */
function compileBounds(
  { distance }: NearestPath,
  { scan, conditions, makeEnv }: NearestParts,
): (distance: number, frame: Frame) => boolean {
  // The bounds use no column of the scan outside the distance, so any of its ids can stand for the distance.
  const column = { id: scan.keyColumn.id, name: 'distance', type: distance.type };
  const key = scalarKey(distance);
  const bounds = distanceBounds(scan, conditions, distance).map((bound) =>
    makeEnv([column.id]).compile(
      rewriteScalar(bound, (part) => (scalarKey(part) === key ? columnScalar(column) : undefined)),
    ),
  );
  return (value, frame) => bounds.some((bound) => attempt(() => bound([value], frame)) === false);
}
