/**
 * Latency histograms in microseconds, based on HdrHistogram. They keep three significant digits from 1 µs to ten
 * minutes, so a percentile is accurate to 0.1 %. Their memory use does not depend on the number of operations.
 */
import { createHistogram, importHistogram } from 'node:perf_hooks';
import zlib from 'node:zlib';
import type { Distribution } from './result.ts';

// @types/node lacks these functions.
declare module 'node:perf_hooks' {
  interface Histogram {
    export(): Uint8Array;
  }
  function importHistogram(data: Uint8Array): RecordableHistogram;
}

/** Ten minutes. Longer latencies are recorded as this value. */
const LATENCY_MAX_US = 600_000_000;

export class LatencyHistogram {
  readonly #histogram = createHistogram({ highest: LATENCY_MAX_US, figures: 3 });

  get count(): number {
    return this.#histogram.count;
  }

  /** Records a latency. Values below one microsecond are recorded as one. */
  record(microseconds: number): void {
    const whole = Math.round(microseconds);
    this.#histogram.record(whole < 1 ? 1 : Math.min(whole, LATENCY_MAX_US));
  }

  add({ histogram }: Distribution): void {
    this.#histogram.add(importHistogram(zlib.inflateSync(Uint8Array.fromBase64(histogram))));
  }

  /** Returns a percentile in microseconds, or 0 if the histogram is empty. */
  percentile(percent: number): number {
    return this.#histogram.percentile(percent);
  }

  toDistribution(): Distribution {
    const { count, mean, max } = this.#histogram;
    return {
      count,
      mean: count === 0 ? 0 : Math.round(mean),
      p50: this.percentile(50),
      p90: this.percentile(90),
      p99: this.percentile(99),
      p999: this.percentile(99.9),
      max,
      histogram: zlib.deflateSync(this.#histogram.export()).toBase64(),
    };
  }
}

export function mergeDistributions(parts: readonly Distribution[]): Distribution {
  const merged = new LatencyHistogram();
  for (const part of parts) merged.add(part);
  return merged.toDistribution();
}
