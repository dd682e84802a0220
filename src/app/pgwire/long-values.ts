/**
 * Encodes long text, array and jsonb values in chunks before their row is written, so that the encoding can yield to
 * the event loop.
 */
import type { Work } from '../../../base/work.ts';
import { inParts } from '../../../base/work.ts';
import { ByteWriter } from '../../../base/bytes.ts';
import { writeArrayElements, writeArrayHeader } from '../../../sql/types/arrays/array-binary.ts';
import { encodeElements } from '../../../sql/types/arrays/array-text.ts';
import { JSONB_VERSION } from '../../../sql/types/modules/json-types.ts';
import { encodeBinary } from '../../../sql/types/binary-format.ts';
import type { ArrayValue, Datum } from '../../../sql/types/datum.ts';
import type { TextEncoding } from '../../../sql/types/text/encoding.ts';
import type { FormatContext } from '../../../sql/types/format-context.ts';
import { JsonbNode } from '../../../sql/types/json/jsonb-node.ts';
import { jsonbTextParts } from '../../../sql/types/json/jsonb-text.ts';
import type { SqlType } from '../../../sql/types/sql-type.ts';
import { elementOf } from '../../../sql/types/sql-type.ts';
import { encodeText } from '../../../sql/types/text-format.ts';
import { delimiterOf } from '../../../sql/types/type-registry.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface ValueForm {
  readonly type: SqlType;
  readonly isBinary: boolean;
  readonly ctx: FormatContext;
}

/** An encoded value as a sequence of chunks. */
export type Pieces = readonly Uint8Array[];

const LONG_ELEMENTS = threshold('long-values.LONG_ELEMENTS', 1000, 0);
/**
 * A value is long above this length, in bytes for jsonb and in characters for text. It is also the size of a text
 * chunk.
 */
const LONG_LENGTH = threshold('long-values.LONG_LENGTH', 32 * 1024, 2);
/** Cost of encoding one chunk of text, expressed in rows, for deciding when to yield. */
const PIECE_ROWS = 64;

export function mayBeLong({ name }: SqlType): boolean {
  return name === 'array' || name === 'jsonb' || name === 'json' || name === 'text';
}

/** Checks whether a value should be encoded in chunks. Its type must satisfy `mayBeLong`. */
export function isLong({ type, isBinary }: ValueForm, value: Datum): boolean {
  if (value === null) return false;
  if (type.name !== 'array') return (value as string | Uint8Array).length > LONG_LENGTH.value;
  const { elements, lowerBounds } = value as ArrayValue;
  const isList = lowerBounds.length === 1 && lowerBounds[0] === 1;
  return elements.length > LONG_ELEMENTS.value && (isList || isBinary);
}

/** Encodes a value in chunks, yielding after each. The value must satisfy `isLong`. */
export function* piecesOf(form: ValueForm, value: Datum, encoding: TextEncoding): Work<Pieces> {
  const { type, isBinary } = form;
  if (type.name === 'array') return yield* arrayPieces(form, value as ArrayValue, encoding);
  const isJsonb = type.name === 'jsonb';
  const pieces: Uint8Array[] = isJsonb && isBinary ? [Uint8Array.of(JSONB_VERSION)] : [];
  for (const text of isJsonb ? jsonbTextParts(JsonbNode.of(value)) : textParts(value as string)) {
    pieces.push(encoding.encode(text));
    yield PIECE_ROWS;
  }
  return pieces;
}

function* textParts(text: string): Iterable<string> {
  for (let from = 0; from < text.length;) {
    const isInPair = (text.codePointAt(from + LONG_LENGTH.value - 1) ?? 0) > 0xffff;
    const to = from + LONG_LENGTH.value + (isInPair ? 1 : 0);
    yield text.slice(from, to);
    from = to;
  }
}

function* arrayPieces(
  { type, isBinary, ctx }: ValueForm,
  array: ArrayValue,
  encoding: TextEncoding,
): Work<Pieces> {
  const element = elementOf(type);
  const delimiter = delimiterOf(element);
  const { elements } = array;
  const pieces: Uint8Array[] = [];
  const out = new ByteWriter();
  if (isBinary) writeArrayHeader(array, element, out);
  yield* inParts(elements.length, (from, to) => {
    const some = elements.slice(from, to);
    if (isBinary) {
      writeArrayElements(some, out, (each) => encodeBinary(element, each, out, encoding));
    } else {
      const text = encodeElements(some, (each) => encodeText(element, each, ctx), delimiter);
      out.raw(
        encoding.encode(
          `${from === 0 ? '{' : delimiter}${text}${to === elements.length ? '}' : ''}`,
        ),
      );
    }
    pieces.push(out.copy());
    out.reset();
  });
  return pieces;
}
