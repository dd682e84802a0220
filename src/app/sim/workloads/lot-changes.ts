/**
 * The changes that the `loads` workload makes to one lot (a group of rows). Each change is run as a SQL statement and
 * also applied to an in-memory model of the rows.
 */
import type { Random } from '../../../../base/env/env.ts';
import type { SimClient } from '../client.ts';

/** Number of row ids reserved for each lot. The ids of lot `n` start at `n * LOT_IDS`. */
export const LOT_IDS = 1000;
export const N_VALUES = 50;
const ROWS_MAX = 100;

export interface LoadedRow {
  readonly n: number;
  readonly u: number;
  readonly note: string;
}

/** The rows of a lot, by id. */
export type LotRows = Map<number, LoadedRow>;

export interface Lot {
  readonly client: SimClient;
  readonly random: Random;
  readonly first: number;
  /** Model of the lot's rows, updated after each statement. */
  readonly rows: LotRows;
}

export function changeMany(lot: Lot): Promise<void> {
  const kind = lot.random.next();
  if (lot.rows.size > ROWS_MAX || kind < 0.2) return remove(lot, randomInterval(lot));
  return kind < 0.4 ? update(lot, randomInterval(lot)) : load(lot);
}

export async function changeOne(lot: Lot): Promise<void> {
  const { random, rows, first } = lot;
  // Remove duplicates of `u` first. Otherwise CREATE UNIQUE INDEX would never succeed.
  const twice = [...rows].find(([id, { u }]) => u !== uOf(id) && rows.get(idOf(u))?.u === u);
  if (twice !== undefined) return remove(lot, only(idOf(twice[1].u)));
  const id = [...rows.keys()][random.int(0, rows.size)];
  const kind = random.next();
  if (id !== undefined && kind < 0.4) return update(lot, only(id));
  if (id !== undefined && kind < 0.6) return remove(lot, only(id));
  const free = first + random.int(0, LOT_IDS - 1);
  if (rows.has(free)) return;
  return insert(lot, [
    [free, { ...rowOf(free, random), u: uOf(kind < 0.65 ? (id ?? free) : free) }],
  ]);
}

interface IdInterval {
  readonly from: number;
  readonly to: number;
}

function only(id: number): IdInterval {
  return { from: id, to: id };
}

function randomInterval({ random, first }: Lot): IdInterval {
  const last = first + LOT_IDS - 1;
  if (random.next() < 0.3) return { from: first, to: last };
  const from = random.int(first, last);
  return { from, to: Math.min(last, from + random.int(50, 500)) };
}

function where({ from, to }: IdInterval): string {
  return from === to ? `WHERE id = ${from}` : `WHERE id BETWEEN ${from} AND ${to}`;
}

function within({ rows }: Lot, { from, to }: IdInterval): [number, LoadedRow][] {
  return [...rows].filter(([id]) => from <= id && id <= to);
}

/** Returns a unique value for column `u` that sorts in a different order than `id`. */
function uOf(id: number): number {
  return (id % 10) * 100_000 + id;
}

function idOf(u: number): number {
  return u % 100_000;
}

function rowOf(id: number, random: Random): LoadedRow {
  const length = random.next() < 0.02 ? 200 : random.int(1, 8);
  return { n: random.int(0, N_VALUES - 1), u: uOf(id), note: 'x'.repeat(length) };
}

async function load(lot: Lot): Promise<void> {
  const { random, rows, first } = lot;
  const step = random.int(1, 2);
  const count = random.int(20, 70);
  const from = first + random.int(0, LOT_IDS - count * step);
  const taken = new Set([...rows].flatMap(([id, { u }]) => [id, idOf(u)]));
  const ids = Array.from({ length: count }, (_, i) => from + i * step).filter(
    (id) => !taken.has(id),
  );
  if (random.next() < 0.2) ids.sort((a, b) => uOf(a) - uOf(b));
  if (ids.length > 0)
    await insert(
      lot,
      ids.map((id) => [id, rowOf(id, random)]),
    );
}

async function insert(
  { client, random, rows }: Lot,
  added: readonly [number, LoadedRow][],
): Promise<void> {
  if (added.length > 1 && random.next() < 0.7) {
    const lines = added.map(([id, { n, u, note }]) => `${id}\t${n}\t${u}\t${note}\n`);
    await client.execute('COPY loads (id, n, u, note) FROM STDIN', [lines.join('')]);
  } else {
    const values = added.map(([id, { n, u, note }]) => `(${id}, ${n}, ${u}, '${note}')`);
    await client.query(`INSERT INTO loads (id, n, u, note) VALUES ${values.join(', ')}`);
  }
  for (const [id, row] of added) rows.set(id, row);
}

async function update(lot: Lot, stretch: IdInterval): Promise<void> {
  const by = lot.random.int(1, N_VALUES - 1);
  await lot.client.query(`UPDATE loads SET n = (n + ${by}) % ${N_VALUES} ${where(stretch)}`);
  for (const [id, row] of within(lot, stretch))
    lot.rows.set(id, { ...row, n: (row.n + by) % N_VALUES });
}

async function remove(lot: Lot, stretch: IdInterval): Promise<void> {
  await lot.client.query(`DELETE FROM loads ${where(stretch)}`);
  for (const [id] of within(lot, stretch)) lot.rows.delete(id);
}
