/**
 * `quorate bench pipeline` is an ablation study: it measures autocommit writes under each server and client setting for
 * batching and pipelining. Each repetition runs all settings, and every second one runs them in reverse, so that drift
 * in the machine affects all settings equally. Each server setting gets a new cluster with fresh data and a warm-up.
 *
 * It writes bench-report.json and bench-report.html. The exit code is 1 if a data check fails.
 */
import path from 'node:path';
import process from 'node:process';
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { DEFAULT_NODE_COUNT, portsOf, startCluster } from '../driver/cluster.ts';
import type { Latency } from '../driver/latency.ts';
import { describeLatency, latencyOf, latencySettings } from '../driver/latency.ts';
import { describeBuild, describeMachine } from '../driver/machine.ts';
import { measure, withSession } from '../driver/measure.ts';
import type { Measurement, RunResult } from '../driver/result.ts';
import { RESULT_FORMAT } from '../driver/result.ts';
import type { Target } from '../driver/target.ts';
import { makeDirectory, writeResult, writeText } from '../result-file.ts';
import type { Workload } from '../workload.ts';
import { findWorkload } from '../workloads/catalog.ts';
import { formatNumber } from './chart.ts';
import { curvesOf } from './curves.ts';
import { mainFindings } from './findings.ts';
import { checkReadme, updateReadme } from './readme-chart.ts';
import { renderReport } from './report.ts';
import { SplitTable } from './split-table.ts';
import type { Cell, CellGroup } from './sweeps.ts';
import { planCells, warmUpSecondsOf } from './sweeps.ts';
import type { PipelineFlags } from './flags.ts';

const WORKLOAD = 'point-write';
/** Enough rows to make conflicts between clients rare, but few enough to load quickly. */
const ROWS = 50_000;
const BYTES = 256;
/**
 * Warm-up for a newly started cluster. It lets the JIT compiler finish, so that the first cell measured is not
 * penalized.
 */
const FIRST_WARM_UP_S = 10;
const QUICK_FIRST_WARM_UP_S = 6;
const WARM_UP_CLIENTS = 64;
/** Estimated seconds per group for starting, loading, checking and stopping. */
const GROUP_S = 7;
/** Estimated seconds per cell besides its window, mostly for the warm-up. */
const CELL_S = 2.5;

interface Plan {
  readonly groups: readonly CellGroup[];
  readonly seconds: number;
  readonly repeat: number;
  readonly firstWarmUp: number;
  readonly latency: Latency | undefined;
  readonly out: string;
  readonly ports: {
    readonly sqlPort: number;
    readonly httpPort: number;
    readonly peerPort: number;
  };
}

export async function runPipelineCommand(
  flags: PipelineFlags,
  args: readonly string[],
): Promise<number> {
  const plan = planOf(flags);
  const { groups, repeat } = plan;
  if (flags.readme !== undefined) checkReadme(flags.readme);
  makeDirectory(plan.out);
  const cells = groups.reduce((sum, group) => sum + group.cells.length, 0);
  print(`measuring ${cells} configurations ${repeat} times each: about ${minutesOf(plan)} minutes`);
  if (plan.latency !== undefined) print(`with ${describeLatency(plan.latency)}`);
  const result: RunResult = {
    format: RESULT_FORMAT,
    date: new Date().toISOString(),
    machine: describeMachine(),
    build: describeBuild(),
    command: ['bench', 'pipeline', ...args],
    settings: { nodes: DEFAULT_NODE_COUNT, isFresh: true, ...latencySettings(plan.latency) },
    measurements: [],
  };
  const measurements: Measurement[] = [];
  for (let repetition = 1; repetition <= repeat; repetition++) {
    for (const group of repetition % 2 === 1 ? groups : [...groups].reverse()) {
      measurements.push(...(await measureGroup(plan, group, repetition)));
      // Write the partial results, in case the run is interrupted.
      writeReport(plan.out, { ...result, measurements });
    }
  }
  for (const { layout, summary } of curvesOf({ ...result, measurements }))
    for (const finding of mainFindings(summary)) print(`${layout}: ${finding}`);
  print(`wrote ${path.join(plan.out, 'bench-report.html')} and bench-report.json`);
  if (flags.readme !== undefined) {
    updateReadme(flags.readme, { ...result, measurements });
    print(`updated ${flags.readme} and its chart`);
  }
  return measurements.every(({ violations }) => violations.length === 0) ? 0 : 1;
}

function writeReport(dir: string, result: RunResult): void {
  writeResult(path.join(dir, 'bench-report.json'), result);
  writeText(path.join(dir, 'bench-report.html'), renderReport(result));
}

function planOf(flags: PipelineFlags): Plan {
  const { quick } = flags;
  return {
    groups: planCells(flags.only?.split(','), quick),
    seconds: flags.seconds ?? (quick ? 2 : 5),
    repeat: flags.repeat ?? (quick ? 1 : 3),
    firstWarmUp: flags.warmup ?? (quick ? QUICK_FIRST_WARM_UP_S : FIRST_WARM_UP_S),
    latency: latencyOf(flags),
    out: path.resolve(flags.out),
    ports: portsOf(flags),
  };
}

function minutesOf({ groups, repeat, seconds, firstWarmUp }: Plan): number {
  let total = 0;
  for (const { cells } of groups) {
    total += GROUP_S + firstWarmUp + cells.length * (seconds + CELL_S);
  }
  return Math.ceil((total * repeat) / 60);
}

async function measureGroup(
  plan: Plan,
  group: CellGroup,
  repetition: number,
): Promise<Measurement[]> {
  const nodes = DEFAULT_NODE_COUNT;
  // Without automatic splits, a busy table keeps the number of ranges that its cell names.
  const flags = [...group.flags, '--auto-split', 'off'];
  const cluster = await startCluster({ nodes, ...plan.ports, flags, latency: plan.latency });
  try {
    const measurements: Measurement[] = [];
    for (const pipeline of new Set(group.cells.map((cell) => cell.pipeline))) {
      const cells = group.cells.filter((cell) => cell.pipeline === pipeline);
      const workload = workloadOf(must(cells[0]));
      await withSession(cluster.target, (session) => workload.load(session));
      if (measurements.length === 0) await warmUp(cluster.target, workload, plan);
      const options = { repetition, seconds: plan.seconds };
      measurements.push(...(await measureTable(cluster.target, workload, cells, options)));
    }
    return measurements;
  } finally {
    await cluster.stop();
  }
}

interface Window {
  readonly seconds: number;
  readonly repetition: number;
}

/**
 * Measures the cells that share a loaded table, and then checks the table. The workload has tracked all writes to it.
 */
async function measureTable(
  target: Target,
  workload: Workload,
  cells: readonly Cell[],
  window: Window,
): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  for (const cell of cells) {
    const warmUpSeconds = warmUpSecondsOf(cell, measurements.at(-1));
    if (warmUpSeconds === undefined)
      print(`skipping ${cell.clients} clients: the setting is saturated`);
    else measurements.push(await measureCell(target, workload, cell, { ...window, warmUpSeconds }));
  }
  const violations = await withSession(target, (session) => workload.check(session));
  for (const violation of violations) print(`VIOLATED: ${violation}`);
  return measurements.with(-1, { ...must(measurements.at(-1)), violations });
}

function workloadOf(cell: Cell): Workload {
  const definition = findWorkload(WORKLOAD);
  if (definition === undefined) throw new QuorateError('bench', `unknown workload "${WORKLOAD}"`);
  const workload = definition.make({ rows: ROWS, bytes: BYTES, pipeline: cell.pipeline });
  return new SplitTable(workload, { rows: ROWS, ranges: cell.ranges });
}

async function warmUp(target: Target, workload: Workload, { firstWarmUp }: Plan): Promise<void> {
  const load = { clients: WARM_UP_CLIENTS, warmUpSeconds: 0, seconds: firstWarmUp };
  await measure(target, workload, { ...load, isLoading: false, isChecking: false });
}

async function measureCell(
  target: Target,
  workload: Workload,
  cell: Cell,
  options: Window & { readonly warmUpSeconds: number },
): Promise<Measurement> {
  const { clients, ...rest } = cell;
  const measured = await measure(target, workload, {
    ...options,
    clients,
    isLoading: false,
    isChecking: false,
    parameters: { rows: ROWS, bytes: BYTES, ...rest },
    units: { name: 'statements', perOperation: cell.pipeline },
  });
  const { throughput, errors } = measured;
  const failed = Object.entries(errors).map(([state, count]) => `, ${count} failed with ${state}`);
  const settings = Object.entries(cell).map(([name, value]) => `${name} ${value}`);
  const rate = formatNumber(throughput * cell.pipeline);
  print(`repetition ${options.repetition}: ${settings.join(', ')}: ${rate} /s${failed.join('')}`);
  return measured;
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
