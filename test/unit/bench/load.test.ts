/** Tests the closed and open load loops with a virtual clock. */
import { describe, expect, it } from 'vitest';
import type { Clock } from '../../../bench/driver/database.ts';
import { LatencyHistogram } from '../../../bench/driver/histogram.ts';
import type { LoadOptions, Worker } from '../../../bench/driver/load.ts';
import { Load } from '../../../bench/driver/load.ts';
import { Recorder } from '../../../bench/driver/recorder.ts';
import { SeededRandom } from '../../../bench/driver/random.ts';
import { SqlFailure } from '../../../bench/workload.ts';

const MS = 1000;

/**
 * A virtual clock in microseconds. Timers fire in order, and all work that one triggers finishes before the next fires.
 */
class TestClock implements Clock {
  #now = 0;
  #order = 0;
  readonly #timers: { readonly at: number; readonly order: number; call(): void }[] = [];

  nowMs(): number {
    return this.#now / MS;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((call) =>
      this.#timers.push({ at: this.#now + ms * MS, order: this.#order++, call }),
    );
  }

  async runUntil(end: number): Promise<void> {
    await settled();
    for (;;) {
      this.#timers.sort((a, b) => a.at - b.at || a.order - b.order);
      const [next] = this.#timers;
      if (next === undefined || next.at > end) break;
      this.#timers.shift();
      this.#now = next.at;
      next.call();
      await settled();
    }
    this.#now = end;
  }
}

function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

const CLOSED: LoadOptions = { rate: undefined, retriesMax: 0, random: () => 0 };

function workerOf(run: () => Promise<string>): Worker & { rewinds: number } {
  const worker = {
    run,
    rewinds: 0,
    rewind: () => {
      worker.rewinds++;
    },
  };
  return worker;
}

/** Returns a worker whose operation number i, counted from 0, takes `durationOf(i)` microseconds. */
function timed(clock: TestClock, durationOf: (index: number) => number): Worker {
  let count = 0;
  return workerOf(async () => {
    await clock.sleep(durationOf(count++) / MS);
    return 'op';
  });
}

/** Returns the value that a histogram reports for a latency: the upper end of its bucket. */
function recordedAs(microseconds: number): number {
  const histogram = new LatencyHistogram();
  histogram.record(microseconds);
  return histogram.toDistribution().max;
}

describe('the closed loop', () => {
  it('begins an operation when the last one has ended, and counts those that end in the window', async () => {
    const clock = new TestClock();
    const recorder = new Recorder();
    const workers = [timed(clock, () => 2 * MS), timed(clock, () => 4 * MS)];
    const load = new Load(workers, CLOSED, recorder, clock);
    load.start();
    await clock.runUntil(100 * MS);
    load.beginWindow();
    await clock.runUntil(200 * MS);
    expect(load.endWindow()).toBe(0);
    await clock.runUntil(300 * MS);
    expect(recorder.operations).toBe(50 + 25);
    expect(recorder.latency['op']?.max).toBe(recordedAs(4 * MS));
    const ended = load.stop();
    await clock.runUntil(400 * MS);
    await ended;
  });

  it('counts failures by SQLSTATE, pauses after a lost connection, and continues', async () => {
    const clock = new TestClock();
    const recorder = new Recorder();
    let count = 0;
    const worker = workerOf(async () => {
      await clock.sleep(1);
      count++;
      if (count === 2) throw new SqlFailure('23505', 'twice');
      if (count === 3) throw new SqlFailure('08006', 'gone');
      return 'op';
    });
    const load = new Load([worker], CLOSED, recorder, clock);
    load.start();
    load.beginWindow();
    await clock.runUntil(110 * MS);
    expect(recorder.errors).toEqual({ '08006': 1, '23505': 1 });
    // One operation succeeds before the failures, and seven more after the pause ends at 103 ms.
    expect(recorder.operations).toBe(1 + 7);
  });

  it('retries the same operation after a conflict, up to the retry limit', async () => {
    const clock = new TestClock();
    const recorder = new Recorder();
    let count = 0;
    const worker = workerOf(async () => {
      await clock.sleep(1);
      if (++count % 3 !== 0) throw new SqlFailure('40001', 'conflict');
      return 'op';
    });
    const load = new Load([worker], { ...CLOSED, retriesMax: 2 }, recorder, clock);
    load.start();
    load.beginWindow();
    await clock.runUntil(30 * MS);
    expect(recorder.errors).toEqual({});
    expect(recorder.retries).toEqual({ '40001': 20 });
    expect(worker.rewinds).toBe(20);
    expect(recorder.operations).toBe(10);
    // Latency runs from the start of the first try to the end of the last.
    expect(recorder.latency['op']?.p50).toBe(recordedAs(3 * MS));
  });

  it('gives up when there are no tries left', async () => {
    const clock = new TestClock();
    const recorder = new Recorder();
    const worker = workerOf(async () => {
      await clock.sleep(1);
      throw new SqlFailure('40P01', 'deadlock');
    });
    const load = new Load([worker], { ...CLOSED, retriesMax: 1 }, recorder, clock);
    load.start();
    load.beginWindow();
    await clock.runUntil(10 * MS);
    expect(recorder.errors).toEqual({ '40P01': 5 });
    expect(recorder.retries).toEqual({ '40P01': 5 });
  });

  it('stops on an error that is not a SQL failure', async () => {
    const clock = new TestClock();
    const broken = workerOf(() => Promise.reject(new TypeError('a bug')));
    const load = new Load([broken, timed(clock, () => MS)], CLOSED, new Recorder(), clock);
    load.start();
    await expect(load.ended).rejects.toThrow('a bug');
  });
});

describe('the open loop', () => {
  /** This random value makes every exponentially distributed gap exactly 1 ms. */
  const steady = { rate: 1000, retriesMax: 0, random: () => 1 - Math.exp(-1) };

  it('counts latency from when an operation was due', async () => {
    const clock = new TestClock();
    const recorder = new Recorder();
    // One operation stalls for 100 ms, during which 99 more become due. All others are nearly instant.
    const worker = timed(clock, (index) => (index === 10 ? 100 * MS : 10));
    const load = new Load([worker], steady, recorder, clock);
    load.start();
    load.beginWindow();
    await clock.runUntil(1000 * MS + 500);
    // The last operation may have only just become due.
    expect(load.endWindow()).toBeLessThanOrEqual(1);
    expect(recorder.operations).toBeGreaterThanOrEqual(999);
    const { p50 = 0, p90 = 0, p99 = 0, max = 0 } = recorder.latency['op'] ?? {};
    expect(p50).toBeLessThanOrEqual(2 * MS);
    // A tenth of the operations had to wait. A closed loop would have seen only one slow operation (coordinated
    // omission).
    expect(p90).toBeGreaterThan(MS);
    expect(p99).toBeGreaterThan(80 * MS);
    expect(max).toBeGreaterThanOrEqual(100 * MS);
    expect(recorder.serviceTime['op']?.p99).toBeLessThan(MS);
  });

  it('reports the backlog when the database does not keep up', async () => {
    const clock = new TestClock();
    const recorder = new Recorder();
    const load = new Load([timed(clock, () => 2 * MS)], steady, recorder, clock);
    load.start();
    load.beginWindow();
    await clock.runUntil(1000 * MS + 500);
    const backlog = load.endWindow();
    expect(recorder.operations + backlog).toBe(1000);
    expect(backlog).toBeGreaterThanOrEqual(500);
    expect(recorder.latency['op']?.max).toBeGreaterThan(490 * MS);
  });

  it('holds the mean rate with many clients and random gaps', async () => {
    const clock = new TestClock();
    const recorder = new Recorder();
    const random = new SeededRandom(7);
    const options = { rate: 2000, retriesMax: 0, random: () => random.next() };
    const workers = Array.from({ length: 20 }, () => timed(clock, () => 3 * MS));
    const load = new Load(workers, options, recorder, clock);
    load.start();
    load.beginWindow();
    await clock.runUntil(5_000 * MS);
    load.endWindow();
    expect(recorder.operations).toBeGreaterThan(9_600);
    expect(recorder.operations).toBeLessThan(10_400);
    // A worker is always free, so only timer delay adds to the latency.
    expect(recorder.latency['op']?.max).toBeLessThan(5 * MS);
  });

  it("discards the warm-up's backlog when the measurement window begins", async () => {
    const clock = new TestClock();
    const recorder = new Recorder();
    // The warm-up completes only five operations in 250 ms, which leaves a backlog of 245.
    const worker = timed(clock, () => (clock.nowMs() < 250 ? 50 * MS : 500));
    const load = new Load([worker], steady, recorder, clock);
    load.start();
    await clock.runUntil(260 * MS);
    load.beginWindow();
    await clock.runUntil(360 * MS + 900);
    expect(load.endWindow()).toBeLessThanOrEqual(1);
    expect(recorder.operations).toBeGreaterThanOrEqual(99);
    expect(recorder.operations).toBeLessThanOrEqual(100);
    expect(recorder.latency['op']?.max).toBeLessThan(3 * MS);
  });
});
