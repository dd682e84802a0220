/**
 * Tests the comparison of two benchmark results: how measurements are paired, ratios of medians, and when a difference
 * is noise.
 */
import { describe, expect, it } from 'vitest';
import { compareFigures, compareResults } from '../../../bench/compare.ts';
import { LatencyHistogram } from '../../../bench/driver/histogram.ts';
import type { Measurement, RunResult } from '../../../bench/driver/result.ts';
import { RESULT_FORMAT } from '../../../bench/driver/result.ts';
import { formatMeasurement } from '../../../bench/run-report.ts';

function measured(
  throughput: number,
  repetition: number,
  more: Partial<Measurement> = {},
): Measurement {
  const histogram = new LatencyHistogram();
  for (let us = 1000; us <= 2000; us += 10) histogram.record(us);
  return {
    workload: 'w',
    parameters: { clients: 4, rows: 10 },
    target: 't',
    repetition,
    mode: 'closed',
    clients: 4,
    seconds: 10,
    operations: throughput * 10,
    throughput,
    latency: { op: histogram.toDistribution() },
    errors: {},
    retries: {},
    violations: [],
    driver: { cpuSeconds: 1, stallMax: 0 },
    nodes: [{ name: 'node 1', cpuSeconds: 5, counters: { syncs: throughput }, gauges: {} }],
    ...more,
  };
}

function resultOf(measurements: readonly Measurement[], node = 'v20.0.0'): RunResult {
  return {
    format: RESULT_FORMAT,
    date: '2026-01-01T00:00:00Z',
    command: [],
    settings: {},
    machine: { cpus: 2, cpuModel: 'm', memoryBytes: 1, os: 'o', node },
    build: { version: '0' },
    measurements,
  };
}

describe('compareFigures', () => {
  it('is the ratio of the medians', () => {
    expect(compareFigures([1, 100, 10], [20, 22]).slice(2)).toEqual(['2.100', 'within noise']);
    expect(compareFigures([0], [1])[2]).toBe('-');
  });

  it('reports noise when repetitions overlap, and unknown noise without repetitions', () => {
    expect(compareFigures([10, 12], [12, 15]).at(-1)).toBe('within noise');
    expect(compareFigures([10, 12], [12.1, 15]).at(-1)).toBe('differs');
    expect(compareFigures([12.1, 15], [10, 12]).at(-1)).toBe('differs');
    expect(compareFigures([10], [20, 21]).at(-1)).toBe('noise unknown');
  });
});

describe('compareResults', () => {
  it('matches measurements by workload, parameters and target, in any parameter order', () => {
    const a = resultOf([
      measured(100, 1),
      measured(110, 2),
      measured(5, 1, { workload: 'gone' }),
      measured(7, 1, { parameters: { clients: 8, rows: 10 } }),
    ]);
    const b = resultOf([
      measured(200, 1, { parameters: { rows: 10, clients: 4 } }),
      measured(230, 2, { parameters: { rows: 10, clients: 4 } }),
      measured(7, 1, { target: 'other' }),
    ]);
    const text = compareResults(a, b);
    expect(text.match(/^\w.*/gm)).toEqual([
      'w on t, clients=4 rows=10',
      'only in A: gone on t, clients=4 rows=10',
      'only in A: w on t, clients=8 rows=10',
      'only in B: w on other, clients=4 rows=10',
    ]);
    expect(text).toMatch(/throughput.*\| 2\.048 \| differs/);
    expect(text).toMatch(/p50.*\| 1\.000 \|/);
    expect(text).toMatch(/CPU.*\| 0\.490 \|/);
  });

  it('warns about different machines and about results that failed their check', () => {
    const a = resultOf([measured(1, 1)]);
    const b = resultOf([measured(1, 1, { violations: ['money is gone'] })], 'v22.0.0');
    expect(compareResults(a, b).match(/^warning: /gm)).toHaveLength(2);
  });
});

describe('formatMeasurement', () => {
  it('prints throughput, cost, errors and violations', () => {
    const text = formatMeasurement(
      measured(100, 1, {
        errors: { '40001': 3 },
        violations: ['a row is gone'],
        units: { name: 'rows', perOperation: 10 },
      }),
    );
    expect(text).toContain('100 operations/s, 1000 rows/s');
    expect(text).toContain('40001: 3');
    expect(text).toContain('5.0000 ms CPU per operation (50 % of a core)');
    expect(text).toMatch(/syncs +\| 0\.1 /);
    expect(text).toContain('VIOLATED\n    a row is gone');
    expect(text).toMatch(/op +\| 1\.500/);
    expect(text).not.toContain('GC');
  });

  it("prints the nodes' garbage collection time", () => {
    const gc = { pauses: 7, ms: 123.4, longestMs: 45.67 };
    const nodes = measured(100, 1).nodes.map((node) => ({ ...node, gc }));
    const text = formatMeasurement(measured(100, 1, { nodes }));
    expect(text).toContain(', GC 123 ms in 7 pauses, longest 45.7 ms\n');
  });
});
