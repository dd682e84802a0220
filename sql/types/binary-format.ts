/**
 * The binary wire format of all types. Scalar types have it in their modules, and this file adds arrays, ranges and
 * rows. A value that is too short throws 08P01. A value that is too long or malformed throws 22P03.
 */
import type { ByteWriter } from '../../base/bytes.ts';
import { notSupported } from '../errors/sql-error.ts';
import {
  decodeBinaryArray,
  decodeBinaryRecord,
  encodeBinaryArray,
  encodeBinaryRecord,
} from './arrays/array-binary.ts';
import { BinaryInput } from './binary-input.ts';
import type { ArrayValue, Datum } from './datum.ts';
import { moduleOf } from './modules/all-modules.ts';
import type { BinaryFormat } from './modules/type-module.ts';
import { decodeBinaryRange, encodeBinaryRange } from './ranges/range-binary.ts';
import { unmixed } from './records/mixed-records.ts';
import { boundTypeOf, elementOf, fieldsOf } from './sql-type.ts';
import type { SqlType } from './sql-type.ts';
import { UTF8 } from './text/encoding.ts';
import type { TextEncoding } from './text/encoding.ts';
import { fetched } from './unfetched-value.ts';

/** Decodes a binary value, given without its length word. Strings use `encoding`. */
export function decodeBinary(type: SqlType, value: Uint8Array, encoding = UTF8): Datum {
  return receiveWith(binaryFormatOf(type), type, value, encoding);
}

/** Returns `decodeBinary` specialized for one type. */
export function binaryDecoderFor(
  type: SqlType,
  encoding: TextEncoding,
): (value: Uint8Array) => Datum {
  const format = binaryFormatOf(type);
  return (value) => receiveWith(format, type, value, encoding);
}

/** Appends the binary form of a non-null datum, without its length word. Strings are written in `encoding`. */
export function encodeBinary(
  type: SqlType,
  datum: Datum,
  writer: ByteWriter,
  encoding = UTF8,
): void {
  binaryFormatOf(type).send(fetched(datum), writer, encoding.encode, type);
}

/** Returns `encodeBinary` specialized for one type. */
export function binaryEncoderFor(
  type: SqlType,
): (datum: Datum, writer: ByteWriter, encoding: TextEncoding) => void {
  const { send } = binaryFormatOf(type);
  return (datum, writer, encoding) => send(fetched(datum), writer, encoding.encode, type);
}

function receiveWith(
  format: BinaryFormat,
  type: SqlType,
  value: Uint8Array,
  encoding: TextEncoding,
): Datum {
  const input = new BinaryInput(value, encoding);
  const datum = format.receive(input, type);
  input.end();
  if (type.modifier < 0 || format.modifier === undefined) return datum;
  return format.modifier.fit(datum, type.modifier, false);
}

function binaryFormatOf(type: SqlType): BinaryFormat {
  switch (type.name) {
    case 'array':
    case 'int2vector':
    case 'oidvector':
      return ARRAY;
    case 'range':
    case 'multirange':
      return RANGE;
    case 'record':
      return ROW;
    default:
      return moduleOf(type);
  }
}

const ARRAY: BinaryFormat<ArrayValue> = {
  receive(input, type) {
    const element = elementOf(type);
    return decodeBinaryArray(input.bytes(), element, binaryDecoderFor(element, input.encoding));
  },
  send(array, writer, encode, type) {
    const element = elementOf(type);
    const { send } = binaryFormatOf(element);
    encodeBinaryArray(array, element, writer, (part) => send(part, writer, encode, element));
  },
};

const RANGE: BinaryFormat = {
  receive: (input, type) =>
    decodeBinaryRange(type, input.bytes(), binaryDecoderFor(boundTypeOf(type), input.encoding)),
  send(range, writer, encode, type) {
    const bound = boundTypeOf(type);
    const { send } = binaryFormatOf(bound);
    encodeBinaryRange(type, range, writer, (part) => send(part, writer, encode, bound));
  },
};

const ROW: BinaryFormat = {
  receive(input, type) {
    if (type.relation === undefined) {
      throw notSupported('input of anonymous composite types is not implemented');
    }
    return decodeBinaryRecord(input.bytes(), fieldsOf(type), (field, part) =>
      decodeBinary(field, part, input.encoding),
    );
  },
  send(datum, writer, encode, type) {
    const row = unmixed(type, datum);
    encodeBinaryRecord(fieldsOf(row.type), row.value as ArrayValue, writer, (field, part) => {
      binaryFormatOf(field).send(part, writer, encode, field);
    });
  },
};
