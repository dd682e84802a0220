/**
 * Per-table replication factors, for the tables that override the cluster's default. SQL stores them all under one
 * system key, and `cluster/placement` enforces them.
 */
import type { Key } from '../span.ts';
import { SYSTEM_SPAN } from './keyspace.ts';

export const TABLE_COPIES_KEY = `${SYSTEM_SPAN.start}copies` as Key;

/** Number of replicas by table id. */
export type TableCopies = ReadonlyMap<number, number>;

export function encodeCopies(copies: TableCopies): Uint8Array {
  return Buffer.from(JSON.stringify([...copies]), 'utf8');
}

/** Decodes the stored replication factors. `bytes` is undefined if none were ever stored. */
export function decodeCopies(bytes: Uint8Array | undefined): TableCopies {
  if (bytes === undefined) return new Map();
  return new Map(JSON.parse(Buffer.from(bytes).toString('utf8')) as [number, number][]);
}
