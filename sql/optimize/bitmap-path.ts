/**
 * Several indexes for one scan: each says which rows may fulfil a condition, and only those are fetched that all of them
 * name (AND), or any (OR). Whether that costs less than the best single index.
 */
import type { ScanRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { mayWait } from '../algebra/walk.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import type { AccessPath } from './access-path.ts';
import { ENTRY_COST, SCATTERED_COST, boundedPaths, wholeTable } from './access-path.ts';
import { conjunctsOf } from './conditions.ts';
import { isLarge } from './estimate.ts';

/** The rows that any of the paths finds. */
export type BitmapUnion = readonly AccessPath[];

/** The first union may name so many rows: their keys are kept. */
export const BITMAP_ROWS_MAX = 50_000;
const ALTERNATIVES_MAX = 100;
/** To begin reading an index, in rows. */
const START_COST = 20;

/** Unions that a row has to be in all of, the smallest first; undefined: `single` is as good. It would end after `limit` rows. */
export function chooseBitmap(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  single: AccessPath,
  limit: number,
): readonly BitmapUnion[] | undefined {
  if (single.isPoint || isSystemRelation(scan.table)) return undefined;
  const usable = conjuncts.filter((conjunct) => !mayWait(conjunct));
  const paths = boundedPaths(scan, usable);
  const candidates = [
    ...paths.map((path) => ({ union: [path], by: [...path.covered] })),
    ...usable.map((conjunct) => ({ union: unionOf(scan, conjunct), by: [conjunct] })),
  ]
    .filter(({ union }) => union.length > 0)
    .sort((a, b) => rowsIn(a.union) - rowsIn(b.union));
  const [first, ...others] = candidates;
  if (first === undefined || rowsIn(first.union) > BITMAP_ROWS_MAX) return undefined;
  const all = wholeTable(scan).rows;
  const chosen = [first.union];
  const used = new Set(first.by);
  // Without statistics nobody knows whether one more index leaves fewer rows.
  for (const { union, by } of isLarge(scan) ? others : []) {
    if (by.some((conjunct) => used.has(conjunct))) continue;
    if (costOf([...chosen, union], all) >= costOf(chosen, all)) continue;
    chosen.push(union);
    for (const conjunct of by) used.add(conjunct);
  }
  // NB: by the same measure: of a small table `single` says what is there, and paths what there may be by now.
  const rows = isLarge(scan)
    ? single.rows
    : (paths.find(({ index }) => index === single.index)?.rows ?? all);
  const read = rows * Math.min(1, limit / fetchedBy(chosen, all));
  return chosen.flat().length > 1 && costOf(chosen, all) < read * single.rowCost
    ? chosen
    : undefined;
}

/** A path for each alternative; empty where one has none. */
function unionOf(scan: ScanRel, conjunct: Scalar): BitmapUnion {
  if (conjunct.kind !== 'or' || conjunct.operands.length > ALTERNATIVES_MAX) return [];
  const union: AccessPath[] = [];
  for (const operand of conjunct.operands) {
    const best = boundedPaths(scan, conjunctsOf(operand))
      .sort((a, b) => a.rows - b.rows)
      .slice(0, 1);
    const found = best.length > 0 ? best : unionOf(scan, operand);
    if (found.length === 0) return [];
    union.push(...found);
  }
  return union;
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
    paths.length * START_COST + rowsIn(paths) * ENTRY_COST + fetchedBy(unions, all) * SCATTERED_COST
  );
}
