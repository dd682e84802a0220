/**
 * The text format of all types, used for literals, text parameters, COPY and text result columns. Scalar types have it
 * in their modules, and this file adds arrays, ranges and rows. Errors have PostgreSQL's codes and wording.
 */
import { requireHeap } from '../errors/out-of-memory.ts';
import { notSupported } from '../errors/sql-error.ts';
import { decodeArray, decodeVector, encodeArray, encodeVector } from './arrays/array-text.ts';
import { listArray } from './arrays/array.ts';
import type { ArrayValue, Datum } from './datum.ts';
import type { FormatContext, ReadContext } from './format-context.ts';
import { MODULES_BY_OID, moduleOf } from './modules/all-modules.ts';
import type { TextFormat } from './modules/type-module.ts';
import { decodeRange, encodeRange } from './ranges/range-text.ts';
import { unmixed } from './records/mixed-records.ts';
import { decodeRecord, encodeRecord } from './records/record-text.ts';
import { boundTypeOf, elementOf, fieldsOf, isScalarType } from './sql-type.ts';
import type { SqlType } from './sql-type.ts';
import { delimiterOf } from './type-registry.ts';
import { fetched } from './unfetched-value.ts';
import { threshold } from '../../base/thresholds.ts';

/** Heap bytes to reserve per character of input that may be parsed into many elements. */
const PARSING_BYTES = 24;
const LONG_INPUT_LENGTH = threshold('text-format.LONG_INPUT_LENGTH', 1 << 16, 4);

/**
 * Parses the text form of a value, such as a literal, a text parameter or a COPY field. The type modifier applies as in
 * an assignment: a string that is too long for `varchar(n)` throws 22001 unless the excess is all spaces.
 */
export function decodeText(type: SqlType, text: string, ctx: ReadContext): Datum {
  const module = MODULES_BY_OID.get(type.oid);
  // An anonymous record has the OID of a pseudo-type, but not its format.
  const format = module?.type.name === type.name ? module : textFormatOf(type);
  if (text.length > LONG_INPUT_LENGTH.value) requireHeapToParse(type, text);
  const datum = format.read(text, ctx, type);
  if (type.modifier < 0 || format.modifier === undefined) return datum;
  return format.modifier.fit(datum, type.modifier, false);
}

/** Returns `decodeText` specialized for one type. With `isExplicit`, the modifier applies as in an explicit cast. */
export function textDecoderFor(
  type: SqlType,
  isExplicit = false,
): (text: string, ctx: ReadContext) => Datum {
  const format = textFormatOf(type);
  const { read } = format;
  const modifier = type.modifier < 0 ? undefined : format.modifier;
  return (text, ctx) => {
    if (text.length > LONG_INPUT_LENGTH.value) requireHeapToParse(type, text);
    const datum = read(text, ctx, type);
    return modifier === undefined ? datum : modifier.fit(datum, type.modifier, isExplicit);
  };
}

/** Returns the text form of a non-null datum. */
export function encodeText(type: SqlType, datum: Datum, ctx: FormatContext): string {
  return textFormatOf(type).print(fetched(datum), ctx, type);
}

/** Returns `encodeText` specialized for one type. */
export function textEncoderFor(type: SqlType): (datum: Datum, ctx: FormatContext) => string {
  const { print } = textFormatOf(type);
  return (datum, ctx) => print(fetched(datum), ctx, type);
}

/** Returns whether both formats of a value are the datum itself, which is a string. */
export function isPlainString(type: SqlType): boolean {
  return isScalarType(type) && moduleOf(type).isPlainString === true;
}

function requireHeapToParse(type: SqlType, text: string): void {
  // The JSON parser checks the heap itself as it finds more elements.
  const isCopied = isPlainString(type) || ['bytea', 'json', 'jsonb'].includes(type.name);
  if (!isCopied) requireHeap(text.length * PARSING_BYTES);
}

function textFormatOf(type: SqlType): TextFormat {
  switch (type.name) {
    case 'array':
      return ARRAY;
    case 'int2vector':
    case 'oidvector':
      return VECTOR;
    case 'range':
    case 'multirange':
      return RANGE;
    case 'record':
      return ROW;
    default:
      return moduleOf(type);
  }
}

const ARRAY: TextFormat<ArrayValue> = {
  read(text, ctx, type) {
    const element = elementOf(type);
    const decode = textDecoderFor(element);
    return decodeArray(text, (part) => decode(part, ctx), delimiterOf(element));
  },
  print(array, ctx, type) {
    const element = elementOf(type);
    const { print } = textFormatOf(element);
    return encodeArray(array, (part) => print(part, ctx, element), delimiterOf(element));
  },
};

const VECTOR: TextFormat<ArrayValue> = {
  read: (text, ctx, type) => decodeVector(text, (part) => decodeText(elementOf(type), part, ctx)),
  print: (vector, ctx, type) =>
    encodeVector(vector, (part) => encodeText(elementOf(type), part, ctx)),
};

const RANGE: TextFormat = {
  read: (text, ctx, type) =>
    decodeRange(type, text, (bound) => decodeText(boundTypeOf(type), bound, ctx)),
  print: (range, ctx, type) =>
    encodeRange(type, range, (bound) => encodeText(boundTypeOf(type), bound, ctx)),
};

const ROW: TextFormat = {
  read(text, ctx, type) {
    if (type.relation === undefined) {
      throw notSupported('input of anonymous composite types is not implemented');
    }
    const fields = fieldsOf(type);
    const texts = decodeRecord(text, fields.length);
    return listArray(
      fields.map((field, i) => {
        const part = texts[i] ?? null;
        return part === null ? null : decodeText(field.type, part, ctx);
      }),
    );
  },
  print(datum, ctx, type) {
    const row = unmixed(type, datum);
    const { elements } = row.value as ArrayValue;
    return encodeRecord(
      fieldsOf(row.type).map((field, i) => {
        const value = elements[i] ?? null;
        return value === null ? null : encodeText(field.type, value, ctx);
      }),
    );
  },
};
