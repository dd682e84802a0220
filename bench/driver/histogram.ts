/**
 * Latency histograms in microseconds, based on HdrHistogram. They keep three significant digits from 1 µs to ten
 * minutes, so a percentile is accurate to 0.1 %. Their memory use does not depend on the number of operations.
 */
import { build, decodeFromCompressedBase64, encodeIntoCompressedBase64 } from 'hdr-histogram-js';
import type { Distribution } from './result.ts';

/** Ten minutes. Longer latencies are recorded as this value. */
const LATENCY_MAX_US = 600_000_000;

export class LatencyHistogram {
  readonly #histogram = build({
    bitBucketSize: 32,
    autoResize: false,
    lowestDiscernibleValue: 1,
    highestTrackableValue: LATENCY_MAX_US,
    numberOfSignificantValueDigits: 3,
  });

  get count(): number {
    return this.#histogram.totalCount;
  }

  /** Records a latency. Values below one microsecond are recorded as one. */
  record(microseconds: number): void {
    const whole = Math.round(microseconds);
    this.#histogram.recordValue(whole < 1 ? 1 : Math.min(whole, LATENCY_MAX_US));
  }

  add({ histogram }: Distribution): void {
    this.#histogram.add(decodeFromCompressedBase64(histogram));
  }

  /** Returns a percentile in microseconds, or 0 if the histogram is empty. */
  percentile(percent: number): number {
    return Math.min(this.#histogram.getValueAtPercentile(percent), this.#histogram.maxValue);
  }

  toDistribution(): Distribution {
    const { totalCount, mean, maxValue } = this.#histogram;
    return {
      count: totalCount,
      mean: totalCount === 0 ? 0 : Math.round(mean),
      p50: this.percentile(50),
      p90: this.percentile(90),
      p99: this.percentile(99),
      p999: this.percentile(99.9),
      max: maxValue,
      histogram: encodeIntoCompressedBase64(this.#histogram),
    };
  }
}

export function mergeDistributions(parts: readonly Distribution[]): Distribution {
  const merged = new LatencyHistogram();
  for (const part of parts) merged.add(part);
  return merged.toDistribution();
}
