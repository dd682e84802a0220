/**
 * The process's resource usage since it started: memory, CPU time, garbage collection and event-loop load. Everything
 * is read on demand, except the event-loop delay, which a timer samples ten times a second.
 */
import { monitorEventLoopDelay, performance } from 'node:perf_hooks';
import process from 'node:process';
import v8 from 'node:v8';
import type { DescribedCounters } from '../../counter-descriptions.ts';
import type { GcPause, GcMonitor } from './heap/gc-pauses.ts';
import { watchGc } from './heap/gc-pauses.ts';
import { lastKnown } from './shortage.ts';
import type { FileSystemSpace } from './disk/disk-space.ts';
import { watchDiskSpace } from './disk/disk-space.ts';

export interface ProcessUsage {
  /** Time since the process started, on the same clock as `gcLongest`. */
  readonly uptimeMs: number;
  readonly rssBytes: number;
  readonly heapUsedBytes: number;
  /** The heap size above which V8 terminates the process. */
  readonly heapLimitBytes: number;
  /** Memory used by buffers outside the heap. */
  readonly externalBytes: number;
  /** The file system that holds the data directory. */
  readonly disk: FileSystemSpace;
  /** The garbage collection pauses that were longer than every later one. */
  readonly gcLongest: readonly GcPause[];
  /** Names ending in `Max` hold the highest value seen, and all others are cumulative. Milliseconds are fractional. */
  readonly counters: Readonly<Record<string, number>>;
}

const SAMPLE_MS = 100;

/** Returns V8's heap limit, which is set by the process's flags at launch. */
export function heapLimitBytes(): number {
  return v8.getHeapStatistics().heap_size_limit;
}

/**
 * Starts monitoring the process, and returns a function that reads its usage. Call it once per process. It does not
 * keep the process alive.
 */
export function watchProcess(dataDir: string): () => ProcessUsage {
  const gc = watchGc();
  const delays = monitorEventLoopDelay({ resolution: SAMPLE_MS });
  delays.enable();
  // On Linux, this opens a file.
  const memoryUsage = lastKnown(() => process.memoryUsage());
  const diskSpace = watchDiskSpace(dataDir);
  let loopLateMs = 0;
  return () => {
    const { user, system } = process.cpuUsage();
    const { count, mean, max } = delays;
    // The histogram records the whole time between two samples, so subtract `SAMPLE_MS` to get the delay. An interval
    // can also be shorter than that, and `Math.max` then keeps the counter from decreasing.
    if (count > 0) loopLateMs = Math.max(loopLateMs, (mean / 1e6 - SAMPLE_MS) * count);
    const loopLateMsMax = count === 0 ? 0 : Math.max(0, max / 1e6 - SAMPLE_MS);
    const counters = {
      cpuUserMs: user / 1000,
      cpuSystemMs: system / 1000,
      ...gcCounters(gc),
      loopBusyMs: performance.eventLoopUtilization().active,
      loopLateMs,
      loopLateMsMax,
      loopSamples: count,
    } satisfies DescribedCounters;
    const { rss, heapUsed, external } = memoryUsage();
    const memory = { rssBytes: rss, heapUsedBytes: heapUsed, externalBytes: external };
    return {
      uptimeMs: performance.now(),
      disk: diskSpace(),
      gcLongest: gc.longest.list(),
      ...memory,
      heapLimitBytes: heapLimitBytes(),
      counters,
    };
  };
}

function gcCounters({ minor, major, forced }: GcMonitor): Record<string, number> {
  return {
    gcPauses: minor.count + major.count,
    gcMs: minor.ms + major.ms,
    gcMsMax: Math.max(minor.msMax, major.msMax),
    gcMinorPauses: minor.count,
    gcMinorMs: minor.ms,
    gcMinorMsMax: minor.msMax,
    gcMajorPauses: major.count,
    gcMajorMs: major.ms,
    gcMajorMsMax: major.msMax,
    gcForcedMs: forced.ms,
  } satisfies DescribedCounters;
}
