/** The building blocks of range-codec.ts. Unlike a message body, a field knows its own length. */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ByteDecodeError } from '../../base/bytes.ts';
import type { AttemptId, NodeId, TxnId } from '../../base/ids.ts';
import {
  readKey,
  readKeys,
  readList,
  readNumber,
  readSpan,
  readSpans,
  readValue,
  writeKeys,
  writeSpan,
  writeSpans,
  writeValue,
} from '../../base/kv/field-codec.ts';
import { lazy } from '../../base/lazy.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { type BodyCodec, msgpack, writeSized } from '../transport/body-codec.ts';
import { readNodeId, readTs } from './codec-parts.ts';

export interface Field<T> {
  write(this: void, out: ByteWriter, value: T): void;
  /** Throws `ByteDecodeError` on malformed input. */
  read(this: void, reader: ByteReader): T;
}

/** The compiler rejects a table that omits a field of `T`, even an optional one. */
export type Fields<T> = { readonly [Name in keyof Required<T>]: Field<T[Name]> };

export const UINT: Field<number> = { write: (out, n) => out.varint(n), read: readNumber };
export const FLOAT: Field<number> = {
  write: (out, n) => out.f64(n),
  read: (reader) => reader.f64(),
};
export const MILLISECONDS: Field<number> = {
  write: (out, ms) => out.varint(Math.ceil(ms)),
  read: readNumber,
};
export const TS: Field<Timestamp> = { write: FLOAT.write, read: readTs };
export const NODE: Field<NodeId> = { write: UINT.write, read: readNodeId };
export const KEY: Field<Key> = { write: (out, key) => out.key(key), read: readKey };
export const KEYS: Field<readonly Key[]> = { write: writeKeys, read: readKeys };
export const TXN_ID = KEY as Field<string> as Field<TxnId>;
export const ATTEMPT_ID = KEY as Field<string> as Field<AttemptId>;
export const SPAN: Field<Span> = { write: writeSpan, read: readSpan };
export const SPANS: Field<readonly Span[]> = { write: writeSpans, read: readSpans };
export const BYTES: Field<Uint8Array> = {
  write: (out, bytes) => out.bytes(bytes),
  read: (reader) => reader.bytes(),
};
export const VALUE: Field<Uint8Array | undefined> = { write: writeValue, read: readValue };
/** UTF-16 keeps every string intact. */
export const TEXT: Field<string> = {
  write: (out, text) => out.bytes(Buffer.from(text, 'utf16le')),
  read: (reader) => reader.bytes().toString('utf16le'),
};
/** Undefined is sent as false. */
export const BOOL: Field<boolean> = {
  write: (out, is) => out.u8(is ? 1 : 0),
  read: (reader) => reader.u8() === 1,
};
/** A field that only a request within the process has. */
export const LOCAL: Field<undefined> = { write: () => undefined, read: () => undefined };

export function optional<T>({ write, read }: Field<T>): Field<T | undefined> {
  return {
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

/** A field that only older releases use. It is written as `value`, and ignored when it is read. */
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

export function choice<const T>(...all: readonly T[]): Field<T> {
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
  const each = (text: (name: string) => string): string => Object.keys(fields).map(text).join(', ');
  const head = kind === undefined ? '' : `kind: '${kind}',`;
  const from = (name: string): string =>
    name === 'rangeId' || name === 'generation' ? 'route' : 'message';
  // oxlint-disable-next-line typescript/no-implied-eval
  const make = new Function(
    'fields',
    `return {
      write(out, message) { ${each((name) => `fields.${name}.write(out, message.${name})`)} },
      read: (reader) => ({ ${head} ${each((name) => `${name}: fields.${name}.read(reader)`)} }),
      copy: (message, route) => ({ ${head} ${each((name) => `${name}: ${from(name)}.${name}`)} }),
    }`,
  ) as (fields: Fields<T>) => RecordField<T>;
  return make(fields);
}

/** Encodes a tag and the fields of that kind. The tags count from `firstTag`, so a new kind must come last. */
export function union<T extends { readonly kind: string }>(
  firstTag: number,
  table: NoInfer<{ readonly [Each in T as Each['kind']]: Fields<Omit<Each, 'kind' | 'observer'>> }>,
): RecordField<T> {
  const kinds = Object.entries(table).map(([kind, fields], i) => ({
    kind,
    tag: firstTag + i,
    field: lazy(() => record<T>(fields as Fields<T>, kind)),
  }));
  const byKind = new Map(kinds.map((each) => [each.kind, each]));
  const of = ({ kind }: T): (typeof kinds)[number] => {
    const found = byKind.get(kind);
    if (found === undefined) throw new ByteDecodeError('unknown kind of message');
    return found;
  };
  return {
    write(out, message) {
      const { tag, field } = of(message);
      out.u8(tag);
      field().write(out, message);
    },
    read: (reader) =>
      oneOf(kinds, reader.u8() - firstTag)
        .field()
        .read(reader),
    copy: (message, route) =>
      of(message as T)
        .field()
        .copy(message, route),
  };
}

function oneOf<T>(all: readonly T[], index: number): T {
  const value = all[index];
  if (value === undefined) throw new ByteDecodeError('enum index out of range');
  return value;
}
