/**
 * Reads and runs the examples in unsupported.sql. That file has the shared objects, and then sections that begin with
 * `-- # Title`. An entry is a comment that names the feature, and one statement on each further line. Quorate must
 * refuse the last statement and no other.
 *
 * An entry runs in a transaction that is rolled back, unless its comment has the tag `[autocommit]`. The tag `[18]`
 * means that PostgreSQL 15 lacks the feature too. A prepared transaction stays open in PostgreSQL, so its entry must
 * follow those that wait for open transactions.
 */
import fs from 'node:fs';
import path from 'node:path';
import pg from 'pg';
import { ROOT } from '../support/project-root.ts';
import type { PostgresVersion } from '../support/real-postgres.ts';

export interface Entry {
  readonly feature: string;
  readonly statements: readonly string[];
  readonly version: PostgresVersion;
  readonly isAutocommit: boolean;
}

interface Section {
  readonly title: string;
  readonly entries: readonly Entry[];
}

export interface Failure {
  readonly statement: string;
  readonly error: pg.DatabaseError;
}

const [head = '', ...sections] = fs
  .readFileSync(path.join(ROOT, 'test/docs/unsupported.sql'), 'utf8')
  .split(/^-- # /m);

export const SHARED_OBJECTS: string = head.replace(/^--.*/, '').trim();

export const SECTIONS: readonly Section[] = sections.map((text) => {
  const [title = '', ...entries] = text.trim().split('\n\n');
  return { title, entries: entries.map(parseEntry) };
});

export const ENTRIES: readonly Entry[] = SECTIONS.flatMap(({ entries }) => entries);

function parseEntry(text: string): Entry {
  const [comment = '', ...statements] = text.split('\n');
  return {
    feature: comment.replaceAll(/^-- | \[(18|autocommit)\]/g, ''),
    statements,
    version: comment.includes('[18]') ? '18' : '15',
    isAutocommit: comment.includes('[autocommit]'),
  };
}

/** Runs `work` in a superuser's session on a local server. */
export async function withClient<T>(
  port: number,
  database: string,
  work: (client: pg.Client) => Promise<T>,
): Promise<T> {
  const client = new pg.Client({ host: '127.0.0.1', port, user: 'postgres', database });
  await client.connect();
  try {
    return await work(client);
  } finally {
    await client.end();
  }
}

/** Runs the entries in a new database, and returns the first error of each one that fails. */
export async function failuresOf(
  port: number,
  entries: readonly Entry[],
): Promise<Map<Entry, Failure>> {
  await withClient(port, 'postgres', (client) => client.query('CREATE DATABASE examples'));
  return withClient(port, 'examples', async (client) => {
    await client.query(SHARED_OBJECTS);
    const failures = new Map<Entry, Failure>();
    for (const entry of entries) {
      if (!entry.isAutocommit) await client.query('BEGIN');
      const failure = await firstFailure(client, entry.statements);
      if (failure !== undefined) failures.set(entry, failure);
      await client.query('ROLLBACK');
    }
    return failures;
  });
}

async function firstFailure(
  client: pg.Client,
  statements: readonly string[],
): Promise<Failure | undefined> {
  for (const statement of statements) {
    try {
      await client.query(statement);
    } catch (error) {
      if (!(error instanceof pg.DatabaseError)) throw error;
      return { statement, error };
    }
  }
  return undefined;
}
