/**
 * `quorate bench placement` demonstrates automatic range splitting and leader placement. It loads a table with one
 * statement and prints its ranges once it has split. Clients on all nodes then work on a hot part of the table, while
 * throughput and leaders are printed periodically. The exit code is 1 if the table does not split or the data check
 * fails.
 */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { portsOf, startCluster } from '../driver/cluster.ts';
import { latencyOf } from '../driver/latency.ts';
import { measure, withSession } from '../driver/measure.ts';
import type { Target } from '../driver/target.ts';
import type { Field } from '../workload.ts';
import { HotKeys, TABLE } from './hot-keys.ts';
import type { PlacementFlags } from '../flags/workload-flags.ts';

const WINDOW_S = 5;
const SPLIT_MAX_S = 60;
/** Time allowed for further splits after the first one. */
const SETTLE_MS = 2000;

export async function runPlacementCommand(plan: PlacementFlags): Promise<number> {
  const cluster = await startCluster({
    nodes: plan.nodes,
    ...portsOf(plan),
    latency: latencyOf(plan),
  });
  try {
    const { target } = cluster;
    const workload = new HotKeys(plan.rows);
    if (!(await loadUntilSplit(target, workload))) return 1;
    await keepBusy(target, workload, plan);
    const violations = await withSession(target, (session) => workload.check(session));
    for (const violation of violations) print(`VIOLATED: ${violation}`);
    return violations.length === 0 ? 0 : 1;
  } finally {
    await cluster.stop();
  }
}

async function loadUntilSplit(target: Target, workload: HotKeys): Promise<boolean> {
  const began = performance.now();
  const seconds = (): number => (performance.now() - began) / 1000;
  await withSession(target, (session) => workload.load(session));
  print(`loaded after ${seconds().toFixed(1)} s`);
  const deadline = seconds() + SPLIT_MAX_S;
  while ((await rangesOf(target)).length === 1) {
    if (seconds() > deadline) {
      print(`the table did not split within ${SPLIT_MAX_S} s`);
      return false;
    }
    await sleep(250);
  }
  print(`split after ${seconds().toFixed(1)} s`);
  await sleep(SETTLE_MS);
  await printRanges(target);
  return true;
}

async function keepBusy(target: Target, workload: HotKeys, plan: PlacementFlags): Promise<void> {
  const window = { warmUpSeconds: 0, seconds: WINDOW_S, isLoading: false, isChecking: false };
  for (let second = WINDOW_S; second <= plan.seconds; second += WINDOW_S) {
    const options = { ...window, clients: plan.clients, repetition: second };
    const { throughput, errors, nodes, operations } = await measure(target, workload, options);
    const failed = Object.entries(errors).map(
      ([state, count]) => `, ${count} failed with ${state}`,
    );
    const leaders = (await rangesOf(target)).map(([, , , leader]) => leader).join(' ');
    const costs = nodes.map(({ cpuSeconds = NaN }) => Math.round((cpuSeconds * 1e6) / operations));
    const rate = `${Math.round(throughput)} /s${failed.join('')}`;
    print(
      `${second} s: ${rate}; leaders ${leaders}; CPU us per operation, by node: ${costs.join(' ')}`,
    );
  }
  await printRanges(target);
}

async function rangesOf(target: Target): Promise<readonly (readonly Field[])[]> {
  const shown = `SHOW RANGES FROM TABLE ${TABLE}`;
  const [result] = await withSession(target, (session) => session.query(shown));
  return result?.rows ?? [];
}

async function printRanges(target: Target): Promise<void> {
  for (const [id, start, , leader, , bytes, , , why] of await rangesOf(target)) {
    const size = `${Math.round(Number(bytes) / 2 ** 20)} MiB`;
    print(`  range ${id} from ${start}: ${size}, led by ${leader}${why ? `; ${why}` : ''}`);
  }
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
