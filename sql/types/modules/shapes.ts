/**
 * Datums of the geometric types. A datum is the binary wire format, with the coordinates as float8. A polygon starts
 * with its point count. A path starts with an is-closed byte and its point count.
 */
import { asBuffer } from '../../../base/bytes.ts';
import type { Datum } from '../datum.ts';
import { withRecentResults } from '../recent-values.ts';

export interface Point {
  readonly x: number;
  readonly y: number;
}

interface Circle {
  readonly center: Point;
  readonly radius: number;
}

/** Number of header bytes before the coordinates. */
const HEADER_BYTES = { polygon: 4, path: 5 } as const;

export function packNumbers(numbers: readonly number[], head = 0): Buffer {
  const bytes = Buffer.alloc(head + numbers.length * 8);
  numbers.forEach((number, i) => bytes.writeDoubleBE(number, head + i * 8));
  return bytes;
}

export function numbersOf(datum: Datum): number[] {
  const bytes = asBuffer(datum as Uint8Array);
  const numbers: number[] = [];
  for (let at = bytes.length % 8; at < bytes.length; at += 8) numbers.push(bytes.readDoubleBE(at));
  return numbers;
}

export function pairsOf(numbers: readonly number[]): Point[] {
  const points: Point[] = [];
  for (let i = 1; i < numbers.length; i += 2)
    points.push({ x: numbers[i - 1] ?? NaN, y: numbers[i] ?? NaN });
  return points;
}

/**
 * Returns the points of any shape except a line. A box gives its upper right and lower left corners, and a circle gives
 * its center.
 */
export function pointsOf(datum: Datum): Point[] {
  return decodedPoints(datum as Uint8Array).slice();
}

const decodedPoints = withRecentResults((bytes: Uint8Array) => pairsOf(numbersOf(bytes)));

export function pointOf(datum: Datum, place = 0): Point {
  return pointsOf(datum)[place] ?? { x: NaN, y: NaN };
}

export function circleOf(datum: Datum): Circle {
  return { center: pointOf(datum), radius: numbersOf(datum)[2] ?? NaN };
}

/** Packs points into a datum. Without a header, one point is a `point` and two are an `lseg`. */
export function packPoints(points: readonly Point[], head = 0): Buffer {
  return packNumbers(
    points.flatMap(({ x, y }) => [x, y]),
    head,
  );
}

/** Returns the upper right and the lower left corner of the points' bounding box. */
export function boundsOf(points: readonly Point[]): readonly [high: Point, low: Point] {
  return [
    points.reduce((a, b) => ({ x: Math.max(a.x, b.x), y: Math.max(a.y, b.y) })),
    points.reduce((a, b) => ({ x: Math.min(a.x, b.x), y: Math.min(a.y, b.y) })),
  ];
}

/** Returns the bounding box of the points. */
export function packBox(points: readonly Point[]): Buffer {
  return packPoints(boundsOf(points));
}

export function packPolygon(points: readonly Point[]): Buffer {
  const bytes = packPoints(points, HEADER_BYTES.polygon);
  bytes.writeInt32BE(points.length);
  return bytes;
}

export function packPath(points: readonly Point[], isClosed: boolean): Buffer {
  const bytes = packPoints(points, HEADER_BYTES.path);
  bytes.writeUInt8(Number(isClosed));
  bytes.writeInt32BE(points.length, 1);
  return bytes;
}

export function packCircle({ center, radius }: Circle): Buffer {
  return packNumbers([center.x, center.y, radius]);
}

export function isClosedPath(datum: Datum): boolean {
  return (datum as Uint8Array)[0] === 1;
}

/** Coordinates that differ by at most this much are considered equal. */
export const EPSILON = 1e-6;

export function isNear(a: number, b: number): boolean {
  return a === b || Math.abs(a - b) <= EPSILON;
}

export function isSamePoint(a: Point, b: Point): boolean {
  return isNear(a.x, b.x) && isNear(a.y, b.y);
}

/**
 * Returns the distance between two points. It divides by the longer side first, so that it rounds exactly as PostgreSQL
 * does.
 */
export function distance(a: Point, b: Point): number {
  const [dx, dy] = [Math.abs(a.x - b.x), Math.abs(a.y - b.y)];
  const [long, short] = [Math.max(dx, dy), Math.min(dx, dy)];
  if (short === 0 || long === Infinity) return long;
  return long * Math.sqrt(1 + (short / long) * (short / long));
}

export function centerOf(points: readonly Point[]): Point {
  const sum = points.reduce((a, b) => ({ x: a.x + b.x, y: a.y + b.y }));
  return { x: sum.x / points.length, y: sum.y / points.length };
}

/** Returns the corners of a box, clockwise from the lower left. */
export function cornersOf(box: Datum): Point[] {
  const [high, low] = [pointOf(box, 0), pointOf(box, 1)];
  return [low, { x: low.x, y: high.y }, high, { x: high.x, y: low.y }];
}

/** Returns the line through two distinct points. */
export function packLine(a: Point, b: Point): Buffer {
  if (isNear(a.x, b.x)) return packNumbers([-1, 0, a.x]);
  if (isNear(a.y, b.y)) return packNumbers([0, -1, a.y]);
  const slope = (a.y - b.y) / (a.x - b.x);
  return packNumbers([slope, -1, a.y - slope * a.x + 0]);
}

export function polygonOfCircle(circle: Datum, count: number): Buffer {
  const { center, radius } = circleOf(circle);
  const step = (2 * Math.PI) / count;
  const points = Array.from({ length: count }, (_, i) => {
    return { x: center.x - radius * Math.cos(i * step), y: center.y + radius * Math.sin(i * step) };
  });
  return packPolygon(points);
}
