/** The commonly used operators and functions of the geometric types (section 9.11 of PostgreSQL's manual). */
import { SqlError, divisionByZero } from '../../errors/sql-error.ts';
import type { Value } from '../../types/datum.ts';
import {
  BOX,
  CIRCLE,
  LINE,
  LSEG,
  PATH,
  POINT,
  POLYGON,
  circleAsPolygon,
  lineThrough,
} from '../../types/modules/geometry.ts';
import * as shapes from '../../types/modules/shapes.ts';
import { EPSILON, circleOf, distance, pointOf, pointsOf } from '../../types/modules/shapes.ts';
import type { Point } from '../../types/modules/shapes.ts';
import { BOOL, FLOAT8, INT4 } from '../../types/sql-type.ts';
import { categoryOf } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { checkFloat } from '../math/arithmetic.ts';
import { subscripts } from './function-group.ts';
import type { FunctionGroup, Subscripts } from './function-group.ts';
import type { InfixOperator } from '../operators/operator-entry.ts';
import { infix, prefix } from '../operators/operator-entry.ts';

/** The datum of any geometric type. */
type Shape = Uint8Array;

type OfTwo<T> = (a: Shape, b: Shape) => T;

const isBelow = (a: number, b: number): boolean => a + EPSILON < b;
const isUpTo = (a: number, b: number): boolean => a <= b + EPSILON;

/** Returns the corners of a shape's bounding box. */
function boundingBoxOf(
  type: SqlType<Shape>,
  datum: Shape,
): { readonly high: Point; readonly low: Point } {
  const radius = type === CIRCLE ? circleOf(datum).radius : 0;
  const [high, low] = shapes.boundsOf(pointsOf(datum));
  return {
    high: { x: high.x + radius, y: high.y + radius },
    low: { x: low.x - radius, y: low.y - radius },
  };
}

/** Builds the operators that test whether one shape is left of, right of, below or above another. */
function positionOperators(type: SqlType<Shape>): InfixOperator[] {
  const axes = [
    ['x', '<<', '>>', '&<', '&>'],
    ['y', '<<|', '|>>', '&<|', '|&>'],
  ] as const;
  return axes.flatMap(([axis, before, behind, notBehind, notBefore]) => {
    const low = (datum: Shape): number => boundingBoxOf(type, datum).low[axis];
    const high = (datum: Shape): number => boundingBoxOf(type, datum).high[axis];
    const types = [type, type, BOOL] as const;
    return [
      infix(before, types, (a, b) => isBelow(high(a), low(b))),
      infix(behind, types, (a, b) => isBelow(high(b), low(a))),
      infix(notBehind, types, (a, b) => isUpTo(high(a), high(b))),
      infix(notBefore, types, (a, b) => isUpTo(low(b), low(a))),
    ].slice(0, type === POINT ? 2 : 4);
  });
}

/** Arithmetic on points, which are treated as complex numbers. */
const ARITHMETIC: Readonly<Record<string, (a: Point, b: Point) => Point>> = {
  '+': (a, b) => ({ x: a.x + b.x, y: a.y + b.y }),
  '-': (a, b) => ({ x: a.x - b.x, y: a.y - b.y }),
  '*': (a, b) => ({ x: a.x * b.x - a.y * b.y, y: a.x * b.y + a.y * b.x }),
  '/'(a, b) {
    const size = b.x * b.x + b.y * b.y;
    if (size === 0) throw divisionByZero();
    return { x: (a.x * b.x + a.y * b.y) / size, y: (a.y * b.x - a.x * b.y) / size };
  },
};

/** Throws 22003 if finite inputs have given a result that is not finite. */
function checked(result: number, ...inputs: readonly number[]): number {
  return checkFloat(result, inputs.every(Number.isFinite), true);
}

function movingOperators([symbol, apply]: [
  string,
  (a: Point, b: Point) => Point,
]): InfixOperator[] {
  const move = (a: Point, b: Point): Point => {
    const { x, y } = apply(a, b);
    return { x: checked(x, a.x, a.y, b.x, b.y), y: checked(y, a.x, a.y, b.x, b.y) };
  };
  const moved: OfTwo<Point[]> = (of, by) => pointsOf(of).map((point) => move(point, pointOf(by)));
  return [
    infix(symbol, [POINT, POINT, POINT], (a, by) => shapes.packPoints(moved(a, by))),
    infix(symbol, [BOX, POINT, BOX], (a, by) => shapes.packBox(moved(a, by))),
    infix(symbol, [PATH, POINT, PATH], (a, by) =>
      shapes.packPath(moved(a, by), shapes.isClosedPath(a)),
    ),
    infix(symbol, [CIRCLE, POINT, CIRCLE], (a, by) => {
      const { center, radius } = circleOf(a);
      const size = distance(pointOf(by), { x: 0, y: 0 });
      const scaled = symbol === '*' ? radius * size : symbol === '/' ? radius / size : radius;
      const movedCenter = move(center, pointOf(by));
      return shapes.packCircle({ center: movedCenter, radius: checked(scaled, radius, size) });
    }),
  ];
}

function sidesOf(points: readonly Point[], isClosed: boolean): (readonly [Point, Point])[] {
  const sides = points.map((point, i) => [points.at(i - 1) ?? point, point] as const);
  return isClosed ? sides : sides.slice(1);
}

function distanceToSides(point: Point, sides: readonly (readonly [Point, Point])[]): number {
  return sides.reduce((least, [a, b]) => {
    const [dx, dy] = [b.x - a.x, b.y - a.y];
    const along = ((point.x - a.x) * dx + (point.y - a.y) * dy) / (dx * dx + dy * dy);
    const nearest = along >= 1 ? b : along > 0 ? { x: a.x + along * dx, y: a.y + along * dy } : a;
    return Math.min(least, distance(point, nearest));
  }, Infinity);
}

/** Returns true if the point is on the polygon's border or has a nonzero winding number. */
function isInPolygon(polygon: Shape, datum: Shape): boolean {
  const point = pointOf(datum);
  const sides = sidesOf(pointsOf(polygon), true);
  const windings = sides.reduce((count, [a, b]) => {
    if (a.y <= point.y === b.y <= point.y) return count;
    const crossing = a.x + ((point.y - a.y) * (b.x - a.x)) / (b.y - a.y);
    return crossing > point.x ? count + Math.sign(b.y - a.y) : count;
  }, 0);
  return windings !== 0 || distanceToSides(point, sides) <= EPSILON;
}

function nearestInBox(box: Shape, { x, y }: Point): Point {
  const { high, low } = boundingBoxOf(BOX, box);
  return { x: Math.min(Math.max(x, low.x), high.x), y: Math.min(Math.max(y, low.y), high.y) };
}

const toBox: OfTwo<number> = (box, point) =>
  distance(pointOf(point), nearestInBox(box, pointOf(point)));
/** Returns the distance between the centers of two points or circles. */
const between: OfTwo<number> = (a, b) => distance(pointOf(a), pointOf(b));
const radiusOf = (circle: Shape): number => circleOf(circle).radius;

function hasBox(outer: Shape, inner: Shape): boolean {
  const [a, b] = [boundingBoxOf(BOX, outer), boundingBoxOf(BOX, inner)];
  return AXES.every((i) => isUpTo(b.high[i], a.high[i]) && isUpTo(a.low[i], b.low[i]));
}

function boxesOverlap(one: Shape, other: Shape): boolean {
  const [a, b] = [boundingBoxOf(BOX, one), boundingBoxOf(BOX, other)];
  return AXES.every((i) => isUpTo(a.low[i], b.high[i]) && isUpTo(b.low[i], a.high[i]));
}

const AXES = ['x', 'y'] as const;

function containing(
  outer: SqlType<Shape>,
  inner: SqlType<Shape>,
  has: OfTwo<boolean>,
): InfixOperator[] {
  return [
    infix('@>', [outer, inner, BOOL], has),
    infix('<@', [inner, outer, BOOL], (a, b) => has(b, a)),
  ];
}

function distanceToPoint(type: SqlType<Shape>, measure: OfTwo<number>): InfixOperator[] {
  return [
    infix('<->', [type, POINT, FLOAT8], measure),
    infix('<->', [POINT, type, FLOAT8], (a, b) => measure(b, a)),
  ];
}

function toOutline(isClosed: (datum: Shape) => boolean): OfTwo<number> {
  return (of, point) => distanceToSides(pointOf(point), sidesOf(pointsOf(of), isClosed(of)));
}

const isSame: OfTwo<boolean> = (a, b) => {
  const others = shapes.numbersOf(b);
  return shapes.numbersOf(a).every((number, i) => shapes.isNear(number, others[i] ?? NaN));
};

function sizeOf(box: Shape, axis: 'x' | 'y'): number {
  return pointOf(box, 0)[axis] - pointOf(box, 1)[axis];
}

const boxArea = (box: Shape): number =>
  checked(sizeOf(box, 'x') * sizeOf(box, 'y'), ...shapes.numbersOf(box));
const circleArea = (circle: Shape): number =>
  checked(radiusOf(circle) * radiusOf(circle) * Math.PI, radiusOf(circle));

function pathArea(path: Shape): number | null {
  if (!shapes.isClosedPath(path)) return null;
  const sides = sidesOf(pointsOf(path), true);
  return Math.abs(sides.reduce((sum, [a, b]) => sum + a.x * b.y - a.y * b.x, 0)) / 2;
}

function lengthOf(type: SqlType<Shape>, datum: Shape): number {
  const sides = sidesOf(pointsOf(datum), type === PATH && shapes.isClosedPath(datum));
  return sides.reduce((sum, [a, b]) => sum + distance(a, b), 0);
}

/** Boxes and circles are compared by their areas. */
function byArea(type: SqlType<Shape>, area: (datum: Shape) => number): InfixOperator[] {
  const types = [type, type, BOOL] as const;
  return [
    infix('=', types, (a, b) => shapes.isNear(area(a), area(b))),
    infix('<', types, (a, b) => isBelow(area(a), area(b))),
    infix('>', types, (a, b) => isBelow(area(b), area(a))),
    infix('<=', types, (a, b) => isUpTo(area(a), area(b))),
    infix('>=', types, (a, b) => isUpTo(area(b), area(a))),
  ];
}

const centerOf = (datum: Shape): Point => shapes.centerOf(pointsOf(datum));
const center = (datum: Shape): Shape => shapes.packPoints([centerOf(datum)]);
const countOf = (datum: Shape): number => pointsOf(datum).length;

function ofPoints(
  name: string,
  type: SqlType<Shape>,
  of: (points: Point[]) => Shape,
): FunctionEntry {
  return entry(name, [POINT, POINT], type, (a, b) => of([pointOf(a), pointOf(b)]));
}

/** Builds subscript support for a value with two parts, numbered 0 and 1. `pack` rebuilds the value from its parts. */
function pairSubscripts<Part extends Value>(
  type: SqlType<Shape>,
  part: SqlType<Part>,
  partsOf: (shape: Shape) => Part[],
  pack: (parts: Part[]) => Shape,
): Subscripts {
  return subscripts(
    [type, INT4, part],
    (shape, index) => partsOf(shape)[index] ?? null,
    (shape, index, given) => {
      if (index === null)
        throw new SqlError('22004', 'array subscript in assignment must not be null');
      if (shape === null || given === null) return shape;
      if (index !== 0 && index !== 1) throw new SqlError('2202E', 'array subscript out of range');
      return pack(partsOf(shape).with(index, given));
    },
  );
}

const packedPointsOf = (shape: Shape): Shape[] =>
  pointsOf(shape).map((at) => shapes.packPoints([at]));

export const GEOMETRY_GROUP: FunctionGroup = {
  subscripts: [
    pairSubscripts(POINT, FLOAT8, shapes.numbersOf, shapes.packNumbers),
    pairSubscripts(LSEG, POINT, packedPointsOf, (ends) =>
      shapes.packPoints(ends.flatMap(pointsOf)),
    ),
    pairSubscripts(BOX, POINT, packedPointsOf, (corners) =>
      shapes.packBox(corners.flatMap(pointsOf)),
    ),
  ],
  operators: [
    ...[POINT, BOX, POLYGON, CIRCLE].flatMap(positionOperators),
    ...Object.entries(ARITHMETIC).flatMap(movingOperators),
    ...[POINT, BOX, CIRCLE].map((type) => infix('~=', [type, type, BOOL], isSame)),
    ...byArea(BOX, boxArea),
    ...byArea(CIRCLE, circleArea),
    infix('=', [LSEG, LSEG, BOOL], isSame),
    ...[POINT, LSEG].map((type) => infix('<>', [type, type, BOOL], (a, b) => !isSame(a, b))),
    infix('?-', [POINT, POINT, BOOL], (a, b) => shapes.isNear(pointOf(a).y, pointOf(b).y)),
    infix('?|', [POINT, POINT, BOOL], (a, b) => shapes.isNear(pointOf(a).x, pointOf(b).x)),
    ...containing(BOX, POINT, (box, point) => toBox(box, point) === 0),
    ...containing(BOX, BOX, hasBox),
    ...containing(POLYGON, POINT, isInPolygon),
    ...containing(CIRCLE, POINT, (circle, point) => between(circle, point) <= radiusOf(circle)),
    ...containing(CIRCLE, CIRCLE, (a, b) => isUpTo(between(a, b), radiusOf(a) - radiusOf(b))),
    infix('&&', [BOX, BOX, BOOL], boxesOverlap),
    infix('&&', [CIRCLE, CIRCLE, BOOL], (a, b) => isUpTo(between(a, b), radiusOf(a) + radiusOf(b))),
    infix('<->', [POINT, POINT, FLOAT8], between),
    infix('<->', [BOX, BOX, FLOAT8], (a, b) => distance(centerOf(a), centerOf(b))),
    infix('<->', [CIRCLE, CIRCLE, FLOAT8], (a, b) => {
      return Math.max(0, between(a, b) - (radiusOf(a) + radiusOf(b)));
    }),
    ...distanceToPoint(BOX, toBox),
    ...distanceToPoint(CIRCLE, (a, point) => Math.max(0, between(a, point) - radiusOf(a))),
    ...distanceToPoint(
      LSEG,
      toOutline(() => false),
    ),
    ...distanceToPoint(PATH, toOutline(shapes.isClosedPath)),
    ...distanceToPoint(POLYGON, (a, point) =>
      isInPolygon(a, point) ? 0 : toOutline(() => true)(a, point),
    ),
  ],
  prefixOperators: [
    ...[BOX, LSEG, POLYGON, CIRCLE].map((type) => prefix('@@', [type, POINT], center)),
    ...[LSEG, PATH].map((type) => prefix('@-@', [type, FLOAT8], (of) => lengthOf(type, of))),
    ...[PATH, POLYGON].map((type) => prefix('#', [type, INT4], countOf)),
  ],
  functions: [
    entry('point', [FLOAT8, FLOAT8], POINT, (x, y) => shapes.packNumbers([x, y])),
    ofPoints('box', BOX, shapes.packBox),
    ofPoints('lseg', LSEG, shapes.packPoints),
    ofPoints('line', LINE, (points) => lineThrough(points, '22023')),
    entry('circle', [POINT, FLOAT8], CIRCLE, (at, radius) => {
      return shapes.packCircle({ center: pointOf(at), radius });
    }),
    entry('polygon', [INT4, CIRCLE], POLYGON, (count, circle) => {
      return circleAsPolygon(circle, count);
    }),
    entry('bound_box', [BOX, BOX], BOX, (a, b) => shapes.packBox([a, b].flatMap(pointsOf))),
    entry('slope', [POINT, POINT], FLOAT8, (one, other) => {
      const [a, b] = [pointOf(one), pointOf(other)];
      if (shapes.isNear(a.x, b.x)) return Infinity;
      return shapes.isNear(a.y, b.y) ? 0 : (a.y - b.y) / (a.x - b.x);
    }),
    entry('area', [BOX], FLOAT8, boxArea),
    entry('area', [CIRCLE], FLOAT8, circleArea),
    entry('area', [PATH], FLOAT8, pathArea),
    ...[BOX, CIRCLE].map((type) => entry('center', [type], POINT, center)),
    entry('diagonal', [BOX], LSEG, (box) => box),
    entry('width', [BOX], FLOAT8, (box) => sizeOf(box, 'x')),
    entry('height', [BOX], FLOAT8, (box) => sizeOf(box, 'y')),
    entry('radius', [CIRCLE], FLOAT8, radiusOf),
    entry('diameter', [CIRCLE], FLOAT8, (circle) => radiusOf(circle) * 2),
    ...[LSEG, PATH].map((type) => entry('length', [type], FLOAT8, (of) => lengthOf(type, of))),
    ...[PATH, POLYGON].map((type) => entry('npoints', [type], INT4, countOf)),
    entry('isclosed', [PATH], BOOL, shapes.isClosedPath),
    entry('isopen', [PATH], BOOL, (path) => !shapes.isClosedPath(path)),
    entry('pclose', [PATH], PATH, (path) => shapes.packPath(pointsOf(path), true)),
    entry('popen', [PATH], PATH, (path) => shapes.packPath(pointsOf(path), false)),
  ],
};

/**
 * Returns true if PostgreSQL may have a geometric operator that Quorate failed to resolve. The error then says "not
 * supported" instead of "does not exist".
 */
export function isUnsupportedGeometryOperator(symbol: string, types: readonly SqlType[]): boolean {
  if (symbol === '<@>' || !types.every((type) => categoryOf(type) === 'G')) return false;
  if (!/^[<>]?=?$/.test(symbol)) return true;
  return types.every(({ oid }) => [LSEG, LINE, PATH].some((type) => type.oid === oid));
}
