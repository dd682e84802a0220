/** Starts clusters of real processes with three replicas of each range, and arranges their ranges. */
import type { Clock, Sql } from '../driver/database.ts';
import type { Target } from '../driver/target.ts';
import type { Runner } from '../runner.ts';
import { REPLICAS, evenLeaders, placeLeaders, rangesOf, setReplicas } from './layouts.ts';

/** With these flags, the nodes do not split ranges, and do not bring the leaders of related ranges together. */
const FIXED_LAYOUT = ['--auto-split', 'off', '--shortcuts-off', 'gathered-leaders'];

/** Nodes beyond the first three join later, because a new cluster has as many replicas as founding members. */
export async function startWithThreeReplicas(runner: Runner, nodes: number): Promise<Target> {
  const cluster = await runner.cluster({ nodes: REPLICAS, flags: FIXED_LAYOUT });
  for (let count = REPLICAS; count < nodes; count++) await cluster.addNode();
  return cluster.target;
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
