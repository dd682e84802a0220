/**
 * The operator interface: a pull-based (Volcano) iterator that returns a batch of rows at a time.
 *
 * - A batch is never empty, and the caller owns it.
 * - `next` returns undefined at the end, and must not be called again.
 * - `close` may be called early or after the end. It is idempotent and never throws.
 * - Every loop over rows counts them with a `Yielder`, which yields to the event loop and checks for cancellation.
 */
import type { Predicate } from '../compile/row-env.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { ScratchFiles } from '../../base/scratch.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { Steps } from '../../base/steps.ts';
import { NO_STEPS, wait } from '../../base/steps.ts';
import type { Work } from '../../base/work.ts';
import type { MemoryPorts } from './memory-budget.ts';
import type { TimeSlice } from './time-slice.ts';
import { SLICE_MS } from '../../base/run-queue.ts';
import type { Narrow } from './vectors/selection.ts';
import type { ScanTally } from './scan-tally.ts';
import { NOTABLE_STEPS, stepsDone } from '../../base/work-budget.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { LargeValueReader } from '../../base/kv/whole-rows.ts';
import { must } from '../../base/assert.ts';
import { threshold } from '../../base/thresholds.ts';

export type Batch = Row[];

export interface Operator {
  next(): Steps<Batch | undefined>;
  /** Optional push-based path behind `visitRows`, for operators that can pass rows on without allocating each one. */
  visit?(visit: Visit, first?: Narrow): Steps<void>;
  /** Asks the operator, before its first batch, to leave out its first `count` rows. Returns true if it will. */
  skip?(count: number): boolean;
  close(): void;
  /** For EXPLAIN: describes the work that this operator pushes down to range leaders. */
  readonly atLeaders?: string | undefined;
}

/** A callback for one row. It must not keep the row, because the array may be reused for the next one. */
export type Visit = (row: Row) => void;

/**
 * Passes all remaining rows of `operator` to `visit`. If the operator produces vectorized selections, `first` gets each
 * selection beforehand, and the rows that it removes are not visited.
 */
export function* visitRows(
  operator: Operator,
  visit: Visit,
  yielder: Yielder,
  first?: Narrow,
): Steps<void> {
  if (operator.visit === undefined) yield* visitBatches(operator, visit, yielder);
  else yield* operator.visit(visit, first);
}

export function* visitBatches(operator: Operator, visit: Visit, yielder: Yielder): Steps<void> {
  for (let batch = yield* operator.next(); batch !== undefined; batch = yield* operator.next()) {
    yield* yielder.startEach(batch, visit);
  }
}

/** A batch ends at either limit; see `BatchMeter`. */
export const BATCH_ROWS = threshold('operator.BATCH_ROWS', 1000, 1);
export const BATCH_BYTES = threshold('operator.BATCH_BYTES', 256 << 10, 64);

/** The services that operators need from their environment. */
export interface ExecPorts extends MemoryPorts {
  readonly signal: AbortSignal;
  /** Scratch files for spilling. If undefined, an operator that runs out of memory fails instead. */
  readonly scratch?: ScratchFiles | undefined;
  /** Gives the event loop a chance to run. Returns a promise if the caller has to wait. */
  pause(): MaybePromise<void>;
  /** Called when work has turned out to be long. Throws if its inputs are outdated. Speculative work lacks it. */
  readonly confirmInputs?: (() => MaybePromise<void>) | undefined;
  /** The session's time slice. If undefined, only the row count determines when to yield. */
  readonly slice?: Pick<TimeSlice, 'spentMs'> | undefined;
  /** Counts the table rows that the statement reads. Undefined if no statistics are collected for it. */
  readonly tally?: ScanTally | undefined;
  /** Absent where no table is read. */
  readonly kv?: Pick<KvClient, 'largeValues'> | undefined;
}

export function largeValuesOf({ kv, signal }: ExecPorts): LargeValueReader {
  return { largeValues: (references) => must(kv).largeValues(references, signal) };
}

const PAUSE_ROWS = threshold('operator.PAUSE_ROWS', 5000, 4);
/** Writing one row costs about as much as reading this many. */
export const ROWS_PER_WRITE = 20;

/**
 * The stride is the number of rows between two clock checks. It starts small, and doubles while a stride takes less
 * than `QUICK_MS`.
 */
const STRIDE_FIRST = threshold('operator.STRIDE_FIRST', 4, 1);
const STRIDE_MAX = threshold('operator.STRIDE_MAX', 256, 1);
/**
 * Upper limit on the stride when rows are counted one by one, because an operator may switch from cheap to expensive
 * work at any row.
 */
const SINGLE_ROWS_MAX = threshold('operator.SINGLE_ROWS_MAX', 32, 1);
const QUICK_MS = SLICE_MS / 10;

export type YielderPorts = Omit<ExecPorts, keyof MemoryPorts>;

/**
 * Cooperative scheduling for an operator. It yields to the event loop when the session's time slice is used up, and
 * after `PAUSE_ROWS` rows at the latest. It checks the clock every few rows, and after notable work (work-budget.ts).
 */
export class Yielder {
  readonly #ports: YielderPorts;
  readonly #weight: number;
  /** Weighted rows processed since the last yield. */
  #rows = 0;
  #stride = STRIDE_FIRST.value;
  #rowsUntilClockCheck = STRIDE_FIRST.value;
  /** How much of the time slice had been used at the last clock check. */
  #spentMs = 0;
  /** The clock is also checked once `stepsDone` reaches this. */
  #checkAtSteps = stepsDone() + NOTABLE_STEPS.value;

  /** `weight` is the cost of one row. Operators that write pass `ROWS_PER_WRITE`. */
  constructor(ports: YielderPorts, weight = 1) {
    this.#ports = ports;
    this.#weight = weight;
  }

  /** Counts work in code that cannot yield. The next call of `after` yields if necessary. */
  note(rows: number): void {
    this.#rows += rows * this.#weight;
    this.#rowsUntilClockCheck -= rows;
  }

  /** Counts work, and returns whether the caller should now call `yieldNow`. Cheap enough to call for every row. */
  isDue(rows = 1): boolean {
    this.#rows += rows * this.#weight;
    this.#rowsUntilClockCheck -= rows;
    if (this.#rows >= PAUSE_ROWS.value) return true;
    return (
      (this.#rowsUntilClockCheck <= 0 || stepsDone() >= this.#checkAtSteps) && this.#isSliceOver()
    );
  }

  *yieldNow(): Steps<void> {
    const ports = this.#ports;
    this.#rows = 0;
    yield* wait(ports.confirmInputs?.());
    yield* wait(ports.pause());
    yield* wait(ports.scratch?.whenWritten());
    ports.signal.throwIfAborted();
    this.#spentMs = ports.slice?.spentMs() ?? 0;
  }

  after(rows: number): Steps<void> {
    this.#ports.signal.throwIfAborted();
    return this.isDue(rows) ? this.yieldNow() : NO_STEPS;
  }

  /**
   * Calls `handle` on consecutive subranges of the row positions, yielding in between. Slower rows get shorter
   * subranges. `handle` may stop early, and returns the position that it has reached.
   */
  *inParts(from: number, to: number, handle: (from: number, to: number) => number): Steps<void> {
    this.#ports.signal.throwIfAborted();
    for (let at = from; at < to;) {
      const count = handle(at, Math.min(at + this.#stride, to)) - at;
      at += count;
      if (this.isDue(count)) yield* this.yieldNow();
    }
  }

  *each<T>(items: readonly T[], handle: (item: T, index: number) => void): Steps<void> {
    yield* this.startEach(items, handle);
  }

  /** Like `each`, but begins at once, and returns the remaining steps. */
  startEach<T>(items: readonly T[], handle: (item: T, index: number) => void): Steps<void> {
    this.#ports.signal.throwIfAborted();
    const at = this.#handleUntilDue(items, 0, handle);
    return at < 0 ? NO_STEPS : this.#resumeEach(items, at, handle);
  }

  *#resumeEach<T>(
    items: readonly T[],
    from: number,
    handle: (item: T, index: number) => void,
  ): Steps<void> {
    for (let at = from; at >= 0; at = this.#handleUntilDue(items, at, handle))
      yield* this.yieldNow();
  }

  /** Returns the position at which to continue after yielding, or -1 if all items are handled and no yield is due. */
  #handleUntilDue<T>(
    items: readonly T[],
    from: number,
    handle: (item: T, index: number) => void,
  ): number {
    for (let at = from; at < items.length;) {
      const count = this.#handleSome(items, at, handle);
      at += count;
      if (this.isDue(count)) return at;
    }
    return -1;
  }

  /** Handles one stride of items, stopping early after an expensive one. Returns the number handled. */
  #handleSome<T>(
    items: readonly T[],
    from: number,
    handle: (item: T, index: number) => void,
  ): number {
    const to = Math.min(from + this.#stride, items.length);
    const endSteps = stepsDone() + NOTABLE_STEPS.value;
    let at = from;
    for (; at < to && stepsDone() < endSteps; at++) handle(items[at] as T, at);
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
      if (this.isDue(step.value)) yield* this.yieldNow();
    }
  }

  #isSliceOver(): boolean {
    this.#checkAtSteps = stepsDone() + NOTABLE_STEPS.value;
    const spentMs = this.#ports.slice?.spentMs() ?? 0;
    // A negative difference means that a new slice has begun, so there is no measurement and the stride is kept.
    const tookMs = spentMs - this.#spentMs;
    if (tookMs > SLICE_MS) this.#stride = Math.ceil((this.#stride * SLICE_MS) / tookMs / 2);
    else if (tookMs >= 0 && tookMs < QUICK_MS)
      this.#stride = Math.min(this.#stride * 2, STRIDE_MAX.value);
    this.#spentMs = spentMs;
    this.#rowsUntilClockCheck = Math.min(this.#stride, SINGLE_ROWS_MAX.value);
    return spentMs >= SLICE_MS;
  }
}

/**
 * Collects all rows of an operator and closes it. Only for results that are known to be small, or whose memory the
 * caller accounts for.
 */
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

/** Copies a row, with room for `count` further columns that the caller must set. Spreading would allocate far more. */
export function widened(row: Row, count: number): Datum[] {
  const copy = new Array<Datum>(row.length + count);
  for (let i = 0; i < row.length; i++) copy[i] = row[i] ?? null;
  return copy;
}
