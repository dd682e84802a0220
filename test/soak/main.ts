/**
 * `npm run soak` runs the SQL checker and the simulator on fresh seeds until the time is over or one of them fails. It
 * then prints the command that repeats the failure. It also reports how often they detect each mutant.
 *
 * A seed fails if it makes no progress for `--stall-minutes`. Progress is a new second of virtual time, or a new round
 * of the SQL checker. A limit on the whole seed could not tell a hang from a busy seed on a slow machine.
 */
import { randomInt } from 'node:crypto';
import process from 'node:process';
import { crc32 } from 'node:zlib';
import { Command, InvalidArgumentError, Option } from 'commander';
import { SEED_MAX } from '../../src/app/console/replay.ts';
import type { SimulationOptions } from '../../src/app/sim/simulation.ts';
import { drawWorkloads, simulate } from '../../src/app/sim/simulation.ts';
import { RESHAPES } from '../../src/app/sim/reshaper.ts';
import type { SimWorld } from '../../src/app/sim/world.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { RULES } from '../../base/sim-hooks/mutant.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { Coverage } from '../sql-checker/coverage.ts';
import { THEMES } from '../sql-checker/generator.ts';
import { checkProcesses } from '../sql-checker/processes.ts';
import { checkSimulated } from '../sql-checker/simulated.ts';
import { DetectionRates, searchesFor } from './mutant-searches.ts';
import { Watchdog } from './watchdog.ts';
import { checkPatterns } from '../sql-checker/patterns/simulated.ts';
import { checkProgress, reportOf as progressReportOf } from '../progress/checker.ts';

type Part =
  | 'sql'
  | 'patterns'
  | 'progress'
  | 'simulator'
  | 'services'
  | 'large'
  | 'mutants'
  | 'postgres';

interface Flags {
  readonly minutes: number;
  readonly stallMinutes: number;
  readonly only?: Part;
  readonly seed?: number;
  readonly theme?: string;
  readonly break?: Rule;
}

const SIMULATOR_MINUTES = 0.5;
const SERVICE_WORKLOADS = ['coord', 'etcd', 'slots', 'subscription', 'rewrites'];
/** These seeds have about 50 clients, and a virtual second of them costs up to several seconds of CPU time. */
const SERVICE_DURATION = { minutes: 0.25, calmMs: 3000 };
const PATTERN_SCHEDULES = 6;
const PROCESS_ROUNDS = 500;
const PROGRESS_CHECK_MS = 1000;
/** How long a simulation may continue after `--minutes`. */
const OVERTIME_MS = 60_000;
const UNFINISHED = Symbol('unfinished');

function positive(max: number): (text: string) => number {
  return (text) => {
    if (Number(text) > 0 && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`It must be a number above 0 and at most ${max}.`);
  };
}

const flags = new Command('npm run soak --')
  .description('Run the SQL checker and the simulator on fresh seeds.')
  .option('--minutes <n>', 'start no new seed after this much real time', positive(100_000), 20)
  .option(
    '--stall-minutes <n>',
    'fail a seed that makes no progress for this long',
    positive(1000),
    5,
  )
  .addOption(
    new Option(
      '--only <part>',
      'run one part; "services" is the simulator with backups, coordination, replication and ' +
        'online rewrites in every seed, "mutants" measures how often a broken rule is detected, ' +
        '"large" is the simulator with 10 to 16 nodes, ' +
        '"patterns" plays schedules of application patterns, "progress" checks waits and retries, ' +
        'and "postgres" is the SQL checker with real processes',
    ).choices([
      'sql',
      'patterns',
      'progress',
      'simulator',
      'services',
      'large',
      'mutants',
      'postgres',
    ]),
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
const watchdog = new Watchdog(flags.stallMinutes * 60_000);
/** The world of the running seed, in the parts `simulator`, `services` and `large`. */
let world: SimWorld | undefined;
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
  patterns: async (seed) =>
    (await withBroken(broken, () => checkPatterns({ seed, schedules: PATTERN_SCHEDULES }))).failure,
  progress: async (seed) => progressReportOf(await withBroken(broken, () => checkProgress(seed))),
  postgres: (seed) => checkProcesses({ seed, theme, rounds: PROCESS_ROUNDS }, coverage),
  simulator: (seed) => runSimulator({ seed, minutes: SIMULATOR_MINUTES }),
  large: (seed) =>
    runSimulator({
      seed,
      nodes: 3,
      joining: 7 + (seed % 7),
      reshapes: RESHAPES.filter((kind, i) => kind === 'move' || ((seed >> i) & 1) === 1),
      ...SERVICE_DURATION,
    }),
  mutants: (seed) => detections.run(seed),
  services(seed) {
    const drawn = drawWorkloads(seededRandom(seed + 1), seed, SERVICE_WORKLOADS);
    // With this many workloads, busier clients would make one seed take minutes.
    const thinkMs = seed % 2 === 0 ? 500 : 1500;
    return runSimulator({
      seed,
      workloads: drawn,
      thinkMs,
      hasBackups: true,
      hasFeeds: true,
      ...SERVICE_DURATION,
    });
  },
};

async function runSimulator(options: SimulationOptions): Promise<string | undefined> {
  const { failure, setting, story } = await withBroken(broken, () =>
    simulate({
      ...options,
      watcher(cluster) {
        ({ world } = cluster);
        return { onTransaction: () => undefined, onFailure: () => undefined };
      },
    }),
  );
  return failure && [setting, ...story, failure].join('\n');
}

function commandOf(part: Part, seed: number): string {
  const rule = broken === undefined ? '' : ` --break '${broken}'`;
  if (part === 'simulator')
    return `npx quorate sim --seed ${seed} --minutes ${SIMULATOR_MINUTES}${rule}`;
  return `npm run soak -- --only ${part} --seed ${seed}${theme === undefined ? '' : ` --theme ${theme}`}${rule}`;
}

/**
 * A simulation that still makes progress after `abandonAtMs` is left running as unfinished, so the caller must end the
 * process.
 */
async function runSeed(
  part: Part,
  seed: number,
  abandonAtMs = Infinity,
): Promise<'ok' | 'failed' | 'unfinished'> {
  const again = `again: ${commandOf(part, seed)}`;
  const reportOf = (failure: string): string => `FAILED\n\n${failure}\n\n${again}`;
  const hang = `seed ${seed} hangs: it has made no progress for ${flags.stallMinutes} minutes`;
  const startMs = performance.now();
  process.stdout.write(`${part}, seed ${seed}: `);
  world = undefined;
  watchdog.reset(reportOf(hang));
  // This timer also keeps the process alive, which the timers of the oracle do not.
  let timer: NodeJS.Timeout | undefined;
  const abandoned = new Promise<typeof UNFINISHED>((resolve) => {
    let last = progress();
    timer = setInterval(() => {
      if (progress() === last) return;
      last = progress();
      watchdog.reset(reportOf(hang));
      if (world !== undefined && performance.now() > abandonAtMs) resolve(UNFINISHED);
    }, PROGRESS_CHECK_MS);
  });
  const result = await Promise.race([PARTS[part](seed), abandoned]).catch(
    (error: unknown) => (error as Error).stack ?? String(error),
  );
  clearInterval(timer);
  if (result === UNFINISHED) {
    console.log(`unfinished, because the time is over\n${again}`);
    return 'unfinished';
  }
  const seconds = Math.round((performance.now() - startMs) / 1000);
  console.log(result === undefined ? `ok (${seconds} s)` : reportOf(result));
  return result === undefined ? 'ok' : 'failed';
}

function progress(): number {
  return coverage.count('rounds') + Math.floor((world?.nowMs ?? 0) / 1000);
}

async function soak(): Promise<boolean> {
  const parts: readonly Part[] =
    flags.only === undefined
      ? ['sql', 'patterns', 'progress', 'simulator', 'services', 'large', 'mutants']
      : [flags.only];
  if (flags.seed !== undefined) {
    for (const part of parts) if ((await runSeed(part, flags.seed)) !== 'ok') return false;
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
    const result = await runSeed(next.part, seed, endMs + OVERTIME_MS);
    if (result === 'failed') return false;
    if (result === 'unfinished') break;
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

const exitCode = (await soak()) ? 0 : 1;
// A write to a pipe can be asynchronous.
process.stdout.write('', () => process.exit(exitCode));
