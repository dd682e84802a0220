/** Checks that latency histograms keep three significant digits, survive serialization, and can be merged. */
import { describe, expect, it } from 'vitest';
import { LatencyHistogram, mergeDistributions } from '../../../bench/driver/histogram.ts';

function of(values: Iterable<number>): LatencyHistogram {
  const histogram = new LatencyHistogram();
  for (const value of values) histogram.record(value);
  return histogram;
}

function* upTo(count: number, step: number): Generator<number> {
  for (let i = 1; i <= count; i++) yield i * step;
}

describe('LatencyHistogram', () => {
  it('reports percentiles to within 0.1%', () => {
    const found = of(upTo(10_000, 7)).toDistribution();
    for (const [value, expected] of [
      [found.p50, 35_000],
      [found.p90, 63_000],
      [found.p99, 69_300],
      [found.p999, 69_930],
      [found.mean, 35_003.5],
    ] as const) {
      expect(Math.abs(value - expected) / expected).toBeLessThan(0.001);
    }
    expect(found.count).toBe(10_000);
    expect(found.max).toBeGreaterThanOrEqual(70_000);
  });

  it('never reports a percentile above the maximum', () => {
    const found = of([123_457]).toDistribution();
    expect(found.p50).toBe(found.max);
  });

  it('clamps out-of-range values', () => {
    const found = of([0, 0.2, 1e12]).toDistribution();
    expect(found.p50).toBe(1);
    expect(found.max).toBeGreaterThanOrEqual(600_000_000);
    expect(found.count).toBe(3);
  });

  it('round-trips through its encoding', () => {
    const written = of(upTo(1000, 13)).toDistribution();
    expect(mergeDistributions([written])).toEqual(written);
  });

  it('merges distributions', () => {
    const low = of(upTo(100, 1)).toDistribution();
    const high = of(upTo(100, 1000)).toDistribution();
    const merged = mergeDistributions([low, high]);
    expect(merged.count).toBe(200);
    expect(merged.p50).toBe(100);
    expect(Math.abs(merged.max - high.max) / high.max).toBeLessThan(0.001);
  });

  it('reports zeros when empty', () => {
    const { p99, mean, max, count } = mergeDistributions([]);
    expect([p99, mean, max, count]).toEqual([0, 0, 0, 0]);
  });
});
