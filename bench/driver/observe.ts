/**
 * Collects the nodes' resource usage: CPU time and resident memory from /proc, and all counters from `GET /status`.
 * Collection never fails. Values that are unavailable are omitted.
 */
import fs from 'node:fs';
import type { GcUsage, NodeUsage } from './result.ts';
import type { Observation, Pauses, Target } from './target.ts';

/** The time unit of /proc/PID/stat. Linux reports 100 ticks per second to user space. */
const TICKS_PER_SECOND = 100;
const RSS_INTERVAL_MS = 1000;
const STATUS_TIMEOUT_MS = 3000;

/** Returns the user and system CPU time of all threads of a process since it started. */
export function cpuSecondsOf(pid: number): number | undefined {
  return cpuSecondsIn(readText(`/proc/${pid}/stat`));
}

/** Returns the user and system CPU time of the thread that runs a node's event loop. */
export function mainThreadSecondsOf(pid: number): number | undefined {
  return cpuSecondsIn(readText(`/proc/${pid}/task/${pid}/stat`));
}

/** Returns the CPU time of this process's children that have exited. */
export function exitedChildrenSeconds(): number {
  return cpuSecondsIn(readText('/proc/self/stat'), 13) ?? 0;
}

/**
 * Parses the user time at index `at` of /proc/PID/stat, and the system time after it. The program name is in
 * parentheses and can contain any character, so the fields count from the last `)`.
 */
export function cpuSecondsIn(stat = '', at = 11): number | undefined {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const ticks = Number(fields[at]) + Number(fields[at + 1]);
  return Number.isFinite(ticks) ? ticks / TICKS_PER_SECOND : undefined;
}

/** Runs the work, and returns its result with the nodes' usage meanwhile. */
export async function observed<T>(
  target: Target,
  work: () => Promise<T>,
): Promise<[result: T, nodes: readonly NodeUsage[]]> {
  const before = await target.observe();
  const rssMax: (number | undefined)[] = [];
  const sampler = setInterval(() => {
    for (const [i, bytes] of target.sampleRss().entries())
      if (bytes !== undefined) rssMax[i] = Math.max(bytes, rssMax[i] ?? 0);
  }, RSS_INTERVAL_MS);
  const result = await work().finally(() => clearInterval(sampler));
  return [result, usageBetween(before, await target.observe(), rssMax)];
}

export function rssBytesOf(pid: number): number | undefined {
  return statusBytes(pid, /^VmRSS:\s+(\d+) kB/m);
}

/** Returns the resident size without mapped files, whose pages the kernel can drop at any time. */
export function anonymousBytesOf(pid: number): number | undefined {
  return statusBytes(pid, /^RssAnon:\s+(\d+) kB/m);
}

function statusBytes(pid: number, line: RegExp): number | undefined {
  const kib = line.exec(readText(`/proc/${pid}/status`) ?? '')?.[1];
  return kib === undefined ? undefined : Number(kib) * 1024;
}

function readText(file: string): string | undefined {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch {
    return undefined;
  }
}

/** Fetches `GET /status`. Returns undefined if the node does not respond. */
export async function fetchStatus(host: string, httpPort: number): Promise<unknown> {
  try {
    const signal = AbortSignal.timeout(STATUS_TIMEOUT_MS);
    const response = await fetch(`http://${host}:${httpPort}/status`, { signal });
    return await response.json();
  } catch {
    return undefined;
  }
}

/** Returns whether a metric is a gauge. Unlike a counter, a gauge has no meaningful difference over a window. */
function isGauge(name: string): boolean {
  return /(Now|Max|Peak)$/.test(name) || name === 'memoryTableBytes';
}

/** Flattens the `counters` of a status response into counters and gauges, named by their dotted paths. */
export function countersOf(status: unknown): Pick<Observation, 'counters' | 'gauges'> {
  const counters: Record<string, number> = {};
  const gauges: Record<string, number> = {};
  const visit = (value: unknown, path: string): void => {
    if (typeof value === 'number') {
      if (isGauge(path)) gauges[path] = value;
      else counters[path] = value;
    } else if (typeof value === 'object' && value !== null) {
      for (const [key, each] of Object.entries(value)) {
        visit(each, path === '' ? key : `${path}.${key}`);
      }
    }
  };
  visit((status as { counters?: unknown } | undefined)?.counters, '');
  return { counters, gauges };
}

/** Returns the garbage collection pauses in a status response, or undefined if it has none. */
export function pausesOf(status: unknown): Pauses | undefined {
  const { uptimeMs, gcLongest } = (status ?? {}) as Partial<Pauses>;
  return typeof uptimeMs === 'number' && Array.isArray(gcLongest)
    ? { uptimeMs, gcLongest }
    : undefined;
}

/** Returns the garbage collection pauses between two observations. A pause belongs to the window in which it ended. */
function gcBetween(
  before: Pauses | undefined,
  after: Pauses | undefined,
  counters: Readonly<Record<string, number>>,
): GcUsage | undefined {
  const { gcPauses: pauses, gcMs: ms } = counters;
  if (before === undefined || after === undefined || pauses === undefined || ms === undefined) {
    return undefined;
  }
  // If the process restarted during the window, all its pauses belong to the window.
  const sinceMs = after.uptimeMs < before.uptimeMs ? 0 : before.uptimeMs;
  const longest = after.gcLongest.find(({ endedMs }) => endedMs > sinceMs);
  return { pauses, ms, longestMs: longest?.ms ?? 0 };
}

/** Returns each node's usage between two observations. `rssMax` has the peak resident sizes sampled in between. */
export function usageBetween(
  before: readonly Observation[],
  after: readonly Observation[],
  rssMax: readonly (number | undefined)[],
): readonly NodeUsage[] {
  return after.map((node, i) => {
    const first = before[i];
    const rss = [first?.rssBytes, node.rssBytes, rssMax[i]].filter((each) => each !== undefined);
    const counters = differences(first?.counters ?? {}, node.counters);
    return {
      name: node.name,
      cpuSeconds: difference(first?.cpuSeconds, node.cpuSeconds),
      mainThreadSeconds: difference(first?.mainThreadSeconds, node.mainThreadSeconds),
      rssMaxBytes: rss.length === 0 ? undefined : Math.max(...rss),
      counters,
      gc: gcBetween(first?.pauses, node.pauses, counters),
      gauges: node.gauges,
    };
  });
}

/** Returns the increase of a counter. A counter that decreased belongs to a restarted process and counts from zero. */
function difference(before: number | undefined, after: number | undefined): number | undefined {
  if (before === undefined || after === undefined) return undefined;
  return after < before ? after : Number((after - before).toFixed(6));
}

function differences(
  before: Readonly<Record<string, number>>,
  after: Readonly<Record<string, number>>,
): Record<string, number> {
  const result: Record<string, number> = {};
  for (const [name, value] of Object.entries(after)) {
    result[name] = difference(before[name] ?? 0, value) ?? value;
  }
  return result;
}

export function totalCounters(nodes: readonly NodeUsage[]): Record<string, number> {
  const totals: Record<string, number> = {};
  for (const { counters } of nodes) {
    for (const [name, value] of Object.entries(counters)) {
      totals[name] = (totals[name] ?? 0) + value;
    }
  }
  return totals;
}
