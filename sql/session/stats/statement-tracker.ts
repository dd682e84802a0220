/**
 * Measures the statements of one session, and adds them to the node's statistics. A statement that runs again from a
 * cached plan costs two readings of the clock and a few additions. Automatic retries are part of one execution.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { SCAN_ROWS_MIN, ScanTally } from '../../exec/scan-tally.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { SharedState } from '../node/shared-state.ts';
import type { Portal } from '../run/portal.ts';
import type { SessionOptions } from '../session-api.ts';
import type { Settings } from '../settings/settings.ts';
import { countCall, countFailure } from '../../activity/run-counts.ts';
import type { StatementEntry } from '../../activity/statement-entry.ts';
import type { WaitTime } from '../../../base/steps.ts';

interface TrackerContext {
  readonly waited: WaitTime;
  readonly settings: Pick<Settings, 'config' | 'parsed'>;
  readonly options: Pick<SessionOptions, 'isUntracked'>;
  readonly shared: Pick<SharedState, 'catalogCache' | 'env' | 'statementCounts'>;
}

/** For each portal that is suspended at its row limit, the tracker that keeps its measurements, and since when. */
const suspended = new WeakMap<
  Portal,
  { readonly keeper: StatementTracker; readonly sinceMs: number; readonly waitedMs: number }
>();

export class StatementTracker {
  /** Where the statement counts the rows that it reads. Set from the start of a tracked statement until it is counted. */
  tally: ScanTally | undefined;
  readonly #ctx: TrackerContext;
  readonly #isNested: boolean;
  /** The value of `tally` for every statement of this tracker. */
  #tally = new ScanTally();
  #text = '';
  #parsed: ParsedStatement | undefined;
  #plan: Plan | undefined;
  #user = 0;
  #startMs = 0;
  /** The session's total wait time, minus that of this statement. */
  #otherWaitMs = 0;
  #earlierRows = 0;

  constructor(ctx: TrackerContext, isNested = false) {
    this.#ctx = ctx;
    this.#isNested = isNested;
  }

  /** Starts a statement, or another attempt if the previous one has not been counted. */
  begin(text: string, parsed: ParsedStatement | undefined, plan?: Plan): void {
    if (this.tally === undefined) {
      const { settings, options } = this.#ctx;
      if (settings.parsed.tracking === 'none' || options.isUntracked?.() === true) return;
      // A cursor keeps the tally of its DECLARE, and may have counted rows during an untracked FETCH.
      if (this.#tally.rows > 0 || this.#tally.sites !== undefined) this.#tally.reset();
      this.tally = this.#tally;
      this.#user = settings.config.user.oid;
      this.#startMs = this.#ctx.shared.env.clock.monotonicMs();
      this.#otherWaitMs = this.#ctx.waited.ms;
      this.#earlierRows = 0;
    }
    this.#text = text;
    this.#parsed = parsed;
    this.#plan = plan;
  }

  notePlan(plan: Plan): void {
    if (this.tally !== undefined) this.#plan = plan;
  }

  /** Adds to the statement's time, so that the statements of a batch can share the time of its request. */
  addTime(ms: number): void {
    this.#startMs -= ms;
    this.#otherWaitMs -= ms;
  }

  /** Sets the measurements aside until the portal continues. If it is closed instead, it is counted then. */
  suspend(portal: Portal, rows: number): void {
    if (this.tally === undefined) return;
    this.#earlierRows += rows;
    const keeper = new StatementTracker(this.#ctx);
    keeper.#takeOver(this, 0);
    suspended.set(portal, {
      keeper,
      sinceMs: this.#ctx.shared.env.clock.monotonicMs(),
      waitedMs: this.#ctx.waited.ms,
    });
    portal.onClose = () => {
      const closing = new StatementTracker(this.#ctx);
      closing.resume(portal);
      closing.finish(0);
    };
  }

  /** Continues the measurements of a portal, if it is suspended. */
  resume(portal: Portal): void {
    const paused = suspended.get(portal);
    if (paused === undefined) return;
    suspended.delete(portal);
    this.#takeOver(paused.keeper, this.#ctx.shared.env.clock.monotonicMs() - paused.sinceMs);
    this.#otherWaitMs += this.#ctx.waited.ms - paused.waitedMs;
  }

  /** Moves the open statement of `other` to this tracker, and leaves `pausedMs` out of its time. */
  #takeOver(other: StatementTracker, pausedMs: number): void {
    [this.#tally, other.#tally] = [other.#tally, this.#tally];
    this.tally = this.#tally;
    this.#text = other.#text;
    this.#parsed = other.#parsed;
    this.#plan = other.#plan;
    this.#user = other.#user;
    this.#startMs = other.#startMs + pausedMs;
    this.#otherWaitMs = other.#otherWaitMs;
    this.#earlierRows = other.#earlierRows;
    other.discard();
  }

  /** Counts the statement, which has returned or changed `rows` rows. */
  finish(rows: number): void {
    if (this.tally === undefined) return;
    const nowMs = this.#ctx.shared.env.clock.monotonicMs();
    const entry = this.#entry();
    const ms = nowMs - this.#startMs;
    const counts = entry.countsAt(nowMs);
    counts.waitMs += this.#ctx.waited.ms - this.#otherWaitMs;
    countCall(counts, ms, this.#earlierRows + rows, this.#tally.rows);
    this.#close(entry, nowMs, ms);
  }

  /** Counts the statement as failed with the error that its caller gets. */
  fail(error: unknown): void {
    if (this.tally === undefined) return;
    const nowMs = this.#ctx.shared.env.clock.monotonicMs();
    const entry = this.#entry();
    const ms = nowMs - this.#startMs;
    entry.countsAt(nowMs).waitMs += this.#ctx.waited.ms - this.#otherWaitMs;
    noteFailure(entry, error, nowMs, ms, this.#tally.rows);
    this.#close(entry, nowMs, ms);
  }

  /** Ends the statement without counting it. */
  discard(): void {
    this.tally = undefined;
    this.#tally.reset();
    this.#text = '';
    this.#parsed = this.#plan = undefined;
  }

  #entry(): StatementEntry {
    const { statementCounts, catalogCache } = this.#ctx.shared;
    const name = statementCounts.names.of(this.#text, this.#parsed, this.#plan);
    return statementCounts.entryOf(name, this.#user, catalogCache.database, this.#isNested);
  }

  #close(entry: StatementEntry, nowMs: number, ms: number): void {
    const outline = this.#plan?.outline;
    const hasVariants = this.#plan?.isVariant === true || this.#plan?.classify !== undefined;
    const { rows, sites } = this.#tally;
    this.discard();
    const isReplanned =
      outline !== undefined &&
      outline.signature !== entry.planSignature &&
      (!hasVariants || entry.noteVariant(outline));
    if (isReplanned) entry.setPlan(outline, nowMs);
    const lacksIndex = sites !== undefined && rows >= SCAN_ROWS_MIN && entry.noteScans(sites, ms);
    if (lacksIndex) this.#ctx.shared.env.counters.sqlIndexMisses++;
    if (isReplanned && !lacksIndex) entry.dropSuggestions();
    if (isReplanned || lacksIndex || entry.chargedBytes === 0)
      this.#ctx.shared.statementCounts.charge(entry);
  }
}

function noteFailure(
  entry: StatementEntry,
  error: unknown,
  nowMs: number,
  ms: number,
  rowsRead: number,
): void {
  countFailure(entry.countsAt(nowMs), ms, rowsRead);
  entry.failure = {
    sqlState: error instanceof SqlError ? error.sqlState : SQLSTATE.INTERNAL_ERROR,
    atMs: nowMs,
  };
}

/** Returns the row count at the end of a command tag, or 0 if it has none. */
export function rowsOfTag(tag: string): number {
  let rows = 0;
  for (let at = tag.length - 1, unit = 1; at > 0; at--, unit *= 10) {
    const digit = tag.charCodeAt(at) - 48;
    if (digit < 0 || digit > 9) break;
    rows += digit * unit;
  }
  return rows;
}
