/** Places the leaders of a simulated cluster's ranges. */
import { must } from '../../base/assert.ts';
import { KEY_MAX, KEY_MIN } from '../../base/span.ts';
import type { Setting } from './setting.ts';

/** `choose` gets the position of a range and its replicas. */
export async function placeLeaders(
  { cluster, world }: Setting,
  choose: (position: number, replicas: readonly number[]) => number | undefined,
): Promise<void> {
  const kv = must(cluster.kv(1));
  const { signal } = new AbortController();
  const ranges = await world.settle(kv.listRanges({ start: KEY_MIN, end: KEY_MAX }, signal));
  for (const [position, { rangeId, replicas }] of ranges.entries()) {
    const to = replicas.find((id) => id === choose(position, replicas));
    if (to !== undefined) await world.settle(kv.transferLeader(rangeId, to, signal));
  }
  await world.run(1000);
}
