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
  return cpuSecondsIn(procFile(pid, 'stat'));
}

/** Returns the CPU time of this process's children that have exited. */
export function exitedChildrenSeconds(): number {
  return cpuSecondsIn(procFile(process.pid, 'stat'), 13) ?? 0;
}

/**
 * Parses the user time at index `at` of /proc/PID/stat, and the system time after it. The program name is in
 * parentheses and can contain any character, so the fields count from the last `)`.
 */
export function cpuSecondsIn(stat: string, at = 11): number | undefined {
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
    for (const [i, bytes] of before.map(({ pid }) => rssBytesOf(pid)).entries())
      if (bytes !== undefined) rssMax[i] = Math.max(bytes, rssMax[i] ?? 0);
  }, RSS_INTERVAL_MS);
  const result = await work().finally(() => clearInterval(sampler));
  return [result, usageBetween(before, await target.observe(), rssMax)];
}

function rssBytesOf(pid: number | undefined, field = 'VmRSS'): number | undefined {
  const kib = new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(procFile(pid, 'status'))?.[1];
  return kib === undefined ? undefined : Number(kib) * 1024;
}

/** Returns the resident size without mapped files, whose pages the kernel can drop at any time. */
export function anonymousBytesOf(pid: number): number | undefined {
  return rssBytesOf(pid, 'RssAnon');
}

export function childrenOf(pid: number): number[] {
  return procFile(pid, `task/${pid}/children`).match(/\d+/g)?.map(Number) ?? [];
}

/** Returns an empty text if the process is unknown or has ended. */
function procFile(pid: number | undefined, name: string): string {
  try {
    return pid === undefined ? '' : fs.readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

/** The counters are empty if the node has no HTTP `url`, or does not respond. */
export async function observeNode(name: string, url?: string, pid?: number): Promise<Observation> {
  const signal = AbortSignal.timeout(STATUS_TIMEOUT_MS);
  const response = url === undefined ? undefined : fetch(`${url}/status`, { signal });
  const status = await response?.then((each) => each.json()).catch(() => undefined);
  return {
    name,
    pid,
    cpuSeconds: cpuSecondsIn(procFile(pid, 'stat')),
    mainThreadSeconds: cpuSecondsIn(procFile(pid, `task/${pid}/stat`)),
    rssBytes: rssBytesOf(pid),
    ...countersOf(status),
    pauses: pausesOf(status),
  };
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
    if (typeof value === 'number') (isGauge(path) ? gauges : counters)[path] = value;
    if (typeof value !== 'object' || value === null) return;
    for (const [key, each] of Object.entries(value)) visit(each, path ? `${path}.${key}` : key);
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
  rssMax: readonly (number | undefined)[] = [],
): readonly NodeUsage[] {
  return after.map((node, i) => {
    const first = before[i];
    const rss = [first?.rssBytes, node.rssBytes, rssMax[i]].filter((each) => each !== undefined);
    const counters: Record<string, number> = {};
    for (const [name, value] of Object.entries(node.counters))
      counters[name] = difference(first?.counters[name] ?? 0, value) ?? value;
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

export function totalCounters(nodes: readonly NodeUsage[]): Record<string, number> {
  const totals: Record<string, number> = {};
  for (const [name, value] of nodes.flatMap(({ counters }) => Object.entries(counters)))
    totals[name] = (totals[name] ?? 0) + value;
  return totals;
}
