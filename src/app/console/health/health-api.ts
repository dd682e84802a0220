/** The responses for the Health tab. The browser code imports this file too. */
import type { Condition, Finding, Verdict } from '../../admin/findings.ts';
import { THRESHOLDS } from '../../admin/findings.ts';

export type { Condition, Finding, Verdict };

/** A continuous backup is behind from this age of its newest restorable point. */
export const BACKUP_LAG_MAX_MS = THRESHOLDS.backupLagMs;

/** The time windows of the charts. Each has at most 180 points. */
export const WINDOWS = {
  '10m': { title: '10 min', stepMs: 5000, count: 120 },
  '1h': { title: '1 h', stepMs: 20_000, count: 180 },
  '6h': { title: '6 h', stepMs: 120_000, count: 180 },
  '24h': { title: '24 h', stepMs: 480_000, count: 180 },
} as const;

export type WindowName = keyof typeof WINDOWS;

export function isWindowName(name: string | undefined): name is WindowName {
  return name !== undefined && Object.hasOwn(WINDOWS, name);
}

/** A node's current values. A value is absent if the node has not reported it. */
export interface NodeHealth {
  readonly id: number;
  readonly state: 'ready' | 'not ready' | 'no metrics' | 'down';
  readonly host?: string | undefined;
  readonly uptimeMs?: number | undefined;
  readonly statementsPerSecond?: number | undefined;
  /** The 99th percentile of the response times in the last minute. */
  readonly p99Ms?: number | undefined;
  /** Errors in the last 15 minutes. */
  readonly errors?: number | undefined;
  readonly syncMs?: number | undefined;
  readonly lagMs?: number | undefined;
  readonly cpuCores?: number | undefined;
  readonly rssBytes?: number | undefined;
  readonly budgetBytes?: number | undefined;
  readonly diskUsedBytes?: number | undefined;
  readonly diskFreeBytes?: number | undefined;
  readonly clients?: number | undefined;
  readonly leaders?: number | undefined;
}

export interface ClusterHistory {
  readonly window: WindowName;
  /** The start of the first interval, in Unix milliseconds of the server's clock. */
  readonly startMs: number;
  readonly stepMs: number;
  /** Members whose history is missing, because they did not respond. */
  readonly missing: readonly number[];
  readonly charts: readonly Chart[];
}

export type Unit =
  | 'perSecond'
  | 'perMinute'
  | 'ms'
  | 'bytes'
  | 'bytesPerSecond'
  | 'cores'
  | 'count';

export interface Chart {
  readonly id: string;
  readonly title: string;
  readonly unit: Unit;
  readonly lines: readonly ChartLine[];
}

export interface ChartLine {
  readonly label: string;
  /** Set if the line is about one node. */
  readonly node?: number | undefined;
  /** One value for each interval, or null if nothing was measured. */
  readonly values: readonly (number | null)[];
}
