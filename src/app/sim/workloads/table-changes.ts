/**
 * A workload that changes the rows and the definition of one table, often in the same transaction. It truncates the
 * table, adds, drops and converts columns, and replaces the primary key. Its purpose is to test the row feed.
 */
import type { Random } from '../../../../base/env/env.ts';
import type { SimClient } from '../client.ts';
import type { Workload } from '../workload.ts';

const KEYS = 20;
/** A column or constraint is missing or already exists, a key is taken, or the table is in use. */
const EXPECTED_ERRORS = ['42701', '42703', '42704', '42P16', '23505', '55006', '55000'];

function rowChange(random: Random, table: string): string {
  const [id, other, n] = [random.int(1, KEYS), random.int(1, KEYS), random.int(0, 999)];
  const texts = [
    `INSERT INTO ${table} (id, code, n) SELECT i, i, ${n} FROM generate_series(${id}, ${id + 4}) i ON CONFLICT DO NOTHING`,
    `UPDATE ${table} SET n = ${n} WHERE id BETWEEN ${id} AND ${other}`,
    `UPDATE ${table} SET code = -code WHERE id IN (${id}, ${other})`,
    `UPDATE ${table} SET id = ${other} WHERE id = ${id}`,
    `DELETE FROM ${table} WHERE id IN (${id}, ${other})`,
  ];
  return texts[random.int(0, texts.length - 1)] ?? '';
}

function schemaChange(random: Random, table: string): string {
  const texts = [
    `TRUNCATE ${table}`,
    `ALTER TABLE ${table} ADD COLUMN extra integer DEFAULT ${random.int(0, 9)}`,
    `ALTER TABLE ${table} DROP COLUMN extra`,
    `ALTER TABLE ${table} ALTER n TYPE numeric USING n + 1`,
    `ALTER TABLE ${table} ALTER n TYPE integer`,
    `ALTER TABLE ${table} ALTER id TYPE ${random.next() < 0.5 ? 'bigint' : 'integer'}`,
    `ALTER TABLE ${table} DROP CONSTRAINT ${table}_pkey`,
    `ALTER TABLE ${table} ADD PRIMARY KEY (id)`,
  ];
  return texts[random.int(0, texts.length - 1)] ?? '';
}

export async function createChangedTable(client: SimClient, table: string): Promise<void> {
  await client.query(
    `CREATE TABLE ${table} (id integer PRIMARY KEY, code integer UNIQUE, n integer)`,
  );
  await client.query(`ALTER TABLE ${table} SPLIT AT VALUES (${KEYS / 2})`);
}

export async function changeTable(client: SimClient, random: Random, table: string): Promise<void> {
  await client.transaction(async () => {
    for (let count = random.int(1, 3); count > 0; count--) {
      await client.query((random.next() < 0.15 ? schemaChange : rowChange)(random, table));
    }
  }, EXPECTED_ERRORS);
}

export const tableChanges: Workload = {
  name: 'table-changes',
  clients: 2,
  setUp: (client) => createChangedTable(client, 'shapes'),
  step: (client, { random }) => changeTable(client, random, 'shapes'),
};
