/** Counts the statements of routines separately, if `pg_stat_statements.track` is `all`. */
import type { Steps } from '../../../base/steps.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { NestedRows, NestedStatement } from '../../routines/host.ts';
import type { SessionWith } from '../state/session-context.ts';
import { StatementTracker } from './statement-tracker.ts';
import type { ScanTally } from '../../exec/scan-tally.ts';
import type { Row } from '../../types/datum.ts';
import { fromKv } from '../../errors/from-kv.ts';

/**
 * Runs `start`, and counts the statement when its rows are closed. As in PostgreSQL, the enclosing statement includes
 * its time. The enclosing statement also includes its rows read, and gets the index suggestions.
 */
export function* trackNested(
  ctx: SessionWith<
    | 'options'
    | 'settings'
    | 'tally'
    | 'waited'
    | 'shared.catalogCache'
    | 'shared.env'
    | 'shared.statementCounts'
  >,
  { text, parsed }: NestedStatement<Plan>,
  plan: Plan,
  start: Steps<NestedRows>,
): Steps<NestedRows> {
  const outer = ctx.tally;
  if (outer === undefined) return yield* start;
  const tracker = new StatementTracker(ctx, true);
  tracker.begin(text, parsed, plan);
  const meter = new NestedMeter(tracker, outer);
  return new TrackedRows(yield* meter.measure(start), meter);
}

class NestedMeter {
  readonly tracker: StatementTracker;
  readonly #outer: ScanTally;

  constructor(tracker: StatementTracker, outer: ScanTally) {
    this.tracker = tracker;
    this.#outer = outer;
  }

  *measure<T>(steps: Steps<T>): Steps<T> {
    const before = this.#outer.rows;
    try {
      const result = yield* steps;
      this.#countSince(before);
      return result;
    } catch (error) {
      this.#countSince(before);
      this.tracker.fail(fromKv(error));
      throw error;
    }
  }

  #countSince(before: number): void {
    const { tally } = this.tracker;
    if (tally !== undefined) tally.rows += Math.max(0, this.#outer.rows - before);
  }
}

class TrackedRows implements NestedRows {
  readonly columns: NestedRows['columns'];
  readonly changed: number | undefined;
  readonly #rows: NestedRows;
  readonly #meter: NestedMeter;
  #count = 0;

  constructor(rows: NestedRows, meter: NestedMeter) {
    this.columns = rows.columns;
    this.changed = rows.changed;
    this.#rows = rows;
    this.#meter = meter;
  }

  *next(): Steps<Row | undefined> {
    const row = yield* this.#meter.measure(this.#rows.next());
    if (row !== undefined) this.#count++;
    return row;
  }

  *materialize(): Steps<void> {
    if (this.#rows.materialize !== undefined) yield* this.#meter.measure(this.#rows.materialize());
  }

  close(): void {
    this.#rows.close();
    this.#meter.tracker.finish(this.changed ?? this.#count);
  }
}
