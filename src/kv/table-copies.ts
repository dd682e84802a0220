/**
 * How many replicas the ranges of a table are to have, where the table says so itself. SQL writes it, for all tables in one
 * row that belongs to none; cluster/placement sees to it.
 */
import type { Key } from '../base/span.ts';
import { SYSTEM_SPAN } from './keyspace.ts';

export const TABLE_COPIES_KEY = `${SYSTEM_SPAN.start}copies` as Key;

/** By the table's id. */
export type TableCopies = ReadonlyMap<number, number>;

export function encodeCopies(copies: TableCopies): Uint8Array {
  return Buffer.from(JSON.stringify([...copies]), 'utf8');
}

/** `undefined`: the row is not there. */
export function decodeCopies(bytes: Uint8Array | undefined): TableCopies {
  if (bytes === undefined) return new Map();
  return new Map(JSON.parse(Buffer.from(bytes).toString('utf8')) as [number, number][]);
}
