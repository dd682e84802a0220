/**
 * Merges the small batches of many spans or partitions. The operators above look up a batch at a time, so each batch
 * may cost them a round trip. The input must have no side effects.
 */
import type { Steps } from '../../../base/steps.ts';
import { BatchMeter } from '../batch-meter.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import { Yielder, visitRows } from '../operator.ts';
import type { Narrow } from '../vectors/selection.ts';
import { SqlError } from '../../errors/sql-error.ts';

/** The errors that a row's values can cause: cardinality violations and data exceptions. */
const DEFERRED_SQLSTATES = /^2[12]/;

export class CoalesceOperator implements Operator {
  readonly #input: Operator;
  readonly #ports: ExecPorts;
  readonly #meter: BatchMeter;
  readonly #goal: number;
  #given = 0;
  #isDone = false;
  /** An error of the input, which is raised only if the consumer asks for the rows behind it. */
  #failure: SqlError | undefined;

  /** The input is not read beyond `goal` rows, until the consumer has asked for more. */
  constructor(input: Operator, ports: ExecPorts, goal = Infinity) {
    this.#input = input;
    this.#ports = ports;
    this.#meter = new BatchMeter(ports);
    this.#goal = goal;
  }

  *next(): Steps<Batch | undefined> {
    const meter = this.#meter;
    meter.reset();
    if (this.#failure !== undefined) throw this.#failure;
    const wanted = Math.max(1, this.#given < this.#goal ? this.#goal - this.#given : this.#given);
    const rows: Batch = [];
    while (!this.#isDone && rows.length < wanted && !meter.isFull) {
      const batch = rows.length === 0 ? yield* this.#input.next() : yield* this.#more();
      this.#isDone = batch === undefined;
      for (const row of batch ?? []) rows.push(meter.add(row));
    }
    this.#given += rows.length;
    return rows.length === 0 ? undefined : rows;
  }

  *visit(visit: Visit, first?: Narrow): Steps<void> {
    if (this.#failure !== undefined) throw this.#failure;
    if (!this.#isDone) yield* visitRows(this.#input, visit, new Yielder(this.#ports), first);
  }

  skip(count: number): boolean {
    return this.#input.skip?.(count) === true;
  }

  close(): void {
    this.#meter.reset();
    this.#input.close();
  }

  *#more(): Steps<Batch | undefined> {
    try {
      return yield* this.#input.next();
    } catch (error) {
      if (!(error instanceof SqlError) || !DEFERRED_SQLSTATES.test(error.sqlState)) throw error;
      this.#failure = error;
      return undefined;
    }
  }
}
