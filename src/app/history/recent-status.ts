/** Summarizes a node's metrics history for its status, so that one request is enough for a diagnosis. */
import { totalOf } from '../../../base/duration-histogram.ts';
import { ERROR_CLASS_NAMES } from '../../../base/error-classes.ts';
import { medianOf } from '../../../base/median.ts';
import { THRESHOLDS } from '../admin/findings.ts';
import type { Incidents, RecentStatus } from '../admin/status.ts';
import type { Sample } from './sample.ts';
import {
  cpuCoresOf,
  meanLoopDelayMs,
  medianSyncMs,
  merged,
  perSecond,
  responseTimesOf,
} from './sample.ts';

const MINUTE_MS = 60_000;
const RATE_WINDOW_MS = 15_000;
/** The sync time covers at least this time and these syncs, if the node had them within `SYNC_WINDOW_MAX_MS`. */
const SYNC_WINDOW_MIN_MS = 20_000;
const SYNCS_MIN = 5;
const SYNC_WINDOW_MAX_MS = 2 * MINUTE_MS;
/** Fewer samples are dominated by the start of the process. */
const SAMPLES_MIN = 3;
const DISK_TREND_MS = 60 * MINUTE_MS;
const DISK_TREND_MIN_MS = 10 * MINUTE_MS;

/** The samples are oldest first, and `current` covers the time since the last one. */
export function recentStatusOf(
  { fine, coarse }: { readonly fine: readonly Sample[]; readonly coarse: readonly Sample[] },
  current: Sample,
): RecentStatus {
  const all = [...fine, current];
  const within = (ms: number): readonly Sample[] =>
    all.filter(({ endMs }) => current.endMs - endMs < ms);
  const errorWindow = merged(within(THRESHOLDS.errorWindowMs));
  const lastMinute = merged(within(MINUTE_MS));
  const latest = merged(within(RATE_WINDOW_MS));
  const withSyncs = latestWithSyncs(within(SYNC_WINDOW_MAX_MS), current.endMs);
  const earlier = coarse.filter(({ endMs }) => current.endMs - endMs > SYNC_WINDOW_MAX_MS);
  return {
    responseTimes: responseTimesOf(lastMinute),
    indexMisses: lastMinute.sums.sqlIndexMisses,
    responses: totalOf(responseTimesOf(errorWindow)),
    errors: Object.fromEntries(
      ERROR_CLASS_NAMES.flatMap((name) => {
        const count = errorWindow.sums[`e${name}`];
        return count === undefined ? [] : [[name, count]];
      }),
    ),
    statementsPerSecond: perSecond(latest, 'sqlStatements'),
    cpuCores: cpuCoresOf(latest),
    // Each sample counts the same, or many fast syncs would outvote the few that a disk completes once it is slow.
    syncMs: typical(withSyncs, medianSyncMs, 1),
    syncLoopDelayMs: typical(withSyncs, meanLoopDelayMs, 1),
    usualSyncMs: typical(earlier, medianSyncMs),
    loopDelayMs: typical(within(MINUTE_MS), meanLoopDelayMs),
    diskFullInMs: diskFullInMs(within(DISK_TREND_MS), current),
    incidents: incidentsOf(within(THRESHOLDS.errorWindowMs), current.endMs),
  };
}

function incidentsOf(samples: readonly Sample[], nowMs: number): Incidents {
  const byMinute = (read: (sample: Sample) => number | undefined): number[] => {
    const sums: (number | undefined)[] = [];
    for (const sample of samples) {
      const minute = Math.max(0, Math.floor((nowMs - sample.endMs) / MINUTE_MS));
      const value = read(sample) ?? 0;
      if (value > 0) sums[minute] = (sums[minute] ?? 0) + value;
    }
    return Array.from(sums, (sum) => Math.round(sum ?? 0));
  };
  return {
    unavailable: byMinute(({ sums }) => sums.sqlUnavailable),
    noQuorumMs: byMinute(({ peaks, ms }) => (peaks.stuck === undefined ? 0 : ms)),
    elections: byMinute(({ sums }) => sums.raftElections),
    starvedMs: byMinute((sample) => (wasStarved(sample) ? delayMsOf(sample) : 0)),
    overloadedMs: byMinute((sample) => (wasStarved(sample) ? 0 : delayMsOf(sample))),
  };
}

/** Ignores the small delays that every event loop has. */
function delayMsOf(sample: Sample): number {
  const { loopStallMs = 0, loopLateMs = 0 } = sample.sums;
  const isDelayed = loopStallMs > 0 || (meanLoopDelayMs(sample) ?? 0) > THRESHOLDS.loopDelayMs;
  return isDelayed ? Math.max(loopStallMs, loopLateMs) : 0;
}

function wasStarved(sample: Sample): boolean {
  const { cpuUserMs = 0, cpuSystemMs = 0, loopBusyMs = 0 } = sample.sums;
  return (
    cpuUserMs + cpuSystemMs < THRESHOLDS.starvedShare * Math.max(loopBusyMs, delayMsOf(sample))
  );
}

function typical(
  samples: readonly Sample[],
  read: (sample: Sample) => number | undefined,
  countMin = SAMPLES_MIN,
): number | undefined {
  const values = samples.flatMap((sample) => read(sample) ?? []);
  return values.length < countMin ? undefined : medianOf(values);
}

function latestWithSyncs(samples: readonly Sample[], nowMs: number): readonly Sample[] {
  const latest: Sample[] = [];
  let syncs = 0;
  for (const sample of samples.toReversed()) {
    if (syncs >= SYNCS_MIN && nowMs - sample.endMs >= SYNC_WINDOW_MIN_MS) break;
    if (sample.sums.logSyncs === undefined) continue;
    latest.push(sample);
    syncs += sample.sums.logSyncs;
  }
  return syncs < SYNCS_MIN ? [] : latest;
}

/** Takes the lower rate of the two halves of the period, so that one large file is not mistaken for a trend. */
function diskFullInMs(samples: readonly Sample[], current: Sample): number | undefined {
  const [first = current, middle = current] = [samples[0], samples[samples.length >> 1]];
  if (current.endMs - first.endMs < DISK_TREND_MIN_MS) return undefined;
  const freeAt = ({ peaks }: Sample): number => peaks.diskFree ?? 0;
  const rate = (from: Sample, to: Sample): number =>
    (freeAt(from) - freeAt(to)) / (to.endMs - from.endMs);
  const bytesPerMs = Math.min(rate(first, middle), rate(middle, current));
  return bytesPerMs > 0 ? Math.round(freeAt(current) / bytesPerMs) : undefined;
}
