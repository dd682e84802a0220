/**
 * The tour's example table: two bank accounts, each in its own range. Its name is random, so that it does not collide
 * with a user's table.
 */
import type { QueryDone } from '../../api.ts';
import type { ReplicaDetail } from '../../cluster-snapshot.ts';
import type { Guide } from './guide.ts';
import type { Settled } from './observations.ts';
import { replicaAt, replicasOf, settledOf, writeAfter } from './observations.ts';

export interface Bank {
  readonly table: string;
  /** The ids of the ranges that hold Ada's and Zoe's accounts. */
  readonly ada: number;
  readonly zoe: number;
}

export function newTableName(): string {
  const [number = 0] = crypto.getRandomValues(new Uint32Array(1));
  return `tour_${number.toString(36).padStart(7, '0')}`;
}

/** Creates the table unless an earlier step has, and resets both balances to 100. */
export async function openBank(guide: Guide, node: number, table: string): Promise<Bank> {
  for (const sql of [
    `CREATE TABLE IF NOT EXISTS ${table} (name text PRIMARY KEY, money integer NOT NULL)`,
    `ALTER TABLE ${table} SPLIT AT VALUES ('a'), ('z')`,
    ...['ada', 'zoe'].map(
      (name) =>
        `INSERT INTO ${table} VALUES ('${name}', 100) ON CONFLICT (name) DO UPDATE SET money = 100`,
    ),
  ]) {
    await guide.prepare(node, sql);
  }
  const ranges = await guide.prepare(node, `SHOW RANGES FROM TABLE ${table}`);
  const [ada = 0, zoe = 0] = ranges.slice(-2).map((row) => Number(row.range_id));
  return { table, ada, zoe };
}

export function setMoney({ table }: Bank, money: number | string, name = 'ada'): string {
  return `UPDATE ${table} SET money = ${money} WHERE name = '${name}'`;
}

export async function readMoney(guide: Guide, node: number, { table }: Bank): Promise<number> {
  const [row] = await guide.run(node, `SELECT money FROM ${table} WHERE name = 'ada'`);
  return Number(row?.money);
}

export function whenSettled(guide: Guide, range: number): Promise<Settled> {
  return guide.until(`all replicas of range ${range} to catch up`, (each) =>
    settledOf(each, range),
  );
}

/**
 * Opens a session on the leader and loads the table into its catalog cache. Doing that later would be slow in slow
 * motion, and impossible during a partition.
 */
export async function warmUp(guide: Guide, bank: Bank): Promise<Settled> {
  const { leader } = await whenSettled(guide, bank.ada);
  await guide.prepare(leader, setMoney(bank, 100));
  return whenSettled(guide, bank.ada);
}

/**
 * Sets Ada's balance at the leader, and waits until every replica outside `cutOff` knows that the entry is committed.
 */
export async function write(
  guide: Guide,
  bank: Bank,
  leader: Pick<ReplicaDetail, 'node' | 'lastIndex'>,
  money: number,
  cutOff: readonly number[] = [],
): Promise<{ index: number; nodes: readonly number[] }> {
  await guide.run(leader.node, setMoney(bank, money));
  return guide.until('the replicas to commit the entry', (snapshot) => {
    const entry = writeAfter(replicaAt(snapshot, bank.ada, leader.node), leader.lastIndex);
    const others = replicasOf(snapshot, bank.ada).filter(({ node }) => !cutOff.includes(node));
    if (entry === undefined || others.some((each) => each.commitIndex < entry.index)) return false;
    return { index: entry.index, nodes: others.map(({ node }) => node) };
  });
}

export function refusalOf({ error }: QueryDone): string {
  if (error === undefined)
    throw new Error(
      'The write succeeded, but should have failed. The partition may have been healed early.',
    );
  return `“${error.message}”`;
}

export function expectMoney(found: number, expected: number): void {
  if (found !== expected) throw new Error(`Expected a balance of ${expected}, but found ${found}.`);
}
