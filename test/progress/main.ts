/** `npm run progress` runs the progress checker on consecutive seeds, and counts the seeds that break each promise. */
import process from 'node:process';
import { inspect } from 'node:util';
import { Command, InvalidArgumentError, Option } from 'commander';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { RULES } from '../../base/sim-hooks/mutant.ts';
import { MODE_VALUES } from '../../sql/catalog/tables/concurrency-mode.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { ACTIVITIES } from './activities.ts';
import type { Application } from './application.ts';
import { checkProgress, reportOf } from './checker.ts';
import { formatAttempt, formatChange } from './history.ts';

interface Flags extends Partial<Pick<Application, 'activities' | 'mode' | 'ranges'>> {
  readonly seed: number;
  readonly count: number;
  readonly break?: Rule;
  readonly history?: boolean;
}

function positive(text: string): number {
  if (/^[1-9]\d{0,9}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a positive integer of at most ten digits.');
}

const {
  seed: first,
  count,
  break: broken,
  history,
  ...fixed
} = new Command('npm run progress --')
  .description('Check the promises of progress on generated applications, in virtual time.')
  .option('--seed <n>', 'the first seed', positive, 1)
  .option('--count <n>', 'the number of seeds', positive, 1)
  .addOption(
    new Option('--activities <names...>', 'run these beside the bystanders').choices(
      Object.keys(ACTIVITIES),
    ),
  )
  .addOption(new Option('--mode <mode>', 'use this concurrency mode').choices(MODE_VALUES))
  .addOption(
    new Option('--ranges <layout>', 'use this layout').choices(['one', 'several', 'changing']),
  )
  .addOption(new Option('--break <rule>', 'break a protocol rule').choices(RULES))
  .option('--history', 'print every transaction')
  .parse()
  .opts<Flags>();

const sameFlags = [
  ...Object.entries(fixed).map(([name, value]) => ` --${name} ${[value].flat().join(' ')}`),
  broken === undefined ? '' : ` --break '${broken}'`,
].join('');
const failedSeeds = new Map<string, number[]>();

function fail(seed: number, kinds: readonly string[], report: string): void {
  for (const kind of kinds) failedSeeds.getOrInsert(kind, []).push(seed);
  console.log(
    `seed ${seed}: FAILED: ${report}\n\nagain: npm run progress -- --seed ${seed}${sameFlags}\n`,
  );
}

for (let seed = first; seed < first + count; seed++) {
  try {
    const outcome = await withBroken(broken, () => checkProgress(seed, fixed));
    const { attempts, rangeChanges } = outcome.history;
    if (history === true)
      console.log([...attempts.map(formatAttempt), ...rangeChanges.map(formatChange)].join('\n'));
    const report = reportOf(outcome);
    if (report === undefined) console.log(`seed ${seed}: ok, ${attempts.length} transactions`);
    else
      fail(
        seed,
        outcome.violations.map(({ promise }) => promise),
        report,
      );
  } catch (error) {
    fail(seed, ['the run ends'], inspect(error));
  }
}
for (const [kind, seeds] of failedSeeds)
  console.log(`${kind}: broken in ${seeds.length} of ${count} seeds (${seeds.join(', ')})`);
process.exitCode = failedSeeds.size === 0 ? 0 : 1;
