/**
 * `quorate bench pipeline` is an ablation study of batching and pipelining. It runs its sweeps on simulated machines,
 * and repeats a few points on real processes. The exit code is 1 if a data check fails.
 */
import path from 'node:path';
import { QuorateError } from '../../base/errors.ts';
import type { FlagValues } from '../../src/app/flags/definition.ts';
import { DEFAULT_NODE_COUNT } from '../driver/cluster.ts';
import { describeLatency, latencyOf } from '../driver/latency.ts';
import { describeRun } from '../driver/machine.ts';
import type { Measurement, RunResult } from '../driver/result.ts';
import { RESULT_FORMAT } from '../driver/result.ts';
import { makeDirectory, readResult, writeResult, writeText } from '../result-file.ts';
import { print, reportViolations } from '../table.ts';
import { SqlFailure } from '../workload.ts';
import { userScript } from '../workloads/user-script.ts';
import type { PipelineFlags, REPORT_FLAGS } from './flags.ts';
import type { Experiment } from './measure-cells.ts';
import { measureProcesses, simulateCells } from './measure-cells.ts';
import { checkReadme, updateReadme } from './readme-chart.ts';
import { renderReport } from './report.ts';
import { SWEEPS, planCells } from './sweeps.ts';
import { formatResult } from './tables.ts';

/** The other sweeps vary the table or the transaction, which a script defines. */
const SCRIPT_SWEEPS = ['clients', 'raft-batch', 'raft-pipeline'];
const CHECKED_CLUSTERS = 3;

export async function runPipelineCommand(
  flags: PipelineFlags,
  args: readonly string[],
): Promise<number> {
  const { real, readme, out } = flags;
  if (!['check', 'all', 'none'].includes(real))
    throw new QuorateError('config', `--real takes check, all or none, not "${real}"`);
  const experiments = experimentsOf(flags);
  if (readme !== undefined) checkReadme(readme);
  makeDirectory(out);
  const measurements: Measurement[] = [];
  const result: RunResult = {
    format: RESULT_FORMAT,
    ...describeRun(['bench', 'pipeline', ...args]),
    settings: { nodes: DEFAULT_NODE_COUNT, isFresh: true, real },
    measurements,
  };
  // Partial results are saved too, in case the run is interrupted.
  const save = (): void => {
    writeResult(path.join(out, 'bench-report.json'), result);
    writeText(path.join(out, 'bench-report.html'), renderReport(result));
  };
  for (const latency of new Set(real === 'all' ? [] : experiments.map((each) => each.latency))) {
    print(`simulating ${describeLatency(latency)}`);
    for (const each of experiments.filter((other) => other.latency === latency))
      measurements.push(...(await simulateCells(each).catch(explainFailure)));
    save();
  }
  const chosen = real === 'none' ? [] : real === 'all' ? experiments : checksOf(experiments);
  for (let repetition = 1; repetition <= flags.repeat; repetition++) {
    // The alternating order lets a drift of the machine affect all settings equally.
    for (const each of repetition % 2 === 1 ? chosen : chosen.toReversed()) {
      print(`measuring real processes: ${each.flags.join(' ')}, ranges: ${each.ranges}`);
      measurements.push(...(await measureProcesses(each, flags, repetition)));
      save();
    }
  }
  print(`\n${formatResult(result)}`);
  print(`wrote ${path.resolve(out, 'bench-report.html')} and bench-report.json`);
  const status = reportViolations(measurements.flatMap((each) => each.violations));
  if (readme !== undefined) updateReadme(readme, result);
  return status;
}

/** `quorate bench report FILE.json` regenerates the HTML report from a saved result. */
export function runReportCommand(file: string, flags: FlagValues<typeof REPORT_FLAGS>): number {
  const out = flags.out ?? `${file.replace(/\.json$/, '')}.html`;
  const result = readResult(file);
  writeText(out, renderReport(result));
  if (flags.readme !== undefined) updateReadme(flags.readme, result);
  print(out);
  return 0;
}

function experimentsOf(flags: PipelineFlags): Experiment[] {
  const script = flags.script === undefined ? undefined : userScript(flags.script, flags.init);
  const only = flags.only?.split(',') ?? (script && ['clients']);
  if (script === undefined && flags.init !== undefined)
    throw new QuorateError('config', '--init needs --script');
  if (script !== undefined && only?.some((id) => !SCRIPT_SWEEPS.includes(id)) === true)
    throw new QuorateError('config', `with --script, --only takes ${SCRIPT_SWEEPS.join(', ')}`);
  const under = (delays: Partial<PipelineFlags>, ids: string[] | undefined): Experiment[] => {
    const latency = latencyOf(delays);
    return planCells(ids, flags.quick).map((group) => {
      const cells = group.cells.filter(({ clients }) => clients <= flags.clients);
      return { ...group, cells, latency, script };
    });
  };
  if (flags.real === 'all' || (flags.profile ?? flags.rtt ?? flags['sync-delay']) !== undefined)
    return under(flags, only);
  const main = only ?? SWEEPS.filter(({ layout }) => layout !== undefined).map(({ name }) => name);
  return ['rack', 'zones', 'regions'].flatMap((profile) =>
    under({ profile }, profile === 'zones' ? only : main),
  );
}

/**
 * Chooses the points for real processes: the longest delays and a light load, so that the shared cores matter least.
 * The default settings come first.
 */
function checksOf(experiments: readonly Experiment[]): Experiment[] {
  const changes = ({ flags }: Experiment): number => flags.filter((flag) => flag !== 'on').length;
  return experiments
    .filter(({ latency }) => latency === experiments.at(-1)?.latency)
    .sort((a, b) => changes(a) - changes(b))
    .slice(0, CHECKED_CLUSTERS)
    .map((each) => {
      const light = each.cells.filter(({ clients }) => clients === 1 || clients === 16);
      return { ...each, cells: (light.length > 0 ? light : each.cells).slice(0, 2) };
    });
}

function explainFailure(error: unknown): never {
  if (!(error instanceof SqlFailure)) throw error;
  const hint = error.sqlState === '42P01' ? '; create the tables with --init' : '';
  const message = `a transaction failed with ${error.sqlState}: ${error.message}${hint}`;
  throw new QuorateError('bench', message);
}
