/** Chooses the test files that `.ci/run` runs after `npm test`: a few on every commit, and a sample of the rest. */
import { createHash } from 'node:crypto';
import { recordedCosts } from './recorded-costs.ts';
import { DETERMINISTIC, TIERS } from './tiers.ts';

export interface Group {
  readonly files: readonly string[];
  readonly required: readonly string[];
  /** The recorded seconds that the sample of the other files may take. */
  readonly sampleSeconds: number;
}

/** The groups run at the same time, because tests with real processes often wait. */
export const GROUPS: Readonly<Record<string, Group>> = {
  deterministic: {
    files: DETERMINISTIC,
    required: [
      'test/sim/split-scripts-even.test.ts',
      'test/sim/split-scripts-odd.test.ts',
      'test/thresholds/registry.test.ts',
    ],
    sampleSeconds: 350,
  },
  processes: {
    files: TIERS.e2e,
    required: ['test/e2e/rolling-upgrade.test.ts', 'test/e2e/cost.test.ts'],
    sampleSeconds: 300,
  },
};

const costOf = recordedCosts('reduced');

/** Takes the files in an order that the seed determines, and leaves out each one that no longer fits. */
export function filesOfGate({ files, required, sampleSeconds }: Group, seed: number): string[] {
  const ranked = files
    .filter((file) => !required.includes(file))
    .map((file) => ({ file, rank: createHash('sha1').update(`${seed} ${file}`).digest() }))
    .sort((a, b) => a.rank.compare(b.rank));
  const chosen = [...required];
  let secondsLeft = sampleSeconds;
  for (const { file } of ranked) {
    if (costOf(file) > secondsLeft) continue;
    secondsLeft -= costOf(file);
    chosen.push(file);
  }
  return chosen.sort();
}
