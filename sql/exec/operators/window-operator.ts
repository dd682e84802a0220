/**
 * Window functions over rows that come ordered by partition, and within one as the window is. A row is given as soon as
 * all functions know enough of what follows it, and kept as long as one may look back at it (windows/partition.ts).
 */
import { must } from '../../../src/base/assert.ts';
import type { Steps } from '../../../src/base/steps.ts';
import type { ResolvedWindowFunction, WindowView } from '../../functions/window-functions.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { EvaluationWait, evaluating } from '../evaluation-wait.ts';
import type { Batch, Evaluate, ExecPorts, Operator } from '../operator.ts';
import { Breather } from '../operator.ts';
import { Frame } from '../windows/frame.ts';
import type { FrameShape } from '../windows/frame.ts';
import { FrameAggregate } from '../windows/frame-aggregate.ts';
import { Partition } from '../windows/partition.ts';
import type { AggregateCall } from './aggregate-operator.ts';
import { compareKeys } from '../key-order.ts';
import type { SortKey } from '../key-order.ts';
import { BatchMeter } from '../batch-meter.ts';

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

/** What follows a row that has to be known: nothing, the rest of its group, or of its partition. */
export type Ahead = 'row' | 'group' | 'partition';

/** Beyond so many steps a batch ends, however few rows it has. */
const WORK_MAX = 50000;
/** After so many rows those are let go of that nobody looks at any more. */
const RELEASE_ROWS = 256;

export class WindowOperator implements Operator {
  readonly #input: Operator;
  readonly #order: WindowOrder;
  readonly #calls: readonly WindowCall[];
  readonly #ahead: Ahead;
  /** Functions look at any row of the partition. */
  readonly #keepsAll: boolean;
  /** Frames of which functions, and not only aggregates, look at any row. */
  readonly #looksBack: ReadonlySet<number>;
  readonly #shapesOf: () => readonly FrameShape[];
  readonly #breather: Breather;
  readonly #meter: BatchMeter;
  #shapes: readonly FrameShape[] | undefined;
  /** Rows that have been read, and belong to later partitions, from `#at` on. */
  #batch: Batch = [];
  #at = 0;
  #isAtEnd = false;
  readonly #partition: Partition;
  /** The current row, once its frames are known, with the results of the first `#resultCount` calls. */
  #made: Datum[] | undefined;
  #resultCount = 0;
  #frames: readonly Frame[] = [];
  #results: readonly (() => Datum)[] = [];
  /** Of the row that came last. */
  #keys: { readonly partition: readonly Datum[]; readonly order: readonly Datum[] } | undefined;

  constructor(
    input: Operator,
    order: WindowOrder,
    calls: {
      readonly calls: readonly WindowCall[];
      readonly ahead: Ahead;
      /** Evaluated once, before the first row. */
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
    this.#breather = new Breather(ports);
    this.#meter = new BatchMeter(ports);
    this.#partition = new Partition(ports, this.#breather, calls.calls.length);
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
      // NB: rows that are there are given before more are asked for.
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

  /** Until there are enough rows, or all that has been read is used up. */
  #fill(out: Batch): void {
    const partition = this.#partition;
    while (out.length === 0 || (!this.#meter.isFull && partition.work < WORK_MAX)) {
      if (this.#isReady()) out.push(this.#meter.add(this.#evaluate()));
      else if (this.#at < this.#batch.length) this.#take();
      else return;
      partition.spend(1);
    }
  }

  /** Whether the next row of the partition can be given. */
  #isReady(): boolean {
    const { row, size, isComplete } = this.#partition;
    if (row >= size) return false;
    switch (this.#ahead) {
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
    if (this.#made === undefined) {
      for (const frame of this.#frames) frame.move();
      this.#made = [...partition.rowAt(partition.row)];
    }
    const row = this.#made;
    for (; this.#resultCount < this.#results.length; this.#resultCount++) {
      row.push(must(this.#results[this.#resultCount])());
    }
    if (!this.#keepsAll && (partition.row + 1) % RELEASE_ROWS === 0)
      partition.release(this.#oldest());
    this.#made = undefined;
    this.#resultCount = 0;
    partition.row++;
    return row;
  }

  /** The first row that may still be looked at. */
  #oldest(): number {
    return this.#frames.reduce((least, frame, shape) => {
      return Math.min(least, this.#looksBack.has(shape) ? frame.start : frame.oldest);
    }, this.#partition.row - 1);
  }

  /** Rows for the partition, up to the first that is not of it. That one begins the next, when all before are given. */
  #take(): void {
    const { partitionBy, orderBy } = this.#order;
    if (this.#partition.isComplete) this.#begin();
    while (this.#at < this.#batch.length) {
      const row = this.#batch[this.#at] ?? [];
      const last = this.#partition.size === 0 ? undefined : this.#keys;
      const keys = {
        partition: partitionBy.map((key) => key.evaluate(row)),
        order: orderBy.map((key) => key.evaluate(row)),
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

/** What a function sees of the partition. */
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
