/** Tests the metrics history on a simulated clock and disk: its windows, its summary, and what it survives. */
import { expect, it } from 'vitest';
import type { NodeStatus } from '../../../src/app/admin/status.ts';
import { chartsOf } from '../../../src/app/console/health/charts.ts';
import type { HistoryPoints } from '../../../src/app/history/metrics-history.ts';
import { MetricsHistory } from '../../../src/app/history/metrics-history.ts';
import { MetricsRecorder } from '../../../src/app/history/metrics-recorder.ts';
import { RingFile } from '../../../src/app/history/ring-file.ts';
import { perSecond } from '../../../src/app/history/sample.ts';
import { SimDisk } from '../../../src/app/sim/disk.ts';
import { SimClock, SimProcess, SimWorld } from '../../../src/app/sim/world.ts';
import { DurationHistogram } from '../../../base/duration-histogram.ts';

const MINUTE_MS = 60_000;

/** A machine whose node runs ten statements and one sync per second. */
class Machine {
  readonly world = new SimWorld(1);
  readonly clock = new SimClock(this.world, { skewMs: 0, rate: 1 });
  readonly disk = new SimDisk();
  syncMs = 2;
  freeBytes = 1e10;
  fillsPerSecond = 0;
  errors: Record<string, number> = {};
  more: Record<string, number> = {};
  process!: SimProcess;
  recorder!: MetricsRecorder;

  start(): this {
    const [syncs, counters] = [new DurationHistogram(), { sqlStatements: 0, logSyncs: 0 }];
    this.process = new SimProcess(this.world, this.clock);
    this.errors = {};
    const { env } = this.process;
    const work = (): void => {
      counters.sqlStatements += 10;
      counters.logSyncs++;
      syncs.add(this.syncMs);
      this.freeBytes -= this.fillsPerSecond;
      env.scheduler.after(1000, work);
    };
    env.scheduler.after(500, work);
    const status = (): NodeStatus =>
      structuredClone({
        isReady: true,
        counters: { ...counters, ...this.more },
        errors: this.errors,
        histograms: { syncs: syncs.counts, responses: [] },
        disk: { freeBytes: this.freeBytes },
        ranges: [],
        replicationLag: [],
        hasStarted: true,
      }) as unknown as NodeStatus;
    this.recorder = new MetricsRecorder({ env, status, measurePeers: () => undefined });
    this.recorder.start(() => this.disk);
    return this;
  }

  async run(ms: number): Promise<void> {
    await this.world.settle(new Promise<void>((done) => this.world.after(ms, done)), ms + 1);
  }

  async crash(downMs: number): Promise<void> {
    await this.run(1);
    this.process.kill();
    this.disk.crash(this.process.env.random, 0.5);
    await this.run(downMs - 1);
    this.start();
  }

  rates(count: number, stepMs = MINUTE_MS): (number | null)[] {
    return ratesOf(this.recorder.points({ stepMs, count, endInMs: 0 }));
  }
}

/** Ignores intervals that a sample only touches. */
function ratesOf(points: HistoryPoints): (number | null)[] {
  return points.map((point) =>
    point === null || point.ms < 100 ? null : Math.round(perSecond(point, 'sqlStatements') ?? 0),
  );
}

it('survives a crash, and shows the downtime as a gap at both resolutions', async () => {
  const machine = new Machine().start();
  await machine.run(2 * MINUTE_MS);
  await machine.crash(2 * MINUTE_MS);
  await machine.run(MINUTE_MS);
  expect(machine.rates(6)).toEqual([null, 10, 10, null, null, 10]);
  expect(machine.rates(8, 30_000)).toEqual([10, 10, null, null, null, null, 10, 10]);
});

it.each([3e10, -3e10])('keeps its order when the wall clock jumps by %d ms', async (jumpMs) => {
  const machine = new Machine().start();
  await machine.run(MINUTE_MS);
  machine.clock.skewMs = jumpMs;
  await machine.run(MINUTE_MS);
  await machine.crash(MINUTE_MS);
  await machine.run(MINUTE_MS);
  expect(machine.rates(5)).toEqual([null, 10, 10, null, 10]);
});

it('loses nothing if the wall clock goes back while the node is down', async () => {
  const machine = new Machine().start();
  await machine.run(2 * MINUTE_MS);
  machine.world.after(1000, () => (machine.clock.skewMs = -1e9));
  await machine.crash(MINUTE_MS);
  await machine.run(MINUTE_MS);
  expect(machine.rates(4)).toEqual([null, 10, 10, 10]);
});

it('shows a paused process as a gap', async () => {
  const machine = new Machine().start();
  await machine.run(MINUTE_MS + 1);
  machine.process.pause();
  await machine.run(2 * MINUTE_MS);
  machine.process.resume();
  await machine.run(MINUTE_MS);
  expect(machine.rates(4).slice(0, 2)).toEqual([10, null]);
});

it('keeps the history in memory while the disk fails, and stores again afterward', async () => {
  const machine = new Machine().start();
  await machine.run(MINUTE_MS);
  machine.disk.failWrites = true;
  await machine.run(MINUTE_MS + 1);
  machine.disk.failWrites = false;
  await machine.run(MINUTE_MS - 1);
  expect(machine.rates(6, 30_000)).toEqual([10, 10, 10, 10, 10, 10]);
  await machine.crash(30_000);
  await machine.run(1);
  expect(machine.rates(7, 30_000).slice(2)).toEqual([null, null, 10, 10, null]);
});

it('a ring file has a bounded size, and damage costs only the records that it touches', async () => {
  const disk = new SimDisk();
  const open = () => RingFile.open(disk, 'ring', 4);
  for (let endMs = 1; endMs <= 6; endMs++) await (await open()).ring.append({ endMs });
  expect((await open()).items.map(({ endMs }) => endMs)).toEqual([3, 4, 5, 6]);
  expect((await disk.readAll('ring'))?.length).toBe(4 * 2048);
  disk.flipBit('ring', 15);
  disk.erase('ring', 2 * 2048, 8);
  expect((await open()).items.map(({ endMs }) => endMs)).toEqual([4, 6]);
});

it('covers 24 hours with a bounded number of samples, and counts every event once', () => {
  const history = new MetricsHistory(new Machine().start().process.env);
  const sampleAt = (endMs: number) => ({ endMs, ms: 5000, sums: { sqlStatements: 50 }, peaks: {} });
  const endMs = 26 * 60 * MINUTE_MS;
  for (let ms = 5000; ms < endMs; ms += 5000) history.add(sampleAt(ms));
  expect(history.fine.length + history.coarse.length).toBe(2250);
  const points = history.points({ stepMs: 480_000, count: 180, endInMs: -1234 }, sampleAt(endMs));
  expect(new Set(points.map((point) => Math.round(point?.sums.sqlStatements ?? 0)))).toEqual(
    new Set([4800]),
  );
});

it('reports within 20 seconds a disk that has become slow, but not one stall', async () => {
  const machine = new Machine().start();
  await machine.run(6 * MINUTE_MS);
  machine.syncMs = 2000;
  await machine.run(4000);
  expect(machine.recorder.status().recent?.syncMs).toBe(2);
  await machine.run(16_000);
  expect(machine.recorder.status().recent).toMatchObject({ syncMs: 2000, usualSyncMs: 2 });
});

it('reports errors at once, and for 15 minutes even across a restart', async () => {
  const machine = new Machine().start();
  machine.errors['40001'] = 7;
  const errors = () => machine.recorder.status().recent?.errors;
  expect(errors()).toEqual({ '40001': 7 });
  await machine.run(MINUTE_MS);
  await machine.crash(13 * MINUTE_MS);
  await machine.run(1000);
  expect(errors()).toEqual({ '40001': 7 });
  await machine.run(2 * MINUTE_MS);
  expect(errors()).toEqual({});
});

it('remembers incidents by the minute, and tells starvation from overload', async () => {
  const machine = new Machine().start();
  const incidents = () => machine.recorder.status().recent?.incidents;
  machine.more = { loopStallMs: 3000, loopBusyMs: 4000, cpuUserMs: 500, rangesStuckNow: 1 };
  await machine.run(11_000);
  machine.more = { ...machine.more, rangesStuckNow: 0, raftElections: 2, sqlUnavailable: 9 };
  await machine.run(90_000);
  machine.more = { ...machine.more, loopStallMs: 5000, loopBusyMs: 6500, cpuUserMs: 2900 };
  await machine.run(MINUTE_MS + 10_000);
  expect(incidents()).toEqual({
    unavailable: [0, 0, 9],
    noQuorumMs: [0, 0, 10_000],
    elections: [0, 0, 2],
    starvedMs: [0, 0, 3000],
    overloadedMs: [0, 2000],
  });
  await machine.run(15 * MINUTE_MS);
  expect(Object.values(incidents() ?? {}).flat()).toEqual([]);
});

it('predicts a full disk from steady growth, but not from one large file', async () => {
  const machine = new Machine().start();
  await machine.run(10 * MINUTE_MS);
  machine.freeBytes = 6e9;
  await machine.run(MINUTE_MS);
  expect(machine.recorder.status().recent?.diskFullInMs).toBeUndefined();
  const filling = new Machine().start();
  filling.fillsPerSecond = 1e6;
  await filling.run(1_000_000);
  expect(filling.recorder.status().recent?.diskFullInMs).toBe(9_000_000);
});

it('charts compute percentiles from the responses of all nodes, and the lag of a node that is down', () => {
  const charts = chartsOf(
    [
      { node: 1, points: [{ ms: 5000, sums: { r5: 90, e23: 5 }, peaks: { lag3: 700 } }, null] },
      { node: 2, points: [{ ms: 5000, sums: { r20: 10, e23: 5 }, peaks: { lag3: 900 } }, null] },
      { node: 3, points: undefined },
    ],
    2,
  );
  const linesOf = (id: string) =>
    charts.find((chart) => chart.id === id)?.lines.map(({ label, values }) => [label, ...values]);
  expect(linesOf('latency')).toEqual([
    ['p50', 0.8222, null],
    ['p95', 800, null],
    ['p99', 960, null],
  ]);
  expect(linesOf('errors')).toEqual([['23xxx constraint violation', 120, null]]);
  expect(linesOf('lag')?.at(-1)).toEqual(['node 3', 900, null]);
});

it('charts show a gap in the lag while a node is down or no range has a leader', () => {
  const following = { ms: 5000, sums: {}, peaks: {} };
  const leading = { ...following, peaks: { leaders: 1 } };
  const charts = chartsOf(
    [
      { node: 1, points: [leading, leading, following] },
      { node: 2, points: [following, null, null] },
      { node: 3, points: undefined },
    ],
    3,
  );
  expect(charts.find(({ id }) => id === 'lag')?.lines.map(({ values }) => values)).toEqual([
    [0, 0, null],
    [0, null, null],
    [null, null, null],
  ]);
});
