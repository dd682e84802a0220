/** Checks that authentication rules apply to the database that a client actually reaches, whichever alias it uses. */
import pg from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { FIRST_DATABASE_NAMES } from '../../../../sql/functions/system/databases.ts';
import type { LocalServer } from '../../../support/local-server.ts';
import { startLocalServer } from '../../../support/local-server.ts';

const RULES = `
host sameuser ann,shop all trust
host samerole dan      all trust
host postgres bob      all reject
host quorate  cid      all reject
host all      ann,dan  all reject
host all      all      all trust
`;

let server: LocalServer;

async function query(user: string, database: string, sql: string): Promise<unknown> {
  const client = new pg.Client({ host: '127.0.0.1', port: server.port, user, database });
  try {
    await client.connect();
    return (await client.query({ text: sql, rowMode: 'array' })).rows[0]?.[0];
  } catch (error) {
    return (error as pg.DatabaseError).code;
  } finally {
    await client.end();
  }
}

beforeAll(async () => {
  server = await startLocalServer({ rules: RULES, databases: FIRST_DATABASE_NAMES });
  for (const role of ['ann', 'bob', 'cid', 'dan', 'eve', 'shop']) {
    await query('postgres', 'postgres', `CREATE ROLE ${role} LOGIN`);
  }
  await query('postgres', 'postgres', 'CREATE DATABASE shop');
});

afterAll(() => server.close());

it.each([
  ['ann', 'ann', '3D000'],
  ['dan', 'dan', '3D000'],
  ['bob', 'postgres', '28000'],
  ['bob', 'quorate', '28000'],
  ['bob', 'bob', '3D000'],
  ['cid', 'postgres', '28000'],
  ['cid', 'cid', '3D000'],
  ['bob', 'shop', 'shop'],
  ['shop', 'shop', 'shop'],
  ['ann', 'postgres', '28000'],
  ['dan', 'postgres', '28000'],
  ['eve', 'eve', '3D000'],
  ['eve', 'quorate', 'quorate'],
  ['eve', 'nowhere', '3D000'],
])('%s asks for %s and gets %s', async (user, database, expected) => {
  expect(await query(user, database, 'SELECT current_database()')).toBe(expected);
});
