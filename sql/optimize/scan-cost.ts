/** Costs the scan of one table, by the access method that build-scan.ts chooses for it. */
import type { ScanRel, SortKeyRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { columnsIn, mayWait, usesAny } from '../algebra/walk.ts';
import type { AccessPath } from './access-path.ts';
import {
  ENTRY_COST,
  SCATTERED_COST,
  chooseAccess,
  idOf,
  isBounded,
  probeCost,
} from './access-path.ts';
import { chooseBitmap, rowsIn } from './bitmap-path.ts';
import { rowsOf } from './cardinality.ts';
import { isEquality, conjunctsWith } from './conditions.ts';
import type { Costed, PlanRequest } from './cost.ts';
import { REQUEST_COST, SEEK_COST } from './cost.ts';
import { FEW_ROWS, isLarge, tableRows } from './estimate.ts';
import { chooseInverted } from './inverted-path.ts';
import type { ScanFound } from './join-look-ups.ts';
import { keysIn, searchValuesOf } from './key-search.ts';
import { chooseNearest } from './nearest-path.ts';
import { filtered } from './push-filters.ts';

/**
 * Minimum cost of a full scan in a statement that writes. Such a scan can conflict with every concurrent writer of the
 * table, however small the table is.
 */
export const CONFLICT_COST = 40_000;
/** Evaluating a subquery or a routine for one row. Caches make most evaluations cheaper than a run. */
const CALL_COST = 20;

export interface ScanCost extends Costed {
  readonly path: AccessPath;
  readonly isOrdered: boolean;
  /** The expressions by whose values the indexes are searched. */
  readonly bounds: readonly Scalar[];
  /** The part of `startup` that is spent on round trips. */
  readonly requests: number;
}

/** Returns the cost of evaluating the expressions for one row. Only subqueries and routines count. */
export function evaluationCost(scalars: readonly Scalar[]): number {
  return scalars.filter((each) => mayWait(each) && columnsIn(each).size > 0).length * CALL_COST;
}

export function costScan(
  { scan, conjuncts }: ScanFound,
  keys: readonly SortKeyRel[],
  { columns, goal }: PlanRequest,
): ScanCost {
  const first = keys[0];
  const isExact = first !== undefined && first.isApproximate !== true;
  const order = isExact ? { keys, limit: goal < Infinity ? goal : undefined } : undefined;
  const path = chooseAccess(scan, conjuncts, order, columns);
  const all = conjunctsWith(scan.guard, conjuncts);
  const rows = rowsOf(filtered(scan, conjuncts));
  const method =
    combinedIndexes({ scan, conjuncts: all }, path, rows, goal) ?? oneIndex(scan, path);
  const requests = REQUEST_COST * (path.isPrimary || path.isIndexOnly ? 1 : 2);
  const startup = requests + SEEK_COST * tablesRead(scan, all) + method.startup;
  const calls = evaluationCost(all.filter((each) => !path.covered.has(each)));
  return {
    rows,
    startup,
    total: startup + method.run + rows * calls,
    path,
    bounds: method.bounds,
    requests,
    isOrdered: isExact
      ? method.isOrdered
      : first === undefined || chooseNearest(scan, conjuncts, first) !== undefined,
  };
}

interface Method extends Pick<ScanCost, 'startup' | 'bounds' | 'isOrdered'> {
  readonly run: number;
}

function oneIndex(scan: ScanRel, path: AccessPath): Method {
  const seeks =
    Math.max(0, (path.isPoint ? path.rows : keysIn(path)) - 1) * SEEK_COST + probeCost(path);
  const isWhole = !isBounded(path) && path.index.where === undefined;
  // A table that was small when it was analyzed may have grown since.
  const least = scan.isOfChange === true ? CONFLICT_COST : FEW_ROWS.value;
  const most = path.isTentative && isLarge(scan) ? tableRows(scan) : Infinity;
  return {
    startup: 0,
    run: Math.max(seeks + Math.min(most, path.rows * path.rowCost), isWhole ? least : 0),
    bounds: path.isTentative ? [] : searchValuesOf(path),
    isOrdered: path.isOrdered,
  };
}

function combinedIndexes(
  { scan, conjuncts }: ScanFound,
  path: AccessPath,
  rows: number,
  goal: number,
): Method | undefined {
  if (path.isPoint || conjuncts.length === 0) return undefined;
  const isOrdered = path.isOrdered && path.isPrimary && !path.isReverse;
  const inverted = chooseInverted(scan, conjuncts);
  if (inverted !== undefined) {
    return {
      startup: REQUEST_COST,
      run: Math.min(rows * SCATTERED_COST, path.rows * path.rowCost * INVERTED_FRACTION_MAX),
      bounds: [...inverted.served, ...searchValuesOf(path)],
      isOrdered: isOrdered || (path.isOrdered && goal < Infinity),
    };
  }
  if (path.isIndexOnly && isBounded(path) && path.skip === undefined) return undefined;
  const unions = chooseBitmap(scan, conjuncts, path, path.isOrdered ? goal : Infinity);
  if (unions === undefined) return undefined;
  const paths = unions.flat();
  return {
    startup: paths.length * SEEK_COST + rowsIn(paths) * ENTRY_COST,
    run: (unions.length > 1 ? rows : rowsIn(paths)) * SCATTERED_COST,
    bounds: paths.flatMap(searchValuesOf),
    isOrdered,
  };
}

/** The search of an inverted index is assumed to save most of the scan that it replaces. */
const INVERTED_FRACTION_MAX = 0.1;

/** Estimates how many partitions or inheritance children a scan opens. */
function tablesRead(scan: ScanRel, conjuncts: readonly Scalar[]): number {
  if (scan.tree === undefined) return 1;
  const key = new Set(scan.table.family?.key?.columns.map((column) => idOf(scan, column)));
  const isPruned = conjuncts.some((each) => isEquality(each) && usesAny(each, key));
  return isPruned ? 1 : Math.max(1, scan.tree.children.length);
}
