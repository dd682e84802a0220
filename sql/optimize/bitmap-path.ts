/**
 * Bitmap-style scans, which combine several indexes. Each index yields the primary keys of candidate rows. Those sets
 * are intersected (AND) or united (OR) before the rows are fetched. This file decides whether that is cheaper than the
 * best single index.
 */
import type { ScanRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { hasSubquery, someInRel, someScalar } from '../algebra/walk.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import type { AccessPath } from './access-path.ts';
import {
  ENTRY_COST,
  SCATTERED_COST,
  SPAN_COST,
  boundedPaths,
  pathOfBranch,
  wholeTable,
} from './access-path.ts';
import { conjunctsOf } from './conditions.ts';
import { isLarge } from './estimate.ts';
import { alternativesOf } from './key-search.ts';
import { isRewriteOn } from './rewrites.ts';
import { threshold } from '../../base/thresholds.ts';

/** The union of the rows that several access paths find. */
export type BitmapUnion = readonly AccessPath[];

/** Maximum number of rows in the first union, whose keys are held in memory. */
export const BITMAP_ROWS_MAX = threshold('bitmap-path.BITMAP_ROWS_MAX', 50_000, 16);
const ALTERNATIVES_MAX = threshold('bitmap-path.ALTERNATIVES_MAX', 100, 2);
/** A subquery is planned for the index scan, the recheck and the fallback, so each level of nesting multiplies that. */
const SUBQUERY_DEPTH_MAX = threshold('bitmap-path.SUBQUERY_DEPTH_MAX', 2, 1);

/**
 * Returns the unions to intersect, smallest first, or undefined if the path `single` is at least as cheap. `limit` is
 * the number of result rows after which a scan by `single` could stop.
 */
export function chooseBitmap(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  single: AccessPath,
  limit: number,
): readonly BitmapUnion[] | undefined {
  if (single.isPoint || isSystemRelation(scan.table) || !isRewriteOn('bitmap scan'))
    return undefined;
  const usable = conjuncts.filter(
    (conjunct) => !nestsSubqueries(conjunct, SUBQUERY_DEPTH_MAX.value),
  );
  const paths = boundedPaths(scan, usable);
  // Only an OR or a second index gives anything to combine.
  if (paths.length < 2 && !usable.some(({ kind }) => kind === 'or')) return undefined;
  const candidates = [
    ...paths.map((path) => ({ union: [path], by: [...path.served] })),
    ...usable.map((conjunct) => {
      const union = unionOf(scan, conjunct, usable);
      return { union, by: [conjunct, ...union.flatMap(({ served }) => [...served])] };
    }),
  ]
    .filter(({ union }) => union.length > 0)
    .sort((a, b) => rowsIn(a.union) - rowsIn(b.union));
  const [first, ...others] = candidates;
  if (first === undefined || rowsIn(first.union) > BITMAP_ROWS_MAX.value) return undefined;
  const all = wholeTable(scan).rows;
  const chosen = [first.union];
  const used = new Set(first.by);
  // Without statistics for a large table, there is no evidence that another index would filter out more rows.
  for (const { union, by } of isLarge(scan) ? others : []) {
    if (by.some((conjunct) => used.has(conjunct))) continue;
    if (costOf([...chosen, union], all) >= costOf(chosen, all)) continue;
    chosen.push(union);
    for (const conjunct of by) used.add(conjunct);
  }
  // Compare like with like. For a small table, `single.rows` reflects the analyzed size, while `paths` assume that the
  // table may have grown since.
  const rows = isLarge(scan)
    ? single.rows
    : (paths.find(({ index }) => index === single.index)?.rows ?? all);
  const read = rows * Math.min(1, limit / fetchedBy(chosen, all));
  return chosen.flat().length > 1 && costOf(chosen, all) < read * single.rowCost
    ? chosen
    : undefined;
}

/**
 * Returns index paths that together cover every branch of an OR. The result is empty if some branch has no usable
 * index.
 */
function unionOf(scan: ScanRel, conjunct: Scalar, all: readonly Scalar[]): BitmapUnion {
  if (conjunct.kind !== 'or') return [];
  const alternatives = alternativesOf(conjunct);
  if (alternatives.length > ALTERNATIVES_MAX.value) return [];
  const others = all.filter((each) => each !== conjunct && !nestsSubqueries(each, 1));
  const union: AccessPath[] = [];
  for (const alternative of alternatives) {
    const branch = conjunctsOf(alternative);
    const path = pathOfBranch(scan, branch, others);
    const nested = branch.map((each) => unionOf(scan, each, [...branch, ...others]));
    const [found] = [path === undefined ? [] : [path], ...nested]
      .filter((each) => each.length > 0)
      .sort((a, b) => rowsIn(a) - rowsIn(b));
    if (found === undefined) return [];
    union.push(...found);
  }
  return union;
}

/** Returns true if subqueries are nested more than `depth` levels deep. */
function nestsSubqueries(scalar: Scalar, depth: number): boolean {
  if (!hasSubquery(scalar)) return false;
  if (depth === 0) return true;
  return someScalar(
    scalar,
    (part) =>
      part.kind === 'subquery' && someInRel(part.query, (each) => nestsSubqueries(each, depth - 1)),
  );
}

export function rowsIn(paths: readonly AccessPath[]): number {
  return paths.reduce((sum, { rows }) => sum + rows, 0);
}

function fetchedBy(unions: readonly BitmapUnion[], all: number): number {
  return unions.reduce((rows, union) => rows * Math.min(1, rowsIn(union) / all), all);
}

function costOf(unions: readonly BitmapUnion[], all: number): number {
  const paths = unions.flat();
  return (
    paths.length * SPAN_COST + rowsIn(paths) * ENTRY_COST + fetchedBy(unions, all) * SCATTERED_COST
  );
}
