/**
 * `quorate bench run WORKLOAD` measures one workload on a new local cluster or on a running one. It prints the results
 * with the nodes' resource usage, and can write them as JSON. The exit code is 1 if a data check fails.
 * `quorate bench list` prints the workloads.
 */
import process from 'node:process';
import { QuorateError } from '../base/errors.ts';
import { didYouMean } from '../base/similar-words.ts';
import { UsageError, unknownOption } from '../src/app/flags/flag-parser.ts';
import type { ClusterFinder } from './driver/cluster.ts';
import { cannotDelay, latencyOf, latencySettings } from './driver/latency.ts';
import { describeRun } from './driver/machine.ts';
import { measure } from './driver/measure.ts';
import type { Measurement } from './driver/result.ts';
import { RESULT_FORMAT } from './driver/result.ts';
import type { RunFlags } from './flags/workload-flags.ts';
import { writeResult } from './result-file.ts';
import { formatMeasurement, formatSummary } from './run-report.ts';
import { withRunner } from './runner.ts';
import { print } from './table.ts';
import { WORKLOADS } from './workloads/catalog.ts';
import type { Definition, Values } from './workloads/definition.ts';
import { parseValues } from './workloads/definition.ts';

const COMMAND = 'quorate bench run';

export function runListCommand(): number {
  for (const { name, summary, parameters } of WORKLOADS) {
    print(`${name}\n  ${summary}`);
    for (const [flag, { range, value, description, default: usual }] of Object.entries(parameters))
      print(`    --${flag} ${range?.join('..') ?? value} (${usual}): ${description}`);
  }
  return 0;
}

/** `operands` are the workload's name and its own flags. */
export async function runRunCommand(
  flags: RunFlags,
  operands: readonly string[],
  args: readonly string[],
  findCluster: ClusterFinder,
): Promise<number> {
  const { definition, values } = workloadIn(operands, flags);
  const { cluster, data = cluster, url, http, set = [], nodes, out } = flags;
  const latency = latencyOf(flags);
  const isFresh = data === undefined && url === undefined;
  if (!isFresh && latency !== undefined)
    throw cannotDelay('a running server', 'omit --data and --url');
  if (!isFresh && set.length > 0)
    throw new QuorateError('config', '--set cannot be used with --data or --url');
  const changed = set.map(settingOf);
  return withRunner(flags, async (runner) => {
    const target = await (isFresh
      ? runner.quorate({ nodes, flags: changed.flatMap(([name, value]) => [`--${name}`, value]) })
      : findCluster({ data, url, http }));
    const run = describeRun(['bench', 'run', ...args]);
    const measurements: Measurement[] = [];
    const measureBy = definition.measureBy?.(values) ?? measure;
    for (let repetition = 1; repetition <= flags.repeat; repetition++) {
      const measured = await measureBy(target, definition.make(values), {
        clients: flags.clients,
        connections: flags.connections === 0 ? undefined : flags.connections,
        warmUpSeconds: flags.warmup,
        seconds: flags.seconds,
        rate: flags.rate === 0 ? undefined : flags.rate,
        retriesMax: flags.retries,
        seed: flags.seed,
        repetition,
        parameters: values,
        units: definition.units?.(values),
      });
      measurements.push(measured);
      process.stdout.write(formatMeasurement(measured));
    }
    if (measurements.length > 1) process.stdout.write(formatSummary(measurements));
    const settings = {
      nodes: target.nodes.length,
      isFresh,
      ...latencySettings(latency),
      ...Object.fromEntries(changed),
    };
    if (out !== undefined)
      writeResult(out, { format: RESULT_FORMAT, ...run, settings, measurements });
    return measurements.every(({ violations }) => violations.length === 0) ? 0 : 1;
  });
}

function workloadIn(
  operands: readonly string[],
  flags: RunFlags,
): { definition: Definition; values: Values } {
  // Parameters from a `--config` file come before the workload's name, in the form `--name=value`.
  const at = operands.findIndex((operand) => !/^--[^=]+=/.test(operand));
  const name = operands[at] ?? '';
  const parameters = operands.filter((_, i) => i !== at);
  const definition = WORKLOADS.find((each) => each.name === name);
  if (definition === undefined) {
    if (name.startsWith('-'))
      throw new UsageError(unknownOption(name, Object.keys(flags)), COMMAND);
    const known = WORKLOADS.map((each) => each.name);
    throw new UsageError(
      `unknown workload "${name}"${didYouMean(name, known)}: choose one of ${known.join(', ')}`,
      COMMAND,
    );
  }
  return { definition, values: parseValues(definition.parameters, parameters, Object.keys(flags)) };
}

function settingOf(text: string): [name: string, value: string] {
  const [, name, value] = /^([a-z-]+)=(.+)$/.exec(text) ?? [];
  if (name !== undefined && value !== undefined) return [name, value];
  throw new QuorateError('config', `--set takes NAME=VALUE, not "${text}"`);
}
