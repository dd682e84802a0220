/**
 * `quorate bench queue` runs a job queue on a new cluster and prints its throughput for each minute. The exit code is 1
 * if a check fails, or if the last minute is more than 20 % slower than the first.
 */
import { totalCounters } from '../driver/observe.ts';
import type { QueueFlags } from '../flags/workload-flags.ts';
import { withRunner } from '../runner.ts';
import { sumBy } from '../statistics.ts';
import { formatErrors, reportViolations, startTable } from '../table.ts';
import { jobQueue } from './job-queue.ts';

const WARM_UP_SECONDS = 10;
const SHARE_MIN = 0.8;

const COLUMNS = ['jobs/s', 'of the first minute', 'CPU µs per job', 'deleted rows scanned per job'];

export function runQueueCommand(flags: QueueFlags): Promise<number> {
  return withRunner(flags, async (runner) => {
    const target = await runner.quorate({ nodes: flags.nodes });
    const workload = jobQueue(flags.backlog, flags.steps > 1);
    const printRow = startTable(['minute', ...COLUMNS, 'errors']);
    let first: number | undefined;
    let share = 1;
    for (let minute = 1; minute <= flags.minutes; minute++) {
      const { throughput, operations, nodes, errors } = await runner.measure(target, workload, {
        clients: flags.clients,
        warmUpSeconds: minute === 1 ? WARM_UP_SECONDS : 0,
        seconds: 60,
        repetition: minute,
      });
      share = throughput / (first ??= throughput);
      printRow([
        String(minute),
        throughput.toFixed(0),
        `${Math.round(share * 100)} %`,
        ((sumBy(nodes, (node) => node.cpuSeconds ?? NaN) * 1e6) / operations).toFixed(0),
        ((totalCounters(nodes).deadKeysScanned ?? 0) / operations).toFixed(1),
        formatErrors(errors),
      ]);
    }
    return reportViolations(await runner.check()) === 0 && share >= SHARE_MIN ? 0 : 1;
  });
}
