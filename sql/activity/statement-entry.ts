/**
 * The statistics of one normalized statement, for one role and database, on one node.
 *
 * Time is divided into periods. An execution updates only the counts of the current period. The recent window consists
 * of the current period and the one before it.
 */
import type { SuggestedIndex } from '../catalog/tables/suggested-index.ts';
import type { ScanTally } from '../exec/scan-tally.ts';
import type { PlanOutline } from '../plan/explain/explained.ts';
import type { RunCounts } from './run-counts.ts';
import { noRuns, spentMs, sumOfRuns } from './run-counts.ts';

const PERIOD_MS = 300_000;
const PLAN_LENGTH_MAX = 16 * 1024;
const SUGGESTIONS_MAX = 8;
/** Estimated sizes of an entry with its histograms, apart from its texts, and of a suggestion. */
const ENTRY_BYTES = 2048;
const SUGGESTION_BYTES = 1024;

export interface StatementIdentity {
  readonly user: number;
  readonly database: number;
  /** The query id, as 16 hexadecimal digits. */
  readonly id: string;
  readonly text: string;
  /** True for a statement inside a routine. */
  readonly isNested: boolean;
}

/** An index, with the executions that would have profited from it. */
export interface Suggestion {
  readonly index: SuggestedIndex;
  executions: number;
  ms: number;
  rowsRead: number;
  rowsNeeded: number;
  lastMs: number;
}

/** An entry as nodes send it to each other. Its points in time are Unix milliseconds. */
export interface ReportedStatement extends StatementIdentity {
  readonly total: RunCounts;
  /** Undefined if the statement has not run in the recent window. */
  readonly recent?: RunCounts | undefined;
  readonly lastMs?: number | undefined;
  readonly failure?: { readonly sqlState: string; readonly atMs: number } | undefined;
  /** `changedMs` is undefined for the first plan. */
  readonly plan?: { readonly text: string; readonly changedMs: number | undefined } | undefined;
  readonly suggestions: readonly Suggestion[];
}

export function keyOf({ user, database, id, isNested }: Omit<StatementIdentity, 'text'>): string {
  return `${user} ${database} ${id}${isNested ? ' nested' : ''}`;
}

/** Its points in time are readings of the monotonic clock. */
export class StatementEntry implements StatementIdentity {
  readonly user: number;
  readonly database: number;
  readonly id: string;
  readonly text: string;
  readonly isNested: boolean;
  /** The size that the node's statistics have accounted for. */
  chargedBytes = 0;
  planSignature = 0;
  #variants: WeakSet<PlanOutline> | undefined;
  failure: ReportedStatement['failure'];
  #plan: ReportedStatement['plan'];
  #suggestions: Map<string, Suggestion> | undefined;
  #current = noRuns();
  #previous: RunCounts | undefined;
  #earlier: RunCounts | undefined;
  #periodEndMs = -Infinity;
  #lastMs = 0;

  constructor({ user, database, id, text, isNested }: StatementIdentity) {
    this.user = user;
    this.database = database;
    this.id = id;
    this.text = text;
    this.isNested = isNested;
  }

  get bytes(): number {
    const characters = this.text.length + (this.#plan?.text.length ?? 0);
    return ENTRY_BYTES + 2 * characters + SUGGESTION_BYTES * (this.#suggestions?.size ?? 0);
  }

  get hasSuggestions(): boolean {
    return this.#suggestions !== undefined;
  }

  /** Returns the counts to which an execution that has just ended is added. */
  countsAt(nowMs: number): RunCounts {
    if (nowMs >= this.#periodEndMs) this.#advance(nowMs);
    this.#lastMs = nowMs;
    return this.#current;
  }

  /** Returns true the first time. Alternating between the cached plans for different values is no change of plan. */
  noteVariant(outline: PlanOutline): boolean {
    if (this.#variants?.has(outline) === true) return false;
    (this.#variants ??= new WeakSet()).add(outline);
    return true;
  }

  setPlan(outline: PlanOutline, nowMs: number): void {
    const changedMs = this.#plan === undefined ? undefined : nowMs;
    // The text is copied, because a slice would keep the whole string in memory.
    const text = Buffer.from(outline.text().slice(0, PLAN_LENGTH_MAX)).toString();
    this.#plan = { text, changedMs };
    this.planSignature = outline.signature;
  }

  dropSuggestions(): void {
    this.#suggestions = undefined;
  }

  /** Asks the scans of an execution that took `ms` for the indexes that they lack. Returns false if there are none. */
  noteScans(sites: NonNullable<ScanTally['sites']>, ms: number): boolean {
    const counted = new Set<Suggestion>();
    for (const [site, counts] of sites) {
      const { indexes = [], rowsNeeded = 0 } = site.advise(counts) ?? {};
      for (const index of indexes) {
        const suggestion = this.#suggestionOf(index);
        suggestion.rowsRead += counts.read;
        suggestion.rowsNeeded += Math.ceil(rowsNeeded);
        suggestion.lastMs = this.#lastMs;
        counted.add(suggestion);
      }
    }
    for (const suggestion of counted) {
      suggestion.executions++;
      suggestion.ms += ms;
    }
    return counted.size > 0;
  }

  /** Returns the time spent in total and in the recent window, and the number of executions. */
  weight(nowMs: number): { totalMs: number; recentMs: number; runs: number } {
    if (nowMs >= this.#periodEndMs) this.#advance(nowMs);
    const recentMs = spentMs(this.#current) + (this.#previous ? spentMs(this.#previous) : 0);
    const totalMs = recentMs + (this.#earlier ? spentMs(this.#earlier) : 0);
    const runs = this.#current.calls + (this.#previous?.calls ?? 0) + (this.#earlier?.calls ?? 0);
    return { totalMs, recentMs, runs };
  }

  /** `offsetMs` converts a reading of the monotonic clock to Unix milliseconds. */
  report(nowMs: number, offsetMs: number): ReportedStatement {
    if (nowMs >= this.#periodEndMs) this.#advance(nowMs);
    const { user, database, id, text, isNested, failure } = this;
    const plan = this.#plan;
    const recent = sumOfRuns([this.#current, this.#previous]);
    return {
      user,
      database,
      id,
      text,
      isNested,
      total: this.#earlier === undefined ? recent : sumOfRuns([recent, this.#earlier]),
      recent: recent.calls + recent.failures === 0 ? undefined : recent,
      lastMs: this.#lastMs + offsetMs,
      failure: failure && { sqlState: failure.sqlState, atMs: failure.atMs + offsetMs },
      plan: plan && {
        text: plan.text,
        changedMs: plan.changedMs === undefined ? undefined : plan.changedMs + offsetMs,
      },
      suggestions: Array.from(this.#suggestions?.values() ?? [], (each) => ({
        ...each,
        lastMs: each.lastMs + offsetMs,
      })),
    };
  }

  #suggestionOf(index: SuggestedIndex): Suggestion {
    const all = (this.#suggestions ??= new Map<string, Suggestion>());
    const key = JSON.stringify([index.tableId, index.method, index.keys]);
    const known = all.get(key);
    if (known?.index.lastIndexId === index.lastIndexId) return known;
    if (known === undefined && all.size >= SUGGESTIONS_MAX) {
      all.delete([...all].reduce((a, b) => (b[1].lastMs < a[1].lastMs ? b : a))[0]);
    }
    const made = { index, executions: 0, ms: 0, rowsRead: 0, rowsNeeded: 0, lastMs: 0 };
    all.set(key, made);
    return made;
  }

  #advance(nowMs: number): void {
    const isNew = this.#periodEndMs === -Infinity;
    const isNext = nowMs < this.#periodEndMs + PERIOD_MS;
    this.#periodEndMs = (Math.floor(nowMs / PERIOD_MS) + 1) * PERIOD_MS;
    if (isNew) return;
    this.#earlier = sumOfRuns([this.#earlier, this.#previous, isNext ? undefined : this.#current]);
    this.#previous = isNext ? this.#current : undefined;
    this.#current = noRuns();
  }
}
