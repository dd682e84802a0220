/** TPC-B as pgbench runs it, with two branches. Concurrent transactions therefore contend for the branch rows. */
import type { Schema } from './schema.ts';
import { block, found } from './schema.ts';

const BRANCHES = 2;
const TELLERS = 10 * BRANCHES;

/** `rows` is the even number of accounts. */
export function tpcbOf(rows: number): Schema {
  const transaction = block('tpcb', 'TPC-B', async (sql, draw) => {
    const account = draw.row();
    const teller = Math.ceil((draw.row() * TELLERS) / rows);
    const branch = Math.ceil((draw.row() * BRANCHES) / rows);
    await sql('UPDATE accounts SET balance = balance + 1 WHERE id = $1', account);
    await found(sql('SELECT balance FROM accounts WHERE id = $1', account));
    await sql('UPDATE tellers SET balance = balance + 1 WHERE id = $1', teller);
    await sql('UPDATE branches SET balance = balance + 1 WHERE id = $1', branch);
    await sql('INSERT INTO history VALUES ($1, $2, $3, 1, now())', teller, branch, account);
  });
  const sizes = Object.entries({ accounts: rows, tellers: TELLERS, branches: BRANCHES });
  return {
    name: 'tpcb',
    rows,
    setUp: [
      ...sizes.flatMap(([table, size]) => [
        `CREATE TABLE ${table} (id int PRIMARY KEY, balance int NOT NULL)`,
        `INSERT INTO ${table} SELECT n, 0 FROM generate_series(1, ${size}) n`,
      ]),
      // The history has no key to split at, and stays in the range of the last branch.
      'CREATE TABLE history (teller int, branch int, account int, delta int, made_at timestamptz)',
      'ANALYZE',
    ],
    splits: Object.fromEntries(sizes.map(([table, size]) => [table, `(0), (${size / 2 + 1})`])),
    transactions: [transaction],
  };
}
