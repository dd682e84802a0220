/**
 * `npm run soak` runs the SQL checker and the simulator on fresh seeds until the time is over or one of them fails. It
 * then prints the command that repeats the failure. It also reports how often they detect each mutant.
 */
import { randomInt } from 'node:crypto';
import process from 'node:process';
import { crc32 } from 'node:zlib';
import { Command, InvalidArgumentError, Option } from 'commander';
import { SEED_MAX } from '../../src/app/console/replay.ts';
import type { SimulationOptions } from '../../src/app/sim/simulation.ts';
import { drawWorkloads, simulate } from '../../src/app/sim/simulation.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { RULES } from '../../base/sim-hooks/mutant.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { Coverage } from '../sql-checker/coverage.ts';
import { THEMES } from '../sql-checker/generator.ts';
import { checkProcesses } from '../sql-checker/processes.ts';
import { checkSimulated } from '../sql-checker/simulated.ts';
import { DetectionRates, searchesFor } from './mutant-searches.ts';

type Part = 'sql' | 'simulator' | 'services' | 'mutants' | 'postgres';

interface Flags {
  readonly minutes: number;
  readonly only?: Part;
  readonly seed?: number;
  readonly theme?: string;
  readonly break?: Rule;
}

const SIMULATOR_MINUTES = 0.5;
const SERVICE_WORKLOADS = ['coord', 'etcd', 'slots', 'subscription', 'rewrites'];
const PROCESS_ROUNDS = 500;

function positive(max: number): (text: string) => number {
  return (text) => {
    if (Number(text) > 0 && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`It must be a number above 0 and at most ${max}.`);
  };
}

const flags = new Command('npm run soak --')
  .description('Run the SQL checker and the simulator on fresh seeds.')
  .option('--minutes <n>', 'start no new seed after this much real time', positive(100_000), 20)
  .addOption(
    new Option(
      '--only <part>',
      'run one part; "services" is the simulator with backups, coordination, replication and ' +
        'online rewrites in every seed, "mutants" measures how often a broken rule is detected, ' +
        'and "postgres" is the SQL checker with real processes',
    ).choices(['sql', 'simulator', 'services', 'mutants', 'postgres']),
  )
  .option('--seed <n>', 'run only this seed', (text) => Math.ceil(positive(SEED_MAX)(text)))
  .addOption(
    new Option('--theme <name>', 'use one theme of the SQL checker').choices(
      THEMES.map(({ name }) => name),
    ),
  )
  .addOption(
    new Option('--break <rule>', 'break a protocol rule in simulated nodes').choices(RULES),
  )
  .parse()
  .opts<Flags>();

const coverage = new Coverage();
const { theme, break: broken } = flags;
// A short soak runs only adjacent searches. Mixing them makes that a fair sample of the rules.
const detections = new DetectionRates(
  (broken === undefined ? RULES : [broken])
    .flatMap(searchesFor)
    .sort((a, b) => crc32(a.name) - crc32(b.name)),
);

/** Each part returns the report of its failure, if any. */
const PARTS: Readonly<Record<Part, (seed: number) => Promise<string | undefined>>> = {
  sql: (seed) => checkSimulated({ seed, theme, broken }, coverage),
  postgres: (seed) => checkProcesses({ seed, theme, rounds: PROCESS_ROUNDS }, coverage),
  simulator: (seed) => runSimulator({ seed }),
  mutants: (seed) => detections.run(seed),
  services(seed) {
    const drawn = drawWorkloads(seededRandom(seed + 1), seed, SERVICE_WORKLOADS);
    // With this many workloads, busier clients would make one seed take minutes.
    const thinkMs = seed % 2 === 0 ? 500 : 1500;
    return runSimulator({ seed, workloads: drawn, thinkMs, hasBackups: true, hasFeeds: true });
  },
};

async function runSimulator(
  options: Omit<SimulationOptions, 'minutes'>,
): Promise<string | undefined> {
  const { failure, setting, story } = await withBroken(broken, () =>
    simulate({ ...options, minutes: SIMULATOR_MINUTES }),
  );
  return failure && [setting, ...story, failure].join('\n');
}

function commandOf(part: Part, seed: number): string {
  const rule = broken === undefined ? '' : ` --break '${broken}'`;
  if (part === 'simulator')
    return `npx quorate sim --seed ${seed} --minutes ${SIMULATOR_MINUTES}${rule}`;
  return `npm run soak -- --only ${part} --seed ${seed}${theme === undefined ? '' : ` --theme ${theme}`}${rule}`;
}

/** Returns false if the seed fails. */
async function runSeed(part: Part, seed: number): Promise<boolean> {
  process.stdout.write(`${part}, seed ${seed}: `);
  const failure = await PARTS[part](seed).catch(
    (error: unknown) => (error as Error).stack ?? String(error),
  );
  console.log(
    failure === undefined ? 'ok' : `FAILED\n\n${failure}\n\nagain: ${commandOf(part, seed)}`,
  );
  return failure === undefined;
}

async function soak(): Promise<boolean> {
  const parts: readonly Part[] =
    flags.only === undefined ? ['sql', 'simulator', 'services', 'mutants'] : [flags.only];
  if (flags.seed !== undefined) {
    for (const part of parts) if (!(await runSeed(part, flags.seed))) return false;
    if (parts.includes('mutants')) console.log(detections.toString());
    return true;
  }
  const firstMutantSeed = randomInt(1, SEED_MAX >>> 1);
  const spent = parts.map((part) => ({ part, ms: 0, seeds: 0 }));
  for (const endMs = performance.now() + flags.minutes * 60_000; performance.now() < endMs;) {
    // The parts get equal time.
    const next = spent.reduce((a, b) => (b.ms < a.ms ? b : a));
    const startMs = performance.now();
    const seed = next.part === 'mutants' ? firstMutantSeed + next.seeds : randomInt(1, SEED_MAX);
    if (!(await runSeed(next.part, seed))) return false;
    next.ms += performance.now() - startMs;
    next.seeds++;
  }
  console.log(
    `\nno violation; seeds: ${spent.map(({ part, seeds }) => `${part} ${seeds}`).join(', ')}`,
  );
  if (parts.includes('sql') || parts.includes('postgres'))
    console.log(`SQL checker: ${coverage.toString()}`);
  if (parts.includes('sql') && theme === undefined)
    console.log(`never used: ${coverage.missing().join('; ') || 'nothing'}`);
  if (parts.includes('mutants')) console.log(detections.toString());
  return true;
}

// The timers of the oracle do not keep the process alive.
const keepAlive = setInterval(() => undefined, 60_000);
process.exitCode = (await soak()) ? 0 : 1;
clearInterval(keepAlive);
