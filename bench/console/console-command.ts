/**
 * `quorate bench console` measures the overhead of an open web console on the node that serves it, in a regular
 * (non-demo) cluster. It measures the node's CPU time at idle, then the throughput under load. Each console view is
 * compared with the mean of the windows before and after it that have no viewer, which cancels out drift. The exit code
 * is 1 if a view costs at least 3 % beyond the margin of error.
 */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { queryStatus } from '../../src/app/admin/query-node.ts';
import { QuorateError } from '../../base/errors.ts';
import { DEFAULT_NODE_COUNT, portsOf, startCluster } from '../driver/cluster.ts';
import { measure, withSession } from '../driver/measure.ts';
import type { Target } from '../driver/target.ts';
import { HotKeys, TABLE } from '../placement/hot-keys.ts';
import type { Estimate } from '../statistics.ts';
import { estimateOf } from '../statistics.ts';
import type { View } from './viewer.ts';
import { VIEWS, Viewer } from './viewer.ts';
import type { ConsoleFlags } from '../flags/workload-flags.ts';

const ROWS = 20_000;
const SHARE_MAX = 0.03;
/** Time for new ranges to quiesce and for their leaders to spread over the nodes. */
const SETTLE_MS = 8000;
/** CPU time at idle varies little, so a few rounds are enough. */
const ROUNDS_AT_REST = 4;

export async function runConsoleCommand(plan: ConsoleFlags): Promise<number> {
  const { httpPort } = portsOf(plan);
  const cluster = await startCluster({
    nodes: DEFAULT_NODE_COUNT,
    ...portsOf(plan),
    isDemo: false,
    flags: ['--auto-split', 'off', '--console-sql', 'trust'],
  });
  try {
    const workload = new HotKeys(ROWS);
    await load(cluster.target, workload, plan.ranges);
    const viewer = await Viewer.open(httpPort);
    for (const view of VIEWS)
      await viewer.whileViewing(view, () => sleep(SETTLE_MS / VIEWS.length));
    const atRest = await measureAlternately(viewer, ROUNDS_AT_REST, {
      run: () => busyShare(httpPort, plan.seconds * 1000),
      costOf: (viewed, alone) => viewed - alone,
    });
    printCosts(atRest, 'of one CPU core while the node is idle');
    const run = (): Promise<number> => throughput(cluster.target, workload, plan);
    for (const view of VIEWS) await viewer.whileViewing(view, run);
    const costOf = (viewed: number, alone: number): number => 1 - viewed / alone;
    const underLoad = await measureAlternately(viewer, plan.repetitions, { run, costOf });
    printCosts(underLoad, 'of throughput lost under load');
    const costs = [...atRest.values(), ...underLoad.values()];
    return costs.every(({ mean, margin }) => mean - margin < SHARE_MAX) ? 0 : 1;
  } finally {
    await cluster.stop();
  }
}

/** Loads the table and adds empty ranges after it, so that all rows stay in the first range. */
function load(target: Target, workload: HotKeys, ranges: number): Promise<void> {
  return withSession(target, async (session) => {
    await workload.load(session);
    const starts = Array.from({ length: ranges - 1 }, (_, i) => `(${ROWS + i})`);
    if (starts.length > 0)
      await session.query(`ALTER TABLE ${TABLE} SPLIT AT VALUES ${starts.join()}`);
  });
}

async function busyShare(httpPort: number, forMs: number): Promise<number> {
  const read = async (): Promise<{ busyMs: number; atMs: number }> => {
    const { status, problem = '' } = await queryStatus({ host: '127.0.0.1', httpPort });
    if (status === undefined) throw new QuorateError('bench', `the node ${problem}`);
    const { cpuUserMs = NaN, cpuSystemMs = NaN } = status.counters;
    return { busyMs: cpuUserMs + cpuSystemMs, atMs: status.uptimeMs };
  };
  const before = await read();
  await sleep(forMs);
  const after = await read();
  return (after.busyMs - before.busyMs) / (after.atMs - before.atMs);
}

async function throughput(target: Target, workload: HotKeys, plan: ConsoleFlags): Promise<number> {
  const { clients, seconds } = plan;
  const options = { clients, seconds, warmUpSeconds: 0, isLoading: false, isChecking: false };
  return (await measure(target, workload, options)).throughput;
}

interface CostMeasurement {
  readonly run: () => Promise<number>;
  readonly costOf: (viewed: number, alone: number) => number;
}

async function measureAlternately(
  viewer: Viewer,
  rounds: number,
  { run, costOf }: CostMeasurement,
): Promise<ReadonlyMap<View, Estimate>> {
  const costs = new Map(VIEWS.map((view): [View, number[]] => [view, []]));
  let before = await run();
  for (let round = 0; round < rounds; round++) {
    for (const [view, ofView] of costs) {
      const viewed = await viewer.whileViewing(view, run);
      const after = await run();
      ofView.push(costOf(viewed, (before + after) / 2));
      before = after;
    }
  }
  return new Map(Array.from(costs, ([view, ofView]) => [view, estimateOf(ofView)]));
}

function printCosts(costs: ReadonlyMap<View, Estimate>, ofWhat: string): void {
  for (const [view, { mean, margin }] of costs) {
    process.stdout.write(`${view}: ${percent(mean)} (± ${percent(margin)}) ${ofWhat}\n`);
  }
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)} %`;
}
