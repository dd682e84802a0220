/**
 * Splits a table into ranges with leaders on different nodes. PostgreSQL has no ranges and rejects the syntax, so its
 * table stays whole.
 */
import { REAL_CLOCK, sqlOf } from '../driver/database.ts';
import { waitFor } from '../driver/wait.ts';
import type { RangePlace } from '../layouts/layouts.ts';
import { placeLeaders, rangesOf } from '../layouts/layouts.ts';
import type { Session } from '../workload.ts';
import { SqlFailure } from '../workload.ts';

const SYNTAX_ERROR = '42601';
const REPLICAS_MAX_MS = 60_000;

/**
 * Splits a table at the given primary key values and assigns the leaders to nodes round-robin. Rejects if the
 * leaders cannot be placed.
 */
export async function spreadTable(
  session: Session,
  table: string,
  splits: readonly number[],
): Promise<void> {
  try {
    for (const at of splits) await session.query(`ALTER TABLE ${table} SPLIT AT VALUES (${at})`);
  } catch (error) {
    if (error instanceof SqlFailure && error.sqlState === SYNTAX_ERROR) return;
    throw error;
  }
  await placeLeaders(REAL_CLOCK, sqlOf(session), inRotation, table);
}

/** Puts the n-th range on its n-th replica, wrapping around. */
function inRotation(ranges: readonly RangePlace[]): Map<number, number> {
  const leaders = new Map<number, number>();
  for (const [i, { id, replicas }] of ranges.entries()) {
    const node = replicas.toSorted((a, b) => a - b)[i % replicas.length];
    if (node !== undefined) leaders.set(id, node);
  }
  return leaders;
}

/** Waits until the cluster has spread a table's replicas evenly over `nodes` nodes. */
export function untilOnAllNodes(session: Session, table: string, nodes: number): Promise<void> {
  const isEven = async (): Promise<boolean> => {
    const replicas = (await rangesOf(sqlOf(session), table)).flatMap((range) => range.replicas);
    const countOn = (i: number): number => replicas.filter((id) => id === i + 1).length;
    const counts = Array.from({ length: nodes }, (_, i) => countOn(i));
    return Math.min(...counts) >= replicas.length / nodes - 1.5;
  };
  const limits = { maxMs: REPLICAS_MAX_MS, pollMs: 500 };
  return waitFor(`the replicas of ${table} to spread over ${nodes} nodes`, isEven, limits);
}
