/** The building blocks of range-codec.ts. Unlike a message body, a field knows its own length. */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ByteDecodeError } from '../../base/bytes.ts';
import type { AttemptId, NodeId, TxnId } from '../../base/ids.ts';
import {
  readKeys,
  readList,
  readSpan,
  readSpans,
  writeKeys,
  writeSpan,
  writeSpans,
} from '../../base/kv/field-codec.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { type BodyCodec, msgpack, writeSized } from '../transport/body-codec.ts';
import { readNodeId, readTs } from './codec-parts.ts';

export interface Field<T> {
  write(this: void, out: ByteWriter, value: T): void;
  /** Throws `ByteDecodeError` on malformed input. */
  read(this: void, reader: ByteReader): T;
  /** The method of the writer that `write` calls. A record calls it directly. */
  readonly writeMethod?: Method;
  readonly readMethod?: Method;
  /** The field that follows the presence byte of an optional one. */
  readonly ifPresent?: Field<unknown>;
}

type Method = 'varint' | 'f64' | 'key' | 'bytes' | 'value' | 'bool';

/** The compiler rejects a table that omits a field of `T`, even an optional one. */
export type Fields<T> = { readonly [Name in keyof Required<T>]: Field<T[Name]> };

/** A field that the writer and the reader have a method for. */
function primitive<T>(method: Method): Field<T> {
  return {
    write: (out, value) => out[method](value as never),
    read: (reader) => reader[method]() as T,
    writeMethod: method,
    readMethod: method,
  };
}

export const UINT = primitive<number>('varint');
export const FLOAT = primitive<number>('f64');
export const MILLISECONDS: Field<number> = {
  write: (out, ms) => out.varint(Math.ceil(ms)),
  read: UINT.read,
  readMethod: 'varint',
};
export const TS: Field<Timestamp> = { write: FLOAT.write, writeMethod: 'f64', read: readTs };
export const NODE: Field<NodeId> = { write: UINT.write, writeMethod: 'varint', read: readNodeId };
export const KEY = primitive<Key>('key');
export const KEYS: Field<readonly Key[]> = { write: writeKeys, read: readKeys };
export const TXN_ID = KEY as Field<string> as Field<TxnId>;
export const ATTEMPT_ID = KEY as Field<string> as Field<AttemptId>;
export const SPAN: Field<Span> = { write: writeSpan, read: readSpan };
export const SPANS: Field<readonly Span[]> = { write: writeSpans, read: readSpans };
export const BYTES = primitive<Uint8Array>('bytes');
export const VALUE = primitive<Uint8Array | undefined>('value');
/** UTF-16 keeps every string intact. */
export const TEXT: Field<string> = {
  write: (out, text) => out.bytes(Buffer.from(text, 'utf16le')),
  read: (reader) => reader.bytes().toString('utf16le'),
};
/** Undefined is sent as false. */
export const BOOL = primitive<boolean>('bool');
/** A field that only a request within the process has. */
export const LOCAL: Field<undefined> = { write: () => undefined, read: () => undefined };

export function optional<T>(ifPresent: Field<T>): Field<T | undefined> {
  const { write, read } = ifPresent;
  return {
    ifPresent,
    write(out, value) {
      out.u8(value === undefined ? 0 : 1);
      if (value !== undefined) write(out, value);
    },
    read: (reader) => (reader.u8() === 0 ? undefined : read(reader)),
  };
}

/** An optional field at the very end of a body. A release that lacks it neither sends nor reads it. */
export function trailing<T>({ write, read }: Field<T>): Field<T | undefined> {
  return {
    write(out, value) {
      if (value !== undefined) write(out, value);
    },
    read: (reader) => (reader.remaining === 0 ? undefined : read(reader)),
  };
}

/** Like `trailing`, for a body that can end with several such fields. Each has a tag of its own, which precedes it. */
export function tagged<T>(tag: number, { write, read }: Field<T>): Field<T | undefined> {
  return {
    write(out, value) {
      if (value === undefined) return;
      out.u8(tag);
      write(out, value);
    },
    read(reader) {
      if (reader.remaining === 0) return undefined;
      if (reader.u8() === tag) return read(reader);
      reader.offset--;
      return undefined;
    },
  };
}

/** An unused field that keeps its position for the previous release. It is written as `value`, and ignored when it is read. */
export function retired<const T>({ write, read }: Field<T>, value: NoInfer<T>): Field<undefined> {
  return { write: (out) => write(out, value), read: (reader) => void read(reader) };
}

export function list<T>({ write, read }: Field<T>): Field<readonly T[]> {
  return {
    write(out, items) {
      out.varint(items.length);
      for (const item of items) write(out, item);
    },
    read: (reader) => readList(reader, read),
  };
}

/** Encodes a value as its position. `undefined` marks a position that is unused, and does not decode. */
export function choice<const T>(...all: readonly (T | undefined)[]): Field<T> {
  return {
    write: (out, value) => out.u8(all.indexOf(value)),
    read: (reader) => oneOf(all, reader.u8()),
  };
}

/** Plain data that is seldom sent, as MessagePack. Its field names are part of the format. */
export function plain<T>(): Field<T> {
  return sized(msgpack<T>());
}

/** A body, preceded by its length. */
export function sized<T>(codec: BodyCodec<T>): Field<T> {
  return {
    write: (out, value) => writeSized(out, codec, value),
    read: (reader) => codec.read(reader.sized()),
  };
}

interface RecordField<T> extends Field<T> {
  /** Returns a copy with all fields, and with the range id and generation of `route`. */
  copy(this: void, value: object, route: object): T;
}

/**
 * Encodes the fields in order. It generates the code that one would write by hand, so that V8 sees one hidden class in
 * each function. The code consists only of the names in the table.
 */
export function record<T>(fields: NoInfer<Fields<T>>, kind?: string): RecordField<T> {
  const all = Object.entries<Field<unknown>>(fields);
  const each = (text: (name: string, field: Field<unknown>) => string): string =>
    all.map(([name, field]) => text(name, field)).join(', ');
  const head = kind === undefined ? '' : `kind: '${kind}',`;
  const from = (name: string): string =>
    name === 'rangeId' || name === 'generation' ? 'route' : 'message';
  // oxlint-disable-next-line typescript/no-implied-eval
  const make = new Function(
    'fields',
    `return {
      write(out, message) { ${each((name, field) => writeCode(field, `fields.${name}`, `message.${name}`))} },
      read: (reader) => ({ ${head} ${each((name, field) => `${name}: ${readCode(field, `fields.${name}`)}`)} }),
      copy: (message, route) => ({ ${head} ${each((name) => `${name}: ${from(name)}.${name}`)} }),
    }`,
  ) as (fields: Fields<T>) => RecordField<T>;
  return make(fields);
}

/** `path` and `value` are expressions for the field and for its value. */
function writeCode(field: Field<unknown>, path: string, value: string): string {
  if (field === LOCAL) return 'undefined';
  if (field.writeMethod !== undefined) return `out.${field.writeMethod}(${value})`;
  if (field.ifPresent === undefined) return `${path}.write(out, ${value})`;
  const present = writeCode(field.ifPresent, `${path}.ifPresent`, value);
  return `${value} === undefined ? out.u8(0) : (out.u8(1), ${present})`;
}

function readCode(field: Field<unknown>, path: string): string {
  if (field === LOCAL) return 'undefined';
  if (field.readMethod !== undefined) return `reader.${field.readMethod}()`;
  if (field.ifPresent === undefined) return `${path}.read(reader)`;
  return `reader.u8() === 0 ? undefined : ${readCode(field.ifPresent, `${path}.ifPresent`)}`;
}

/** Encodes a tag and the fields of that kind. The tags count from `firstTag`, so a new kind must come last. */
export function union<T extends { readonly kind: string }>(
  firstTag: number,
  table: NoInfer<{ readonly [Each in T as Each['kind']]: Fields<Omit<Each, 'kind' | 'observer'>> }>,
): RecordField<T> {
  const kinds = Object.keys(table);
  /** A kind's code is generated at its first use. */
  const byIndex = kinds.map((): Kind<T> | undefined => undefined);
  const byName = new Map<string, Kind<T>>();
  const generate = (index: number): Kind<T> => {
    const name = kinds[index];
    if (name === undefined) throw new ByteDecodeError('unknown kind of message');
    const fields = (table as Record<string, unknown>)[name] as Fields<T>;
    const kind = { tag: firstTag + index, field: record<T>(fields, name) };
    byName.set(name, kind);
    return (byIndex[index] = kind);
  };
  return {
    write(out, message) {
      const { tag, field } = byName.get(message.kind) ?? generate(kinds.indexOf(message.kind));
      out.u8(tag);
      field.write(out, message);
    },
    read(reader) {
      const index = reader.u8() - firstTag;
      return (byIndex[index] ?? generate(index)).field.read(reader);
    },
    copy(message, route) {
      const { kind } = message as T;
      return (byName.get(kind) ?? generate(kinds.indexOf(kind))).field.copy(message, route);
    },
  };
}

interface Kind<T> {
  readonly tag: number;
  readonly field: RecordField<T>;
}

function oneOf<T>(all: readonly (T | undefined)[], index: number): T {
  const value = all[index];
  if (value === undefined) throw new ByteDecodeError('enum index out of range');
  return value;
}
