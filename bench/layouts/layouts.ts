/** The ways in which benchmarks spread their tables over nodes, and the statements that arrange them. */
import { QuorateError } from '../../base/errors.ts';
import type { Database, Sql } from '../driver/database.ts';
import { sqlStateOf } from '../driver/database.ts';

export interface Layout {
  readonly name: string;
  readonly title: string;
  readonly nodes: number;
  /** If true, each table has two ranges of its own. Otherwise all tables share one range. */
  readonly isSplit: boolean;
}

export const LAYOUTS: readonly Layout[] = [
  { name: 'one-range', title: 'one range', nodes: 3, isSplit: false },
  { name: '3-split', title: '3 nodes, split', nodes: 3, isSplit: true },
  { name: '6-split', title: '6 nodes, split', nodes: 6, isSplit: true },
];

export const REPLICAS = 3;

const POLL_MS = 200;
const LEADERS_MAX_MS = 60_000;

export interface RangePlace {
  readonly id: number;
  readonly leader: number | undefined;
  readonly replicas: readonly number[];
  /** True if placement is changing the range, or wants to. */
  readonly isChanging: boolean;
}

/** Returns the ranges of the cluster or of one table, in key order. */
export async function rangesOf(sql: Sql, table?: string): Promise<readonly RangePlace[]> {
  const rows = await sql(table === undefined ? 'SHOW RANGES' : `SHOW RANGES FROM TABLE ${table}`);
  return rows.map(([id, , , leader, replicas, , , , why]) => ({
    id: Number(id),
    leader: leader === null ? undefined : Number(leader),
    replicas: replicas === null ? [] : String(replicas).split(',').map(Number),
    isChanging: why !== null,
  }));
}

/**
 * Chooses a leader for each range, so that the nodes lead equally many as far as the replicas allow. If possible, the
 * n-th range goes to the n-th node, wrapping around. Adjacent ranges therefore get different leaders.
 */
export function evenLeaders(ranges: readonly RangePlace[], nodes: number): Map<number, number> {
  const led = new Map<number, number>();
  const leaders = new Map<number, number>();
  for (const [i, { id, replicas }] of ranges.entries()) {
    const rank = (node: number): number =>
      (led.get(node) ?? 0) * nodes + ((node - 1 + nodes - (i % nodes)) % nodes);
    const [leader] = replicas.toSorted((a, b) => rank(a) - rank(b));
    if (leader === undefined) continue;
    led.set(leader, (led.get(leader) ?? 0) + 1);
    leaders.set(id, leader);
  }
  return leaders;
}

/** Transfers leaderships until every range has the leader that `choose` returns for it, by range id. */
export async function placeLeaders(
  database: Database,
  sql: Sql,
  choose: (ranges: readonly RangePlace[]) => ReadonlyMap<number, number>,
): Promise<void> {
  const deadlineMs = database.nowMs() + LEADERS_MAX_MS;
  while (database.nowMs() < deadlineMs) {
    const ranges = await rangesOf(sql);
    const leaders = choose(ranges);
    const misplaced = ranges.filter(
      ({ id, leader }) => leader === undefined || (leaders.get(id) ?? leader) !== leader,
    );
    if (misplaced.length === 0) return;
    for (const { id } of misplaced.filter(({ id }) => leaders.has(id))) {
      // A transfer fails during an election or a replica move. The next round repeats it.
      await sql(`ALTER RANGE ${id} TRANSFER LEADER TO ${leaders.get(id)}`).catch(
        (error: unknown) => {
          if (sqlStateOf(error) === undefined) throw error;
        },
      );
    }
    await database.sleep(POLL_MS);
  }
  throw new QuorateError('bench', 'could not transfer the range leaders to the chosen nodes');
}
