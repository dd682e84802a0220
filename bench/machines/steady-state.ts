/** Measures a closed loop on simulated machines, and reports it in the format of a real measurement. */
import { LatencyHistogram } from '../driver/histogram.ts';
import type { Measurement } from '../driver/result.ts';
import type { MeasureOptions } from '../driver/target.ts';
import type { Workload } from '../workload.ts';
import { SqlFailure } from '../workload.ts';
import { ClosedLoop } from './closed-loop.ts';
import type { Machines } from './machines.ts';

/** The `target` of a simulated measurement. */
export const SIMULATED = 'simulated';

/** A client's first run prepares its statements, and does not meet a full queue. */
const WARM_UP_RUNS_PER_CLIENT = 2;
const RUNS_PER_CLIENT = 3;
/** The SQLSTATEs of requests that time out in a long queue. */
const OVERLOAD = /^(?:40003|57|58)/;

/** A measurement that an overload has ended has no operations. */
export async function measureSteadyState(
  machines: Machines,
  workload: Pick<Workload, 'name' | 'client'>,
  { clients, parameters, units }: Pick<MeasureOptions, 'clients' | 'parameters' | 'units'>,
  operationsMin: number,
): Promise<Measurement> {
  const loop = new ClosedLoop(machines, {
    clients,
    client: (index, random) => workload.client(index, clients, random),
  });
  let latency = LatencyHistogram.empty().toDistribution();
  let nodes: Measurement['nodes'] = [];
  const errors: Record<string, number> = {};
  const retries: Record<string, number> = {};
  try {
    await loop.run(WARM_UP_RUNS_PER_CLIENT * clients);
    const histogram = LatencyHistogram.empty();
    loop.onSuccess = (ms) => histogram.record(1000 * ms);
    const sample = await loop.measure(Math.max(operationsMin, RUNS_PER_CLIENT * clients));
    [latency, nodes] = [histogram.toDistribution(), sample.nodes];
    retries['40001'] = sample.conflicts;
    await loop.stop();
  } catch (error) {
    if (!(error instanceof SqlFailure) || !OVERLOAD.test(error.sqlState)) throw error;
    errors[error.sqlState] = 1;
    // This call rejects with the same error, once the other clients have ended.
    await loop.stop().catch(() => undefined);
  }
  // Operations end in bursts, so their number in a short window is imprecise. Little's law avoids that error.
  const seconds = (latency.count * latency.mean) / (1e6 * clients);
  return {
    workload: workload.name,
    parameters: { ...parameters, clients },
    target: SIMULATED,
    repetition: 1,
    mode: 'closed',
    clients,
    units,
    seconds,
    operations: latency.count,
    throughput: seconds === 0 ? 0 : latency.count / seconds,
    latency: { [workload.name]: latency },
    errors,
    retries,
    violations: [],
    driver: { cpuSeconds: 0, stallMax: 0 },
    nodes,
  };
}
