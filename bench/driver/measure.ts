/**
 * Runs one measurement: load, warm-up, measurement window and data check. The window ends after a fixed time.
 * Operations still in progress are awaited but not counted. Nodes are sampled just before and after the window, so
 * their counters and CPU times cover a few extra milliseconds.
 */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Workload } from '../workload.ts';
import { SessionWorker } from './client.ts';
import { Load } from './load.ts';
import { observed } from './observe.ts';
import { SeededRandom } from './random.ts';
import { Recorder } from './recorder.ts';
import type { DriverUsage, Measurement } from './result.ts';
import { sharedSessions } from './shared-session.ts';
import type { DriverSession, Measure, MeasureOptions, Target } from './target.ts';
import { timeMs } from './wait.ts';

/** Time allowed for operations still in progress after the window. Their connections are then closed. */
const DRAIN_MAX_MS = 30_000;
/** Sampling interval for the driver's own event-loop stalls. */
const STALL_RESOLUTION_MS = 10;
/** Index of the random stream for arrival times, chosen to differ from all client streams. */
const SCHEDULE_STREAM = 1_000_000;

export const measure: Measure = async (target, workload, options) => {
  if (options.isLoading !== false) await withSession(target, (session) => workload.load(session));
  const { clients, connections } = options;
  const own = (index: number) => target.connect(index);
  const connect = connections === undefined ? own : sharedSessions(connections, own);
  const workers: SessionWorker[] = [];
  const seed = (options.seed ?? 1) + (options.repetition ?? 1) - 1;
  let windowed: Windowed;
  try {
    for (let i = 0; i < clients; i++) {
      const random = new SeededRandom(seed, i);
      const client = workload.client(i, random);
      workers.push(new SessionWorker(client, random, await connect(i), () => connect(i)));
    }
    windowed = await runWindow(target, workers, options, new SeededRandom(seed, SCHEDULE_STREAM));
  } finally {
    for (const worker of workers) worker.close();
  }
  return checkedMeasurement(target, workload, options, windowed);
};

type Windowed = Omit<
  Measurement,
  'workload' | 'parameters' | 'target' | 'repetition' | 'mode' | 'clients' | 'violations'
>;

/** Checks the data after a window, and completes its measurement. */
export async function checkedMeasurement(
  target: Target,
  workload: Workload,
  options: MeasureOptions,
  windowed: Windowed,
): Promise<Measurement> {
  const { clients, connections, rate, isChecking = true } = options;
  return {
    workload: workload.name,
    parameters: {
      ...options.parameters,
      clients,
      ...(connections === undefined ? {} : { connections }),
      ...(rate === undefined ? {} : { rate }),
    },
    target: target.name,
    repetition: options.repetition ?? 1,
    mode: rate === undefined ? 'closed' : 'open',
    clients,
    rate,
    units: options.units,
    ...windowed,
    violations: isChecking ? await withSession(target, (session) => workload.check(session)) : [],
  };
}

export async function withSession<T>(
  target: Target,
  use: (session: DriverSession) => Promise<T>,
  client = 0,
): Promise<T> {
  const session = await target.connect(client);
  try {
    return await use(session);
  } finally {
    session.close();
  }
}

async function runWindow(
  target: Target,
  workers: readonly SessionWorker[],
  options: MeasureOptions,
  schedule: SeededRandom,
): Promise<Windowed> {
  const { rate, retriesMax = 0, operationsEach } = options;
  const recorder = new Recorder();
  const random = (): number => schedule.next();
  const load = new Load(workers, { rate, retriesMax, operationsEach, random }, recorder);
  const isTimed = operationsEach === undefined;
  if (isTimed) {
    load.start();
    await Promise.race([sleep(options.warmUpSeconds * 1000), load.ended]);
  }
  const [{ backlog, seconds, driver }, nodes] = await observed(target, async () => {
    const stalls = monitorEventLoopDelay({ resolution: STALL_RESOLUTION_MS });
    const cpuBefore = process.cpuUsage();
    stalls.enable();
    load.beginWindow();
    const ms = await timeMs(() => {
      if (isTimed) return Promise.race([sleep(options.seconds * 1000), load.ended]);
      load.start();
      return load.ended;
    });
    const backlog = load.endWindow();
    stalls.disable();
    const { user, system } = process.cpuUsage(cpuBefore);
    const driver: DriverUsage = {
      cpuSeconds: (user + system) / 1e6,
      stallMax: Math.max(0, Math.round(stalls.max / 1000 - STALL_RESOLUTION_MS * 1000)),
      startDelay: rate === undefined ? undefined : recorder.delay.toDistribution(),
    };
    return { backlog, seconds: ms / 1000, driver };
  });
  const timer = setTimeout(() => workers.forEach((worker) => worker.close()), DRAIN_MAX_MS);
  await load.stop().finally(() => clearTimeout(timer));
  return {
    seconds: Number(seconds.toFixed(3)),
    operations: recorder.operations,
    throughput: Number((recorder.operations / seconds).toFixed(2)),
    latency: recorder.latency,
    serviceTime: rate === undefined ? undefined : recorder.serviceTime,
    backlog: rate === undefined ? undefined : backlog,
    errors: recorder.errors,
    retries: recorder.retries,
    driver,
    nodes,
  };
}
