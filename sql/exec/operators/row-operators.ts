/** Simple streaming operators that keep no rows: filter, project, limit, append, and constant rows. */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { rowBytes } from '../../types/datum-size.ts';
import {
  evaluating,
  evaluatingWhile,
  OffloadWait,
  startEvaluatingWhile,
} from '../evaluation-wait.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import type { Evaluate, Predicate } from '../../compile/row-env.ts';
import { BATCH_BYTES, BATCH_ROWS, Yielder } from '../operator.ts';
import { NO_STEPS, wait, type Steps } from '../../../base/steps.ts';
import { BatchMeter } from '../batch-meter.ts';
import type { Runahead } from '../runahead.ts';

export interface FilterOptions {
  /** Whether the condition may throw an `EvaluationWait`. Each row then gets a separate evaluation. */
  readonly mayWait: boolean;
  /**
   * Whether the condition has side effects, such as locking. It is then evaluated for no more rows than the consumer
   * asks for.
   */
  readonly withSideEffects: boolean;
}

export class FilterOperator implements Operator {
  readonly #input: Operator;
  readonly #predicate: Predicate;
  readonly #options: FilterOptions;
  readonly #runahead: Runahead<Row> | undefined;
  readonly #yielder: Yielder;
  /** Input rows that a condition with side effects has not been evaluated on yet, in reverse order. */
  #pending: Batch = [];

  constructor(
    input: Operator,
    predicate: Predicate,
    ports: ExecPorts,
    options: FilterOptions,
    runahead?: Runahead<Row>,
  ) {
    this.#runahead = runahead;
    this.#input = input;
    this.#predicate = predicate;
    this.#options = options;
    this.#yielder = new Yielder(ports);
  }

  *next(): Steps<Batch | undefined> {
    const { mayWait, withSideEffects } = this.#options;
    for (;;) {
      if (this.#pending.length > 0) {
        const row = yield* this.#nextKept();
        if (row !== undefined) return [row];
      }
      const batch = yield* this.#input.next();
      if (batch === undefined) return undefined;
      if (withSideEffects) {
        this.#pending = batch.reverse();
        continue;
      }
      const kept = mayWait ? yield* this.#filterEach(batch) : yield* this.#filterAll(batch);
      if (kept.length > 0) return kept;
    }
  }

  close(): void {
    this.#input.close();
    this.#runahead?.close();
  }

  *#nextKept(): Steps<Row | undefined> {
    for (let row = this.#pending.pop(); row !== undefined; row = this.#pending.pop()) {
      const candidate = row;
      if (yield* evaluating(() => this.#predicate(candidate))) return row;
      if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
    }
    return undefined;
  }

  /** Filters a batch in one pass. If a row needs an offloaded call, the rest of the batch is filtered row by row. */
  *#filterAll(batch: Batch): Steps<Batch> {
    const kept: Batch = [];
    let done = 0;
    try {
      yield* this.#yielder.each(batch, (row) => {
        if (this.#predicate(row)) kept.push(row);
        done++;
      });
      return kept;
    } catch (error) {
      if (!(error instanceof OffloadWait)) throw error;
      return kept.concat(yield* this.#filterEach(batch.slice(done)));
    }
  }

  /** Filters a batch with one evaluation per row, so that a wait does not repeat the work for earlier rows. */
  *#filterEach(batch: Batch): Steps<Batch> {
    const kept: Batch = [];
    const runahead = this.#runahead;
    if (runahead === undefined) {
      let at = 0;
      const step = (): boolean => {
        const row = batch[at];
        if (row !== undefined && this.#predicate(row)) kept.push(row);
        return ++at < batch.length;
      };
      yield* evaluatingWhile(step, this.#yielder);
      return kept;
    }
    for (let i = 0; i < batch.length; i++) {
      const row = must(batch[i]);
      const test = evaluating(() => this.#predicate(row));
      if (yield* runahead.during(test, batch, i)) kept.push(row);
      if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
    }
    return kept;
  }
}

/**
 * Returns all input rows or none, based on a condition that depends on no row. If it is false, the input is never
 * opened.
 */
export class OneTimeFilterOperator implements Operator {
  readonly #condition: () => boolean;
  readonly #open: () => Operator;
  #input: Operator | undefined;
  #isDone = false;

  constructor(holds: () => boolean, open: () => Operator) {
    this.#condition = holds;
    this.#open = open;
  }

  *next(): Steps<Batch | undefined> {
    if (this.#isDone) return undefined;
    if (this.#input === undefined) {
      if (!(yield* evaluating(this.#condition))) {
        this.#isDone = true;
        return undefined;
      }
      this.#input = this.#open();
    }
    return yield* this.#input.next();
  }

  close(): void {
    this.#isDone = true;
    this.#input?.close();
  }
}

/** Specifies in which cases the expressions of a projection may throw an `EvaluationWait`. */
export type Waits = 'never' | 'for offloaded calls' | 'often';

export class ProjectOperator implements Operator {
  readonly #input: Operator;
  readonly #expressions: readonly Evaluate[];
  readonly #waits: Waits;
  readonly #runahead: Runahead<Row> | undefined;
  /** Undefined if the expressions only select columns, which is too cheap to need yielding. */
  readonly #yielder: Yielder | undefined;
  readonly #meter: BatchMeter | undefined;
  /** Input rows that did not fit into the last batch. */
  #rest: Batch | undefined;
  readonly visit?: (visit: Visit) => Steps<void>;

  constructor(
    input: Operator,
    expressions: readonly Evaluate[],
    waits: Waits = 'often',
    ports?: ExecPorts,
    runahead?: Runahead<Row>,
  ) {
    this.#runahead = runahead;
    this.#yielder = ports && new Yielder(ports);
    this.#meter = ports && new BatchMeter(ports);
    this.#input = input;
    this.#expressions = expressions;
    this.#waits = waits;
    if (waits === 'never' && input.visit !== undefined) this.visit = this.#visit.bind(this);
  }

  next(): Steps<Batch | undefined> {
    this.#meter?.reset();
    const steps = this.#rest === undefined ? this.#input.next() : wait(this.#rest);
    this.#rest = undefined;
    return steps === NO_STEPS ? NO_STEPS : this.#projected(steps);
  }

  *#projected(input: Steps<Batch | undefined>): Steps<Batch | undefined> {
    const meter = this.#meter;
    const batch = yield* input;
    if (batch === undefined) return undefined;
    for (let i = 0; i < batch.length; i++) {
      if (meter?.isFull === true) {
        this.#rest = batch.splice(i);
        break;
      }
      const row = batch[i] ?? [];
      const projected =
        (this.#waits === 'often' ? undefined : this.#tryProject(row)) ??
        (yield* this.#projectWaiting(row, batch, i));
      batch[i] = projected;
      meter?.add(projected);
      if (this.#yielder?.isDue() === true) yield* this.#yielder.yieldNow();
    }
    return batch;
  }

  skip(count: number): boolean {
    return this.#input.skip?.(count) === true;
  }

  close(): void {
    this.#input.close();
    this.#rest = undefined;
    this.#meter?.reset();
    this.#runahead?.close();
  }

  #projectWaiting(row: Row, batch: Batch, at: number): Steps<Row> {
    const steps = evaluating(() => this.#project(row), batch.length - at);
    return this.#runahead?.during(steps, batch, at) ?? steps;
  }

  *#visit(visit: Visit): Steps<void> {
    while (this.#rest !== undefined) for (const row of must(yield* this.next())) visit(row);
    const out = this.#expressions.map((): Datum => null);
    yield* must(this.#input.visit?.((row) => visit(this.#project(row, out))));
  }

  /** Projects a row without waiting. Returns undefined if the row needs an offloaded call. */
  #tryProject(row: Row): Row | undefined {
    try {
      return this.#project(row);
    } catch (error) {
      if (error instanceof OffloadWait) return undefined;
      throw error;
    }
  }

  #project(row: Row, out = new Array<Datum>(this.#expressions.length)): Row {
    const expressions = this.#expressions;
    for (let i = 0; i < expressions.length; i++) {
      const evaluate = expressions[i];
      out[i] = evaluate === undefined ? null : evaluate(row);
    }
    return out;
  }
}

/** Splits its input into batches that start small and double, so that expensive work above it can stop early. */
export class SlowStartOperator implements Operator {
  readonly #input: Operator;
  #batchRows: number;
  #pending: Batch = [];

  constructor(input: Operator, firstRows: number) {
    this.#input = input;
    this.#batchRows = Math.max(1, firstRows);
  }

  *next(): Steps<Batch | undefined> {
    if (this.#pending.length === 0) this.#pending = (yield* this.#input.next()) ?? [];
    const batch = this.#pending.splice(0, this.#batchRows);
    if (batch.length === this.#batchRows) this.#batchRows *= 2;
    return batch.length === 0 ? undefined : batch;
  }

  close(): void {
    this.#input.close();
  }
}

/**
 * Returns its input in batches of one row, so that the operators above process no more rows than are requested. The
 * first `certainRows` are known to be needed, and come in larger batches.
 */
export class OneByOneOperator implements Operator {
  readonly #input: Operator;
  #certainRows: number;
  /** The remaining rows of the input batch, in reverse order. */
  #pending: Batch = [];

  constructor(input: Operator, certainRows = 0) {
    this.#input = input;
    this.#certainRows = certainRows;
  }

  *next(): Steps<Batch | undefined> {
    if (this.#pending.length === 0) this.#pending = (yield* this.#input.next())?.reverse() ?? [];
    const batch = this.#pending.splice(-Math.max(1, this.#certainRows)).reverse();
    this.#certainRows -= batch.length;
    return batch.length === 0 ? undefined : batch;
  }

  close(): void {
    this.#input.close();
  }
}

export class LimitOperator implements Operator {
  readonly #input: Operator;
  #skip: number;
  #left: number;

  constructor(input: Operator, offset: number, limit: number) {
    this.#input = input;
    this.#skip = offset;
    this.#left = limit;
  }

  next(): Steps<Batch | undefined> {
    if (this.#left > 0) return this.#nextBatch();
    this.#input.close();
    return NO_STEPS;
  }

  *#nextBatch(): Steps<Batch | undefined> {
    for (;;) {
      let batch = yield* this.#input.next();
      if (batch === undefined) return undefined;
      if (this.#skip >= batch.length) {
        this.#skip -= batch.length;
        continue;
      }
      if (this.#skip > 0) batch = batch.slice(this.#skip);
      this.#skip = 0;
      if (batch.length > this.#left) batch.length = this.#left;
      this.#left -= batch.length;
      if (this.#left === 0) this.#input.close();
      return batch;
    }
  }

  close(): void {
    this.#input.close();
  }
}

/** Returns the rows of one input after another, as for UNION ALL. */
export class AppendOperator implements Operator {
  readonly #inputs: readonly Operator[];
  #at = 0;

  constructor(inputs: readonly Operator[]) {
    this.#inputs = inputs;
  }

  *next(): Steps<Batch | undefined> {
    for (; this.#at < this.#inputs.length; this.#at++) {
      const batch = yield* this.#inputs[this.#at]?.next() ?? nothing();
      if (batch !== undefined) return batch;
    }
    return undefined;
  }

  close(): void {
    for (const input of this.#inputs) input.close();
  }
}

/** Lazily returns the rows of an iterable, such as VALUES or a set-returning function. */
export class IterableOperator implements Operator {
  readonly #iterator: Iterator<Row>;
  readonly #yielder: Yielder;
  readonly #meter: BatchMeter;
  readonly #batchRows: number;
  #isDone = false;

  constructor(rows: Iterable<Row>, ports: ExecPorts, batchRows = BATCH_ROWS.value) {
    this.#batchRows = batchRows;
    this.#meter = new BatchMeter(ports);
    this.#iterator = rows[Symbol.iterator]();
    this.#yielder = new Yielder(ports);
  }

  next(): Steps<Batch | undefined> {
    this.#meter.reset();
    return this.#isDone ? NO_STEPS : this.#nextBatch();
  }

  *#nextBatch(): Steps<Batch | undefined> {
    const batch: Batch = [];
    const addRow = (): boolean => {
      if (batch.length >= this.#batchRows || this.#meter.isFull) return false;
      const result = this.#iterator.next();
      if (result.done === true) this.#isDone = true;
      else batch.push(this.#meter.add(result.value));
      return !this.#isDone;
    };
    yield* startEvaluatingWhile(addRow, this.#yielder);
    return batch.length === 0 ? undefined : batch;
  }

  close(): void {
    this.#meter.reset();
    if (this.#isDone) return;
    this.#isDone = true;
    this.#iterator.return?.();
  }
}

/** Wraps an operator whose first batch has already been read, and returns that batch again before the rest. */
export class ResumedOperator implements Operator {
  readonly #rest: Operator;
  readonly #kept: { close(): void } | undefined;
  #first: Batch | undefined;
  #isEmpty: boolean;

  /** `kept` is closed after the last row. */
  constructor(first: Batch | undefined, rest: Operator, kept?: { close(): void }) {
    this.#first = first;
    this.#rest = rest;
    this.#kept = kept;
    this.#isEmpty = first === undefined;
    if (this.#isEmpty) kept?.close();
  }

  *next(): Steps<Batch | undefined> {
    const first = this.#first;
    this.#first = undefined;
    if (first !== undefined) return first;
    if (this.#isEmpty) return undefined;
    const batch = yield* this.#rest.next();
    this.#isEmpty = batch === undefined;
    if (this.#isEmpty) this.#kept?.close();
    return batch;
  }

  close(): void {
    this.#kept?.close();
    this.#rest.close();
  }
}

/** Returns the rows of an in-memory array. */
export class RowsOperator implements Operator {
  readonly #rows: readonly Row[];
  #at = 0;

  constructor(rows: readonly Row[]) {
    this.#rows = rows;
  }

  next(): Steps<Batch | undefined> {
    if (this.#at >= this.#rows.length) return NO_STEPS;
    const from = this.#at;
    const to = Math.min(from + BATCH_ROWS.value, this.#rows.length);
    for (let bytes = 0; this.#at < to && bytes < BATCH_BYTES.value; this.#at++) {
      bytes += rowBytes(this.#rows[this.#at] as Row);
    }
    return wait(this.#rows.slice(from, this.#at));
  }

  close(): void {
    this.#at = this.#rows.length;
  }
}

/** Returns the only row of a scalar subquery, or undefined if it has none. Throws 21000 if it has more than one. */
export function* onlyRow(operator: Operator): Steps<Row | undefined> {
  try {
    const first = yield* operator.next();
    if (first === undefined) return undefined;
    const isOne = first.length === 1 && (yield* operator.next()) === undefined;
    if (isOne) return first[0];
  } finally {
    operator.close();
  }
  throw tooManyRows();
}

export function tooManyRows(): SqlError {
  return new SqlError(
    SQLSTATE.CARDINALITY_VIOLATION,
    'more than one row returned by a subquery used as an expression',
  );
}

function* nothing(): Steps<undefined> {
  return undefined;
}
