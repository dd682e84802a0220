/**
 * The workloads that single mechanisms against contention exist for (ADR 0039). They run only if `--only` names them.
 */
import type { Random } from '../workload.ts';
import { transfer } from './orm-patterns.ts';
import type { Pattern } from './pattern.ts';
import { inBlock } from './pattern.ts';

const TABLES = ['sb1', 'sb2', 'sb3', 'sb4'];
const hotId = (random: Random): number =>
  random.next() < 0.75 ? random.between(1, 100) : random.between(101, 2000);

/** As a scheduler does, blocks poll a row that other requests update, and one in five then runs `write`. */
function polling(name: string, write: string): Pattern {
  const poll = inBlock(async (sql, { random }) => {
    const turn = await sql.value`SELECT turn FROM schedules WHERE id = ${1}`;
    if (random.next() < 0.2) await sql(write, turn);
  });
  return {
    name,
    setup: `CREATE TABLE schedules (id int PRIMARY KEY, turn int, seen int);
      CREATE TABLE runs (id serial PRIMARY KEY, seen int);
      INSERT INTO schedules VALUES (1, 0, 0)`,
    operation: (sql, call) =>
      call.random.next() < 0.2
        ? sql`UPDATE schedules SET turn = turn + 1 WHERE id = ${1}`
        : poll(sql, call),
    invariant: 'SELECT turn >= seen AND turn >= ALL (SELECT seen FROM runs) FROM schedules',
  };
}

export const MECHANISM_PATTERNS: readonly Pattern[] = [
  /** The serial key must follow the row lock, so the update cannot stay deferred. */
  hotRow('hot-row', 'id serial PRIMARY KEY'),
  /** The history has only the time, as in pgbench. */
  hotRow('hot-counter', 'at timestamptz DEFAULT now()'),
  /** Like sysbench's `oltp_read_write`, with fewer and smaller reads: reads some hot rows, and then writes others. */
  {
    name: 'random-rows',
    setup: TABLES.map(
      (table) => `CREATE TABLE ${table} (id int PRIMARY KEY, k int);
        INSERT INTO ${table} SELECT generate_series(1, 2000), 0`,
    ).join(';'),
    operation: inBlock(async (sql, { random }) => {
      const table = (): string => `sb${random.between(1, TABLES.length)}`;
      await sql(`SELECT k FROM ${table()} WHERE id = $1`, hotId(random));
      for (const list of ['k', 'sum(k)', 'DISTINCT k']) {
        const id = hotId(random);
        await sql(`SELECT ${list} FROM ${table()} WHERE id BETWEEN $1 AND $2`, id, id + 19);
      }
      for (const change of ['k + 1', 'k - 1'])
        await sql(`UPDATE ${table()} SET k = ${change} WHERE id = $1`, hotId(random));
    }),
    invariant: `SELECT ${TABLES.map((table) => `(SELECT sum(k) FROM ${table})`).join(' + ')} = 0`,
  },
  /**
   * As in Redmine, many different statements read the current user, while other requests update that row. A new
   * statement appears after every 20 operations.
   */
  {
    name: 'many-reads',
    setup: `CREATE TABLE users (id int PRIMARY KEY, logins int);
      CREATE TABLE entries (id serial PRIMARY KEY, logins int);
      INSERT INTO users VALUES (1, 0)`,
    operation: (sql, call) =>
      call.client % 4 === 0
        ? sql`UPDATE users SET logins = logins + 1 WHERE id = ${1}`
        : inBlock(async () => {
            const alias = `u${Math.floor(call.serial / 20)}`;
            const logins = await sql.value(`SELECT logins FROM users ${alias} WHERE id = $1`, 1);
            await sql`INSERT INTO entries (logins) VALUES (${logins})`;
          })(sql, call),
    invariant: 'SELECT max(logins) <= (SELECT logins FROM users) FROM entries',
  },
  transfer('hot-transfer', 5),
  polling('poll-update', 'UPDATE schedules SET seen = $1 WHERE id = 1'),
  polling('poll-insert', 'INSERT INTO runs (seen) VALUES ($1)'),
];

/** Like pgbench's TPC-B at scale 1: every transaction adds to the same row, without reading it. */
function hotRow(name: string, drawnColumn: string): Pattern {
  return {
    name,
    setup: `CREATE TABLE branches (id int PRIMARY KEY, balance int);
      CREATE TABLE history (${drawnColumn}, delta int);
      INSERT INTO branches VALUES (1, 0)`,
    operation: inBlock(async (sql, { random }) => {
      const delta = random.between(1, 99);
      await sql`UPDATE branches SET balance = balance + ${delta} WHERE id = ${1}`;
      await sql`INSERT INTO history (delta) VALUES (${delta})`;
    }),
    invariant: 'SELECT sum(delta) = (SELECT balance FROM branches) FROM history',
  };
}
