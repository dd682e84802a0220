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
import type { ListSearch } from '../../exec/nearest/list-search.ts';
import { NearestScan } from '../../exec/nearest/nearest-scan.ts';
import type { Operator } from '../../exec/operator.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import { SortOperator } from '../../exec/operators/sort-operator.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import { type NearestPath, distanceBounds } from '../../optimize/nearest-path.ts';
import { sortOrderFor } from '../../types/compare.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import type { PlanNode } from '../plan-node.ts';
import type { RowGoal } from '../row-goal.ts';

/** The value of `hnsw.ef_search` that stands for the default effort. */
const DEFAULT_EF_SEARCH = 40;
/** Fetching one candidate costs about as much as scanning this many rows, counting the earlier rounds. */
const CANDIDATE_COST = 8;
/** This many candidates are always tried, because the estimated size of the table may be outdated. */
const CANDIDATES_MIN = 500;

interface NearestParts {
  readonly scan: ScanRel;
  readonly conditions: readonly Scalar[];
  /** The scan without the index. Its rows have the key column. */
  readonly exact: PlanNode;
  /** The estimated cost of `exact`, in rows read sequentially. */
  readonly exactCost: number;
  readonly goal: RowGoal | undefined;
  readonly makeEnv: (columns: readonly ColumnId[]) => RowEnv;
  readonly sourceOf: (frame: Frame) => RowSource;
  readonly fetch: (pieces: readonly string[], frame: Frame) => Operator;
}

export function buildNearest(
  path: NearestPath,
  parts: NearestParts,
): Pick<PlanNode, 'details' | 'open'> {
  const { scan, conditions, exact, goal, makeEnv } = parts;
  const codec = codecOf(scan.table);
  const index = must(codec.indexes.find((each) => each.index.id === path.index.id));
  const valueOf = makeEnv(exact.columns).compile(path.indexed);
  const queryOf = makeEnv([]).compile(path.query);
  const { operator, type, left } = path.distance;
  const { compare, keyOf } = sortOrderFor(type);
  const keySlot = exact.columns.indexOf(scan.keyColumn.id);
  const isTooFar = compileBounds(path, parts);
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
    const key = {
      compare,
      isDescending: false,
      isNullsFirst: false,
      evaluate: (row: Row) => keyOf(distanceOf(row)),
    };
    const wanted = goal?.at(frame) ?? Infinity;
    return new NearestScan(
      {
        search: () => {
          query = queryOf(NO_ROW, frame);
          if (query === null || ctx.setting('enable_indexscan') === 'off') return undefined;
          execution.related.countScans(path.index.oid ?? 0, 1);
          return { index, query, source: parts.sourceOf(frame), ...limitsOf(path, parts, ctx) };
        },
        expectedRows: wanted,
        fetch: (pieces) => parts.fetch(pieces, frame),
        instead: () => exact.open(frame),
        byDistance: (rows) =>
          new SortOperator(rows, [key], execution, goal?.isExact ? wanted : Infinity),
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
  return { open, details: [`Order By: ${formatScalar(path.distance)}`, ...filter, lists] };
}

function limitsOf(
  { index }: NearestPath,
  { exactCost }: NearestParts,
  ctx: EvalContext,
): Pick<ListSearch, 'effort' | 'listsMin' | 'candidatesMax'> {
  const setting = (name: string): number => Number(ctx.setting(name));
  const isHnsw = index.method === 'hnsw';
  const worthwhile = Math.max(CANDIDATES_MIN, exactCost / CANDIDATE_COST);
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
