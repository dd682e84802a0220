/** Places the leaders of a simulated cluster's ranges, and measures statements in round trips between nodes. */
import { must } from '../../base/assert.ts';
import { KEY_MAX, KEY_MIN } from '../../base/span.ts';
import { CALM_LINKS } from '../../src/app/sim/switch.ts';
import type { Setting } from './setting.ts';

const ONE_WAY_MS = 20;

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

/** Returns the result of `work`, and the round trips that it has waited for. */
export async function inRoundTrips<T>(
  { cluster, world }: Setting,
  work: () => Promise<T>,
): Promise<readonly [T, number]> {
  cluster.net.faults = { ...CALM_LINKS, delayMinMs: ONE_WAY_MS, delayMaxMs: ONE_WAY_MS };
  await world.run(10 * ONE_WAY_MS);
  const startMs = world.nowMs;
  const result = await world.settle(work());
  const trips = Math.round((world.nowMs - startMs) / ONE_WAY_MS) / 2;
  cluster.net.faults = CALM_LINKS;
  await world.run(10 * ONE_WAY_MS);
  return [result, trips];
}
