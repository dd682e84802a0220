/**
 * Measures how much of pgbench's throughput an active slot costs, and how far its consumer lags under that load. The
 * lag is measured with a probe: a client whose commits are timed on the same clock as their arrival at the consumer.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ReplicationBenchFlags } from '../flags/target-flags.ts';
import { LatencyHistogram } from '../driver/histogram.ts';
import { loadPgbench, runPgbench, whyNoPgbench } from '../peers/pgbench.ts';
import { whyNoPostgres } from '../peers/postgres.ts';
import type { Cell, CellRun, Part, Sample } from '../targets/benchmark-target.ts';
import { joined, limitedTo } from '../targets/benchmark-target.ts';
import type { Resources } from '../targets/resources.ts';
import type { System } from './database.ts';
import { Database, differences, targetOf } from './database.ts';
import { SlotConsumer } from './slot-consumer.ts';

const LAG_MAX_US = 50_000;
const PROBE_PAUSE_MS = 10;
const PROBE = { name: 'probe', text: 'INSERT INTO probes VALUES (1)' };
const ROWS_PER_TRANSFER = 4;
const SLOT = 'active';
const PEER: System = 'PostgreSQL ANY 1';

interface Probe {
  readonly sentMs: number;
  readonly acknowledgedMs: number;
}

interface Window {
  readonly throughput: Sample;
  readonly probes: readonly Probe[];
}

interface SlotWindow {
  readonly throughput: Sample;
  readonly lag: Sample;
}

export function slotTargets(flags: ReplicationBenchFlags): Part {
  // The throughput and the lag of one repetition come from the same window.
  const windows = new Map<string, Promise<SlotWindow>>();
  const withSlot = (system: System, figure: keyof SlotWindow): Cell['measure'] => {
    return async (resources, run) => {
      const key = `${system} ${run.repetition}`;
      const window =
        windows.get(key) ?? runWithSlot(await loaded(resources, flags, system), flags, run);
      windows.set(key, window);
      return (await window)[figure];
    };
  };
  const cellsOf = (system: System): Cell[] => [
    {
      name: `${system} without a slot`,
      measure: async (resources, run) =>
        (await runLoad(await loaded(resources, flags, system), flags, run)).throughput,
    },
    { name: `${system} with a slot`, measure: withSlot(system, 'throughput') },
  ];
  const whyNoPeer = (): string | undefined => whyNoPgbench() ?? whyNoPostgres();
  const costOf = (system: System) =>
    ({
      title: `TPC-B with a slot on ${system}, c${flags.clients}`,
      peer: 'itself without a slot',
      ours: `${system} with a slot`,
      theirs: `${system} without a slot`,
      unit: 'per second',
    }) as const;
  const lag = { title: 'lag under TPC-B, p99', unit: 'microseconds' } as const;
  const limits = { bar: 0.85, aim: 0.95 };
  return joined(
    {
      cells: cellsOf('Quorate'),
      targets: [{ ...costOf('Quorate'), name: 'slot-cost', limits, missing: whyNoPgbench }],
    },
    limitedTo(
      LAG_MAX_US,
      { ...lag, name: 'slot-lag', missing: whyNoPgbench },
      { measure: withSlot('Quorate', 'lag') },
    ),
    {
      cells: [...cellsOf(PEER), { name: `lag on ${PEER}`, measure: withSlot(PEER, 'lag') }],
      targets: [
        { ...costOf(PEER), name: 'slot-postgres-cost' },
        {
          ...lag,
          name: 'slot-postgres-lag',
          peer: PEER,
          ours: 'slot-lag',
          theirs: `lag on ${PEER}`,
        },
      ].map((target) => ({ ...target, limits: undefined, missing: whyNoPeer })),
    },
  );
}

async function loaded(
  resources: Resources,
  flags: ReplicationBenchFlags,
  system: System,
): Promise<Database> {
  const target = await targetOf(resources, system);
  await resources.once(`pgbench on ${system}`, async () => {
    const database = await Database.create(target, 'tpcb', 'CREATE TABLE probes (n int)');
    await loadPgbench(database.endpoint(0), flags.scale);
    // Only Quorate has code to compile. With a slot, the warm-up covers the code of both kinds of window.
    const seconds = Math.min(flags.warmup, system === 'Quorate' ? Infinity : 2);
    if (seconds > 0) await runWithSlot(database, flags, { seconds });
  });
  return new Database(target, 'tpcb');
}

async function runLoad(
  database: Database,
  { scale, clients }: ReplicationBenchFlags,
  { seconds }: Pick<CellRun, 'seconds'>,
): Promise<Window> {
  const probes: Probe[] = [];
  const endMs = performance.now() + seconds * 1000;
  const [{ throughput, failed }] = await Promise.all([
    runPgbench(database.endpoints, { script: ['-M', 'prepared'], scale, clients, seconds }),
    database.withSession(0, async (session) => {
      while (performance.now() < endMs) {
        const sentMs = performance.now();
        await session.execute(PROBE, []);
        probes.push({ sentMs, acknowledgedMs: performance.now() });
        await sleep(PROBE_PAUSE_MS);
      }
    }),
  ]);
  return { throughput: { value: throughput, failed, violations: [] }, probes };
}

async function runWithSlot(
  database: Database,
  flags: ReplicationBenchFlags,
  run: Pick<CellRun, 'seconds'>,
): Promise<SlotWindow> {
  const countTransfers = async (): Promise<number> =>
    Number((await database.run('SELECT count(*) FROM pgbench_history'))[0]);
  const before = await countTransfers();
  await database.createSlot(SLOT);
  const consumer = await SlotConsumer.start(database.endpoint(1), SLOT, 'probes');
  try {
    const { throughput, probes } = await runLoad(database, flags, run);
    // This last probe follows every other commit.
    await database.run(PROBE.text);
    await consumer.readUntil(
      () => consumer.arrivalsMs.length > probes.length && consumer.isBetweenTransactions,
    );
    const transfers = (await countTransfers()) - before;
    const expected = ROWS_PER_TRANSFER * transfers + probes.length + 1;
    const violations = differences('rows that the consumer received', consumer.rows, expected);
    return {
      throughput: { ...throughput, violations },
      lag: { ...lagOf(probes, consumer.arrivalsMs), violations },
    };
  } finally {
    consumer.close();
    await database.dropSlot(SLOT);
  }
}

function lagOf(
  probes: readonly Probe[],
  arrivalsMs: readonly number[],
): Omit<Sample, 'violations'> {
  const since = (event: keyof Probe): LatencyHistogram => {
    const histogram = LatencyHistogram.empty();
    probes.forEach((probe, i) => histogram.record(((arrivalsMs[i] ?? NaN) - probe[event]) * 1000));
    return histogram;
  };
  const [lag, total] = [since('acknowledgedMs'), since('sentMs')];
  const details = {
    'lag p50, ms': lag.percentile(50) / 1000,
    'lag p99, ms': lag.percentile(99) / 1000,
    'from sending p50, ms': total.percentile(50) / 1000,
    'from sending p99, ms': total.percentile(99) / 1000,
    probes: probes.length,
  };
  return { value: lag.percentile(99), failed: 0, details };
}
