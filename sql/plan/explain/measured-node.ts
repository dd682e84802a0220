/**
 * Instruments plan nodes for EXPLAIN ANALYZE. An instrumented plan is built for one execution and is never shared.
 *
 * With `Operator.visit`, the parent node processes each row in a callback from its child. The parent's time for those
 * rows is therefore included in the child's time.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Batch, Operator, Visit } from '../../exec/operator.ts';
import type { Narrow } from '../../exec/vectors/selection.ts';
import type { Row } from '../../types/datum.ts';
import type { PlanNode } from '../plan-node.ts';
import type { Meter } from '../../../base/meter.ts';
import { Usage } from '../../../base/meter.ts';
import type { LookUps } from '../lookups/batch.ts';

export interface Instruments {
  readonly clock: { monotonicMs(): number };
  readonly meter: Meter;
}

export interface Measured {
  /** Number of times the node was opened. */
  loops: number;
  rows: number;
  /** Time until the first row, summed over all loops. It includes the time of the child nodes. */
  firstMs: number;
  totalMs: number;
  readonly usage: Usage;
  /** The operation that a scan pushed down to the range leaders. `rows` then counts that operation's output. */
  atLeaders?: string | undefined;
}

export function measured(node: PlanNode, instruments: Instruments): PlanNode {
  const { clock } = instruments;
  const found: Measured = { loops: 0, rows: 0, firstMs: 0, totalMs: 0, usage: new Usage() };
  const { lookUps, spread } = node;
  const measuring = (open: () => Operator | undefined): Operator | undefined => {
    const begin = clock.monotonicMs();
    const operator = open();
    if (operator === undefined) return undefined;
    found.loops++;
    found.atLeaders ??= operator.atLeaders;
    return new MeasuredOperator(operator, found, instruments, clock.monotonicMs() - begin);
  };
  return {
    ...node,
    measured: found,
    open: (frame) =>
      frame.execution.speculation ? node.open(frame) : must(measuring(() => node.open(frame))),
    spread: spread && ((frame, pushed) => measuring(() => spread(frame, pushed))),
    lookUps: lookUps && measuredLookUps(lookUps, found, instruments),
  };
}

class MeasuredOperator implements Operator {
  readonly #operator: Operator;
  readonly #measured: Measured;
  readonly #clock: Instruments['clock'];
  readonly #meter: Meter;
  /** Time spent in the current loop. */
  #spentMs: number;
  #hasRows = false;
  readonly atLeaders: string | undefined;
  visit?: (visit: Visit, first?: Narrow) => Steps<void>;

  constructor(
    operator: Operator,
    measured: Measured,
    { clock, meter }: Instruments,
    spentMs: number,
  ) {
    this.#meter = meter;
    this.#operator = operator;
    this.atLeaders = operator.atLeaders;
    this.#measured = measured;
    this.#clock = clock;
    this.#spentMs = spentMs;
    measured.totalMs += spentMs;
    if (operator.visit !== undefined) this.visit = (visit, first) => this.#visit(visit, first);
  }

  *next(): Steps<Batch | undefined> {
    const begin = this.#clock.monotonicMs();
    const batch = yield* charging(this.#meter, this.#measured, () => this.#operator.next());
    this.#note(begin, batch?.length ?? 0);
    return batch;
  }

  *#visit(visit: Visit, first: Narrow | undefined): Steps<void> {
    const begin = this.#clock.monotonicMs();
    let rows = 0;
    const meter = this.#meter;
    const above = meter.charged;
    const show = (row: Row): void => {
      if (rows++ === 0) this.#noteFirst(begin);
      const { charged } = meter;
      meter.charged = above;
      visit(row);
      meter.charged = charged;
    };
    const narrow: Narrow = (selection) => {
      this.#noteFirst(begin);
      const { charged } = meter;
      meter.charged = above;
      rows += selection.count;
      first?.(selection);
      rows -= selection.count;
      meter.charged = charged;
    };
    yield* charging(meter, this.#measured, () => must(this.#operator.visit?.(show, narrow)));
    this.#note(begin, rows);
  }

  skip(count: number): boolean {
    return this.#operator.skip?.(count) === true;
  }

  close(): void {
    this.#operator.close();
  }

  #note(begin: number, rows: number): void {
    // If a loop returns no rows, its end counts as the time of its first row.
    this.#noteFirst(begin);
    const tookMs = this.#clock.monotonicMs() - begin;
    this.#spentMs += tookMs;
    this.#measured.totalMs += tookMs;
    this.#measured.rows += rows;
  }

  #noteFirst(begin: number): void {
    if (this.#hasRows) return;
    this.#hasRows = true;
    this.#measured.firstMs += this.#spentMs + this.#clock.monotonicMs() - begin;
  }
}

function* charging<T>(meter: Meter, { usage }: Measured, work: () => Steps<T>): Steps<T> {
  const above = meter.charged;
  meter.charged = [...above, usage];
  try {
    return yield* work();
  } finally {
    meter.charged = above;
  }
}

/** Instruments batched lookups. Each answered frame counts as one loop. */
function measuredLookUps(
  lookUps: LookUps,
  found: Measured,
  { clock, meter }: Instruments,
): LookUps {
  return function* (frames, batch, most): ReturnType<LookUps> {
    const steps = lookUps(frames, batch, most);
    if (frames[0]?.execution.speculation !== undefined) return yield* steps;
    const begin = clock.monotonicMs();
    const answers = yield* charging(meter, found, () => steps);
    const tookMs = clock.monotonicMs() - begin;
    found.firstMs += tookMs;
    found.totalMs += tookMs;
    for (const rows of answers) {
      if (rows === undefined) continue;
      found.loops++;
      found.rows += Math.min(rows.length, most);
    }
    return answers;
  };
}
