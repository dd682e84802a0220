/**
 * Uses the pgbench program as the load driver, with one process per node and the clients divided among them. The
 * workload still loads and checks the data. Latencies come from pgbench's transaction log, and errors from its summary.
 *
 * Caveats: logging every transaction is costly, so `select-only` logs only one in twenty. pgbench also ends a client at
 * its first error other than 40001 or 40P01, which is counted as `aborted`.
 */
import fs from 'node:fs';
import path from 'node:path';
import readline from 'node:readline';
import { QuorateError } from '../../base/errors.ts';
import { LatencyHistogram } from '../driver/histogram.ts';
import { checkedMeasurement, withSession } from '../driver/measure.ts';
import { exitedChildrenSeconds, observed } from '../driver/observe.ts';
import type { Measure } from '../driver/target.ts';
import { parsePgbench, pgbenchOutputs, sumOutcomes } from '../peers/pgbench.ts';
import { temporaryDirectory, whyNotInstalled } from '../peers/programs.ts';
import { sumBy } from '../statistics.ts';
import type { Workload } from '../workload.ts';
import type { ExpectedSum } from './support.ts';

/** A workload that pgbench can run: it names a built-in script and accepts pgbench's transaction counts. */
interface Scripted extends Workload {
  readonly script: 'tpcb' | 'simple-update' | 'select-only';
  readonly shape: { readonly scale: number; readonly protocol: string };
  readonly history: ExpectedSum;
}

const SCRIPT_FLAGS = { tpcb: [], 'simple-update': ['-N'], 'select-only': ['-S'] } as const;
const SELECT_SAMPLING = '0.05';

/** pgbench exits with 2 if it has aborted some clients. */
const EXIT_CODES = [0, 2];

export const measureByProgram: Measure = async (target, workload, options) => {
  const { script, shape, history } = workload as Scripted;
  const { retriesMax = 0, warmUpSeconds } = options;
  const problem =
    retriesMax > 0 ? '--retries cannot be used with --through pgbench' : whyNotInstalled('pgbench');
  if (problem !== undefined) throw new QuorateError('config', problem);
  const run = async (seconds: number, logging: readonly string[]) => {
    const args = ['-M', shape.protocol, '--failures-detailed', ...SCRIPT_FLAGS[script], ...logging];
    const load = { ...options, seconds, scale: shape.scale, script: args };
    const outputs = await pgbenchOutputs(target.endpoints, load, EXIT_CODES);
    const [outcomes, errors] = [outputs.map(parsePgbench), failuresIn(outputs.join(''))];
    if (script !== 'select-only') {
      history.acknowledged += sumOutcomes(outcomes).succeeded;
      // Each aborted client had one transaction with an unknown outcome.
      history.unknown += errors['aborted'] ?? 0;
    }
    return { outcomes, errors };
  };
  await withSession(target, (session) => workload.load(session));
  if (warmUpSeconds > 0) await run(warmUpSeconds, []);
  const { dir, remove } = temporaryDirectory('quorate-pgbench-');
  const logging = ['-l', `--log-prefix=${path.join(dir, 'log')}`];
  if (script === 'select-only') logging.push(`--sampling-rate=${SELECT_SAMPLING}`);
  const cpuBefore = exitedChildrenSeconds();
  const [{ outcomes, errors }, nodes] = await observed(target, () => run(options.seconds, logging));
  const { succeeded, throughput } = sumOutcomes(outcomes);
  const window = {
    seconds: Math.max(...outcomes.map((each) => each.succeeded / (each.throughput || Infinity))),
    operations: succeeded,
    throughput: Number(throughput.toFixed(2)),
    latency: { [script]: (await readLogs(dir).finally(remove)).toDistribution() },
    errors,
    retries: {},
    driver: { cpuSeconds: exitedChildrenSeconds() - cpuBefore, stallMax: 0 },
    nodes,
  };
  return checkedMeasurement(target, workload, { ...options, connections: undefined }, window);
};

/** Counts the failures in the summaries of any number of pgbench processes, by SQLSTATE. */
export function failuresIn(output: string): Record<string, number> {
  const sum = (pattern: RegExp) => sumBy([...output.matchAll(pattern)], ([, n = 1]) => Number(n));
  const counts = {
    '40001': sum(/serialization failures: (\d+)/g),
    '40P01': sum(/deadlock failures: (\d+)/g),
    aborted: sum(/client \d+ aborted/g),
  };
  return Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));
}

/**
 * Reads latencies from pgbench's transaction logs. The third field is the latency in microseconds, or a word if the
 * transaction failed. With `-R`, it is measured from the scheduled start.
 */
async function readLogs(dir: string): Promise<LatencyHistogram> {
  const histogram = new LatencyHistogram();
  for (const file of fs.readdirSync(dir)) {
    const lines = readline.createInterface({ input: fs.createReadStream(path.join(dir, file)) });
    for await (const line of lines) {
      const latency = Number(line.split(' ')[2]);
      if (!Number.isNaN(latency)) histogram.record(latency);
    }
  }
  return histogram;
}
