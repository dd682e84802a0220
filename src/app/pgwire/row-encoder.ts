/**
 * Encodes DataRow messages directly into the output buffer, with each value in the format that the client requested. A
 * column's encoding function is chosen once per result, not once per row.
 */
import { ByteWriter } from '../../../base/bytes.ts';
import type { Work } from '../../../base/work.ts';
import { binaryEncoderFor } from '../../../sql/types/binary-format.ts';
import type { Datum } from '../../../sql/types/datum.ts';
import type { TextEncoding } from '../../../sql/types/text/encoding.ts';
import type { FormatContext } from '../../../sql/types/format-context.ts';
import type { SqlType } from '../../../sql/types/sql-type.ts';
import { isPlainString, textEncoderFor } from '../../../sql/types/text-format.ts';
import type { BackendEncoder } from './backend-encoder.ts';
import { formatOf } from './backend-encoder.ts';
import type { Pieces, ValueForm } from './long-values.ts';
import { isLong, mayBeLong, piecesOf } from './long-values.ts';

type WriteValue = (out: BackendEncoder, value: Exclude<Datum, null>) => void;

/** Long values that are already encoded, by column index. */
export type Encoded = readonly (Pieces | undefined)[];

export class RowEncoder {
  readonly #writers: readonly WriteValue[];
  /** The columns whose values may be long. */
  readonly #long: readonly (ValueForm & { readonly slot: number })[];

  readonly #ctx: FormatContext;

  /** Returns an encoder for the columns. It is cached by the identity of `columns`, which a cached plan reuses. */
  static of(
    columns: readonly { readonly type: SqlType }[],
    formats: readonly number[],
    ctx: FormatContext,
  ): RowEncoder {
    if (formats.length > 1) return new RowEncoder(columns, formats, ctx);
    const known = encoders[formats[0] === 1 ? 1 : 0];
    let encoder = known.get(columns);
    if (encoder === undefined || encoder.#ctx !== ctx) {
      encoder = new RowEncoder(columns, formats, ctx);
      known.set(columns, encoder);
    }
    return encoder;
  }

  private constructor(
    columns: readonly { readonly type: SqlType }[],
    formats: readonly number[],
    ctx: FormatContext,
  ) {
    this.#ctx = ctx;
    this.#writers = columns.map(({ type }, i) => writerFor(type, formatOf(formats, i) === 1, ctx));
    this.#long = columns.flatMap(({ type }, slot) => {
      return mayBeLong(type) ? [{ type, slot, ctx, isBinary: formatOf(formats, slot) === 1 }] : [];
    });
  }

  hasLong(values: readonly Datum[]): boolean {
    for (const form of this.#long) if (isLong(form, values[form.slot] ?? null)) return true;
    return false;
  }

  *encodeLong(values: readonly Datum[], encoding: TextEncoding): Work<Encoded> {
    const encoded: Pieces[] = [];
    for (const form of this.#long) {
      const value = values[form.slot] ?? null;
      if (isLong(form, value)) encoded[form.slot] = yield* piecesOf(form, value, encoding);
    }
    return encoded;
  }

  /** Appends a DataRow or a FunctionCallResponse. If a value cannot be encoded, it appends nothing and throws. */
  write(
    out: BackendEncoder,
    values: readonly Datum[],
    encoded?: Encoded,
    isFunctionCall = false,
  ): void {
    out.begin(isFunctionCall ? 0x56 : 0x44);
    try {
      if (!isFunctionCall) out.int16(this.#writers.length);
      for (let i = 0; i < this.#writers.length; i++) {
        const value = values[i];
        const pieces = encoded?.[i];
        if (value === null || value === undefined) out.int32(-1);
        else if (pieces === undefined) this.#writers[i]?.(out, value);
        else out.chunkedValue(pieces);
      }
    } catch (error) {
      out.abandon();
      throw error;
    }
    out.end();
  }
}

type Columns = readonly { readonly type: SqlType }[];
/**
 * Cached encoders for all-text and for all-binary results. Each column list keeps only the encoder for its most recent
 * format context.
 */
const encoders = [new WeakMap<Columns, RowEncoder>(), new WeakMap<Columns, RowEncoder>()] as const;

const scratch = new ByteWriter(1024);

function writerFor(type: SqlType, isBinary: boolean, ctx: FormatContext): WriteValue {
  if (isPlainString(type)) return (out, value) => out.textValue(value as string);
  return isBinary ? binaryWriter(type) : textWriter(type, ctx);
}

function binaryWriter(type: SqlType): WriteValue {
  if (type.name === 'int4') {
    return (out, value) => {
      out.int32(4);
      out.int32(value as number);
    };
  }
  const encode = binaryEncoderFor(type);
  return (out, value) => {
    scratch.reset();
    encode(value, scratch, out.encoding);
    out.int32(scratch.length);
    out.raw(scratch.view());
  };
}

function textWriter(type: SqlType, ctx: FormatContext): WriteValue {
  switch (type.name) {
    case 'int2':
    case 'int4':
    case 'int8':
    case 'oid':
      return (out, value) => out.integerValue(value as number | bigint);
    case 'bool':
      return (out, value) => out.textValue(value === true ? 't' : 'f');
    default: {
      const encode = textEncoderFor(type);
      return (out, value) => out.textValue(encode(value, ctx));
    }
  }
}
