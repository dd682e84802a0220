/**
 * Statistics on this process's garbage collection pauses, as V8 reports them: their number, their total time, and the
 * longest pause in any window that ends now. Minor collections empty the young generation. All others count as major:
 * mark-compact, incremental marking steps and weak callbacks. Work that V8 does on background threads is not a pause
 * and is not counted.
 */
import type { PerformanceEntry } from 'node:perf_hooks';
import { PerformanceObserver, constants } from 'node:perf_hooks';

export interface GcPause {
  /** When the pause ended, in milliseconds since the process started. */
  readonly endedMs: number;
  readonly ms: number;
}

/** The number of pauses, with their total and maximum duration in fractional milliseconds. */
export interface GcTotals {
  count: number;
  ms: number;
  msMax: number;
}

/** Maximum number of pauses that `LongestPauses` keeps. The longest one is always among them. */
const PAUSES_MAX = 256;

/**
 * A monotonic stack of the pauses that are longer than every later one. The longest pause since any moment is the first
 * in the list that ended after that moment. The list stays short: for random durations, its length is logarithmic in
 * the number of pauses.
 */
export class LongestPauses {
  readonly #pauses: GcPause[] = [];

  add(pause: GcPause): void {
    const pauses = this.#pauses;
    while ((pauses.at(-1)?.ms ?? Infinity) <= pause.ms) pauses.pop();
    pauses.push(pause);
    // Drop the second pause, so that the first, which is the longest ever, is kept.
    if (pauses.length > PAUSES_MAX) pauses.splice(1, 1);
  }

  list(): readonly GcPause[] {
    return [...this.#pauses];
  }
}

/** The performance entry that an observer receives for the type `gc`. */
type GcEntry = PerformanceEntry & {
  readonly detail: { readonly kind: number; readonly flags: number };
};

export interface GcMonitor {
  readonly minor: Readonly<GcTotals>;
  readonly major: Readonly<GcTotals>;
  /** The major collections that the process has requested. They count in `major` too. */
  readonly forced: Readonly<Pick<GcTotals, 'ms'>>;
  readonly longest: LongestPauses;
}

export function watchGc(): GcMonitor {
  const watch = {
    minor: noTotals(),
    major: noTotals(),
    forced: { ms: 0 },
    longest: new LongestPauses(),
  };
  const observer = new PerformanceObserver((list) => {
    for (const { startTime, duration, detail } of list.getEntries() as GcEntry[]) {
      const totals =
        detail.kind === constants.NODE_PERFORMANCE_GC_MINOR ? watch.minor : watch.major;
      totals.count++;
      totals.ms += duration;
      if (duration > totals.msMax) totals.msMax = duration;
      const isForced = (detail.flags & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED) !== 0;
      if (isForced && totals === watch.major) watch.forced.ms += duration;
      watch.longest.add({ endedMs: startTime + duration, ms: duration });
    }
  });
  observer.observe({ entryTypes: ['gc'] });
  return watch;
}

function noTotals(): GcTotals {
  return { count: 0, ms: 0, msMax: 0 };
}
