/**
 * Plan nodes that note what they do, for EXPLAIN ANALYZE. Such a plan is made for one execution and never shared.
 *
 * NB: rows that are shown without being made (`Operator.visit`) are worked on by the node above at the same time, whose time so
 * counts with this one, too.
 */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import type { Frame } from '../compile/frame.ts';
import type { Batch, Operator, Visit } from '../exec/operator.ts';
import type { Narrow } from '../exec/vectors/selection.ts';
import type { Row } from '../types/datum.ts';
import type { LookUps, PlanNode } from './plan-node.ts';
import type { Meter } from '../../src/kv/meter.ts';
import { Usage } from '../../src/kv/meter.ts';

export interface Instruments {
  readonly clock: { monotonicMs(): number };
  readonly meter: Meter;
}

/** What a node has done so far. */
export interface Measured {
  /** How often it was opened. */
  loops: number;
  rows: number;
  /** Until the first row was there, of all loops together; what the nodes below took is part of it. */
  firstMs: number;
  totalMs: number;
  readonly usage: Usage;
  /** What a scan has made of its rows at the leaders of their ranges: `rows` counts that. */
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
    open: (frame) => must(measuring(() => node.open(frame))),
    spread: spread && ((frame, pushed) => measuring(() => spread(frame, pushed))),
    lookUps: lookUps && measuredLookUps(lookUps, found, instruments),
  };
}

class MeasuredOperator implements Operator {
  readonly #operator: Operator;
  readonly #measured: Measured;
  readonly #clock: Instruments['clock'];
  readonly #meter: Meter;
  /** Of this loop. */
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

  close(): void {
    this.#operator.close();
  }

  #note(begin: number, rows: number): void {
    // A loop without rows has its end in their place.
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

/** Each of the frames counts as a loop. */
function measuredLookUps(
  lookUps: LookUps,
  found: Measured,
  { clock, meter }: Instruments,
): LookUps {
  return function* (frames: readonly Frame[]): Steps<readonly (() => readonly Row[])[]> {
    const begin = clock.monotonicMs();
    const answers = yield* charging(meter, found, () => lookUps(frames));
    const tookMs = clock.monotonicMs() - begin;
    found.loops += answers.length;
    found.firstMs += tookMs;
    found.totalMs += tookMs;
    return answers.map((answer) => () => {
      const rows = answer();
      found.rows += rows.length;
      return rows;
    });
  };
}
