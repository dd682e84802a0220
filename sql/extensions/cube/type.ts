/** The type `cube`: a box or a point in up to 100 dimensions. A datum holds both corners, in the order given. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ReadContext } from '../../types/format-context.ts';
import { numbersOf, packNumbers, pairsOf } from '../../types/modules/shapes.ts';
import type { TypeModule } from '../../types/modules/type-module.ts';
import { formatFloat8 } from '../../types/numeric/float-format.ts';
import { FLOAT8 } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';
import { extensionType } from '../extension.ts';

export const DIMENSIONS_MAX = 100;
export const TOO_MANY_DIMENSIONS = `A cube cannot have more than ${DIMENSIONS_MAX} dimensions.`;
/** The flag in the binary header that says that only one corner follows. */
const POINT_BIT = 0x8000_0000;

/** The coordinates of the two corners in one dimension. */
export type Side = readonly [number, number];

export function cubeOf(sides: readonly Side[]): Uint8Array {
  return packNumbers(sides.flat());
}

export function cubeOfCorners(first: readonly number[], second = first): Uint8Array {
  return cubeOf(first.map((value, i) => [value, second[i] ?? value]));
}

export function sidesOf(cube: Uint8Array): Side[] {
  return pairsOf(numbersOf(cube)).map(({ x, y }) => [x, y]);
}

/** Returns the sides with the lower coordinate first. */
export function boundsOf(cube: Uint8Array): Side[] {
  return sidesOf(cube).map(([a, b]) => (a > b ? [b, a] : [a, b]));
}

export function isPoint(cube: Uint8Array): boolean {
  return sidesOf(cube).every(([a, b]) => a === b || Object.is(a, b));
}

function cornersOf(cube: Uint8Array): number[][] {
  const sides = sidesOf(cube);
  const first = sides.map(([a]) => a);
  return isPoint(cube) ? [first] : [first, sides.map(([, b]) => b)];
}

const TOKEN = /([+-]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?|inf(?:inity)?)|nan)|[^ \t-\r]/gi;
/** The valid outlines of a literal. `L` is a list of numbers, and `P` such a list in parentheses. */
const OUTLINES = ['L', 'P', 'P,P', '[P,P]'];

function read(text: string, ctx: ReadContext): Uint8Array {
  const invalid = (detail: string): SqlError =>
    new SqlError(SQLSTATE.INVALID_TEXT_REPRESENTATION, 'invalid input syntax for cube', { detail });
  const [first, second]: [string[], string[]] = [[], []];
  let marks = '';
  for (const [token, number] of text.matchAll(TOKEN)) {
    if (number !== undefined) (marks.includes(')') ? second : first).push(number);
    marks += number !== undefined ? 'n' : '[(,)]'.includes(token) ? token : '?';
    if (first.length > DIMENSIONS_MAX) throw invalid(TOO_MANY_DIMENSIONS);
    if (marks.length > 5 * DIMENSIONS_MAX) break;
  }
  const outline = marks.replaceAll(/n(,n)*/g, 'L').replaceAll(/\(L?\)/g, 'P');
  if (!OUTLINES.includes(outline))
    throw invalid('Expected one or two points, such as (1, 2),(3, 4).');
  if (outline.length > 1 && first.length !== second.length)
    throw invalid(`Different point dimensions in (${first.join()}) and (${second.join()}).`);
  const numberOf = (word: string): number => decodeText(FLOAT8, word, ctx) as number;
  return cubeOfCorners(first.map(numberOf), second.map(numberOf));
}

/**
 * Orders by the lower bounds, the upper bounds and the number of dimensions. Missing coordinates count as zero, so
 * zeros are omitted. Each other coordinate follows a byte that orders it against the zero that another cube has there.
 */
function sortKey(cube: Uint8Array): Uint8Array {
  const bounds = boundsOf(cube);
  const bytes: number[] = [];
  const magnitude = Buffer.alloc(8);
  for (const corner of [0, 1] as const) {
    for (const [i, { [corner]: value }] of bounds.entries()) {
      if (value === 0) continue;
      magnitude.writeDoubleBE(Math.abs(value));
      if (Number.isNaN(value)) magnitude.fill(255);
      for (const byte of [255 - i, ...magnitude]) bytes.push(value < 0 ? 255 - byte : byte);
    }
    bytes.push(128);
  }
  return Buffer.from([...bytes, bounds.length]);
}

export const CUBE_TYPE: TypeModule<Uint8Array> = {
  ...extensionType<Uint8Array>('cube', 7),
  category: 'U',
  alignment: 'd',
  representation: 'bytea',
  order: { sortKey },
  read,
  print: (cube, { extraFloatDigits }) =>
    cornersOf(cube)
      .map((corner) => `(${corner.map((each) => formatFloat8(each, extraFloatDigits)).join(', ')})`)
      .join(),
  receive(input) {
    const header = input.i32();
    const length = header & ~POINT_BIT;
    if (length > DIMENSIONS_MAX)
      throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'cube dimension is too large', {
        detail: TOO_MANY_DIMENSIONS,
      });
    const corner = (): number[] => Array.from({ length }, () => input.f64());
    return cubeOfCorners(corner(), header === length ? corner() : undefined);
  },
  send(cube, writer) {
    writer.u32(sidesOf(cube).length + (isPoint(cube) ? POINT_BIT : 0));
    for (const value of cornersOf(cube).flat()) writer.f64(value);
  },
};

export const CUBE = CUBE_TYPE.type;
