/**
 * Binary codecs for the fields that requests, log entries and row programs share. They are part of the stored formats.
 * Decoders throw `ByteDecodeError` on malformed input.
 */
import type { ByteReader, ByteWriter } from '../bytes.ts';
import type { Key, Span } from '../span.ts';
import type { TableFence } from './kv-txn.ts';
import { LargeValue } from './value-references.ts';
import type { Timestamp } from '../timestamp.ts';

export function readList<T>(reader: ByteReader, read: (reader: ByteReader) => T): T[] {
  const count = reader.count();
  // Most lists are this short, and V8 reads a literal faster than an array that has had holes.
  if (count <= 1) return count === 0 ? [] : [read(reader)];
  if (count === 2) return [read(reader), read(reader)];
  const items = new Array<T>(count);
  for (let i = 0; i < count; i++) items[i] = read(reader);
  return items;
}

export function writeKeys(out: ByteWriter, keys: readonly Key[]): void {
  out.varint(keys.length);
  for (const key of keys) out.key(key);
}

export const readKeys = (reader: ByteReader): Key[] => readList(reader, readKey);
export const readKey = (reader: ByteReader): Key => reader.key();

export function writeSpans(out: ByteWriter, spans: readonly Span[]): void {
  out.varint(spans.length);
  for (const { start, end } of spans) {
    out.key(start);
    out.key(end);
  }
}

export const readSpans = (reader: ByteReader): Span[] => readList(reader, readSpan);

export function writeSpan(out: ByteWriter, { start, end }: Span): void {
  out.key(start);
  out.key(end);
}

export function readSpan(reader: ByteReader): Span {
  const start = reader.key();
  return { start, end: reader.key() };
}

export function writeNumbers(out: ByteWriter, numbers: readonly number[]): void {
  out.varint(numbers.length);
  for (let i = 0; i < numbers.length; i++) {
    const number = numbers[i] as number;
    out.varint(number);
  }
}

export const readNumbers = (reader: ByteReader): number[] => readList(reader, readNumber);
export const readNumber = (reader: ByteReader): number => reader.varint();

export function writeFences(out: ByteWriter, fences: readonly TableFence[]): void {
  out.varint(fences.length);
  for (let i = 0; i < fences.length; i++) {
    const fence = fences[i] as TableFence;
    writeFence(out, fence);
  }
}

export function writeFence(out: ByteWriter, { tableId, version }: TableFence): void {
  out.varint(tableId);
  out.varint(version);
}

export const readFences = (reader: ByteReader): TableFence[] => readList(reader, readFence);

export function readFence(reader: ByteReader): TableFence {
  const tableId = reader.varint();
  return { tableId, version: reader.varint() };
}

export function writeLargeValue(out: ByteWriter, value: LargeValue): void {
  out.key(value.key);
  out.varint(value.columnId);
  out.u8(value.kind);
  out.varint(value.size);
  out.f64(value.ts);
}

export function readLargeValue(reader: ByteReader): LargeValue {
  const [key, columnId, kind, size] = [reader.key(), reader.varint(), reader.u8(), reader.varint()];
  return new LargeValue(key, columnId, kind, size, reader.f64() as Timestamp);
}
