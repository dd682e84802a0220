/**
 * Checks that random nested queries return the same rows with the optimizer off, with it on, and on a cluster with many
 * ranges. The optimized queries also run with shrunk thresholds.
 */
import { expect, it, vi } from 'vitest';
import * as optimizer from '../../sql/optimize/optimizer.ts';
import { clusterHost } from '../support/cluster-host.ts';
import type { ScriptHost } from '../support/script-host.ts';
import { localHost } from '../support/script-host.ts';
import { replay } from '../support/sql-golden.ts';
import { Generator, SPLIT_REPORT_TABLE, render } from './generator.ts';
import { scaledRuns, shiftedSeed } from '../support/property-runs.ts';
import { checkShrunk } from '../support/shrunk-runs.ts';

const SEEDS = Array.from({ length: Number(process.env['PLAN_SEEDS'] ?? scaledRuns(2)) }, (_, i) =>
  shiftedSeed(i + 1),
);
const REPORTS = 40;

/** Runs the queries after `setUp`, and returns the sorted output lines of each. */
async function answers(
  host: ScriptHost,
  setUp: readonly string[],
  queries: readonly string[],
): Promise<string[][]> {
  const script = [...setUp, ...queries].map((text) => `> ${text}`).join('\n\n');
  const output = await replay(script, host);
  expect(output.match(/^(!!|ERROR).*/gm)).toBeNull();
  const blocks = output.trimEnd().split('\n\n').slice(setUp.length);
  return blocks.map((block) => block.split('\n').sort());
}

it.each(SEEDS)(
  'reporting queries of seed %i return the same results for any plan and range layout',
  async (seed) => {
    const generator = new Generator(seed);
    const { tables, tuning } = generator.reportSchema();
    const queries = Array.from({ length: REPORTS }, () => render(generator.report()));

    const off = vi.spyOn(optimizer, 'optimize').mockImplementation(function* (rel) {
      yield 0;
      return rel;
    });
    const asWritten = await answers(localHost({}), tables, queries);
    expect(off).toHaveBeenCalled();
    off.mockRestore();

    const checkLocal = async (): Promise<void> => {
      expect(await answers(localHost({}), [...tables, ...tuning], queries)).toEqual(asWritten);
    };
    const checkCluster = async (): Promise<void> => {
      const cluster = await clusterHost({ at: 'other', blockedMs: 600_000 });
      const split = [...tables, SPLIT_REPORT_TABLE, ...tuning];
      expect(await answers(cluster, split, queries)).toEqual(asWritten);
    };
    await checkLocal();
    await checkShrunk(`local seed ${seed}`, checkLocal);
    await (seed % 2 === 0 ? checkShrunk(`cluster seed ${seed}`, checkCluster) : checkCluster());
  },
);
