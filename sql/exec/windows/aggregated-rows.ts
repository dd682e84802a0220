/** Feeds the rows of a window partition to an aggregate: applies its FILTER clause and evaluates its arguments. */
import type { ResolvedAggregate } from '../../functions/function-types.ts';
import type { AggregateCall } from '../operators/aggregate-operator.ts';
import type { Partition } from './partition.ts';
import { HighWaterMark, datumBytes } from '../memory-budget.ts';
import { threshold } from '../../../base/thresholds.ts';

/** An aggregate state that includes the rows up to position `to`, exclusive. */
export interface Running {
  state: unknown;
  to: number;
  /** Size of the values that the state holds. */
  bytes: number;
}

export interface AggregatedRows {
  /** Announces that the current frame spans `from` to `to`. Neither bound ever moves backward. */
  cover(from: number, to: number): void;
  /** Adds the rows from `running.to` up to `to` to the state, in order. */
  extend(running: Running, to: number): void;
  /**
   * Adds the row at `place` and returns the new state. If an `EvaluationWait` interrupts the call, the state is
   * unchanged.
   */
  add(state: unknown, place: number): unknown;
}

/** `isRepeated` means that the same row may be added several times as the frame moves. */
export function aggregatedRows(
  call: AggregateCall,
  partition: Partition,
  isRepeated: boolean,
): AggregatedRows {
  const { stepFloats } = call.aggregate;
  if (stepFloats === undefined || !isRepeated) return new EvaluatedRows(call, partition);
  return new FloatRows(call, stepFloats, partition);
}

/**
 * Evaluates the aggregate's arguments for a row. Returns undefined if FILTER rejects the row, or a strict aggregate
 * gets a NULL.
 */
function argumentsOf(
  { aggregate, args, filter }: AggregateCall,
  partition: Partition,
  place: number,
): ReturnType<AggregateCall['args'][number]>[] | undefined {
  const row = partition.rowAt(place);
  if (filter !== undefined && !filter(row)) return undefined;
  const values = args.map((evaluate) => evaluate(row));
  return aggregate.isStrict && values.includes(null) ? undefined : values;
}

class EvaluatedRows implements AggregatedRows {
  readonly #call: AggregateCall;
  readonly #partition: Partition;
  readonly #memoryMark: HighWaterMark;

  constructor(call: AggregateCall, partition: Partition) {
    this.#memoryMark = new HighWaterMark(partition.states, true);
    this.#call = call;
    this.#partition = partition;
  }

  cover(): void {
    // Nothing to prepare: each row is evaluated when it is added.
  }

  extend(running: Running, to: number): void {
    const { aggregate } = this.#call;
    while (running.to < to) {
      const values = argumentsOf(this.#call, this.#partition, running.to);
      if (values !== undefined) running.state = aggregate.step(running.state, values);
      if (values !== undefined && aggregate.keepsRows) {
        for (const value of values) running.bytes += datumBytes(value);
        this.#memoryMark.reach(running.bytes);
      }
      running.to++;
      this.#partition.spend(1);
    }
  }

  add(state: unknown, place: number): unknown {
    const values = argumentsOf(this.#call, this.#partition, place);
    return values === undefined ? state : this.#call.aggregate.step(state, values);
  }
}

/** Memory per cached row: its offset and up to two argument values. */
const FLOAT_ROW_BYTES = 24;

/** Adding this many cached floats counts as one unit of work, because a loop over an array is fast. */
const FLOATS_PER_STEP = 32;

/** Cached values that have left the frame are dropped in batches of at least this many rows. */
const DROPPED_MIN = threshold('aggregated-rows.DROPPED_MIN', 1000, 1);

/** Caches the arguments of a floating-point aggregate, which has to add up all rows again for each frame. */
class FloatRows implements AggregatedRows {
  readonly #call: AggregateCall;
  readonly #step: NonNullable<ResolvedAggregate['stepFloats']>;
  readonly #partition: Partition;
  /** One array per argument, with the values of the rows that the aggregate takes. */
  #values: readonly number[][];
  /** For each row from `#first` on, the offset in `#values` at which its values are, or would be if it were taken. */
  #places: number[] = [0];
  #first = 0;
  readonly #memoryMark: HighWaterMark;

  constructor(
    call: AggregateCall,
    step: NonNullable<ResolvedAggregate['stepFloats']>,
    partition: Partition,
  ) {
    this.#call = call;
    this.#step = step;
    this.#memoryMark = new HighWaterMark(partition.states);
    this.#partition = partition;
    this.#values = call.args.map(() => []);
  }

  cover(from: number, to: number): void {
    this.#drop(from);
    for (let row = this.#first + this.#places.length - 1; row < to; row++) {
      const values = row < from ? undefined : argumentsOf(this.#call, this.#partition, row);
      values?.forEach((value, i) => this.#values[i]?.push(value as number));
      this.#places.push(this.#values[0]?.length ?? 0);
      this.#memoryMark.reach(this.#places.length * FLOAT_ROW_BYTES);
      this.#partition.spend(1);
    }
  }

  #drop(from: number): void {
    const count = Math.min(from - this.#first, this.#places.length - 1);
    if (count < DROPPED_MIN.value || count * 2 < this.#places.length) return;
    const place = this.#places[count] ?? 0;
    this.#values = this.#values.map((values) => values.slice(place));
    this.#places = this.#places.slice(count).map((each) => each - place);
    this.#first += count;
  }

  extend(running: Running, to: number): void {
    const from = running.to;
    if (from >= to) return;
    running.state = this.#addAll(running.state, from, to);
    running.to = to;
    this.#partition.spend(Math.ceil((to - from) / FLOATS_PER_STEP));
  }

  add(state: unknown, place: number): unknown {
    return this.#addAll(state, place, place + 1);
  }

  #addAll(state: unknown, from: number, to: number): unknown {
    const start = this.#places[from - this.#first] ?? 0;
    const end = this.#places[to - this.#first] ?? 0;
    return this.#step(state, this.#values, start, end);
  }
}
