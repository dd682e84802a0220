/**
 * A sample of a node's metrics: what happened during an interval. Samples can be merged into longer ones. Their keys
 * are stored on disk and sent to peers, so add keys instead of changing their meaning.
 */
import { BUCKET_BOUNDS_MS, quantileMs } from '../../../base/duration-histogram.ts';
import type { ErrorClass } from '../../../base/error-classes.ts';
import { ERROR_CLASS_NAMES } from '../../../base/error-classes.ts';
import type { NodeStatus } from '../admin/status.ts';

/** The counters of `/status` whose increase is recorded. */
const SUMMED = [
  'sqlStatements',
  'sqlIndexMisses',
  'sqlUnavailable',
  'txnRetries',
  'raftElections',
  'raftCommitted',
  'logSyncs',
  'netBytesSent',
  'cpuUserMs',
  'cpuSystemMs',
  'loopBusyMs',
  'loopLateMs',
  'loopStallMs',
  'loopSamples',
] as const;

const GAUGES = {
  rss: (status) => status.rssBytes,
  diskFree: (status) => status.disk.freeBytes,
  diskUsed: (status) => status.counters.diskUsedBytes,
  clients: (status) => status.clientCount,
  lockWaiters: (status) => status.counters.lockWaitersNow,
  inflight: (status) => status.counters.raftInflightNow,
  leaders: (status) => status.ranges.filter(({ isLeader }) => isLeader).length,
  short: (status) => status.counters.rangesShortNow,
  // A node that is starting has not reached its peers yet.
  stuck: (status) => (status.hasStarted ? status.counters.rangesStuckNow : 0),
} satisfies Record<string, (status: NodeStatus) => number | undefined>;

/**
 * `r3` counts the responses in bucket 3, and `e23` the errors of class 23. `syncMedians` adds up the median sync times
 * of `syncSamples` samples.
 */
export type SumKey =
  | (typeof SUMMED)[number]
  | `r${number}`
  | `e${ErrorClass}`
  | 'syncMedians'
  | 'syncSamples';
/** `lag2` is the replication lag of node 2 in the ranges that this node leads, in milliseconds. */
export type PeakKey = keyof typeof GAUGES | `lag${number}`;

type Values<Key extends string> = Partial<Record<Key, number>>;

/** An absent value is zero. */
export interface Measurements {
  /** The time for which the node was running. */
  ms: number;
  readonly sums: Values<SumKey>;
  /** The highest values that were sampled. */
  readonly peaks: Values<PeakKey>;
}

export interface Sample extends Readonly<Measurements> {
  /** The end of the interval, on the boot clock of this process's machine. */
  readonly endMs: number;
}

/** Bounds the size of a sample in a large cluster. */
const LAGS_MAX = 8;
const RESPONSE_KEYS = [...BUCKET_BOUNDS_MS, Infinity].map((_, bucket): SumKey => `r${bucket}`);

export function measurementsBetween(before: NodeStatus, now: NodeStatus, ms: number): Measurements {
  const sums: Values<SumKey> = {};
  const peaks: Values<PeakKey> = {};
  const put = <Key extends string>(values: Values<Key>, key: Key, value = 0): void => {
    if (value > 0) values[key] = value;
  };
  const growthOf = (name: 'responses' | 'syncs'): number[] =>
    now.histograms[name].map((count, i) => count - (before.histograms[name][i] ?? 0));
  for (const name of SUMMED) {
    put(sums, name, (now.counters[name] ?? 0) - (before.counters[name] ?? 0));
  }
  for (const name of ERROR_CLASS_NAMES) {
    put(sums, `e${name}`, (now.errors[name] ?? 0) - (before.errors[name] ?? 0));
  }
  for (const [bucket, count] of growthOf('responses').entries()) put(sums, `r${bucket}`, count);
  const syncMs = quantileMs(growthOf('syncs'), 0.5);
  if (syncMs !== undefined) Object.assign(sums, { syncMedians: syncMs, syncSamples: 1 });
  for (const [name, read] of Object.entries(GAUGES)) put(peaks, name as PeakKey, read(now));
  const lags = now.replicationLag.toSorted((a, b) => b.ms - a.ms).slice(0, LAGS_MAX);
  for (const lag of lags) put(peaks, `lag${lag.nodeId}`, lag.ms);
  return { ms, sums, peaks };
}

export function noMeasurements(): Measurements {
  return { ms: 0, sums: {}, peaks: {} };
}

/** Adds a share of `from` to `into`. */
export function addTo(into: Measurements, from: Readonly<Measurements>, share = 1): void {
  into.ms += from.ms * share;
  for (const key of Object.keys(from.sums) as SumKey[]) {
    into.sums[key] = (into.sums[key] ?? 0) + (from.sums[key] ?? 0) * share;
  }
  for (const key of Object.keys(from.peaks) as PeakKey[]) {
    into.peaks[key] = Math.max(into.peaks[key] ?? 0, from.peaks[key] ?? 0);
  }
}

export function merged(all: readonly Readonly<Measurements>[]): Measurements {
  const total = noMeasurements();
  for (const each of all) addTo(total, each);
  return total;
}

export function responseTimesOf({ sums }: Measurements): number[] {
  return RESPONSE_KEYS.map((key) => sums[key] ?? 0);
}

export function perSecond({ sums, ms }: Measurements, key: SumKey): number | undefined {
  return ms > 0 ? ((sums[key] ?? 0) * 1000) / ms : undefined;
}

export function cpuCoresOf({ sums, ms }: Measurements): number | undefined {
  return ms > 0 ? ((sums.cpuUserMs ?? 0) + (sums.cpuSystemMs ?? 0)) / ms : undefined;
}

export function medianSyncMs({ sums }: Measurements): number | undefined {
  return sums.syncSamples ? (sums.syncMedians ?? 0) / sums.syncSamples : undefined;
}

export function meanLoopDelayMs({ sums }: Measurements): number | undefined {
  return sums.loopSamples ? (sums.loopLateMs ?? 0) / sums.loopSamples : undefined;
}
