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
import type { Measure, MeasureOptions, Target } from '../driver/target.ts';
import { pgbenchOutputs } from '../peers/pgbench.ts';
import { temporaryDirectory, whyNotInstalled } from '../peers/programs.ts';
import { sumBy } from '../statistics.ts';
import type { Workload } from '../workload.ts';

/** A workload that pgbench can run: it names a built-in script and accepts pgbench's transaction counts. */
interface Scripted extends Workload {
  readonly script: 'tpcb' | 'simple-update' | 'select-only';
  readonly shape: { readonly scale: number; readonly protocol: string };
  credit(acknowledged: number, unknown: number): void;
}

interface Outcome {
  readonly processed: number;
  readonly failures: Readonly<Record<string, number>>;
  readonly seconds: number;
  readonly throughput: number;
}

const SCRIPT_FLAGS = { tpcb: [], 'simple-update': ['-N'], 'select-only': ['-S'] } as const;
const SELECT_SAMPLING = '0.05';

/** pgbench exits with 2 if it has aborted some clients. */
const EXIT_CODES = [0, 2];

export const measureByProgram: Measure = async (target, workload, options) => {
  const scripted = workload as Scripted;
  const { retriesMax = 0, warmUpSeconds } = options;
  const problem =
    retriesMax > 0 ? '--retries cannot be used with --through pgbench' : whyNotInstalled('pgbench');
  if (problem !== undefined) throw new QuorateError('config', problem);
  await withSession(target, (session) => workload.load(session));
  if (warmUpSeconds > 0) await runAll(target, scripted, { ...options, seconds: warmUpSeconds }, []);
  const { dir, remove } = temporaryDirectory('quorate-pgbench-');
  const logging = ['-l', `--log-prefix=${path.join(dir, 'log')}`];
  if (scripted.script === 'select-only') logging.push(`--sampling-rate=${SELECT_SAMPLING}`);
  const cpuBefore = exitedChildrenSeconds();
  const [outcomes, nodes] = await observed(target, () =>
    runAll(target, scripted, options, logging),
  );
  return checkedMeasurement(
    target,
    workload,
    { ...options, connections: undefined },
    {
      seconds: Math.max(...outcomes.map(({ seconds }) => seconds)),
      operations: sumBy(outcomes, ({ processed }) => processed),
      throughput: Number(sumBy(outcomes, ({ throughput }) => throughput).toFixed(2)),
      latency: { [scripted.script]: (await readLogs(dir).finally(remove)).toDistribution() },
      errors: failuresOf(outcomes),
      retries: {},
      driver: { cpuSeconds: exitedChildrenSeconds() - cpuBefore, stallMax: 0 },
      nodes,
    },
  );
};

/** Runs pgbench, and reports its transaction counts to the workload. */
async function runAll(
  { endpoints }: Target,
  scripted: Scripted,
  options: MeasureOptions,
  logging: readonly string[],
): Promise<readonly Outcome[]> {
  const { scale, protocol } = scripted.shape;
  const script = ['-M', protocol, '--failures-detailed', ...SCRIPT_FLAGS[scripted.script]];
  const run = { ...options, scale, script: [...script, ...logging] };
  return (await pgbenchOutputs(endpoints, run, EXIT_CODES)).map((text) => {
    const outcome = parseSummary(text);
    if (outcome === undefined) throw new QuorateError('bench', `pgbench failed:\n${text.trim()}`);
    // Each aborted client had one transaction with an unknown outcome.
    scripted.credit(outcome.processed, outcome.failures['aborted'] ?? 0);
    return outcome;
  });
}

function failuresOf(outcomes: readonly Outcome[]): Record<string, number> {
  const total: Record<string, number> = {};
  for (const { failures } of outcomes) {
    for (const [state, count] of Object.entries(failures)) {
      if (count > 0) total[state] = (total[state] ?? 0) + count;
    }
  }
  return total;
}

/** Parses pgbench's final summary. Returns undefined if pgbench ended before printing it. */
export function parseSummary(text: string): Outcome | undefined {
  const number = (pattern: RegExp): number => Number(pattern.exec(text)?.[1] ?? 0);
  if (!text.includes('tps = ')) return undefined;
  const processed = number(/transactions actually processed: (\d+)/);
  const throughput = number(/tps = ([\d.]+)/);
  return {
    processed,
    throughput,
    failures: {
      '40001': number(/serialization failures: (\d+)/),
      '40P01': number(/deadlock failures: (\d+)/),
      aborted: [...text.matchAll(/client \d+ aborted/g)].length,
    },
    seconds: throughput === 0 ? 0 : processed / throughput,
  };
}

/**
 * Reads latencies from pgbench's transaction logs. The third field is the latency in microseconds, or a word if the
 * transaction failed. With `-R`, it is measured from the scheduled start.
 */
async function readLogs(dir: string): Promise<LatencyHistogram> {
  const histogram = LatencyHistogram.empty();
  for (const file of fs.readdirSync(dir)) {
    const lines = readline.createInterface({ input: fs.createReadStream(path.join(dir, file)) });
    for await (const line of lines) {
      const latency = Number(line.split(' ')[2]);
      if (!Number.isNaN(latency)) histogram.record(latency);
    }
  }
  return histogram;
}
