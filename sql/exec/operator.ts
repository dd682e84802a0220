/**
 * The contract of operators: pulled, a batch of rows at a time. A batch is never empty, and belongs to the caller;
 * undefined is the end, after which `next` is not called again. `close` ends early or after the end; it is idempotent
 * and never throws. Whatever goes through rows counts them with a `Breather`, by which it gives way to others and looks
 * for cancellation.
 */
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import type { ScratchFiles } from '../../src/base/scratch.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { Work } from '../../src/base/work.ts';
import type { MemoryPorts } from './memory-budget.ts';
import type { TimeSlice } from './time-slice.ts';
import { SLICE_MS } from './time-slice.ts';
import type { Narrow } from './vectors/selection.ts';
import { largeCallCount } from '../compile/large-call-count.ts';

export type Batch = Row[];

export interface Operator {
  next(): Steps<Batch | undefined>;
  /** As `visitRows`, where rows can be shown without being made. */
  visit?(visit: Visit, first?: Narrow): Steps<void>;
  close(): void;
  /** For EXPLAIN: what it has the leaders of ranges do. */
  readonly atLeaders?: string | undefined;
}

/** Is shown a row, which it does not keep: the next one may come in the same array. */
export type Visit = (row: Row) => void;

/** Shows all rows that are left. Where they come as selections `first` has these, and what it takes out is not shown. */
export function* visitRows(
  operator: Operator,
  visit: Visit,
  breather: Breather,
  first?: Narrow,
): Steps<void> {
  if (operator.visit === undefined) yield* visitBatches(operator, visit, breather);
  else yield* operator.visit(visit, first);
}

export function* visitBatches(operator: Operator, visit: Visit, breather: Breather): Steps<void> {
  for (let batch = yield* operator.next(); batch !== undefined; batch = yield* operator.next()) {
    yield* breather.each(batch, visit);
  }
}

export type Evaluate = (row: Row) => Datum;
/** NULL counts as false. */
export type Predicate = (row: Row) => boolean;

/** A batch ends at either limit; see `BatchMeter`. */
export const BATCH_ROWS = 1000;
export const BATCH_BYTES = 256 << 10;

/** What execution needs of its surroundings. */
export interface ExecPorts extends MemoryPorts {
  readonly signal: AbortSignal;
  /** Where an operator puts what is beyond its memory. Undefined: it fails instead. */
  readonly scratch?: ScratchFiles | undefined;
  /** Lets the event loop turn; a promise when it should. */
  pause(): MaybePromise<void>;
  /** Undefined: only the number of rows says when to give way. */
  readonly slice?: Pick<TimeSlice, 'spentMs'> | undefined;
}

const PAUSE_ROWS = 5000;
/** To write a row takes as long as to read so many. */
export const ROWS_PER_WRITE = 20;

/** Rows between two looks at the clock: few at first, more while they take less than `QUICK_MS`. */
const STRIDE_FIRST = 4;
const STRIDE_MAX = 256;
/** Of rows that are counted one by one: an operator may turn from cheap work to dear work at any of them. */
const SINGLE_ROWS_MAX = 32;
const QUICK_MS = SLICE_MS / 10;

type BreatherPorts = Omit<ExecPorts, keyof MemoryPorts>;

/** Has an operator give way: when the session's time slice is over, and after `PAUSE_ROWS` at the latest. */
export class Breather {
  readonly #ports: BreatherPorts;
  readonly #weight: number;
  /** Since it last gave way. */
  #rows = 0;
  #stride = STRIDE_FIRST;
  #untilLook = STRIDE_FIRST;
  /** Of the slice, at the last look. */
  #spentMs = 0;
  #largeCalls = largeCallCount();

  /** `weight`: `ROWS_PER_WRITE` for one that writes. */
  constructor(ports: BreatherPorts, weight = 1) {
    this.#ports = ports;
    this.#weight = weight;
  }

  /** Counts work where there is no giving way: the next `after` does. */
  note(rows: number): void {
    this.#rows += rows * this.#weight;
    this.#untilLook -= rows;
  }

  /** Counts work, and says whether to `giveWay`: cheap enough for each row. */
  isDue(rows = 1): boolean {
    this.note(rows);
    if (this.#rows >= PAUSE_ROWS) return true;
    return (this.#untilLook <= 0 || this.#largeCalls !== largeCallCount()) && this.#isSliceOver();
  }

  *giveWay(): Steps<void> {
    const ports = this.#ports;
    this.#rows = 0;
    yield* wait(ports.pause());
    yield* wait(ports.scratch?.whenWritten());
    ports.signal.throwIfAborted();
    this.#spentMs = ports.slice?.spentMs() ?? 0;
  }

  *after(rows: number): Steps<void> {
    this.#ports.signal.throwIfAborted();
    if (this.isDue(rows)) yield* this.giveWay();
  }

  /** Goes through rows by their places, in parts that are the shorter the more a row takes. */
  *inParts(from: number, to: number, handle: (from: number, to: number) => void): Steps<void> {
    this.#ports.signal.throwIfAborted();
    for (let at = from; at < to;) {
      const count = Math.min(this.#stride, to - at);
      handle(at, at + count);
      at += count;
      if (this.isDue(count)) yield* this.giveWay();
    }
  }

  *each<T>(items: readonly T[], handle: (item: T, index: number) => void): Steps<void> {
    this.#ports.signal.throwIfAborted();
    for (let at = 0; at < items.length;) {
      const count = this.#handleSome(items, at, handle);
      at += count;
      if (this.isDue(count)) yield* this.giveWay();
    }
  }

  /** One stride of items, or fewer if one had large values. Returns how many. */
  #handleSome<T>(
    items: readonly T[],
    from: number,
    handle: (item: T, index: number) => void,
  ): number {
    const to = Math.min(from + this.#stride, items.length);
    const largeCalls = largeCallCount();
    let at = from;
    for (; at < to && largeCalls === largeCallCount(); at++) handle(items[at] as T, at);
    return at - from;
  }

  *filter(rows: readonly Row[], isKept: Predicate): Steps<Batch> {
    const kept: Batch = [];
    yield* this.each(rows, (row) => {
      if (isKept(row)) kept.push(row);
    });
    return kept;
  }

  *through<T>(work: Work<T>): Steps<T> {
    for (;;) {
      const step = work.next();
      if (step.done === true) return step.value;
      if (this.isDue(step.value)) yield* this.giveWay();
    }
  }

  #isSliceOver(): boolean {
    this.#largeCalls = largeCallCount();
    const spentMs = this.#ports.slice?.spentMs() ?? 0;
    // Negative: another slice has begun, and nothing is known.
    const tookMs = spentMs - this.#spentMs;
    if (tookMs > SLICE_MS) this.#stride = Math.ceil((this.#stride * SLICE_MS) / tookMs / 2);
    else if (tookMs >= 0 && tookMs < QUICK_MS)
      this.#stride = Math.min(this.#stride * 2, STRIDE_MAX);
    this.#spentMs = spentMs;
    this.#untilLook = Math.min(this.#stride, SINGLE_ROWS_MAX);
    return spentMs >= SLICE_MS;
  }
}

/** All rows of an operator, which is closed. For results that are known to be small, or counted by the caller. */
export function* drain(operator: Operator): Steps<Row[]> {
  const rows: Row[] = [];
  try {
    for (let batch = yield* operator.next(); batch !== undefined; batch = yield* operator.next()) {
      for (const row of batch) rows.push(row);
    }
  } finally {
    operator.close();
  }
  return rows;
}
