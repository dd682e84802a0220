/** Test data: a fact table with a million rows, and the table of 100,000 items that it refers to. */
import type { Session } from '../workload.ts';
import { copyRows, numbered } from '../workloads/support.ts';

const FACTS = 1_000_000;
const ITEMS = 100_000;

const FACTS_COLUMNS = `id int primary key, category int, item int, amount int, price numeric(10, 2), note text`;

export async function loadFacts(session: Session): Promise<void> {
  await session.query('create table items (id int primary key, kind int, name text)');
  const items = numbered(1, ITEMS, (id) => `${id}\t${id % 10}\titem ${id}`);
  await copyRows(session, 'items', items);
  await createFacts(session, 'facts');
  await copyFacts(session, 'facts');
}

export async function createFacts(session: Session, table: string): Promise<void> {
  await session.query(`create table ${table} (${FACTS_COLUMNS})`);
}

/** Loads a million rows. `million` selects which: 0 is the first. */
export function copyFacts(session: Session, table: string, million = 0): Promise<void> {
  return copyRows(session, table, numbered(million * FACTS + 1, FACTS, factRow));
}

export function factsAsCsv(count: number): string {
  const rows = Array.from({ length: count }, (_, i) => factRow(i + 1).replaceAll('\t', ','));
  return `id,category,item,amount,price,note\n${rows.join('\n')}\n`;
}

/** The amounts of a million rows are distinct, because the multiplier is coprime to the modulus. */
function factRow(id: number): string {
  const amount = (id * 7919) % 1_000_003;
  return `${id}\t${id % 1000}\t${(amount % ITEMS) + 1}\t${amount}\t${(id % 10_000) / 100}\tnote ${id}`;
}
