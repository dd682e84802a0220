/**
 * `quorate bench queue` runs a job queue on a new cluster and prints its throughput for each minute. The exit code is 1
 * if a check fails, or if the last minute is more than 20 % slower than the first.
 */
import process from 'node:process';
import { portsOf, startCluster } from '../driver/cluster.ts';
import { latencyOf } from '../driver/latency.ts';
import { measure, withSession } from '../driver/measure.ts';
import type { Measurement } from '../driver/result.ts';
import { JobQueue } from './job-queue.ts';
import type { QueueFlags } from '../flags/workload-flags.ts';

const WARM_UP_SECONDS = 10;
const SHARE_MIN = 0.8;

export async function runQueueCommand(plan: QueueFlags): Promise<number> {
  const cluster = await startCluster({
    nodes: plan.nodes,
    ...portsOf(plan),
    latency: latencyOf(plan),
  });
  try {
    const { target } = cluster;
    const workload = new JobQueue(plan.backlog, plan.steps > 1);
    await withSession(target, (session) => workload.load(session));
    let first: number | undefined;
    let share = 1;
    for (let minute = 1; minute <= plan.minutes; minute++) {
      const measured = await measure(target, workload, {
        clients: plan.clients,
        warmUpSeconds: minute === 1 ? WARM_UP_SECONDS : 0,
        seconds: 60,
        repetition: minute,
        isLoading: false,
        isChecking: false,
      });
      share = measured.throughput / (first ??= measured.throughput);
      process.stdout.write(`minute ${minute}: ${describe(measured, share)}\n`);
    }
    const violations = await withSession(target, (session) => workload.check(session));
    for (const violation of violations) process.stdout.write(`VIOLATED: ${violation}\n`);
    return violations.length === 0 && share >= SHARE_MIN ? 0 : 1;
  } finally {
    await cluster.stop();
  }
}

function describe({ throughput, operations, nodes, errors }: Measurement, share: number): string {
  const cpuSeconds = nodes.reduce((sum, node) => sum + (node.cpuSeconds ?? NaN), 0);
  const stepped = nodes.reduce((sum, { counters }) => sum + (counters.deadKeysScanned ?? 0), 0);
  return [
    `${Math.round(throughput)} jobs/s (${Math.round(share * 100)} % of the first minute)`,
    `${Math.round((cpuSeconds * 1e6) / operations)} us of CPU per job`,
    `${(stepped / operations).toFixed(1)} deleted rows scanned per job`,
    ...Object.entries(errors).map(([state, count]) => `${count} failed with ${state}`),
  ].join(', ');
}
