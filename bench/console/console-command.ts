/**
 * `npm run bench -- console` measures the overhead of an open web console on the node that serves it, in a regular
 * (non-demo) cluster. It measures the node's CPU time at idle, then the throughput under load. Each console view is
 * compared with the mean of the windows before and after it that have no viewer, which cancels out drift. The exit code
 * is 1 if a view costs at least 3 % beyond the margin of error.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../base/errors.ts';
import type { ReportRequest, SessionAnswer } from '../../src/app/console/api.ts';
import { observed } from '../driver/observe.ts';
import { runSql } from '../driver/queries.ts';
import { timeMs } from '../driver/wait.ts';
import type { ConsoleFlags } from '../flags/workload-flags.ts';
import { TABLE, hotKeys } from '../placement/hot-keys.ts';
import { withRunner } from '../runner.ts';
import type { Estimate } from '../statistics.ts';
import { estimateOf } from '../statistics.ts';
import { aligned, print } from '../table.ts';
import { numbered } from '../workloads/support.ts';

const ROWS = 20_000;
const SHARE_MAX = 0.03;
/** Time for new ranges to quiesce and for their leaders to spread over the nodes. */
const SETTLE_MS = 8000;
/** CPU time at idle varies little, so a few rounds are enough. */
const ROUNDS_AT_REST = 4;

type Poll = readonly [everyMs: number, route: string, report?: ReportRequest['name']];
type Send = (route: string, report?: string) => Promise<unknown>;

/** The requests that a browser repeats while it shows each view. */
const VIEWS: Readonly<Record<string, readonly Poll[]>> = {
  live: [[500, 'picture']],
  health: [
    [2000, 'figures'],
    [5000, 'history'],
  ],
  data: [[5000, 'session/report', 'data']],
  statements: [[5000, 'session/report', 'statements']],
  activity: [
    [2000, 'session/report', 'activity'],
    [10_000, 'session/report', 'failures'],
  ],
  backups: [[2000, 'session/report', 'backups']],
};

export function runConsoleCommand(plan: ConsoleFlags): Promise<number> {
  const { 'http-port': httpPort, clients, seconds } = plan;
  return withRunner(plan, async (runner) => {
    const flags = ['--auto-split', 'off', '--console-sql', 'trust'];
    const workload = hotKeys(ROWS);
    const target = await runner.load(await runner.quorate({ isDemo: false, flags }), workload);
    // The further ranges are empty, so that all rows stay in the first one.
    const starts = [...numbered(ROWS, plan.ranges - 1, (id) => `(${id})`)].join();
    if (starts !== '') await runSql(target, `ALTER TABLE ${TABLE} SPLIT AT VALUES ${starts}`);
    const send = await openConsole(httpPort);
    const views = Object.values(VIEWS);
    for (const view of views) await whileViewing(send, view, () => sleep(SETTLE_MS / views.length));
    const idle = async (): Promise<number> => {
      const [ms, [node]] = await observed(target, () => timeMs(() => sleep(seconds * 1000)));
      const { cpuUserMs = NaN, cpuSystemMs = NaN } = node?.counters ?? {};
      if (Number.isNaN(cpuUserMs)) throw new QuorateError('bench', 'the node does not respond');
      return (cpuUserMs + cpuSystemMs) / ms;
    };
    const atRest = await costsOf(send, ROUNDS_AT_REST, idle, (viewed, alone) => viewed - alone);
    const busy = async (): Promise<number> =>
      (await runner.measure(target, workload, { clients, seconds, warmUpSeconds: 0 })).throughput;
    for (const view of views) await whileViewing(send, view, busy);
    const lost = await costsOf(send, plan.repetitions, busy, (viewed, alone) => 1 - viewed / alone);
    const costs = views.map((_, i) => [atRest, lost].map((all) => estimateOf(all[i] ?? [])));
    const rows = Object.keys(VIEWS).map((view, i) => [view, ...(costs[i] ?? []).map(percent)]);
    print(aligned([['view', 'share of a core while idle', 'throughput lost under load'], ...rows]));
    return costs.flat().every(({ mean, margin }) => mean - margin < SHARE_MAX) ? 0 : 1;
  });
}

/** Returns the costs of each of `VIEWS`, one for each round. */
async function costsOf(
  send: Send,
  rounds: number,
  run: () => Promise<number>,
  costOf: (viewed: number, alone: number) => number,
): Promise<number[][]> {
  const costs: number[][] = [];
  let before = await run();
  for (let round = 0; round < rounds; round++) {
    for (const [i, view] of Object.values(VIEWS).entries()) {
      const [viewed, after] = [await whileViewing(send, view, run), await run()];
      (costs[i] ??= []).push(costOf(viewed, (before + after) / 2));
      before = after;
    }
  }
  return costs;
}

async function openConsole(httpPort: number): Promise<Send> {
  const call = async (route: string, body?: object): Promise<string> => {
    const headers = { 'content-type': 'application/json' };
    const request = body && { method: 'POST', headers, body: JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${httpPort}/console/api/${route}`, request);
    if (!response.ok) throw new QuorateError('bench', `${route}: ${await response.text()}`);
    return response.text();
  };
  const answer = JSON.parse(await call('session', {})) as SessionAnswer;
  if ('error' in answer) throw new QuorateError('bench', answer.error.message);
  return (route, name) => call(route, name ? { session: answer.session, name } : undefined);
}

async function whileViewing<T>(
  send: Send,
  view: readonly Poll[],
  work: () => Promise<T>,
): Promise<T> {
  const done = work();
  let isOver = false;
  let last: Promise<unknown> = Promise.resolve();
  const over = Promise.allSettled([done]).then(() => (isOver = true));
  const poll = async ([everyMs, route, report]: Poll): Promise<void> => {
    while (!isOver) {
      // A console session refuses concurrent requests, so they are sent one at a time.
      last = last.then(() => send(route, report));
      await Promise.all([last, Promise.race([sleep(everyMs), over])]);
    }
  };
  return (await Promise.all([done, ...view.map(poll)]))[0];
}

function percent({ mean, margin }: Estimate): string {
  return `${(mean * 100).toFixed(1)} % ± ${(margin * 100).toFixed(1)} %`;
}
