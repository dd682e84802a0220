/**
 * Converts a server's response into text that can be compared: column names, types and rows, or the SQLSTATE and
 * message of an error.
 */
import type { DatabaseError } from 'pg-protocol/dist/messages.js';
import type { QueryResult } from '../../src/app/client/wire-client.ts';
import { WireClient } from '../../src/app/client/wire-client.ts';
import type { Statement } from './generator.ts';

/** Matches an answer that is an error, and captures its SQLSTATE. */
export const FAILED = /^ERROR (\w+)/;
/** The SQLSTATE `feature_not_supported`. */
export const REFUSED = '0A000';
/** The SQLSTATE `internal_error`. From Quorate it is always a fault, whatever PostgreSQL answers. */
export const INTERNAL = 'XX000';

export type Client = Pick<WireClient, 'query' | 'copyIn' | 'execute' | 'parameterTypes' | 'close'>;

export function isInternal(answer: string): boolean {
  return FAILED.exec(answer)?.[1] === INTERNAL;
}

export function connect(url: string): Promise<WireClient> {
  const { hostname, port, username, pathname } = new URL(url);
  return WireClient.connect({
    host: hostname,
    port: Number(port === '' ? 5432 : port),
    user: username === '' ? 'postgres' : username,
    database: pathname.slice(1) === '' ? 'postgres' : pathname.slice(1),
    settings: {
      timezone: 'UTC',
      statement_timeout: '10s',
      default_transaction_isolation: 'serializable',
    },
  });
}

export async function answerTo(client: Client, statement: Statement): Promise<string> {
  const { text, values, copy } = statement;
  try {
    if (copy !== undefined) return formatResults(text, await client.copyIn(text, copy));
    if (values === undefined) return formatResults(text, await client.query(text));
    const types = await client.parameterTypes(text);
    return `$ ${types.join(' ')}\n${formatResults(text, [await client.execute(text, values)])}`;
  } catch (error) {
    const { code, message } = error as DatabaseError;
    if (code?.length !== 5) throw error;
    return `ERROR ${code} ${message}`;
  }
}

const FIRST_USER_OID = 16_384;

/**
 * Formats a column type. The OID of a user-defined type, such as a table's row type, differs between servers and is
 * masked.
 */
function formatType(type: readonly number[] = []): string {
  return type.map((part, i) => (i === 0 && part >= FIRST_USER_OID ? 'own' : part)).join(':');
}

/**
 * Formats results for comparison. EXPLAIN rows are omitted because plans differ between servers, and rows without ORDER
 * BY are sorted.
 */
function formatResults(text: string, results: readonly QueryResult[]): string {
  const isOrdered = /order by [^)]*$/.test(text);
  return results
    .map(({ columns, types, rows, copied, tag }) => {
      const names = columns.map((name, i) => `${name} ${formatType(types[i])}`);
      const head = names.length === 0 ? [] : [names.join('|')];
      if (text.startsWith('explain')) return [...head, tag].join('\n');
      const lines = rows.map((row) => row.map((value) => value ?? 'NULL').join('|'));
      return [...head, ...(isOrdered ? lines : lines.sort()), ...copied, tag].join('\n');
    })
    .join('\n');
}

/**
 * Runs the statements of a scene in a fresh schema and returns their answers. Resets the session afterwards, so that
 * scenes are independent.
 */
export async function answersTo(client: Client, scene: readonly string[]): Promise<string[]> {
  await client.query('drop schema if exists f, f2, f3 cascade');
  await client.query('create schema f');
  await client.query('set search_path = f');
  const answers: string[] = [];
  for (const text of scene) answers.push(await answerTo(client, { text }));
  await client.query('rollback');
  await client.query('discard all');
  return answers;
}
