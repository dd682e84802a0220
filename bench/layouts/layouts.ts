/** The ways in which benchmarks spread their tables over nodes, and the statements that arrange them. */
import type { Clock, Sql } from '../driver/database.ts';
import { sqlStateOf } from '../driver/database.ts';
import { waitFor } from '../driver/wait.ts';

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

const LEADERS_WAIT = { maxMs: 60_000, pollMs: 200 };
const REPLICAS_WAIT = { maxMs: 300_000, pollMs: 200 };

export interface RangePlace {
  readonly id: number;
  readonly leader: number | undefined;
  readonly replicas: readonly number[];
}

/** Returns the ranges of the cluster or of one table, in key order. */
export async function rangesOf(sql: Sql, table?: string): Promise<readonly RangePlace[]> {
  const rows = await sql(table === undefined ? 'SHOW RANGES' : `SHOW RANGES FROM TABLE ${table}`);
  return rows.map(([id, , , leader, replicas]) => ({
    id: Number(id),
    leader: leader === null ? undefined : Number(leader),
    replicas: replicas === null ? [] : String(replicas).split(',').map(Number),
  }));
}

/**
 * Chooses a leader for each range, so that the nodes lead equally many as far as the replicas allow. If possible, the
 * n-th range goes to the n-th node, wrapping around. Adjacent ranges therefore get different leaders.
 */
export function evenLeaders(ranges: readonly RangePlace[], nodes: number): Map<number, number> {
  const leaders = new Map<number, number>();
  const ledBy = (node: number): RangePlace[] => ranges.filter(({ id }) => leaders.get(id) === node);
  let ledMax = 1;
  // Bipartite matching by augmenting paths: a range may take the place of one that can go to another node.
  const assign = (range: RangePlace, tried: Set<number>): boolean => {
    const turn = (node: number): number =>
      (node - 1 + nodes - (ranges.indexOf(range) % nodes)) % nodes;
    const candidates = range.replicas
      .filter((node) => !tried.has(node))
      .sort((a, b) => turn(a) - turn(b));
    for (const node of candidates) tried.add(node);
    const leader =
      candidates.find((node) => ledBy(node).length < ledMax) ??
      candidates.find((node) => ledBy(node).some((other) => assign(other, tried)));
    if (leader !== undefined) leaders.set(range.id, leader);
    return leader !== undefined;
  };
  for (const range of ranges) {
    while (range.replicas.length > 0 && !assign(range, new Set())) ledMax++;
  }
  return leaders;
}

/** Sets the number of replicas, and waits until every range has that many, or one on each node. */
export async function setReplicas(clock: Clock, sql: Sql, count: number): Promise<void> {
  await sql(`ALTER CLUSTER SET (replicas = ${count})`);
  const reachable = Math.min(count, (await sql('SHOW NODES')).length);
  const isDone = async () =>
    (await rangesOf(sql)).every((each) => each.replicas.length === reachable);
  await waitFor(`${reachable} replicas of each range`, isDone, { clock, ...REPLICAS_WAIT });
}

/** Transfers leaderships until every range of the cluster or table has the leader that `choose` returns for its id. */
export function placeLeaders(
  clock: Clock,
  sql: Sql,
  choose: (ranges: readonly RangePlace[]) => ReadonlyMap<number, number>,
  table?: string,
): Promise<void> {
  const transfer = async (): Promise<boolean> => {
    const ranges = await rangesOf(sql, table);
    const leaders = choose(ranges);
    const misplaced = ranges.filter(
      ({ id, leader }) => leader === undefined || (leaders.get(id) ?? leader) !== leader,
    );
    for (const { id } of misplaced.filter(({ id }) => leaders.has(id))) {
      // A transfer fails during an election or a replica move. The next round repeats it.
      await sql(`ALTER RANGE ${id} TRANSFER LEADER TO ${leaders.get(id)}`).catch(ignoreSqlError);
    }
    return misplaced.length === 0;
  };
  return waitFor('the transfer of the range leaders', transfer, { clock, ...LEADERS_WAIT });
}

export function spreadLeaders(clock: Clock, sql: Sql, nodes: number): Promise<void> {
  return placeLeaders(clock, sql, (ranges) => evenLeaders(ranges, nodes));
}

function ignoreSqlError(error: unknown): void {
  if (sqlStateOf(error) === undefined) throw error;
}
