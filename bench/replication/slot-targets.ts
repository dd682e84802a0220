/**
 * Measures how much of pgbench's throughput an active slot costs, and how far its consumer lags under that load. The
 * lag is measured with a probe: a client whose commits are timed on the same clock as their arrival at the consumer.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { LatencyHistogram } from '../driver/histogram.ts';
import { withSession } from '../driver/measure.ts';
import { differences, endpointOf, queryNumber, runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import type { ReplicationBenchFlags } from '../flags/target-flags.ts';
import { PREPARED, loadPgbench, runPgbench } from '../peers/pgbench.ts';
import type { Runner } from '../runner.ts';
import type { BenchmarkTarget, Cell, Group, Sample } from '../targets/benchmark-target.ts';
import { limitedTo } from '../targets/benchmark-target.ts';
import type { System } from './database.ts';
import { createDatabase, createSlot, dropSlot } from './database.ts';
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

type SlotWindow = Readonly<Record<'throughput' | 'lag', Sample>>;

export function slotTargets(flags: ReplicationBenchFlags): Group {
  // The throughput and the lag of one repetition come from the same window.
  const withSlot = (name: string, system: System, figure: keyof SlotWindow): Cell => ({
    name,
    measure: async (runner, { repetition }) => {
      const run = async () => runWithSlot(await loaded(runner, flags, system), flags);
      return (await runner.once(`window ${repetition} on ${system}`, run))[figure];
    },
  });
  const costOn = (system: System): Omit<BenchmarkTarget, 'name'> => ({
    title: `TPC-B with a slot on ${system}, c${flags.clients}`,
    peer: 'itself without a slot',
    ours: withSlot(`${system} with a slot`, system, 'throughput'),
    theirs: {
      name: `${system} without a slot`,
      measure: async (runner) =>
        (await runLoad(await loaded(runner, flags, system), flags)).throughput,
    },
    isPeerFirst: true,
    unit: 'per second',
    needs: ['pgbench'],
  });
  const lag = { title: 'lag under TPC-B, p99', unit: 'microseconds' } as const;
  const ours = withSlot('slot-lag', 'Quorate', 'lag');
  const theirs = withSlot(`lag on ${PEER}`, PEER, 'lag');
  const needs = ['pgbench', 'postgres'];
  return [
    { ...costOn('Quorate'), name: 'slot-cost', limits: { bar: 0.85, aim: 0.95 } },
    limitedTo(LAG_MAX_US, { ...lag, name: ours.name, needs: ['pgbench'] }, ours),
    { ...costOn(PEER), name: 'slot-postgres-cost', needs },
    { ...lag, name: 'slot-postgres-lag', peer: PEER, ours, theirs, needs },
  ];
}

function loaded(runner: Runner, flags: ReplicationBenchFlags, system: System): Promise<Target> {
  return runner.once(`pgbench on ${system}`, async () => {
    const database = await createDatabase(runner, system, 'tpcb', 'CREATE TABLE probes (n int)');
    await loadPgbench(database, flags.scale);
    // Only Quorate has code to compile. With a slot, the warm-up covers the code of both kinds of window.
    const seconds = Math.min(flags.warmup, system === 'Quorate' ? Infinity : 2);
    if (seconds > 0) await runWithSlot(database, { ...flags, seconds });
    return database;
  });
}

async function runLoad(database: Target, flags: ReplicationBenchFlags) {
  const { scale, clients, seconds } = flags;
  const probes: Probe[] = [];
  const endMs = performance.now() + seconds * 1000;
  const [{ throughput, failed }] = await Promise.all([
    runPgbench(database.endpoints, { script: PREPARED, scale, clients, seconds }),
    withSession(database, async (session) => {
      while (performance.now() < endMs) {
        const sentMs = performance.now();
        await session.execute(PROBE, []);
        probes.push({ sentMs, acknowledgedMs: performance.now() });
        await sleep(PROBE_PAUSE_MS);
      }
    }),
  ]);
  return { throughput: { value: throughput, failed }, probes };
}

async function runWithSlot(database: Target, flags: ReplicationBenchFlags): Promise<SlotWindow> {
  const countTransfers = () => queryNumber(database, 'SELECT count(*) FROM pgbench_history');
  const before = await countTransfers();
  await createSlot(database, SLOT);
  const consumer = await SlotConsumer.start(endpointOf(database, 1), SLOT, 'probes');
  try {
    const { throughput, probes } = await runLoad(database, flags);
    // This last probe follows every other commit.
    await runSql(database, PROBE.text);
    await consumer.readUntil(
      () => consumer.arrivalsMs.length > probes.length && consumer.isBetweenTransactions,
    );
    const transfers = (await countTransfers()) - before;
    const expected = ROWS_PER_TRANSFER * transfers + probes.length + 1;
    const violations = differences('rows that the consumer received', consumer.rows, expected);
    const lag = { ...lagOf(probes, consumer.arrivalsMs), violations };
    return { throughput: { ...throughput, violations }, lag };
  } finally {
    consumer.close();
    await dropSlot(database, SLOT);
  }
}

function lagOf(probes: readonly Probe[], arrivalsMs: readonly number[]): Sample {
  const since = (event: keyof Probe): LatencyHistogram => {
    const histogram = new LatencyHistogram();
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
  return { value: lag.percentile(99), details };
}
