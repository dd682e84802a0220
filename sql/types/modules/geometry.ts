/**
 * Text formats, binary formats and casts of the geometric types. shapes.ts defines their datums. None of these types
 * has a sort order.
 */
import { SqlError, invalidTextRepresentation, notSupported } from '../../errors/sql-error.ts';
import type { BinaryInput } from '../binary-input.ts';
import type { Datum } from '../datum.ts';
import { formatFloat8 } from '../numeric/float-format.ts';
import type { FormatContext } from '../format-context.ts';
import * as shapes from './shapes.ts';
import type { Point } from './shapes.ts';
import { moduleType } from './type-module.ts';
import type { ModuleCast, TypeModule } from './type-module.ts';

const NUMBERS = /[+-]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?|inf(?:inity)?|nan)/gi;
/** Patterns for the outline of a literal, in which `P` stands for a point with or without parentheses. */
const POINTS = /^(P(,P)*|\(P(,P)*\))$/;
const POINTS_OR_OPEN = /^(P(,P)*|\(P(,P)*\)|\[P(,P)*\])$/;

const TEXT_LENGTH_MAX = 1 << 24;

/**
 * Returns the numbers in a geometric literal. The literal's outline, with `n` for a number and `P` for a point, must
 * match `form`.
 */
function readNumbers(name: string, text: string, form: RegExp, count?: number): number[] {
  if (text.length > TEXT_LENGTH_MAX)
    throw new SqlError('54000', `text is too long for type ${name}`);
  const written = text.match(NUMBERS) ?? [];
  const marks = text.replace(/[^\s()[\]{}<>,]+/g, (word) =>
    word.match(NUMBERS)?.[0] === word ? 'n' : '?',
  );
  const outline = marks.replace(/\s+/g, '').replace(/\(n,n\)|n,n/g, 'P');
  if (!form.test(outline) || written.length !== (count ?? written.length)) {
    throw invalidTextRepresentation(name, text);
  }
  return written.map((word) => {
    const value = Number(word.replace(/inf.*/i, 'Infinity'));
    if (Number.isFinite(value) || /n/i.test(word)) return value;
    throw new SqlError('22003', `"${word}" is out of range for type double precision`);
  });
}

function readPoints(name: string, text: string, form: RegExp, count?: number): Point[] {
  return shapes.pairsOf(readNumbers(name, text, form, count === undefined ? count : count * 2));
}

function printNumbers(datum: Datum, ctx: FormatContext): string[] {
  return shapes.numbersOf(datum).map((number) => formatFloat8(number, ctx.extraFloatDigits));
}

function printPoints(datum: Datum, ctx: FormatContext): string {
  const shown = (number: number): string => formatFloat8(number, ctx.extraFloatDigits);
  return shapes
    .pointsOf(datum)
    .map(({ x, y }) => `(${shown(x)},${shown(y)})`)
    .join();
}

function receivePoints(name: string, input: BinaryInput): Point[] {
  const count = input.i32();
  if (count > 0) return shapes.pointsOf(input.bytes(count * 16));
  throw new SqlError('22P03', `invalid number of points in external "${name}" value`);
}

function checkedLine(datum: Uint8Array, code: '22P02' | '22P03'): Uint8Array {
  const [a = 0, b = 0] = shapes.numbersOf(datum);
  if (!shapes.isNear(a, 0) || !shapes.isNear(b, 0)) return datum;
  throw new SqlError(code, 'invalid line specification: A and B cannot both be zero');
}

export function lineThrough(points: readonly Point[], code: '22P02' | '22023'): Uint8Array {
  const [a, b] = points;
  if (a !== undefined && b !== undefined && !shapes.isSamePoint(a, b)) return shapes.packLine(a, b);
  throw new SqlError(code, 'invalid line specification: must be two distinct points');
}

export function circleAsPolygon(circle: Datum, count: number): Uint8Array {
  if (shapes.isNear(shapes.circleOf(circle).radius, 0)) {
    throw notSupported('cannot convert circle with radius zero to polygon');
  }
  if (count < 2) throw new SqlError('22023', 'must request at least 2 points');
  if (count > POINTS_MAX) throw new SqlError('54000', 'too many points requested');
  return shapes.polygonOfCircle(circle, count);
}

const POINTS_MAX = 1_000_000;

function circleAround(points: readonly Point[]): Datum {
  const center = shapes.centerOf(points);
  const sum = points.reduce((all, point) => all + shapes.distance(point, center), 0);
  return shapes.packCircle({ center, radius: sum / points.length });
}

function boxInCircle(circle: Datum): Datum {
  const { center, radius } = shapes.circleOf(circle);
  const half = radius / Math.SQRT2;
  return shapes.packNumbers([center.x + half, center.y + half, center.x - half, center.y - half]);
}

function pathAsPolygon(path: Datum): Datum {
  if (shapes.isClosedPath(path)) return shapes.packPolygon(shapes.pointsOf(path));
  throw new SqlError('22023', 'open path cannot be converted to polygon');
}

const center = (datum: Datum): Datum =>
  shapes.packPoints([shapes.centerOf(shapes.pointsOf(datum))]);
const around = (datum: Datum): Datum => shapes.packBox(shapes.pointsOf(datum));

const CASTS = (
  [
    ['point', 'box', 'assignment', around],
    ['lseg', 'point', 'explicit', center],
    ['path', 'polygon', 'assignment', pathAsPolygon],
    ['box', 'point', 'explicit', center],
    ['box', 'lseg', 'explicit', (box: Datum) => box],
    ['box', 'polygon', 'assignment', (box: Datum) => shapes.packPolygon(shapes.cornersOf(box))],
    ['box', 'circle', 'explicit', (box: Datum) => circleAround(shapes.pointsOf(box))],
    ['polygon', 'point', 'explicit', center],
    ['polygon', 'path', 'assignment', (of: Datum) => shapes.packPath(shapes.pointsOf(of), true)],
    ['polygon', 'box', 'explicit', around],
    ['polygon', 'circle', 'explicit', (of: Datum) => circleAround(shapes.pointsOf(of))],
    ['circle', 'point', 'explicit', center],
    ['circle', 'box', 'explicit', boxInCircle],
    ['circle', 'polygon', 'explicit', (circle: Datum) => circleAsPolygon(circle, 12)],
  ] as const
).map(([from, to, context, convert]): ModuleCast => ({ from, to, context, convert }));

type Shape = TypeModule<Uint8Array>;

function shape(
  name: string,
  [oid, arrayOid, length]: readonly [number, number, number],
  own: Pick<Shape, 'read' | 'print'> & Partial<Shape>,
): Shape {
  return {
    type: moduleType(oid),
    arrayOid,
    name,
    length,
    category: 'G',
    representation: 'bytea',
    order: 'none',
    casts: CASTS.filter(({ from }) => from === name),
    receive: (input) => Buffer.from(input.bytes(length)),
    send: (datum, writer) => writer.raw(datum),
    ...own,
  };
}

const SHAPES = {
  point: shape('point', [600, 1017, 16], {
    read: (text) => shapes.packPoints(readPoints('point', text, /^P$/)),
    print: printPoints,
  }),
  lseg: shape('lseg', [601, 1018, 32], {
    read: (text) => shapes.packPoints(readPoints('lseg', text, POINTS_OR_OPEN, 2)),
    print: (datum, ctx) => `[${printPoints(datum, ctx)}]`,
  }),
  path: shape('path', [602, 1019, -1], {
    read: (text) => shapes.packPath(readPoints('path', text, POINTS_OR_OPEN), !text.includes('[')),
    print(datum, ctx) {
      const points = printPoints(datum, ctx);
      return shapes.isClosedPath(datum) ? `(${points})` : `[${points}]`;
    },
    receive(input) {
      const isClosed = input.u8() !== 0;
      return shapes.packPath(receivePoints('path', input), isClosed);
    },
  }),
  box: shape('box', [603, 1020, 32], {
    delimiter: ';',
    read: (text) => shapes.packBox(readPoints('box', text, POINTS, 2)),
    print: printPoints,
    receive: (input) => shapes.packBox(shapes.pointsOf(input.bytes(32))),
  }),
  polygon: shape('polygon', [604, 1027, -1], {
    read: (text) => shapes.packPolygon(readPoints('polygon', text, POINTS)),
    print: (datum, ctx) => `(${printPoints(datum, ctx)})`,
    receive: (input) => shapes.packPolygon(receivePoints('polygon', input)),
  }),
  line: shape('line', [628, 629, 24], {
    read(text) {
      if (!text.includes('{'))
        return lineThrough(readPoints('line', text, POINTS_OR_OPEN, 2), '22P02');
      return checkedLine(shapes.packNumbers(readNumbers('line', text, /^\{P,n\}$/)), '22P02');
    },
    print: (datum, ctx) => `{${printNumbers(datum, ctx).join()}}`,
    receive: (input) => checkedLine(Buffer.from(input.bytes(24)), '22P03'),
  }),
  circle: shape('circle', [718, 719, 24], {
    read(text) {
      const numbers = readNumbers('circle', text, /^(P,?n|<P,?n>|\(P,?n\))$/);
      if ((numbers[2] ?? 0) < 0) throw invalidTextRepresentation('circle', text);
      return shapes.packNumbers(numbers);
    },
    print: (datum, ctx) => `<${printPoints(datum, ctx)},${printNumbers(datum, ctx)[2] ?? ''}>`,
    receive(input) {
      const datum = Buffer.from(input.bytes(24));
      if (!(shapes.circleOf(datum).radius < 0)) return datum;
      throw new SqlError('22P03', 'invalid radius in external "circle" value');
    },
  }),
};

export const GEOMETRIC_TYPES = Object.values(SHAPES);
export const POINT = SHAPES.point.type;
export const LSEG = SHAPES.lseg.type;
export const PATH = SHAPES.path.type;
export const BOX = SHAPES.box.type;
export const POLYGON = SHAPES.polygon.type;
export const LINE = SHAPES.line.type;
export const CIRCLE = SHAPES.circle.type;
