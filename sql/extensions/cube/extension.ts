/** The extension cube: multidimensional boxes, with containment tests and distances. */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { entry } from '../../functions/function-entry.ts';
import { infix } from '../../functions/operators/operator-entry.ts';
import { optional } from '../../functions/signature.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { BOOL, FLOAT8, INT4 } from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import type { Extension, ExtensionRoutines } from '../extension.ts';
import { namedOperators } from '../native-routines.ts';
import { CUBE_KEYS } from './index-keys.ts';
import type { Side } from './type.ts';
import {
  CUBE,
  CUBE_TYPE,
  DIMENSIONS_MAX,
  TOO_MANY_DIMENSIONS,
  boundsOf,
  cubeOf,
  cubeOfCorners,
  isPoint,
  sidesOf,
} from './type.ts';

type Cube = Uint8Array;
type Numbers = ArrayValue<number | null>;

const ORIGIN: Side = [0, 0];
const CANNOT_EXTEND = "can't extend cube";

function elementError(message: string): never {
  throw new SqlError('2202E', message);
}

function limited<T>(list: readonly T[], message: string): readonly T[] {
  if (list.length <= DIMENSIONS_MAX) return list;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message, { detail: TOO_MANY_DIMENSIONS });
}

function listOf({ elements }: Numbers, tooLong = 'array is too long'): number[] {
  return limited(elements, tooLong).map(
    (each) => each ?? elementError('cannot work with arrays containing NULLs'),
  );
}

function ofArrays(a: Numbers, b: Numbers): Cube {
  const [first, second] = [listOf(a, CANNOT_EXTEND), listOf(b, CANNOT_EXTEND)];
  if (first.length !== second.length) elementError('UR and LL arrays must be of same length');
  return cubeOfCorners(first, second);
}

/** Combines the bounds of two cubes in each dimension. The cube with fewer dimensions is padded with zeros. */
function zip<T>(a: Cube, b: Cube, combine: (x: Side, y: Side) => T): T[] {
  const [left, right] = [boundsOf(a), boundsOf(b)];
  return (left.length > right.length ? left : right).map((_, i) =>
    combine(left[i] ?? ORIGIN, right[i] ?? ORIGIN),
  );
}

function gaps(a: Cube, b: Cube): number[] {
  return zip(a, b, (x, y) => (x[1] < y[0] ? y[0] - x[1] : y[1] < x[0] ? x[0] - y[1] : 0));
}

/** As in PostgreSQL, the dimensions that only the outer cube has are ignored. */
function contains(outer: Cube, inner: Cube): boolean {
  return !zip(outer, inner, (x, y) => y !== ORIGIN && (x[0] > y[0] || x[1] < y[1])).includes(true);
}

function coordinate(cube: Cube, n: number): number {
  const sides = sidesOf(cube);
  return (
    sides[n - 1]?.[0] ??
    sides[n - 1 - sides.length]?.[1] ??
    elementError(`cube index ${n} is out of bounds`)
  );
}

function bound(cube: Cube, n: number): number {
  if (n === 0) elementError('zero cube index is not defined');
  return Math.sign(n) * (boundsOf(cube).flat()[Math.abs(n) - 1] ?? 0);
}

function enlarge(cube: Cube, radius: number, dimensions: number): Cube {
  const bounds = boundsOf(cube);
  const wanted = radius > 0 ? Math.min(dimensions, DIMENSIONS_MAX) : 0;
  while (bounds.length < wanted) bounds.push(ORIGIN);
  return cubeOf(
    bounds.map((side) => {
      const [low, high] = [side[0] - radius, side[1] + radius];
      return low > high ? [(low + high) / 2, (low + high) / 2] : [low, high];
    }),
  );
}

function routines(): ExtensionRoutines {
  const floats = must(arrayOf(FLOAT8));
  const [test, distance] = [
    [CUBE, CUBE, BOOL],
    [CUBE, CUBE, FLOAT8],
  ] as const;
  const { operators, functions } = namedOperators({
    cube_contains: infix('@>', test, contains),
    cube_contained: infix('<@', test, (a, b) => contains(b, a)),
    cube_overlap: infix('&&', test, (a, b) => gaps(a, b).every((gap) => gap === 0)),
    cube_distance: infix('<->', distance, (a, b) =>
      Math.sqrt(gaps(a, b).reduce((sum, gap) => sum + gap * gap, 0)),
    ),
    distance_taxicab: infix('<#>', distance, (a, b) =>
      gaps(a, b).reduce((sum, gap) => sum + gap, 0),
    ),
    distance_chebyshev: infix('<=>', distance, (a, b) => Math.max(0, ...gaps(a, b))),
    cube_coord: infix('->', [CUBE, INT4, FLOAT8], coordinate),
    cube_coord_llur: infix('~>', [CUBE, INT4, FLOAT8], bound),
  });
  functions.push(
    entry('cube', [FLOAT8, optional(FLOAT8)], CUBE, (a, b) => cubeOf([[a, b ?? a]])),
    entry('cube', [floats], CUBE, (corner) => cubeOfCorners(listOf(corner))),
    entry('cube', [floats, floats], CUBE, ofArrays),
    entry('cube', [CUBE, FLOAT8, optional(FLOAT8)], CUBE, (cube, a, b) =>
      cubeOf(limited<Side>([...sidesOf(cube), [a, b ?? a]], CANNOT_EXTEND)),
    ),
    entry('cube_dim', [CUBE], INT4, (cube) => sidesOf(cube).length),
    entry('cube_is_point', [CUBE], BOOL, isPoint),
    entry('cube_ll_coord', [CUBE, INT4], FLOAT8, (cube, n) => boundsOf(cube)[n - 1]?.[0] ?? 0),
    entry('cube_ur_coord', [CUBE, INT4], FLOAT8, (cube, n) => boundsOf(cube)[n - 1]?.[1] ?? 0),
    entry('cube_size', [CUBE], FLOAT8, (cube) =>
      isPoint(cube) ? 0 : boundsOf(cube).reduce((size, [low, high]) => size * (high - low), 1),
    ),
    entry('cube_union', [CUBE, CUBE], CUBE, (a, b) =>
      cubeOf(zip(a, b, (x, y) => [Math.min(x[0], y[0]), Math.max(x[1], y[1])])),
    ),
    entry('cube_inter', [CUBE, CUBE], CUBE, (a, b) =>
      cubeOf(zip(a, b, (x, y) => [Math.max(x[0], y[0]), Math.min(x[1], y[1])])),
    ),
    entry('cube_enlarge', [CUBE, FLOAT8, INT4], CUBE, enlarge),
    entry('cube_subset', [CUBE, must(arrayOf(INT4))], CUBE, (cube, indexes) => {
      const sides = sidesOf(cube);
      return cubeOf(
        listOf(indexes).map((n) => sides[n - 1] ?? elementError('Index out of bounds')),
      );
    }),
  );
  return { operators, functions };
}

const CLASS = { type: CUBE, isDefault: true };

export const CUBE_EXTENSION: Extension = {
  name: 'cube',
  version: '1.5',
  comment: 'data type for multidimensional cubes',
  isTrusted: true,
  types: [CUBE_TYPE],
  routines,
  operatorClasses: [
    { ...CLASS, oid: 11_007, name: 'cube_ops', method: 'btree', keys: 'value' },
    {
      ...CLASS,
      oid: 11_008,
      name: 'gist_cube_ops',
      method: 'gist',
      keys: CUBE_KEYS,
      exclusionOperators: ['=', '&&'],
    },
  ],
};
