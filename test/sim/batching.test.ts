/** Checks on simulated machines that the defaults lose at most 5 percent, and that the guide's formulas hold. */
import { describe, expect, it } from 'vitest';
import { latencyOf } from '../../bench/driver/latency.ts';
import { simulateCells } from '../../bench/pipeline/measure-cells.ts';
import type { Cell } from '../../bench/pipeline/sweeps.ts';
import { DEFAULT_CELL, SETTINGS } from '../../bench/pipeline/sweeps.ts';
import { scaledSample } from '../support/property-runs.ts';

const PROFILES = scaledSample(['zones', 'rack', 'regions']);
const BUSY_PROFILES = scaledSample(['rack', 'zones']);

async function ratesOf(profile: string, part: Partial<Cell>, counts: number[]): Promise<number[]> {
  const cell = { ...DEFAULT_CELL, ...part };
  const measured = await simulateCells({
    flags: [],
    ranges: cell.ranges,
    cells: counts.map((clients) => ({ ...cell, clients })),
    latency: latencyOf({ profile }),
  });
  expect(measured.flatMap(({ violations }) => violations)).toEqual([]);
  return measured.map(({ throughput }) => throughput);
}

describe.each(PROFILES)('with the latency of %s', (profile) => {
  it.each([{ ranges: 1 }, { ranges: 6, pipeline: 2 }])(
    'neither default loses more than 5 percent: %j',
    async (layout) => {
      const counts = [1, 4, 16];
      const defaults = await ratesOf(profile, layout, counts);
      for (const { label, cell } of [SETTINGS.batching, SETTINGS.pipelining]) {
        const rates = await ratesOf(profile, { ...layout, ...cell }, counts);
        for (const [i, rate] of rates.entries())
          expect(defaults[i]! / rate, `${label}, ${counts[i]} clients`).toBeGreaterThan(0.95);
      }
    },
  );
});

describe.each(BUSY_PROFILES)('with busy nodes and the latency of %s', (profile) => {
  it.each([
    [{ ranges: 1 }, { 'raft-pipeline': 'off' }, [64, 256]],
    [{ ranges: 1 }, { 'group-commit': 'off' }, [64]],
    [{ ranges: 6, pipeline: 2 }, { 'raft-pipeline': 'off' }, [64]],
  ])('the defaults lose at most 5 percent in %j against %j', async (layout, off, counts) => {
    const defaults = await ratesOf(profile, layout, counts);
    const rates = await ratesOf(profile, { ...layout, ...off }, counts);
    for (const [i, rate] of rates.entries())
      expect(defaults[i]! / rate, `${counts[i]} clients`).toBeGreaterThan(0.95);
  });
});

it('a burst of requests does not merge the clients into one batch', async () => {
  // One batch would reach 6,500, because the leader's CPU would idle while it is replicated.
  const [rate] = await ratesOf('zones', {}, [64]);
  expect(rate).toBeGreaterThan(8000);
});

it('the data check outlasts the backlog of an overloaded setting', async () => {
  const cell = { ...SETTINGS.neither.cell, ranges: 6, pipeline: 2 };
  expect(await ratesOf('regions', cell, [1, 4, 16, 64])).toHaveLength(4);
});

it.each([
  ['clients / (R + S)', 'regions', {}, 64 / (60.2 + 1.5)],
  ['B / S', 'zones', { 'raft-batch': 'off' }, 1 / 1.5],
  ['B × P / (R + S)', 'zones', { 'raft-batch': '4', 'raft-pipeline': 'off' }, 4 / (2.2 + 1.5)],
])('%s predicts the rate', async (_, profile, cell, perMs) => {
  const [rate = 0] = await ratesOf(profile, cell, [64]);
  expect(Math.abs(rate / (1000 * perMs) - 1)).toBeLessThan(0.15);
});
