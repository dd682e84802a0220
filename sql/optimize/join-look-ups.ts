/** Joins that find the rows of their right side by an index, for each left row: whether they can, and what it costs. */
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { JoinRel, Rel, ScanRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { columnsIn } from '../algebra/walk.ts';
import type { AccessPath } from './access-path.ts';
import { chooseAccess } from './access-path.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import { FEW_ROWS, isAnalyzed, tableRows } from './estimate.ts';
import { chooseInverted } from './inverted-path.ts';

/** To find a row by a key costs as much as to read so many one after the other. */
export const LOOKUP_COST = 20;
/** More left rows than this are joined by hash rather than by looking each one up, where nothing tells better. */
const LOOKUP_ROWS_MAX = 2000;

export interface ScanFound {
  readonly scan: ScanRel;
  readonly conjuncts: readonly Scalar[];
}

/** The table that a relation gives rows of under the same columns, and its conditions on them. */
export function scanOf(rel: Rel): ScanFound | undefined {
  if (rel.kind === 'scan') return { scan: rel, conjuncts: [] };
  if (rel.kind === 'project' && rel.items.every(({ expr, column }) => isSame(expr, column.id))) {
    // The conditions on the two sides of a barrier must not become one list.
    return rel.isBarrier === true ? undefined : scanOf(rel.input);
  }
  if (rel.kind !== 'filter') return undefined;
  const inner = scanOf(rel.input);
  if (inner === undefined) return undefined;
  return { scan: inner.scan, conjuncts: [...inner.conjuncts, ...conjunctsOf(rel.condition)] };
}

function isSame(expr: Scalar, id: ColumnId): boolean {
  return expr.kind === 'column' && expr.id === id;
}

/** How rows are found, if equalities with other columns than the table's are a key of an index, or the start of one. */
export function pathByKey(
  { scan, conjuncts }: ScanFound,
  ties: readonly Scalar[],
): AccessPath | undefined {
  const equalities = ties.filter(isEquality);
  if (equalities.length === 0) return undefined;
  const path = chooseAccess(scan, [...conjuncts, ...equalities]);
  const own = outputIds(scan);
  const tied = new Set(equalities.flatMap((each) => [...columnsIn(each)]));
  const isTied = path.equal.some(({ values }) =>
    values.some((value) => {
      return (
        value !== undefined && [...columnsIn(value)].some((id) => tied.has(id) && !own.has(id))
      );
    }),
  );
  return isTied ? path : undefined;
}

export interface LookUpCost {
  /** For each left row, in rows read. */
  readonly cost: number;
  /** More left rows than these are not looked up. */
  readonly forRowsMax: number;
}

export function lookUpCost(scan: ScanRel, path: AccessPath): LookUpCost {
  if (!isAnalyzed(scan)) return { cost: LOOKUP_COST, forRowsMax: LOOKUP_ROWS_MAX };
  const cost = LOOKUP_COST + path.rows * path.rowCost;
  const worth = Math.max(FEW_ROWS, tableRows(scan)) / cost;
  // To read all of a table, however small, is to lose to everybody who writes to it.
  const most =
    scan.isOfChange === true && path.rows <= 1 ? Math.max(worth, LOOKUP_ROWS_MAX) : worth;
  return { cost, forRowsMax: path.isPoint ? most : Math.min(most, LOOKUP_ROWS_MAX) };
}

/** Few enough left rows, and a key by which each finds its right ones. */
export function canLookUp(join: JoinRel, leftRows: number): boolean {
  if (join.joinKind === 'full') return false;
  const found = scanOf(join.right);
  if (found === undefined) return false;
  const ties = conjunctsOf(join.condition);
  const path = pathByKey(found, ties);
  if (path !== undefined) return leftRows <= lookUpCost(found.scan, path).forRowsMax;
  // Without an equality all pairs would be compared.
  return !ties.some(isEquality) && chooseInverted(found.scan, ties) !== undefined;
}
