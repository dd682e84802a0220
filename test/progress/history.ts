/** What the clients of a generated application do, and what they observe. All times are virtual milliseconds. */
import type { Response } from '../sql-checker/connection.ts';

export type Table = 'account' | 'event' | 'job' | 'audit' | 'board' | 'card';
/** One row or group of rows, all rows of a table, or an advisory lock. */
export type Resource = `${Table}:${number}` | Table | `advisory:${number}`;
/** The changes that a commit makes to the totals that the final data must have. */
export type Totals = Partial<Record<'score' | 'events' | 'jobs' | 'audits', number>>;

export interface Steps {
  /** Sends a statement. In a block, the client pauses after its reply. */
  readonly sql: (text: string) => Promise<Response>;
  /** Runs another transaction on the client's second connection, while this one stays open. */
  readonly aside: (transaction: Transaction) => Promise<void>;
}

export interface Transaction {
  readonly name: string;
  readonly isBlock: boolean;
  /** Two transactions may wait for each other only if these overlap. */
  readonly uses: readonly Resource[];
  /** A table that it reads whole, although it depends only on what it `uses`. */
  readonly scans?: Table;
  /** For a copy, the first run in which it reserves its sources. */
  readonly reservesFromRun?: number;
  /** Whether it counts as large under the bulk sizes of the run. */
  readonly isLarge?: boolean;
  readonly locksTable?: boolean;
  /** Whether it changes a view in the catalog, which a schema change of the view's table has read. */
  readonly changesView?: boolean;
  /** Whether it locks rows in no fixed order, so that it can cause a deadlock in PostgreSQL too. */
  readonly isUnordered?: boolean;
  /** The time that one run of a statement spends in `pg_sleep`, which stands for the work on many rows. */
  readonly workMs?: number;
  readonly run: (steps: Steps) => Promise<Totals | undefined>;
}

export interface Interval {
  readonly startMs: number;
  /** Infinite until it has ended. */
  endMs: number;
}

/** A session's row in `pg_stat_activity` during one of its requests. */
export interface Sighting {
  readonly atMs: number;
  readonly wait: string | undefined;
  readonly blockers: readonly number[];
}

export interface Request extends Interval {
  readonly text: string;
  readonly sightings: Sighting[];
  error?: Response['error'];
}

export interface TraceEvent {
  readonly name: string;
  readonly detail: string;
  /** From the start of the trace. */
  readonly startMs: number;
  readonly durationMs: number;
}

/** One try of a transaction, as its client counts them. */
export interface Attempt extends Interval {
  readonly transaction: Transaction;
  readonly pid: number;
  readonly node: number;
  readonly earlier: readonly Attempt[];
  readonly requests: Request[];
  /** How often the node ran a part of it again. Without a trace, this includes the node's other sessions. */
  reruns: number;
  trace?: readonly TraceEvent[];
}

/** A split or a leadership transfer. */
interface RangeChange extends Interval {
  readonly name: string;
}

export interface History {
  readonly attempts: Attempt[];
  readonly rangeChanges: RangeChange[];
  readonly totals: Required<Totals>;
}

/** A request that takes longer than this has waited. Its own messages take a few milliseconds each. */
export const SLOW_MS = 150;
const EVENTS_SHOWN = 8;
/** The SQLSTATE that stands for a request without a reply. */
export const NO_REPLY = '08006';

export function lengthOf({ startMs, endMs }: Interval): number {
  return endMs - startMs;
}

export function overlaps(a: Interval, b: Interval): boolean {
  return a.startMs < b.endMs && b.startMs < a.endMs;
}

/** Returns the longest part of an interval that none of the covers overlaps. */
export function longestGapMs(interval: Interval, covers: readonly Interval[]): number {
  let [longest, fromMs] = [0, interval.startMs];
  const inside = covers.filter((cover) => overlaps(cover, interval));
  for (const { startMs, endMs } of inside.sort((a, b) => a.startMs - b.startMs)) {
    longest = Math.max(longest, startMs - fromMs);
    fromMs = Math.max(fromMs, endMs);
  }
  return Math.max(longest, interval.endMs - fromMs);
}

export function failureOf({ requests }: Attempt): Request | undefined {
  return requests.find(({ error }) => error !== undefined);
}

export function formatChange(change: RangeChange): string {
  return `${formatInterval(change)} ${change.name}`;
}

function formatInterval({ startMs, endMs }: Interval): string {
  return `${Math.round(startMs)}..${Math.round(endMs)}`;
}

export function formatAttempt(attempt: Attempt): string {
  const { transaction, earlier, pid, node, requests, trace = [] } = attempt;
  const lines = [`${transaction.name}, try ${earlier.length + 1}, session ${pid} on node ${node}`];
  for (const request of requests) {
    const { text, sightings, error } = request;
    const waits = sightings.map(
      ({ wait, blockers }) => `${wait ?? 'no wait'} {${blockers.join()}}`,
    );
    lines.push(`  ${formatInterval(request)} ${text}`);
    if (waits.length > 0) lines.push(`    shown: ${[...new Set(waits)].join(', ')}`);
    if (error !== undefined)
      lines.push(`    ${error.code} ${error.message}. ${error.detail ?? ''}`);
  }
  const notable = trace.filter(
    (each) => isRerun(each) || (each.name !== 'statement' && each.durationMs > SLOW_MS / 3),
  );
  for (const { name, detail, startMs, durationMs } of notable.slice(0, EVENTS_SHOWN)) {
    lines.push(`  trace +${Math.round(startMs)}: ${name}, ${Math.round(durationMs)} ms, ${detail}`);
  }
  return lines.join('\n');
}

export function isRerun({ name }: TraceEvent): boolean {
  return name === 'restart' || name === 'retry' || name === 'replay';
}
