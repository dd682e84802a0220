/**
 * Patterns with bystanders, which move money between two accounts of their own. The other clients use the same table,
 * but never those accounts.
 */
import type { Pattern, Queries } from './pattern.ts';
import { inBlock } from './pattern.ts';

const ACCOUNTS = 1000;
const BALANCE = 100;
/** The accounts of the bystanders begin here, and their ids end in 0 or 1. */
const FIRST_OWN = 100;

/** Writes in the order of the keys, so that PostgreSQL has no deadlock. */
async function pay(sql: Queries, from: number, to: number): Promise<void> {
  const payer = Number(await sql.value`SELECT balance FROM wallets WHERE id = ${from}`);
  const payee = Number(await sql.value`SELECT balance FROM wallets WHERE id = ${to}`);
  for (const id of from < to ? [from, to] : [to, from])
    await sql`UPDATE wallets SET balance = ${id === from ? payer - 1 : payee + 1} WHERE id = ${id}`;
}

function withBystanders(name: string, clients: number, operation: Pattern['operation']): Pattern {
  return {
    name,
    clients,
    operation,
    setup: `CREATE TABLE wallets (id int PRIMARY KEY, family int, balance int NOT NULL, points int DEFAULT 0);
      CREATE TABLE reports (id serial PRIMARY KEY, wallets bigint);
      INSERT INTO wallets SELECT i, i / 10, ${BALANCE} FROM generate_series(0, ${ACCOUNTS - 1}) i`,
    bystander: inBlock((sql, { client }) =>
      pay(sql, FIRST_OWN + 10 * client, FIRST_OWN + 10 * client + 1),
    ),
    invariant: `SELECT sum(balance) = ${ACCOUNTS * BALANCE} AND ${ACCOUNTS} = ALL (SELECT r.wallets FROM reports r)
      FROM wallets`,
  };
}

export const BYSTANDER_PATTERNS: readonly Pattern[] = [
  /** Two users pay each other, and so read the same rows in opposite orders. */
  withBystanders(
    'mutual',
    2,
    inBlock((sql, { client }) => pay(sql, client % 2, 1 - (client % 2))),
  ),
  /** Sums a few rows without an index, and updates one of them. */
  withBystanders(
    'family',
    3,
    inBlock(async (sql, { random }) => {
      await sql`SELECT sum(points) FROM wallets WHERE family = ${0}`;
      await sql`UPDATE wallets SET points = points + 1 WHERE id = ${random.between(0, 9)}`;
    }),
  ),
  /** Counts all rows, which depends on none of their columns, and writes to another table. */
  withBystanders(
    'census',
    1,
    inBlock(async (sql) => {
      const count = await sql.value`SELECT count(*) FROM wallets`;
      await sql`INSERT INTO reports (wallets) VALUES (${count})`;
    }),
  ),
  /** One client changes rows all over the table in one statement, while the others update single ones of them. */
  withBystanders('backfill', 3, (sql, { client, random }) =>
    client === 0
      ? sql`UPDATE wallets SET points = points + 1 WHERE id % 10 = 5`
      : sql`UPDATE wallets SET points = 0 WHERE id = ${10 * random.between(1, ACCOUNTS / 10) - 5}`,
  ),
];
