/**
 * Evaluates window functions over input that is sorted by the PARTITION BY keys and then the ORDER BY keys. A row is
 * returned as soon as enough following rows have been read for all functions. It stays buffered for as long as a
 * function may look back at it (windows/partition.ts).
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type {
  Lookahead,
  ResolvedWindowFunction,
  WindowView,
} from '../../functions/windows/window-functions.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { EvaluationWait, evaluating } from '../evaluation-wait.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import type { Evaluate } from '../../compile/row-env.ts';
import { Yielder, widened } from '../operator.ts';
import { Frame } from '../windows/frame.ts';
import type { FrameShape } from '../windows/frame.ts';
import { FrameAggregate } from '../windows/frame-aggregate.ts';
import { Partition } from '../windows/partition.ts';
import type { AggregateCall } from './aggregate-operator.ts';
import { compareKeys, evaluateKeys } from '../key-order.ts';
import type { SortKey } from '../key-order.ts';
import { BatchMeter } from '../batch-meter.ts';
import { threshold } from '../../../base/thresholds.ts';

export type WindowCall =
  | { readonly kind: 'aggregate'; readonly call: AggregateCall; readonly shape: number }
  | {
      readonly kind: 'function';
      readonly fn: ResolvedWindowFunction;
      readonly args: readonly Evaluate[];
      readonly shape: number;
    };

export interface WindowOrder {
  readonly partitionBy: readonly SortKey[];
  readonly orderBy: readonly SortKey[];
}

/** A batch ends after this many units of work, even if it has few rows. */
const WORK_MAX = threshold('window-operator.WORK_MAX', 50000, 1);
/** Buffered rows that are no longer needed are released at intervals of this many output rows. */
const RELEASE_ROWS = threshold('window-operator.RELEASE_ROWS', 256, 1);

export class WindowOperator implements Operator {
  readonly #input: Operator;
  readonly #order: WindowOrder;
  readonly #calls: readonly WindowCall[];
  readonly #ahead: Lookahead;
  /** Whether a function may access any row of the partition, so that no row can be released early. */
  readonly #keepsAll: boolean;
  /**
   * Indexes of the frames that a window function (not an aggregate) uses. All rows of such a frame must stay buffered.
   */
  readonly #looksBack: ReadonlySet<number>;
  readonly #shapesOf: () => readonly FrameShape[];
  readonly #yielder: Yielder;
  readonly #meter: BatchMeter;
  #shapes: readonly FrameShape[] | undefined;
  /** The current input batch. Its rows from `#at` on have not been added to a partition yet. */
  #batch: Batch = [];
  #at = 0;
  #isAtEnd = false;
  readonly #partition: Partition;
  /**
   * The output row under construction, with the results of the first `#resultCount` calls. It survives an
   * `EvaluationWait`.
   */
  #outputRow: Datum[] | undefined;
  #resultCount = 0;
  #frames: readonly Frame[] = [];
  #results: readonly (() => Datum)[] = [];
  /** The partition and order keys of the row most recently added to the partition. */
  #keys: { readonly partition: readonly Datum[]; readonly order: readonly Datum[] } | undefined;

  constructor(
    input: Operator,
    order: WindowOrder,
    calls: {
      readonly calls: readonly WindowCall[];
      readonly ahead: Lookahead;
      /** Computes the frame definitions. Called once, before the first row. */
      readonly shapes: () => readonly FrameShape[];
    },
    ports: ExecPorts,
  ) {
    this.#input = input;
    this.#order = order;
    this.#calls = calls.calls;
    this.#ahead = calls.ahead;
    const functions = calls.calls.filter((call) => call.kind === 'function');
    this.#keepsAll = functions.some(({ fn }) => fn.reach === 'partition');
    const ofFrames = functions.filter(({ fn }) => fn.reach === 'frame');
    this.#looksBack = new Set(ofFrames.map(({ shape }) => shape));
    this.#shapesOf = calls.shapes;
    this.#yielder = new Yielder(ports);
    this.#meter = new BatchMeter(ports);
    this.#partition = new Partition(ports, this.#yielder, calls.calls.length);
  }

  *next(): Steps<Batch | undefined> {
    if (this.#shapes === undefined) {
      this.#shapes = yield* evaluating(this.#shapesOf);
      this.#begin();
    }
    const out: Batch = [];
    this.#meter.reset();
    this.#partition.work = 0;
    for (;;) {
      try {
        this.#fill(out);
      } catch (error) {
        if (!(error instanceof EvaluationWait)) throw error;
        yield* error.resolve(undefined);
        continue;
      }
      // Return the rows produced so far before reading more input.
      if (out.length > 0) return out;
      if (this.#isAtEnd) return undefined;
      const batch = yield* this.#input.next();
      if (batch === undefined) this.#isAtEnd = this.#partition.isComplete = true;
      this.#batch = batch ?? [];
      this.#at = 0;
    }
  }

  close(): void {
    this.#meter.reset();
    this.#input.close();
    this.#isAtEnd = true;
    this.#batch = [];
    this.#partition.clear();
  }

  /** Produces output rows until the batch is full or the buffered input is used up. */
  #fill(out: Batch): void {
    const partition = this.#partition;
    while (out.length === 0 || (!this.#meter.isFull && partition.work < WORK_MAX.value)) {
      if (this.#isReady()) out.push(this.#meter.add(this.#evaluate()));
      else if (this.#at < this.#batch.length) this.#take();
      else return;
      partition.spend(1);
    }
  }

  /** Whether enough input has been read to compute the next row of the partition. */
  #isReady(): boolean {
    const { row, size, isComplete } = this.#partition;
    if (row + (isComplete ? 0 : this.#ahead.rows) >= size) return false;
    switch (this.#ahead.until) {
      case 'row':
        return true;
      case 'group':
        return this.#partition.isGroupComplete;
      case 'partition':
        return isComplete;
    }
  }

  #evaluate(): Row {
    const partition = this.#partition;
    if (this.#outputRow === undefined) {
      for (const frame of this.#frames) frame.move();
      this.#outputRow = widened(partition.rowAt(partition.row), this.#results.length);
    }
    const row = this.#outputRow;
    const first = row.length - this.#results.length;
    for (; this.#resultCount < this.#results.length; this.#resultCount++) {
      row[first + this.#resultCount] = must(this.#results[this.#resultCount])();
    }
    if (!this.#keepsAll && (partition.row + 1) % RELEASE_ROWS.value === 0)
      partition.release(this.#oldest());
    this.#outputRow = undefined;
    this.#resultCount = 0;
    partition.row++;
    return row;
  }

  /** Returns the position of the first row that a function may still access. */
  #oldest(): number {
    return this.#frames.reduce((least, frame, shape) => {
      return Math.min(least, this.#looksBack.has(shape) ? frame.start : frame.oldest);
    }, this.#partition.row - 1);
  }

  /**
   * Adds input rows to the current partition, and stops at the first row of the next. That row starts a new partition
   * once all earlier rows have been returned.
   */
  #take(): void {
    const { partitionBy, orderBy } = this.#order;
    if (this.#partition.isComplete) this.#begin();
    while (this.#at < this.#batch.length) {
      const row = this.#batch[this.#at] ?? [];
      const last = this.#partition.size === 0 ? undefined : this.#keys;
      const keys = {
        partition: evaluateKeys(partitionBy, row),
        order: evaluateKeys(orderBy, row),
      };
      if (last !== undefined && compareKeys(partitionBy, last.partition, keys.partition) !== 0) {
        this.#partition.isComplete = true;
        return;
      }
      this.#keys = keys;
      const isNewGroup = last === undefined || compareKeys(orderBy, last.order, keys.order) !== 0;
      this.#partition.add(row, isNewGroup);
      this.#at++;
      this.#partition.spend(1);
    }
  }

  #begin(): void {
    const partition = this.#partition;
    partition.clear();
    this.#frames = (this.#shapes ?? []).map((shape) => new Frame(shape, partition));
    this.#results = this.#calls.map((call) => {
      const frame = must(this.#frames[call.shape]);
      if (call.kind === 'function') {
        const view = new CallView(call.args, partition, frame);
        const step = call.fn.start();
        return () => step(view);
      }
      const aggregate = new FrameAggregate(call.call, frame.shape, partition);
      return () => aggregate.valueOf(frame);
    });
  }
}

/** The view of the partition that one window function call gets. */
class CallView implements WindowView {
  readonly #args: readonly Evaluate[];
  readonly #partition: Partition;
  readonly #frame: Frame;

  constructor(args: readonly Evaluate[], partition: Partition, frame: Frame) {
    this.#args = args;
    this.#partition = partition;
    this.#frame = frame;
  }

  get row(): number {
    return this.#partition.row;
  }

  get size(): number {
    return this.#partition.size;
  }

  get groupIndex(): number {
    return this.#partition.groupIndex;
  }

  get groupStart(): number {
    return this.#partition.startOfGroup(this.groupIndex);
  }

  get groupEnd(): number {
    return this.#partition.startOfGroup(this.groupIndex + 1);
  }

  argument(index: number, row: number): Datum {
    return this.#args[index]?.(this.#partition.rowAt(row)) ?? null;
  }

  inFrame(index: number): number | undefined {
    return this.#frame.rowAt(index);
  }
}
