/**
 * `quorate sim`: deterministic simulation of whole clusters in this process, with virtual time and randomly injected
 * faults (src/app/sim/simulation.ts).
 */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { QuorateError } from '../../../base/errors.ts';
import type { Rule } from '../../../base/sim-hooks/mutant.ts';
import { RULES } from '../../../base/sim-hooks/mutant.ts';
import type { Probe } from '../../../base/sim-hooks/probe.ts';
import { PROBES } from '../../../base/sim-hooks/probe.ts';
import { declaredThresholds } from '../../../base/thresholds.ts';
import type { Replay } from '../../app/console/replay.ts';
import { SCENARIOS, SEED_MAX, isScenario } from '../../app/console/replay.ts';
import { withBroken } from '../../app/sim/mutants.ts';
import { playScenario } from '../../app/sim/replay/play-scenario.ts';
import { recordRun } from '../../app/sim/replay/record-run.ts';
import { replayText } from '../../app/sim/replay/replay-text.ts';
import type { Reshape } from '../../app/sim/reshaper.ts';
import { RESHAPES } from '../../app/sim/reshaper.ts';
import { formatThresholds, minimizeThresholds } from '../../app/sim/shrunk-thresholds.ts';
import type { SimulationOptions, SimulationReport } from '../../app/sim/simulation.ts';
import { simulate } from '../../app/sim/simulation.ts';
import type { Workload } from '../../app/sim/workload.ts';
import { WORKLOADS } from '../../app/sim/workloads/index.ts';
import { replayWriter } from './replay-page.ts';
import type { SimFlags } from '../cli/testing-commands.ts';
import { SEED_RUN_FLAGS } from '../cli/seed-run-flags.ts';
import { didYouMean } from '../../../base/similar-words.ts';
import type { Fault } from '../../app/sim/fault-kinds.ts';
import { FAULTS, LASTING_FAULTS } from '../../app/sim/fault-kinds.ts';
import { settingsOf } from '../cli/setting-flags.ts';

class UsageError extends QuorateError<'usage'> {
  override readonly name = 'UsageError';

  constructor(message: string) {
    super('usage', `${message}\nSee "quorate sim --help".`);
  }
}

const THINK_MAX_MS = 10_000;
const MANUAL = 'docs/internals/10-simulator.md';

/**
 * Returns exit code 0 if all checks passed. Otherwise prints the failure and the command that reproduces it, and
 * returns 1.
 */
export async function runSim(values: SimFlags, args: readonly string[]): Promise<number> {
  if (values.scenarios) {
    process.stdout.write(scenarioList());
    return 0;
  }
  return values.scenario === undefined
    ? runSeeds(values, args)
    : runScenario(values.scenario, values);
}

async function runScenario(name: string, values: SimFlags): Promise<number> {
  if (!isScenario(name)) {
    throw new UsageError(
      `unknown scenario "${name}"${didYouMean(name, Object.keys(SCENARIOS))}; choose one of:\n${scenarioList().trimEnd()}`,
    );
  }
  const flag = Object.entries(values).find(
    ([each, value]) => each in SEED_RUN_FLAGS && value !== undefined && value !== false,
  )?.[0];
  if (flag !== undefined)
    throw new UsageError(`--${flag} cannot be used with --scenario, which runs a fixed script`);
  const write = replayWriter(values);
  const replay = await playScenario(name);
  if (write === undefined) process.stdout.write(replayText(replay));
  else write(replay);
  return 0;
}

function scenarioList(): string {
  const lines = Object.entries(SCENARIOS).map(([name, title]) => `  ${name.padEnd(24)}${title}\n`);
  return lines.join('');
}

async function runSeeds(values: SimFlags, args: readonly string[]): Promise<number> {
  const [from, to] = seedsOf(values.seed, values.seeds);
  const nodes = values.nodes === undefined ? undefined : numberOf('nodes', values.nodes, 3, 7);
  const minutes = numberOf('minutes', values.minutes ?? '0.5', 0.01, 100_000);
  const thinkMs =
    values.think === undefined ? undefined : numberOf('think', values.think, 1, THINK_MAX_MS);
  const faults = faultsOf(values.faults);
  const reshapes = reshapesOf(values.reshapes);
  const extras = {
    ...extrasOf(values.with),
    thresholds: thresholdsOf(values.thresholds),
    settings: settingsOf({ reads: values.reads }),
  };
  const rule = values.break === undefined ? undefined : oneOf('rule', values.break, RULES);
  const makeWorkloads = await workloadsOf(values.workload);
  const write = replayWriter(values);
  const print = (text: string): void => {
    if (!values.json) process.stdout.write(text);
  };
  const onStory = values.trace ? (line: string) => print(`  ${line}\n`) : undefined;
  const totals = new Totals();
  for (let seed = from; seed <= to; seed++) {
    const options = (): SimulationOptions => {
      const workloads = makeWorkloads?.();
      return { seed, nodes, minutes, thinkMs, faults, reshapes, workloads, onStory, ...extras };
    };
    const report = await withBroken(rule, () => simulate(options()));
    const hasFailed = report.failure !== undefined;
    totals.add(report);
    print(lineOf(report));
    if (hasFailed) print(failureReportOf(report, args));
    if (hasFailed && values.minimize) print(await minimized(options, report, rule, args));
    if (write !== undefined && (hasFailed || from === to)) {
      write(await replayOf(options(), report, rule));
    }
    if (hasFailed) return 1;
  }
  print(totals.words());
  if (write !== undefined && from < to) print('all seeds passed, so no replay page was written\n');
  return 0;
}

/** Reruns a failed seed with fewer and fewer shrunk thresholds, and describes the last failure. */
async function minimized(
  options: () => SimulationOptions,
  first: SimulationReport,
  broken: Rule | undefined,
  args: readonly string[],
): Promise<string> {
  let { failure } = first;
  const needed = await minimizeThresholds(first.thresholds, async (thresholds) => {
    const report = await withBroken(broken, () =>
      simulate({ ...options(), thresholds, onStory: undefined }),
    );
    failure = report.failure ?? failure;
    return report.failure !== undefined;
  });
  const list = formatThresholds(needed);
  const command = commandOf(first.seed, [
    ...withoutFlags(args, ['thresholds']),
    '--thresholds',
    list,
  ]);
  return `\nthresholds that the failure needs: ${list}\n\n${failure}\n\nagain: ${command}\n`;
}

async function replayOf(
  options: SimulationOptions,
  first: SimulationReport,
  broken: Rule | undefined,
): Promise<Replay> {
  const { replay, report } = await recordRun(options, first, broken);
  if (report.traceHash === first.traceHash && report.failedAtMs === first.failedAtMs) return replay;
  throw new UsageError(
    `seed ${first.seed} produced a different trace when it was rerun to record the replay. A workload must take ` +
      `all randomness from its context, and must export a factory function if it keeps state (see ${MANUAL})`,
  );
}

function faultsOf(text: string | undefined): Fault[] | undefined {
  if (text === 'none') return [];
  const known = [...FAULTS, ...LASTING_FAULTS];
  return text?.split(',').map((name) => oneOf('fault', name.trim(), known));
}

function reshapesOf(text: string | undefined): Reshape[] | undefined {
  if (text === 'none') return [];
  return text?.split(',').map((name) => oneOf('reshape', name.trim(), RESHAPES));
}

function extrasOf(text: string | undefined): Pick<SimulationOptions, 'hasFeeds' | 'hasBackups'> {
  if (text === undefined) return {};
  const given = text === 'none' ? [] : text.split(',');
  const names = given.map((name) => oneOf('--with value', name.trim(), ['feeds', 'backups']));
  return { hasFeeds: names.includes('feeds'), hasBackups: names.includes('backups') };
}

function thresholdsOf(text: string | undefined): SimulationOptions['thresholds'] {
  if (text === undefined || text === 'none' || text === 'all') return text;
  const declared = declaredThresholds();
  const entries = text.split(',').map((item) => {
    const [name = '', given] = item.trim().split('=');
    const found = declared.find((each) => each.name === name);
    if (found === undefined) {
      const hint = didYouMean(
        name,
        declared.map((each) => each.name),
      );
      throw new UsageError(`unknown threshold "${name}"${hint}; a name has the form file.CONSTANT`);
    }
    const { least, usual } = found;
    const value = numberOf(`thresholds ${name}`, given ?? String(least), least, usual);
    if (Number.isInteger(least) && !Number.isInteger(value))
      throw new UsageError(`--thresholds ${name} must be an integer`);
    return [name, value] as const;
  });
  return Object.fromEntries(entries);
}

function oneOf<Name extends string>(what: string, text: string, names: readonly Name[]): Name {
  const found = names.find((name) => name === text);
  if (found !== undefined) return found;
  throw new UsageError(
    `unknown ${what} "${text}"${didYouMean(text, names)}; choose from: ${names.join(', ')}`,
  );
}

function seedsOf(seed: string | undefined, seeds: string | undefined): [number, number] {
  const range = /^(\d+)\.\.(\d+)$/.exec(seeds ?? `${seed ?? 1}..${seed ?? 1}`);
  const [from, to] = [Number(range?.[1]), Number(range?.[2])];
  if (range === null || from < 1 || to < from || to > SEED_MAX) {
    throw new UsageError(
      `--seed must be an integer from 1 to ${SEED_MAX}, and --seeds must be a range such as 1..100`,
    );
  }
  return [from, to];
}

function numberOf(name: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (value >= min && value <= max) return value;
  throw new UsageError(`--${name} must be a number from ${min} to ${max}`);
}

/**
 * Parses `--workload`: a list of built-in workload names, or of files whose default export is a workload or a workload
 * factory. Returns undefined without the flag, so that each seed chooses its own.
 */
async function workloadsOf(text: string | undefined): Promise<(() => Workload[]) | undefined> {
  if (text === undefined) return undefined;
  const makers: (() => Workload)[] = [];
  for (const name of text.split(',')) {
    const builtIn = WORKLOADS[name];
    if (builtIn !== undefined) makers.push(builtIn);
    else if (/\.[cm]?js$/.test(name)) makers.push(await loaded(name));
    else {
      const names = Object.keys(WORKLOADS);
      throw new UsageError(
        `unknown workload "${name}"${didYouMean(name, names)}; give a .js file or choose from: ${names.join(', ')}`,
      );
    }
  }
  return () => makers.map((make) => make());
}

async function loaded(file: string): Promise<() => Workload> {
  const url = pathToFileURL(path.resolve(file)).href;
  const module = await (import(url) as Promise<{ default?: unknown }>).catch((error: unknown) => {
    throw new UsageError(`could not load workload file ${file}: ${String(error)}`);
  });
  const exported = module.default;
  const make = typeof exported === 'function' ? (exported as () => unknown) : () => exported;
  const workload = make() as Partial<Workload> | undefined;
  if (typeof workload?.setUp !== 'function' || typeof workload.step !== 'function') {
    throw new UsageError(
      `the default export of ${file} must be a workload with the methods setUp and step, or a function that returns one (see ${MANUAL})`,
    );
  }
  const defaults: Partial<Workload> = { name: path.basename(file), clients: 4 };
  return () => ({ ...defaults, ...(make() as Workload) });
}

function lineOf({
  seed,
  failure,
  virtualMs,
  steps,
  transactions,
  traceHash,
  faults,
}: SimulationReport): string {
  const { ok, fail, info } = transactions;
  const faultCount = [...faults.values()].reduce((a, b) => a + b, 0);
  return (
    `seed ${seed}: ${failure === undefined ? 'ok' : 'FAILED'}, ${(virtualMs / 1000).toFixed(0)} virtual s, ` +
    `${steps} steps of clients, history of ${ok} ok ${fail} failed ${info} unknown, ${faultCount} faults, trace ${(traceHash >>> 0).toString(16)}\n`
  );
}

function failureReportOf(report: SimulationReport, args: readonly string[]): string {
  return [
    '',
    `seed ${report.seed}, ${commit()}`,
    `configuration: ${report.setting}`,
    ...report.story.map((line) => `  ${line}`),
    '',
    report.failure,
    '',
    `again: ${commandOf(report.seed, args)}`,
    '',
  ].join('\n');
}

function commandOf(seed: number, args: readonly string[]): string {
  const rest = withoutFlags(args, ['seed', 'seeds']).filter((arg) => arg !== '--minimize');
  return `quorate sim ${['--seed', seed, ...rest.map(quoted)].join(' ')}`;
}

/** Removes the named flags, each with its value. */
function withoutFlags(args: readonly string[], names: readonly string[]): string[] {
  const flags = new Set(names.map((name) => `--${name}`));
  return args.filter(
    (arg, i) => !flags.has(arg.split('=')[0] ?? '') && !flags.has(args[i - 1] ?? ''),
  );
}

/** Quotes an argument for the shell, because fault names contain spaces. */
function quoted(arg: string): string {
  return arg.includes(' ') ? `'${arg}'` : arg;
}

function commit(): string {
  try {
    const found = execFileSync('git', ['describe', '--always', '--dirty'], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    return `commit ${found.trim()}`;
  } catch {
    return 'commit unknown';
  }
}

class Totals {
  #seeds = 0;
  #virtualMs = 0;
  #steps = 0;
  readonly #faults = new Map<Fault, number>();
  readonly #reached = new Set<Probe>();
  readonly #startedMs = performance.now();

  add({ virtualMs, steps, faults, reached }: SimulationReport): void {
    this.#seeds++;
    this.#virtualMs += virtualMs;
    this.#steps += steps;
    for (const probe of reached) this.#reached.add(probe);
    for (const [fault, count] of faults) {
      this.#faults.set(fault, (this.#faults.get(fault) ?? 0) + count);
    }
  }

  words(): string {
    const realMs = performance.now() - this.#startedMs;
    const missed = PROBES.filter((probe) => !this.#reached.has(probe));
    const faults = [...this.#faults].sort(([a], [b]) => (a < b ? -1 : 1));
    return (
      `${this.#seeds} seeds, ${(this.#virtualMs / 3_600_000).toFixed(2)} virtual hours ` +
      `(${(this.#virtualMs / realMs).toFixed(0)} times real time), ${this.#steps} steps of clients\n` +
      `faults: ${faults.map(([fault, count]) => `${fault} ${count}`).join(', ') || 'none'}\n` +
      `never reached: ${missed.join(', ') || 'nothing (all coverage probes were reached)'}\n`
    );
  }
}
