/**
 * `quorate bench console` measures the overhead of an open web console on the node that serves it, in a regular
 * (non-demo) cluster. It measures the node's CPU time at idle, then the throughput under load. Each console view is
 * compared with the mean of the windows before and after it that have no viewer, which cancels out drift. The exit code
 * is 1 if a view costs at least 3 % beyond the margin of error.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { queryStatus } from '../../src/app/admin/query-node.ts';
import { runSql } from '../driver/queries.ts';
import type { ConsoleFlags } from '../flags/workload-flags.ts';
import { TABLE, hotKeys } from '../placement/hot-keys.ts';
import { withRunner } from '../runner.ts';
import type { Estimate } from '../statistics.ts';
import { estimateOf } from '../statistics.ts';
import { aligned, print } from '../table.ts';
import { numbered } from '../workloads/support.ts';
import type { View } from './viewer.ts';
import { VIEWS, Viewer } from './viewer.ts';

const ROWS = 20_000;
const SHARE_MAX = 0.03;
/** Time for new ranges to quiesce and for their leaders to spread over the nodes. */
const SETTLE_MS = 8000;
/** CPU time at idle varies little, so a few rounds are enough. */
const ROUNDS_AT_REST = 4;

export function runConsoleCommand(plan: ConsoleFlags): Promise<number> {
  const { 'http-port': httpPort, clients, seconds } = plan;
  return withRunner(plan, async (runner) => {
    const flags = ['--auto-split', 'off', '--console-sql', 'trust'];
    const workload = hotKeys(ROWS);
    const target = await runner.load(await runner.quorate({ isDemo: false, flags }), workload);
    // The further ranges are empty, so that all rows stay in the first one.
    const starts = [...numbered(ROWS, plan.ranges - 1, (id) => `(${id})`)].join();
    if (starts !== '') await runSql(target, `ALTER TABLE ${TABLE} SPLIT AT VALUES ${starts}`);
    const viewer = await Viewer.open(httpPort);
    for (const view of VIEWS)
      await viewer.whileViewing(view, () => sleep(SETTLE_MS / VIEWS.length));
    const idle = (): Promise<number> => busyShare(httpPort, seconds * 1000);
    const atRest = await costsOf(viewer, ROUNDS_AT_REST, idle, (viewed, alone) => viewed - alone);
    const busy = async (): Promise<number> =>
      (await runner.measure(target, workload, { clients, seconds, warmUpSeconds: 0 })).throughput;
    for (const view of VIEWS) await viewer.whileViewing(view, busy);
    const lostShare = (viewed: number, alone: number): number => 1 - viewed / alone;
    const underLoad = await costsOf(viewer, plan.repetitions, busy, lostShare);
    const rows = VIEWS.map((view, i) => [
      view,
      percent(must(atRest[i])),
      percent(must(underLoad[i])),
    ]);
    print(aligned([['view', 'share of a core while idle', 'throughput lost under load'], ...rows]));
    return [...atRest, ...underLoad].every(({ mean, margin }) => mean - margin < SHARE_MAX) ? 0 : 1;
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

/** Returns the cost of each of `VIEWS`. */
async function costsOf(
  viewer: Viewer,
  rounds: number,
  run: () => Promise<number>,
  costOf: (viewed: number, alone: number) => number,
): Promise<Estimate[]> {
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
  return Array.from(costs.values(), estimateOf);
}

function percent({ mean, margin }: Estimate): string {
  return `${(mean * 100).toFixed(1)} % ± ${(margin * 100).toFixed(1)} %`;
}
