/**
 * Splits a table into ranges with leaders on different nodes. PostgreSQL has no ranges and rejects the syntax, so its
 * table stays whole.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Session } from '../workload.ts';
import { SqlFailure } from '../workload.ts';

const SYNTAX_ERROR = '42601';
const LEADERS_MAX_MS = 15_000;
const REPLICAS_MAX_MS = 60_000;

interface Range {
  readonly id: string;
  readonly leader: string | null;
  readonly replicas: readonly string[];
}

/**
 * Splits a table at the given primary key values and assigns the leaders to nodes round-robin. Returns false if the
 * database has no ranges. Rejects if the leaders are not in place within `LEADERS_MAX_MS`.
 */
export async function spreadTable(
  session: Session,
  table: string,
  splits: readonly number[],
): Promise<boolean> {
  try {
    for (const at of splits) await session.query(`ALTER TABLE ${table} SPLIT AT VALUES (${at})`);
  } catch (error) {
    if (error instanceof SqlFailure && error.sqlState === SYNTAX_ERROR) return false;
    throw error;
  }
  const deadline = performance.now() + LEADERS_MAX_MS;
  for (;;) {
    const moves = movesOf(await rangesOf(session, table));
    if (moves.length === 0) return true;
    if (performance.now() > deadline) {
      throw new SqlFailure(
        '58000',
        `could not transfer the range leaders of ${table} to the requested nodes`,
      );
    }
    for (const { range, node } of moves) await transfer(session, range, node);
    await sleep(100);
  }
}

/** Waits until the cluster has spread a table's replicas evenly over `nodes` nodes. */
export async function untilOnAllNodes(
  session: Session,
  table: string,
  nodes: number,
): Promise<void> {
  const deadline = performance.now() + REPLICAS_MAX_MS;
  while (performance.now() < deadline) {
    const replicas = (await rangesOf(session, table)).flatMap((range) => range.replicas);
    const countOn = (i: number): number => replicas.filter((id) => id === String(i + 1)).length;
    const counts = Array.from({ length: nodes }, (_, i) => countOn(i));
    if (Math.min(...counts) >= replicas.length / nodes - 1.5) return;
    await sleep(500);
  }
  throw new SqlFailure('58000', `the replicas of ${table} did not spread over ${nodes} nodes`);
}

async function rangesOf(session: Session, table: string): Promise<readonly Range[]> {
  const [result] = await session.query(`SHOW RANGES FROM TABLE ${table}`);
  return (result?.rows ?? []).map(([id, , , leader, replicas]) => ({
    id: id ?? '',
    leader: leader ?? null,
    replicas: (replicas ?? '').split(','),
  }));
}

/** Returns the leadership transfers still needed to put the n-th range on its n-th replica, wrapping around. */
function movesOf(ranges: readonly Range[]): readonly { range: string; node: string }[] {
  return ranges.flatMap(({ id, leader, replicas }, i) => {
    const node = replicas.toSorted((a, b) => Number(a) - Number(b))[i % replicas.length] ?? '';
    return node === leader ? [] : [{ range: id, node }];
  });
}

/** Requests a leadership transfer and ignores SQL errors. An election may be in progress, and the caller retries. */
async function transfer(session: Session, range: string, node: string): Promise<void> {
  try {
    await session.query(`ALTER RANGE ${range} TRANSFER LEADER TO ${node}`);
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
  }
}
