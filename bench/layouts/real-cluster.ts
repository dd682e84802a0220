/** Starts clusters of real processes with three replicas of each range, and arranges their ranges. */
import { execFile } from 'node:child_process';
import process from 'node:process';
import { promisify } from 'node:util';
import { QuorateError } from '../../base/errors.ts';
import { programPath } from '../../src/app/host/package.ts';
import type { ClusterOptions, LocalCluster } from '../driver/cluster.ts';
import { clusterIn, startCluster } from '../driver/cluster.ts';
import type { Clock, Sql } from '../driver/database.ts';
import { REPLICAS, evenLeaders, placeLeaders, rangesOf, setReplicas } from './layouts.ts';

/** With these flags, the nodes do not split ranges, and do not bring the leaders of related ranges together. */
const FIXED_LAYOUT = ['--auto-split', 'off', '--shortcuts-off', 'gathered-leaders'];

/** Nodes beyond the first three join later, because a new cluster has as many replicas as founding members. */
export async function startWithThreeReplicas(
  options: Omit<ClusterOptions, 'flags'>,
): Promise<Pick<LocalCluster, 'target' | 'stop'>> {
  const cluster = await startCluster({ ...options, nodes: REPLICAS, flags: FIXED_LAYOUT });
  try {
    const add = [programPath(), 'node', 'add', '--data', cluster.dir];
    for (let count = REPLICAS; count < options.nodes; count++)
      await promisify(execFile)(process.execPath, add);
    return { target: clusterIn(cluster.dir), stop: () => cluster.stop() };
  } catch (error) {
    await cluster.stop();
    throw new QuorateError('bench', `could not add a node: ${(error as Error).message}`);
  }
}

/**
 * Spreads the replicas and leaders of all ranges evenly. Balancing would take minutes, because a range rests after each
 * move. A change of the replica count takes effect at once and prefers the same nodes, so the count is raised and then
 * lowered again.
 */
export async function spreadRanges(clock: Clock, sql: Sql, nodes: number): Promise<void> {
  const spreadLeaders = (): Promise<void> =>
    placeLeaders(clock, sql, (ranges) => evenLeaders(ranges, nodes));
  if (nodes > REPLICAS && (await rangesOf(sql)).length > 1) {
    await setReplicas(clock, sql, nodes >= 7 ? 7 : 5);
    await spreadLeaders();
    await setReplicas(clock, sql, REPLICAS);
  }
  await spreadLeaders();
}
