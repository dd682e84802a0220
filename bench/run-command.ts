/**
 * `quorate bench run WORKLOAD` measures one workload on a new local cluster or on a running one. It prints the results
 * with the nodes' resource usage, and can write them as JSON. The exit code is 1 if a data check fails.
 */
import process from 'node:process';
import { QuorateError } from '../base/errors.ts';
import type { ClusterOptions } from './driver/cluster.ts';
import { startCluster } from './driver/cluster.ts';
import { cannotDelay, latencyOf, latencySettings } from './driver/latency.ts';
import { describeBuild, describeMachine } from './driver/machine.ts';
import { measure } from './driver/measure.ts';
import type { Measurement, Settings } from './driver/result.ts';
import { RESULT_FORMAT } from './driver/result.ts';
import type { MeasureOptions, Target } from './driver/target.ts';
import { writeResult } from './result-file.ts';
import { formatMeasurement, formatSummary } from './table.ts';
import { SqlFailure } from './workload.ts';
import { WORKLOADS, findWorkload } from './workloads/catalog.ts';
import type { Definition } from './workloads/definition.ts';
import { parseValues } from './workloads/definition.ts';
import type { RunFlags } from './flags/workload-flags.ts';
import { UsageError, parseFlags, unknownOption } from '../src/app/flags/flag-parser.ts';
import { didYouMean } from '../base/similar-words.ts';
import type { ClusterFinder } from './driver/cluster.ts';

const COMMAND = 'quorate bench run';

interface Where {
  readonly data?: string | undefined;
  readonly url?: string | undefined;
  readonly http?: string | undefined;
  readonly set: readonly string[];
}

interface Plan {
  readonly definition: Definition;
  readonly values: ReturnType<typeof parseValues>;
  readonly load: RunFlags;
  readonly where: Where;
  readonly out: string | undefined;
}

/** `operands` are the workload's name and its own flags. */
export async function runRunCommand(
  flags: RunFlags,
  operands: readonly string[],
  args: readonly string[],
  findCluster: ClusterFinder,
): Promise<number> {
  const plan = planOf(flags, operands);
  const opened = await openTarget(plan, findCluster);
  const began = new Date().toISOString();
  const measurements: Measurement[] = [];
  try {
    const { repeat } = plan.load;
    for (let repetition = 1; repetition <= repeat; repetition++) {
      const measured = await measureOnce(plan, opened.target, repetition);
      measurements.push(measured);
      process.stdout.write(formatMeasurement(measured));
    }
  } finally {
    await opened.close();
  }
  if (measurements.length > 1) process.stdout.write(formatSummary(measurements));
  if (plan.out !== undefined) {
    writeResult(plan.out, {
      format: RESULT_FORMAT,
      date: began,
      machine: describeMachine(),
      build: describeBuild(),
      command: ['bench', 'run', ...args],
      settings: opened.settings,
      measurements,
    });
  }
  return measurements.every(({ violations }) => violations.length === 0) ? 0 : 1;
}

function planOf(flags: RunFlags, operands: readonly string[]): Plan {
  // Parameters from a `--config` file come before the workload's name, in the form `--name=value`.
  const at = operands.findIndex((operand) => !/^--[^=]+=/.test(operand));
  const name = operands[at] ?? '';
  const parameters = operands.filter((_, i) => i !== at);
  const definition = findWorkload(name);
  if (definition === undefined) {
    if (name.startsWith('-'))
      throw new UsageError(unknownOption(name, Object.keys(flags)), COMMAND);
    const known = WORKLOADS.map((each) => each.name);
    throw new UsageError(
      `unknown workload "${name}"${didYouMean(name, known)}: choose one of ${known.join(', ')}`,
      COMMAND,
    );
  }
  const workloadFlags = Object.fromEntries(
    Object.keys(definition.parameters).map((flag) => [flag, { value: 'value', description: '' }]),
  );
  const texts = parseFlags(COMMAND, workloadFlags, parameters, Object.keys(flags));
  const { cluster, data = cluster, url, http, set = [], out } = flags;
  return {
    definition,
    values: parseValues(definition.parameters, texts),
    load: flags,
    where: { data, url, http, set },
    out,
  };
}

async function measureOnce(plan: Plan, target: Target, repetition: number): Promise<Measurement> {
  const { definition, values, load } = plan;
  const options: MeasureOptions = {
    clients: load.clients,
    connections: load.connections === 0 ? undefined : load.connections,
    warmUpSeconds: load.warmup,
    seconds: load.seconds,
    rate: load.rate === 0 ? undefined : load.rate,
    retriesMax: load.retries,
    seed: load.seed,
    repetition,
    parameters: values,
    units: definition.units(values),
  };
  const measureBy = definition.measureBy(values) ?? measure;
  try {
    return await measureBy(target, definition.make(values), options);
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
    throw new QuorateError('bench', `the benchmark failed: ${error.message} (${error.sqlState})`);
  }
}

/* ---------- choosing the cluster ---------- */

interface Opened {
  readonly target: Target;
  readonly settings: Settings;
  close(): Promise<void>;
}

async function openTarget({ where, load }: Plan, findCluster: ClusterFinder): Promise<Opened> {
  const close = (): Promise<void> => Promise.resolve();
  const latency = latencyOf(load);
  if (where.data !== undefined || where.url !== undefined) {
    if (latency !== undefined) throw cannotDelay('a running server', 'omit --data and --url');
    if (where.set.length > 0) {
      throw new QuorateError('config', '--set cannot be used with --data or --url');
    }
    const target = await findCluster(where);
    return { target, settings: { nodes: target.nodes.length, isFresh: false }, close };
  }
  const options: ClusterOptions = {
    nodes: load.nodes,
    sqlPort: load['sql-port'],
    httpPort: load['http-port'],
    peerPort: load['peer-port'],
    flags: where.set.flatMap(flagOf),
    latency,
  };
  const started = await startCluster(options);
  const settings: Record<string, string | number | boolean> = {
    nodes: load.nodes,
    isFresh: true,
    ...latencySettings(latency),
  };
  for (const setting of where.set) {
    const [name = '', value = ''] = setting.split('=');
    settings[name] = value;
  }
  return { target: started.target, settings, close: () => started.stop() };
}

/** Converts a setting such as `raft-batch=off` to the node flag `--raft-batch off`. */
function flagOf(setting: string): readonly string[] {
  const match = /^([a-z-]+)=(.+)$/.exec(setting);
  if (match?.[1] === undefined || match[2] === undefined) {
    throw new QuorateError('config', `--set takes NAME=VALUE, not "${setting}"`);
  }
  return [`--${match[1]}`, match[2]];
}
