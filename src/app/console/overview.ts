/**
 * Provides cluster snapshots and metrics, on a node or in the demo process. It queries all nodes on demand and caches
 * each response for a time that grows with the number of ranges. The console's cost is therefore bounded, regardless of
 * how many viewers there are and how often they poll.
 */
import type { Clock } from '../../../base/env/env.ts';
import type { HttpAnswer } from '../../../base/env/http.ts';
import { json } from './calls.ts';
import type { Reading } from './cluster-metrics.ts';
import { clusterMetricsOf } from './cluster-metrics.ts';
import type { AskHistory } from './health/cluster-history.ts';
import { clusterHistoryOf } from './health/cluster-history.ts';
import type { WindowName } from './health/health-api.ts';
import { mergeReports } from './merge-reports.ts';
import type { Faults, RangeSelection, NodeReport } from './cluster-snapshot.ts';

export interface OverviewPorts {
  readonly clock: Clock;
  readonly seenFrom: number | undefined;
  readonly members: () => readonly number[];
  /** Fetches one node's report. Resolves to undefined if the node does not respond in time. */
  readonly reportOf: (node: number, look: RangeSelection) => Promise<NodeReport | undefined>;
  readonly readingOf: (node: number) => Promise<Reading | undefined>;
  readonly historyOf: AskHistory;
  readonly faults: () => Faults | undefined;
}

interface CacheEntry {
  readonly answer: Promise<HttpAnswer>;
  untilMs: number;
}

interface Computed {
  readonly value: unknown;
  readonly keepMs: number;
}

const SNAPSHOT_CACHE_MS = 80;
const SNAPSHOT_CACHE_MS_PER_RANGE = 1;
const METRICS_CACHE_MS = 1500;
const METRICS_CACHE_MS_PER_RANGE = 4;
const HISTORY_CACHE_MS = 2500;
/** Longer windows cost more and change less, so they are kept for this share of their step. */
const HISTORY_CACHE_STEPS = 1 / 16;
const CACHE_ENTRIES_MAX = 16;

export class Overview {
  readonly #ports: OverviewPorts;
  readonly #cache = new Map<string, CacheEntry>();
  #lastReports: readonly NodeReport[] = [];

  constructor(ports: OverviewPorts) {
    this.#ports = ports;
  }

  snapshot(look: RangeSelection): Promise<HttpAnswer> {
    return this.#cached(`picture ${look.join()}`, async () => {
      const { clock, seenFrom, members, reportOf: partOf, faults } = this.#ports;
      const ids = members();
      const answers = await Promise.all(ids.map((node) => partOf(node, look)));
      const parts = answers.flatMap((part) => part ?? []);
      const earlier = this.#lastReports.filter(
        ({ id }) => ids.includes(id) && !parts.some((part) => part.id === id),
      );
      this.#lastReports = [...parts, ...earlier];
      const atMs = Math.round(clock.monotonicMs());
      const value = mergeReports({ atMs, look, parts, earlier, seenFrom, faults: faults() });
      const keepMs = Math.max(SNAPSHOT_CACHE_MS, value.ranges.length * SNAPSHOT_CACHE_MS_PER_RANGE);
      return { value, keepMs };
    });
  }

  metrics(): Promise<HttpAnswer> {
    return this.#cached('figures', async () => {
      const { clock, members, readingOf } = this.#ports;
      const ids = members();
      const answers = await Promise.all(ids.map((node) => readingOf(node)));
      const all = answers.flatMap((reading) => reading ?? []);
      const atMs = Math.round(clock.monotonicMs());
      const ranges = Math.max(0, ...all.map(({ metrics }) => metrics.quorate_ranges ?? 0));
      return {
        value: clusterMetricsOf({ atMs, members: ids, readings: all }),
        keepMs: Math.max(METRICS_CACHE_MS, ranges * METRICS_CACHE_MS_PER_RANGE),
      };
    });
  }

  history(window: WindowName): Promise<HttpAnswer> {
    return this.#cached(`history ${window}`, async () => {
      const { clock, members, historyOf } = this.#ports;
      const value = await clusterHistoryOf(window, clock.wallMs(), members(), historyOf);
      const forStepMs = value.missing.length > 0 ? 0 : value.stepMs * HISTORY_CACHE_STEPS;
      return { value, keepMs: Math.max(HISTORY_CACHE_MS, forStepMs) };
    });
  }

  /** Clears the cache, so that the next snapshot shows a change that was just made. */
  invalidate(): void {
    this.#cache.clear();
  }

  #cached(name: string, make: () => Promise<Computed>): Promise<HttpAnswer> {
    const { clock } = this.#ports;
    const known = this.#cache.get(name);
    if (known !== undefined && known.untilMs > clock.monotonicMs()) return known.answer;
    if (this.#cache.size >= CACHE_ENTRIES_MAX) this.#cache.clear();
    const answer = make().then(
      ({ value, keepMs }) => {
        kept.untilMs = clock.monotonicMs() + keepMs;
        return json(value);
      },
      (error: unknown) => {
        kept.untilMs = 0;
        throw error;
      },
    );
    const kept: CacheEntry = { answer, untilMs: Infinity };
    this.#cache.set(name, kept);
    return answer;
  }
}
