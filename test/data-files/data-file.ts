/** A generated JSON file in a `data` folder of the sources, and what its generator may read. */
import type { Client } from 'pg';

export interface Sources {
  /** A connection to an empty database of PostgreSQL 15. */
  readonly client: Client;
  /** A connection to PostgreSQL 18. Throws if the command line names none. */
  readonly newer: () => Client;
  /** Reads a file from PostgreSQL 15's `share` directory. */
  readonly sharedFile: (name: string) => string;
}

export interface DataFile {
  /** The file's name. It is looked up in the `data` folders. */
  readonly name: string;
  /** What the file contains, and its notation. */
  readonly about: string;
  readonly source: string;
  readonly license: string;
  generate(sources: Sources): object | Promise<object>;
}

export const POSTGRESQL_LICENSE =
  'PostgreSQL License. Copyright PostgreSQL Global Development Group and the Regents of the University of California.';

export async function rowsOf<Row extends object>(client: Client, sql: string): Promise<Row[]> {
  return (await client.query<Row>(sql)).rows;
}

/** Groups the values by key, in the order of their first occurrence. */
export function grouped<Value>(pairs: Iterable<readonly [string, Value]>): Record<string, Value[]> {
  const groups = new Map<string, Value[]>();
  for (const [key, value] of pairs) groups.getOrInsert(key, []).push(value);
  return Object.fromEntries(groups);
}

/** Like `grouped`, but joins each group with spaces. One string loads faster than an array of words. */
export function wordLists(pairs: Iterable<readonly [string, string]>): Record<string, string> {
  const groups = Object.entries(grouped(pairs));
  return Object.fromEntries(groups.map(([key, words]) => [key, words.join(' ')]));
}
