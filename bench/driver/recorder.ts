/** Records the operations of a measurement window: latencies by kind, and failures and retries by SQLSTATE. */
import { LatencyHistogram } from './histogram.ts';
import type { Distribution } from './result.ts';

type Histograms = Record<string, LatencyHistogram>;

export class Recorder {
  operations = 0;
  readonly errors: Record<string, number> = {};
  readonly retries: Record<string, number> = {};
  /** How late operations started although a client was idle and waiting for them. */
  readonly delay = new LatencyHistogram();
  readonly #latency: Histograms = {};
  readonly #serviceTime: Histograms = {};

  succeeded(kind: string, latencyUs: number, serviceUs: number): void {
    this.operations++;
    (this.#latency[kind] ??= new LatencyHistogram()).record(latencyUs);
    (this.#serviceTime[kind] ??= new LatencyHistogram()).record(serviceUs);
  }

  failed(sqlState: string, isRetried: boolean): void {
    const counts = isRetried ? this.retries : this.errors;
    counts[sqlState] = (counts[sqlState] ?? 0) + 1;
  }

  get latency(): Record<string, Distribution> {
    return distributionsOf(this.#latency);
  }

  get serviceTime(): Record<string, Distribution> {
    return distributionsOf(this.#serviceTime);
  }
}

function distributionsOf(histograms: Histograms): Record<string, Distribution> {
  const sorted = Object.entries(histograms).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(sorted.map(([kind, each]) => [kind, each.toDistribution()]));
}
