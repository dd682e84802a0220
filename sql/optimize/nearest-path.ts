/** Finds the vector index that serves `ORDER BY column <-> query`. */
import { must } from '../../base/assert.ts';
import type { ScanRel, SortKeyRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { scalarKey } from '../algebra/scalar-key.ts';
import type { BinaryScalar, Scalar } from '../algebra/scalar.ts';
import { isVolatile, mayWait, usesAny } from '../algebra/walk.ts';
import type { IndexDescriptor } from '../catalog/descriptors.ts';
import { isVectorIndex, metricOf } from '../catalog/tables/vector-indexes.ts';
import { METRIC_OPERATORS } from '../extensions/vector/distances.ts';
import { type AccessPath, idOf, isBounded, pathByIndex } from './access-path.ts';
import { conjunctsOf } from './conditions.ts';
import { isAnalyzed } from './estimate.ts';
import { virtualIndexFor } from './index-terms.ts';
import { threshold } from '../../base/thresholds.ts';

/** Reading keys from the primary index reads whole rows, so a range that is known to be longer is not tried. */
const PRIMARY_ROWS_MAX = threshold('nearest-path.PRIMARY_ROWS_MAX', 2000, 2);

export interface NearestPath {
  readonly index: IndexDescriptor;
  readonly distance: BinaryScalar;
  /** The operand that is indexed, and the one that is the same for all rows. */
  readonly indexed: Scalar;
  readonly query: Scalar;
}

export function isDistance(expr: Scalar): expr is BinaryScalar {
  return (
    expr.kind === 'binary' && Object.values<string>(METRIC_OPERATORS).includes(expr.operator.symbol)
  );
}

export function chooseNearest(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  { expr: distance, isDescending, isNullsFirst }: SortKeyRel,
): NearestPath | undefined {
  if (distance.kind !== 'binary' || isDescending || isNullsFirst) return undefined;
  const { left, right, operator } = distance;
  const indexes = scan.table.indexes.filter(
    (each) =>
      isVectorIndex(each) &&
      !each.isBuilding &&
      METRIC_OPERATORS[metricOf(each)] === operator.symbol,
  );
  if (indexes.length === 0) return undefined;
  const own = outputIds(scan);
  const [indexed, query] = usesAny(left, own) ? [left, right] : [right, left];
  const isConverted = [left, right].some(({ type }) => type.oid !== operator.leftType.oid);
  if (isConverted || usesAny(query, own) || isVolatile(query)) return undefined;
  // A partial index comes first, because fewer of its rows are filtered out.
  indexes.sort((a, b) => Number(a.where === undefined) - Number(b.where === undefined));
  const index = indexes.find((each) => {
    const virtual = virtualIndexFor(scan, each, [...conjunctsOf(scan.guard), ...conjuncts]);
    const column = virtual?.replace(indexed);
    return (
      virtual &&
      column?.kind === 'column' &&
      column.id === idOf(virtual.scan, must(virtual.index.columns[0]))
    );
  });
  return index && { index, distance, indexed, query };
}

/**
 * Returns the narrowest path through an ordinary index that the conditions restrict. It may be expected to cost more
 * than a table scan, because the search finds out how many rows it has for the actual parameters.
 */
export function narrowestPath(
  scan: ScanRel,
  conditions: readonly Scalar[],
): AccessPath | undefined {
  return [scan.table.primary, ...scan.table.indexes]
    .filter((index) => !index.isBuilding && !index.isInverted)
    .flatMap((index) => pathByIndex(scan, index, conditions) ?? [])
    .filter((path) => isBounded(path) || path.isPresent || path.index.where !== undefined)
    .filter(
      ({ isPrimary, rows }) => !isPrimary || !isAnalyzed(scan) || rows <= PRIMARY_ROWS_MAX.value,
    )
    .sort((a, b) => a.rows - b.rows)[0];
}

/** Returns the conditions that are upper bounds on the distance, such as `distance < $1` and `1 - distance >= $1`. */
export function distanceBounds(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  distance: Scalar,
): Scalar[] {
  const own = outputIds(scan);
  const key = scalarKey(distance);
  const isFixed = (each: Scalar): boolean =>
    !usesAny(each, own) && !isVolatile(each) && !mayWait(each);
  /** Returns 1 if the value rises with the distance, -1 if it falls, and 0 if that is unknown. True is above false. */
  const slopeOf = (each: Scalar): number => {
    if (each.kind !== 'binary') return 0;
    if (scalarKey(each) === key) return 1;
    const { left, right, operator } = each;
    const slope = isFixed(right) ? slopeOf(left) : isFixed(left) ? -slopeOf(right) : 0;
    if (['-', '>', '>='].includes(operator.symbol)) return slope;
    return ['<', '<='].includes(operator.symbol) ? -slope : 0;
  };
  return conjuncts.filter((each) => slopeOf(each) < 0);
}
